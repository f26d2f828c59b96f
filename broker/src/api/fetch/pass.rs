//! One pass over the partitions of a fetch, which reads them in order within the byte budget.
//!
//! Rules: F-4, F-6, F-7, F-31, F-60, F-62, F-64, F-66, F-67.

mod remote;

use strandline_hosting::{PartitionError, ReadPlan, ReadRequest, Visible};
use strandline_net::{FREE_BYTES, Part, Share};
use strandline_types::{IsolationLevel, size_or_zero};
use strandline_wire::ErrorCode;

use self::remote::{RemoteRound, RemoteWait, read_remote};
use crate::api::context::RequestContext;
use crate::api::fetch::limits::Limits;
use crate::api::fetch::partition_read::{
    DiskRead, PartitionRead, Remaining, RemoteShare, RequestedPartition,
};
use crate::error_codes;
use crate::fetch_session::{PartitionOutcome, Reported};

/// The result of one pass over all partitions.
#[derive(Debug, Default)]
pub(super) struct Pass {
    /// The result for each partition, in request order.
    pub(super) reads: Vec<PartitionRead>,
    /// Total size of the records.
    pub(super) bytes: usize,
    /// The response must be sent now, for example after an error, a divergence or a redirection
    /// (F-6).
    pub(super) must_respond: bool,
    /// The memory reserved for the in-memory batches of the response.
    pub(super) memory: Option<Share>,
}

impl Pass {
    /// Returns the size of the in-memory batches that the response would keep alive. Returns 0 for
    /// a response that is too small to need a reservation.
    fn batch_bytes(&self) -> usize {
        if self.bytes <= FREE_BYTES {
            return 0;
        }
        let parts = self.reads.iter().flat_map(|read| &read.parts);
        let held = parts.map(|part| match part {
            Part::Batch(batch) => batch.size_in_bytes(),
            Part::Bytes(_) | Part::File(_) => 0,
        });
        held.sum()
    }

    /// Returns whether the follower needs a new log start offset or high watermark now. A delay
    /// would block DeleteRecords requests or consumers that read from the follower.
    pub(super) fn has_offset_update(&self, reported: &[Reported], limits: &Limits) -> bool {
        reported.iter().zip(&self.reads).any(|(known, read)| {
            read.visible.is_some_and(|now| {
                now.log_start_offset != known.log_start_offset
                    || limits.selects_replicas && now.high_watermark != known.high_watermark
            })
        })
    }

    /// Returns the results in the form that the session needs.
    pub(super) fn outcomes(&self) -> Vec<PartitionOutcome> {
        self.reads.iter().map(PartitionRead::outcome).collect()
    }

    /// Returns whether the fetch should respond without waiting for more records (F-6).
    pub(super) fn is_enough(&self, wanted: &[RequestedPartition], limits: &Limits) -> bool {
        self.must_respond || self.bytes >= limits.min_bytes || self.is_catching_up(wanted)
    }

    /// Returns whether any records come from a sealed segment.
    fn is_catching_up(&self, wanted: &[RequestedPartition]) -> bool {
        let mut with_records = wanted.iter().zip(&self.reads).filter(|(_, r)| r.bytes > 0);
        with_records.any(|(w, _)| {
            let log = w.partition.as_ref().map(|partition| &partition.log);
            log.is_ok_and(|log| w.fetch.fetch_offset < log.active_base_offset())
        })
    }
}

struct Budget {
    left: usize,
    /// No partition has returned records yet, so the next one returns at least one batch (F-4).
    is_first: bool,
}

impl Budget {
    fn limit(&self, partition_max_bytes: i32) -> usize {
        size_or_zero(partition_max_bytes).min(self.left)
    }

    fn spend(&mut self, bytes: usize) {
        self.left = self.left.saturating_sub(bytes);
        if bytes > 0 {
            self.is_first = false;
        }
    }
}

