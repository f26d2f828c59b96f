//! The offsets of a log, their ordering invariants and their updates (F-9).

use std::sync::atomic::{AtomicI64, Ordering};

use strandline_types::Offset;

use crate::error::LogError;
use crate::invariants::{self, Violation};

/// A consistent view of a log's offsets:
/// `log_start <= local_log_start`, `log_start <= last_stable <= high_watermark <= log_end`,
/// `written_end <= log_end`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogOffsets {
    /// First offset across both tiers (inclusive). Moved by DeleteRecords and retention.
    pub log_start: Offset,
    /// First offset on the local disk (inclusive). Moved by local retention.
    pub local_log_start: Offset,
    /// No transaction is open below this offset (F-30). Moved by markers and the high watermark.
    pub last_stable: Offset,
    /// All records below this offset are replicated. Moved by the partition's leader logic.
    pub high_watermark: Offset,
    /// All records below this offset are in the page cache or on disk. Moved by the writer.
    pub written_end: Offset,
    /// Offset of the next record. Moved by appends.
    pub log_end: Offset,
}

impl LogOffsets {
    pub(crate) fn out_of_range(self, requested: Offset) -> LogError {
        LogError::OffsetOutOfRange {
            requested,
            log_start_offset: self.log_start,
            local_log_start_offset: self.local_log_start,
            log_end_offset: self.log_end,
        }
    }
}

/// The live offsets. Updates require the log's lock, but reads do not. Only [`Offsets::truncated`]
/// lowers the end offsets.
#[derive(Debug)]
pub(crate) struct Offsets {
    log_start: AtomicI64,
    local_log_start: AtomicI64,
    last_stable: AtomicI64,
    high_watermark: AtomicI64,
    written_end: AtomicI64,
    log_end: AtomicI64,
    /// All records below this offset are flushed (L-27).
    recovery_point: AtomicI64,
}

impl Offsets {
    pub(crate) fn new(view: LogOffsets, recovery_point: Offset) -> Self {
        Self {
            log_start: view.log_start.into(),
            local_log_start: view.local_log_start.into(),
            last_stable: view.last_stable.into(),
            high_watermark: view.high_watermark.into(),
            written_end: view.written_end.into(),
            log_end: view.log_end.into(),
            recovery_point: recovery_point.into(),
        }
    }

    pub(crate) fn log_start(&self) -> Offset {
        get(&self.log_start)
    }

    pub(crate) fn local_log_start(&self) -> Offset {
        get(&self.local_log_start)
    }

    pub(crate) fn high_watermark(&self) -> Offset {
        get(&self.high_watermark)
    }

    pub(crate) fn written_end(&self) -> Offset {
        get(&self.written_end)
    }

    pub(crate) fn log_end(&self) -> Offset {
        get(&self.log_end)
    }

    pub(crate) fn recovery_point(&self) -> Offset {
        get(&self.recovery_point)
    }

    /// Returns a consistent view without locking. Offsets normally only grow, so reading the
    /// smaller ones first preserves their order. A concurrent truncation can break that order, so
    /// each end offset is also capped, for example the high watermark at the log end.
    pub(crate) fn view(&self) -> LogOffsets {
        let log_start = self.log_start();
        let local_log_start = self.local_log_start();
        let last_stable = get(&self.last_stable);
        let high_watermark = self.high_watermark();
        let written_end = self.written_end();
        let log_end = self.log_end();
        let written_end = written_end.min(log_end);
        let high_watermark = high_watermark.min(log_end);
        let last_stable = last_stable.min(high_watermark);
        LogOffsets {
            log_start,
            local_log_start,
            // The start of an open transaction may have been deleted. Never report a last stable
            // offset below the log start.
            last_stable: last_stable.max(log_start),
            high_watermark,
            written_end,
            log_end,
        }
    }

    /// Advances the log end offset after an append.
    pub(crate) fn appended(&self, log_end: Offset) {
        raise(&self.log_end, log_end);
    }

    /// Advances the written end offset. Returns false if it did not change.
    pub(crate) fn written(&self, end: Offset) -> bool {
        let is_new = end > self.written_end();
        if is_new {
            raise(&self.written_end, end);
        }
        is_new
    }

    /// Advances the high watermark and sets the last stable offset.
    pub(crate) fn committed(
        &self,
        high_watermark: Offset,
        last_stable: Offset,
    ) -> Result<(), Violation> {
        invariants::check_last_stable(get(&self.last_stable), last_stable, high_watermark)?;
        raise(&self.high_watermark, high_watermark);
        set(&self.last_stable, last_stable);
        Ok(())
    }

    /// Sets the recovery point.
    pub(crate) fn flushed(&self, recovery_point: Offset) {
        set(&self.recovery_point, recovery_point);
    }

    /// Advances the log start offset.
    pub(crate) fn advance_log_start(&self, log_start: Offset) {
        raise(&self.log_start, log_start);
    }

    /// Advances the local log start offset.
    pub(crate) fn advance_local_log_start(&self, local_log_start: Offset) {
        raise(&self.local_log_start, local_log_start);
    }

    /// Lowers the log start offset to the start of the remote tier after the checkpoint was lost
    /// (L-26).
    pub(crate) fn lower_log_start(&self, log_start: Offset) {
        debug_assert!(log_start <= self.log_start());
        set(&self.log_start, log_start);
    }

    /// Lowers the offsets after a truncation. Sets the smaller ones first, as lock-free readers
    /// expect.
    pub(crate) fn truncated(&self, to: &LogOffsets, recovery_point: Offset) {
        debug_assert!(to.last_stable <= to.high_watermark && to.high_watermark <= to.log_end);
        set(&self.last_stable, to.last_stable);
        set(&self.high_watermark, to.high_watermark);
        set(&self.recovery_point, recovery_point);
        set(&self.written_end, to.written_end);
        set(&self.log_end, to.log_end);
    }
}

fn get(offset: &AtomicI64) -> Offset {
    offset.load(Ordering::Acquire)
}

fn set(offset: &AtomicI64, value: Offset) {
    offset.store(value, Ordering::Release);
}

fn raise(offset: &AtomicI64, value: Offset) {
    debug_assert!(value >= get(offset), "{value} is below {offset:?}");
    set(offset, value);
}
