//! The cluster as it will be after the running moves and the moves planned so far.

use std::collections::{BTreeMap, BTreeSet};

use strandline_types::{BrokerId, BrokerList};

use crate::cluster::{Broker, Cluster, Options, Partition, Placement};
use crate::plan::{Cost, Goal, Move, Obstacle, Share, Skipped};

/// A broker and what it will hold.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) broker: Broker,
    /// `leaders` counts the preferred leaders.
    pub(crate) share: Share,
    /// The room that is left after the moves.
    pub(crate) room_bytes: Option<u64>,
    /// The partitions that the broker held before the planned moves.
    pub(crate) partitions: Vec<usize>,
    /// The number of replicas by topic number.
    by_topic: Vec<u32>,
}

impl Node {
    /// Returns why the broker cannot copy `bytes` now.
    pub(crate) fn obstacle(&self, bytes: u64) -> Option<Obstacle> {
        let id = self.broker.id;
        match self.room_bytes {
            _ if !self.broker.is_alive => Some(Obstacle::BrokerDown(id)),
            None => Some(Obstacle::NoReport(id)),
            Some(room) => (bytes >= room).then_some(Obstacle::DiskFull(id)),
        }
    }
}

/// The state of one planning run. It identifies a partition by its position in the [`Cluster`].
#[derive(Debug)]
pub(crate) struct Model<'c> {
    pub(crate) cluster: &'c Cluster,
    pub(crate) options: Options,
    /// Has every broker that a partition lists.
    pub(crate) nodes: BTreeMap<BrokerId, Node>,
    pub(crate) moves: Vec<Move>,
    pub(crate) skipped: BTreeMap<(Goal, BrokerId, Obstacle), Skipped>,
    topic_numbers: Vec<usize>,
    is_moving: Vec<bool>,
}

impl<'c> Model<'c> {
    pub(crate) fn new(cluster: &'c Cluster, options: Options) -> Self {
        let topics = cluster.partitions.chunk_by(|a, b| a.topic == b.topic);
        let numbers = topics.enumerate().flat_map(|(n, all)| vec![n; all.len()]);
        let topic_numbers: Vec<_> = numbers.collect();
        let node = |broker: Broker| Node {
            room_bytes: broker.room_bytes,
            broker,
            share: Share::default(),
            partitions: Vec::new(),
            by_topic: vec![0; topic_numbers.last().map_or(0, |last| last + 1)],
        };
        let registered = cluster.brokers.iter();
        let mut nodes: BTreeMap<_, _> = registered
            .map(|broker| (broker.id, node(broker.clone())))
            .collect();
        for id in cluster
            .partitions
            .iter()
            .flat_map(|partition| &*partition.state.replicas)
        {
            nodes.entry(*id).or_insert_with(|| node(unregistered(*id)));
        }
        let mut model = Self {
            cluster,
            options,
            nodes,
            moves: Vec::new(),
            skipped: BTreeMap::new(),
            topic_numbers,
            is_moving: vec![false; cluster.partitions.len()],
        };
        for at in 0..cluster.partitions.len() {
            model.add(at);
        }
        model
    }

    fn add(&mut self, at: usize) {
        let partition = self.partition(at);
        self.count(at, partition.target(), 1);
        for id in partition.target().iter() {
            self.change(*id, |node| node.partitions.push(at));
        }
        if let Some(moving) = &partition.state.reassignment {
            self.is_moving[at] = true;
            let size = partition.size_or_zero();
            let each = size.copied_bytes / moving.adding().count().max(1) as u64;
            for id in moving.adding() {
                self.reserve(id, size.copy_bytes.saturating_sub(each));
            }
        }
    }

