//! What a leader remembers about its tiering work. Each term starts with the defaults.

use std::ops::Range;

use strandline_types::Offset;

use crate::periodic::Periodic;
use crate::tiering::budget::Grants;

/// Maximum delay before failed retention in the bucket is retried.
const MAX_EXPIRY_WAIT_MS: i64 = 30_000;

/// The state of one term's tiering work.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// Where the tiered records end in the local log.
    pub tiered_to: Option<Position>,
    /// The stable offsets in the newest cut.
    pub in_cut: Range<Offset>,
    /// A disk or a cut waits for the upload of the records below this offset.
    pub demanded_end: Offset,
    /// The `stable_end` of the last step that sent records ahead.
    pub ahead_end: Offset,
    /// The expired objects that were due by this time are deleted.
    pub deleted_by_ms: i64,
    /// The schedule of sweeps.
    pub sweeps: Periodic,
    /// How far the current sweep is.
    pub sweep_stage: SweepStage,
    /// The schedule of changes of the storage class.
    pub class_changes: Periodic,
    /// Offset after the records that lost manifests referenced, or 0.
    pub unaccounted_end: Offset,
    /// Whether this leader has deleted the tiered data, and has not tiered anything since.
    pub is_purged: bool,
    /// Whether the topic's tiering has ended, and no in-sync replica needs the bucket's copy (H-7).
    pub may_purge: bool,
    /// Whether the local log lacks the tiered records. If so, local segments must be neither
    /// deleted nor uploaded.
    pub is_other_log: bool,
    /// Whether another cluster writes to the chain.
    pub is_contested: bool,
    /// Whether the chain is known to have files of a table. They need retention even if it is disabled.
    pub has_table_files: bool,
    /// Whether this leader has found that no other replica has the records of a gap.
    pub has_recorded_gap: bool,
    /// The use of the broker's budget for the work that only `segment.ms` asks for.
    pub grants: Grants,
    /// When the log start was last above the tiered records.
    pub(crate) deleted_untiered_ms: Option<i64>,
    pub(crate) next_expiry_ms: i64,
    pub(crate) has_expiry_failed: bool,
    waiting: Waiting,
}

/// How far a sweep is. Its listing can take minutes, so it runs beside the turns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum SweepStage {
    /// No sweep is in progress.
    #[default]
    Idle,
    /// The listing is queued or in progress.
    Listing,
    /// The listing has ended, and the next turn finishes the sweep.
    Listed,
}

/// The position of an offset in the log's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// The offset.
    pub offset: Offset,
    /// First offset of its segment.
    pub segment_base: Offset,
    /// Size of the segment's earlier records.
    pub bytes: u64,
}

/// Since when the oldest un-tiered record waits for its upload.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Waiting {
    #[default]
    Unknown,
    NoRecord,
    Since(i64),
}

impl Progress {
    /// Notes whether records wait for their upload. `first_append_ms` is the time of the first
    /// append to the oldest one's segment, which is the best estimate at the start of a term.
    pub fn observe(&mut self, first_append_ms: Option<i64>, now_ms: i64) {
        self.waiting = match (first_append_ms, self.waiting) {
            (None, _) => Waiting::NoRecord,
            (Some(at), Waiting::Unknown) => Waiting::Since(at),
            (Some(_), Waiting::NoRecord) => Waiting::Since(now_ms),
            (Some(_), since) => since,
        };
    }

    /// Returns when the oldest un-tiered record started to wait, as of the last observation.
    pub fn waiting_since_ms(&self) -> Option<i64> {
        match self.waiting {
            Waiting::Since(at) => Some(at),
            Waiting::Unknown | Waiting::NoRecord => None,
        }
    }

    /// Records an upload. If it may have left records, as at a segment boundary, the next wait counts from the first
    /// append to their segment. Otherwise the upload covered all available records, so the wait
    /// counts from when the broker sees the next one.
    pub fn uploaded(&mut self, may_leave_records: bool) {
        self.waiting = if may_leave_records {
            Waiting::Unknown
        } else {
            Waiting::NoRecord
        };
    }

    /// Records that retention has run in the bucket.
    pub fn expired(&mut self, has_more: bool, interval_ms: i64, now_ms: i64) {
        self.has_expiry_failed = false;
        self.next_expiry_ms = now_ms.saturating_add(if has_more { 0 } else { interval_ms });
    }

    /// Records that retention has failed in the bucket.
    pub fn expiry_failed(&mut self, interval_ms: i64, now_ms: i64) {
        self.has_expiry_failed = true;
        self.next_expiry_ms = now_ms.saturating_add(interval_ms.min(MAX_EXPIRY_WAIT_MS));
    }

    /// Returns the chain's end, or 0 if the chain has another log's records.
    pub fn own_end(&self, chain_end: Offset) -> Offset {
        if self.is_other_log { 0 } else { chain_end }
    }
}
