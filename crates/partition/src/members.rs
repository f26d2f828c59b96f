//! A partition's leader and replicas according to the metadata. Rules: P-10.

use std::cmp::Ordering;

use strandline_replication::PartitionState;
use strandline_types::{BrokerId, BrokerList, LeaderEpoch};

/// The controller's decision about a partition.
#[derive(Debug, Clone)]
pub struct Assignment {
    /// The leader and the replicas.
    pub state: PartitionState,
    /// Rises at least with each new leader.
    pub leader_epoch: LeaderEpoch,
    /// Rises with each change.
    pub partition_epoch: i32,
}

/// The replicas of a partition, as one of them sees them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Members {
    /// This broker.
    pub me: BrokerId,
    /// The ISR, including the leader.
    pub in_sync: BrokerList,
    eligible: BrokerList,
    /// All replicas.
    pub replicas: BrokerList,
    /// The replication factor. It excludes replicas that a reassignment is adding.
    factor: usize,
}

impl Members {
    pub(crate) fn of(me: BrokerId, state: &PartitionState) -> Self {
        Self {
            me,
            in_sync: state.isr.clone(),
            eligible: state.eligible.clone(),
            replicas: state.replicas.clone(),
            factor: state.needed_in_sync(usize::MAX),
        }
    }

    /// Returns `true` if the partition has more than one replica.
    pub fn is_replicated(&self) -> bool {
        self.replicas.len() > 1
    }

    /// Returns `true` if a replica is not in sync.
    pub fn is_under_replicated(&self) -> bool {
        self.in_sync.len() < self.factor
    }

    /// Returns `true` if a reassignment is adding replicas.
    pub fn is_gaining_replicas(&self) -> bool {
        self.replicas.len() > self.factor
    }

    /// Compares the size of the ISR with `min_isr`, capped at the replication factor (P-10).
    pub fn compare_isr_to(&self, min_isr: usize) -> Ordering {
        self.in_sync.len().cmp(&min_isr.min(self.factor))
    }

    /// Returns `true` if the controller may elect this broker.
    pub fn is_electable(&self) -> bool {
        self.in_sync.contains(&self.me) || self.eligible.contains(&self.me)
    }

    /// Returns `true` if the controller may elect this broker, and another one too.
    pub fn is_replaceable(&self) -> bool {
        self.is_electable() && self.in_sync.len() + self.eligible.len() > 1
    }
}
