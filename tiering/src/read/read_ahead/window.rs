//! Decides how many bytes to prefetch for a sequential reader.
//!
//! To fill the network link, the window must exceed bandwidth × latency. It therefore covers the
//! bytes that the reader consumed during the last few round trips. While the window limits the
//! reader, this rule enlarges the window. It stops growing when the link or the client is the limit.

use std::time::Duration;

/// The window covers twice the consumption of this time plus `ROUND_TRIPS` times the store's latency.
const BASE_TIME: Duration = Duration::from_millis(150);
const ROUND_TRIPS: u32 = 2;
/// A reader that pauses for this time is idle.
pub(super) const IDLE: Duration = Duration::from_secs(10);
/// Each consumed byte allows this many bytes of window, so a look at one record wastes little.
pub(super) const FIRST_GROWTH: u64 = 2;
/// The same for a busy reader, whose window should open within a few round trips.
const GROWTH: u64 = 8;
/// Number of reads without a pause after which a reader is busy. A slow client fetches twice to fill
/// its queue.
const BUSY_READS: u32 = 3;
/// A window is small if it holds fewer reads than this.
const SMALL_WINDOW_READS: u64 = 3;

/// The consumption of one reader.
#[derive(Debug, Default)]
pub(crate) struct Window {
    /// The bytes and the reads since the reader was last idle.
    total_bytes: u64,
    reads: u32,
    was_idle: bool,
    /// The consumed bytes, with a weight that decays exponentially.
    recent_bytes: f64,
    last_read: Duration,
}

impl Window {
    /// Records a read at the monotonic time `now`.
    pub(crate) fn record(&mut self, bytes: u64, now: Duration, latency: Duration) {
        let age = now.saturating_sub(self.last_read);
        if self.reads > 0 && age >= IDLE {
            self.total_bytes = 0;
            self.reads = 0;
            self.was_idle = true;
        }
        self.reads = self.reads.saturating_add(1);
        let weight = (-age.div_duration_f64(BASE_TIME + latency * ROUND_TRIPS)).exp();
        self.recent_bytes = self.recent_bytes * weight + bytes as f64;
        self.total_bytes = self.total_bytes.saturating_add(bytes);
        self.last_read = now;
    }

    /// Returns `true` if the reader is fast enough to take memory from idle readers.
    pub(crate) fn is_busy(&self) -> bool {
        self.reads >= BUSY_READS
    }

    /// Returns the window's size. A steady reader gets room for two requests of full size.
    pub(crate) fn bytes(&self, run_bytes: u64) -> u64 {
        let growth = if self.was_idle {
            // The reader may pause again, and its window would block the memory for that time.
            1
        } else if self.is_busy() {
            GROWTH
        } else {
            FIRST_GROWTH
        };
        let allowed = self.total_bytes.saturating_mul(growth);
        allowed.min(2 * (run_bytes + self.recent_bytes as u64))
    }
}

/// The current size of a window, and the limits of the requests that fill it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WindowSize {
    pub(super) bytes: u64,
    /// The bytes that the next read needs. At most `bytes`.
    pub(super) read_bytes: u64,
    pub(super) chunk_bytes: u64,
    pub(super) run_bytes: u64,
}

impl WindowSize {
    /// Returns the size of the next request, or 0 to wait until the window has more room.
    /// `left_bytes` remain in the segment, which `is_small` if it should take one request.
    pub(super) fn next_request(&self, held_bytes: u64, left_bytes: u64, is_small: bool) -> u64 {
        let free = self.bytes.saturating_sub(held_bytes);
        let bytes = if is_small && left_bytes + self.read_bytes <= self.bytes {
            left_bytes
        } else {
            // With half the window, two requests can be in flight. A small window is refilled
            // whole, because its halves would take a request for almost every read.
            let halves = if self.bytes < SMALL_WINDOW_READS * self.read_bytes {
                2
            } else {
                1
            };
            let bytes = (self.bytes / 2 * halves).min(self.run_bytes);
            left_bytes.min((bytes / self.chunk_bytes).max(1) * self.chunk_bytes)
        };
        if bytes <= free {
            bytes
        } else if held_bytes < self.read_bytes {
            free / self.chunk_bytes * self.chunk_bytes
        } else {
            0
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn window_follows_speed_and_latency() {
        let settled = |bytes_per_ms, latency_ms| {
            let mut window = Window::default();
            for ms in 0..30_000 {
                window.record(
                    bytes_per_ms,
                    Duration::from_millis(ms),
                    Duration::from_millis(latency_ms),
                );
            }
            window.bytes(32_000) / 1000
        };
        assert_eq!(
            [
                settled(0, 50),
                settled(1, 50),
                settled(300, 50),
                settled(300, 600)
            ],
            [0, 64, 214, 874]
        );
    }
}
