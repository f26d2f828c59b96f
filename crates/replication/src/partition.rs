//! The controller's decisions about a partition's leader, ISR and eligible replicas. Rules: R-8,
//!

mod health;
mod reassignment;

use strandline_types::{BrokerId, BrokerList, LeaderEpoch, Offset};

pub use health::Fitness;
pub use reassignment::CancelError;

/// The controller's view of a partition's replicas.
///
/// The methods return the next state, or `None` if nothing changes. `may_lead` returns whether a
/// broker is alive and not shutting down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionState {
    /// The assignment, preferred leader first.
    pub replicas: BrokerList,
    /// The in-sync replicas. A record is committed once they all have it.
    pub isr: BrokerList,
    /// Eligible leader replicas (KIP-966): former ISR members that can still be elected. A replica
    /// is added when it leaves the ISR and too few replicas remain in sync. It misses no committed
    /// records, because nothing is committed until this list is empty.
    pub eligible: BrokerList,
    /// The leader. This can be an offline broker if no other replica has all committed records.
    pub leader: Option<BrokerId>,
    /// The reassignment in progress. During it, `replicas` holds both old and new replicas.
    pub reassignment: Option<Reassignment>,
}

/// The end of a replica's log. A log with a greater end has more of the committed records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// Epoch of the last record.
    pub epoch: LeaderEpoch,
    /// Offset after the last record.
    pub offset: Offset,
}

/// The reason why the controller rejects a leader's proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlterError {
    /// The sender does not lead the partition.
    NotLeader,
    /// The proposed ISR lacks the leader, has a duplicate, or contains a broker that is not a
    /// replica.
    Malformed,
    /// A new member is not alive, or has restarted since its last fetch.
    Ineligible(BrokerId),
}

impl PartitionState {
    /// Creates the state of a new partition. All replicas that may lead are in sync.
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

    /// Returns the ISR size required to commit: `min.insync.replicas`, capped at the number of
    /// replicas. Replicas that are being added do not count.
    pub fn needed_in_sync(&self, min_isr: usize) -> usize {
        min_isr.clamp(1, self.original_replicas().len().max(1))
    }

    /// Handles a broker that left the cluster or is shutting down.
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
            // Keep the state. This broker or an eligible replica will lead, whichever returns
            // first.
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

    /// Elects a leader if needed after a broker rejoined the cluster with all its records.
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

