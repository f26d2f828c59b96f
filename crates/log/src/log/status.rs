//! Status queries on a log: health, write backlog and data not yet tiered.

use std::sync::atomic::Ordering;

use strandline_types::{Offset, ProducerId};

use crate::config::LogConfig;
use crate::error::LogError;
use crate::log::{Log, Status};
use crate::reserve::Urgency;

/// Size and age of the part of a log that starts at a given offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LogSuffix {
    /// Bytes of the segments that reach beyond the offset.
    pub bytes: u64,
    /// Base offset of the first such segment, or the log end offset if there is none.
    pub first_base: Offset,
    /// Time of the first append to that segment, in ms since the Unix epoch. `None` if there is no
    /// such segment.
    pub first_append_ms: Option<i64>,
    /// Size of that segment.
    pub first_bytes: u64,
    /// The timestamp from which local retention measures the age of that segment.
    pub first_largest_timestamp: i64,
}

/// Describes a local segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentStatus {
    /// Offset after the segment.
    pub next_offset: Offset,
    /// Size of its batches.
    pub bytes: u64,
    /// When its first batch arrived.
    pub first_append_ms: i64,
    /// Whether it contains the marker of an aborted transaction.
    pub has_aborts: bool,
    /// The oldest known timestamp of its first batch, or -1.
    pub first_timestamp: i64,
    /// The timestamp from which retention measures its age.
    pub largest_timestamp: i64,
}

impl Log {
    /// Describes all segments, oldest first. The last one is the active segment.
    pub fn segment_statuses(&self) -> Vec<SegmentStatus> {
        let state = self.state.lock();
        let segments = state.segments.with_ends(self.log_end_offset());
        segments
            .map(|(segment, next_offset)| SegmentStatus {
                next_offset,
                bytes: segment.size,
                first_append_ms: segment.first_append_ms,
                has_aborts: segment.has_aborts,
                first_timestamp: segment.first_timestamp.min(segment.base_timestamp),
                largest_timestamp: segment.largest_timestamp(),
            })
            .collect()
    }

    /// Returns true if the log is not open or its directory has failed.
    pub fn is_offline(&self) -> bool {
        self.dir().fault().is_some() || self.state.lock().status != Status::Open
    }

    /// Returns true while the disk is full. New appends fail, and queued batches wait for space.
    pub fn is_disk_full(&self) -> bool {
        self.dir().reserve.is_full()
    }

    /// Returns `true` if the rest of a full disk's reserve is kept for the ends of transactions.
    pub fn has_room_only_for_ends(&self) -> bool {
        let dir = self.dir();
        dir.reserve.is_full() && !dir.reserve.has_room_for(Urgency::Progress)
    }

    /// Fails while the log's disk is full.
    pub(crate) fn check_space(&self) -> Result<(), LogError> {
        self.dir().check_space()
    }

    /// Returns the unwritten bytes of all logs in the directory. Returns 0 while the disk is full,
    /// so that appends fail instead of waiting.
    pub fn dir_backlog_bytes(&self) -> usize {
        if self.is_disk_full() {
            return 0;
        }
        self.dir().backlog_bytes.load(Ordering::Relaxed)
    }

    /// Returns the size of the memory budget that all tails share.
    pub fn tail_capacity_bytes(&self) -> usize {
        self.dir().tail.capacity_bytes()
    }

    /// Returns this log's queued bytes, excluding the write in progress.
    pub fn pending_bytes(&self) -> usize {
        self.state.lock().queue.bytes
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.is_slow.load(Ordering::Relaxed)
    }

    pub(crate) fn set_slow(&self, is_slow: bool) {
        self.is_slow.store(is_slow, Ordering::Relaxed);
    }

    /// Returns the number of logs in the directory that have pending writes.
    pub fn dir_pending_logs(&self) -> usize {
        self.dir().queue.len()
    }

    /// Returns false if a tiered log lost its log start checkpoint. The log start offset then
    /// equals the local one until [`Log::restore_log_start_offset`] corrects it (L-26).
    pub fn is_log_start_known(&self) -> bool {
        self.is_log_start_known.load(Ordering::Acquire)
    }

    /// Returns the offset below which the records were deleted. It is below the log start offset
    /// only if the bucket has records that this log does not serve.
    pub fn stored_start_offset(&self) -> Offset {
        let hidden = self.hidden_start.get();
        hidden.unwrap_or(Offset::MAX).min(self.log_start_offset())
    }

