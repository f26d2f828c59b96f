//! Counts transaction markers that are being retried, and decides when to warn about them.
//!
//! A missing marker blocks `read_committed` consumers and uploads. Rules: T-40, X-75.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::TopicPartition;

/// Delay from a partition's first failure to the first warning. Short delays are normal during
/// startup or on a slow disk.
const WARN_AFTER_MS: i64 = 10_000;
/// Minimum interval between warnings about one partition.
const WARN_INTERVAL_MS: i64 = 60_000;

/// The partitions that lack markers.
#[derive(Debug, Default)]
pub(crate) struct LateMarkers {
    partitions: Mutex<HashMap<TopicPartition, Late>>,
}

#[derive(Debug)]
struct Late {
    markers: usize,
    since_ms: i64,
    next_warning_ms: i64,
}

/// The details for a warning about one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Warning {
    /// Number of pending markers.
    pub(super) markers: usize,
    /// Time since the first failure.
    pub(super) late_ms: i64,
}

impl LateMarkers {
    /// Returns the number of partitions with a marker that is being retried.
    pub(crate) fn partitions(&self) -> usize {
        self.partitions.lock().len()
    }

    /// Counts a marker as late until the returned guard is dropped. `now_ms` is monotonic time.
    pub(super) fn begin(self: &Arc<Self>, partition: &TopicPartition, now_ms: i64) -> LateMarker {
        let mut partitions = self.partitions.lock();
        let late = partitions.entry(partition.clone()).or_insert(Late {
            markers: 0,
            since_ms: now_ms,
            next_warning_ms: now_ms.saturating_add(WARN_AFTER_MS),
        });
        late.markers += 1;
        drop(partitions);
        LateMarker {
            all: Arc::clone(self),
            partition: partition.clone(),
        }
    }
}

/// A guard for one late marker.
#[derive(Debug)]
pub(super) struct LateMarker {
    all: Arc<LateMarkers>,
    partition: TopicPartition,
}

impl LateMarker {
    /// Returns the warning to log after a failed attempt, if one is due.
    pub(super) fn failed(&self, now_ms: i64) -> Option<Warning> {
        let mut partitions = self.all.partitions.lock();
        let late = partitions.get_mut(&self.partition)?;
        if now_ms < late.next_warning_ms {
            return None;
        }
        late.next_warning_ms = now_ms.saturating_add(WARN_INTERVAL_MS);
        Some(Warning {
            markers: late.markers,
            late_ms: now_ms.saturating_sub(late.since_ms),
        })
    }
}

impl Drop for LateMarker {
    fn drop(&mut self) {
        let mut partitions = self.all.partitions.lock();
        if let Some(late) = partitions.get_mut(&self.partition) {
            late.markers -= 1;
            if late.markers == 0 {
                partitions.remove(&self.partition);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use strandline_types::TopicName;

    use super::*;

    fn partition(number: i32) -> TopicPartition {
        TopicPartition::new(TopicName::new("t").unwrap(), number)
    }

    // T-40
    #[test]
    fn warns_once_per_minute_per_partition() {
        let all = Arc::new(LateMarkers::default());
        let first = all.begin(&partition(0), 1_000);
        let second = all.begin(&partition(0), 3_000);
        let other = all.begin(&partition(1), 5_000);
        assert_eq!(all.partitions(), 2);
        assert_eq!(first.failed(1_000 + WARN_AFTER_MS - 1), None);
        let warning = |markers, late_ms| Some(Warning { markers, late_ms });
        assert_eq!(first.failed(11_000), warning(2, 10_000));
        assert_eq!(second.failed(11_001), None);
        assert_eq!(other.failed(16_000), warning(1, 11_000));
        assert_eq!(second.failed(70_999), None);
        drop(first);
        assert_eq!(second.failed(71_000), warning(1, 70_000));
        drop(second);
        assert_eq!(all.partitions(), 1);
        // A later failure restarts the delay.
        let third = all.begin(&partition(0), 100_000);
        assert_eq!(third.failed(100_000), None);
        drop((third, other));
        assert_eq!(all.partitions(), 0);
    }
}
