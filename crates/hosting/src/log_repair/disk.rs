//! Repairs the corrupt ranges of an open log. Rules: H-14.
//!
//! **Consistency**: a copy counts only if its batches have the leader epochs of this log's history,
//! so it has the same records. Two repairs of one corrupt range therefore write the same bytes.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_cut::NewestCut;
use strandline_env::Pool;
use strandline_log::{CorruptRange, Fit, Log, LogError, Patch, Refill};
use strandline_partition::repair::{Evidence, Remedy};
use strandline_tiering::AcceptedLoss;
use strandline_types::Offset;

use crate::log_repair::in_bucket::{self, Refilled};
use crate::partition::Partition;
use crate::peers::{Answer, NoAnswer, Question};
use crate::replication::damage;
use crate::tier_state::{demand, local_retention};

/// A repair of the epoch history changes what counts as a corrupt range, and a search returns a limited number.
const MAX_PASSES: usize = 8;

/// Repairs the segments with some of `offsets`. Returns the corrupt ranges that remain, each with `true` if
/// every copy is known to be bad.
pub(crate) async fn repair(
    partition: &Partition,
    io: &Pool,
    offsets: Range<Offset>,
) -> Result<Vec<(CorruptRange, bool)>, LogError> {
    let mut search = Search {
        partition,
        io,
        cut: partition.chain().tier().map(|tier| NewestCut::new(tier)),
    };
    let mut left = Vec::new();
    for _ in 0..MAX_PASSES {
        let within = offsets.clone();
        let corrupt_ranges = search
            .on_log(move |log| log.checker().find_corruption(within))
            .await?;
        let found = corrupt_ranges.len();
        left.clear();
        let mut refills = Vec::new();
        for corrupt in corrupt_ranges {
            match search.repair(&corrupt).await? {
                Step::Repaired => {}
                Step::HistoryChanged => break,
                Step::Left { is_lost } => left.push((corrupt, is_lost)),
                Step::Refill(refill) => {
                    refills.push(*refill);
                    left.push((corrupt, false));
                }
            }
        }
        if !refills.is_empty() {
            for corrupt in search
                .on_log(move |log| strandline_log::splice(log, &refills))
                .await?
            {
                search.note_repair(&corrupt, "the newest cut");
                left.retain(|other| other.0.damage != corrupt.damage);
            }
        }
        if left.len() == found {
            break;
        }
    }
    left.retain(|entry| entry.0.damage.to > partition.log.log_start_offset());
    note_remaining(partition, &offsets, &left);
    Ok(left)
}

/// Updates the findings, and logs each corrupt range once.
fn note_remaining(partition: &Partition, searched: &Range<Offset>, left: &[(CorruptRange, bool)]) {
    let known = partition
        .broker_context
        .suspected_damage
        .with(partition.identity(), |damage| {
            let known = damage.corrupt_ranges.clone();
            damage
                .corrupt_ranges
                .retain(|range| range.end < searched.start || range.start >= searched.end);
            let new: Vec<_> = left
                .iter()
                .map(|entry| entry.0.offsets())
                .filter(|new| !damage.corrupt_ranges.contains(new))
                .collect();
            damage.corrupt_ranges.extend(new);
            known
        });
    for (corrupt, is_lost) in left
        .iter()
        .filter(|entry| !known.contains(&entry.0.offsets()))
    {
        let offsets = corrupt.offsets();
        let path = corrupt.path.display();
        let reason = &corrupt.damage.reason;
        let next = match is_lost {
            true => "no other replica and no object has them intact",
            false => "the repair waits for another replica or for the bucket",
        };
        tracing::error!(partition = %partition.id, ?offsets, %path, reason, "records are damaged on this disk, and cannot be read here: {next}");
    }
}

/// Repairs a corrupt range that has no copy from what else the log knows. Blocks.
fn last_resort(log: &Log, corrupt: &CorruptRange) -> Option<(Patch, &'static str)> {
    if let Some(patch) = corrupt.likely_copy() {
        return Some((patch, "its neighbours"));
    }
    let marker = corrupt.marker_for(log.aborts().aborts_in(corrupt).ok()?.first()?)?;
    Some((marker, "the index of aborted transactions"))
}

enum Step {
    Repaired,
    HistoryChanged,
    Left {
        is_lost: bool,
    },
    /// The segment must be rewritten.
    Refill(Box<Refill>),
}

struct Search<'a> {
    partition: &'a Partition,
    io: &'a Pool,
    cut: Option<NewestCut>,
}

