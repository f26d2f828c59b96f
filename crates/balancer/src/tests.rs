//! Tests the planner with examples, and with random clusters whose plans are carried out in parts.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use strandline_replication::PartitionState;
use strandline_types::{BrokerId, BrokerList, TopicName};

use crate::*;

mod lacks;
mod traffic;

const GIB: u64 = 1 << 30;
const BALANCE: Options = Options {
    must_balance: true,
    tolerance_percent: 10,
    max_moves: 1000,
    bytes_per_second: None,
};
const DRAIN: Options = Options {
    must_balance: false,
    ..BALANCE
};

fn ids(ids: &[i32]) -> BrokerList {
    ids.iter().copied().map(BrokerId).collect()
}

fn untiered(bytes: u64) -> Size {
    Size {
        local_bytes: bytes,
        copy_bytes: bytes,
        ..Size::default()
    }
}

/// Returns a healthy cluster. Broker `n` is in the rack that letter `n` of `racks` names.
fn cluster(racks: &str, assignment: &[&[i32]]) -> Cluster {
    let brokers = (0..).zip(racks.chars()).map(|(id, rack)| Broker {
        id: BrokerId(id),
        rack: Some(rack.into()),
        is_alive: true,
        placement: Placement::Open,
        room_bytes: Some(1 << 50),
    });
    let partitions = (0..).zip(assignment).map(|(index, replicas)| Partition {
        topic: TopicName::new("t").unwrap(),
        index,
        state: PartitionState::new(ids(replicas), |_| true),
        intended_replicas: None,
        size: Some(untiered(1000)),
    });
    Cluster {
        brokers: brokers.collect(),
        partitions: partitions.collect(),
        is_store_down: false,
    }
}

fn draining(mut cluster: Cluster, id: usize) -> Cluster {
    cluster.brokers[id].placement = Placement::Draining;
    cluster
}

fn stop(cluster: &mut Cluster, id: usize) {
    let broker = &mut cluster.brokers[id];
    broker.is_alive = false;
    broker.room_bytes = None;
    let id = broker.id;
    for partition in &mut cluster.partitions {
        if let Some(next) = partition.state.without(id, 1, |_| true) {
            partition.state = next;
        }
    }
}

fn state_of<'c>(cluster: &'c mut Cluster, step: &Move) -> &'c mut PartitionState {
    let mut partitions = cluster.partitions.iter_mut();
    let found = partitions
        .find(|partition| partition.topic == step.topic && partition.index == step.partition);
    &mut found.unwrap().state
}

/// Starts a move as the controller does.
fn start(cluster: &mut Cluster, step: &Move) {
    let state = state_of(cluster, step);
    *state = state
        .reassigned(step.to.clone().into())
        .finish_reassignment();
    if !step.changes_replicas() {
        *state = state.elect_preferred(|_| true).unwrap_or(state.clone());
    }
}

/// Lets the new replicas of up to `count` running moves catch up.
fn catch_up(cluster: &mut Cluster, count: usize) {
    let states = cluster
        .partitions
        .iter_mut()
        .map(|partition| &mut partition.state);
    for state in states
        .filter(|state| state.reassignment.is_some())
        .take(count)
    {
        let adding = state.reassignment.as_ref().unwrap().adding();
        state.isr = state.isr.iter().copied().chain(adding).collect();
        *state = state.clone().finish_reassignment();
    }
}

/// Plans and moves until nothing can be started. Each round finishes only some of the running moves.
fn settle(cluster: &mut Cluster, options: Options, limit: usize, finished: usize) -> Plan {
    for _ in 0..2000 {
        let plan = plan(cluster, options);
        check(cluster, &plan);
        if plan.moves.is_empty() && plan.running.is_empty() {
            return plan;
        }
        for step in plan.next_moves(limit) {
            start(cluster, step);
        }
        let states = cluster.partitions.iter().map(|partition| &partition.state);
        assert!(states.filter(|state| state.reassignment.is_some()).count() <= limit);
        catch_up(cluster, finished);
    }
    panic!("the planner does not settle");
}

