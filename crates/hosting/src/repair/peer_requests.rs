//! Answers the questions that other brokers ask for their repairs.

use std::ops::Range;
use std::sync::Arc;

use strandline_env::Buffer;
use strandline_log::{Log, LogError};
use strandline_partition::work::{Key, Kind};
use strandline_types::Offset;

use crate::host::Host;
use crate::peers::Answer;
use crate::repair::bucket;
use crate::suspicion;

/// The most bytes in an answer. A larger corrupt range is repaired by a copy of the whole log.
const MAX_BYTES: usize = 16 << 20;

/// Answers with the batches that have these offsets. A replica that cannot read now may still have them.
pub(crate) async fn batches(host: &Host, key: Key, offsets: Range<Offset>) -> Answer {
    let Some(partition) = host.replicas.hosted_by_id(key) else {
        return Answer::Reached(false);
    };
    let log = Arc::clone(&partition.log);
    let wanted = offsets.clone();
    match host.io.run(move || read(&log, wanted)).await {
        Ok(Ok(copy)) => Answer::Batches(copy),
        Ok(Err(LogError::Corrupt { .. })) => {
            suspicion::suspect_offsets(&partition, offsets);
            Answer::Batches(None)
        }
        _ => Answer::Reached(false),
    }
}

fn read(log: &Log, offsets: Range<Offset>) -> Result<Option<Vec<u8>>, LogError> {
    // The log can start within the first batch.
    let start = offsets.start.max(log.log_start_offset());
    if log.log_end_offset() < offsets.end
        || !(log.local_log_start_offset()..offsets.end).contains(&start)
    {
        return Ok(None);
    }
    let mut read = log.reader().read(start, MAX_BYTES, offsets.end, false)?;
    let buffer = Buffer::unpooled(read.file_bytes());
    if let Some(damage) = log.checker().verify_into(start, &mut read, Some(buffer))? {
        let path = log.folder().to_path_buf();
        let reason = damage.reason;
        return Err(LogError::Corrupt { path, reason });
    }
    Ok(Some(read.join(MAX_BYTES, || ())?.into()))
}

/// Notes that an object may be damaged. Returns the offset from which this replica can replace objects.
pub(crate) fn damaged(host: &Host, key: Key, object: &str) -> Option<Offset> {
    let partition = host.replicas.hosted_by_id(key)?;
    partition.broker_context.suspected_damage.add_object(
        key,
        object,
        true,
        host.clock.monotonic_ms(),
    );
    partition.ask_for(Kind::Repair);
    (!partition.log.is_offline()).then(|| bucket::intact_from(&partition))
}

/// Ends a follower's pin of an object.
pub(crate) fn intact(host: &Host, key: Key, object: &str) {
    if let Some(partition) = host
        .replicas
        .hosted_by_id(key)
        .filter(|partition| partition.term_epoch().is_none())
    {
        partition
            .broker_context
            .suspected_damage
            .with(key, |damage| damage.objects.remove(object));
    }
}

/// Takes the cut coordinator's listing of partitions that this broker leads.
pub(crate) fn listed(host: &Host, listings: Vec<(Key, Vec<u32>)>) {
    for (key, listing) in listings {
        if let Ok(partition) = host.replicas.by_id(key.0, key.1) {
            partition
                .broker_context
                .suspected_damage
                .with(key, |damage| damage.listing = Some(listing));
            partition.ask_for(Kind::Repair);
        }
    }
}
