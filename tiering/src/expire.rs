//! Decides which segments retention removes from the cold tier, without any I/O. Size limits cover
//! both tiers. Rules: S-21, S-22, H-16.

use strandline_types::{ArrivalGrace, Offset};
use uuid::Uuid;

use crate::manifest::{Manifest, SealedPointer, SegmentEntry, Summary};

/// The parameters of a retention run.
#[derive(Debug, Clone, Copy)]
pub struct ExpireRequest {
    /// The partition's log start offset; DeleteRecords moves it.
    pub log_start_offset: Offset,
    /// `retention.ms`, -1 for none.
    pub retention_ms: i64,
    /// How long `retention_ms` spares a segment after its first commit.
    pub arrival_grace: ArrivalGrace,
    /// `retention.bytes` over both tiers, -1 for none.
    pub retention_bytes: i64,
    /// Bytes of the local log that are not in the cold tier yet.
    pub local_unuploaded_bytes: u64,
    /// Whether to delete objects that earlier runs expired without waiting for their grace period.
    /// This frees space in a full store, but reads in progress on these objects fail.
    pub without_grace: bool,
}

/// The parameters of retention that shares an upload's manifest.
#[derive(Debug, Clone, Copy)]
pub struct ExpireWithUpload {
    /// `retention.ms`, at least 0.
    pub retention_ms: i64,
    /// How long `retention_ms` spares a segment after its first commit.
    pub arrival_grace: ArrivalGrace,
    /// The time that a second clock has confirmed (H-2).
    pub confirmed_ms: i64,
    /// The manifest forgets the expired objects that were due by this time.
    pub deleted_by_ms: i64,
}

/// The result of a retention run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expired {
    /// The partition's new log start offset. The caller must also apply it to the local log.
    pub log_start_offset: Offset,
    /// Segments removed.
    pub segments: u64,
    /// Bytes of batches removed.
    pub bytes: u64,
    /// Whether this run stopped early because too many objects are waiting for deletion. A later
    /// run continues.
    pub has_more: bool,
}

/// Decides for each segment, oldest first, whether it expires.
#[derive(Debug)]
pub(crate) struct ExpirePlan {
    retention_ms: i64,
    grace: ArrivalGrace,
    now_ms: i64,
    excess_bytes: u64,
    pub(crate) log_start_offset: Offset,
    pub(crate) segments: u64,
    pub(crate) bytes: u64,
    /// Maximum number of segments to remove in this run.
    max_segments: u64,
    pub(crate) has_more: bool,
}

impl ExpirePlan {
    pub(crate) fn new(
        request: &ExpireRequest,
        manifest_log_start: Offset,
        tiered_bytes: u64,
        max_segments: u64,
        now_ms: i64,
    ) -> Self {
        let total = tiered_bytes.saturating_add(request.local_unuploaded_bytes);
        let excess_bytes =
            u64::try_from(request.retention_bytes).map_or(0, |limit| total.saturating_sub(limit));
        Self {
            retention_ms: request.retention_ms,
            grace: request.arrival_grace,
            now_ms,
            excess_bytes,
            log_start_offset: manifest_log_start.max(request.log_start_offset),
            segments: 0,
            bytes: 0,
            max_segments,
            has_more: false,
        }
    }

    /// Returns `true` and updates the plan if the segment expires. The caller must stop at the
    /// first `false`.
    pub(crate) fn removes(&mut self, entry: impl Into<Summary>) -> bool {
        let entry = entry.into();
        let below_start = entry.last_offset < self.log_start_offset;
        let start_ms = self
            .grace
            .retention_start_ms(entry.times(), self.retention_ms, self.now_ms);
        let too_old =
            self.retention_ms >= 0 && start_ms <= self.now_ms.saturating_sub(self.retention_ms);
        let over_size_limit = if entry.is_gap {
            // A gap (an offset range without an object) has no size. It expires if the preceding
            // segment expired or the log is still too large.
            self.segments > 0 || self.excess_bytes > 0
        } else {
            entry.log_bytes > 0 && self.excess_bytes >= entry.log_bytes
        };
        if !(below_start || too_old || over_size_limit) {
            return false;
        }
        if self.segments >= self.max_segments {
            self.has_more = true;
            return false;
        }
        self.excess_bytes = self.excess_bytes.saturating_sub(entry.log_bytes);
        self.log_start_offset = self.log_start_offset.max(entry.last_offset + 1);
        self.segments += 1;
        self.bytes += entry.log_bytes;
        true
    }