    /// Handles a broker that may have lost records, for example after a power cut, a disk
    /// replacement or a restore from backup. Call this before the broker rejoins the cluster.
    pub fn after_possible_loss(
        &self,
        broker: BrokerId,
        may_lead: impl Fn(BrokerId) -> bool,
    ) -> Option<Self> {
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

    /// Ends the leadership of a running broker whose log is offline, if an unclean election could
    /// replace it. It stays eligible if it `is_complete`, so a repair loses nothing.
    pub fn resigned(
        &self,
        broker: BrokerId,
        is_complete: bool,
        may_lead: impl Fn(BrokerId) -> bool,
    ) -> Option<Self> {
        let has_other = self
            .replicas
            .iter()
            .any(|id| *id != broker && may_lead(*id));
        (has_other && self.leader == Some(broker) && self.isr.len() == 1).then(|| Self {
            leader: None,
            isr: BrokerList::default(),
            eligible: match is_complete {
                true => with(&self.eligible, broker),
                false => self.eligible.clone(),
            },
            ..self.clone()
        })
    }

    /// Returns `true` if no replica can lead because all of them may have lost records.
    pub fn awaits_log_ends(&self) -> bool {
        self.leader.is_none() && self.isr.is_empty() && self.eligible.is_empty()
    }

    /// Elects the replica with the longest log when all replicas may have lost records.
    ///
    /// Waits until every replica has reported its log end. Even a replica that left the ISR earlier
    /// may have the longest log, because each machine keeps only flushed records after a power cut.
    /// An operator can end the wait with an unclean election.
    pub fn elect_longest_log(&self, ends: impl Fn(BrokerId) -> Option<LogEnd>) -> Option<Self> {
        if !self.awaits_log_ends() {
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

    /// Elects a replica that may lack committed records, if the partition has no live leader.
    pub fn elect_unclean(&self, may_lead: impl Fn(BrokerId) -> bool) -> Option<Self> {
        self.elect_unclean_by(may_lead, |_| None)
    }

    /// Like [`Self::elect_unclean`], and prefers the longest of the reported logs.
    pub fn elect_unclean_by(
        &self,
        may_lead: impl Fn(BrokerId) -> bool,
        ends: impl Fn(BrokerId) -> Option<LogEnd>,
    ) -> Option<Self> {
        if self.leader.is_some_and(&may_lead) {
            return None;
        }
        // Prefer the original replicas. Replicas that a reassignment adds may still be empty.
        let candidates = self.original_replicas().iter().chain(self.replicas.iter());
        // A live eligible replica would lead unless it had resigned.
        let candidates = candidates
            .copied()
            .filter(|id| may_lead(*id) && !self.eligible.contains(id));
        let leader = candidates.min_by_key(|id| std::cmp::Reverse(ends(*id)))?;
        Some(self.only(leader))
    }

    /// Returns the replicas whose logs an unclean election must compare, or `None` if there is no
    /// choice. A reassignment alone creates none, because its new replicas may be empty.
    pub fn unclean_rivals(&self, may_lead: impl Fn(BrokerId) -> bool) -> Option<BrokerList> {
        if self.leader.is_some_and(&may_lead) {
            return None;
        }
        let is_rival = |id: &BrokerId| may_lead(*id) && !self.eligible.contains(id);
        let rivals: BrokerList = self.replicas.iter().copied().filter(is_rival).collect();
        (rivals.len() > 1 && self.original_replicas().iter().any(is_rival)).then_some(rivals)
    }

    /// Elects the first replica of the assignment.
    pub fn elect_preferred(&self, may_lead: impl Fn(BrokerId) -> bool) -> Option<Self> {
        let preferred = self.replicas.first().copied()?;
        let is_possible = self.isr.contains(&preferred) && may_lead(preferred);
        (is_possible && self.leader != Some(preferred)).then(|| Self {
            leader: Some(preferred),
            ..self.clone()
        })
    }

    /// Applies the leader's ISR proposal. The caller must check the partition's epochs.
    ///
    /// - `members` lists the new ISR with broker epochs.
    /// - `commits` is whether this ISR is large enough for the leader to commit records.
    /// - `may_join` returns whether a broker is alive with the given epoch. The epoch must match,
    ///   because a broker that restarted since its last fetch may have lost records.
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

    /// Sets a new leader, which must have all committed records.
    fn led_by(mut self, leader: Option<BrokerId>) -> Self {
        self.leader = leader;
        let Some(leader) = leader else { return self };
        if !self.isr.contains(&leader) {
            // The ISR members are offline but also have all committed records, so they become
            // eligible.
            let others = self.isr.iter().chain(self.eligible.iter()).copied();
            self.eligible = others.filter(|id| *id != leader).collect();
            self.isr = [leader].as_slice().into();
        }
        self
    }

    /// Returns the state in which `leader` is the only in-sync replica and none is eligible.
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

/// A reassignment in progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reassignment {
    /// The replicas before the reassignment. Cancelling restores them.
    pub original: BrokerList,
    /// The replicas after the reassignment, preferred leader first.
    pub target: BrokerList,
}

impl Reassignment {
    /// Returns the replicas that are being added.
    pub fn adding(&self) -> impl Iterator<Item = BrokerId> {
        self.target
            .iter()
            .copied()
            .filter(|id| !self.original.contains(id))
    }
}

#[cfg(test)]
mod tests;
