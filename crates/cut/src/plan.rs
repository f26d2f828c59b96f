//! Decides which records of one partition a cut uploads, without any I/O. Rules: H-1, H-4.
//!
//! | the cut's pieces are | if | see |
//! |---|---|---|
//! | continued | the log still has their last record, and a compacted log cannot have lost a later tombstone | `continues` |
//! | joined | the cut coordinator asks for that, and the disk has the same records | `may_join` |
//! | replaced | neither applies | |
//!
//! The leader repeats [`CutPlan::next`] with fresh [`Facts`], and runs each step.

use std::ops::Range;

use strandline_types::{LeaderEpoch, Offset};

use crate::cut::{Content, CutLog, Piece};
use crate::invariants::{self, Violation};
use crate::join::Join;
use crate::update::{Resume, Update};

/// A compacted log is saved again once its pieces exceed twice its size by this much.
const SLACK_BYTES: u64 = 1 << 20;
/// After an outage, a partition uploads its backlog once, to its chain, if it exceeds a segment by this much.
const BACKLOG_BYTES: u64 = 64 << 20;

/// A snapshot of the partition on its leader.
#[derive(Debug, Clone, Copy, Default)]
pub struct Facts {
    /// Whether the term of the capture has ended. A follower may have truncated the log.
    pub is_deposed: bool,
    /// The first offset across both tiers.
    pub log_start: Offset,
    /// The first offset on the disk.
    pub local_start: Offset,
    /// The first offset of the active segment.
    pub active_base: Offset,
    /// The offset after the tiered records, as far as the leader knows.
    pub tiered_end: Offset,
    /// The log's leader epoch at the last offset of [`Resume::offsets`].
    pub resumed_epoch: Option<LeaderEpoch>,
    /// The offset from which a read has last found a damaged batch.
    pub damaged_at: Option<Offset>,
    /// The size of the log on the disk.
    pub log_bytes: u64,
    /// By how much its un-tiered records exceed one segment.
    pub backlog_bytes: u64,
    /// The time since [`Resume::since_ms`].
    pub waited_ms: i64,
    /// A cut that takes longer is late.
    pub cut_timeout_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// Whether the topic limits how long an erased value may stay.
    pub has_deadline: bool,
    /// Whether compaction may have erased values that must leave the cuts now.
    pub has_erasure: bool,
    /// Whether the topic's own settings turn tiering off.
    pub has_ended_tiering: bool,
    /// Whether the bucket is a directory on a disk that is nearly full.
    pub is_store_short: bool,
}

/// What the leader does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Read the first batches of these offsets, and call [`CutPlan::read`] or [`CutPlan::give_up`].
    Read(Range<Offset>),
    /// Check that the first batches of these offsets are readable. Otherwise the partition fails.
    Probe(Range<Offset>),
    /// Send this to the cut coordinator.
    Done(Update),
}

