//! One pass over the partitions of a fetch: gives out the byte budget in order and reads.
//!
//! Rules: F-4, F-6, F-7, F-31, F-60, F-62, F-64, F-66, F-67.

mod remote;

use strandline_hosting::{ReadPlan, ReadRequest, Visible};
use strandline_net::{FREE_BYTES, Part, Share};
use strandline_types::IsolationLevel;
use strandline_wire::ErrorCode;

use self::remote::{RemoteWait, Turn, read_remote};
use crate::api::context::RequestContext;
use crate::api::fetch::limits::Limits;
use crate::api::fetch::partition_read::{DiskRead, PartitionRead, RemoteShare, Rest, Wanted};
use crate::error_codes;
use crate::fetch_session::Reported;

/// What one pass over all partitions found.
#[derive(Debug, Default)]
pub(super) struct Pass {
    /// In the order of the request.
    pub(super) reads: Vec<PartitionRead>,
    /// Bytes of records in all.
    pub(super) bytes: usize,
    /// An error, a divergence or a redirection does not wait (F-6).
    pub(super) must_answer: bool,
    /// The memory of the batches that are held.
    pub(super) memory: Option<Share>,
}

impl Pass {
    /// Bytes of batches in memory that the answer would hold.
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

    /// True if a follower must hear of a change at once. DeleteRecords waits until it knows the log start, and its own consumers
    /// wait until it knows the high watermark.
    pub(super) fn has_news(&self, reported: &[Reported], limits: &Limits) -> bool {
        reported.iter().zip(&self.reads).any(|(known, read)| {
            read.visible.is_some_and(|now| {
                now.log_start_offset != known.log_start_offset
                    || limits.selects_replicas && now.high_watermark != known.high_watermark
            })
        })
    }

    /// F-6: records of a sealed segment do not wait for others to be appended.
    pub(super) fn is_catching_up(&self, wanted: &[Wanted]) -> bool {
        let mut with_records = wanted.iter().zip(&self.reads).filter(|(_, r)| r.bytes > 0);
        with_records.any(|(w, _)| {
            let log = w.partition.as_ref().map(|partition| &partition.log);
            log.is_ok_and(|log| w.fetch.fetch_offset < log.active_base_offset())
        })
    }
}

struct Budget {
    left: usize,
    /// Nobody has data yet: the next one gets at least one batch (F-4).
    is_first: bool,
}

impl Budget {
    fn limit(&self, partition_max_bytes: i32) -> usize {
        usize::try_from(partition_max_bytes)
            .unwrap_or(0)
            .min(self.left)
    }

    fn spend(&mut self, bytes: usize) {
        self.left = self.left.saturating_sub(bytes);
        if bytes > 0 {
            self.is_first = false;
        }
    }
}

pub(super) async fn read(context: &RequestContext, wanted: &[Wanted], limits: &Limits) -> Pass {
    let mut pass = read_tiers(context, wanted, limits).await;
    if limits.is_follower {
        for (w, read) in wanted.iter().zip(&mut pass.reads) {
            let partition = w.partition.as_ref().ok();
            // A leader that was deposed during the read may have truncated its log, and read records of another history.
            if let Some(Err(error)) = partition.map(|p| p.check_epoch(w.fetch.current_leader_epoch))
            {
                (*read, pass.must_answer) = (PartitionRead::refused(error), true);
            }
            let highest = partition.and_then(|partition| partition.remote.highest_offset());
            read.tiered_end = highest.map(|highest| highest + 1);
        }
    }
    let held = pass.batch_bytes();
    if held > FREE_BYTES {
        pass.memory = context.broker.network.memory.try_for_response(held);
        if pass.memory.is_none() {
            // The client gets them from the files, which takes no memory however slow it is.
            let limits = Limits {
                may_hold_batches: false,
                ..*limits
            };
            pass = read_tiers(context, wanted, &limits).await;
        }
    }
    if limits.isolation == IsolationLevel::ReadCommitted {
        list_aborted(context, wanted, &mut pass).await;
    }
    pass
}

