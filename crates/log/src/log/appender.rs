//! Appends batches as a leader, as a follower or for an import: checks sequences, assigns offsets,
//! rolls segments and queues the write (P-40, P-50…P-57, L-1…L-4, I-1, I-2).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_records::{Batch, BatchHeader, EndTransactionMarker};
use strandline_types::{LeaderEpoch, NO_TIMESTAMP, Offset, TRANSACTION_STATE_TOPIC, TimestampType};

use crate::dir::DirShared;
use crate::error::{AppendError, LogError};
use crate::local_log::{LocalLog, LogState};
use crate::pending_writes::WriteItem;
use crate::producer_state::{BatchMetadata, Verdict};
use crate::reserve::Urgency;
use crate::roll::{outgrows_disk, should_roll};
use crate::verification::AppendChecks;

/// A body below this size is copied, so that it does not keep a large receive buffer alive.
const DETACH_BELOW_BYTES: usize = 8 * 1024;

/// The result of a successful append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// Offset of the first record (inclusive).
    pub base_offset: Offset,
    /// Offset of the last record (inclusive). Do not acknowledge the batch until
    /// `written_end_offset()` is above this offset, even if the batch is a duplicate.
    pub last_offset: Offset,
    /// The timestamp that the broker assigned, in ms, or -1 for CreateTime (P-83).
    pub log_append_time_ms: i64,
    /// First offset across both tiers.
    pub log_start_offset: Offset,
    /// The batch is a duplicate. The offsets are those of the original (P-50).
    pub duplicate: bool,
    /// The leader epoch in which the batch was appended or detected as a duplicate.
    pub leader_epoch: LeaderEpoch,
}

/// Adds batches and segments to the end of a log. It does no I/O: the writer does that later.
#[derive(Debug)]
pub struct Appender {
    local: Arc<LocalLog>,
}

impl Appender {
    pub(crate) fn new(local: Arc<LocalLog>) -> Self {
        Self { local }
    }

    /// Assigns offsets and `epoch` to a validated batch and queues it for the writer.
    ///
    /// Returns before the batch is written: see [`Appended::last_offset`] and
    /// [`LogWriter::set_on_written`](crate::LogWriter::set_on_written). On error, nothing is appended.
    pub fn append_as_leader(
        &self,
        batch: Batch,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        self.append_checked(batch, epoch, AppendChecks::default(), now_ms)
    }

    /// Like [`Appender::append_as_leader`], with additional transaction checks.
    pub fn append_checked(
        &self,
        mut batch: Batch,
        epoch: LeaderEpoch,
        checks: AppendChecks,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        if batch.body().len() < DETACH_BELOW_BYTES {
            batch.detach_body();
        }
        let mut header = batch.header();
        if header.last_offset_delta < 0 {
            return Err(AppendError::InvalidBatch(
                "the last offset delta is negative".into(),
            ));
        }
        let dir;
        let appended = {
            let mut state = self.local.lock_state();
            // Load it once, and under the lock, which a move also takes.
            dir = self.local.dir();
            self.local.check_open_in(&dir, &state)?;
            if state.epochs().is_fenced(epoch) {
                return Err(AppendError::LeadershipOver { epoch });
            }
            if state.config().is_importing {
                return self.while_importing(&header, epoch);
            }
            let segment_bytes = state.config().segment_bytes;
            if batch.size_in_bytes() as u64 > segment_bytes {
                let size = batch.size_in_bytes();
                return Err(AppendError::BatchLargerThanSegment {
                    size,
                    segment_bytes,
                }); // P-23
            }
            let end = self
                .local
                .offsets
                .log_end()
                .checked_add(i64::from(header.last_offset_delta) + 1);
            if end.is_none() {
                return Err(AppendError::InvalidBatch(
                    "the offset would overflow".into(),
                ));
            }
            let marker = match state.producers().check(&batch, &header, checks) {
                Ok(Verdict::Append(marker)) => marker,
                Ok(Verdict::Duplicate(original)) => {
                    return Ok(self.duplicate(&header, original, epoch));
                }
                Err(error) => {
                    // If the previous batch was rejected because the disk is full, this batch is
                    // out of sequence. Report the full disk, which is the real cause.
                    dir.check_room(|| self.urgency_of(&header))?;
                    return Err(error);
                }
            };
            dir.check_room(|| self.urgency_of(&header))?;
            header.base_offset = self.local.offsets.log_end();
            header.partition_leader_epoch = epoch;
            batch.set_offset_and_epoch(header.base_offset, epoch);
            let lateness_ms = batch.max_lateness_ms();
            let appended = self.append_locked(&dir, &mut state, batch, &header, marker, now_ms);
            let active = state.active_mut();
            active.lateness.add(&header, lateness_ms);
            if let Some(lateness_ms @ 1..) = lateness_ms {
                active.note_oldest(&header, lateness_ms);
            }
            appended
        };
        dir.tail.enforce();
        Ok(appended)
    }