    pub(crate) fn partition(&self, at: usize) -> &'c Partition {
        &self.cluster.partitions[at]
    }

    pub(crate) fn node(&self, id: BrokerId) -> &Node {
        &self.nodes[&id]
    }

    /// Returns the brokers that may receive replicas, including those that are down.
    pub(crate) fn open(&self) -> impl Iterator<Item = &Node> {
        let nodes = self.nodes.values();
        nodes.filter(|node| node.broker.placement == Placement::Open)
    }

    /// Returns the brokers among which the load is balanced.
    pub(crate) fn balanced(&self) -> impl Iterator<Item = &Node> {
        self.open().filter(|node| node.broker.is_alive)
    }

    /// Returns `true` if the broker's replicas must move away.
    pub(crate) fn is_leaving(&self, id: BrokerId) -> bool {
        matches!(
            self.node(id).broker.placement,
            Placement::Draining | Placement::Unregistered
        )
    }

    /// Returns `true` if the partition has a running or a planned move.
    pub(crate) fn is_moving(&self, at: usize) -> bool {
        self.is_moving[at]
    }

    pub(crate) fn is_full(&self) -> bool {
        self.moves.len() >= self.options.max_moves
    }

    /// Returns the broker's number of replicas in the topic of a partition.
    pub(crate) fn topic_replicas(&self, node: &Node, at: usize) -> i64 {
        node.by_topic[self.topic_numbers[at]].into()
    }

    pub(crate) fn rack(&self, id: BrokerId) -> Option<&str> {
        self.node(id).broker.rack.as_deref()
    }

    pub(crate) fn rack_count(&self, replicas: &[BrokerId]) -> usize {
        let racks: BTreeSet<_> = replicas.iter().map(|id| self.rack(*id)).collect();
        racks.len()
    }

    /// Returns `true` if a replica other than `id` is in the rack of `id`.
    pub(crate) fn shares_rack<'r>(
        &self,
        id: BrokerId,
        mut replicas: impl Iterator<Item = &'r BrokerId>,
    ) -> bool {
        replicas.any(|other| *other != id && self.rack(*other) == self.rack(id))
    }

    /// Returns why the partition's replica on `from` cannot move to `to`.
    pub(crate) fn obstacle_of_move(
        &self,
        at: usize,
        from: BrokerId,
        to: BrokerId,
    ) -> Option<Obstacle> {
        let partition = self.partition(at);
        let others = || partition.target().iter().filter(|id| **id != from);
        if self.shares_rack(to, others()) && !self.shares_rack(from, others()) {
            return Some(Obstacle::Racks);
        }
        self.node(to).obstacle(partition.size_or_zero().copy_bytes)
    }

    /// Returns `true` if the partition has no move, and no replica that must leave.
    pub(crate) fn is_free(&self, at: usize) -> bool {
        !self.is_moving(at)
            && !self
                .partition(at)
                .target()
                .iter()
                .any(|id| self.is_leaving(*id))
    }

    /// Chooses the broker for a new replica: one that has room, and the smallest share.
    pub(crate) fn least_loaded<'n>(
        &self,
        at: usize,
        candidates: impl Iterator<Item = &'n Node>,
    ) -> Result<BrokerId, Obstacle> {
        let bytes = self.partition(at).size_or_zero().copy_bytes;
        let best = candidates.min_by_key(|node| {
            let share = node.share;
            let topic = self.topic_replicas(node, at);
            let obstacle = node.obstacle(bytes);
            (obstacle, share.replicas, topic, share.local_bytes)
        });
        let best = best.ok_or(Obstacle::NoBroker)?;
        best.obstacle(bytes).map_or(Ok(best.broker.id), Err)
    }

    /// Adds a move to the plan.
    pub(crate) fn push(&mut self, at: usize, to: &[BrokerId], goal: Goal) {
        let partition = self.partition(at);
        let from = partition.target();
        self.count(at, from, -1);
        self.count(at, to, 1);
        for id in to.iter().filter(|id| !from.contains(id)) {
            self.reserve(*id, partition.size_or_zero().copy_bytes);
        }
        self.is_moving[at] = true;
        self.moves.push(Move {
            topic: partition.topic.clone(),
            partition: partition.index,
            from: from.to_vec(),
            to: to.to_vec(),
            goal,
            is_for_traffic: false,
            is_redirect: partition.state.reassignment.is_some(),
            cost: self.cost(partition, to),
        });
    }

    /// Records that a partition stays on `broker`.
    pub(crate) fn skip(&mut self, at: usize, goal: Goal, broker: BrokerId, obstacle: Obstacle) {
        let partition = self.partition(at);
        let entry = self.skipped.entry((goal, broker, obstacle));
        let skipped = entry.or_insert_with(|| Skipped {
            goal,
            broker,
            obstacle,
            partitions: 0,
            example: format!("{}-{}", partition.topic, partition.index),
        });
        skipped.partitions += 1;
    }

    fn cost(&self, partition: &Partition, to: &[BrokerId]) -> Cost {
        let state = &partition.state;
        let size = partition.size_or_zero();
        let added = to.iter().filter(|id| !state.replicas.contains(id));
        let is_far = |id: &&BrokerId| {
            state
                .leader
                .is_some_and(|l| self.rack(l) != self.rack(**id))
        };
        let copies = added.clone().count();
        let far = added.filter(is_far).count();
        let copy_bytes = size.copy_bytes.saturating_mul(copies as u64);
        let rate = self.options.bytes_per_second.filter(|rate| *rate > 0);
        Cost {
            copy_bytes,
            cross_rack_bytes: size.copy_bytes.saturating_mul(far as u64),
            tiered_bytes: size.tiered_bytes.filter(|_| copies > 0),
            seconds: rate.map(|rate| copy_bytes.div_ceil(rate)),
            changes_leader: match copies {
                0 => state.leader != to.first().copied(),
                _ => !state.leader.is_some_and(|leader| to.contains(&leader)),
            },
        }
    }

    /// Adds a partition to the shares of its replicas, or with a `sign` of -1 removes it.
    fn count(&mut self, at: usize, replicas: &[BrokerId], sign: i32) {
        let topic = self.topic_numbers[at];
        let size = self.partition(at).size_or_zero();
        let add = |sum: &mut u64, amount: u64| match sign {
            1.. => *sum = sum.saturating_add(amount),
            _ => *sum = sum.saturating_sub(amount),
        };
        for (position, id) in replicas.iter().enumerate() {
            self.change(*id, |node| {
                add(&mut node.share.replicas, 1);
                add(&mut node.share.leaders, u64::from(position == 0));
                add(&mut node.share.local_bytes, size.local_bytes);
                add(
                    &mut node.share.led_bytes_per_second,
                    if position == 0 { size.traffic.led() } else { 0 },
                );
                add(
                    &mut node.share.stored_bytes_per_second,
                    size.traffic.written,
                );
                node.by_topic[topic] = node.by_topic[topic].saturating_add_signed(sign);
            });
        }
    }

    fn reserve(&mut self, id: BrokerId, bytes: u64) {
        self.change(id, |node| {
            node.room_bytes = node.room_bytes.map(|room| room.saturating_sub(bytes));
        });
    }

    fn change(&mut self, id: BrokerId, change: impl FnOnce(&mut Node)) {
        if let Some(node) = self.nodes.get_mut(&id) {
            change(node);
        }
    }
}

/// Returns the replicas with `leader` in front.
pub(crate) fn with_leader(replicas: &[BrokerId], leader: BrokerId) -> BrokerList {
    let others = replicas.iter().copied().filter(|id| *id != leader);
    [leader].into_iter().chain(others).collect()
}

/// Returns the replicas with `new` in the position of `old`.
pub(crate) fn replaced(replicas: &[BrokerId], old: BrokerId, new: BrokerId) -> BrokerList {
    let replicas = replicas.iter();
    replicas
        .map(|id| if *id == old { new } else { *id })
        .collect()
}

fn unregistered(id: BrokerId) -> Broker {
    Broker {
        id,
        rack: None,
        is_alive: false,
        placement: Placement::Unregistered,
        room_bytes: None,
    }
}
