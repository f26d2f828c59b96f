//! What a lowered retention would remove, while the bucket keeps the records for the undo window. Rules: H-16.

use strandline_partition::Lowering;
use strandline_tiering::ExpireRequest;
use strandline_types::{Offset, Retention};

use crate::partition::Partition;
use crate::tier_state::lag;

/// Returns the topic's retention while the bucket still keeps a longer one.
pub fn of(partition: &Partition) -> Option<Retention> {
    let settings = partition.settings();
    Some(settings.topic.retention()).filter(|retention| {
        settings.hold.is_some() && retention.is_shorter_than(settings.bucket_retention())
    })
}

/// Returns the request that would apply this retention to the chain.
pub fn expiry(
    partition: &Partition,
    retention: Retention,
    log_start_offset: Offset,
) -> ExpireRequest {
    // The window lasts as long as the grace of the records that were there at its start.
    let mut arrival_grace = partition.arrival_grace();
    if let Some(lowering) = partition.settings().lowering() {
        let exceptions = partition.grace_exceptions.lock();
        arrival_grace.exempt = exceptions.protected_since(lowering.since_ms);
    }
    ExpireRequest {
        log_start_offset,
        retention_ms: retention.ms,
        arrival_grace,
        retention_bytes: retention.bytes,
        local_unuploaded_bytes: lag::untiered_bytes(partition),
        without_grace: false,
    }
}

/// Ends the grace of the records that were there when the retention was lowered at `since_ms`.
pub fn end_grace(partition: &Partition, since_ms: i64) {
    let lowering = Lowering {
        since_ms,
        is_purging: true,
    };
    let now_ms = partition.clock.now_ms();
    partition
        .grace_exceptions
        .lock()
        .follow(lowering, 0, now_ms);
}
