//! Answers the questions that other brokers ask for their repairs.

use std::ops::Range;
use std::sync::Arc;

use strandline_log::{Log, LogError};
use strandline_partition::work::{Key, Kind};
use strandline_types::Offset;

use crate::healing::{bucket, report};
use crate::host::Host;

/// The most bytes in an answer. A larger flaw is repaired by a copy of the whole log.
const MAX_BYTES: usize = 16 << 20;

/// Returns the batches with these offsets, or `None` unless this replica has them all intact.
pub(crate) async fn batches(host: &Host, key: Key, offsets: Range<Offset>) -> Option<Vec<u8>> {
    let partition = host.replicas.hosted_by_id(key)?;
    let (log, wanted) = (Arc::clone(&partition.log), offsets.clone());
    let read = host.io.run(move || read(&log, wanted)).await.ok()?;
    if let Err(LogError::Corrupt { .. }) = read {
        report::suspect_offsets(&partition, offsets);
    }
    read.ok()?
}

fn read(log: &Log, offsets: Range<Offset>) -> Result<Option<Vec<u8>>, LogError> {
    if log.log_end_offset() < offsets.end {
        return Ok(None);
    }
    let mut read = log.read(offsets.start, MAX_BYTES, offsets.end, false)?;
    if let Some(damage) = log.verify(offsets.start, &mut read)? {
        let (path, reason) = (log.folder().to_path_buf(), damage.reason);
        return Err(LogError::Corrupt { path, reason });
    }
    Ok(Some(read.join(MAX_BYTES, || ())?.into()))
}

/// Notes that an object may be damaged. Returns the offset from which this replica can replace objects.
pub(crate) fn damaged(host: &Host, key: Key, object: &str) -> Option<Offset> {
    let partition = host.replicas.hosted_by_id(key)?;
    partition
        .neighbours
        .suspects
        .add_object(key, object, true, host.clock.monotonic_ms());
    partition.ask_for(Kind::Repair);
    (!partition.log.is_offline()).then(|| bucket::intact_from(&partition))
}

/// Takes the exporter's listing of partitions that this broker leads.
pub(crate) fn listed(host: &Host, listings: Vec<(Key, Vec<u32>)>) {
    for (key, listing) in listings {
        if let Ok(partition) = host.replicas.by_id(key.0, key.1) {
            partition
                .neighbours
                .suspects
                .with(key, |it| it.listing = Some(listing));
            partition.ask_for(Kind::Repair);
        }
    }
}