/// Why the cut keeps an older state of the partition.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The next cut tries again.
    #[error("{0}")]
    Skipped(&'static str),
    /// The update would break an invariant.
    #[error(transparent)]
    Violated(#[from] Violation),
}

impl Refusal {
    /// Retention or DeleteRecords has overtaken the cut.
    pub const DELETED: Self = Self::Skipped("its records were deleted during the cut");
}

/// The steps that save one partition in one cut.
#[derive(Debug, Clone)]
pub struct CutPlan {
    resume: Resume,
    /// The state at the capture, without pieces.
    captured: CutLog,
    is_continued: bool,
    stage: Stage,
    /// The new state, with the new pieces.
    log: CutLog,
    /// The next offset to read.
    at: Offset,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Joining(Join),
    Probing(Offset),
    Adding,
    Ended,
}

impl CutPlan {
    /// Returns the tiered end for [`CutPlan::new`], unless the leader must take it from a manifest.
    pub fn known_tiered_end(
        content: Content,
        end: Offset,
        resume: &Resume,
        has_manifest: bool,
    ) -> Option<Offset> {
        if !content.is_tiered() || end == 0 {
            return Some(0);
        }
        let is_unchanged = (content, end) == (resume.content, resume.end_offset);
        (is_unchanged && !has_manifest).then_some(resume.tiered_end)
    }

    /// Begins to save the committed `offsets`. `resume` describes what the last cut has.
    pub fn new(
        content: Content,
        offsets: Range<Offset>,
        tiered_end: Offset,
        resume: &Resume,
        facts: &Facts,
    ) -> Result<Self, Refusal> {
        let captured = CutLog {
            content,
            log_start_offset: offsets.start,
            tiered_end,
            end_offset: offsets.end,
            last_epoch: resume.last_epoch,
            ..CutLog::default()
        };
        let mut plan = Self {
            is_continued: continues(&captured, resume, facts),
            resume: resume.clone(),
            log: captured.clone(),
            captured,
            stage: Stage::Ended,
            at: 0,
        };
        if !content.has_records() {
            return Ok(plan);
        }
        plan.begin_adding(facts);
        if plan.at < offsets.end {
            facts.check_room(content)?;
        }
        let join = resume
            .join
            .filter(|join| plan.is_continued && may_join(*join, &plan.log, facts));
        if let Some(join) = join {
            plan.stage = Stage::Joining(join);
            plan.at = join.from.max(plan.log.first_needed());
        }
        Ok(plan)
    }

    /// Returns the next step.
    pub fn next(&mut self, facts: &Facts) -> Result<Step, Refusal> {
        let end = self.log.end_offset;
        match self.stage {
            Stage::Probing(from) => {
                self.stage = Stage::Adding;
                Ok(Step::Probe(from..end))
            }
            Stage::Joining(_) | Stage::Adding if self.at < end => {
                if self.log.content != Content::Untiered || facts.tiered_end <= self.at {
                    return Ok(Step::Read(self.at..end));
                }
                // Tiering has overtaken the cut.
                self.log.tiered_end = facts.tiered_end;
                self.at = facts.tiered_end;
                self.next(facts)
            }
            Stage::Joining(join) => {
                if may_join(join, &self.log, facts)
                    && join.is_covered_by(&self.log, self.resume.offsets.end)
                {
                    return self.finish(Some(join.from), facts);
                }
                self.begin_adding(facts);
                self.next(facts)
            }
            Stage::Adding | Stage::Ended => self.finish(None, facts),
        }
    }

    /// Takes the offsets of the batches that were read, and their last epoch. Unless this fails, call
    /// [`CutPlan::push`] with their piece.
    pub fn read(
        &mut self,
        offsets: &Range<Offset>,
        epoch: LeaderEpoch,
        facts: &Facts,
    ) -> Result<(), Refusal> {
        if offsets.start > self.at {
            // The local log has lost these records. That is harmless only if they are tiered.
            if facts.tiered_end >= offsets.start {
                self.log.tiered_end = facts.tiered_end;
            } else if facts.log_start > self.at {
                return Err(Refusal::DELETED);
            }
        }
        self.at = offsets.end;
        self.log.last_epoch = epoch;
        Ok(())
    }

    /// Adds the piece with the batches that were read last.
    pub fn push(&mut self, piece: Piece) {
        self.log.push(piece);
    }

    /// Handles a failed read. Returns `false` if the partition fails too.
    pub fn give_up(&mut self, facts: &Facts) -> bool {
        if matches!(self.stage, Stage::Joining(_)) {
            self.begin_adding(facts);
            return true;
        }
        self.stage = Stage::Ended;
        self.log.stale_since_ms = Some(self.resume.since_ms);
        self.keeps_progress()
    }

    /// A part of the records is better than none, unless it would replace more than it holds.
    fn keeps_progress(&self) -> bool {
        self.is_continued || self.resume.offsets.is_empty()
    }

    /// Starts over with the records that the old pieces lack.
    fn begin_adding(&mut self, facts: &Facts) {
        self.log = self.captured.clone();
        let kept_end = if self.is_continued {
            self.resume.offsets.end
        } else {
            0
        };
        self.at = self.log.first_needed().max(kept_end);
        // Otherwise each cut would upload the records before the damage, and discard them.
        let is_in_the_way =
            |at: &Offset| !self.keeps_progress() && (self.at..self.log.end_offset).contains(at);
        self.stage = facts
            .damaged_at
            .filter(is_in_the_way)
            .map_or(Stage::Adding, Stage::Probing);
    }

    fn finish(&mut self, joined_from: Option<Offset>, facts: &Facts) -> Result<Step, Refusal> {
        if facts.is_deposed {
            return Err(Refusal::Skipped("the leader has changed"));
        }
        let update = Update {
            is_continued: self.is_continued,
            goes_back: goes_back(&self.captured, &self.resume, facts),
            must_erase: facts.has_deadline,
            joined_from,
            log: std::mem::take(&mut self.log),
        };
        invariants::check_update(&self.resume, &update, facts.local_start)?;
        Ok(Step::Done(update))
    }
}

impl Facts {
    /// Fails if the partition's new records should not go into a cut now.
    pub fn check_room(&self, content: Content) -> Result<(), Refusal> {
        if self.is_store_short {
            return Err(Refusal::Skipped(
                "the bucket is on a disk that is nearly full",
            ));
        }
        let is_late = self.waited_ms > self.cut_timeout_ms;
        if content == Content::Untiered && is_late && self.backlog_bytes > BACKLOG_BYTES {
            return Err(Refusal::Skipped("its backlog is tiered first"));
        }
        Ok(())
    }
}

/// Returns `true` if the last cut's pieces are the beginning of what it needs now.
fn continues(next: &CutLog, resume: &Resume, facts: &Facts) -> bool {
    let saved = &resume.offsets;
    // After an unclean election, the same offsets can have other records.
    let is_same_log =
        saved.end <= next.end_offset && facts.resumed_epoch == Some(resume.last_epoch);
    if !next.content.has_records() {
        // H-1: unless the topic says so, records that have reached the bucket stay there.
        return is_same_log && !facts.has_ended_tiering;
    }
    let has_start = saved.start <= next.first_needed().max(facts.local_start);
    if saved.is_empty() || next.content != resume.content || !is_same_log || !has_start {
        return false;
    }
    // Compaction may have removed a tombstone that was never saved.
    let may_lack_tombstone =
        saved.end < facts.active_base && facts.waited_ms >= facts.delete_retention_ms;
    next.content != Content::Compacted
        || !may_lack_tombstone
            && !facts.has_erasure
            && resume.bytes <= 2 * facts.log_bytes + SLACK_BYTES
}

/// Returns `true` if the log has the same records as the pieces that `join` replaces.
fn may_join(join: Join, next: &CutLog, facts: &Facts) -> bool {
    let is_same = match next.content {
        // An erasure would not find the objects of the replaced pieces.
        Content::Compacted => join.from >= facts.active_base && !facts.has_deadline,
        _ => join.from.max(next.first_needed()) >= facts.local_start,
    };
    is_same && !facts.is_store_short
}

/// Returns `true` if the log has lost records that the last cut has (H-4).
fn goes_back(next: &CutLog, resume: &Resume, facts: &Facts) -> bool {
    let saved = &resume.offsets;
    saved.end > next.log_start_offset.max(saved.start)
        && (saved.end > next.end_offset
            || facts
                .resumed_epoch
                .is_some_and(|epoch| epoch != resume.last_epoch))
}

#[cfg(test)]
mod tests;