/// F-31: of each partition that gives records, and up to where they end; all at once, as each may wait
/// for the bucket (F-8).
async fn list_aborted(context: &RequestContext, wanted: &[Wanted], pass: &mut Pass) {
    let wait = RemoteWait::begin(context);
    let mut jobs = Vec::new();
    for (w, read) in wanted.iter().zip(&mut pass.reads) {
        if read.bytes > 0 {
            jobs.push(list_aborted_of(context, w, read, wait));
        }
    }
    let taken_back: usize = futures::future::join_all(jobs).await.into_iter().sum();
    pass.bytes -= taken_back;
    pass.must_answer |= taken_back > 0;
}

/// Records without the list would show what was aborted: how many bytes are taken back for want of it.
async fn list_aborted_of(
    context: &RequestContext,
    wanted: &Wanted,
    read: &mut PartitionRead,
    wait: RemoteWait,
) -> usize {
    let Ok(partition) = &wanted.partition else {
        return 0;
    };
    let (from, to) = (wanted.fetch.fetch_offset, read.end_offset);
    let listed = partition.aborted(&context.broker.io, from, to);
    let without = match wait.bound(context, partition, listed).await {
        Some(Ok(aborted)) => {
            read.aborted = aborted;
            return 0;
        }
        Some(Err(error)) => PartitionRead::refused(error),
        // The bucket's part of the list is on its way, as its records would be (F-60).
        None => PartitionRead {
            visible: read.visible,
            ..PartitionRead::error(ErrorCode::None)
        },
    };
    let bytes = read.bytes;
    *read = PartitionRead {
        topic: read.topic.take(),
        ..without
    };
    bytes
}

/// Reads without asking what was aborted.
async fn read_tiers(context: &RequestContext, wanted: &[Wanted], limits: &Limits) -> Pass {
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
    // The disk, or the bucket, is needed: everything from here on goes to the I/O pool in one job.
    let (tail, limits) = (wanted[rest..].to_vec(), *limits);
    let on_disk = context
        .broker
        .io
        .run(move || read_disk(&tail, &limits, budget))
        .await;
    let Ok(mut more) = on_disk else {
        let closing = wanted[rest..]
            .iter()
            .map(|_| PartitionRead::error(ErrorCode::NotLeaderOrFollower));
        reads.extend(closing);
        return total(wanted, reads);
    };
    let wait = RemoteWait::begin(context);
    let turn = read_remote(context, &wanted[rest..], &mut more, wait).await;
    // The wait for the bucket was the wait of this request (F-60).
    let is_remote = |read: &DiskRead| matches!(read.rest, Rest::Bucket(..) | Rest::Asked);
    let has_waited = more.iter().any(is_remote);
    let bytes: usize = reads.iter().map(|r| r.bytes).sum();
    read_again(context, &wanted[rest..], &limits, bytes, &mut more, turn).await;
    reads.extend(more.into_iter().map(|r| r.read));
    let mut pass = total(wanted, reads);
    pass.must_answer |= has_waited;
    pass
}

/// What the bucket did not use of its shares goes to those that got nothing, in the order of the request:
/// to the local partitions, which must not starve while the store is away (F-62); to the cold ones if
/// another one failed, behind which they might wait for ever; and who found nothing up to the end of the
/// bucket goes on here (F-66).
async fn read_again(
    context: &RequestContext,
    wanted: &[Wanted],
    limits: &Limits,
    bytes_before: usize,
    reads: &mut [DiskRead],
    mut turn: Turn,
) {
    while turn.has_asked {
        let at = |(at, read): (usize, &DiskRead)| {
            let from = match read.rest {
                Rest::Room(offset) => offset,
                Rest::Bucket(offset, _) if turn.has_failed => offset,
                _ => return None,
            };
            let mut again = wanted[at].clone();
            // The epochs were compared at the offset that was asked for.
            again.fetch.last_fetched_epoch = -1;
            again.fetch.fetch_offset = from;
            Some((at, again))
        };
        let (places, again): (Vec<_>, Vec<_>) = reads.iter().enumerate().filter_map(at).unzip();
        let Some(first) = places.first() else { return };
        let bytes_of = |reads: &[DiskRead]| reads.iter().map(|r| r.read.bytes).sum::<usize>();
        let budget = Budget {
            left: limits
                .max_bytes
                .saturating_sub(bytes_before + bytes_of(reads)),
            // F-4: whoever comes first in the request, not whoever was read first.
            is_first: bytes_before + bytes_of(&reads[..*first]) == 0,
        };
        if budget.left == 0 && !budget.is_first {
            return;
        }
        let limits = *limits;
        let job = move || (read_disk(&again, &limits, budget), again);
        // Errors: the pool is closed; what was read goes out.
        let Ok((mut found, again)) = context.broker.io.run(job).await else {
            return;
        };
        turn = read_remote(context, &again, &mut found, turn.wait).await;
        for (at, found) in places.into_iter().zip(found) {
            reads[at] = found;
        }
    }
}

