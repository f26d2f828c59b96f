//! Decides when a compacted log is exported again, so that erased values leave the catalogue.
//!
//! That happens at most once per `max.compaction.lag.ms`, and only if compaction has changed the log.

use std::collections::HashMap;

use parking_lot::Mutex;
use strandline_types::{LeaderEpoch, TopicId};

use crate::host::Host;
use crate::led_partition::LedPartition;

/// The last such export of each led partition.
#[derive(Debug, Default)]
pub(super) struct Erasures(Mutex<HashMap<(TopicId, i32), Erasure>>);

#[derive(Debug, Clone, Copy)]
struct Erasure {
    epoch: LeaderEpoch,
    cleanings: u32,
    monotonic_ms: i64,
}

/// Returns `true` if the topic limits how long an erased value may stay.
pub(super) fn has_deadline(partition: &LedPartition) -> bool {
    let config = partition.config();
    config.cleanup_policy.compact && config.max_compaction_lag_ms < i64::MAX
}

impl Erasures {
    /// Returns the log's `cleanings` if it must be exported again now.
    pub(super) fn due(&self, partition: &LedPartition, monotonic_ms: i64) -> Option<u32> {
        let applies = has_deadline(partition) && partition.is_compacted_locally();
        let cleanings = applies.then(|| partition.log().cleanings())??;
        let lag_ms = partition.config().max_compaction_lag_ms;
        let last = self.0.lock().get(&partition.identity()).copied();
        // A new leader does not know what the catalogue has.
        let last = last.filter(|it| it.epoch == partition.epoch());
        last.is_none_or(|it| it.cleanings != cleanings && monotonic_ms - it.monotonic_ms >= lag_ms)
            .then_some(cleanings)
    }

    pub(super) fn done(&self, partition: &LedPartition, cleanings: u32, host: &Host) {
        let (epoch, monotonic_ms) = (partition.epoch(), host.clock.monotonic_ms());
        let mut all = self.0.lock();
        let is_new = all
            .insert(
                partition.identity(),
                Erasure {
                    epoch,
                    cleanings,
                    monotonic_ms,
                },
            )
            .is_none();
        if is_new && all.len().is_power_of_two() {
            all.retain(|(id, index), _| host.replicas.by_id(*id, *index).is_ok());
        }
    }
}