/// Checks the rules that every plan must follow.
fn check(cluster: &Cluster, plan: &Plan) {
    let broker = |id: &BrokerId| &cluster.brokers[id.0 as usize];
    let racks = |list: &[BrokerId]| {
        let racks: BTreeSet<_> = list.iter().map(|id| &broker(id).rack).collect();
        racks.len()
    };
    let mut seen = BTreeSet::new();
    let mut copied = vec![0; cluster.brokers.len()];
    for step in &plan.moves {
        assert!(seen.insert((&step.topic, step.partition)), "moved twice");
        assert!(BrokerList::from(step.to.clone()).is_distinct());
        assert_eq!(step.to.len(), step.from.len());
        assert!(step.goal == Goal::Drain || racks(&step.to) >= racks(&step.from));
        assert!(step.goal == Goal::Drain || plan.pause.is_none());
        let added: Vec<_> = step
            .to
            .iter()
            .filter(|id| !step.from.contains(id))
            .collect();
        for id in &added {
            assert!(broker(id).is_alive && broker(id).placement == Placement::Open);
            copied[id.0 as usize] += step.cost.copy_bytes / added.len() as u64;
            assert!(Some(copied[id.0 as usize]) < broker(id).room_bytes);
        }
    }
}

fn obstacles(plan: &Plan) -> Vec<Obstacle> {
    plan.skipped
        .iter()
        .map(|skipped| skipped.obstacle)
        .collect()
}

fn spread(plan: &Plan, of: impl Fn(Share) -> u64) -> u64 {
    let values = plan.brokers.iter().map(|broker| of(broker.before));
    values.clone().max().unwrap() - values.min().unwrap()
}

#[test]
fn a_move_costs_only_the_bytes_that_are_not_tiered() {
    let mut cluster = draining(cluster("abb", &[&[0, 1]]), 1);
    cluster.partitions[0].size = Some(Size {
        tiered_bytes: Some(500 * GIB),
        local_bytes: 20 * GIB,
        ..untiered(1000)
    });
    cluster.brokers[2].room_bytes = Some(2000);
    let throttled = Options {
        bytes_per_second: Some(300),
        ..DRAIN
    };
    let cost = Cost {
        copy_bytes: 1000,
        cross_rack_bytes: 1000,
        tiered_bytes: Some(500 * GIB),
        seconds: Some(4),
        changes_leader: false,
    };
    assert_eq!(plan(&cluster, throttled).moves[0].cost, cost);
    cluster.is_store_down = true;
    assert_eq!(obstacles(&plan(&cluster, DRAIN)), [Obstacle::StoreDown]);
}

#[test]
fn running_and_planned_moves_never_fill_a_disk() {
    let mut cluster = draining(cluster("aa", &[&[0], &[0], &[0]]), 0);
    cluster.brokers[1].room_bytes = Some(2500);
    let first = plan(&cluster, DRAIN);
    assert_eq!(first.moves.len(), 2);
    assert_eq!(obstacles(&first), [Obstacle::DiskFull(BrokerId(1))]);
    start(&mut cluster, &first.moves[0]);
    assert_eq!(plan(&cluster, DRAIN).moves.len(), 1);
}

#[test]
fn a_drain_waits_for_the_broker_that_keeps_the_rack() {
    let mut cluster = draining(cluster("abab", &[&[0, 1]]), 1);
    assert_eq!(plan(&cluster, DRAIN).moves[0].to, *ids(&[0, 3]));
    stop(&mut cluster, 3);
    let down = Obstacle::BrokerDown(BrokerId(3));
    assert_eq!(obstacles(&plan(&cluster, DRAIN)), [down]);
    cluster.brokers[3].placement = Placement::Cordoned;
    assert_eq!(plan(&cluster, DRAIN).moves[0].to, *ids(&[0, 2]));
}

#[test]
fn a_lost_broker_is_drained_except_for_last_replicas() {
    let mut cluster = draining(cluster("aaa", &[&[0, 1], &[0]]), 0);
    stop(&mut cluster, 0);
    let plan = plan(&cluster, DRAIN);
    assert_eq!(plan.moves.len(), 1);
    assert_eq!(obstacles(&plan), [Obstacle::LastReplicaDown(BrokerId(0))]);
}

#[test]
fn a_stuck_move_is_redirected_when_its_target_is_drained() {
    let mut cluster = draining(cluster("aaa", &[&[0]]), 0);
    let first = plan(&cluster, DRAIN);
    start(&mut cluster, &first.moves[0]);
    stop(&mut cluster, 1);
    let down = Obstacle::BrokerDown(BrokerId(1));
    assert_eq!(plan(&cluster, DRAIN).running[0].obstacle, Some(down));
    let plan = plan(&draining(cluster, 1), DRAIN);
    assert_eq!(plan.next_moves(1)[0].to, [BrokerId(2)]);
}