impl Search<'_> {
    async fn on_log<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Log) -> Result<T, LogError> + Send + 'static,
    ) -> Result<T, LogError> {
        let log = Arc::clone(&self.partition.log);
        self.io
            .run(move || work(&log))
            .await
            .unwrap_or(Err(LogError::Closed))
    }

    async fn repair(&mut self, corrupt: &CorruptRange) -> Result<Step, LogError> {
        let own = corrupt.clone();
        let own = self.on_log(move |_| Ok(own.own_copy())).await?;
        if !corrupt.is_about_epoch()
            && let Some(patch) = own
        {
            return self.patch(corrupt, patch, "its neighbours").await;
        }
        if own.is_none() && corrupt.damage.to <= self.partition.log.log_start_offset() {
            return Ok(Step::Left { is_lost: true });
        }
        let mut evidence = Evidence::default();
        match self.find_copy(corrupt, &mut evidence).await {
            Some((Fit::Exact(patch), source)) => return self.patch(corrupt, patch, source).await,
            copy if corrupt.is_about_epoch()
                && self.rebuild_epochs(corrupt, copy.is_some()).await? =>
            {
                return Ok(Step::HistoryChanged);
            }
            _ => {}
        }
        if let Some(patch) = own {
            return self.patch(corrupt, patch, "the epoch history").await;
        }
        match self.refill(corrupt).await? {
            Refilled::Ready(refill) => return Ok(Step::Refill(refill)),
            Refilled::NotYet => evidence.is_incomplete = true,
            Refilled::Impossible => {}
        }
        if evidence.remedy() == Remedy::Lost {
            let damaged = corrupt.clone();
            if let Some((patch, source)) = self
                .on_log(move |log| Ok(last_resort(log, &damaged)))
                .await?
            {
                return self.patch(corrupt, patch, source).await;
            }
        }
        // No copy fits the bytes that a concurrent repair has patched since the search.
        if !self.is_still_corrupt(corrupt).await? {
            return Ok(Step::Repaired);
        }
        Ok(self.without_patch(corrupt, evidence).await)
    }

    async fn is_still_corrupt(&self, corrupt: &CorruptRange) -> Result<bool, LogError> {
        let offsets = corrupt.offsets();
        // Damage between two batches has no offsets.
        let around = offsets.start - 1..offsets.end + 1;
        let found = self
            .on_log(move |log| log.checker().find_corruption(around))
            .await?;
        Ok(found.iter().any(|other| other.damage == corrupt.damage))
    }

    async fn refill(&self, corrupt: &CorruptRange) -> Result<Refilled, LogError> {
        let own = corrupt.clone();
        let refill = self.on_log(move |log| strandline_log::refill_for(log, &own));
        let Some((refill, cut)) = refill.await?.zip(self.cut.as_ref()) else {
            return Ok(Refilled::Impossible);
        };
        let key = self.partition.identity();
        Ok(in_bucket::refill(cut, key, refill, corrupt.offsets(), self.io).await)
    }

    async fn patch(
        &self,
        corrupt: &CorruptRange,
        patch: Patch,
        source: &'static str,
    ) -> Result<Step, LogError> {
        let own = corrupt.clone();
        self.on_log(move |log| log.checker().patch(&own, &patch))
            .await?;
        self.note_repair(corrupt, source);
        Ok(Step::Repaired)
    }

    fn note_repair(&self, corrupt: &CorruptRange, source: &'static str) {
        let partition = self.partition;
        partition
            .broker_context
            .suspected_damage
            .repaired_on_disk
            .fetch_add(1, Ordering::Relaxed);
        let offsets = corrupt.offsets();
        let path = corrupt.path.display();
        let reason = &corrupt.damage.reason;
        tracing::warn!(partition = %partition.id, ?offsets, %path, reason, source, "repaired records that were damaged on this disk");
        partition.watchers.wake();
    }

    async fn rebuild_epochs(
        &self,
        corrupt: &CorruptRange,
        is_confirmed: bool,
    ) -> Result<bool, LogError> {
        let partition = self.partition;
        let at = corrupt.damage.from;
        let is_changed = match self
            .on_log(move |log| log.checker().rebuild_epochs(at, is_confirmed))
            .await
        {
            // Another corrupt range must go first.
            Err(LogError::Corrupt { .. }) => false,
            rebuilt => rebuilt?,
        };
        if is_changed {
            partition
                .broker_context
                .suspected_damage
                .repaired_on_disk
                .fetch_add(1, Ordering::Relaxed);
            tracing::warn!(partition = %partition.id, "repaired a damaged leader-epoch-checkpoint from the batches");
        }
        Ok(is_changed)
    }

    /// Returns the first copy that has the corrupt range's bytes, and where it is.
    async fn find_copy(
        &self,
        corrupt: &CorruptRange,
        evidence: &mut Evidence,
    ) -> Option<(Fit, &'static str)> {
        let partition = self.partition;
        let io = self.io;
        let key = self.partition.identity();
        let members = partition.members();
        let peer_brokers = partition.broker_context.health.peer_brokers.get();
        for id in members.replicas.iter().filter(|id| **id != members.me) {
            let question = Question::Batches {
                partition: key,
                offsets: corrupt.offsets(),
            };
            let answer = match peer_brokers.filter(|_| partition.broker_context.is_alive(*id)) {
                Some(peer_brokers) => peer_brokers.ask(*id, question).await,
                None => Err(NoAnswer),
            };
            let fit = match answer {
                Ok(Answer::Batches(copy)) => {
                    in_bucket::fit(io, corrupt, copy.and_then(in_bucket::parse)).await
                }
                Ok(_) | Err(NoAnswer) => {
                    evidence.is_incomplete = true;
                    None
                }
            };
            match fit {
                Some(fit @ (Fit::Exact(_) | Fit::Same)) => return Some((fit, "another replica")),
                Some(Fit::Rewritten) => evidence.is_on_replica |= members.in_sync.contains(id),
                _ => {}
            }
        }
        let in_cut = in_bucket::of_cut(self.cut.as_ref()?, key, corrupt).await;
        evidence.is_incomplete |= in_cut.is_err();
        if let Some(fit @ (Fit::Exact(_) | Fit::Same)) =
            in_bucket::fit(io, corrupt, in_cut.ok().flatten()).await
        {
            return Some((fit, "the newest cut"));
        }
        let chain = partition.chain();
        let in_chain = async {
            let remote = chain.open().await?;
            if partition.term_epoch().is_none() {
                remote.chain().refresh().await?;
            }
            in_bucket::of_chain(&remote, corrupt).await
        };
        let in_chain = in_chain.await;
        evidence.is_incomplete |= in_chain.is_err();
        if let Some(tier) = chain.tier() {
            // A stale copy of the bucket does not show what the real one has.
            evidence.is_incomplete |= !matches!(AcceptedLoss(tier).is_withheld().await, Ok(false));
        }
        match in_bucket::fit(io, corrupt, in_chain.ok().flatten()).await? {
            fit @ (Fit::Exact(_) | Fit::Same) => return Some((fit, "the chain")),
            Fit::Rewritten => {
                evidence.is_in_chain =
                    partition.replica().last_known_tiered_end() >= corrupt.damage.to
            }
            Fit::Foreign => {}
        }
        None
    }

    /// Gives up the local copy in favour of one that has the records in other bytes.
    async fn without_patch(&self, corrupt: &CorruptRange, mut evidence: Evidence) -> Step {
        let partition = self.partition;
        let to = corrupt.damage.to;
        // Another replica can lead without records that are not committed.
        evidence.is_on_replica |= corrupt.damage.from >= partition.log.high_watermark()
            && !partition.others_in_sync().is_empty();
        let remedy = evidence.remedy();
        match remedy {
            Remedy::UseChain => {
                let segments = partition.log.segments().statuses();
                let end = segments
                    .iter()
                    .map(|segment| segment.next_offset)
                    .find(|end| *end >= to)
                    .unwrap_or(to);
                demand::free_below(partition, end);
                if partition.replica().last_known_tiered_end() >= end && self.drop_below(end).await
                {
                    let offsets = corrupt.offsets();
                    tracing::warn!(partition = %partition.id, ?offsets, "records were damaged on this disk: the bucket serves them from now on");
                    return Step::Repaired;
                }
            }
            Remedy::CopyReplica => damage::give_up_log(partition),
            Remedy::Wait | Remedy::Lost => {}
        }
        Step::Left {
            is_lost: remedy == Remedy::Lost,
        }
    }

    async fn drop_below(&self, end: Offset) -> bool {
        let end = local_retention::unpinned(self.partition, end);
        let now_ms = self.partition.clock.now_ms();
        let dropped = self.on_log(move |log| {
            log.appender().roll_below(end, now_ms)?;
            log.retention().delete_local_below(end, now_ms)
        });
        dropped
            .await
            .is_ok_and(|outcome| outcome.deleted_segments > 0)
    }
}
