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
        self.observed.retain(|_, observed| {
            observed.written *= weight;
            observed.read *= weight;
            observed.seconds *= weight;
            observed.seconds >= 0.01 || observed.written + observed.read >= 1.0
        });
        for partition in partitions {
            let (written, read) = partition.traffic.take();
            let leads = LedPartition::of(partition).is_some();
            // Consumers that read from a follower stay there when the leader moves.
            let read = if leads { read } else { 0 };
            if let Some(seconds) = seconds.filter(|_| leads || written > 0) {
                let observed = self.observed.entry(partition.identity()).or_default();
                observed.written += written as f64;
                observed.read += read as f64;
                observed.seconds += if leads { seconds } else { 0.0 };
            }
        }
    }

    pub(super) fn report(&self) -> Vec<(TopicId, i32, Observed)> {
        self.observed
            .iter()
            .map(|(key, observed)| (key.0, key.1, *observed))
            .collect()
    }
}

/// Returns the rates that the reports of all brokers add up to.
pub(super) fn rates(
    reports: impl Iterator<Item = (TopicId, i32, Observed)>,
) -> HashMap<(TopicId, i32), Traffic> {
    let mut sums: HashMap<_, Observed> = HashMap::new();
    for (topic_id, index, observed) in reports {
        let sum = sums.entry((topic_id, index)).or_default();
        sum.written += observed.written;
        sum.read += observed.read;
        sum.seconds += observed.seconds;
    }
    let rate = |observed: Observed| {
        let seconds = observed.seconds.max(MIN_SECONDS);
        Traffic {
            written: (observed.written / seconds) as u64,
            read: (observed.read / seconds) as u64,
        }
    };
    sums.into_iter()
        .map(|(key, sum)| (key, rate(sum)))
        .collect()
}
