//! Decides how many large uploads run at once, so that a backlog does not slow down producers.
//!
//! Concurrent uploads compete with producers for the disk, the network and the processors. While
//! clients write, the broker therefore runs just enough uploads to send twice as fast as they write.
//! A backlog then takes at most as long to upload as it took to build up.
//!
//! All `now_ms` parameters are monotonic times.

use std::collections::HashMap;

use super::jobs::Key;

/// A smaller upload mostly waits for the store, and is never delayed.
pub(super) const LARGE_BYTES: u64 = 4 << 20;
/// Uploads aim for this multiple of the clients' rate.
const SPEED_FACTOR: u64 = 2;
/// An upload stops counting after this time, so that a hanging request cannot block the others.
const MAX_COUNTED_MS: i64 = 3000;
/// The clients' rate is measured over at least this time.
const WINDOW_MS: i64 = 1000;

#[derive(Debug, Default)]
pub(super) struct LargeUploads {
    /// The start times of the running uploads.
    running: HashMap<Key, i64>,
    /// The time and the appended bytes at the start of the current window.
    window: (i64, u64),
    /// The clients' rate in the last window, in bytes per second.
    append_rate: u64,
    /// The recent speed of a single upload in bytes per second, if one has finished.
    upload_rate: Option<u64>,
}

impl LargeUploads {
    /// Updates the clients' rate. `appended_bytes` is the total since startup.
    pub(super) fn observe(&mut self, appended_bytes: u64, now_ms: i64) {
        let (since_ms, before) = self.window;
        if now_ms - since_ms >= WINDOW_MS {
            self.append_rate = rate(appended_bytes - before, now_ms - since_ms);
            self.window = (now_ms, appended_bytes);
        }
    }

    /// Returns `true` if another large upload may start.
    pub(super) fn has_room(&self, now_ms: i64) -> bool {
        let wanted = self.append_rate.saturating_mul(SPEED_FACTOR);
        let needed = self
            .upload_rate
            .map_or(1, |each| wanted.div_ceil(each.max(1)));
        let is_counted = |began_ms: &&i64| now_ms - **began_ms < MAX_COUNTED_MS;
        wanted == 0 || (self.running.values().filter(is_counted).count() as u64) < needed
    }

    pub(super) fn started(&mut self, key: Key, now_ms: i64) {
        self.running.insert(key, now_ms);
    }

    /// Ends a partition's turn, in which it has uploaded `bytes`.
    pub(super) fn ended(&mut self, key: Key, bytes: u64, now_ms: i64) {
        if let Some(began_ms) = self.running.remove(&key)
            && bytes > 0
        {
            let newest = rate(bytes, now_ms - began_ms);
            self.upload_rate = Some(self.upload_rate.map_or(newest, |old| old.midpoint(newest)));
        }
    }
}

fn rate(bytes: u64, ms: i64) -> u64 {
    bytes
        .saturating_mul(1000)
        .div_ceil(ms.unsigned_abs().max(1))
}

#[cfg(test)]
mod tests {
    use strandline_types::TopicId;

    use super::*;

    /// Starts as many of ten uploads as are allowed.
    fn start_all(uploads: &mut LargeUploads, now_ms: i64) -> usize {
        let first = uploads.running.len();
        while uploads.running.len() < 10 && uploads.has_room(now_ms) {
            uploads.started((TopicId::ZERO, uploads.running.len() as i32), now_ms);
        }
        uploads.running.len() - first
    }

    #[test]
    fn k11_backlog_is_uploaded_twice_as_fast_as_clients_write() {
        for (append_rate, expected) in [(0, 10), (1, 1), (50, 1), (51, 2), (200, 4), (900, 10)] {
            let mut uploads = LargeUploads::default();
            uploads.started((TopicId::ZERO, 0), 0);
            uploads.ended((TopicId::ZERO, 0), 100, 1000);
            uploads.observe(append_rate, 1000);
            assert_eq!(start_all(&mut uploads, 1000), expected, "{append_rate}");
        }
    }

    #[test]
    fn hanging_upload_delays_the_others_only_briefly() {
        let mut uploads = LargeUploads::default();
        uploads.observe(5, 1000);
        assert_eq!(start_all(&mut uploads, 1000), 1);
        assert_eq!(start_all(&mut uploads, 999 + MAX_COUNTED_MS), 0);
        assert_eq!(start_all(&mut uploads, 1000 + MAX_COUNTED_MS), 1);
    }
}
