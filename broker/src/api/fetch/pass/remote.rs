//! The remote reads of a fetch, which run concurrently with a shared deadline.
//!
//! Rules: F-8, F-60, F-62, F-66.

use std::time::{Duration, Instant};

use strandline_env::Clock;
use strandline_hosting::{Partition, PartitionError};
use strandline_net::{Part, Share};
use strandline_tiering::RemoteRead;

use crate::api::context::RequestContext;
use crate::api::fetch::partition_read::{
    DiskRead, PartitionRead, Remaining, RemoteShare, RequestedPartition,
};

/// The deadline for a fetch's requests to the bucket (F-60).
#[derive(Debug, Clone, Copy)]
pub(super) struct RemoteWait {
    wait: Duration,
    until: Instant,
}

impl RemoteWait {
    pub(super) fn begin(context: &RequestContext) -> Self {
        let wait = context.broker.config.remote_fetch_max_wait();
        let until = context.broker.clock.after(wait);
        Self { wait, until }
    }

    fn is_over(&self, clock: &Clock) -> bool {
        clock.instant() >= self.until
    }

    /// Awaits a bucket request, or returns `None` on timeout. After a timeout, the data keeps
    /// loading into the cache for a later fetch.
    pub(super) async fn with_timeout<T>(
        &self,
        context: &RequestContext,
        partition: &Partition,
        requested: impl Future<Output = T>,
    ) -> Option<T> {
        let result = context.broker.clock.timeout_at(self.until, requested).await;
        if result.is_err() {
            context.broker.warn_slow_bucket(&partition.id, self.wait);
        }
        result.ok()
    }
}

/// The outcome of one round of remote reads.
#[derive(Debug, Clone, Copy)]
pub(super) struct RemoteRound {
    pub(super) wait: RemoteWait,
    pub(super) has_reads: bool,
    /// Whether a read failed or timed out, leaving its part of the byte budget unused.
    pub(super) has_failed: bool,
}

/// Reads all remote partitions concurrently, each within its part of the byte budget (F-62).
pub(super) async fn read_remote(
    context: &RequestContext,
    wanted: &[RequestedPartition],
    reads: &mut [DiskRead],
    wait: RemoteWait,
) -> RemoteRound {
    let mut jobs = Vec::new();
    // Try once even after the deadline. Cached data is returned, and other data starts loading for
    // the next fetch.
    let was_over = wait.is_over(&context.broker.clock);
    for (at, read) in reads.iter().enumerate() {
        // Skip partitions that have no budget in this response.
        if let Remaining::Bucket(_, share) = read.rest
            && (share.max_bytes > 0 || share.min_one)
        {
            jobs.push(read_bucket(context, &wanted[at], at, share, wait));
        }
    }
    let mut round = RemoteRound {
        wait,
        has_reads: !jobs.is_empty(),
        has_failed: false,
    };
    for (at, result) in futures::future::join_all(jobs).await {
        let DiskRead { read, rest } = &mut reads[at];
        let requested = std::mem::replace(rest, Remaining::RemoteDone);
        match result {
            Ok(Some((data, _))) if data.parts.is_empty() => {
                // F-66: the bucket has no records at or after the fetch offset.
                *rest = match requested {
                    Remaining::Bucket(from, share) if data.end_offset <= from => {
                        Remaining::Bucket(data.end_offset, share)
                    }
                    _ => Remaining::NeedsBudget(data.end_offset),
                };
            }
            Ok(Some((data, mut memory))) => {
                read.bytes = data.parts.iter().map(bytes::Bytes::len).sum();
                memory.resize(read.bytes);
                read.memory = Some(memory);
                read.end_offset = data.end_offset;
                read.parts = data.parts.into_iter().map(Part::Bytes).collect();
            }
            Ok(None) => round.has_failed |= !was_over,
            Err(error) => {
                *read = PartitionRead::from_error(error);
                round.has_failed |= !was_over;
            }
        }
    }
    round
}

/// Reads one partition from the bucket and returns the records with their memory reservation.
/// Returns `None` if the reservation or the read times out (F-60).
async fn read_bucket(
    context: &RequestContext,
    wanted: &RequestedPartition,
    at: usize,
    share: RemoteShare,
    wait: RemoteWait,
) -> (usize, Result<Option<(RemoteRead, Share)>, PartitionError>) {
    let Ok(partition) = &wanted.partition else {
        return (at, Err(PartitionError::Unknown));
    };
    let (offset, max_bytes) = (wanted.fetch.fetch_offset, share.max_bytes);
    // Reserve memory before the read. This bounds the memory used by clients that stop reading
    // their responses.
    let memory = &context.broker.network.memory;
    let Some(memory) = memory.for_response(max_bytes, wait.until).await else {
        return (at, Ok(None));
    };
    let read = partition.read_remote(offset, max_bytes, share.upper, share.min_one);
    let result = wait
        .with_timeout(context, partition, read)
        .await
        .transpose();
    context.broker.metrics.cold.observe(&result);
    let parts = result.iter().flatten().flat_map(|read| &read.parts);
    charge(context, parts.map(bytes::Bytes::len).sum());
    let result = result.map_err(|error| partition.unless_deleted(error));
    (at, result.map(|read| read.map(|read| (read, memory))))
}

/// Counts a read in the client's metrics and quotas.
fn charge(context: &RequestContext, bytes: usize) {
    let clients = &context.broker.metrics.cold_clients;
    clients.record(context.client.principal.name(), context.client_id(), bytes);
    if let Some(meter) = &context.meter {
        meter.read_remote(bytes);
    }
}
