//! A simulated controller. It never fails, because the metadata quorum has its own tests.

use strandline_replication::{IsrProposal, LogEnd, PartitionState};
use strandline_types::{BrokerId, BrokerList};

/// The cluster metadata. Brokers receive it after a delay.
#[derive(Debug, Clone)]
pub(crate) struct Image {
    pub(crate) version: u64,
    pub(crate) partition: PartitionState,
    pub(crate) leader_epoch: i32,
    pub(crate) partition_epoch: i32,
    /// The epoch of each broker, and whether the broker is alive (not fenced).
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
    /// The log end that each broker reported, with the partition epoch of the report.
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

    /// Registers a restarted broker. Returns `true` if committed records may be lost because the
    /// only replica has lost records.
    pub(crate) fn register(&mut self, id: BrokerId, may_lack_records: bool) -> bool {
        let partition = &self.image.partition;
        let was_member = partition.isr.contains(&id) || partition.eligible.contains(&id);
        let after_possible_loss = match may_lack_records {
            true => partition.after_possible_loss(id, may_lead(&self.image)),
            false => None,
        };
        let loses = may_lack_records && was_member && after_possible_loss.is_none();
        self.set(after_possible_loss);
        let (epoch, is_alive) = &mut self.image.brokers[index(id)];
        *epoch += 1;
        *is_alive = true;
        self.ends[index(id)] = None;
        self.image.version += 1;
        if self.image.partition.leader == Some(id) {
            // The restarted leader lost its unwritten records, so it needs a new epoch.
            self.image.leader_epoch += 1;
            self.image.partition_epoch += 1;
        }
        let returned = self.image.partition.returned(may_lead(&self.image));
        self.set(returned);
        loses
    }

    /// Fences a broker that missed its heartbeats or is shutting down.
    pub(crate) fn fence(&mut self, id: BrokerId) {
        self.image.brokers[index(id)].1 = false;
        self.image.version += 1;
        let next = self
            .image
            .partition
            .without(id, self.min_isr, may_lead(&self.image));
        self.set(next);
    }

    /// Unfences a broker that resumes its heartbeats without having restarted.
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

    /// Records a replica's log end for a leaderless partition. Returns `true` if this leads to an
    /// election, which may lose records.
    pub(crate) fn report(
        &mut self,
        id: BrokerId,
        epoch: i64,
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
        let next = self.image.partition.elect_longest_log(ends);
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
