//! A leader's part in a cut of the recovery catalogue; see `docs/formats/recovery-catalogue.md`.
//!
//! **Consistency**: only committed records are exported. Compaction stops at a captured partition's
//! last stable offset, so that it removes no record in favour of one that is not in the cut.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use strandline_env::yield_on_any_thread;
use strandline_log::{Log, LogError};
use strandline_recovery::{Content, ExportedLog, Packer, RecoveryError, Resume, Update};
use strandline_tiering::{RemotePartition, TieringError};
use strandline_types::{LeaderEpoch, Offset};

use crate::host::Host;
use crate::partition::Partition;

const READ_BYTES: usize = 4 << 20;
/// Other threads can run after this many bytes were read or checked.
const STEP_BYTES: usize = 256 << 10;
/// A compacted log is exported again once its pieces exceed twice its size by this much.
const SLACK_BYTES: u64 = 1 << 20;
/// After an outage, a partition uploads its backlog once, to its chain, if it exceeds a segment by this much.
const BACKLOG_BYTES: u64 = 64 << 20;

const DELETED: ExportError = ExportError::Skipped("its records were deleted during the export");

/// Why a partition was not exported.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The packer has failed, so the whole export is lost.
    #[error(transparent)]
    Upload(#[from] RecoveryError),
    /// The chain cannot be read.
    #[error(transparent)]
    Chain(#[from] TieringError),
    /// The local log cannot be read.
    #[error(transparent)]
    Log(#[from] LogError),
    /// Any other reason.
    #[error("{0}")]
    Skipped(&'static str),
}

/// While this exists, the partition's high watermark stands still.
#[derive(Debug)]
pub struct CommitHold(Arc<Partition>);

/// A partition's offsets at a cut.
#[derive(Debug, Clone)]
pub struct Captured {
    /// The partition.
    pub partition: Arc<Partition>,
    /// The epoch in which this broker led it.
    pub leader_epoch: LeaderEpoch,
    /// From the log start offset to the high watermark.
    pub offsets: Range<Offset>,
    /// The cut has decided all transactions below this offset.
    last_stable: Offset,
    _compaction_limit: Option<Arc<Offset>>,
}

impl Drop for CommitHold {
    fn drop(&mut self) {
        self.0.commit_holds.fetch_sub(1, Ordering::AcqRel);
        self.0.commit_written();
    }
}

impl Partition {
    /// Stops the high watermark. Appends and replication continue.
    pub fn hold_commits(self: &Arc<Self>) -> CommitHold {
        let _no_commit = self.leader.lock();
        self.commit_holds.fetch_add(1, Ordering::AcqRel);
        CommitHold(Arc::clone(self))
    }

    /// Returns `None` if this broker does not lead the partition, or does not know its high watermark yet.
    pub fn capture(self: &Arc<Self>) -> Option<Captured> {
        let leader_epoch = self.remote.leadership.epoch()?;
        let is_compacted = self.config.load().cleanup_policy.compact;
        let limit = is_compacted.then(|| self.log.limit_compaction());
        let is_current = self.is_high_watermark_current();
        // Both are read before the high watermark, so that they cannot be newer than it.
        let (start, last_stable) = (self.log.log_start_offset(), self.log.last_stable_offset());
        is_current.then(|| Captured {
            partition: Arc::clone(self),
            leader_epoch,
            offsets: start..self.log.high_watermark().max(start),
            last_stable: last_stable.max(start),
            _compaction_limit: limit,
        })
    }

    /// Returns the log start and the end that the chain may reach now.
    ///
    /// A chain that is ahead of the newest cut could hold a part of a transaction, or lack records
    /// that the cut's group offsets need. So a partition with transactions waits for the next cut,
    /// as long as cuts succeed and the disk has space.
    pub(super) fn limits_of_cut(&self, remote: &RemotePartition) -> Range<Offset> {
        let shared = &self.neighbours;
        // Kafka Streams deletes the records of these topics as soon as it has committed their offsets.
        let is_repartition = self.id.topic.as_str().ends_with("-repartition");
        let must_wait = self.clock.monotonic_ms() < shared.next_cut_by_ms.load(Ordering::Relaxed)
            && !shared.is_above_watermark.load(Ordering::Relaxed)
            && !self.log.is_disk_full()
            && (is_repartition || self.log.has_transactions());
        if !must_wait {
            return Offset::MAX..Offset::MAX;
        }
        let cut = self.in_cut.lock().clone();
        cut.start.max(remote.view().log_start_offset())..cut.end
    }
}

impl Captured {
    /// Returns where the tiered records end, as far as this broker knows.
    pub fn tiered_end(&self) -> Offset {
        self.partition.remote.last_known_end()
    }

    /// Returns which records the catalogue should hold.
    pub fn content(&self, with_untiered: bool) -> Content {
        let config = self.partition.config.load();
        if config.cleanup_policy.compact {
            Content::Compacted
        } else if !config.remote_storage_enable {
            Content::Nothing
        } else if with_untiered && self.partition.is_uploading() {
            Content::Untiered
        } else {
            Content::OnlyTiered
        }
    }

    /// Records that a cut with this partition was committed. A partition that the cut lacks gains
    /// nothing by waiting for cuts.
    pub fn note_cut(&self, is_exported: bool) {
        *self.partition.in_cut.lock() = match is_exported {
            // A rebuild aborts the open transactions, so a table must not get their records yet.
            true => self.offsets.start..self.last_stable,
            false => Offset::MAX..Offset::MAX,
        };
    }

    /// Adds the records that the catalogue lacks to `packer`.
    pub async fn export(
        &self,
        resume: &Resume,
        packer: &mut Packer,
        host: &Host,
    ) -> Result<Update, ExportError> {
        let config = host.config.get();
        let content = self.content(config.strandline.recovery_untiered_enable);
        let mut log = ExportedLog {
            content,
            log_start_offset: self.offsets.start,
            tiered_end: self.find_tiered_end(content, resume).await?,
            end_offset: self.offsets.end,
            last_epoch: resume.last_epoch,
            ..ExportedLog::default()
        };
        let now_ms = host.clock.now_ms();
        let is_continued = self.continues(&log, resume, now_ms);
        let mut at = log.log_start_offset.max(log.tiered_end);
        if is_continued {
            at = at.max(resume.offsets.end);
        }
        let has_records = matches!(content, Content::Compacted | Content::Untiered);
        if has_records && at < log.end_offset {
            let is_late = now_ms.saturating_sub(resume.since_ms) > config.cut_timeout_ms();
            self.check_room(content, is_late, now_ms)?;
        }
        if has_records {
            // Keep the progress after an error, unless it would replace more than it holds.
            let keeps_progress = is_continued || resume.offsets.is_empty();
            let fails_at = self.partition.export_fails_at.load(Ordering::Relaxed);
            if !keeps_progress && (at..log.end_offset).contains(&fails_at) {
                // Otherwise each cut would upload the records before the damage, and discard them.
                self.read(fails_at..log.end_offset, host).await?;
            }
            match self.add_pieces(at, &mut log, packer, host).await {
                Ok(()) => {}
                Err(error @ (ExportError::Log(_) | ExportError::Skipped(_))) if keeps_progress => {
                    tracing::debug!(partition = %self.partition.id, %error, "the cut lacks this partition's newest records");
                    log.stale_since_ms = Some(resume.since_ms);
                }
                Err(error) => return Err(error),
            }
        }
        // A follower may have truncated the log in the meantime.
        if !self.partition.has_led_since(self.leader_epoch) {
            return Err(ExportError::Skipped("the leader has changed"));
        }
        Ok(Update { is_continued, log })
    }

    async fn add_pieces(
        &self,
        mut at: Offset,
        log: &mut ExportedLog,
        packer: &mut Packer,
        host: &Host,
    ) -> Result<(), ExportError> {
        while at < log.end_offset {
            // Local retention may have deleted all the remaining records after their upload.
            if self.partition.log.local_log_start_offset() >= log.end_offset
                && self.tiered_end() >= log.end_offset
            {
                log.tiered_end = self.tiered_end();
                break;
            }
            let (batches, offsets, epoch) = self.read(at..log.end_offset, host).await?;
            if offsets.start > at {
                // The local log has lost these records. That is harmless only if they are tiered.
                let tiered_end = self.tiered_end();
                if tiered_end >= offsets.start {
                    log.tiered_end = tiered_end;
                } else if self.partition.log.log_start_offset() > at {
                    return Err(DELETED);
                }
            }
            (at, log.last_epoch) = (offsets.end, epoch);
            log.push(packer.add(batches, offsets).await?);
        }
        Ok(())
    }

    /// Reads the first batches of `range`. If one is damaged, another replica should lead.
    async fn read(&self, range: Range<Offset>, host: &Host) -> Result<Batches, ExportError> {
        let (partition, from) = (&self.partition, range.start);
        let source = Arc::clone(&partition.log);
        let read = host.io.run(move || read(&source, range)).await;
        let read = read.map_err(|_| RecoveryError::Cancelled)?;
        if let Err(ExportError::Log(error @ LogError::Corrupt { .. })) = &read
            && partition.has_led_since(self.leader_epoch)
        {
            let hands_over = !partition.has_damage_returned() && partition.hand_over_after_damage();
            if partition.export_fails_at.swap(from, Ordering::Relaxed) != from {
                tracing::error!(
                    partition = %partition.id, from, hands_over, %error,
                    "the recovery catalogue cannot get a batch that is damaged on this disk: leadership moves to another in-sync replica if there is one"
                );
            }
        }
        read
    }

    async fn find_tiered_end(
        &self,
        content: Content,
        resume: &Resume,
    ) -> Result<Offset, TieringError> {
        let remote = &self.partition.remote;
        if !content.is_tiered() || self.offsets.end == 0 {
            return Ok(0);
        }
        if remote.get().is_none()
            && (content, self.offsets.end) == (resume.content, resume.end_offset)
        {
            return Ok(resume.tiered_end);
        }
        remote.open().await?;
        Ok(self.tiered_end())
    }

    /// Returns `true` if the catalogue's pieces are the beginning of what it needs now.
    fn continues(&self, next: &ExportedLog, resume: &Resume, now_ms: i64) -> bool {
        let (log, exported) = (&self.partition.log, &resume.offsets);
        let needed = next.log_start_offset.max(next.tiered_end);
        // After an unclean election, the same offsets can have other records.
        let is_same_log = exported.end <= next.end_offset
            && log.epoch_for_offset(exported.end.saturating_sub(1)) == Some(resume.last_epoch);
        let has_start = exported.start <= needed.max(log.local_log_start_offset());
        if exported.is_empty() || next.content != resume.content || !is_same_log || !has_start {
            return false;
        }
        if next.content != Content::Compacted {
            return true;
        }
        // Compaction may have removed a tombstone that was never exported.
        let retention_ms = self.partition.config.load().delete_retention_ms;
        let may_lack_tombstone = exported.end < log.active_base_offset()
            && now_ms.saturating_sub(resume.since_ms) >= retention_ms;
        !may_lack_tombstone && resume.bytes <= 2 * log.size_in_bytes() + SLACK_BYTES
    }

    fn check_room(&self, content: Content, is_late: bool, now_ms: i64) -> Result<(), ExportError> {
        let partition = &self.partition;
        let is_tight = partition.log.is_disk_full()
            || partition
                .neighbours
                .is_above_watermark
                .load(Ordering::Relaxed);
        if is_tight && partition.is_store_on_log_disk() {
            return Err(ExportError::Skipped(
                "the bucket is on a disk that is nearly full",
            ));
        }
        let limit = partition.log.config().segment_bytes + BACKLOG_BYTES;
        if content == Content::Untiered && is_late && partition.tier_lag(now_ms).bytes > limit {
            return Err(ExportError::Skipped("its backlog is tiered first"));
        }
        Ok(())
    }
}

/// Batches, their offsets, and the epoch of the last one.
type Batches = (Bytes, Range<Offset>, LeaderEpoch);

/// Returns the first batches of `range`. Blocks.
fn read(log: &Log, range: Range<Offset>) -> Result<Batches, ExportError> {
    let from = range.start.max(log.local_log_start_offset());
    let mut read = log.read(from, READ_BYTES, range.end, true)?;
    let bytes = read.join(STEP_BYTES, yield_on_any_thread)?;
    let batches = read.batches()?;
    let (Some(first), Some(last)) = (batches.first(), batches.last()) else {
        return Err(DELETED);
    };
    let mut checked = 0;
    for batch in &batches {
        batch.verify_crc().map_err(|error| LogError::Corrupt {
            path: log.folder().to_owned(),
            reason: error.to_string(),
        })?;
        checked += batch.size_in_bytes();
        if checked >= STEP_BYTES {
            checked = 0;
            yield_on_any_thread();
        }
    }
    let offsets = from.min(first.header().base_offset)..last.header().next_offset();
    Ok((bytes, offsets, last.header().partition_leader_epoch))
}
