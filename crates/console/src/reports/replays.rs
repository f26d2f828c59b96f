//! Remembers which clients read which topics from the bucket.

use std::collections::HashMap;

use parking_lot::Mutex;
use strandline_security::short_name;

use crate::model::history::Replay;

/// A replay has ended after this time without a read.
pub(crate) const IDLE_MS: i64 = 30_000;
const MAX_READERS: usize = 1000;
/// The rate is an average over about this time.
const RATE_MS: f64 = 5000.0;

/// The most recent readers, by topic, principal and client id.
#[derive(Debug, Default)]
pub struct Replays(Mutex<HashMap<[String; 3], Reads>>);

#[derive(Debug, Default)]
struct Reads {
    started_ms: i64,
    last_ms: i64,
    bytes: u64,
    earlier_bytes: u64,
    /// The bytes at `last_ms`, weighted by their age.
    recent_bytes: f64,
    position_ms: Option<i64>,
}

impl Replays {
    /// Counts a read. `reader` has the topic, the principal and the client id.
    pub fn record(&self, reader: [&str; 3], bytes: usize, position_ms: Option<i64>, now_ms: i64) {
        let key = reader.map(|name| short_name(name).to_owned());
        let mut all = self.0.lock();
        if all.len() >= MAX_READERS && !all.contains_key(&key) {
            let oldest = all.values().map(|reader| reader.last_ms).min();
            all.retain(|_, reader| Some(reader.last_ms) != oldest);
        }
        let own = all.entry(key).or_default();
        if now_ms - own.last_ms > IDLE_MS {
            *own = Reads {
                started_ms: now_ms,
                earlier_bytes: own.earlier_bytes + own.bytes,
                ..Reads::default()
            };
        }
        own.recent_bytes = own.recent_bytes * weight(now_ms - own.last_ms) + bytes as f64;
        own.bytes += bytes as u64;
        own.last_ms = now_ms;
        own.position_ms = position_ms.or(own.position_ms);
    }

    pub(crate) fn list(&self, now_ms: i64) -> Vec<(Replay, u64)> {
        let all = self.0.lock();
        let each = all.iter().map(|(key, reader)| {
            let [topic, principal, client_id] = key.clone();
            let seconds = RATE_MS / 1000.0 * (1.0 - weight((now_ms - reader.started_ms).max(1000)));
            let replay = Replay {
                topic,
                principal,
                client_id,
                started_ms: reader.started_ms,
                last_read_ms: reader.last_ms,
                bytes: reader.bytes,
                bytes_per_second: (reader.recent_bytes * weight(now_ms - reader.last_ms) / seconds)
                    as u64,
                position_ms: reader.position_ms,
            };
            (replay, reader.earlier_bytes + reader.bytes)
        });
        each.collect()
    }
}

fn weight(age_ms: i64) -> f64 {
    (-(age_ms.max(0) as f64) / RATE_MS).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_starts_another_replay_and_keeps_the_total() {
        let replays = Replays::default();
        let read = |now_ms| replays.record(["t", "User:a", "c"], 1000, None, now_ms);
        (100_000..103_000).step_by(100).for_each(read);
        assert!((9500..10_500).contains(&replays.list(103_000)[0].0.bytes_per_second));
        read(200_000);
        let (replay, total) = &replays.list(200_000)[0];
        assert_eq!(
            (replay.started_ms, replay.bytes, *total),
            (200_000, 1000, 31_000)
        );
    }

    #[test]
    fn the_number_of_readers_is_bounded() {
        let replays = Replays::default();
        (0..1100).for_each(|number| {
            replays.record(["t", "User:a", &number.to_string()], 1, None, number)
        });
        assert_eq!(replays.list(0).len(), MAX_READERS);
    }
}
