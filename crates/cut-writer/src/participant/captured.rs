//! Captures a partition's offsets at a cut, and runs the steps that `crates/cut/src/plan.rs` chooses.
//!
//! **Consistency**: only committed records are saved. Compaction stops at a captured partition's
//! last stable offset, so that it removes no record in favour of one that is not in the cut.

use std::ops::Range;
use std::sync::Arc;

use strandline_config::TopicConfig;
use strandline_cut::plan::{CutPlan, Facts, Refusal, Step};
use strandline_cut::{Content, Packer, Resume, Update};
use strandline_hosting::work::log_violation;
use strandline_hosting::{Host, LedPartition, StoreSpace};
use strandline_partition::work::Kind;
use strandline_types::Offset;

use crate::participant::error::SaveError;
use crate::participant::source;

/// A partition's offsets at a cut.
#[derive(Debug, Clone)]
pub(crate) struct Captured {
    /// The partition.
    pub(crate) partition: LedPartition,
    /// From the log start offset to the high watermark.
    pub(crate) offsets: Range<Offset>,
    /// The cut has decided all transactions below this offset.
    last_stable: Offset,
    /// Set if compaction may have erased values that a cut still has: the log's `cleanings`.
    pub(crate) erasure: Option<u32>,
    /// The time of the capture, in ms since the Unix epoch.
    taken_ms: i64,
    _compaction_limit: Option<Arc<Offset>>,
}

impl Captured {
    /// Returns `None` if the leader does not know its high watermark yet.
    pub(crate) fn take(partition: LedPartition, host: &Host) -> Option<Self> {
        let log = partition.log();
        let limit = partition
            .config()
            .cleanup_policy
            .compact
            .then(|| log.compaction().hold_at_last_stable());
        let is_current = partition.is_high_watermark_current();
        // Both are read before the high watermark, so that they cannot be newer than it.
        let start = log.start().stored_offset();
        let last_stable = log.last_stable_offset();
        is_current.then_some(Self {
            erasure: due_erasure(&partition, host),
            offsets: start..log.high_watermark().max(start),
            last_stable: last_stable.max(start),
            taken_ms: host.clock.now_ms(),
            _compaction_limit: limit,
            partition,
        })
    }

    /// Returns `true` if a producer has recently used a transaction in the partition.
    pub(crate) fn has_transactions(&self) -> bool {
        self.partition.log().producers().has_transactions()
    }

    /// Returns which records a cut should hold.
    pub(crate) fn content(&self, with_untiered: bool) -> Content {
        content(&self.partition, with_untiered)
    }

    /// Records that a cut with this partition was committed. A partition that the cut lacks gains
    /// nothing by waiting for cuts.
    pub(crate) fn note_cut(&self, is_saved: bool, host: &Host) {
        if let Some(cleanings) = self.erasure.filter(|_| is_saved) {
            let now_ms = host.clock.monotonic_ms();
            self.partition
                .with_saved(|saved| saved.erased = Some((cleanings, now_ms)));
        }
        if is_saved {
            self.note_records(host);
        }
        self.partition.set_cut(match is_saved {
            // A rebuild aborts the open transactions, so a table must not get their records yet.
            true => self.offsets.start..self.last_stable,
            false => Offset::MAX..Offset::MAX,
        });
    }

    fn note_records(&self, host: &Host) {
        let content = self.content(host.config.get().strandline.recovery_untiered_enable);
        let tiered_end = self.partition.tiered_end().max(self.offsets.start);
        self.partition.with_saved(|saved| {
            if content.has_records() {
                saved.end = self.offsets.end;
            }
            if saved.end.max(tiered_end) >= self.offsets.end {
                saved.complete_ms = Some(self.taken_ms);
            }
        });
    }

    /// Adds the records that the cut lacks to `packer`.
    pub(crate) async fn save(
        &self,
        resume: &Resume,
        packer: &mut Packer,
        host: &Host,
    ) -> Result<Update, SaveError> {
        let partition = &self.partition;
        let kind = Kind::Cut;
        if partition.with_jobs(kind, |jobs| jobs.is_halted(kind)) == Some(true) {
            return Err(
                Refusal::Skipped("its part of a cut would have broken an invariant").into(),
            );
        }
        let saved = self.run(resume, packer, host).await;
        if let Err(SaveError::Refused(Refusal::Violated(why))) = &saved {
            partition.with_jobs(kind, |jobs| jobs.halt(kind));
            log_violation(partition.id(), kind.name(), why);
        }
        saved
    }

