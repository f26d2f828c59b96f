//! Predicts what new limits would remove from a partition. Rules: L-30, S-21.

use strandline_hosting::Partition;
use strandline_tiering::ExpireRequest;
use strandline_types::{ArrivalGrace, Offset};

use crate::error::{Result, unavailable};
use crate::model::topics::Removal;
use crate::reports::extents::{Extent, Extents};
use crate::reports::messages::Limits;

/// May read sealed lists from the bucket.
pub(crate) async fn predict(partition: &Partition, limits: Limits, now_ms: i64) -> Result<Removal> {
    let unknown = || {
        unavailable(format!(
            "partition {} has not loaded its manifest",
            partition.id
        ))
    };
    let extents = Extents::of(partition).ok_or_else(unknown)?;
    let log = partition.log.offsets();
    let local = Vec::from_iter(extents.only_on_disk());
    let mut start = log.log_start;
    if limits.drops_bucket {
        start = start.max(log.local_log_start);
    }
    if let Some(remote) = partition
        .chain()
        .get()
        .filter(|_| !extents.bucket.is_empty())
    {
        let request = ExpireRequest {
            log_start_offset: start,
            retention_ms: limits.retention_ms,
            // The operator must also see the records that go only after their grace.
            arrival_grace: ArrivalGrace::NONE,
            retention_bytes: limits.retention_bytes,
            local_unuploaded_bytes: local.iter().map(|extent| extent.bytes).sum(),
            without_grace: false,
        };
        start = remote
            .retention()
            .start_after_expiry(&request, now_ms)
            .await
            .map_err(unavailable)?;
    }
    if extents.bucket_end().is_none_or(|end| start >= end) {
        start = start.max(expired_end(&local, limits, now_ms));
    }
    let count = |end: Offset| (end.min(log.high_watermark) - log.log_start).max(0);
    let mut removal = Removal {
        records: count(start),
        of_records: count(Offset::MAX),
        ..Removal::default()
    };
    for extent in extents
        .bucket
        .iter()
        .chain(&local)
        .filter_map(|extent| extent.within(0..start))
    {
        removal.bytes += extent.bytes;
        removal.until_ms = removal.until_ms.max(Some(extent.span.to_ms));
    }
    Ok(removal)
}

/// Returns the end of the local segments that are too old, or exceed the size.
fn expired_end(segments: &[Extent], limits: Limits, now_ms: i64) -> Offset {
    let mut later_bytes: u64 = segments.iter().map(|segment| segment.bytes).sum();
    let expired = segments.iter().take_while(|segment| {
        later_bytes -= segment.bytes;
        (0..now_ms.saturating_sub(segment.span.to_ms)).contains(&limits.retention_ms)
            || u64::try_from(limits.retention_bytes).is_ok_and(|limit| later_bytes >= limit)
    });
    expired.last().map_or(0, |segment| segment.offsets.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    // L-30
    #[test]
    fn retention_stops_at_the_first_segment_that_must_stay() {
        let segments = [(0, 100), (10, 900), (20, 200)]
            .map(|(base, ms)| Extent::new(base..base + 10, 0, ms, 50));
        let end = |retention_ms, retention_bytes| {
            expired_end(
                &segments,
                Limits {
                    retention_ms,
                    retention_bytes,
                    drops_bucket: false,
                },
                1000,
            )
        };
        assert_eq!(
            [end(-1, -1), end(900, -1), end(500, -1), end(50, -1)],
            [0, 0, 10, 30]
        );
        assert_eq!([end(-1, 101), end(-1, 100), end(-1, 50)], [0, 10, 20]);
    }
}