    /// Removes a list without a look at its segments, if it ends below the log start.
    pub(crate) fn skips(&mut self, list: &SealedPointer) -> bool {
        let is_below = list.last_offset < self.log_start_offset;
        if is_below {
            self.skip(list.live().into(), list.log_bytes);
        }
        is_below
    }

    fn skip(&mut self, segments: u64, bytes: u64) {
        self.excess_bytes = self.excess_bytes.saturating_sub(bytes);
        self.segments += segments;
        self.bytes += bytes;
    }

    /// Completes the plan if that needs no sealed list.
    pub(crate) fn without_lists(
        mut self,
        manifest: &Manifest,
        marks: &[Option<Bookmark>],
    ) -> Option<Self> {
        let Some(list) = manifest.sealed.iter().find(|list| !self.skips(list)) else {
            manifest.inline.iter().all(|entry| self.removes(entry));
            return Some(self);
        };
        let applies = |mark: &&Bookmark| {
            mark.list == (list.uuid, list.removed) && mark.base_offset <= self.log_start_offset
        };
        let next = match marks
            .iter()
            .flatten()
            .filter(applies)
            .max_by_key(|mark| mark.base_offset)
        {
            Some(mark) => {
                self.skip(mark.segments, mark.bytes);
                mark.next
            }
            None => list.first()?,
        };
        (!self.removes(next)).then_some(self)
    }
}

/// The segment of a sealed list at which a search has ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bookmark {
    list: (Uuid, u32),
    /// The live segments before it, and their size.
    segments: u64,
    bytes: u64,
    base_offset: Offset,
    next: Summary,
}

impl Bookmark {
    pub(crate) fn new(list: &SealedPointer, passed: &[SegmentEntry], next: &SegmentEntry) -> Self {
        Self {
            list: (list.uuid, list.removed),
            segments: passed.len() as u64,
            bytes: passed.iter().map(|entry| entry.log_bytes).sum(),
            base_offset: next.base_offset,
            next: next.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::tests_support::entry;

    fn run(request: ExpireRequest, now_ms: i64) -> (u64, Offset) {
        // Ten segments of ten offsets and 1000 bytes; the greatest timestamp is the last offset.
        let entries: Vec<_> = (0..10).map(|i| entry(i * 10, i * 10 + 9)).collect();
        let mut plan = ExpirePlan::new(&request, 0, 10_000, u64::MAX, now_ms);
        let removed = entries.iter().take_while(|e| plan.removes(*e)).count() as u64;
        assert_eq!(removed, plan.segments);
        (removed, plan.log_start_offset)
    }

    const KEEP: ExpireRequest = ExpireRequest {
        log_start_offset: 0,
        retention_ms: -1,
        arrival_grace: ArrivalGrace::NONE,
        retention_bytes: -1,
        local_unuploaded_bytes: 0,
        without_grace: false,
    };

    // S-21
    #[test]
    fn time_size_and_log_start_remove_whole_segments_from_the_front() {
        assert_eq!(run(KEEP, i64::MAX), (0, 0));
        assert_eq!(
            run(
                ExpireRequest {
                    retention_ms: 5,
                    ..KEEP
                },
                24
            ),
            (2, 20)
        );
        assert_eq!(
            run(
                ExpireRequest {
                    retention_ms: 5,
                    ..KEEP
                },
                23
            ),
            (1, 10)
        );
        assert_eq!(
            run(
                ExpireRequest {
                    retention_bytes: 8_000,
                    ..KEEP
                },
                0
            ),
            (2, 20)
        );
        assert_eq!(
            run(
                ExpireRequest {
                    retention_bytes: 8_001,
                    ..KEEP
                },
                0
            ),
            (1, 10)
        );
        let local = ExpireRequest {
            retention_bytes: 8_001,
            local_unuploaded_bytes: 1,
            ..KEEP
        };
        assert_eq!(run(local, 0), (2, 20));
        assert_eq!(
            run(
                ExpireRequest {
                    retention_bytes: 0,
                    ..KEEP
                },
                0
            ),
            (10, 100)
        );
        assert_eq!(
            run(
                ExpireRequest {
                    log_start_offset: 25,
                    ..KEEP
                },
                0
            ),
            (2, 25)
        );
    }
}
