//! Uploads a partition's records to the bucket and applies local retention.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_env::{Clock, Pool};
use strandline_log::{Damage, LogError, LogPosition, LogRange, RetentionOutcome, waits_too_long};
use strandline_tiering::{RemotePartition, TieringError};
use strandline_types::{LeaderEpoch, Offset};

use super::setbacks::Setbacks;
use crate::partition::Partition;

/// The size and age of a partition's un-tiered records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TierLag {
    pub bytes: u64,
    /// Age of the oldest un-tiered append, in ms.
    pub age_ms: i64,
}

fn as_io(error: LogError) -> io::Error {
    io::Error::other(error)
}

impl Partition {
    /// Returns the size and age of the un-tiered records.
    pub fn tier_lag(&self, now_ms: i64) -> TierLag {
        let (bytes, first_append_ms) = self.untiered();
        let since_ms = self.remote.waiting_since_ms(first_append_ms, now_ms);
        TierLag {
            bytes,
            age_ms: since_ms.map_or(0, |at| now_ms.saturating_sub(at).max(0)),
        }
    }

    /// Returns the bytes that a new replica must copy. It starts at the tiered end.
    pub fn bytes_to_copy(&self) -> u64 {
        match self.tiered_bytes() {
            Some(_) => self.untiered().0,
            None => self.log.size_in_bytes(),
        }
    }

    /// Returns the known size of the records in the bucket, or `None` if the topic is not tiered.
    pub fn tiered_bytes(&self) -> Option<u64> {
        let is_tiered = self.remote.exists() && self.config().remote_storage_enable;
        is_tiered.then(|| self.remote.get().map_or(0, |remote| remote.size_in_bytes()))
    }

    /// Returns the size of the un-tiered records, and when their first segment got its first record.
    fn untiered(&self) -> (u64, Option<i64>) {
        let from = self.remote.last_known_end();
        let waiting = self.log.suffix_from(from);
        let is_here =
            |place: &LogPosition| place.offset == from && place.segment_base == waiting.first_base;
        let tiered_to = self.remote.tiered_to.lock().filter(is_here);
        let tiered = tiered_to.map_or(0, |place| place.position);
        (
            waiting.bytes.saturating_sub(tiered),
            waiting.first_append_ms,
        )
    }

    /// Returns when the oldest segment with un-tiered records got its first record, in ms.
    pub(crate) fn oldest_untiered_ms(&self) -> Option<i64> {
        self.log
            .suffix_from(self.remote.last_known_end())
            .first_append_ms
    }

    /// Returns `true` if the oldest un-tiered record has waited longer than
    /// `strandline.tier.max.delay.ms`. `next` is the end of the tiered records.
    fn has_waited_too_long(&self, next: Offset, now_ms: i64) -> bool {
        let delay_ms = self.config().strandline_tier_max_delay_ms;
        let first_ms = self.log.suffix_from(next).first_append_ms;
        let since_ms = self.remote.waiting_since_ms(first_ms, now_ms);
        delay_ms > 0 && since_ms.is_some_and(|at| waits_too_long(at, now_ms, delay_ms))
    }

    /// Returns `true` if the chain is open, and a segment is sealed or has waited too long.
    pub(crate) fn is_upload_due(&self, now_ms: i64) -> bool {
        let Some(remote) = self.remote.get() else {
            return false;
        };
        let next = remote
            .highest_offset()
            .map_or(self.log.log_start_offset(), |h| h + 1);
        // Always call this, because it records when the first un-tiered record arrived.
        let is_late = self.has_waited_too_long(next, now_ms);
        self.is_uploading() && (is_late || self.is_sealed_and_due(next, now_ms))
    }

