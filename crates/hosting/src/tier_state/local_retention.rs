//! Deletes a partition's local segments. All functions block on the disk. Rules: L-5, L-30, S-20.

use strandline_log::{LogError, RetentionOutcome};
use strandline_partition::Now;
use strandline_telemetry::data_log::{self, Event};
use strandline_types::Offset;

use crate::partition::Partition;
use crate::suspicion;
use crate::tier_state::lag::highest_tiered_offset;
use crate::tier_state::snapshot;

/// Deletes expired segments, and rolls the active segment if it is due. Call this every
/// `log.retention.check.interval.ms`.
pub fn apply(partition: &Partition, now_ms: i64) -> Result<(), LogError> {
    let highest = highest_tiered_offset(partition).min(Some(unpinned(partition, Offset::MAX) - 1));
    let active_base = partition.log.segments().active_base_offset();
    let result = retain(partition, now_ms, |now_ms| {
        partition.log.retention().apply(now_ms, highest)
    });
    if partition.log.segments().active_base_offset() != active_base {
        partition.note_change();
    }
    result
}

/// Lowers the end of the records that may go, if the repair of an object needs some of them (H-14).
pub(crate) fn unpinned(partition: &Partition, end: Offset) -> Offset {
    end.min(suspicion::pinned_from(partition))
}

/// Runs a pass of retention. If that can remove a record's last copy, a second clock must agree (H-2).
fn retain(
    partition: &Partition,
    wall_ms: i64,
    pass: impl FnOnce(i64) -> Result<RetentionOutcome, LogError>,
) -> Result<(), LogError> {
    let second = &partition.broker_context.second_clock;
    let now = Now {
        wall_ms,
        monotonic_ms: partition.clock.monotonic_ms(),
    };
    let now_ms = if snapshot::is_uploading(partition) {
        wall_ms
    } else if partition.config().remote_storage_enable {
        second.confirmed_ms(now).unwrap_or(0)
    } else {
        second.likely_ms(now)
    };
    partition
        .log
        .retention()
        .set_grace(partition.arrival_grace());
    let start = partition.log.log_start_offset();
    let outcome = pass(now_ms)?;
    note_deleted(partition, outcome);
    let offsets = start..outcome.log_start_offset;
    if outcome.deleted_segments > 0 && !offsets.is_empty() {
        partition.configure(None);
        let id = &partition.id;
        let reason = "retention";
        if partition.term_epoch().is_some()
            && data_log::admit(Event::RecordsRemoved, &id.topic, reason)
        {
            tracing::info!(partition = %id, ?offsets, reason, "removed records from the disk");
        }
    }
    Ok(())
}

/// Deletes expired sealed segments, to free a full disk.
pub fn free_space(partition: &Partition, now_ms: i64) -> Result<(), LogError> {
    apply_to_sealed(partition, Offset::MAX, now_ms)
}

/// Counts no records from `tiered_end` on as tiered. Does not roll the active segment: with zero local
/// retention, every call would otherwise cause another upload.
pub(crate) fn apply_to_sealed(
    partition: &Partition,
    tiered_end: Offset,
    now_ms: i64,
) -> Result<(), LogError> {
    // The role may have changed since the caller's decision.
    let highest = highest_tiered_offset(partition).min(Some(unpinned(partition, tiered_end) - 1));
    retain(partition, now_ms, |now_ms| {
        partition.log.retention().apply_to_sealed(now_ms, highest)
    })
}

/// Deletes the sealed segments below `end` regardless of retention, and returns their size.
pub(crate) fn delete_below(partition: &Partition, end: Offset) -> u64 {
    match partition
        .log
        .retention()
        .delete_local_below(end, partition.clock.now_ms())
    {
        Ok(outcome) => {
            note_deleted(partition, outcome);
            outcome.deleted_bytes
        }
        Err(error) => {
            // The log directory reports a full or failed disk.
            tracing::debug!(partition = %partition.id, %error, "cannot delete local segments");
            0
        }
    }
}

fn note_deleted(partition: &Partition, outcome: RetentionOutcome) {
    if outcome.deleted_segments > 0 {
        let segments = outcome.deleted_segments;
        let bytes = outcome.deleted_bytes;
        tracing::debug!(partition = %partition.id, segments, bytes, "local segments deleted");
        partition.note_change();
        partition.watchers.wake();
    }
}