    /// Appends a batch with the leader's offsets and epoch. Fails without appending if the batch is
    /// corrupt or starts below the log end offset.
    pub fn append_as_follower(
        &self,
        mut batch: Batch,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        batch.verify_crc()?;
        if batch.body().len() < DETACH_BELOW_BYTES {
            batch.detach_body();
        }
        let header = batch.header();
        let marker = if header.attributes.is_control() {
            EndTransactionMarker::of_batch(&batch)?
        } else {
            None
        };
        let dir;
        let appended = {
            let mut state = self.local.lock_state();
            // Load it once, and under the lock, which a move also takes.
            dir = self.local.dir();
            self.local.check_open_in(&dir, &state)?;
            dir.check_room(|| {
                // The marker comes after the leader's other records.
                let is_awaited = state.producers().open_transactions().count > 0;
                self.urgency_of(&header)
                    .or(is_awaited.then_some(Urgency::Progress))
            })?;
            let end = self.local.offsets.log_end();
            if header.last_offset_delta < 0 || header.base_offset < end {
                let base = header.base_offset;
                return Err(AppendError::InvalidBatch(format!(
                    "the leader's batch begins at offset {base}, but the log ends at {end}"
                )));
            }
            self.append_locked(&dir, &mut state, batch, &header, marker, now_ms)
        };
        dir.tail.enforce();
        Ok(appended)
    }

    /// Appends a verified batch at its own offsets, if the log is importing and still ends at `end`.
    pub fn append_imported(
        &self,
        mut batch: Batch,
        end: Offset,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), AppendError> {
        if batch.body().len() < DETACH_BELOW_BYTES {
            batch.detach_body();
        }
        batch.set_offset_and_epoch(batch.header().base_offset, epoch);
        let header = batch.header();
        let marker = header
            .attributes
            .is_control()
            .then(|| EndTransactionMarker::of_batch(&batch));
        let marker = marker.transpose()?.flatten();
        let mut state = self.local.lock_state();
        let dir = self.local.dir();
        self.local.check_open_in(&dir, &state)?;
        if state.epochs().is_fenced(epoch)
            || !state.config().is_importing
            || self.local.offsets.log_end() != end
        {
            return Err(AppendError::LeadershipOver { epoch });
        }
        // The indexes have 32 bits for an offset.
        if header.last_offset_delta < 0
            || header.base_offset < end
            || !(end..end + i64::from(i32::MAX)).contains(&header.last_offset())
        {
            return Err(AppendError::InvalidBatch(format!(
                "its offsets cannot follow {end}"
            )));
        }
        dir.check_space()?;
        self.append_locked(&dir, &mut state, batch, &header, marker, now_ms);
        drop(state);
        dir.tail.enforce();
        Ok(())
    }

    /// Aborts the open imported transactions if the import has ended, because no coordinator knows them. Returns
    /// their number. On a full disk, the markers wait in the write queue.
    pub fn abort_imported(&self, epoch: LeaderEpoch, now_ms: i64) -> Result<usize, AppendError> {
        let mut state = self.local.lock_state();
        if state.config().is_importing || state.epochs().is_fenced(epoch) {
            return Ok(0);
        }
        let open = state.producers().imported_transactions();
        for (id, entry) in &open {
            let dir = self.local.dir();
            self.local.check_open_in(&dir, &state)?;
            let marker = EndTransactionMarker {
                committed: false,
                coordinator_epoch: entry.coordinator_epoch.max(0),
            };
            let mut batch = marker.to_batch(*id, entry.epoch, now_ms)?;
            batch.set_offset_and_epoch(self.local.offsets.log_end(), epoch);
            let header = batch.header();
            self.append_locked(&dir, &mut state, batch, &header, Some(marker), now_ms);
        }
        Ok(open.len())
    }