    /// Returns `true` if [`Partition::tier`] has work to do. This check is cheap.
    pub fn needs_tiering(&self, now_ms: i64) -> bool {
        let config = self.config();
        if !self.remote.exists() || self.remote.is_contested() {
            return false;
        }
        if !config.remote_storage_enable {
            return self.must_purge();
        }
        // Until the manifest is loaded, assume that any record may need uploading.
        let Some(remote) = self.remote.get() else {
            return self.log.log_end_offset() > 0;
        };
        let next = remote
            .highest_offset()
            .map_or(self.log.log_start_offset(), |h| h + 1);
        self.is_upload_due(now_ms)
            || self.log.log_start_offset() < remote.view().log_start_offset()
            || self.expiry_is_due(&remote, now_ms)
            || next < self.log.local_log_start_offset()
            || self.is_sweep_due(now_ms)
            || self.is_class_change_due(now_ms)
    }

    /// Applies retention to the bucket, uploads the next due range and applies local retention.
    /// Returns `true` if there may be more to upload. Fails if the current leadership ends during
    /// the call.
    pub async fn tier(self: &Arc<Self>, io: &Pool, clock: &Clock) -> Result<bool, TieringError> {
        let mut setbacks = Setbacks::default();
        let tiered = self.tier_with(true, &mut setbacks, io, clock).await;
        setbacks.log(self);
        tiered
    }

    /// Returns `true` if the topic was deleted or another broker leads the partition.
    pub(crate) fn has_stopped_tiering(&self) -> bool {
        self.log.is_deleted() || self.remote.leadership.epoch().is_none()
    }

    /// Like [`Partition::tier`], but skips the upload unless `may_upload` is set.
    pub(crate) async fn tier_with(
        self: &Arc<Self>,
        may_upload: bool,
        setbacks: &mut Setbacks,
        io: &Pool,
        clock: &Clock,
    ) -> Result<bool, TieringError> {
        let epoch = self.leader_epoch();
        if self.remote.leadership.epoch().is_none() {
            return Err(TieringError::LeadershipOver { epoch });
        }
        if self.must_purge() {
            self.purge(epoch, io, clock).await?;
            return Ok(false);
        }
        let remote = self.remote.open().await?;
        self.remote.is_purged.store(false, Ordering::Relaxed);
        if remote.view().manifest().deleted {
            // Read the chain again next time, in case an operator removes the tombstone.
            self.remote.forget();
            return Err(TieringError::Deleted);
        }
        self.note_table(&remote);
        self.remote.check_matches_log(&remote, &self.log)?;
        self.find_tiered_end(&remote, io).await?;
        self.follow_log_start(&remote, io).await?;
        // If manifests are lost, a commit would take their numbers and prevent their restoration.
        self.dropped_offsets(&remote, epoch).await?;
        self.expire_or_wait(&remote, epoch, setbacks, io, clock)
            .await?;
        let mut has_uploaded = false;
        if !self.is_store_full() {
            self.record_dropped(&remote, epoch).await?;
            has_uploaded = may_upload
                && self.is_uploading()
                && self.upload_next(&remote, epoch, io, clock).await?;
        }
        if has_uploaded {
            self.merge(&remote, epoch, setbacks).await?;
        }
        self.sweep_if_due(&remote, epoch, setbacks).await?;
        if !has_uploaded {
            // Copying objects takes long, so it waits until the partition has no backlog.
            self.change_class_if_due(&remote, epoch, setbacks).await?;
        }
        remote.preload_lists();
        // The steps above may have loaded another writer's manifests.
        self.remote.check_matches_log(&remote, &self.log)?;
        let (partition, now_ms) = (Arc::clone(self), clock.now_ms());
        self.run(io, move || partition.apply_sealed_retention(now_ms))
            .await?;
        Ok(has_uploaded)
    }

    /// Finds and caches the position in the local segment where the tiered records end.
    async fn find_tiered_end(
        self: &Arc<Self>,
        remote: &RemotePartition,
        io: &Pool,
    ) -> Result<(), TieringError> {
        let end = remote.view().end_offset().unwrap_or(0);
        let is_known = |place: &LogPosition| place.offset == end;
        if self.remote.tiered_to.lock().as_ref().is_some_and(is_known) {
            return Ok(());
        }
        let partition = Arc::clone(self);
        let place = self.run(io, move || partition.log.position_of(end)).await?;
        *self.remote.tiered_to.lock() = place;
        Ok(())
    }

