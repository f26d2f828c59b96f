//! Uploads the next ranges of a partition's log, and handles damaged batches. Rules: K-4, K-6, S-1, S-8, S-49.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use strandline_env::{Parallelism, Pool};
use strandline_log::{CorruptRange, Damage, LogError};
use strandline_partition::tiering::Upload;
use strandline_partition::tiering::sealed::{self, Joined};
use strandline_partition::work::Kind;
use strandline_records::Recompression;
use strandline_tiering::{
    ExpireWithUpload, JoinedRange, Recompressed, RemotePartition, SegmentSource, Staged,
    TieringError,
};
use strandline_types::{LeaderEpoch, Offset, size_or_zero};

use crate::log_repair::disk;
use crate::partition::Partition;
use crate::suspicion;
use crate::tier_state::{entry, gaps, snapshot};

/// A smaller upload mostly waits for the store. It is never delayed, and needs no further connections.
pub(super) const LARGE_BYTES: u64 = 4 << 20;
/// This much data fills a connection with a part.
const PART_BYTES: u64 = 64 << 20;
/// A larger batch hardly compresses better, and a seek must decompress all of it.
const JOINED_BATCH_BYTES: usize = 256 << 10;

/// What an upload needs.
pub(crate) struct Uploader<'a> {
    pub(crate) partition: &'a Partition,
    pub(crate) remote: &'a RemotePartition,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) io: &'a Pool,
    pub(crate) now_ms: i64,
    /// The most ranges to write at once.
    pub(crate) max_ranges: usize,
}

