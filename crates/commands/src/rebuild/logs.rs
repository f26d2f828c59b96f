//! Writes the local logs from the downloaded objects, and ends their open transactions.

use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use strandline_coordinator::MAX_DECOMPRESSED_BYTES;
use strandline_cut::{ObjectId, Piece};
use strandline_env::Clock;
use strandline_group_coordinator::RecordKey;
use strandline_hosting::LogDirs;
use strandline_log::{Log, LogConfig, LogError, RemoteStart};
use strandline_records::{
    Batch, BatchBuilder, BatchHeader, Compression, EndTransactionMarker, Record, records,
};
use strandline_types::{
    CONSUMER_OFFSETS_TOPIC, LeaderEpoch, Offset, TRANSACTION_STATE_TOPIC, TimestampType, TopicName,
};

use crate::rebuild::error::RebuildError;
use crate::rebuild::groups::Groups;
use crate::rebuild::plan::Planned;
use crate::rebuild::transactions::{Rebuilt, TransactionOutcome, Transactions};

/// Appends wait while the writer is this far behind.
const MAX_BACKLOG_BYTES: usize = 64 << 20;
const WRITER_POLL: Duration = Duration::from_micros(200);

/// Returns the file of a downloaded object.
pub(super) fn spooled(spool: &Path, ObjectId { cut, random }: ObjectId) -> PathBuf {
    spool.join(format!("{cut}-{random:016x}"))
}

/// Returns when a partition is written. A partition needs all those of the earlier stages.
pub(super) fn stage(partition: &Planned) -> u8 {
    match partition.id.topic.as_str() {
        TRANSACTION_STATE_TOPIC => 0,
        CONSUMER_OFFSETS_TOPIC => 2,
        _ => 1,
    }
}

/// Writes the logs. Several threads can use it.
#[derive(Debug)]
pub(super) struct LogWriter {
    pub(super) dirs: LogDirs,
    pub(super) spool: PathBuf,
    pub(super) clock: Clock,
    pub(super) transactions: RwLock<Transactions>,
    /// The offset after the last recovered record of each finished partition.
    pub(super) ends: Mutex<HashMap<TopicName, HashMap<i32, Offset>>>,
    /// Lines for the report.
    pub(super) notes: Mutex<BTreeSet<String>>,
}

/// A log that is being written.
struct Open<'a> {
    log: Arc<Log>,
    epoch: LeaderEpoch,
    clock: &'a Clock,
    /// Set for `__consumer_offsets`.
    groups: Option<Groups>,
}

impl LogWriter {
    /// Writes one log. Blocks on the disk.
    pub(super) fn write(
        &self,
        partition: &Planned,
        start: &RemoteStart,
        config: LogConfig,
    ) -> Result<(), RebuildError> {
        let id = &partition.id;
        let topic_id = partition.topic_id;
        let dir = self.dirs.dir_for(id, topic_id)?;
        let mut open = Open {
            log: dir.create_unflushed_log_at(id.clone(), topic_id, config, start)?,
            epoch: partition.epoch,
            clock: &self.clock,
            groups: (id.topic.as_str() == CONSUMER_OFFSETS_TOPIC).then(Groups::default),
        };
        let transactional_ids = self.append_pieces(partition, &mut open)?;
        let end = open.log.log_end_offset();
        self.ends
            .lock()
            .entry(id.topic.clone())
            .or_default()
            .insert(id.partition, end);
        // The old cluster may have raised the epochs after the cut. So each transactional id gets a
        // new producer id at its next use.
        for key in transactional_ids {
            open.append_record(&key, None)?;
        }
        self.end_transactions(partition, &mut open)?;
        self.settle_groups(&mut open)?;
        let log = &open.log;
        open.wait_until(|| log.written_end_offset() >= log.log_end_offset())?;
        // K-4: a log that repeats the offsets of its chain must replace it.
        if partition.is_compacted
            && partition
                .chain
                .as_ref()
                .and_then(|chain| chain.end_offset())
                > Some(start.next_offset)
        {
            log.compaction().note_removed_tombstones(end)?;
        }
        log.set_high_watermark(log.log_end_offset());
        log.start().advance_to(partition.layout.log_start_offset)?;
        Ok(())
    }

