//! Says whether a log that was compacted on its disk must enter the chain as a whole. Rules: K-4.
//!
//! Each replica has cleaned its own log. An old value from one, followed by the records of another
//! that has dropped the tombstone, would revive a deleted key.

use strandline_types::Offset;

use crate::partition::Partition;

/// Returns the offset that one commit must reach, or `None` if the log can continue a chain that
/// ends at `tiered_end`.
pub(crate) fn whole_end(partition: &Partition, tiered_end: Offset) -> Option<Offset> {
    let log = &partition.log;
    if !partition.may_have_cleaned_chain() || log.start().depends_on_bucket() {
        return None;
    }
    let removed_end = log
        .compaction()
        .tombstones()
        .removed_end()
        .min(log.log_end_offset());
    let lacks_tombstones = removed_end > tiered_end.max(log.start().stored_offset());
    (lacks_tombstones || tiered_end == 0 && log.compaction().cleanings().is_some())
        .then_some(removed_end)
}
