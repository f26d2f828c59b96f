//! Applies retention to a partition's records in the bucket. Rules: S-21, S-22.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_env::{Clock, Pool};
use strandline_tiering::{ExpireRequest, RemotePartition, TieringError};
use strandline_types::LeaderEpoch;

use super::setbacks::Setbacks;
use crate::partition::Partition;

/// Maximum delay before failed retention in the bucket is retried.
const MAX_EXPIRY_WAIT_MS: i64 = 30_000;

impl Partition {
    /// Returns `true` if retention may have something to do in the bucket.
    pub fn expiry_is_due(&self, remote: &RemotePartition, now_ms: i64) -> bool {
        let config = self.config();
        let view = remote.view();
        let next_ms = self.remote.next_expiry_ms.load(Ordering::Relaxed);
        let is_full = self.is_store_full();
        // A deadline too far in the future means that the clock was set back.
        let is_time = is_full
            || now_ms >= next_ms
            || next_ms.saturating_sub(now_ms) > self.remote.expiry_interval_ms;
        let has_failed = self.remote.has_expiry_failed.load(Ordering::Relaxed);
        if !is_time && (has_failed && !self.must_expire_first(remote)) {
            return false;
        }
        let has_segments = view.base_offset().is_some();
        if has_segments && self.log.log_start_offset() > view.log_start_offset() {
            return true;
        }
        if !is_time {
            return false;
        }
        // Decide from the cached manifest, so an idle partition causes no store requests.
        let is_deleting = has_segments && config.cleanup_policy.delete;
        let is_too_old = || {
            config.retention_ms >= 0
                && view.may_hold_older_than(now_ms.saturating_sub(config.retention_ms))
        };
        // This can be true even if nothing can expire. Retention deletes only whole segments, so a
        // log usually stays slightly above its size limit.
        let is_too_large = || {
            u64::try_from(config.retention_bytes)
                .is_ok_and(|limit| view.size_in_bytes() + self.tier_lag(now_ms).bytes > limit)
        };
        // Object deletions can be pending even if no segment is left.
        let delete_ms = if is_full { i64::MAX } else { now_ms };
        remote.has_due_deletes(delete_ms) || is_deleting && (is_too_old() || is_too_large())
    }

    /// Returns `true` if DeleteRecords moved the log start past the end of the tiered records.
    /// Retention must then update the manifest first, or the next upload would leave a gap.
    fn must_expire_first(&self, remote: &RemotePartition) -> bool {
        let end = remote.view().end_offset();
        end.is_some_and(|end| self.log.log_start_offset() > end)
    }

    /// Applies retention to the bucket. A failure only schedules a retry, unless the next upload
    /// depends on retention.
    pub async fn expire_or_wait(
        self: &Arc<Self>,
        remote: &Arc<RemotePartition>,
        epoch: LeaderEpoch,
        setbacks: &mut Setbacks,
        io: &Pool,
        clock: &Clock,
    ) -> Result<(), TieringError> {
        let expired = self.expire(remote, epoch, io, clock).await;
        if expired.is_ok() || self.must_expire_first(remote) {
            return expired;
        }
        setbacks.tolerate("retention in the bucket", expired)?;
        self.remote.has_expiry_failed.store(true, Ordering::Relaxed);
        let wait_ms = self.remote.expiry_interval_ms.min(MAX_EXPIRY_WAIT_MS);
        let next_ms = clock.now_ms().saturating_add(wait_ms);
        self.remote.next_expiry_ms.store(next_ms, Ordering::Relaxed);
        Ok(())
    }

    /// Expires tiered segments that are below the log start or past retention, and then advances
    /// the log start (S-21, S-22).
    async fn expire(
        self: &Arc<Self>,
        remote: &Arc<RemotePartition>,
        epoch: LeaderEpoch,
        io: &Pool,
        clock: &Clock,
    ) -> Result<(), TieringError> {
        let now_ms = clock.now_ms();
        if !self.expiry_is_due(remote, now_ms) {
            return Ok(());
        }
        if remote.was_taken_over() {
            // The un-tiered bytes are unknown until this broker has written to the chain again.
            remote.take_over(epoch, now_ms).await?;
        }
        let config = self.config();
        let is_deleting = config.cleanup_policy.delete;
        let log_start_offset = self.log.log_start_offset();
        let request = ExpireRequest {
            log_start_offset: log_start_offset.min(self.limits_of_cut(remote).start),
            retention_ms: if is_deleting { config.retention_ms } else { -1 },
            retention_bytes: if is_deleting {
                config.retention_bytes
            } else {
                -1
            },
            local_unuploaded_bytes: self.tier_lag(now_ms).bytes,
            without_grace: self.is_store_full(),
        };
        let expired = remote.expire(request, epoch, now_ms).await?;
        let has_more = expired.has_more && expired.segments > 0;
        let wait_ms = if has_more {
            0
        } else {
            self.remote.expiry_interval_ms
        };
        let next_ms = now_ms.saturating_add(wait_ms);
        self.remote.next_expiry_ms.store(next_ms, Ordering::Relaxed);
        let has_failed = &self.remote.has_expiry_failed;
        has_failed.store(false, Ordering::Relaxed);
        if expired.segments > 0 {
            let partition = &self.id;
            let (segments, start) = (expired.segments, expired.log_start_offset);
            tracing::debug!(%partition, segments, log_start_offset = start, "tiered segments expired");
        }
        if expired.log_start_offset <= self.log.log_start_offset() {
            return Ok(());
        }
        self.save_log_start(expired.log_start_offset, io).await
    }
}
