//! Runs the work that only lowers the bucket's cost: merges, sweeps and changes of storage class.
//! A failure does not delay uploads.

use strandline_tiering::{MergeLimits, RemotePartition, TieringError};
use strandline_types::LeaderEpoch;

use super::setbacks::Setbacks;
use crate::partition::Partition;

/// With the default upload delay, a quiet partition keeps one object per day.
const MERGE_SEGMENTS: usize = 24;
const DAY_MS: i64 = 86_400_000;

impl Partition {
    pub(super) fn is_sweep_due(&self, now_ms: i64) -> bool {
        let interval_ms = self.neighbours.config.sweep_interval_ms();
        self.remote.sweeps.is_due(interval_ms, now_ms, &self.clock)
    }

    pub(super) async fn sweep_if_due(
        &self,
        remote: &RemotePartition,
        epoch: LeaderEpoch,
        setbacks: &mut Setbacks,
    ) -> Result<(), TieringError> {
        let now_ms = self.clock.now_ms();
        if !self.is_sweep_due(now_ms) {
            return Ok(());
        }
        let swept = remote.sweep(epoch, now_ms).await;
        self.remote.sweeps.ended(self.clock.now_ms(), &swept);
        setbacks.tolerate("the sweep", swept)
    }

    pub(super) fn is_class_change_due(&self, now_ms: i64) -> bool {
        let config = self.config.load();
        // Each run commits a manifest, so it should move several objects.
        let interval_ms = (config.strandline_tier_storage_class_after_ms / 4).clamp(1000, DAY_MS);
        config.strandline_tier_storage_class != "none"
            && self
                .remote
                .class_changes
                .is_due(interval_ms, now_ms, &self.clock)
    }

    pub(super) async fn change_class_if_due(
        &self,
        remote: &RemotePartition,
        epoch: LeaderEpoch,
        setbacks: &mut Setbacks,
    ) -> Result<(), TieringError> {
        let (config, now_ms) = (self.config(), self.clock.now_ms());
        if !self.is_class_change_due(now_ms) {
            return Ok(());
        }
        let after_ms = config.strandline_tier_storage_class_after_ms;
        let class = &config.strandline_tier_storage_class;
        let has_more = remote.move_to_class(class, after_ms, epoch, now_ms).await;
        if !matches!(has_more, Ok(true)) {
            self.remote.class_changes.ended(now_ms, &has_more);
        }
        setbacks.tolerate("changing the storage class", has_more.map(drop))
    }

    /// Merges small segments, up to the size of a local segment.
    pub(super) async fn merge(
        &self,
        remote: &RemotePartition,
        epoch: LeaderEpoch,
        setbacks: &mut Setbacks,
    ) -> Result<(), TieringError> {
        let config = self.config();
        let limits = MergeLimits {
            segments: MERGE_SEGMENTS,
            bytes: u64::try_from(config.segment_bytes).unwrap_or(0),
            span_ms: MergeLimits::span_ms(config.segment_ms, config.retention_ms),
        };
        let merged = remote.merge(limits, epoch, self.clock.now_ms()).await;
        setbacks.tolerate("merging small segments", merged)
    }
}
