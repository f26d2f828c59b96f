//! Decides when a replica with a damaged batch deletes its log and copies the leader's.
//!
//! **Consistency**: the replica must not delete its log while a leader counts it as in sync. It
//! first stops fetching and reports the damage. The controller then removes the replica from the
//! ISR and starts a new leader epoch. Fetches and ISR proposals from earlier epochs become invalid,
//! so they cannot add the replica back.

use strandline_types::LeaderEpoch;

use crate::members::Members;

/// The loss of records in the local log that another replica has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Damage {
    /// The leader epoch in which this broker last found damage.
    pub found_in: Option<LeaderEpoch>,
    /// Whether the damage prevents the replica from truncating its log to follow the leader.
    pub blocks_truncation: bool,
}

impl Damage {
    /// Returns `true` if the log is damaged.
    pub fn exists(&self) -> bool {
        self.found_in.is_some()
    }

    /// Returns `true` if the log should now be copied again from the leader.
    ///
    /// Copying deletes the local log, so two other replicas must be in sync first. One is enough if
    /// the partition has only two replicas. If the damage prevents truncation, this replica cannot
    /// follow the leader at all, so it does not wait.
    pub fn needs_copy(&self, members: &Members) -> bool {
        let others = members.in_sync.iter().filter(|id| **id != members.me);
        let needed = 2.min(members.replicas.len().saturating_sub(1));
        self.exists() && (others.count() >= needed || self.blocks_truncation)
    }
}
