//! Captures a partition's offsets at a cut, and exports the records that the catalogue lacks.
//!
//! **Consistency**: only committed records are exported. Compaction stops at a captured partition's
//! last stable offset, so that it removes no record in favour of one that is not in the cut.

use std::ops::Range;
use std::sync::Arc;

use strandline_recovery::{Content, ExportedLog, Join, Packer, Resume, Update};
use strandline_tiering::TieringError;
use strandline_types::Offset;

use crate::export::erasures;
use crate::export::error::{DELETED, ExportError};
use crate::export::source::ExportSource;
use crate::host::Host;
use crate::led_partition::{LedPartition, StoreSpace};

/// A compacted log is exported again once its pieces exceed twice its size by this much.
const SLACK_BYTES: u64 = 1 << 20;
/// After an outage, a partition uploads its backlog once, to its chain, if it exceeds a segment by this much.
const BACKLOG_BYTES: u64 = 64 << 20;

/// A partition's offsets at a cut.
#[derive(Debug, Clone)]
pub struct Captured {
    /// The partition.
    pub partition: LedPartition,
    /// From the log start offset to the high watermark.
    pub offsets: Range<Offset>,
    /// The cut has decided all transactions below this offset.
    last_stable: Offset,
    /// Set if compaction may have erased values that the catalogue still has: the log's `cleanings`.
    pub erasure: Option<u32>,
    _compaction_limit: Option<Arc<Offset>>,
}

impl Captured {
    /// Returns `None` if the leader does not know its high watermark yet.
    pub fn take(partition: LedPartition, source: &ExportSource) -> Option<Self> {
        let log = partition.log();
        let limit = partition
            .config()
            .cleanup_policy
            .compact
            .then(|| log.limit_compaction());
        let is_current = partition.is_high_watermark_current();
        // Both are read before the high watermark, so that they cannot be newer than it.
        let (start, last_stable) = (log.stored_start_offset(), log.last_stable_offset());
        is_current.then_some(Self {
            erasure: source
                .erasures
                .due(&partition, source.host.clock.monotonic_ms()),
            offsets: start..log.high_watermark().max(start),
            last_stable: last_stable.max(start),
            _compaction_limit: limit,
            partition,
        })
    }

    /// Returns which records the catalogue should hold.
    pub fn content(&self, with_untiered: bool) -> Content {
        let config = self.partition.config();
        if self.partition.is_compacted_locally() {
            Content::Compacted
        } else if !config.remote_storage_enable {
            Content::Nothing
        } else if with_untiered
            && self.partition.chain().exists()
            && !config.remote_log_copy_disable
        {
            Content::Untiered
        } else {
            Content::OnlyTiered
        }
    }

    /// Records that a cut with this partition was committed. A partition that the cut lacks gains
    /// nothing by waiting for cuts.
    pub fn note_cut(&self, is_exported: bool, source: &ExportSource) {
        if let Some(cleanings) = self.erasure.filter(|_| is_exported) {
            source
                .erasures
                .done(&self.partition, cleanings, &source.host);
        }
        self.partition.set_cut(match is_exported {
            // A rebuild aborts the open transactions, so a table must not get their records yet.
            true => self.offsets.start..self.last_stable,
            false => Offset::MAX..Offset::MAX,
        });
    }

    /// Adds the records that the catalogue lacks to `packer`.
    pub async fn export(
        &self,
        resume: &Resume,
        packer: &mut Packer,
        source: &ExportSource,
    ) -> Result<Update, ExportError> {
        let config = source.host.config.get();
        let content = self.content(config.strandline.recovery_untiered_enable);
        let mut log = ExportedLog {
            content,
            log_start_offset: self.offsets.start,
            tiered_end: self.find_tiered_end(content, resume).await?,
            end_offset: self.offsets.end,
            last_epoch: resume.last_epoch,
            ..ExportedLog::default()
        };
        let now_ms = source.host.clock.now_ms();
        let is_continued = self.continues(&log, resume, now_ms);
        let mut at = log.log_start_offset.max(log.tiered_end);
        if is_continued {
            at = at.max(resume.offsets.end);
        }
        let has_records = matches!(content, Content::Compacted | Content::Untiered);
        if has_records && at < log.end_offset {
            self.check_room(content, resume, &source.host)?;
        }
        let join = resume
            .join
            .filter(|it| has_records && is_continued && self.may_join(*it, &log));
        let mut joined_from = None;
        if let Some(join) = join
            && let Some(joined) = self
                .join((join, resume), log.clone(), packer, source)
                .await?
        {
            (log, joined_from) = (joined, Some(join.from));
        } else if has_records {
            // Keep the progress after an error, unless it would replace more than it holds.
            let keeps_progress = is_continued || resume.offsets.is_empty();
            let fails_at = source.fails_at(&self.partition).filter(|_| !keeps_progress);
            if let Some(fails_at) = fails_at.filter(|it| (at..log.end_offset).contains(it)) {
                // Otherwise each cut would upload the records before the damage, and discard them.
                source
                    .read(&self.partition, fails_at..log.end_offset)
                    .await?;
            }
            match self.add_pieces(at, &mut log, packer, source).await {
                Ok(()) => {}
                Err(error @ (ExportError::Log(_) | ExportError::Skipped(_))) if keeps_progress => {
                    tracing::debug!(partition = %self.partition.id(), %error, "the cut lacks this partition's newest records");
                    log.stale_since_ms = Some(resume.since_ms);
                }
                Err(error) => return Err(error),
            }
        }
        // A follower may have truncated the log in the meantime.
        if self.partition.current_epoch().is_none() {
            return Err(ExportError::Skipped("the leader has changed"));
        }
        Ok(Update {
            is_continued,
            goes_back: self.goes_back(resume),
            must_erase: erasures::has_deadline(&self.partition),
            joined_from,
            log,
        })
    }

