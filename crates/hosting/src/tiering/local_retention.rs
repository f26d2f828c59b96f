//! Deletes a partition's local segments. All functions block on the disk. Rules: L-5, L-30, S-20.

use strandline_log::{LogError, RetentionOutcome};
use strandline_types::Offset;

use crate::partition::Partition;
use crate::tiering::lag::highest_tiered_offset;

/// Deletes expired segments, and rolls the active segment if it is due. Call this every
/// `log.retention.check.interval.ms`.
pub fn apply(partition: &Partition, now_ms: i64) -> Result<(), LogError> {
    let highest = highest_tiered_offset(partition);
    note_deleted(partition, partition.log.apply_retention(now_ms, highest)?);
    Ok(())
}

/// Deletes expired sealed segments, to free a full disk.
pub fn free_space(partition: &Partition, now_ms: i64) -> Result<(), LogError> {
    apply_to_sealed(partition, Offset::MAX, now_ms)
}

/// Counts no records from `tiered_end` on as tiered. Does not roll the active segment: with zero local
/// retention, every call would otherwise cause another upload.
pub(super) fn apply_to_sealed(
    partition: &Partition,
    tiered_end: Offset,
    now_ms: i64,
) -> Result<(), LogError> {
    // The role may have changed since the caller's decision.
    let highest = highest_tiered_offset(partition).min(Some(tiered_end - 1));
    let outcome = partition.log.apply_retention_to_sealed(now_ms, highest)?;
    note_deleted(partition, outcome);
    Ok(())
}

/// Deletes the sealed segments below `end` regardless of retention, and returns their size.
pub(super) fn delete_below(partition: &Partition, end: Offset) -> u64 {
    match partition
        .log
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
        let (segments, bytes) = (outcome.deleted_segments, outcome.deleted_bytes);
        tracing::debug!(partition = %partition.id, segments, bytes, "local segments deleted");
        partition.watchers.wake();
    }
}