    /// Returns the keys of the transactional ids in the log.
    fn append_pieces(
        &self,
        partition: &Planned,
        open: &mut Open<'_>,
    ) -> Result<BTreeSet<Bytes>, RebuildError> {
        let mut keys = BTreeSet::new();
        let id = &partition.id;
        let first = partition.layout.local_start_offset;
        for piece in &partition.layout.pieces {
            let mut bytes = self.read(piece)?;
            while !bytes.is_empty() {
                let header = BatchHeader::parse(&bytes)?;
                let batch =
                    Batch::from_bytes(bytes.split_to(header.size_in_bytes().min(bytes.len())))?;
                if header.next_offset() <= first {
                    continue;
                }
                let end = open.log.log_end_offset();
                if header.base_offset < end
                    || Some(header.partition_leader_epoch) < open.log.epochs().latest()
                {
                    let note = format!(
                        "{id} ends at offset {end}: after an unclean election, its chain and the cut have different records"
                    );
                    self.notes.lock().insert(note);
                    return Ok(keys);
                }
                if id.topic.as_str() == TRANSACTION_STATE_TOPIC && !header.attributes.is_control() {
                    let mut transactions = self.transactions.write();
                    for record in records(&batch, MAX_DECOMPRESSED_BYTES)? {
                        let Record { key, value, .. } = record?;
                        keys.extend(key.and_then(|key| transactions.replay(id, key, value)));
                    }
                }
                open.append(batch)?;
            }
            open.wait_until(|| open.log.disk().backlog_bytes() < MAX_BACKLOG_BYTES)?;
        }
        Ok(keys)
    }

    fn read(&self, piece: &Piece) -> Result<Bytes, RebuildError> {
        let path = spooled(&self.spool, piece.object);
        let mut bytes = vec![0; piece.bytes as usize];
        let read =
            File::open(&path).and_then(|file| file.read_exact_at(&mut bytes, piece.position));
        read.map_err(RebuildError::io(&path))?;
        Ok(bytes.into())
    }

    fn end_transactions(
        &self,
        partition: &Planned,
        open: &mut Open<'_>,
    ) -> Result<(), RebuildError> {
        // I-1: the source decides these transactions, and owns the next offsets.
        if partition.is_importing {
            return Ok(());
        }
        let saved = partition.saved.as_ref();
        let end = open.log.log_end_offset();
        let cut_end = saved.map_or(0, |log| log.end_offset);
        let is_short = end < cut_end || saved.is_some_and(|log| log.stale_since_ms.is_some());
        let rebuilt = Rebuilt {
            id: &partition.id,
            cut_end,
            end,
            is_short,
        };
        for (id, entry) in open.log.producers().entries() {
            let first = entry.current_txn_first_offset;
            let outcome = if first >= 0 {
                let outcome = self
                    .transactions
                    .read()
                    .outcome(&rebuilt, id, entry.epoch, first);
                let marker = EndTransactionMarker {
                    committed: outcome == TransactionOutcome::Committed,
                    coordinator_epoch: entry.coordinator_epoch.max(0),
                };
                open.append_own(marker.to_batch(id, entry.epoch, self.clock.now_ms())?)?;
                outcome
            } else if entry.coordinator_epoch >= 0
                && self
                    .transactions
                    .read()
                    .may_be_after_cut(&rebuilt, entry.last_timestamp)
            {
                TransactionOutcome::LostPart
            } else {
                continue;
            };
            let mut transactions = self.transactions.write();
            transactions
                .outcomes
                .entry((outcome, id))
                .or_default()
                .insert(partition.id.clone());
        }
        Ok(())
    }

    fn settle_groups(&self, open: &mut Open<'_>) -> Result<(), RebuildError> {
        let Some(groups) = open.groups.take() else {
            return Ok(());
        };
        for (key, value) in groups.without_members(self.clock.now_ms())? {
            open.append_record(&key, value.as_deref())?;
        }
        let ahead = {
            let ends = self.ends.lock();
            groups.ahead(|topic, index| ends.get(topic)?.get(&index).copied())
        };
        for ((group, topic, index), was, value) in ahead {
            open.append_record(
                &RecordKey::encode_offset(&group, &topic, index)?,
                Some(&value.encode()?),
            )?;
            let note = format!(
                "group {group} continues {topic}-{index} at offset {} instead of {was}",
                value.offset
            );
            self.notes.lock().insert(note);
        }
        Ok(())
    }
}

impl Open<'_> {
    fn append(&mut self, batch: Batch) -> Result<(), RebuildError> {
        if let Some(groups) = &mut self.groups {
            groups.replay(&batch)?;
        }
        self.log
            .appender()
            .append_as_follower(batch, self.clock.now_ms())?;
        Ok(())
    }

    /// Appends a batch that the old cluster never had.
    fn append_own(&mut self, mut batch: Batch) -> Result<(), RebuildError> {
        batch.set_offset_and_epoch(self.log.log_end_offset(), self.epoch);
        self.append(batch)
    }

    fn append_record(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), RebuildError> {
        let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        builder.append(self.clock.now_ms(), Some(key), value, &[])?;
        self.append_own(builder.build()?)
    }

    fn wait_until(&self, is_done: impl Fn() -> bool) -> Result<(), LogError> {
        while !is_done() {
            if self.log.disk().is_full() {
                return Err(LogError::DiskFull(self.log.log_dir()));
            }
            if self.log.is_offline() {
                // This reports the directory's fault.
                self.log.flusher().flush()?;
                return Err(LogError::Closed);
            }
            self.clock.block_for(WRITER_POLL);
        }
        Ok(())
    }
}