fn total(wanted: &[Wanted], mut reads: Vec<PartitionRead>) -> Pass {
    for (w, read) in wanted.iter().zip(&mut reads) {
        read.topic = w.partition.as_ref().ok().map(|p| p.id.topic.clone());
        read.read_replica = w
            .read_replica
            .filter(|_| read.code == ErrorCode::None && read.diverging.is_none());
    }
    let bytes = reads.iter().map(|r| r.bytes).sum();
    let must_answer = reads
        .iter()
        .any(|r| r.code != ErrorCode::None || r.diverging.is_some() || r.read_replica.is_some());
    Pass {
        reads,
        bytes,
        must_answer,
        memory: None,
    }
}

pub(super) fn plan(wanted: &Wanted, limits: &Limits) -> Result<(Visible, ReadPlan), ErrorCode> {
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
        plan => plan.map_err(error_codes::for_partition),
    }
}

/// Answers that need neither disk nor bucket.
fn settled(plan: &Result<(Visible, ReadPlan), ErrorCode>) -> Option<PartitionRead> {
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

/// Reads what lies in memory; stops at the first partition that needs more.
fn read_memory(
    wanted: &[Wanted],
    limits: &Limits,
    mut budget: Budget,
) -> Result<Vec<PartitionRead>, Stopped> {
    let mut reads = Vec::with_capacity(wanted.len());
    for (at, w) in wanted.iter().enumerate() {
        let plan = plan(w, limits);
        if let Some(answer) = settled(&plan) {
            reads.push(answer);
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
            Some(Err(error)) => reads.push(PartitionRead::refused(error)),
            None => return Err((reads, at, budget)),
        }
    }
    Ok(reads)
}

fn read_disk(wanted: &[Wanted], limits: &Limits, mut budget: Budget) -> Vec<DiskRead> {
    let mut out = Vec::with_capacity(wanted.len());
    for w in wanted {
        let plan = plan(w, limits);
        if let Some(read) = settled(&plan) {
            out.push(DiskRead::done(read));
            continue;
        }
        let (Ok((visible, plan)), Ok(partition)) = (plan, &w.partition) else {
            let read = PartitionRead::error(ErrorCode::UnknownServerError);
            out.push(DiskRead::done(read));
            continue;
        };
        if plan == ReadPlan::Remote {
            let share = RemoteShare {
                max_bytes: budget.limit(w.fetch.max_bytes),
                min_one: budget.is_first,
            };
            budget.spend(share.max_bytes.max(usize::from(share.min_one)));
            out.push(DiskRead {
                read: PartitionRead::empty(visible),
                rest: Rest::Bucket(w.fetch.fetch_offset, share),
            });
            continue;
        }
        let limit = budget.limit(w.fetch.max_bytes);
        let offset = w.fetch.fetch_offset;
        let (min_one, may_hold) = (budget.is_first, limits.may_hold_batches);
        let read = match partition.read_local(offset, limit, visible.upper, min_one, may_hold) {
            Ok(read) => {
                budget.spend(read.size_in_bytes);
                PartitionRead::local(visible, read)
            }
            Err(error) => PartitionRead::refused(error),
        };
        let is_starved = read.code == ErrorCode::None && read.bytes == 0;
        let rest = if is_starved {
            Rest::Room(offset)
        } else {
            Rest::Nothing
        };
        out.push(DiskRead { read, rest });
    }
    out
}
