//! Sends a busy partition's committed records as they arrive, so that a cut only completes their object. Rules: S-51.

use std::ops::Range;
use std::sync::Arc;

use strandline_env::Pool;
use strandline_tiering::{JoinedRange, RemotePartition};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::tier_state::{entry, snapshot};
use crate::tiering::upload::on_disk;

/// Hands the records to the uploader, up to the end of their first segment.
pub(super) async fn send(
    partition: &Arc<Partition>,
    remote: &RemotePartition,
    epoch: LeaderEpoch,
    io: &Pool,
    offsets: Range<Offset>,
) {
    let from = offsets.start;
    let segments = snapshot::segments_from(&partition.log, from);
    let is_whole = entry::whole_end(partition, from).is_some();
    let Some(first) = segments
        .first()
        .filter(|_| !is_whole && !offsets.is_empty())
    else {
        return;
    };
    let limit = offsets.end.min(first.next_offset);
    let log = Arc::clone(&partition.log);
    // The upload repairs a log that cannot be read.
    if let Ok(Some(range)) = on_disk(io, move || JoinedRange::of(&log, from, limit, true)).await {
        let weak = Arc::downgrade(partition);
        let is_wanted = move || {
            weak.upgrade().is_some_and(|partition| {
                snapshot::may_send_ahead(&partition)
                    && partition.log.start().stored_offset() <= from
            })
        };
        (remote.uploader()).send_ahead(Arc::new(range), epoch, is_wanted);
    }
}
