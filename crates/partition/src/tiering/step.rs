//! The steps of tiering, and the turn in which a leader takes them.

use std::ops::Range;

use strandline_types::Offset;

/// One piece of tiering work. `plan.rs` says when each is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Move the log start to the local log start, and delete all tiered records.
    Purge,
    /// Load the newest manifest.
    Open,
    /// Fail if the chain is deleted, or has another log's records.
    Verify,
    /// Find this offset, the tiered end, in the log's files.
    Locate(Offset),
    /// Raise the log start to this offset, and persist it.
    AdoptLogStart(Offset),
    /// Look for the offsets that are in neither tier, and fail if lost manifests may have them.
    FindMissing,
    /// Write a manifest with this leader's epoch.
    TakeOver,
    /// Apply retention to the bucket.
    Expire(Expiry),
    /// Delete the expired objects whose grace period is over. The next upload's manifest forgets them.
    DeleteExpired,
    /// Seal the active segment if it has records below this offset.
    Roll(Offset),
    /// Record the offsets that are in neither tier as a gap.
    RecordGap,
    /// Send the start of the next upload's range, without waiting for the store.
    SendAhead {
        /// The first offset.
        from: Offset,
        /// No record at or above this offset may be sent.
        limit: Offset,
        /// The step is not due again until later records are stable.
        stable_end: Offset,
    },
    /// Upload one range.
    Upload(Upload),
    /// Do nothing, although an upload is due.
    Postpone(Obstacle),
    /// Merge small objects.
    Merge,
    /// Start listing the partition's objects, without waiting for the result.
    ListObjects,
    /// Delete the listed objects that the manifest does not reference.
    Sweep,
    /// Move old objects to the topic's storage class.
    ChangeClass,
    /// Verify the chain again, and apply local retention to the sealed segments below this offset.
    DeleteLocal(Offset),
}

/// An upload from an offset to the end of a segment, or to a limit. `sealed.rs` chooses the segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Upload {
    /// The first offset.
    pub from: Offset,
    /// No record at or above this offset may be uploaded.
    pub limit: Offset,
    /// Whether the first record cannot wait, so that a part of a segment is enough.
    pub is_late: bool,
    /// Whether only a grant of the broker's budget makes it due.
    pub is_granted: bool,
    /// If set, the same manifest expires the segments that are older, in ms.
    pub retention_ms: Option<i64>,
}

/// Why a due upload must wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// The bucket has no space.
    StoreFull,
    /// The broker has reached its upload rate.
    RateLimit,
    /// The first record is not committed, or its transaction is open.
    NotStable,
    /// The newest cut lacks the records, or needs deleted ones.
    NextCut,
}

/// The limits of a retention run in the bucket. -1 means none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expiry {
    /// Segments below this offset expire.
    pub log_start: Offset,
    /// Older segments expire.
    pub retention_ms: i64,
    /// The oldest segments expire while both tiers together are larger.
    pub retention_bytes: i64,
    /// The local log's part of that size.
    pub untiered_bytes: u64,
    /// Whether expired objects are deleted although readers may still use them.
    pub without_grace: bool,
}

/// One pass over the steps, in which each runs at most once. A backlog or a failing step therefore
/// cannot block other partitions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Turn {
    /// Whether the broker has reached its upload rate.
    pub is_over_rate: bool,
    /// Whether this turn has uploaded a range.
    pub has_uploaded: bool,
    /// Whether a step of retention in the bucket has failed in this turn.
    pub has_expiry_failed: bool,
    /// The number of rules that the turn has passed.
    pub(crate) passed: usize,
}

impl Upload {
    /// Returns an upload that takes any part of these offsets at once.
    pub fn of_all(offsets: Range<Offset>) -> Self {
        Self {
            from: offsets.start,
            limit: offsets.end,
            is_late: true,
            is_granted: false,
            retention_ms: None,
        }
    }

    /// Returns `true` if the range that the log has found should be uploaded. If its first records
    /// were deleted in the meantime, the next turn must handle that first.
    pub fn accepts(&self, base_offset: Offset, ends_segment: bool) -> bool {
        base_offset <= self.from && (ends_segment || self.is_late)
    }
}