#[test]
fn a_move_that_waits_for_a_staying_replica_is_redirected_when_that_is_drained() {
    let mut cluster = cluster("aaa", &[&[0, 1, 2]]);
    stop(&mut cluster, 1);
    let state = &mut cluster.partitions[0].state;
    *state = state.reassigned(ids(&[0, 1])).finish_reassignment();
    let plan = plan(&draining(cluster, 1), DRAIN);
    assert_eq!(plan.next_moves(1)[0].to, *ids(&[0, 2]));
}

#[test]
fn balancing_pauses_while_an_isr_is_short() {
    let mut cluster = cluster("aaa", &[&[0, 1][..]; 6]);
    cluster.partitions[5].state.isr = ids(&[0]);
    let plan = plan(&cluster, BALANCE);
    assert_eq!(plan.pause, Some(Obstacle::NotInSync(BrokerId(1))));
    assert!(plan.moves.is_empty() && !plan.is_settled());
}

#[test]
fn balancing_replaces_an_unregistered_broker() {
    let mut cluster = cluster("aa", &[&[0, 9]]);
    cluster.partitions[0].state.isr = ids(&[0]);
    assert_eq!(plan(&cluster, DRAIN).moves, []);
    assert_eq!(plan(&cluster, BALANCE).moves[0].to, *ids(&[0, 1]));
}

#[test]
fn a_drain_also_replaces_an_unregistered_broker_in_its_partitions() {
    let mut cluster = draining(cluster("aaa", &[&[0, 9]]), 0);
    cluster.partitions[0].state.isr = ids(&[0]);
    assert_eq!(plan(&cluster, DRAIN).moves[0].to, *ids(&[1, 2]));
}

#[test]
fn small_changes_in_size_move_nothing_back_and_forth() {
    for sizes in [[100, 101, 100], [101, 100, 99], [99, 101, 100]] {
        let mut cluster = cluster("aa", &[&[0], &[0], &[1]]);
        for (partition, gib) in cluster.partitions.iter_mut().zip(sizes) {
            partition.size = Some(untiered(gib * GIB));
        }
        assert_eq!(plan(&cluster, BALANCE).moves, []);
    }
}

#[test]
fn a_large_cluster_gets_a_full_plan_that_spreads_its_topics() {
    let mut cluster = cluster("aaaa", &vec![&[0, 1, 2][..]; 20_000]);
    for partition in &mut cluster.partitions {
        partition.topic = TopicName::new(&format!("t{}", partition.index / 200)).unwrap();
    }
    let plan = plan(&cluster, BALANCE);
    let topics: BTreeSet<_> = plan.moves.iter().map(|step| &step.topic).collect();
    assert_eq!((plan.moves.len(), topics.len()), (1000, 100));
}

#[test]
fn large_and_small_partitions_are_exchanged() {
    let mut cluster = cluster("aa", &[[&[0][..]; 8], [&[1][..]; 8]].concat());
    for partition in &mut cluster.partitions[..8] {
        partition.size = Some(untiered(10 * GIB));
    }
    let plan = settle(&mut cluster, BALANCE, 1, 1);
    assert!(
        spread(&plan, |share| share.replicas) == 0 && spread(&plan, |share| share.local_bytes) == 0
    );
}

#[test]
fn an_uneven_cluster_says_why_it_stays_uneven() {
    let racks = cluster(
        "abb",
        &[&[0, 1], &[1, 0], &[2, 0], &[0, 2], &[1, 0], &[2, 0]],
    );
    assert_eq!(obstacles(&plan(&racks, BALANCE)), [Obstacle::Racks]);
    let mut large = cluster("aa", &[&[0], &[1]]);
    large.partitions[0].size = Some(untiered(100 * GIB));
    assert_eq!(obstacles(&plan(&large, BALANCE)), [Obstacle::NoGain]);
}

#[test]
fn a_new_broker_gets_its_share_of_each_topic_and_of_the_leaders() {
    let mut cluster = cluster("aaaa", &[&[0, 1, 2][..]; 24]);
    for partition in &mut cluster.partitions[12..] {
        partition.topic = TopicName::new("u").unwrap();
    }
    let plan = settle(&mut cluster, BALANCE, 4, 3);
    assert!(
        spread(&plan, |share| share.replicas) == 0 && spread(&plan, |share| share.leaders) == 0
    );
    let has_new = |partition: &&Partition| partition.state.replicas.contains(&BrokerId(3));
    assert_eq!(cluster.partitions[..12].iter().filter(has_new).count(), 9);
}

