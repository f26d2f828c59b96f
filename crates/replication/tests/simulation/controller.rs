//! The controller: always there, since the metadata quorum is proven elsewhere.

use strandline_replication::{IsrProposal, LogEnd, PartitionState};
use strandline_types::{BrokerId, BrokerList};

/// What all brokers learn, sooner or later.
#[derive(Debug, Clone)]
pub(crate) struct Image {
    pub(crate) version: u64,
    pub(crate) partition: PartitionState,
    pub(crate) leader_epoch: i32,
    pub(crate) partition_epoch: i32,
    /// Epoch of each broker, and whether it is part of the cluster.
    pub(crate) brokers: Vec<(i64, bool)>,
}

impl Image {
    pub(crate) fn may_join(&self, id: BrokerId, epoch: i64) -> bool {
        self.brokers[index(id)] == (epoch, true)
    }
}

pub(crate) fn index(id: BrokerId) -> usize {
    usize::try_from(id.0).unwrap()
}

#[derive(Debug)]
pub(crate) struct Controller {
    pub(crate) image: Image,
    pub(crate) min_isr: usize,
    /// With the partition epoch in which it was said.
    ends: Vec<Option<(i32, LogEnd)>>,
}

impl Controller {
    pub(crate) fn new(count: i32, min_isr: usize) -> Self {
        let partition = PartitionState::new((0..count).map(BrokerId).collect(), |_| true);
        let image = Image {
            version: 0,
            partition,
            leader_epoch: 0,
            partition_epoch: 0,
            brokers: (0..count).map(|_| (0, true)).collect(),
        };
        Self {
            ends: vec![None; image.brokers.len()],
            image,
            min_isr,
        }
    }

    fn set(&mut self, next: Option<PartitionState>) -> bool {
        let Some(next) = next else { return false };
        let next = next.finish_reassignment();
        if self.image.partition.needs_new_epoch(&next) {
            self.image.leader_epoch += 1;
        }
        self.image.partition_epoch += 1;
        self.image.partition = next;
        self.image.version += 1;
        true
    }

    /// A process has started. True if committed records may be lost, as no replica is sure to have them.
    pub(crate) fn register(&mut self, id: BrokerId, has_doubts: bool) -> bool {
        let partition = &self.image.partition;
        let was_member = partition.isr.contains(&id) || partition.eligible.contains(&id);
        let doubted = match has_doubts {
            true => partition.doubted(id, may_lead(&self.image)),
            false => None,
        };
        let loses = has_doubts && was_member && doubted.is_none();
        self.set(doubted);
        let (epoch, is_alive) = &mut self.image.brokers[index(id)];
        (*epoch, *is_alive) = (*epoch + 1, true);
        self.ends[index(id)] = None;
        self.image.version += 1;
        if self.image.partition.leader == Some(id) {
            // What it had not written is gone, so it begins anew.
            self.image.leader_epoch += 1;
            self.image.partition_epoch += 1;
        }
        let returned = self.image.partition.returned(may_lead(&self.image));
        self.set(returned);
        loses
    }

    /// The controller does not hear a broker, or lets it stop.
    pub(crate) fn fence(&mut self, id: BrokerId) {
        self.image.brokers[index(id)].1 = false;
        self.image.version += 1;
        let next = self
            .image
            .partition
            .without(id, self.min_isr, may_lead(&self.image));
        self.set(next);
    }

    /// A broker that was only silent is heard again.
    pub(crate) fn unfence(&mut self, id: BrokerId, epoch: i64) {
        let (known, is_alive) = &mut self.image.brokers[index(id)];
        if *known == epoch && !*is_alive {
            *is_alive = true;
            self.image.version += 1;
            let next = self.image.partition.returned(may_lead(&self.image));
            self.set(next);
        }
    }

    pub(crate) fn propose(&mut self, from: BrokerId, leader_epoch: i32, proposal: &IsrProposal) {
        let image = &self.image;
        let is_current =
            leader_epoch == image.leader_epoch && proposal.partition_epoch == image.partition_epoch;
        if !is_current || !image.brokers[index(from)].1 {
            return;
        }
        let may_join = |id, epoch| image.may_join(id, epoch);
        let next = image
            .partition
            .altered(from, &proposal.members, proposal.commits, may_join);
        self.set(next.ok());
    }

    /// A member of a partition without a leader says where its log ends. True if it leads now, and records may be lost.
    pub(crate) fn report(
        &mut self,
        (id, epoch): (BrokerId, i64),
        partition_epoch: i32,
        end: LogEnd,
    ) -> bool {
        if self.image.brokers[index(id)].0 == epoch {
            self.ends[index(id)] = Some((partition_epoch, end));
        }
        let ends = |id| {
            let (partition_epoch, end) = self.ends[index(id)]?;
            (partition_epoch == self.image.partition_epoch).then_some(end)
        };
        let next = self.image.partition.with_longest(ends);
        self.set(next)
    }

    /// Begins a reassignment, or cancels it if `target` is empty.
    pub(crate) fn reassign(&mut self, target: BrokerList) {
        let partition = &self.image.partition;
        let next = match target.is_empty() {
            true => partition.cancelled().ok(),
            false => Some(partition.reassigned(target)),
        };
        self.set(next);
    }

    pub(crate) fn elect_preferred(&mut self) {
        let next = self.image.partition.elect_preferred(may_lead(&self.image));
        self.set(next);
    }
}

fn may_lead(image: &Image) -> impl Fn(BrokerId) -> bool + use<> {
    let brokers = image.brokers.clone();
    move |id| brokers[index(id)].1
}