    /// Returns `true` if tiering was disabled and the tiered data still has to be deleted.
    fn must_purge(&self) -> bool {
        let config = self.config();
        // The policy `drop` may have deleted segments since the last purge.
        let is_done = || {
            self.remote.is_purged.load(Ordering::Relaxed)
                && self.log.log_start_offset() >= self.log.local_log_start_offset()
        };
        !config.remote_storage_enable && config.remote_log_delete_on_disable && !is_done()
    }

    /// Moves the log start to the local log start and deletes the tiered data.
    async fn purge(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        io: &Pool,
        clock: &Clock,
    ) -> Result<(), TieringError> {
        let partition = Arc::clone(self);
        self.run(io, move || {
            partition
                .log
                .set_log_start_offset(partition.log.local_log_start_offset())
        })
        .await?;
        let remote = self.remote.open().await?;
        match remote.clear(epoch, clock.now_ms()).await {
            Ok(()) | Err(TieringError::Deleted) => {}
            Err(error) => return Err(error),
        }
        self.note_table(&remote);
        self.remote.forget();
        self.remote.is_purged.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Runs blocking disk work on the I/O pool.
    async fn run<T: Send + 'static>(
        &self,
        io: &Pool,
        work: impl FnOnce() -> Result<T, LogError> + Send + 'static,
    ) -> Result<T, TieringError> {
        let done = io.run(work).await.map_err(|_| TieringError::Cancelled)?;
        done.map_err(|e| TieringError::Source(as_io(e)))
    }

    /// Uploads the next range below the high watermark and the last stable offset (S-1). Returns
    /// `false` if no range is due.
    ///
    /// A range normally extends to the end of a sealed (rolled) segment. It can end earlier if its
    /// first record has waited too long. Each call uploads one range, so a large backlog does not
    /// block other partitions.
    async fn upload_next(
        self: &Arc<Self>,
        remote: &Arc<RemotePartition>,
        epoch: LeaderEpoch,
        io: &Pool,
        clock: &Clock,
    ) -> Result<bool, TieringError> {
        let end = remote.view().end_offset();
        let from = end.unwrap_or(0).max(self.log.log_start_offset());
        let now_ms = clock.now_ms();
        let offsets = self.log.offsets();
        let in_cut = self.limits_of_cut(remote);
        let limit = offsets
            .high_watermark
            .min(offsets.last_stable)
            .min(in_cut.end);
        let is_due = self.is_sealed_and_due(from, now_ms);
        let is_late = self.has_waited_too_long(from, now_ms);
        if limit <= from || offsets.log_start > in_cut.start || !is_due && !is_late {
            return Ok(false);
        }
        // The chain may still end below the log start, if retention has waited for the same cut.
        if end.is_some_and(|end| end < from) && in_cut.end != Offset::MAX {
            return Ok(false);
        }
        let Some(range) = self.range(from, limit, io).await? else {
            return Ok(false);
        };
        // The first records were deleted in the meantime. The next call must handle that first.
        if range.base_offset > from || !range.ends_segment && !is_late {
            return Ok(false);
        }
        let ends_segment = range.ends_segment;
        match self
            .upload(remote, range.clone(), limit, epoch, now_ms)
            .await
        {
            Err(damaged @ TieringError::DamagedSource { .. }) => {
                if !self.has_damage_returned() && self.hand_over_after_damage() {
                    return Err(damaged);
                }
                self.upload_around_damage(remote, range, epoch, io, now_ms)
                    .await?;
            }
            // An earlier upload of this range may have succeeded although it returned an error. If
            // the reloaded manifest has not advanced, the overlap is a permanent error.
            Err(overlap @ TieringError::Overlap { .. }) => {
                remote.refresh().await?;
                if remote.view().end_offset() <= end {
                    return Err(overlap);
                }
            }
            uploaded => uploaded?,
        }
        self.remote.reset_waiting_since(ends_segment);
        Ok(true)
    }

