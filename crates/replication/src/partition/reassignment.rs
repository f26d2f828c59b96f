//! Moves a partition to other brokers. Rules.
//!
//! A reassignment first adds the new replicas, which follow like any other. It removes the old ones when all new ones are in sync.
//! **Stale peers**: a removal begins a new leader epoch, so no leader counts the fetches of a replica that has deleted its log.

use strandline_types::{BrokerId, BrokerList};

use super::PartitionState;

/// A reassignment in progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reassignment {
    /// The replicas before it began. A cancellation returns to them.
    pub original: BrokerList,
    /// The replicas at its end, preferred leader first.
    pub target: BrokerList,
}

impl Reassignment {
    /// The replicas that are new.
    pub fn adding(&self) -> impl Iterator<Item = BrokerId> {
        self.target
            .iter()
            .copied()
            .filter(|id| !self.original.contains(id))
    }
}

/// Why a reassignment cannot be cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CancelError {
    /// There is none.
    NotInProgress,
    /// It would delete the only copy of committed records, or their second copy.
    TooFewOriginals,
}

impl PartitionState {
    /// The replicas without those that a reassignment is adding.
    pub fn original_replicas(&self) -> &BrokerList {
        self.reassignment
            .as_ref()
            .map_or(&self.replicas, |moving| &moving.original)
    }

    /// Begins a reassignment, or replaces the one in progress. Every replica stays until it is finished.
    pub fn reassigned(&self, target: BrokerList) -> Self {
        let leaving = self.replicas.iter().filter(|id| !target.contains(id));
        Self {
            replicas: target.iter().chain(leaving).copied().collect(),
            reassignment: Some(Reassignment {
                original: self.original_replicas().clone(),
                target,
            }),
            ..self.clone()
        }
    }

    /// Returns to the original replicas.
    pub fn cancelled(&self) -> Result<Self, CancelError> {
        let moving = self
            .reassignment
            .as_ref()
            .ok_or(CancelError::NotInProgress)?;
        let needed = self
            .complete_among(&self.replicas)
            .min(moving.original.len())
            .min(2);
        let has_enough = self.complete_among(&moving.original) >= needed;
        self.reduced_to(&moving.original)
            .filter(|_| has_enough)
            .ok_or(CancelError::TooFewOriginals)
    }

    /// Finishes the reassignment if all new replicas are in sync. The controller calls this on every new state.
    ///
    /// It also waits while the target has fewer complete copies than the original and could have more. So a reassignment never
    /// takes a partition below `min.insync.replicas`.
    pub fn finish_reassignment(self) -> Self {
        let Some(moving) = &self.reassignment else {
            return self;
        };
        let in_sync = |list: &BrokerList| list.iter().filter(|id| self.isr.contains(id)).count();
        let is_ready = moving.adding().all(|id| self.isr.contains(&id))
            && in_sync(&moving.target)
                >= self
                    .complete_among(&moving.original)
                    .min(moving.target.len());
        self.reduced_to(&moving.target)
            .filter(|_| is_ready)
            .unwrap_or(self)
    }

    /// True if the step to `next` begins a new leader epoch: the leader changes, or a replica is removed.
    pub fn needs_new_epoch(&self, next: &Self) -> bool {
        self.leader != next.leader || self.replicas.iter().any(|id| !next.replicas.contains(id))
    }

    /// How many of these replicas have all committed records.
    fn complete_among(&self, replicas: &BrokerList) -> usize {
        let complete = self.isr.iter().chain(self.eligible.iter());
        complete.filter(|id| replicas.contains(id)).count()
    }

    /// The state with only these replicas. `None` if none of them is in sync.
    fn reduced_to(&self, replicas: &BrokerList) -> Option<Self> {
        let among = |list: &BrokerList| -> BrokerList {
            replicas
                .iter()
                .copied()
                .filter(|id| list.contains(id))
                .collect()
        };
        let isr = among(&self.isr);
        let staying = self.leader.filter(|leader| isr.contains(leader));
        Some(Self {
            leader: Some(staying.or(isr.first().copied())?),
            replicas: replicas.clone(),
            isr,
            eligible: among(&self.eligible),
            reassignment: None,
        })
    }
}
