//! Who leads a partition, and who could. Decided by the controller, from what it knows of the brokers. Rules.

mod reassignment;

use strandline_types::{BrokerId, BrokerList, LeaderEpoch, Offset};

pub use reassignment::{CancelError, Reassignment};

/// What the controller knows of the replicas of a partition.
///
/// The methods return the next state, or `None` if nothing changes. `may_lead` says which brokers are part of the cluster and are
/// not about to stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionState {
    /// The assignment, preferred leader first.
    pub replicas: BrokerList,
    /// Replicas in sync: a record is committed once they all have it.
    pub isr: BrokerList,
    /// Replicas that left the ISR when too few stayed. They have all that is committed, as nothing is committed while
    /// there are any (KIP-966).
    pub eligible: BrokerList,
    /// The leader. It may be gone, if no other replica has all that is committed.
    pub leader: Option<BrokerId>,
    /// While there is one, `replicas` holds the old and the new replicas.
    pub reassignment: Option<Reassignment>,
}

/// Where the log of a replica ends. The greater one has more of what was committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// Epoch of the last record.
    pub epoch: LeaderEpoch,
    /// Offset after it.
    pub offset: Offset,
}

/// Why the controller refuses a leader's proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlterError {
    /// The sender does not lead the partition.
    NotLeader,
    /// The list lacks the leader, or names a broker twice or one that is no replica.
    Malformed,
    /// A new member is not part of the cluster, or has restarted since.
    Ineligible(BrokerId),
}

impl PartitionState {
    /// A new partition: all replicas that may lead are in sync.
    pub fn new(replicas: BrokerList, may_lead: impl Fn(BrokerId) -> bool) -> Self {
        let isr: BrokerList = replicas
            .iter()
            .copied()
            .filter(|id| may_lead(*id))
            .collect();
        Self {
            replicas,
            leader: isr.first().copied(),
            isr,
            eligible: BrokerList::default(),
            reassignment: None,
        }
    }

    /// How many replicas must be in sync before anything is committed: `min.insync.replicas`, or all if there are fewer.
    /// Replicas that are being added do not raise it.
    pub fn needed_in_sync(&self, min_isr: usize) -> usize {
        min_isr.clamp(1, self.original_replicas().len().max(1))
    }

    /// A broker left the cluster, or is about to.
    pub fn without(
        &self,
        broker: BrokerId,
        min_isr: usize,
        may_lead: impl Fn(BrokerId) -> bool,
    ) -> Option<Self> {
        if !self.isr.contains(&broker) {
            return None;
        }
        let isr = except(&self.isr, broker);
        let successors = if isr.is_empty() { &self.eligible } else { &isr };
        let may_succeed = |id: &BrokerId| *id != broker && successors.contains(id) && may_lead(*id);
        let successor = self.replicas.iter().copied().find(may_succeed);
        if isr.is_empty() && successor.is_none() {
            // Whoever of them returns first goes on.
            return None;
        }
        let too_few = isr.len() < self.needed_in_sync(min_isr);
        let eligible = match too_few {
            true => with(&self.eligible, broker),
            false => BrokerList::default(),
        };
        let next = Self {
            isr,
            eligible,
            ..self.clone()
        };
        Some(match self.leader {
            Some(leader) if leader != broker => next,
            _ => next.led_by(successor),
        })
    }

    /// A broker is part of the cluster again, and has all records that it had.
    pub fn returned(&self, may_lead: impl Fn(BrokerId) -> bool) -> Option<Self> {
        if self.leader.is_some_and(&may_lead) {
            return None;
        }
        let successor = |among: &BrokerList| {
            let may_succeed = |id: &BrokerId| among.contains(id) && may_lead(*id);
            self.replicas.iter().copied().find(may_succeed)
        };
        let successor = successor(&self.isr).or_else(|| successor(&self.eligible))?;
        Some(self.clone().led_by(Some(successor)))
    }

    /// A broker returns, and may have lost records: after a power cut, on another disk, from a backup. To be called before
    /// it is part of the cluster again.
    pub fn doubted(&self, broker: BrokerId, may_lead: impl Fn(BrokerId) -> bool) -> Option<Self> {
        let is_member = self.isr.contains(&broker) || self.eligible.contains(&broker);
        // Without other replicas there is no log to compare with.
        if !is_member || self.replicas.len() < 2 {
            return None;
        }
        let may_lead = |id: BrokerId| id != broker && may_lead(id);
        let next = Self {
            isr: except(&self.isr, broker),
            eligible: except(&self.eligible, broker),
            leader: self.leader.filter(|leader| *leader != broker),
            ..self.clone()
        };
        let is_led = next.leader.is_some_and(may_lead);
        Some(match is_led {
            true => next,
            false => next.returned(may_lead).unwrap_or(next),
        })
    }