pub(super) async fn read(
    context: &RequestContext,
    wanted: &[RequestedPartition],
    limits: &Limits,
) -> Pass {
    let mut pass = read_tiers(context, wanted, limits).await;
    let held = pass.batch_bytes();
    if held > FREE_BYTES {
        pass.memory = context.broker.network.memory.try_for_response(held);
        if pass.memory.is_none() {
            // The memory limit is reached. Send the records from the files instead, which needs no
            // memory even if the client is slow.
            let limits = Limits {
                may_hold_batches: false,
                ..*limits
            };
            pass = read_tiers(context, wanted, &limits).await;
        }
    }
    if limits.is_follower {
        for (w, read) in wanted.iter().zip(&mut pass.reads) {
            let partition = w.partition.as_ref().ok();
            // Check the epoch again. If this broker lost leadership during the read, it may have
            // truncated its log, and the records may come from the new leader.
            if let Some(Err(error)) = partition.map(|p| p.check_epoch(w.fetch.current_leader_epoch))
            {
                (*read, pass.must_respond) = (PartitionRead::from_error(error), true);
            }
            if let (Some(partition), Some(visible)) = (partition, &mut read.visible) {
                // The follower deletes all earlier records, and as a leader also those in the bucket.
                let stored = partition.log.stored_start_offset();
                visible.log_start_offset = visible.log_start_offset.min(stored);
            }
            read.tiered_end = partition.and_then(|partition| partition.remote.end_for_followers());
        }
    }
    if limits.isolation == IsolationLevel::ReadCommitted {
        list_aborted(context, wanted, &mut pass).await;
    }
    pass
}

/// Lists the aborted transactions that overlap each partition's records (F-31). The lookups run
/// concurrently, because each may wait for the bucket (F-8).
async fn list_aborted(context: &RequestContext, wanted: &[RequestedPartition], pass: &mut Pass) {
    let wait = RemoteWait::begin(context);
    let mut jobs = Vec::new();
    for (w, read) in wanted.iter().zip(&mut pass.reads) {
        if read.bytes > 0 {
            jobs.push(list_aborted_of(context, w, read, wait));
        }
    }
    let dropped_bytes: usize = futures::future::join_all(jobs).await.into_iter().sum();
    pass.bytes -= dropped_bytes;
    pass.must_respond |= dropped_bytes > 0;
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
    let (from, to) = (wanted.fetch.fetch_offset, read.end_offset);
    let io = &context.broker.io;
    let listed = match partition.aborted_locally(io, from, to).await {
        Ok(local) => {
            wait.with_timeout(context, partition, local.complete())
                .await
        }
        Err(error) => Some(Err(error)),
    };
    let no_records = match listed {
        Some(Ok(aborted)) => {
            read.aborted = aborted;
            return 0;
        }
        Some(Err(error)) => PartitionRead::from_error(error),
        // The aborted transactions are still loading from the bucket. Return no records and no
        // error, as for a slow remote read (F-60).
        None => PartitionRead {
            visible: read.visible,
            ..PartitionRead::error(ErrorCode::None)
        },
    };
    let bytes = read.bytes;
    *read = PartitionRead {
        topic: read.topic.take(),
        ..no_records
    };
    bytes
}

/// Reads the records from memory, disk and bucket, without listing aborted transactions.
async fn read_tiers(
    context: &RequestContext,
    wanted: &[RequestedPartition],
    limits: &Limits,
) -> Pass {
    let budget = Budget {
        left: limits.max_bytes,
        is_first: true,
    };
    let in_memory = if limits.may_hold_batches {
        read_memory(wanted, limits, budget)
    } else {
        Err((Vec::new(), 0, budget))
    };
    let (mut reads, rest, budget) = match in_memory {
        Ok(reads) => return total(wanted, reads),
        Err(stopped) => stopped,
    };
    // The partition at index `rest` needs the disk or the bucket. Read it and all later partitions
    // in one job on the I/O pool.
    let (tail, limits) = (wanted[rest..].to_vec(), *limits);
    let on_disk = context
        .broker
        .io
        .run(move || read_disk(&tail, &limits, budget))
        .await;
    let Ok(mut disk_reads) = on_disk else {
        let closing = wanted[rest..]
            .iter()
            .map(|_| PartitionRead::error(ErrorCode::NotLeaderOrFollower));
        reads.extend(closing);
        return total(wanted, reads);
    };
    let wait = RemoteWait::begin(context);
    let round = read_remote(context, &wanted[rest..], &mut disk_reads, wait).await;
    // A request that has waited for the bucket does not wait again (F-60).
    let is_remote =
        |read: &DiskRead| matches!(read.rest, Remaining::Bucket(..) | Remaining::RemoteDone);
    let has_waited = disk_reads.iter().any(is_remote);
    let bytes: usize = reads.iter().map(|r| r.bytes).sum();
    read_again(
        context,
        &wanted[rest..],
        &limits,
        bytes,
        &mut disk_reads,
        round,
    )
    .await;
    reads.extend(disk_reads.into_iter().map(|r| r.read));
    enforce_limit(&mut reads, limits.max_bytes);
    let mut pass = total(wanted, reads);
    pass.must_respond |= has_waited;
    pass
}

