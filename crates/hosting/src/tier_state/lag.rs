//! Measures how much of a partition is in the bucket, and how much still waits for its upload.

use strandline_partition::work::Kind;
use strandline_types::Offset;

use crate::partition::Partition;

/// Time for an upload that starts when `strandline.tier.max.delay.ms` ends.
const UPLOAD_SLACK_MS: i64 = 60_000;
/// A delay of a day must not hide uploads that fail.
const MAX_FAILING_MS: i64 = 3_600_000;

/// The size and age of a partition's un-tiered records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TierLag {
    /// Size of the records.
    pub bytes: u64,
    /// Age of the oldest un-tiered append, in ms.
    pub age_ms: i64,
}

/// Returns the size and age of the un-tiered records.
pub fn tier_lag(partition: &Partition, now_ms: i64) -> TierLag {
    let (bytes, mut since_ms) = untiered(partition);
    if let Some(term) = partition.replica().term_mut() {
        term.tiering.observe(since_ms, now_ms);
        since_ms = term.tiering.waiting_since_ms();
    }
    TierLag {
        bytes,
        age_ms: since_ms.map_or(0, |at| now_ms.saturating_sub(at).max(0)),
    }
}

/// Returns `true` if the records have waited twice their delay, or if uploads have failed for an hour.
pub fn is_overdue(partition: &Partition, lag: TierLag) -> bool {
    let delay_ms = partition.config().strandline_tier_max_delay_ms;
    let limit_ms = delay_ms.saturating_add(delay_ms.max(UPLOAD_SLACK_MS));
    delay_ms > 0 && lag.age_ms > limit_ms || lag.bytes > 0 && failing_ms(partition) > MAX_FAILING_MS
}

/// Returns for how long all tiering work has failed, in ms.
pub fn failing_ms(partition: &Partition) -> i64 {
    let failure = partition.failure(Kind::Tiering);
    failure.map_or(0, |failure| {
        partition.clock.monotonic_ms() - failure.since_ms
    })
}

/// Returns the last tiered offset (inclusive), if it is known and the bucket matches the local log.
pub fn highest_tiered_offset(partition: &Partition) -> Option<Offset> {
    let end = partition.replica().tiered_end()?;
    (end > 0).then(|| end - 1)
}

/// Returns the bytes that a new replica must copy. It starts at the tiered end.
pub fn bytes_to_copy(partition: &Partition) -> u64 {
    match tiered_bytes(partition) {
        Some(_) => untiered_bytes(partition),
        None => partition.log.segments().size_in_bytes(),
    }
}

/// Returns the known size of the records in the bucket, or `None` if the topic is not tiered.
pub fn tiered_bytes(partition: &Partition) -> Option<u64> {
    let chain = partition.chain();
    let is_tiered = chain.exists() && partition.config().remote_storage_enable;
    is_tiered.then(|| chain.get().map_or(0, |remote| remote.size_in_bytes()))
}

/// Returns the size of the runs of the partition's search index, if its chain is open.
pub fn index_bytes(partition: &Partition) -> u64 {
    let remote = partition.chain().get();
    remote.map_or(0, |remote| remote.runs().object_bytes())
}

/// Returns the size of the partition's table files, if its chain is open.
pub fn table_bytes(partition: &Partition) -> u64 {
    let table = partition
        .chain()
        .get()
        .and_then(|remote| remote.table().state().ok()?);
    table.map_or(0, |state| state.size_in_bytes())
}

pub(crate) fn untiered_bytes(partition: &Partition) -> u64 {
    untiered(partition).0
}

/// Returns when the oldest segment with un-tiered records got its first record, in ms.
pub(crate) fn oldest_untiered_ms(partition: &Partition) -> Option<i64> {
    untiered(partition).1
}

fn untiered(partition: &Partition) -> (u64, Option<i64>) {
    let replica = partition.replica();
    let from = replica.last_known_tiered_end();
    let tiered_to = replica.term().and_then(|term| term.tiering.tiered_to);
    drop(replica);
    let waiting = partition.log.segments().suffix_from(from);
    let tiered_to =
        tiered_to.filter(|at| at.offset == from && at.segment_base == waiting.first_base);
    let tiered = tiered_to.map_or(0, |at| at.bytes);
    (
        waiting.bytes.saturating_sub(tiered),
        waiting.first_append_ms,
    )
}
