//! Keeps a fading average of the clients' traffic in this broker's partitions.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use strandline_balancer::Traffic;
use strandline_balancer::messages::Observed;
use strandline_hosting::{LedPartition, Partition};
use strandline_types::TopicId;

/// Traffic of this age counts as 1/e of the newest.
const MEMORY_SECONDS: f64 = 300.0;
/// A shorter observation counts as this long, so that one burst does not pass for a rate.
const MIN_SECONDS: f64 = 10.0;

#[derive(Debug, Default)]
pub(super) struct Meter {
    sampled: Option<Instant>,
    observed: HashMap<(TopicId, i32), Observed>,
}

impl Meter {
    /// Adds the traffic since the last call.
    pub(super) fn sample(&mut self, partitions: &[Arc<Partition>], now: Instant) {
        let seconds = self
            .sampled
            .replace(now)
            .map(|last| now.saturating_duration_since(last).as_secs_f64());
        let weight = (-seconds.unwrap_or(0.0) / MEMORY_SECONDS).exp();
        self.observed.retain(|_, it| {
            (it.written, it.read, it.seconds) =
                (it.written * weight, it.read * weight, it.seconds * weight);
            it.seconds >= 0.01 || it.written + it.read >= 1.0
        });
        for partition in partitions {
            let (written, read) = partition.traffic.take();
            let leads = LedPartition::of(partition).is_some();
            // Consumers that read from a follower stay there when the leader moves.
            let read = if leads { read } else { 0 };
            if let Some(seconds) = seconds.filter(|_| leads || written > 0) {
                let it = self.observed.entry(partition.identity()).or_default();
                it.written += written as f64;
                it.read += read as f64;
                it.seconds += if leads { seconds } else { 0.0 };
            }
        }
    }

    pub(super) fn report(&self) -> Vec<(TopicId, i32, Observed)> {
        self.observed
            .iter()
            .map(|(key, it)| (key.0, key.1, *it))
            .collect()
    }
}

/// Returns the rates that the reports of all brokers add up to.
pub(super) fn rates(
    reports: impl Iterator<Item = (TopicId, i32, Observed)>,
) -> HashMap<(TopicId, i32), Traffic> {
    let mut sums: HashMap<_, Observed> = HashMap::new();
    for (topic_id, index, it) in reports {
        let sum = sums.entry((topic_id, index)).or_default();
        (sum.written, sum.read, sum.seconds) = (
            sum.written + it.written,
            sum.read + it.read,
            sum.seconds + it.seconds,
        );
    }
    let rate = |it: Observed| {
        let seconds = it.seconds.max(MIN_SECONDS);
        Traffic {
            written: (it.written / seconds) as u64,
            read: (it.read / seconds) as u64,
        }
    };
    sums.into_iter().map(|(key, it)| (key, rate(it))).collect()
}
