//! Makes a leader upload records before they are due, because a disk or a cut waits for them.

use strandline_partition::work::{Kind, Store};
use strandline_types::Offset;

use crate::partition::Partition;
use crate::tier_state::snapshot;

/// A hold ends after this time, unless the next check of the disk renews it.
const HOLD_MS: i64 = 3000;

/// Makes a leader refuse records for a moment, because its held segments fill a replica's disk.
pub(crate) fn hold_back(partition: &Partition) {
    let now_ms = partition.clock.monotonic_ms();
    if std::mem::replace(&mut partition.replica().held_until_ms, now_ms + HOLD_MS) < now_ms {
        let last_stable_offset = partition.log.last_stable_offset();
        tracing::warn!(partition = %partition.id, last_stable_offset, suppressed = tracing::field::Empty, "holding back this partition's producers, because an open transaction or a repair keeps its records on a disk that is filling up");
    }
}

/// Like [`hold_back`], but also for the open transaction, which can then only be aborted.
pub(crate) fn stop(partition: &Partition) {
    hold_back(partition);
    partition.replica().stopped_until_ms = partition.clock.monotonic_ms() + HOLD_MS;
}

/// Demands the upload of the records below `end`. Does nothing on a follower.
pub(crate) fn upload_below(partition: &Partition, end: Offset) {
    let end = end.min(partition.log.log_end_offset());
    let mut replica = partition.replica();
    if replica.last_known_tiered_end() < end
        && let Some(term) = replica.term_mut()
    {
        term.tiering.demanded_end = term.tiering.demanded_end.max(end);
        drop(replica);
        partition.ask_for(Kind::Tiering);
    }
}

/// Seals and uploads the records below `end`, so that all replicas can delete them. Returns `false` if
/// that cannot succeed now.
pub(crate) fn free_below(partition: &Partition, end: Offset) -> bool {
    if is_blocked(partition) {
        return false;
    }
    if partition.replica().last_known_tiered_end() >= end {
        return true;
    }
    let log = &partition.log;
    // This fails only if the log is closed.
    let _ = log.appender().roll_below(end, partition.clock.now_ms());
    let sealed_end = log.segments().active_base_offset();
    upload_below(partition, sealed_end);
    if awaits_cut(partition, sealed_end.min(log.last_stable_offset())) {
        partition.broker_context.urgent_work.needs_cut.notify_one();
    }
    true
}

/// Returns `true` if the upload of the records below `end` waits for the next cut.
pub(crate) fn awaits_cut(partition: &Partition, end: Offset) -> bool {
    let cut = partition
        .replica()
        .term()
        .map(|term| term.tiering.in_cut.clone());
    let log = &partition.log;
    cut.is_some_and(|cut| {
        cut.end < end.min(log.producers().transactions_end())
            || cut.start < log.start().stored_offset()
    }) && snapshot::needs_cuts(partition)
}

/// Returns the offset below which uploads are demanded, until they are done.
pub(crate) fn open_end(partition: &Partition) -> Option<Offset> {
    let replica = partition.replica();
    let end = replica.term()?.tiering.demanded_end;
    (end > replica
        .last_known_tiered_end()
        .max(partition.log.start().stored_offset()))
    .then_some(end)
}

/// Returns `true` if this broker does not upload the partition, or its uploads fail.
pub(crate) fn is_blocked(partition: &Partition) -> bool {
    partition.term_epoch().is_none()
        || partition.failure(Kind::Tiering).is_some()
        || is_stuck(partition)
        || !snapshot::is_uploading(partition)
        || partition.broker_context.pressures().store == Store::Down
}

/// Returns `true` if uploads cannot continue until an operator acts, even if the store works.
pub fn is_stuck(partition: &Partition) -> bool {
    let is_contested = partition
        .replica()
        .term()
        .is_some_and(|term| term.tiering.is_contested);
    is_contested
        || partition
            .failure(Kind::Tiering)
            .is_some_and(|failure| failure.is_permanent)
}