/// Removes the records that exceed the response's limit (F-4). Remote reads run concurrently, so
/// the later partitions do not know that the first batch was larger than its share.
fn enforce_limit(reads: &mut [PartitionRead], max_bytes: usize) {
    let mut used = 0;
    for read in reads.iter_mut().filter(|read| read.bytes > 0) {
        match read.visible {
            Some(visible) if used > 0 && used + read.bytes > max_bytes => {
                *read = PartitionRead::empty(visible);
            }
            _ => used += read.bytes,
        }
    }
}

/// Gives the budget that remote reads left unused to partitions without records, in request order:
///
/// - Local partitions, which must not starve while the object store is unavailable (F-62).
/// - Remote partitions, if another remote read failed. The failing partition could otherwise take
///   the whole budget in every fetch.
/// - Partitions that have no more records in the bucket and continue in the local log (F-66).
async fn read_again(
    context: &RequestContext,
    wanted: &[RequestedPartition],
    limits: &Limits,
    bytes_before: usize,
    reads: &mut [DiskRead],
    mut round: RemoteRound,
) {
    while round.has_reads {
        let at = |(at, read): (usize, &DiskRead)| {
            let from = match read.rest {
                Remaining::NeedsBudget(offset) => offset,
                Remaining::Bucket(offset, _) if round.has_failed => offset,
                _ => return None,
            };
            let mut again = wanted[at].clone();
            // The epochs were already compared at the requested offset.
            again.fetch.last_fetched_epoch = -1;
            again.fetch.fetch_offset = from;
            Some((at, again))
        };
        let (positions, again): (Vec<_>, Vec<_>) = reads.iter().enumerate().filter_map(at).unzip();
        let Some(first) = positions.first() else {
            return;
        };
        let bytes_of = |reads: &[DiskRead]| reads.iter().map(|r| r.read.bytes).sum::<usize>();
        let budget = Budget {
            left: limits
                .max_bytes
                .saturating_sub(bytes_before + bytes_of(reads)),
            // F-4: "first" refers to request order, not to the order of the reads.
            is_first: bytes_before + bytes_of(&reads[..*first]) == 0,
        };
        if budget.left == 0 && !budget.is_first {
            return;
        }
        let limits = *limits;
        let job = move || (read_disk(&again, &limits, budget), again);
        // If the pool is closed, respond with the records read so far.
        let Ok((mut found, again)) = context.broker.io.run(job).await else {
            return;
        };
        round = read_remote(context, &again, &mut found, round.wait).await;
        for (at, found) in positions.into_iter().zip(found) {
            reads[at] = found;
        }
    }
}

fn total(wanted: &[RequestedPartition], mut reads: Vec<PartitionRead>) -> Pass {
    for (w, read) in wanted.iter().zip(&mut reads) {
        read.topic = w.partition.as_ref().ok().map(|p| p.id.topic.clone());
        read.read_replica = w
            .read_replica
            .filter(|_| read.code == ErrorCode::None && read.diverging.is_none());
    }
    let bytes = reads.iter().map(|r| r.bytes).sum();
    let must_respond = reads
        .iter()
        .any(|r| r.code != ErrorCode::None || r.diverging.is_some() || r.read_replica.is_some());
    Pass {
        reads,
        bytes,
        must_respond,
        memory: None,
    }
}

pub(super) fn plan(
    wanted: &RequestedPartition,
    limits: &Limits,
) -> Result<(Visible, ReadPlan), ErrorCode> {
    let partition = wanted.partition.as_ref().map_err(|code| *code)?;
    let request = ReadRequest {
        offset: wanted.fetch.fetch_offset,
        current_leader_epoch: wanted.fetch.current_leader_epoch,
        last_fetched_epoch: wanted.fetch.last_fetched_epoch,
        isolation: limits.isolation,
        is_follower: limits.is_follower,
        has_rack: limits.has_rack,
    };
    let gets_no_records =
        wanted.read_replica.is_some() || wanted.is_throttled && limits.is_over_rate;
    match partition.plan_read(&request) {
        Ok((visible, ReadPlan::Local | ReadPlan::Remote)) if gets_no_records => {
            Ok((visible, ReadPlan::AtEnd))
        }
        Ok((visible, ReadPlan::Remote)) if limits.defers_remote => Ok((visible, ReadPlan::AtEnd)),
        plan => plan.map_err(error_codes::for_partition),
    }
}

