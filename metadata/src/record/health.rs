//! The record of a broker's health.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strandline_replication::Fitness;
use strandline_types::{BrokerId, TopicId};

/// The faults of a broker that other brokers do not have. The default is healthy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerHealth {
    /// Whether the disk of a log directory is full.
    pub is_disk_full: bool,
    /// Whether the disk of a log directory does not respond.
    pub is_disk_hanging: bool,
    /// Whether the broker cannot use the bucket.
    pub has_no_bucket: bool,
    /// Whether no other broker can connect to it.
    pub is_unreachable: bool,
    /// The partitions on its bad disks, or `None` if the broker has no other disk.
    pub on_bad_disks: Option<BTreeSet<(TopicId, i32)>>,
}

/// Replaces the health of a broker's current run. A new run starts healthy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerHealthRecord {
    /// The broker.
    pub broker_id: BrokerId,
    /// Its epoch.
    pub broker_epoch: i64,
    /// Its health.
    pub health: BrokerHealth,
}

impl BrokerHealth {
    /// Returns `true` if the broker has no fault.
    pub fn is_healthy(&self) -> bool {
        !self.has_bad_disk() && !self.has_no_bucket && !self.is_unreachable
    }

    /// Returns `true` if a disk is full or hangs.
    pub fn has_bad_disk(&self) -> bool {
        self.is_disk_full || self.is_disk_hanging
    }

    /// Returns what the broker can do for a partition.
    pub fn fitness(&self, partition: (TopicId, i32)) -> Fitness {
        let listed = self.on_bad_disks.as_ref();
        if self.has_bad_disk() && listed.is_none_or(|partitions| partitions.contains(&partition)) {
            Fitness::Unwritable
        } else if self.is_unreachable {
            Fitness::Unreachable
        } else if self.has_no_bucket {
            Fitness::NoBucket
        } else {
            Fitness::Healthy
        }
    }
}