    async fn run(
        &self,
        resume: &Resume,
        packer: &mut Packer,
        host: &Host,
    ) -> Result<Update, SaveError> {
        let partition = &self.partition;
        let chain = self.partition.chain();
        let facts = || self.facts(resume, host);
        let content = self.content(host.config.get().strandline.recovery_untiered_enable);
        let tiered_end = match CutPlan::known_tiered_end(
            content,
            self.offsets.end,
            resume,
            chain.get().is_some(),
        ) {
            Some(known) => known,
            None => chain.open().await.map(|_| partition.tiered_end())?,
        };
        let mut plan = CutPlan::new(content, self.offsets.clone(), tiered_end, resume, &facts())?;
        loop {
            let read = match plan.next(&facts())? {
                Step::Done(update) => {
                    let kept_end = update.is_continued.then_some(resume.offsets.end);
                    partition.with_saved(|saved| saved.end = kept_end.unwrap_or(0));
                    return Ok(update);
                }
                Step::Probe(range) => {
                    source::read(partition, range, &host.io).await?;
                    continue;
                }
                Step::Read(range) => source::read(partition, range, &host.io).await,
            };
            match read.and_then(|read| Ok(plan.read(&read.1, read.2, &facts()).map(|()| read)?)) {
                Ok((batches, offsets, _)) => plan.push(packer.add(batches, offsets).await?),
                Err(error @ (SaveError::Log(_) | SaveError::Refused(_)))
                    if plan.give_up(&facts()) =>
                {
                    tracing::debug!(partition = %partition.id(), %error, "the cut cannot read all records of this partition");
                }
                Err(error) => return Err(error),
            }
        }
    }

    pub(super) fn facts(&self, resume: &Resume, host: &Host) -> Facts {
        let partition = &self.partition;
        let log = self.partition.log();
        let config = self.partition.config();
        Facts {
            // The tiered end and the log start explain a start on the disk only if they are read after it.
            local_start: log.local_log_start_offset(),
            log_start: log.start().stored_offset(),
            active_base: log.segments().active_base_offset(),
            tiered_end: partition.tiered_end(),
            resumed_epoch: log
                .epochs()
                .epoch_for_offset(resume.offsets.end.saturating_sub(1)),
            damaged_at: partition.with_saved(|saved| saved.damaged_at).flatten(),
            log_bytes: log.segments().size_in_bytes(),
            backlog_bytes: partition
                .untiered_bytes()
                .saturating_sub(log.config().segment_bytes),
            waited_ms: host.clock.now_ms().saturating_sub(resume.since_ms),
            cut_timeout_ms: host.config.get().cut_timeout_ms(),
            delete_retention_ms: config.delete_retention_ms,
            has_deadline: has_deadline(&config),
            has_erasure: self.erasure.is_some(),
            has_ended_tiering: partition.has_ended_tiering(),
            is_store_short: partition.store_space() != StoreSpace::Enough,
            // This comes last, so that all other facts are from the term.
            is_deposed: partition.current_epoch().is_none(),
        }
    }
}

/// Returns which records of the partition a cut should hold.
pub(crate) fn content(partition: &LedPartition, with_untiered: bool) -> Content {
    let config = partition.config();
    if partition.is_compacted_locally() {
        Content::Compacted
    } else if !config.remote_storage_enable {
        Content::Nothing
    } else if with_untiered && partition.chain().exists() && !config.remote_log_copy_disable {
        Content::Untiered
    } else {
        Content::OnlyTiered
    }
}

/// Returns `true` if the topic limits how long an erased value may stay.
fn has_deadline(config: &TopicConfig) -> bool {
    config.cleanup_policy.compact && config.max_compaction_lag_ms < i64::MAX
}

/// Returns the log's `cleanings` if it must be saved again now.
fn due_erasure(partition: &LedPartition, host: &Host) -> Option<u32> {
    let config = partition.config();
    let now_ms = host.clock.monotonic_ms();
    let applies = has_deadline(&config) && partition.is_compacted_locally();
    let cleanings = applies.then(|| partition.log().compaction().cleanings())??;
    let is_due = partition
        .with_saved(|saved| saved.must_erase(cleanings, config.max_compaction_lag_ms, now_ms))?;
    is_due.then_some(cleanings)
}
