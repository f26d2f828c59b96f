//! Decides how many bytes to prefetch for a sequential reader.
//!
//! To fill the network link, the window must exceed bandwidth × latency. It therefore covers the
//! bytes that the reader consumed during the last few round trips. While the window limits the
//! reader, this rule enlarges the window. It stops growing when the link or the client is the limit.

use std::time::Duration;

/// The window covers twice the consumption of this time plus `ROUND_TRIPS` times the store's latency.
const BASE_TIME: Duration = Duration::from_millis(150);
const ROUND_TRIPS: u32 = 2;
/// Initial window size, in chunks.
const FIRST_CHUNKS: u64 = 2;
/// Each consumed byte allows this many bytes of window, so a short read wastes little.
const GROWTH: u64 = 6;

/// The consumption of one reader.
#[derive(Debug, Default)]
pub(crate) struct Window {
    total_bytes: u64,
    /// The consumed bytes, with a weight that decays exponentially.
    recent_bytes: f64,
    last_read: Duration,
}

impl Window {
    /// Records a read at the monotonic time `now`.
    pub(crate) fn record(&mut self, bytes: u64, now: Duration, latency: Duration) {
        let age = now.saturating_sub(self.last_read);
        let weight = (-age.div_duration_f64(BASE_TIME + latency * ROUND_TRIPS)).exp();
        self.recent_bytes = self.recent_bytes * weight + bytes as f64;
        self.total_bytes = self.total_bytes.saturating_add(bytes);
        self.last_read = now;
    }

    /// Returns the window's size. Even a slow reader gets room for two requests of full size.
    pub(crate) fn bytes(&self, chunk_bytes: u64, run_bytes: u64) -> u64 {
        let allowed = self
            .total_bytes
            .saturating_mul(GROWTH)
            .saturating_add(FIRST_CHUNKS * chunk_bytes);
        allowed.min(2 * (run_bytes.max(chunk_bytes) + self.recent_bytes as u64))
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
            window.bytes(4000, 32_000) / 1000
        };
        assert_eq!(
            [
                settled(0, 50),
                settled(1, 50),
                settled(300, 50),
                settled(300, 600)
            ],
            [8, 64, 214, 874]
        );
    }
}
