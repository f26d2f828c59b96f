//! The rules of a leader's part in the cuts: when it erases, and when a cut waits for tiering.

use strandline_types::Offset;

use crate::work::pressures::Pressures;

/// A partition is busy if it has this much to save per ms of the interval: 500 kB/s.
const BYTES_PER_MS: u64 = 500;
/// The limits of that amount. A smaller object would be merged, and a larger one fills a pack by itself.
const BUSY_BYTES: (u64, u64) = (1 << 20, 16 << 20);
/// An upload that ends within a segment reads all its earlier batches for the producers' state. So a
/// segment of this size is rolled.
const ROLL_BYTES: u64 = 64 << 20;
/// While the store is the bottleneck, this much is enough. The disk needs these uploads soon anyway.
const BACKLOGGED_BYTES: u64 = 64 << 10;
/// A cut waits this long in total for the commits of rolled records.
const COMMIT_WAIT_MS: i64 = 2000;

/// What the cuts have saved during one term.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Saved {
    /// The offset from which the last read of a damaged batch started.
    pub damaged_at: Option<Offset>,
    /// The log's cleanings at the last erasure, and its time. A new leader does not know what the last cut has.
    pub erased: Option<(u32, i64)>,
    /// The offset after the records in the newest cut.
    pub end: Offset,
    /// The time of the last cut at which the bucket had all records, in ms since the Unix epoch.
    pub complete_ms: Option<i64>,
}

impl Saved {
    /// Returns `true` if a compacted log must be saved again, so that erased values leave the cuts.
    /// That happens at most once per `max.compaction.lag.ms`, and only if compaction has changed the log.
    pub fn must_erase(&self, cleanings: u32, max_lag_ms: i64, now_ms: i64) -> bool {
        self.erased
            .is_none_or(|(known, at_ms)| known != cleanings && now_ms - at_ms >= max_lag_ms)
    }
}

/// Returns the size of new records that a cut tiers instead of saving them itself, and the size of a
/// segment that it rolls for that. Returns `None` if the topic's delay of its uploads applies.
pub fn busy_bytes(interval_ms: u64, is_delayed: bool, pressures: &Pressures) -> Option<(u64, u64)> {
    if pressures.is_backlogged {
        return Some((BACKLOGGED_BYTES, 0));
    }
    let bytes = (interval_ms * BYTES_PER_MS).clamp(BUSY_BYTES.0, BUSY_BYTES.1);
    (!is_delayed).then_some((bytes, ROLL_BYTES))
}

/// One cut's wait for the uploads of busy partitions.
#[derive(Debug, Clone, Copy)]
pub struct CutWait {
    began_ms: i64,
    timeout_ms: i64,
    uncommitted_ms: i64,
    /// The bytes that the broker had written to the store at the last progress, and its time.
    progress: (u64, i64),
}

impl CutWait {
    /// Starts the wait. A cut is late after `timeout_ms`.
    pub fn new(timeout_ms: i64, now_ms: i64) -> Self {
        Self {
            began_ms: now_ms,
            timeout_ms,
            uncommitted_ms: 0,
            progress: (0, now_ms),
        }
    }

    /// Counts time in which an upload waits for the commit of its records. Returns `false` once that is too long.
    pub fn allows_commit(&mut self, wait_ms: i64) -> bool {
        self.uncommitted_ms += wait_ms;
        self.uncommitted_ms <= COMMIT_WAIT_MS
    }

    /// Returns `false` once the uploads take too long, or stall. `written_bytes` is the broker's total.
    pub fn allows_upload(
        &mut self,
        written_bytes: u64,
        pressures: &Pressures,
        now_ms: i64,
    ) -> bool {
        if written_bytes != self.progress.0 {
            self.progress = (written_bytes, now_ms);
        }
        let (max_ms, stall_ms) = match pressures.is_near_watermark {
            // The store is the bottleneck, so a second upload would delay the cut and the producers.
            true => (i64::MAX, self.timeout_ms),
            false => (self.timeout_ms, self.timeout_ms / 2),
        };
        now_ms - self.began_ms <= max_ms && now_ms - self.progress.1 <= stall_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_waits_longer_for_uploads_that_a_disk_needs() {
        for (is_near_watermark, bytes_per_ms, end_ms) in [
            (false, 0, 50),
            (false, 1, 100),
            (true, 0, 100),
            (true, 1, 999),
        ] {
            let mut wait = CutWait::new(100, 0);
            let pressures = Pressures {
                is_near_watermark,
                ..Pressures::default()
            };
            let waited = (0..1000)
                .take_while(|ms| wait.allows_upload(*ms as u64 * bytes_per_ms, &pressures, *ms));
            assert_eq!(waited.last(), Some(end_ms));
        }
    }

    #[test]
    fn a_backlog_overrides_the_delay_of_uploads() {
        let mut pressures = Pressures::default();
        assert_eq!(
            busy_bytes(30_000, false, &pressures),
            Some((15_000_000, ROLL_BYTES))
        );
        assert_eq!(busy_bytes(30_000, true, &pressures), None);
        pressures.is_backlogged = true;
        assert_eq!(
            busy_bytes(30_000, true, &pressures),
            Some((BACKLOGGED_BYTES, 0))
        );
    }
}