/// Returns healthy clusters of two to six brokers.
fn any_cluster(racks: &'static str, max_bytes: u64) -> impl Strategy<Value = Cluster> {
    racks.prop_flat_map(move |racks| {
        let all: Vec<_> = (0..).take(racks.len()).collect();
        let replicas = subsequence(all, 1..=racks.len().min(3)).prop_shuffle();
        let partition = (replicas, 0..=max_bytes, any::<bool>());
        prop::collection::vec(partition, 0..30).prop_map(move |partitions| {
            let assignment: Vec<_> = partitions
                .iter()
                .map(|partition| partition.0.as_slice())
                .collect();
            let mut cluster = cluster(&racks, &assignment);
            for (partition, (_, bytes, is_tiered)) in cluster.partitions.iter_mut().zip(&partitions)
            {
                partition.size = Some(Size {
                    tiered_bytes: is_tiered.then_some(GIB),
                    ..untiered(*bytes)
                });
            }
            cluster
        })
    })
}

fn any_pace() -> impl Strategy<Value = (usize, usize)> {
    (1_usize..8, 1_usize..8)
}

proptest! {
    // `settle` checks every plan. It plans from the start in each round, as after an interruption.
    #[test]
    fn any_cluster_settles_and_explains_the_replicas_left_on_draining_brokers(
        mut cluster in any_cluster("[abc]{2,6}", 20 * GIB),
        placements in prop::collection::vec(select(vec![Placement::Open, Placement::Open, Placement::Cordoned, Placement::Draining]), 6),
        rooms in prop::collection::vec(select(vec![0, 15 * GIB, 1 << 50, 1 << 50]), 6),
        down in 0_usize..12,
        must_balance: bool,
        (limit, finished) in any_pace(),
    ) {
        for (broker, (placement, room)) in cluster.brokers.iter_mut().zip(placements.into_iter().zip(rooms)) {
            (broker.placement, broker.room_bytes) = (placement, Some(room));
        }
        if down < cluster.brokers.len() {
            stop(&mut cluster, down);
        }
        let options = Options { must_balance, ..BALANCE };
        prop_assert_eq!(plan(&cluster, options), plan(&cluster.clone(), options));
        let plan = settle(&mut cluster, options, limit, finished);
        for broker in plan.brokers.iter().filter(|broker| broker.placement == Placement::Draining) {
            let skipped = plan.skipped.iter().filter(|skipped| skipped.broker == broker.id && skipped.goal == Goal::Drain);
            prop_assert_eq!(skipped.map(|skipped| skipped.partitions).sum::<u64>(), broker.before.replicas);
        }
    }

    #[test]
    fn a_drain_empties_a_broker_and_moves_nothing_else(cluster in any_cluster("[abc]{4,6}", GIB), (limit, finished) in any_pace()) {
        let mut after = draining(cluster.clone(), 0);
        prop_assert_eq!(settle(&mut after, DRAIN, limit, finished).brokers[0].before.replicas, 0);
        for (old, new) in cluster.partitions.iter().zip(&after.partitions) {
            prop_assert!(old.state.replicas.iter().all(|id| id.0 == 0 || new.state.replicas.contains(id)));
        }
    }

    #[test]
    fn balancing_uses_all_racks_and_elects_the_preferred_leaders(mut cluster in any_cluster("[abc]{2,6}", 20 * GIB), (limit, finished) in any_pace()) {
        prop_assert!(settle(&mut cluster, BALANCE, limit, finished).is_settled());
        let racks: BTreeSet<_> = cluster.brokers.iter().map(|broker| &broker.rack).collect();
        for Partition { state, .. } in &cluster.partitions {
            let used: BTreeSet<_> = state.replicas.iter().map(|id| &cluster.brokers[id.0 as usize].rack).collect();
            prop_assert_eq!(used.len(), racks.len().min(state.replicas.len()));
            prop_assert_eq!(state.leader, state.replicas.first().copied());
        }
    }

    #[test]
    fn small_partitions_in_one_rack_are_spread_evenly(mut cluster in any_cluster("a{2,6}", 1 << 20), (limit, finished) in any_pace()) {
        let plan = settle(&mut cluster, Options { tolerance_percent: 0, ..BALANCE }, limit, finished);
        prop_assert!(spread(&plan, |share| share.replicas) <= 1);
    }
}
