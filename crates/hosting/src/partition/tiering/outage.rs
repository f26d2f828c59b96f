//! Applies a partition's outage policy, and records dropped offsets as a gap in the manifest.
//!
//! **Crash safety**: dropping moves only the local log start. The dropped offsets are those between
//! the tiered end and the local log start, so the leader finds them after a restart too.

use std::ops::Range;
use std::sync::atomic::Ordering;

use strandline_config::OutagePolicy;
use strandline_log::SegmentStatus;
use strandline_tiering::{EpochStart, RemotePartition, TieringError};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;

/// A smaller active segment is not rolled to be dropped.
const MIN_ROLL_BYTES: u64 = 4 << 20;

impl Partition {
    /// Returns `true` if the topic's records are uploaded before they are deleted locally.
    pub(crate) fn is_uploading(&self) -> bool {
        let config = self.config.load();
        self.remote.exists() && config.remote_storage_enable && !config.remote_log_copy_disable
    }

    /// Returns `true` if producers must wait until the store is back or the disk has space.
    pub fn is_refusing(&self) -> bool {
        self.remote.is_refusing.load(Ordering::Relaxed)
    }

    /// Returns `true` if uploads cannot continue until an operator acts, even if the store works.
    pub(crate) fn is_stuck(&self) -> bool {
        self.remote.is_contested() || self.remote.has_failed_for_good.load(Ordering::Relaxed)
    }

    /// Returns the size of the sealed segments that this leader could upload now. Returns 0 with
    /// the policy `drop`, which promises that producers continue.
    pub fn backlog_bytes(&self) -> u64 {
        let from = self.remote.last_known_end();
        if self.remote.leadership.epoch().is_none()
            || self.config().strandline_tier_outage_policy == OutagePolicy::Drop
            || !self.is_sealed_and_due(from, self.clock.now_ms())
        {
            return 0;
        }
        let stable = self.sealed_below(self.log.offsets().last_stable);
        let waiting = stable.iter().filter(|segment| segment.next_offset > from);
        waiting.map(|segment| segment.bytes).sum()
    }

    pub(crate) fn set_stuck(&self, is_stuck: bool) {
        self.remote
            .has_failed_for_good
            .store(is_stuck, Ordering::Relaxed);
    }

    pub(crate) fn set_refusing(&self, refuses: bool) {
        self.remote.is_refusing.store(refuses, Ordering::Relaxed);
    }

    /// Returns the sealed local segments that are also in the bucket.
    pub(crate) fn tiered_copies(&self) -> Vec<SegmentStatus> {
        self.sealed_below(self.remote.last_known_end())
    }

    fn sealed_below(&self, end: Offset) -> Vec<SegmentStatus> {
        let mut segments = self.log.segment_statuses();
        segments.pop();
        segments.retain(|segment| segment.next_offset <= end);
        segments
    }

    /// Returns `true` if this replica may delete un-tiered records.
    ///
    /// It must not if they include an abort marker. The transaction may have tiered records, which
    /// would look committed without the marker.
    fn may_drop(&self) -> bool {
        let end = self.remote.last_known_end();
        let is_needed = |segment: &SegmentStatus| segment.has_aborts && segment.next_offset > end;
        self.config().strandline_tier_outage_policy == OutagePolicy::Drop
            && !self.log.segment_statuses().iter().any(is_needed)
    }

    /// Returns `true` if dropping limits the size of the log. A long transaction prevents that.
    pub(crate) fn can_drop_enough(&self) -> bool {
        let offsets = self.log.offsets();
        let committed = self.sealed_below(offsets.high_watermark).into_iter();
        self.may_drop()
            && committed
                .filter(|s| s.next_offset > offsets.last_stable)
                .count()
                < 2
    }

    /// Returns the segments that the outage policy allows this replica to delete.
    pub fn droppable_segments(&self) -> Vec<SegmentStatus> {
        // Read this offset first, so that `may_drop` sees the markers of all earlier records.
        let last_stable = self.log.offsets().last_stable;
        if self.may_drop() {
            self.sealed_below(last_stable)
        } else {
            Vec::new()
        }
    }

