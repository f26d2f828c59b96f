//! Moves a partition to other brokers. Rules.
//!
//! A reassignment first adds the new replicas as ordinary followers. It removes the old replicas
//! once all new replicas are in sync.
//!
//! **Stale peers**: removing a replica starts a new leader epoch. This prevents a leader from
//! counting old fetches of a replica that has deleted its log.

use strandline_types::{BrokerId, BrokerList};

use super::PartitionState;
use crate::partition::Reassignment;

/// Why a reassignment cannot be cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CancelError {
    /// No reassignment is in progress.
    NotInProgress,
    /// Cancelling would delete the last or second-to-last copy of committed records.
    TooFewOriginals,
}

impl PartitionState {
    /// Returns the replicas, excluding any that a reassignment is adding.
    pub fn original_replicas(&self) -> &BrokerList {
        self.reassignment
            .as_ref()
            .map_or(&self.replicas, |moving| &moving.original)
    }

    /// Starts a reassignment or replaces the current one. No replica is removed until it finishes.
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

    /// Cancels the reassignment and restores the original replicas.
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
    /// Enough target replicas must also be in sync. The required number is the number of earlier
    /// replicas that have all committed records, capped at the size of the target. This includes those
    /// that a replaced reassignment has added. A reassignment therefore never takes a partition below
    /// `min.insync.replicas`.
    pub fn finish_reassignment(self) -> Self {
        let Some(moving) = &self.reassignment else {
            return self;
        };
        let in_sync = |list: &BrokerList| list.iter().filter(|id| self.isr.contains(id)).count();
        let is_earlier = |id: &BrokerId| moving.adding().all(|new| new != *id);
        let earlier = self.replicas.iter().copied().filter(is_earlier).collect();
        let is_ready = moving.adding().all(|id| self.isr.contains(&id))
            && in_sync(&moving.target) >= self.complete_among(&earlier).min(moving.target.len());
        self.reduced_to(&moving.target)
            .filter(|_| is_ready)
            .unwrap_or(self)
    }

    /// Returns `true` if the step to `next` begins a new leader epoch: the leader changes, or a replica is removed.
    pub fn needs_new_epoch(&self, next: &Self) -> bool {
        self.leader != next.leader || self.replicas.iter().any(|id| !next.replicas.contains(id))
    }

    /// Counts how many of these replicas have all committed records.
    fn complete_among(&self, replicas: &BrokerList) -> usize {
        let complete = self.isr.iter().chain(self.eligible.iter());
        complete.filter(|id| replicas.contains(id)).count()
    }

    /// Returns the state with only these replicas, or `None` if none of them is in sync.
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
