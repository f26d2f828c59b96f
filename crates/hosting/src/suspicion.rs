//! Takes the reports of readers and writers that have met damage.

use std::ops::Range;

use strandline_partition::work::Kind;
use strandline_tiering::TieringError;
use strandline_types::Offset;

use crate::partition::Partition;

/// Asks for a repair of the log, in which a reader has met damage at some of these offsets.
pub fn suspect_offsets(partition: &Partition, offsets: Range<Offset>) {
    partition
        .broker_context
        .suspected_damage
        .add_offsets(partition.identity(), offsets);
    partition.ask_for(Kind::Repair);
}

/// Asks for a repair if the error is about a damaged or missing object. From now on, the log keeps its records.
pub(crate) fn suspect_object(partition: &Partition, error: &TieringError) {
    if let Some(key) = error.damaged_key() {
        let suspected_damage = &partition.broker_context.suspected_damage;
        let now_ms = partition.clock.monotonic_ms();
        suspected_damage.add_object(partition.identity(), key, false, now_ms);
        partition.ask_for(Kind::Repair);
    }
}

/// Returns the offset from which the log must keep its tiered records for a repair.
pub(crate) fn pinned_from(partition: &Partition) -> Offset {
    // An object that has the log start needs only the records from there on.
    let start = Some(partition.log.local_log_start_offset())
        .filter(|start| *start > partition.log.log_start_offset())
        .unwrap_or(0);
    let now_ms = partition.clock.monotonic_ms();
    partition
        .broker_context
        .suspected_damage
        .pinned_from(partition.identity(), start, now_ms)
}