    /// Seals a large active segment, so that the next check can drop it.
    pub(crate) fn roll_for_dropping(&self) {
        let active = self.log.suffix_from(self.log.active_base_offset());
        if active.bytes >= MIN_ROLL_BYTES && self.may_drop() {
            // This fails only if the log is closed.
            let _ = self.log.roll(self.clock.now_ms());
        }
    }

    /// Deletes un-tiered segments, and returns their size. Blocks on the disk.
    pub fn drop_below(&self, end: Offset) -> u64 {
        let from = self
            .log
            .local_log_start_offset()
            .max(self.remote.last_known_end());
        self.remote.dropped_end.fetch_max(end, Ordering::AcqRel);
        let bytes = self.delete_local_below(end);
        let to = self.log.local_log_start_offset();
        if to > from {
            tracing::error!(
                partition = %self.id, from, to, bytes,
                "dropped records before their upload, because the object store is down and the disk is above its watermark"
            );
        }
        bytes
    }

    /// Deletes local segments, and returns their size. Blocks on the disk.
    pub(crate) fn delete_local_below(&self, end: Offset) -> u64 {
        match self.log.delete_local_below(end, self.clock.now_ms()) {
            Ok(outcome) => {
                self.note_deleted(outcome);
                outcome.deleted_bytes
            }
            Err(error) => {
                // The log directory reports a full or failed disk.
                tracing::debug!(partition = %self.id, %error, "cannot delete local segments");
                0
            }
        }
    }

    /// Returns the offsets that are in neither tier. Fails if lost manifests may be the cause.
    pub(crate) async fn dropped_offsets(
        &self,
        remote: &RemotePartition,
        epoch: LeaderEpoch,
    ) -> Result<Option<Range<Offset>>, TieringError> {
        let to = self.log.local_log_start_offset();
        let first_missing = || {
            let view = remote.view();
            let end = view.end_offset().unwrap_or(view.log_start_offset());
            end.max(self.log.log_start_offset())
        };
        if first_missing() >= to {
            return Ok(None);
        }
        // An upload may have succeeded just before the outage.
        remote.commit_written(epoch, self.clock.now_ms()).await?;
        remote.refresh().await?;
        let from = first_missing();
        if from >= to {
            return Ok(None);
        }
        let is_expected = self.config().strandline_tier_outage_policy == OutagePolicy::Drop
            || self.remote.dropped_end.load(Ordering::Acquire) >= to;
        if !is_expected && remote.has_history_below(to).await? {
            self.remote.unaccounted_end.store(to, Ordering::Release);
            let key = remote.manifests_key();
            return Err(TieringError::Unaccounted { key, from, to });
        }
        Ok(Some(from..to))
    }

    /// Records the offsets that are in neither tier as a gap, so that uploads can continue.
    pub(super) async fn record_dropped(
        &self,
        remote: &RemotePartition,
        epoch: LeaderEpoch,
    ) -> Result<(), TieringError> {
        let Some(Range {
            start: from,
            end: to,
        }) = self.dropped_offsets(remote, epoch).await?
        else {
            return Ok(());
        };
        tracing::error!(
            partition = %self.id, from, to,
            "recording a gap: these records are neither on the disk nor in the manifest, and consumers will skip them"
        );
        self.record_gap(remote, from..to, epoch).await
    }

    pub(super) async fn record_gap(
        &self,
        remote: &RemotePartition,
        offsets: Range<Offset>,
        epoch: LeaderEpoch,
    ) -> Result<(), TieringError> {
        let epochs = self.log.leader_epochs().between(offsets.start, offsets.end);
        let starts = epochs.entries().iter().map(EpochStart::from).collect();
        remote
            .record_gap(offsets, starts, epoch, self.clock.now_ms())
            .await
    }
}
