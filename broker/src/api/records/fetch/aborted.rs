//! Lists the aborted transactions for a `read_committed` fetch. Rules: F-8, F-31, F-60.

use strandline_hosting::reads;

use crate::api::context::RequestContext;
use crate::api::records::fetch::entry::Entry;
use crate::api::records::fetch::partition_read::{PartitionRead, RequestedPartition};
use crate::api::records::fetch::remote::RemoteWait;

/// Lists the aborted transactions that overlap each partition's records (F-31). The lookups run
/// concurrently, because each may wait for the bucket (F-8). Returns the size of the records that
/// were dropped because their list is unavailable.
pub(super) async fn list_aborted(context: &RequestContext, entries: &mut [Entry<'_>]) -> usize {
    let wait = RemoteWait::begin(context);
    let mut jobs = Vec::new();
    for Entry {
        request, result, ..
    } in entries
    {
        if result.bytes > 0 {
            jobs.push(list_aborted_of(context, request, result, wait));
        }
    }
    futures::future::join_all(jobs).await.into_iter().sum()
}

/// Adds the aborted transactions to `read`. If the list is unavailable, drops the records so that
/// the consumer sees no aborted data. Returns the number of bytes dropped.
async fn list_aborted_of(
    context: &RequestContext,
    wanted: &RequestedPartition,
    read: &mut PartitionRead,
    wait: RemoteWait,
) -> usize {
    let Ok(partition) = &wanted.partition else {
        return 0;
    };
    let from = wanted.fetch.fetch_offset;
    let to = read.end_offset;
    let io = &context.broker.io;
    let listed = match reads::aborted_locally(partition, io, from, to).await {
        Ok(local) => {
            wait.with_timeout(context, partition, local.complete())
                .await
        }
        Err(error) => Some(Err(error)),
    };
    let bytes = read.bytes;
    match listed {
        Some(Ok(aborted)) => {
            read.aborted = aborted;
            return 0;
        }
        Some(Err(error)) => read.fail(error),
        // The aborted transactions are still loading from the bucket. Return no records and no
        // error, as for a slow remote read (F-60).
        None => {
            *read = PartitionRead {
                visible: read.visible,
                topic: read.topic.take(),
                ..PartitionRead::nothing()
            };
        }
    }
    bytes
}
