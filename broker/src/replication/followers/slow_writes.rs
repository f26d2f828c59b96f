//! Keeps a follower's slow files from delaying its other partitions.
//!
//! A follower reports only written records, so it waits for its writes before the next fetch. It
//! stops waiting for a slow write, and leaves that partition out of its fetches. Those fetches end
//! early, so that the partition returns soon after its write.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use strandline_env::Clock;
use strandline_hosting::{Follower, Partition};

use crate::replication::followed::{Key, key};

/// A write is slow if it takes longer.
const SLOW_WRITE: Duration = Duration::from_millis(25);
/// A slow write is checked again after this share of its age.
const CHECK_DIVISOR: u32 = 8;
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(2);

/// The writes that the follower does not wait for.
#[derive(Debug, Default)]
pub(super) struct SlowWrites {
    /// The partitions with such a write, and its start.
    pending: HashMap<Key, (Arc<Partition>, Instant)>,
    /// The partitions whose last write was slow.
    slow: HashSet<Key>,
}

impl SlowWrites {
    /// Waits briefly until the partitions are written up to their offsets, except for the slow ones.
    pub(super) async fn wait(&mut self, ends: Vec<(Arc<Partition>, i64)>, clock: &Clock) {
        let began = clock.instant();
        let quick = ends.iter().filter(|end| !self.slow.contains(&key(&end.0)));
        let written = quick.map(|(partition, end)| Follower::of(partition).written_up_to(*end));
        let _ = clock.timeout(SLOW_WRITE, join_all(written)).await;
        for (partition, _) in ends {
            if is_writing(&partition) {
                self.pending.insert(key(&partition), (partition, began));
            } else {
                self.slow.remove(&key(&partition));
            }
        }
    }

    /// Returns the time until the next check of the slow writes. Call this before reading the positions.
    pub(super) fn next_check(&mut self, now: Instant) -> Option<Duration> {
        self.pending.retain(|key, (partition, began)| {
            if is_writing(partition) {
                return true;
            }
            match now - *began > SLOW_WRITE {
                true => self.slow.insert(*key),
                false => self.slow.remove(key),
            };
            false
        });
        let newest = self.pending.values().map(|(_, began)| *began).max()?;
        Some(((now - newest) / CHECK_DIVISOR).max(MIN_CHECK_INTERVAL))
    }
}

fn is_writing(partition: &Partition) -> bool {
    let log = &partition.log;
    log.written_end_offset() < log.log_end_offset() && !log.is_offline()
}
