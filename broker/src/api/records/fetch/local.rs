//! The local reads of a fetch: from memory on the connection's task, and from files on the I/O pool.
//!
//! **Cancellation**: a job that the pool has accepted runs to its end, and its records are dropped.
//!
//! Rules: F-4, F-62.

use strandline_env::PoolError;
use strandline_hosting::{LocalRead, PartitionError, Reader};
use strandline_tiering::ColdConnection;
use tokio::sync::oneshot;

use crate::api::context::RequestContext;
use crate::api::records::fetch::budget::{Allowance, Budget};
use crate::api::records::fetch::entry::{Entry, Reservation, State};
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::{PartitionRead, RequestedPartition};
use crate::api::records::fetch::plan::{Plan, plan};
use crate::file_reads::FileReads;

/// Returns an entry for each partition. Reads from memory up to the first partition that needs the
/// disk or the bucket. All later ones stay unread too, because the budget is spent in request order.
pub(super) fn read_memory<'a>(
    wanted: &'a [RequestedPartition],
    limits: &Limits,
    budget: &mut Budget,
) -> Vec<Entry<'a>> {
    let mut entries = Vec::with_capacity(wanted.len());
    let mut may_read = limits.may_hold_batches;
    for request in wanted {
        if may_read && let Some(result) = read_tail(request, limits, budget) {
            entries.push(Entry::done(request, result));
        } else {
            may_read = false;
            entries.push(Entry::unread(request));
        }
    }
    entries
}

/// Reads all queued entries in one job on the I/O pool. If the job fails, no entry changes.
pub(super) async fn read_disk(
    context: &RequestContext,
    entries: &mut [Entry<'_>],
    limits: Limits,
    mut budget: Budget,
) -> Result<(), PoolError> {
    let queued = entries.iter().filter(|entry| entry.is_queued());
    let requests: Vec<_> = queued.map(request_for_pool).collect();
    let ahead = limits
        .is_sequential
        .then_some(&context.shared.checked_ahead);
    let keeps_bytes = limits.needs_bytes && limits.may_hold_batches;
    let mut files = FileReads::new(&context.broker, keeps_bytes, ahead).await;
    files.stop_at_spare_memory(limits.min_bytes);
    let connection = limits.cold_connection(context).cloned();
    let (reply, mut replied) = oneshot::channel();
    let job = move || {
        let read = |request| {
            read_partition(
                request,
                &limits,
                &mut budget,
                &mut files,
                connection.as_ref(),
            )
        };
        // The job continues while the response is sent.
        if reply
            .send(requests.iter().map(read).collect::<Vec<_>>())
            .is_ok()
        {
            files.check_ahead();
        }
    };
    let reads = tokio::select! {
        biased;
        Ok(reads) = &mut replied => reads,
        ended = context.broker.io.run(job) => {
            ended?;
            replied.try_recv().unwrap_or_default()
        }
    };
    let queued = entries.iter_mut().filter(|entry| entry.is_queued());
    for (entry, read) in queued.zip(reads) {
        (entry.state, entry.result) = read;
    }
    Ok(())
}

/// Returns `None` if the partition needs the disk or the bucket.
fn read_tail(
    request: &RequestedPartition,
    limits: &Limits,
    budget: &mut Budget,
) -> Option<PartitionRead> {
    let (partition, visible) = match plan(request, limits) {
        Plan::Local(partition, visible) => (partition, visible),
        Plan::Remote(..) => return None,
        Plan::NoRecords(reason) => return Some(reason.into_result()),
    };
    let Allowance { max_bytes, min_one } = budget.allowance(request.fetch.max_bytes);
    let offset = request.fetch.fetch_offset;
    match Reader::of(partition).read_from_memory(offset, max_bytes, visible.upper, min_one)? {
        Ok(read) => {
            budget.spend(read.size_in_bytes);
            Some(PartitionRead::local(visible, read))
        }
        Err(PartitionError::Moved) => None,
        Err(error) => Some(PartitionRead::from_error(error)),
    }
}

/// Copies the request, because a job can outlive its fetch.
fn request_for_pool(entry: &Entry<'_>) -> RequestedPartition {
    let mut request = entry.request.clone();
    if let State::Retry(offset) = entry.state {
        request.fetch.fetch_offset = offset;
        // The epochs were already compared at the requested offset.
        request.fetch.last_fetched_epoch = -1;
    }
    request
}

/// Reads one partition from the disk, or reserves its part of the budget for a remote read.
fn read_partition(
    request: &RequestedPartition,
    limits: &Limits,
    budget: &mut Budget,
    files: &mut FileReads,
    connection: Option<&ColdConnection>,
) -> (State, PartitionRead) {
    let read = match try_read_partition(request, limits, budget, files, connection) {
        // Local retention deleted the records after the tier was chosen. Choose again, because
        // an error would make the consumer pause and refresh its metadata.
        Err(PartitionError::Moved) => {
            try_read_partition(request, limits, budget, files, connection)
        }
        read => read,
    };
    read.unwrap_or_else(|error| (State::Done, PartitionRead::from_error(error)))
}

fn try_read_partition(
    request: &RequestedPartition,
    limits: &Limits,
    budget: &mut Budget,
    files: &mut FileReads,
    connection: Option<&ColdConnection>,
) -> Result<(State, PartitionRead), PartitionError> {
    let offset = request.fetch.fetch_offset;
    let may_hold = limits.may_hold_batches;
    Ok(match plan(request, limits) {
        Plan::Local(partition, visible) => {
            let Allowance { max_bytes, min_one } = budget.allowance(request.fetch.max_bytes);
            let wanted = LocalRead {
                offset,
                max_bytes,
                upper: visible.upper,
                min_one,
                may_hold,
            };
            let (read, memory) = files.read(partition, wanted)?;
            budget.spend(read.size_in_bytes);
            let state = match read.size_in_bytes {
                0 => State::NeedsBudget(offset),
                _ => State::Done,
            };
            (
                state,
                PartitionRead {
                    memory,
                    ..PartitionRead::local(visible, read)
                },
            )
        }
        Plan::Remote(partition, visible) => {
            let expected =
                || Reader::of(partition).expect_remote(offset..visible.upper, connection);
            let state = match budget.reserve(request.fetch.max_bytes, expected) {
                Some(allowance) => State::Reserved(Reservation {
                    offset,
                    upper: visible.upper,
                    allowance,
                }),
                None => State::RemoteSkipped(offset),
            };
            (state, PartitionRead::empty(visible))
        }
        Plan::NoRecords(reason) => (State::Done, reason.into_result()),
    })
}