impl Uploader<'_> {
    /// Returns the number of ranges, which is 0 if the log has none that the plan accepts.
    pub(super) async fn run(&self, plan: Upload) -> Result<usize, TieringError> {
        match self.run_once(plan).await {
            Err(error) if is_damage(&error) => self.after_damage(plan, error).await,
            uploaded => uploaded,
        }
    }

    async fn run_once(&self, plan: Upload) -> Result<usize, TieringError> {
        let end = self.remote.view().end_offset();
        let expiry = self.expiry(&plan);
        if let Some(least_end) = entry::whole_end(self.partition, end.unwrap_or(0)) {
            return if plan.limit < least_end {
                Ok(0)
            } else {
                self.upload_whole(plan.limit).await
            };
        }
        let range = self.range(plan).await?;
        let Some(range) =
            range.filter(|range| plan.accepts(range.base_offset(), range.ends_segment()))
        else {
            return Ok(0);
        };
        let ranges = self.with_backlog(range.clone(), plan).await;
        match self.upload(&range, &ranges[1..], plan.limit, expiry).await {
            // An earlier upload of this range may have succeeded although it returned an error. If
            // the reloaded manifest has not advanced, the overlap is a permanent error.
            Err(overlap @ TieringError::Overlap { .. }) => {
                self.remote.chain().refresh().await?;
                if self.remote.view().end_offset() <= end {
                    return Err(overlap);
                }
            }
            uploaded => uploaded?,
        }
        // The upload may only have committed the object of an earlier attempt.
        let is_partial = self.remote.view().end_offset() < Some(range.next_offset());
        let may_leave_records = range.ends_segment() || is_partial;
        self.partition
            .with_progress(self.epoch, |progress| progress.uploaded(may_leave_records));
        Ok(ranges.len())
    }

    /// Replaces the chain's records with all those of the log below `limit`.
    async fn upload_whole(&self, limit: Offset) -> Result<usize, TieringError> {
        let partition = self.partition;
        let staged = self
            .stage(partition.log.start().stored_offset()..limit)
            .await?;
        if !staged.is_empty() {
            self.remote
                .replacer()
                .replace_all(&staged, self.epoch, partition.clock.now_ms())
                .await?;
            partition.with_progress(self.epoch, |progress| progress.uploaded(false));
            tracing::info!(partition = %partition.id, end = limit, "the compacted log is in the bucket, and is compacted there from now on");
        }
        Ok(staged.len())
    }

    /// Writes the objects for these offsets without committing them.
    pub(crate) async fn stage(&self, offsets: Range<Offset>) -> Result<Vec<Staged>, TieringError> {
        let mut staged = Vec::new();
        if let Err(error) = self.stage_all(offsets.clone(), &mut staged).await {
            if is_damage(&error) {
                suspicion::suspect_offsets(self.partition, offsets);
            }
            self.remote.replacer().discard(&staged).await;
            return Err(error);
        }
        Ok(staged)
    }

    async fn stage_all(
        &self,
        offsets: Range<Offset>,
        staged: &mut Vec<Staged>,
    ) -> Result<(), TieringError> {
        let log = &self.partition.log;
        let cleanings = log.compaction().cleanings();
        let mut from = offsets.start;
        let limit = offsets.end;
        while from < limit
            && let Some(range) = self.range(Upload::of_all(from..limit)).await?
        {
            from = range.next_offset();
            staged.push(
                self.remote
                    .replacer()
                    .stage(self.source(range), self.epoch, self.now_ms)
                    .await?,
            );
        }
        // The local cleaner may have finished its last swap in the meantime.
        (log.compaction().cleanings() == cleanings)
            .then_some(())
            .ok_or(TieringError::SegmentsChanged)
    }

    fn source(&self, range: JoinedRange) -> Arc<dyn SegmentSource> {
        let config = self.partition.config();
        if config.strandline_cold_compression != "zstd" {
            return Arc::new(range);
        }
        let limit = config
            .max_message_bytes
            .min(config.max_decompressed_message_bytes);
        let max_batch_bytes = size_or_zero(limit).min(JOINED_BATCH_BYTES);
        Arc::new(Recompressed(
            range,
            Recompression {
                max_batch_bytes,
                level: config.compression_zstd_level,
            },
        ))
    }

    /// Adds the whole segments that follow `first`.
    async fn with_backlog(&self, first: JoinedRange, plan: Upload) -> Vec<JoinedRange> {
        let config = self.partition.config();
        // With a copy lag, the later segments may not be due yet.
        let are_due = config.remote_copy_lag_ms == 0 || config.remote_copy_lag_bytes == 0;
        let mut from = first.next_offset();
        let mut bytes = first.size_in_bytes();
        let mut ranges = vec![first];
        // An error shows again when its range is the first.
        while are_due
            && ranges.len() < self.max_ranges
            && bytes < PART_BYTES * Parallelism::get().upload_connections as u64
            && from < plan.limit
            && let Ok(Some(next)) = self
                .range(Upload {
                    from,
                    is_late: false,
                    ..plan
                })
                .await
            && next.ends_segment()
            && next.base_offset() == from
            && next.size_in_bytes() >= LARGE_BYTES
        {
            from = next.next_offset();
            bytes += next.size_in_bytes();
            ranges.push(next);
        }
        ranges
    }

    fn expiry(&self, plan: &Upload) -> Option<ExpireWithUpload> {
        let partition = self.partition;
        let now = snapshot::now(&self.partition.clock);
        Some(ExpireWithUpload {
            retention_ms: plan.retention_ms?,
            arrival_grace: partition.arrival_grace(),
            confirmed_ms: partition.broker_context.second_clock.confirmed_ms(now)?,
            deleted_by_ms: partition
                .with_progress(self.epoch, |progress| progress.deleted_by_ms)?,
        })
    }

    fn join(&self, plan: &Upload) -> Option<Joined> {
        let settings = snapshot::settings(self.partition);
        let segments = snapshot::segments_from(&self.partition.log, plan.from);
        sealed::join(&settings, plan, &segments, self.now_ms)
    }

    /// Returns the records of the plan's first object.
    async fn range(&self, plan: Upload) -> Result<Option<JoinedRange>, TieringError> {
        let mut from = plan.from;
        while from < plan.limit
            && let Some(joined) = self.join(&Upload { from, ..plan })
        {
            let log = Arc::clone(&self.partition.log);
            let limit = plan.limit.min(joined.end);
            let open = move || JoinedRange::of(&log, plan.from, limit, plan.is_late);
            if let Some(mut range) = on_disk(self.io, open).await? {
                range.max_mergeable_span_ms = joined.max_mergeable_span_ms;
                return Ok(Some(range));
            }
            // Compaction has left no batch in the rest of these segments.
            from = joined.end;
        }
        Ok(None)
    }

    /// Returns a guard that keeps the partition's table from its next step.
    async fn convert_ahead(&self, range: &JoinedRange) -> Option<Box<dyn Send>> {
        let convert = self.partition.broker_context.convert_ahead.get()?;
        let table = self.partition.memory(Kind::Table)?;
        match self.partition.failure(Kind::Table) {
            Some(_) => None,
            None => convert(table, self.remote, range).await,
        }
    }

    async fn upload(
        &self,
        first: &JoinedRange,
        following: &[JoinedRange],
        limit: Offset,
        expiry: Option<ExpireWithUpload>,
    ) -> Result<(), TieringError> {
        // The table takes no step until the upload has ended.
        let _table = match following {
            [] => self.convert_ahead(first).await,
            _ => None,
        };
        let first = self.source(first.clone());
        let following: Vec<_> = following
            .iter()
            .map(|range| self.source(range.clone()))
            .collect();
        let last = self
            .remote
            .uploader()
            .upload_and_expire(first, &following, limit, expiry, self.epoch, self.now_ms)
            .await?
            .entry;
        let base_offset = last.base_offset;
        let bytes = last.log_bytes;
        tracing::debug!(partition = %self.partition.id, base_offset, bytes, "range tiered");
        Ok(())
    }

    /// Returns `false` if aborted records before the corrupt range would count as committed without its markers.
    async fn may_skip(&self, corrupt: &CorruptRange) -> bool {
        let log = Arc::clone(&self.partition.log);
        let corrupt = corrupt.clone();
        let from = corrupt.damage.from;
        let aborts = on_disk(self.io, move || log.aborts().aborts_in(&corrupt)).await;
        aborts.is_ok_and(|all| all.iter().all(|aborted| aborted.first_offset >= from))
    }

    /// Repairs the log, and tries again. If every copy of a batch is bad, uploads the records before
    /// it and marks its offsets as a gap, so that later batches can still be tiered (H-14).
    async fn after_damage(&self, plan: Upload, error: TieringError) -> Result<usize, TieringError> {
        let partition = self.partition;
        let log = &self.partition.log;
        let end = self.remote.view().end_offset();
        let is_whole = entry::whole_end(partition, end.unwrap_or(0)).is_some();
        let base = if is_whole {
            0
        } else {
            end.unwrap_or(0).max(plan.from)
        }
        .max(log.local_log_start_offset());
        let joined = self.join(&Upload { from: base, ..plan });
        let next = joined.map(|joined| joined.end).filter(|_| !is_whole);
        let left = disk::repair(partition, self.io, base..next.unwrap_or(plan.limit)).await;
        let left = left.map_err(|error| TieringError::Source(io::Error::other(error)))?;
        let first = left
            .iter()
            .find(|flaw| flaw.0.damage.to > base && flaw.0.damage.from < plan.limit);
        let Damage {
            from, to, reason, ..
        } = match first {
            None => return self.run_once(plan).await,
            Some((corrupt, true))
                if !is_whole && corrupt.damage.to <= plan.limit && self.may_skip(corrupt).await =>
            {
                corrupt.damage.clone()
            }
            Some(_) => return Err(error),
        };
        let from = from.max(base);
        if from > base
            && let Some(intact) = self.range(Upload::of_all(base..from)).await?
        {
            self.upload(&intact, &[], from, None).await?;
        }
        let lost = to - from;
        tracing::error!(
            partition = %partition.id, from, to, lost, reason,
            "records are damaged on the disk and cannot be tiered: uploads skip them and leave a gap"
        );
        gaps::record(partition, self.remote, from..to, self.epoch).await?;
        let mut later = snapshot::segments_from(log, from).into_iter();
        let ends_segment = later.any(|segment| segment.is_sealed && segment.next_offset == to);
        partition.with_progress(self.epoch, |progress| progress.uploaded(ends_segment));
        Ok(1)
    }
}

fn is_damage(error: &TieringError) -> bool {
    match error {
        TieringError::DamagedSource { .. } => true,
        TieringError::Source(error) => {
            let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
            matches!(cause, Some(LogError::Corrupt { .. }))
        }
        _ => false,
    }
}

/// Runs blocking disk work on the I/O pool.
pub(super) async fn on_disk<T: Send + 'static>(
    io: &Pool,
    work: impl FnOnce() -> Result<T, LogError> + Send + 'static,
) -> Result<T, TieringError> {
    let done = io.run(work).await.map_err(|_| TieringError::Cancelled)?;
    done.map_err(|error| TieringError::Source(io::Error::other(error)))
}