    /// Returns `true` if the log has the same records as the pieces that `join` replaces.
    fn may_join(&self, join: Join, next: &ExportedLog) -> bool {
        let log = self.partition.log();
        let is_same = match next.content {
            // An erasure would not find the objects of the replaced pieces.
            Content::Compacted => {
                join.from >= log.active_base_offset() && !erasures::has_deadline(&self.partition)
            }
            _ => {
                join.from.max(next.tiered_end).max(next.log_start_offset)
                    >= log.local_log_start_offset()
            }
        };
        is_same && self.partition.store_space() == StoreSpace::Enough
    }

    /// Exports the new records together with those of `join`. Returns `None` if the old pieces must stay.
    async fn join(
        &self,
        (join, resume): (Join, &Resume),
        mut log: ExportedLog,
        packer: &mut Packer,
        source: &ExportSource,
    ) -> Result<Option<ExportedLog>, ExportError> {
        let from = join.from.max(log.log_start_offset).max(log.tiered_end);
        match self.add_pieces(from, &mut log, packer, source).await {
            Ok(()) => Ok(Some(log).filter(|it| {
                self.may_join(join, it) && join.is_covered_by(it, resume.offsets.end)
            })),
            Err(ExportError::Log(_) | ExportError::Skipped(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns `true` if the log has lost records that the catalogue has (H-4).
    fn goes_back(&self, resume: &Resume) -> bool {
        let exported = &resume.offsets;
        let is_other =
            || self.partition.log().epoch_for_offset(exported.end - 1) > Some(resume.last_epoch);
        exported.end > self.offsets.start.max(exported.start)
            && (exported.end > self.offsets.end || is_other())
    }

    async fn add_pieces(
        &self,
        mut at: Offset,
        log: &mut ExportedLog,
        packer: &mut Packer,
        source: &ExportSource,
    ) -> Result<(), ExportError> {
        while at < log.end_offset {
            // Tiering may have overtaken the export.
            let tiered_end = self.partition.tiered_end();
            if log.content == Content::Untiered && tiered_end > at {
                (log.tiered_end, at) = (tiered_end, tiered_end);
                continue;
            }
            let (batches, offsets, epoch) =
                source.read(&self.partition, at..log.end_offset).await?;
            if offsets.start > at {
                // The local log has lost these records. That is harmless only if they are tiered.
                let tiered_end = self.partition.tiered_end();
                if tiered_end >= offsets.start {
                    log.tiered_end = tiered_end;
                } else if self.partition.log().stored_start_offset() > at {
                    return Err(DELETED);
                }
            }
            (at, log.last_epoch) = (offsets.end, epoch);
            log.push(packer.add(batches, offsets).await?);
        }
        Ok(())
    }

    async fn find_tiered_end(
        &self,
        content: Content,
        resume: &Resume,
    ) -> Result<Offset, TieringError> {
        let remote = self.partition.chain();
        if !content.is_tiered() || self.offsets.end == 0 {
            return Ok(0);
        }
        if remote.get().is_none()
            && (content, self.offsets.end) == (resume.content, resume.end_offset)
        {
            return Ok(resume.tiered_end);
        }
        remote.open().await?;
        Ok(self.partition.tiered_end())
    }

    /// Returns `true` if the catalogue's pieces are the beginning of what it needs now.
    fn continues(&self, next: &ExportedLog, resume: &Resume, now_ms: i64) -> bool {
        let (log, exported) = (self.partition.log(), &resume.offsets);
        let needed = next.log_start_offset.max(next.tiered_end);
        // After an unclean election, the same offsets can have other records.
        let is_same_log = exported.end <= next.end_offset
            && log.epoch_for_offset(exported.end.saturating_sub(1)) == Some(resume.last_epoch);
        let has_start = exported.start <= needed.max(log.local_log_start_offset());
        if matches!(next.content, Content::Nothing | Content::OnlyTiered) {
            // H-1: unless the topic says so, records that have reached the bucket stay there.
            return is_same_log && !self.partition.has_ended_tiering();
        }
        if exported.is_empty() || next.content != resume.content || !is_same_log || !has_start {
            return false;
        }
        if next.content != Content::Compacted {
            return true;
        }
        // Compaction may have removed a tombstone that was never exported.
        let retention_ms = self.partition.config().delete_retention_ms;
        let may_lack_tombstone = exported.end < log.active_base_offset()
            && now_ms.saturating_sub(resume.since_ms) >= retention_ms;
        !may_lack_tombstone
            && self.erasure.is_none()
            && resume.bytes <= 2 * log.size_in_bytes() + SLACK_BYTES
    }

    pub(super) fn check_room(
        &self,
        content: Content,
        resume: &Resume,
        host: &Host,
    ) -> Result<(), ExportError> {
        let is_late = host.clock.now_ms().saturating_sub(resume.since_ms)
            > host.config.get().cut_timeout_ms();
        let partition = &self.partition;
        if partition.store_space() != StoreSpace::Enough {
            return Err(ExportError::Skipped(
                "the bucket is on a disk that is nearly full",
            ));
        }
        let limit = partition.log().config().segment_bytes + BACKLOG_BYTES;
        if content == Content::Untiered && is_late && partition.untiered_bytes() > limit {
            return Err(ExportError::Skipped("its backlog is tiered first"));
        }
        Ok(())
    }
}