    /// Returns the offset below which retention or DeleteRecords has removed the records. It is below
    /// the log start offset only if this broker does not serve the tiered records.
    pub fn retained_start_offset(&self) -> Offset {
        let stored = self.stored_start_offset();
        let served = self.log_start_offset();
        match stored < served {
            true => stored.max(self.config().hidden_below).min(served),
            false => served,
        }
    }

    /// Returns `true` if the log's oldest records are only in the bucket.
    pub fn depends_on_bucket(&self) -> bool {
        self.stored_start_offset() < self.local_log_start_offset()
    }

    /// Sets the start of a tiered log, which must not be above the current one. The caller holds the lock.
    pub(super) fn start_tiered_at(&self, stored: Offset, config: &LogConfig) {
        let served = stored.max(config.hidden_below.min(self.log_end_offset()));
        // Lock-free readers must never see a stored start above `stored`.
        self.hidden_start.set(Some(stored));
        if served <= self.log_start_offset() {
            self.offsets.lower_log_start(served);
        } else {
            let local = served.max(self.local_log_start_offset());
            self.offsets.advance_local_log_start(local);
            self.offsets.advance_log_start(served);
        }
        self.hidden_start.set((stored < served).then_some(stored));
    }

    /// Checkpoints the log start offset now. Without this call, a crash before the next periodic
    /// checkpoint would bring back the previous offset. Blocks.
    pub fn persist_log_start(&self) -> Result<(), LogError> {
        let _same_dir = self.hold_paths();
        self.dir().write_log_start_checkpoint(self)
    }

    /// Like [`Log::persist_log_start`], but leaves it to the periodic checkpoint while the starts of many logs move.
    pub fn persist_log_start_soon(&self) -> Result<(), LogError> {
        match self.dir().has_time_for_checkpoint() {
            true => self.persist_log_start(),
            false => Ok(()),
        }
    }

    /// Writes the recovery point to the directory's checkpoint now. Blocks.
    pub(crate) fn persist_recovery_point(&self) -> Result<(), LogError> {
        self.dir().write_recovery_checkpoint()
    }

    /// Adds a new log to the recovery point checkpoint before its first roll. Without an entry,
    /// recovery cannot tell lost records from compacted ones (L-20). Blocks only if the roll precedes
    /// the periodic checkpoint. A tiered log is never compacted, so it does not wait.
    pub(crate) fn list_before_roll(&self) -> Result<(), LogError> {
        if !self.is_unlisted.load(Ordering::Acquire) || self.state.lock().config.remote {
            return Ok(());
        }
        self.persist_recovery_point()
    }

    /// Records that a roll no longer needs to write the recovery point checkpoint.
    pub(crate) fn mark_listed(&self) {
        self.is_unlisted.store(false, Ordering::Release);
    }

    /// Returns the highest producer id below `limit` in the producer state.
    pub fn highest_producer_id(&self, limit: ProducerId) -> Option<ProducerId> {
        let state = self.state.lock();
        let ids = state.producers.entries().keys().copied();
        ids.filter(|id| *id < limit).max()
    }

    /// Returns true if the files of all segments but the active one are complete.
    pub fn is_sealed_to_active(&self) -> bool {
        let state = self.state.lock();
        state.writer_base == state.segments.active().base_offset
    }

    /// Returns the base offset of the active segment. All earlier segments are sealed.
    pub fn active_base_offset(&self) -> Offset {
        self.state.lock().segments.active().base_offset
    }

    /// Returns the size and age of the segments with data at or after `offset`.
    pub fn suffix_from(&self, offset: Offset) -> LogSuffix {
        let state = self.state.lock();
        let mut suffix = LogSuffix {
            first_base: self.log_end_offset(),
            ..LogSuffix::default()
        };
        let has_records = offset < self.log_end_offset();
        for segment in state.segments.from(offset) {
            if has_records && segment.size > 0 {
                suffix.bytes += segment.size;
                if suffix.first_append_ms.is_none() {
                    suffix.first_append_ms = Some(segment.first_append_ms);
                    suffix.first_base = segment.base_offset;
                    suffix.first_bytes = segment.size;
                    suffix.first_largest_timestamp =
                        segment.largest_timestamp().min(segment.modified_ms);
                }
            }
        }
        suffix
    }
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log")
            .field("partition", &self.partition)
            .field("offsets", &self.offsets())
            .finish_non_exhaustive()
    }
}
