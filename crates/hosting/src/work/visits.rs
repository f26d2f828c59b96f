//! Chooses the led partitions that a periodic scan visits, so that an idle partition costs nothing.
//!
//! A scan visits a partition after [`Partition::note_change`], and after [`Visits::repeat`]. It
//! visits all of them after new metadata, after a jump of the wall clock, and at the end of each
//! period. That last rule also limits the delay of an unreported change.

use std::sync::Arc;

use strandline_partition::Now;

use crate::partition::Partition;
use crate::partition::changed::Scanner;
use crate::replica_manager::{ReplicaManager, Version};

/// The longest time between two visits of a partition.
pub(crate) const MAX_PERIOD_MS: i64 = 30_000;

/// The state of one scanner.
#[derive(Debug)]
pub(crate) struct Visits {
    scanner: Scanner,
    /// Lists all partitions that concern the scanner.
    list: fn(&ReplicaManager) -> Vec<Arc<Partition>>,
    version: Version,
    last_wall_ms: i64,
    period_end: Now,
}

impl Visits {
    pub(crate) fn new(scanner: Scanner, list: fn(&ReplicaManager) -> Vec<Arc<Partition>>) -> Self {
        Self {
            scanner,
            list,
            version: Version::default(),
            last_wall_ms: 0,
            period_end: Now {
                wall_ms: 0,
                monotonic_ms: 0,
            },
        }
    }

    /// Returns the partitions to visit now. A period that begins now lasts `period_ms`.
    pub(crate) fn next(
        &mut self,
        replicas: &ReplicaManager,
        now: Now,
        period_ms: i64,
    ) -> Vec<Arc<Partition>> {
        let changed = replicas.broker_context().changed.take(self.scanner);
        let is_in_period = now.monotonic_ms < self.period_end.monotonic_ms
            && (self.last_wall_ms..self.period_end.wall_ms).contains(&now.wall_ms);
        self.last_wall_ms = now.wall_ms;
        let version = replicas.version();
        let partitions = if is_in_period && version == self.version {
            let led = changed.into_iter();
            led.filter_map(|(id, index)| replicas.by_id(id, index).ok())
                .collect()
        } else {
            self.version = version;
            self.period_end = Now {
                wall_ms: now.wall_ms.saturating_add(period_ms),
                monotonic_ms: now.monotonic_ms.saturating_add(period_ms),
            };
            (self.list)(replicas)
        };
        for partition in &partitions {
            partition.armed.arm(self.scanner);
        }
        partitions
    }

    /// Returns the time from which a scan visits all partitions again.
    pub(crate) fn period_end(&self) -> Now {
        self.period_end
    }

    /// Makes the next scan visit all partitions.
    pub(crate) fn end_period(&mut self) {
        self.version = Version::default();
    }

    /// Makes the next scan visit the partition, because it may need work before the period ends.
    pub(crate) fn repeat(&self, partition: &Partition) {
        partition.note_change_for(self.scanner);
    }
}