/// Returns the result if it needs no read from memory, disk or bucket.
fn immediate_result(plan: &Result<(Visible, ReadPlan), ErrorCode>) -> Option<PartitionRead> {
    match *plan {
        Err(code) => Some(PartitionRead::error(code)),
        Ok((visible, ReadPlan::AtEnd)) => Some(PartitionRead::empty(visible)),
        Ok((visible, ReadPlan::Diverging(at))) => Some(PartitionRead {
            diverging: Some(at),
            ..PartitionRead::empty(visible)
        }),
        Ok((_, ReadPlan::Local | ReadPlan::Remote)) => None,
    }
}

type Stopped = (Vec<PartitionRead>, usize, Budget);

/// Reads partitions from memory. Stops at the first one that needs the disk or the bucket.
fn read_memory(
    wanted: &[RequestedPartition],
    limits: &Limits,
    mut budget: Budget,
) -> Result<Vec<PartitionRead>, Stopped> {
    let mut reads = Vec::with_capacity(wanted.len());
    for (at, w) in wanted.iter().enumerate() {
        let plan = plan(w, limits);
        if let Some(result) = immediate_result(&plan) {
            reads.push(result);
            continue;
        }
        let (Ok((visible, ReadPlan::Local)), Ok(partition)) = (plan, &w.partition) else {
            return Err((reads, at, budget));
        };
        let limit = budget.limit(w.fetch.max_bytes);
        let offset = w.fetch.fetch_offset;
        let read = partition.read_from_memory(offset, limit, visible.upper, budget.is_first);
        match read {
            Some(Ok(read)) => {
                budget.spend(read.size_in_bytes);
                reads.push(PartitionRead::local(visible, read));
            }
            Some(Err(PartitionError::Moved)) | None => return Err((reads, at, budget)),
            Some(Err(error)) => reads.push(PartitionRead::from_error(error)),
        }
    }
    Ok(reads)
}

fn read_disk(wanted: &[RequestedPartition], limits: &Limits, mut budget: Budget) -> Vec<DiskRead> {
    let read = |w| {
        let read = match read_partition(w, limits, &mut budget) {
            // Local retention deleted the records after the tier was chosen. Choose again, because
            // an error would make the consumer pause and refresh its metadata.
            Err(PartitionError::Moved) => read_partition(w, limits, &mut budget),
            read => read,
        };
        read.unwrap_or_else(|error| DiskRead::done(PartitionRead::from_error(error)))
    };
    wanted.iter().map(read).collect()
}

/// Reads one partition from the disk, or reserves its part of the budget for a remote read.
fn read_partition(
    wanted: &RequestedPartition,
    limits: &Limits,
    budget: &mut Budget,
) -> Result<DiskRead, PartitionError> {
    let plan = plan(wanted, limits);
    if let Some(read) = immediate_result(&plan) {
        return Ok(DiskRead::done(read));
    }
    let (Ok((visible, plan)), Ok(partition)) = (plan, &wanted.partition) else {
        let read = PartitionRead::error(ErrorCode::UnknownServerError);
        return Ok(DiskRead::done(read));
    };
    let (max_bytes, min_one) = (budget.limit(wanted.fetch.max_bytes), budget.is_first);
    let (offset, may_hold) = (wanted.fetch.fetch_offset, limits.may_hold_batches);
    if plan == ReadPlan::Remote {
        budget.spend(max_bytes.max(usize::from(min_one)));
        let share = RemoteShare {
            max_bytes,
            min_one,
            upper: visible.upper,
        };
        return Ok(DiskRead {
            read: PartitionRead::empty(visible),
            rest: Remaining::Bucket(offset, share),
        });
    }
    let read = partition.read_local(offset, max_bytes, visible.upper, min_one, may_hold)?;
    budget.spend(read.size_in_bytes);
    let rest = match read.size_in_bytes {
        0 => Remaining::NeedsBudget(offset),
        _ => Remaining::Nothing,
    };
    let read = PartitionRead::local(visible, read);
    Ok(DiskRead { read, rest })
}
