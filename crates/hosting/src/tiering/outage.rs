//! Finds and deletes the segments that a partition can spare while its disk is above the watermark.
//!
//! **Crash safety**: dropping moves only the local log start. The dropped offsets are those between
//! the tiered end and the local log start, so the leader finds them after a restart too.

use strandline_log::SegmentStatus;
use strandline_partition::tiering as plan;
use strandline_types::Offset;

use crate::partition::Partition;
use crate::tier_state::{gaps, local_retention, snapshot};

/// A smaller active segment is not rolled to be dropped.
const MIN_ROLL_BYTES: u64 = 4 << 20;

/// Returns `true` if an open transaction or a repair keeps whole segments on the disk.
pub(super) fn is_held(partition: &Partition) -> bool {
    let log = &partition.log;
    let pinned = local_retention::unpinned(partition, Offset::MAX);
    let offsets = log.offsets();
    let committed = sealed_below(partition, offsets.high_watermark).into_iter();
    committed
        .filter(|segment| segment.next_offset > offsets.last_stable.min(pinned))
        .count()
        > 1
}

/// Returns the size of the sealed segments that the leader could upload now.
pub fn backlog_bytes(partition: &Partition) -> u64 {
    let log = &partition.log;
    let from = tiered_end(partition);
    let settings = snapshot::settings(partition);
    let untiered = snapshot::untiered(log, from);
    if !plan::sealed::is_segment_due(
        &settings,
        &untiered,
        log.disk().is_full(),
        partition.clock.now_ms(),
    ) {
        return 0;
    }
    let stable = sealed_below(partition, log.offsets().last_stable);
    let waiting = stable.iter().filter(|segment| segment.next_offset > from);
    waiting.map(|segment| segment.bytes).sum()
}

/// Returns the segments that the outage policy allows this replica to delete.
pub fn droppable_segments(partition: &Partition) -> Vec<SegmentStatus> {
    droppable_end(partition).map_or(Vec::new(), |end| sealed_below(partition, end))
}

/// Deletes un-tiered segments, and returns their size. Blocks on the disk.
pub fn drop_below(partition: &Partition, end: Offset) -> u64 {
    let from = partition
        .log
        .local_log_start_offset()
        .max(tiered_end(partition));
    let mut replica = partition.replica();
    replica.dropped_end = replica.dropped_end.max(end);
    drop(replica);
    let bytes = local_retention::delete_below(partition, end);
    let to = partition.log.local_log_start_offset();
    if to > from {
        tracing::error!(
            partition = %partition.id, from, to, bytes,
            "dropped records before their upload, because the object store is down or too slow, and the disk is above its watermark"
        );
    }
    bytes
}

/// Returns the sealed local segments that are also in the bucket.
pub(super) fn tiered_copies(partition: &Partition) -> Vec<SegmentStatus> {
    sealed_below(
        partition,
        local_retention::unpinned(partition, tiered_end(partition)),
    )
}

/// Returns `true` if dropping limits the size of the log. A long transaction prevents that.
pub(super) fn can_drop_enough(partition: &Partition) -> bool {
    let offsets = partition.log.offsets();
    let committed = sealed_below(partition, offsets.high_watermark).into_iter();
    droppable_end(partition).is_some()
        && committed
            .filter(|s| s.next_offset > offsets.last_stable)
            .count()
            < 2
}

/// Seals a large active segment, so that the next check can drop it.
pub(super) fn roll_for_dropping(partition: &Partition) {
    let active = partition
        .log
        .segments()
        .suffix_from(partition.log.segments().active_base_offset());
    if active.bytes >= MIN_ROLL_BYTES && droppable_end(partition).is_some() {
        // This fails only if the log is closed.
        let _ = partition.log.appender().roll(partition.clock.now_ms());
        partition.note_change();
    }
}

fn sealed_below(partition: &Partition, end: Offset) -> Vec<SegmentStatus> {
    let mut segments = partition.log.segments().statuses();
    segments.pop();
    segments.retain(|segment| segment.next_offset <= end);
    segments
}

fn droppable_end(partition: &Partition) -> Option<Offset> {
    // Read this offset first, so that the segments have the markers of all earlier records.
    let last_stable = partition.log.offsets().last_stable;
    let tiered_end = tiered_end(partition);
    let segments = partition.log.segments().statuses();
    let aborts_end = segments
        .iter()
        .rfind(|segment| segment.has_aborts)
        .map(|segment| segment.next_offset);
    plan::droppable_end(
        gaps::has_drop_policy(partition),
        tiered_end,
        aborts_end,
        last_stable,
    )
}

/// Returns `true` if another in-sync replica may be able to upload the records.
pub(super) fn has_other_uploader(partition: &Partition) -> bool {
    let health = &partition.broker_context.health;
    let others = partition.others_in_sync();
    let store = partition.broker_context.pressures().store;
    others
        .into_iter()
        .any(|id| health.may_upload_instead(id, store))
}

fn tiered_end(partition: &Partition) -> Offset {
    partition.replica().last_known_tiered_end()
}