    async fn range(
        self: &Arc<Self>,
        from: Offset,
        limit: Offset,
        io: &Pool,
    ) -> Result<Option<LogRange>, TieringError> {
        let partition = Arc::clone(self);
        self.run(io, move || partition.log.range_from(from, limit))
            .await
    }

    async fn upload(
        &self,
        remote: &RemotePartition,
        range: LogRange,
        limit: Offset,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let (base_offset, bytes) = (range.base_offset, range.slice.len);
        let source = Arc::new(range);
        remote.upload(source, limit, epoch, now_ms).await?;
        tracing::debug!(partition = %self.id, base_offset, bytes, "range tiered");
        Ok(())
    }

    /// Handles a damaged batch that no other replica can provide. Uploads the records before the
    /// batch and marks the damaged offsets as a gap, so later batches can still be tiered.
    async fn upload_around_damage(
        self: &Arc<Self>,
        remote: &RemotePartition,
        range: LogRange,
        epoch: LeaderEpoch,
        io: &Pool,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let base = range.base_offset;
        let found = self.run(io, move || range.find_damage()).await?;
        let Some(Damage { from, to, reason }) = found else {
            // The upload saw damage, but this second read did not. Let the next upload try again.
            return Err(TieringError::Cancelled);
        };
        if from > base
            && let Some(intact) = self.range(base, from, io).await?
        {
            self.upload(remote, intact, from, epoch, now_ms).await?;
        }
        let lost = to - from;
        tracing::error!(
            partition = %self.id, from, to, lost, reason,
            "records are damaged on the disk and cannot be tiered: uploads skip them and leave a gap"
        );
        self.record_gap(remote, from..to, epoch).await
    }

    /// Advances the log start offset to the value in the manifest. Retention may have raised that
    /// value without this broker saving it (S-22).
    async fn follow_log_start(
        self: &Arc<Self>,
        remote: &RemotePartition,
        io: &Pool,
    ) -> Result<(), TieringError> {
        let start = remote.view().log_start_offset();
        if start <= self.log.log_start_offset() {
            return Ok(());
        }
        self.save_log_start(start, io).await
    }

    /// Moves the log start and persists it immediately. Otherwise the log start could point to
    /// deleted records after a crash.
    pub(super) async fn save_log_start(
        self: &Arc<Self>,
        start: Offset,
        io: &Pool,
    ) -> Result<(), TieringError> {
        let partition = Arc::clone(self);
        self.run(io, move || {
            partition.log.set_log_start_offset(start)?;
            partition.log.persist_log_start()
        })
        .await
    }

    /// Deletes expired local segments and rolls the active segment if it is due (S-20, L-30, L-5).
    /// Call this every `log.retention.check.interval.ms`. Blocks on the disk.
    pub fn apply_local_retention(&self, now_ms: i64) -> Result<(), LogError> {
        let outcome = self
            .log
            .apply_retention(now_ms, self.remote.highest_offset())?;
        self.note_deleted(outcome);
        Ok(())
    }

    /// Applies local retention without rolling the active segment. With zero local retention, every
    /// call would otherwise roll a segment and cause another upload.
    pub(super) fn apply_sealed_retention(&self, now_ms: i64) -> Result<(), LogError> {
        let outcome = self
            .log
            .apply_retention_to_sealed(now_ms, self.remote.highest_offset())?;
        self.note_deleted(outcome);
        Ok(())
    }

    pub(super) fn note_deleted(&self, outcome: RetentionOutcome) {
        if outcome.deleted_segments > 0 {
            let partition = &self.id;
            let (segments, bytes) = (outcome.deleted_segments, outcome.deleted_bytes);
            tracing::debug!(%partition, segments, bytes, "local segments deleted");
            self.waiters.wake_readers();
        }
    }
}