    /// True if every member may have lost records, so that nobody may lead.
    pub fn awaits_longest(&self) -> bool {
        self.leader.is_none() && self.isr.is_empty() && self.eligible.is_empty()
    }

    /// All members may have lost records. Once every replica has said where its log ends, the longest one goes on. One that left
    /// the ISR before may have more than they: machines that lose their power one after the other keep what they had flushed.
    /// An operator can end the wait with an unclean election.
    pub fn with_longest(&self, ends: impl Fn(BrokerId) -> Option<LogEnd>) -> Option<Self> {
        if !self.awaits_longest() {
            return None;
        }
        let mut best: Option<(LogEnd, BrokerId)> = None;
        for id in self.replicas.iter() {
            let end = ends(*id)?;
            if best.is_none_or(|(longest, _)| end > longest) {
                best = Some((end, *id));
            }
        }
        let (_, leader) = best?;
        Some(self.only(leader))
    }

    /// Elects a replica that may lack committed records, since nobody else can lead.
    pub fn elect_unclean(&self, may_lead: impl Fn(BrokerId) -> bool) -> Option<Self> {
        if self.leader.is_some_and(&may_lead) {
            return None;
        }
        // Replicas that are being added may still be empty.
        let candidates = self.original_replicas().iter().chain(self.replicas.iter());
        let leader = candidates.copied().find(|id| may_lead(*id))?;
        Some(self.only(leader))
    }

    /// Lets the first replica of the assignment lead.
    pub fn elect_preferred(&self, may_lead: impl Fn(BrokerId) -> bool) -> Option<Self> {
        let preferred = self.replicas.first().copied()?;
        let is_possible = self.isr.contains(&preferred) && may_lead(preferred);
        (is_possible && self.leader != Some(preferred)).then(|| Self {
            leader: Some(preferred),
            ..self.clone()
        })
    }

    /// The leader proposes who is in sync, each member with its broker epoch. `commits` says that it will commit records with
    /// these. `may_join` says whether a broker is part of the cluster with that epoch: one that has restarted may have lost
    /// what the leader saw. The caller compares the epochs of the partition.
    pub fn altered(
        &self,
        leader: BrokerId,
        members: &[(BrokerId, i64)],
        commits: bool,
        may_join: impl Fn(BrokerId, i64) -> bool,
    ) -> Result<Self, AlterError> {
        let isr: BrokerList = members.iter().map(|(id, _)| *id).collect();
        if self.leader != Some(leader) {
            return Err(AlterError::NotLeader);
        }
        let is_replica = |id: &BrokerId| self.replicas.contains(id);
        if !isr.contains(&leader) || !isr.is_distinct() || !isr.iter().all(is_replica) {
            return Err(AlterError::Malformed);
        }
        let mut joining = members.iter().filter(|(id, _)| !self.isr.contains(id));
        if let Some((id, _)) = joining.find(|(id, epoch)| !may_join(*id, *epoch)) {
            return Err(AlterError::Ineligible(*id));
        }
        let left = self.isr.iter().chain(self.eligible.iter());
        let eligible = left.copied().filter(|id| !commits && !isr.contains(id));
        Ok(Self {
            eligible: eligible.collect(),
            isr,
            ..self.clone()
        })
    }

    /// The state with another leader, which has all that is committed.
    fn led_by(mut self, leader: Option<BrokerId>) -> Self {
        self.leader = leader;
        let Some(leader) = leader else { return self };
        if !self.isr.contains(&leader) {
            // The members of the ISR are gone, and have all that is committed, too.
            let others = self.isr.iter().chain(self.eligible.iter()).copied();
            self.eligible = others.filter(|id| *id != leader).collect();
            self.isr = [leader].as_slice().into();
        }
        self
    }

    /// The state in which one replica is all that is left.
    fn only(&self, leader: BrokerId) -> Self {
        Self {
            isr: [leader].as_slice().into(),
            eligible: BrokerList::default(),
            leader: Some(leader),
            ..self.clone()
        }
    }
}

fn except(list: &BrokerList, broker: BrokerId) -> BrokerList {
    list.iter().copied().filter(|id| *id != broker).collect()
}

fn with(list: &BrokerList, broker: BrokerId) -> BrokerList {
    let others = list.iter().copied().filter(|id| *id != broker);
    others.chain([broker]).collect()
}

#[cfg(test)]
mod tests;