    /// Rolls the active segment unless it is empty. Returns true if it rolled.
    pub fn roll(&self, now_ms: i64) -> Result<bool, LogError> {
        let mut state = self.local.lock_state();
        self.local.check_open(&state)?;
        Ok(self.local.roll_if_not_empty(&mut state, now_ms))
    }

    /// Rolls the active segment if it has records below `offset`. Returns true if it rolled.
    pub fn roll_below(&self, offset: Offset, now_ms: i64) -> Result<bool, LogError> {
        let mut state = self.local.lock_state();
        self.local.check_open(&state)?;
        let is_due = state.segments().active().base_offset < offset;
        Ok(is_due && self.local.roll_if_not_empty(&mut state, now_ms))
    }

    /// Says how much of a full disk's reserve a batch may use.
    #[cold]
    fn urgency_of(&self, header: &BatchHeader) -> Option<Urgency> {
        let topic = &self.local.partition.topic;
        if header.attributes.is_control() || topic.as_str() == TRANSACTION_STATE_TOPIC {
            return Some(Urgency::EndsTransaction);
        }
        topic.is_internal().then_some(Urgency::Progress)
    }

    /// A local transaction has no records here, so its marker succeeds without taking an offset (I-1).
    #[cold]
    fn while_importing(
        &self,
        header: &BatchHeader,
        epoch: LeaderEpoch,
    ) -> Result<Appended, AppendError> {
        if !header.attributes.is_control() {
            return Err(AppendError::Importing);
        }
        let committed = BatchMetadata {
            last_offset: self.local.offsets.high_watermark() - 1,
            ..BatchMetadata::default()
        };
        Ok(self.duplicate(header, committed, epoch))
    }

    fn duplicate(
        &self,
        header: &BatchHeader,
        original: BatchMetadata,
        leader_epoch: LeaderEpoch,
    ) -> Appended {
        let by_broker = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
        Appended {
            base_offset: original.last_offset - i64::from(original.offset_delta),
            last_offset: original.last_offset,
            log_append_time_ms: if by_broker {
                original.timestamp
            } else {
                NO_TIMESTAMP
            },
            log_start_offset: self.local.offsets.log_start(),
            duplicate: true,
            leader_epoch,
        }
    }

    /// Adds a batch with assigned offsets and epoch to the active segment, the tail and the write
    /// queue.
    fn append_locked(
        &self,
        dir: &DirShared,
        state: &mut LogState,
        batch: Batch,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        now_ms: i64,
    ) -> Appended {
        let base_offset = header.base_offset;
        if state
            .epochs_mut()
            .assign(header.partition_leader_epoch, base_offset)
        {
            self.local.push_epochs(state);
        }
        let active = state.segments().active();
        let config = state.config();
        if should_roll(active, state.segments().len(), header, config, now_ms).is_some()
            || outgrows_disk(active, config, dir.reserve.disk_bytes())
        {
            self.local.roll(state, self.next_base(header), now_ms);
        }
        if let Some(aborted) = state.append(header, marker, now_ms) {
            self.local
                .push_item(state, WriteItem::Aborted(Box::new(aborted)));
        }
        let batch = Arc::new(batch);
        self.local.tail.push(Arc::clone(&batch), &dir.tail);
        self.local.offsets.appended(header.next_offset());
        let size = batch.size_in_bytes();
        state.queue_mut().bytes += size;
        dir.backlog_bytes.fetch_add(size, Ordering::Relaxed);
        self.local.push_item(state, WriteItem::Batch(batch));
        let by_broker = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
        Appended {
            base_offset,
            last_offset: header.last_offset(),
            log_append_time_ms: if by_broker {
                header.max_timestamp
            } else {
                NO_TIMESTAMP
            },
            log_start_offset: self.local.offsets.log_start(),
            duplicate: false,
            leader_epoch: header.partition_leader_epoch,
        }
    }

    /// Returns the base offset for a new segment whose first batch is `first`.
    ///
    /// On a follower, `first` may start after the log end, because the leader has compacted its
    /// log. The new segment still starts at the log end if possible, because recovery treats a gap
    /// between segments as data loss (L-20).
    fn next_base(&self, first: &BatchHeader) -> Offset {
        let end = self.local.offsets.log_end();
        // The indexes have 32 bits for an offset.
        let fits = first.last_offset() - end < i64::from(i32::MAX);
        if fits { end } else { first.base_offset }
    }
}
