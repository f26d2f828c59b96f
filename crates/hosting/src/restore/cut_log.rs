//! Loads the records of a cut that a leader's log lacks. Rules: H-3, H-5.
//!
//! **Consistency**: the log is extended only if it is a prefix of the cut's. Otherwise it is replaced,
//! after all pieces were read once. **Crash safety**: the replica stays unsettled until it serves, so
//! the next start repeats the comparison.

use std::sync::Arc;

use strandline_cut::{ChainRange, Content, CutLog, CutStore, Layout, LogEnd, Piece};
use strandline_log::{Log, LogError, RemoteStart};
use strandline_partition::ChainHandle;
use strandline_records::{Batch, BatchHeader};
use strandline_types::Offset;

use crate::host::Host;
use crate::replica_manager::Queued;
use crate::restore::chain_log::remove_log;
use crate::restore_state::error::RestoreError;

/// The appended records are flushed after this many bytes, which bounds the writer's queue.
const FLUSH_BYTES: u64 = 16 << 20;

/// One partition and its state in the cut.
#[derive(Debug)]
pub(super) struct CutLoad<'a> {
    pub(super) host: &'a Host,
    pub(super) queued: &'a Queued,
    pub(super) cut_store: &'a CutStore,
    pub(super) saved: &'a CutLog,
    /// The end of the chain, if the log continues one.
    pub(super) tiered: Option<RemoteStart>,
    pub(super) accepts_loss: bool,
}

pub(super) fn end_of(log: &Log) -> LogEnd {
    let offset = log.log_end_offset();
    LogEnd {
        offset,
        epoch: log.epochs().history().latest_before(offset),
        is_empty: log.local_log_start_offset() >= offset,
    }
}

/// Returns `true` if the cut has records or offsets that come after the log's.
pub(super) fn is_ahead(saved: &CutLog, log: Option<&Log>, tiered_end: Offset) -> bool {
    log.is_none_or(|log| {
        end_of(log).is_before(saved, tiered_end, |at| log.epochs().epoch_for_offset(at))
    })
}

/// Fails if the chain lacks records that it had at the cut, unless the end of the topic's tiering
/// has emptied it since (H-1).
pub(super) fn check_chain(
    queued: &Queued,
    layout: &Layout,
    is_empty: bool,
) -> Result<(), RestoreError> {
    match &layout.missing_in_chain {
        Some(offsets) if !(is_empty && queued.settings.ends_tiering) => Err(RestoreError::Loss(
            format!("its manifests lack the offsets {offsets:?}"),
        )),
        _ => Ok(()),
    }
}

/// Runs `work` on the I/O pool, unless the partition's leader epoch is over.
pub(super) async fn on_disk<T: Send + 'static>(
    host: &Host,
    queued: &Queued,
    work: impl FnOnce(&Host, &Queued) -> Result<T, RestoreError> + Send + 'static,
) -> Result<T, RestoreError> {
    let own = host.clone();
    let queued = queued.clone();
    let job = move || own.replicas.while_queued(&queued, || work(&own, &queued));
    host.io.run(job).await?.ok_or(RestoreError::Superseded)?
}

/// Notes that the replica may lack records until it serves.
pub(super) async fn mark_unsettled(host: &Host, queued: &Queued) -> Result<(), RestoreError> {
    on_disk(host, queued, |host, queued| {
        let unsettled_replicas = &host.replicas.broker_context().unsettled_replicas;
        unsettled_replicas.add(&host.log_dirs, (queued.topic_id, queued.id.partition));
        Ok(())
    })
    .await
}

