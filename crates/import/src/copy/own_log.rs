//! Reads a copy's own records, from its disk or from the bucket.

use std::sync::Arc;

use bytes::Bytes;
use strandline_hosting::{Partition, ReadPlan, ReadRequest, Reader, reads, suspect_offsets};
use strandline_log::LogError;
use strandline_records::{Batch, take_fetched};
use strandline_tiering::ColdFetch;
use strandline_types::{IsolationLevel, Offset};
use strandline_wire::messages::fetch_response::{AbortedTransaction, PartitionData};

use crate::backend::Node;

/// Returns the batch that ends at `end`, whether or not it is committed.
pub(super) async fn last_batch(
    node: &Node,
    partition: &Partition,
    end: Offset,
) -> Result<Option<Batch>, String> {
    let log = Arc::clone(&partition.log);
    let failed = |why: &dyn std::fmt::Display| format!("cannot read the copy's last batch: {why}");
    if end <= log.local_log_start_offset() {
        let read = from_bucket(partition, end - 1, 1, end)
            .await
            .map_err(|error| failed(&error))?;
        let mut bytes = read.ok_or_else(|| failed(&"the bucket is busy"))?;
        return take_fetched(&mut bytes, 0).map_err(|error| failed(&error));
    }
    if log.written_end_offset() < end {
        return Err(failed(&"it is not written yet"));
    }
    let read = node
        .host
        .io
        .run(move || log.reader().read_checked(end - 1, 1, end)?.batches())
        .await;
    if let Ok(Err(LogError::Corrupt { .. })) = read {
        suspect_offsets(partition, end - 1..end);
    }
    Ok(read
        .map_err(|error| failed(&error))?
        .map_err(|error| failed(&error))?
        .pop())
}

/// Returns the batches from `offset` on that a consumer with `read_uncommitted` would get.
pub(super) async fn read(
    node: &Node,
    partition: &Arc<Partition>,
    offset: Offset,
    max_bytes: usize,
) -> Result<Bytes, String> {
    read_at(
        node,
        partition,
        offset,
        max_bytes,
        IsolationLevel::ReadUncommitted,
    )
    .await
}

/// Returns the response that a consumer with `read_committed` would get.
pub(super) async fn read_committed(
    node: &Node,
    partition: &Arc<Partition>,
    offset: Offset,
    max_bytes: usize,
) -> Result<PartitionData, String> {
    let bytes = read_at(
        node,
        partition,
        offset,
        max_bytes,
        IsolationLevel::ReadCommitted,
    )
    .await?;
    let mut rest = bytes.clone();
    let mut end = offset;
    while let Some(batch) = take_fetched(&mut rest, 0).map_err(|error| error.to_string())? {
        end = batch.header().next_offset();
    }
    let local = reads::aborted_locally(partition, &node.host.io, offset, end).await;
    let aborted = local.map_err(|error| error.to_string())?.complete().await;
    let aborted = aborted
        .map_err(|error| error.to_string())?
        .into_iter()
        .map(|transaction| {
            AbortedTransaction::default()
                .with_producer_id(transaction.producer_id.into())
                .with_first_offset(transaction.first_offset)
        });
    Ok(PartitionData::default()
        .with_records(Some(bytes))
        .with_last_stable_offset(partition.log.offsets().last_stable)
        .with_aborted_transactions(Some(aborted.collect())))
}

async fn read_at(
    node: &Node,
    partition: &Arc<Partition>,
    offset: Offset,
    max_bytes: usize,
    isolation: IsolationLevel,
) -> Result<Bytes, String> {
    let request = ReadRequest {
        offset,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        isolation,
        is_follower: false,
        has_rack: false,
    };
    let (visible, plan) = Reader::of(partition)
        .plan_read(&request)
        .map_err(|error| error.to_string())?;
    if plan == ReadPlan::Remote
        && let Some(bytes) = from_bucket(partition, offset, max_bytes, visible.upper).await?
    {
        return Ok(bytes);
    }
    let partition = Arc::clone(partition);
    let read = node.host.io.run(move || {
        let read = Reader::of(&partition).read_local(offset, max_bytes, visible.upper);
        read.map_err(|error| error.to_string())?
            .join(usize::MAX, || ())
            .map_err(|error| error.to_string())
    });
    read.await.map_err(|error| error.to_string())?
}

async fn from_bucket(
    partition: &Partition,
    offset: Offset,
    max_bytes: usize,
    end: Offset,
) -> Result<Option<Bytes>, String> {
    let read = Reader::of(partition)
        .read_remote(offset, max_bytes, end, true, &ColdFetch::default())
        .await;
    Ok(read
        .map_err(|error| error.to_string())?
        .map(|read| read.take().parts.concat().into()))
}