impl CutLoad<'_> {
    /// Returns the log with the cut's records.
    pub(super) async fn run(&self, log: Arc<Log>) -> Result<Arc<Log>, RestoreError> {
        let end = end_of(&log);
        let saved = self.saved;
        let tiered_end = self.tiered.as_ref().map_or(0, |tiered| tiered.next_offset);
        if !is_ahead(saved, Some(&log), tiered_end) {
            // The chain may not know of the latest DeleteRecords.
            let start = saved.log_start_offset;
            // A later leader may have reused the offsets.
            let has_same_records = end.is_empty
                || (log.epochs().epoch_for_offset(start - 1))
                    .is_some_and(|epoch| Some(epoch) <= saved.leader_epoch);
            if has_same_records && (log.start().stored_offset() + 1..=end.offset).contains(&start) {
                self.delete_before(&log, start).await?;
            }
            return Ok(log);
        }
        let bucket = saved.last_epoch;
        let ours = self.queued.image.leader_epoch;
        if bucket >= ours && !saved.pieces.is_empty() {
            return Err(RestoreError::OlderMetadata { bucket, ours });
        }
        mark_unsettled(self.host, self.queued).await?;
        let loaded = match end.is_empty {
            true => {
                self.fill(
                    log.clone(),
                    self.layout(log.start().stored_offset(), end.offset),
                )
                .await
            }
            false => self.extend_or_replace(&log, end).await,
        };
        let id = &self.queued.id;
        let topic_id = self.queued.topic_id;
        let log = match loaded {
            Err(RestoreError::Loss(why)) if self.accepts_loss => {
                tracing::error!(partition = %id, why, "continuing without records of the cut, as --accept-loss allows");
                self.host
                    .log_dirs
                    .log(id, topic_id)
                    .ok_or(RestoreError::Superseded)?
            }
            loaded => loaded?,
        };
        self.finish(&log).await?;
        let from = end.offset;
        let to = log.log_end_offset();
        tracing::info!(partition = %id, from, to, in_cut = saved.end_offset, start = log.log_start_offset(), "continuing the log from the cut");
        Ok(log)
    }

    fn layout(&self, log_start_offset: Offset, end: Offset) -> Layout {
        let chain = ChainRange {
            log_start_offset,
            end_offset: (end > log_start_offset).then_some(end),
            // The log is compared batch by batch while it is filled.
            shared_epoch: None,
        };
        Layout::of(self.saved, chain, |_| false)
    }

    fn check_chain(&self, layout: &Layout) -> Result<(), RestoreError> {
        let tiered = self.tiered.as_ref();
        let is_empty = tiered.is_none_or(|tiered| tiered.log_start_offset >= tiered.next_offset);
        check_chain(self.queued, layout, is_empty)
    }

    async fn extend_or_replace(
        &self,
        log: &Arc<Log>,
        end: LogEnd,
    ) -> Result<Arc<Log>, RestoreError> {
        if self.extend(log, end).await? {
            return Ok(Arc::clone(log));
        }
        let range = self
            .tiered
            .as_ref()
            .map(|tiered| (tiered.log_start_offset, tiered.next_offset));
        let (start, tiered_end) = range.unwrap_or_default();
        let layout = self.layout(start, tiered_end);
        self.check_chain(&layout)?;
        let end = end_of(log);
        let mut is_contained = end.is_deleted_in(self.saved);
        for piece in &layout.pieces {
            let headers = self
                .cut_store
                .get_piece(piece)
                .await?
                .into_iter()
                .map(|batch| batch.header());
            let mut same =
                headers.filter(|header| Some(header.partition_leader_epoch) == end.epoch);
            is_contained |= same.any(|header| header.next_offset() >= end.offset);
        }
        let own_start = log.start().stored_offset();
        let log = self
            .recreate(Arc::clone(log), &layout, !is_contained)
            .await?;
        let log = self.fill(log, layout).await?;
        // If the cut has other records at these offsets, the deletion was not for them.
        if is_contained {
            self.delete_before(&log, own_start).await?;
        }
        Ok(log)
    }

    /// Appends the records after `end`. Returns `false` if the log is no prefix of the cut's, or if
    /// compaction has changed those records, which may have removed a tombstone.
    async fn extend(&self, log: &Arc<Log>, end: LogEnd) -> Result<bool, RestoreError> {
        let mut is_joined = self
            .tiered
            .as_ref()
            .is_some_and(|tiered| tiered.next_offset == end.offset);
        let mut next = end.offset;
        let pieces = self.saved.pieces.iter();
        let pieces = pieces.filter(|piece| piece.next_offset >= end.offset);
        let is_whole = self
            .append(log, pieces, |header| {
                if header.next_offset() <= end.offset {
                    is_joined = header.next_offset() == end.offset
                        && Some(header.partition_leader_epoch) == end.epoch;
                    return Some(false);
                }
                let span = header.next_offset() - header.base_offset;
                let fits = is_joined
                    && header.base_offset == next
                    && i64::from(header.record_count) == span;
                next = header.next_offset();
                fits.then_some(true)
            })
            .await?;
        Ok(is_whole && next > end.offset)
    }

    /// Fills a log that has no records on the disk.
    async fn fill(&self, mut log: Arc<Log>, layout: Layout) -> Result<Arc<Log>, RestoreError> {
        if !self.accepts_loss {
            self.check_chain(&layout)?;
        }
        if let Some(gap) = layout
            .missing_in_chain
            .clone()
            .filter(|gap| gap.start > layout.log_start_offset)
        {
            let chain = &self.queued.chain;
            let epoch = self.queued.image.leader_epoch;
            let remote = chain.open().await?;
            chain.set_write_epoch(Some(epoch));
            let recorded = remote
                .uploader()
                .record_gap(gap, Vec::new(), epoch, self.host.clock.now_ms())
                .await;
            chain.set_write_epoch(None);
            recorded?;
        }
        // The first piece may begin before a DeleteRecords that only the old log knows. The new log
        // learns of it only after that piece, so no request to the store may come in between.
        let mut pieces = layout.pieces.iter();
        let mut trimmed = None;
        if layout.local_start_offset < log.start().stored_offset()
            && let Some(piece) = pieces.next()
        {
            trimmed = Some(self.cut_store.get_piece(piece).await?);
        }
        if layout.local_start_offset != log.log_end_offset() {
            log = self.recreate(log, &layout, false).await?;
        }
        let end = end_of(&log);
        // After an unclean election, the chain can have other records than the cut.
        let select = |header: &BatchHeader| match header.next_offset() <= end.offset {
            true => Some(false),
            false => (header.base_offset >= end.offset
                && Some(header.partition_leader_epoch) >= end.epoch)
                .then_some(true),
        };
        if let Some(batches) = trimmed {
            let is_whole = self.append_batches(&log, batches, select).await?;
            self.delete_before(&log, layout.log_start_offset).await?;
            if !is_whole {
                return Ok(log);
            }
        }
        self.append(&log, pieces, select).await?;
        // The chain may know of a later DeleteRecords than the cut.
        self.delete_before(&log, layout.log_start_offset).await?;
        Ok(log)
    }

    async fn recreate(
        &self,
        old: Arc<Log>,
        layout: &Layout,
        must_keep: bool,
    ) -> Result<Arc<Log>, RestoreError> {
        let next_offset = layout.local_start_offset;
        let tiered = self
            .tiered
            .clone()
            .filter(|tiered| tiered.next_offset == next_offset);
        let (leader_epochs, producer_snapshot) = tiered
            .map(|tiered| (tiered.leader_epochs, tiered.producer_snapshot))
            .unwrap_or_default();
        let start = RemoteStart {
            next_offset,
            log_start_offset: layout.log_start_offset.min(next_offset),
            leader_epochs,
            producer_snapshot,
        };
        let copied_end = (!must_keep).then_some(layout.end_offset);
        let accepts_loss = self.accepts_loss;
        on_disk(self.host, self.queued, move |host, queued| {
            let dir = host.log_dirs.dir_for(&queued.id, queued.topic_id)?;
            let config = old.config();
            if let Some(folder) = remove_log(&host.log_dirs, &old, copied_end, accepts_loss)? {
                tracing::error!(
                    partition = %queued.id, folder = %folder.display(),
                    "the local log and the cut have different records: continuing from the cut, the local records are set aside"
                );
            }
            let log = dir.create_log_at(queued.id.clone(), queued.topic_id, config, &start)?;
            log.start().persist()?;
            Ok(log)
        })
        .await
    }

    /// Appends the batches for which `select` returns `true`. Returns `false` at the first `None`.
    async fn append(
        &self,
        log: &Arc<Log>,
        pieces: impl Iterator<Item = &Piece>,
        mut select: impl FnMut(&BatchHeader) -> Option<bool>,
    ) -> Result<bool, RestoreError> {
        let mut unflushed = 0;
        for piece in pieces {
            let batches = self.cut_store.get_piece(piece).await?;
            let is_whole = self.append_batches(log, batches, &mut select).await?;
            unflushed += piece.bytes;
            if unflushed >= FLUSH_BYTES || !is_whole {
                let target = Arc::clone(log);
                self.host
                    .io
                    .run(move || target.flusher().flush_appended())
                    .await??;
                unflushed = 0;
            }
            if !is_whole {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Does the same for the batches of one piece.
    async fn append_batches(
        &self,
        log: &Arc<Log>,
        batches: Vec<Batch>,
        mut select: impl FnMut(&BatchHeader) -> Option<bool>,
    ) -> Result<bool, RestoreError> {
        let mut selected = Vec::new();
        let mut is_whole = true;
        for batch in batches {
            let Some(is_wanted) = select(&batch.header()) else {
                is_whole = false;
                break;
            };
            selected.extend(is_wanted.then_some(batch));
        }
        let target = Arc::clone(log);
        on_disk(self.host, self.queued, move |host, _| {
            target.epochs().forget_empty();
            for batch in selected {
                target
                    .appender()
                    .append_as_follower(batch, host.clock.now_ms())?;
            }
            Ok(is_whole)
        })
        .await
    }

    /// Makes the records durable and committed, and deletes those that were deleted at the cut.
    async fn finish(&self, log: &Arc<Log>) -> Result<(), RestoreError> {
        let is_compacted = self.saved.content == Content::Compacted;
        let flushed = Arc::clone(log);
        self.host
            .io
            .run(move || flushed.flusher().flush_appended())
            .await??;
        if log.written_end_offset() < log.log_end_offset() {
            return Err(LogError::DiskFull(log.log_dir()).into());
        }
        self.delete_before(log, self.saved.log_start_offset).await?;
        let log = Arc::clone(log);
        on_disk(self.host, self.queued, move |_, _| {
            if is_compacted {
                log.compaction()
                    .note_removed_tombstones(log.log_end_offset())?;
            }
            log.set_high_watermark(log.log_end_offset());
            Ok(())
        })
        .await
    }

    /// Repeats a deletion that the log lacks.
    async fn delete_before(&self, log: &Arc<Log>, start: Offset) -> Result<(), RestoreError> {
        let log = Arc::clone(log);
        on_disk(self.host, self.queued, move |_, _| {
            if start > log.start().stored_offset() {
                log.set_high_watermark(start);
                log.start().advance_to(start)?;
                log.start().persist()?;
            }
            Ok(())
        })
        .await
    }
}
