//! The leader's append path: checks sequences, assigns offsets, rolls segments and queues the write
//! (P-40, P-50…P-57, L-1…L-4).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_records::{Batch, BatchHeader, EndTransactionMarker};
use strandline_types::{LeaderEpoch, NO_TIMESTAMP, Offset, TRANSACTION_STATE_TOPIC, TimestampType};

use super::{Log, LogState, RollItem, WriteItem};
use crate::dir::DirShared;
use crate::error::AppendError;
use crate::producer_snapshot;
use crate::producer_state::{BatchMetadata, Verdict};
use crate::reserve::Urgency;
use crate::roll::{outgrows_disk, should_roll};
use crate::segment::Segment;
use crate::verification::AppendChecks;

/// A body below this size is copied, so that it does not keep a large receive buffer alive.
pub(super) const DETACH_BELOW_BYTES: usize = 8 * 1024;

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

impl Log {
    /// Assigns offsets and `epoch` to a validated batch and queues it for the writer.
    ///
    /// Returns before the batch is written: see [`Appended::last_offset`] and
    /// [`Log::set_on_written`]. On error, nothing is appended.
    pub fn append_as_leader(
        &self,
        batch: Batch,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        self.append_checked(batch, epoch, AppendChecks::default(), now_ms)
    }

    /// Like [`Log::append_as_leader`], with additional transaction checks.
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
            let mut state = self.state.lock();
            // Load it once, and under the lock, which a move also takes.
            dir = self.dir();
            self.check_open_in(&dir, &state)?;
            if epoch < state.min_leader_epoch {
                return Err(AppendError::LeadershipOver { epoch });
            }
            if state.config.is_importing {
                return self.while_importing(&header, epoch);
            }
            let segment_bytes = state.config.segment_bytes;
            if batch.size_in_bytes() as u64 > segment_bytes {
                let size = batch.size_in_bytes();
                return Err(AppendError::BatchLargerThanSegment {
                    size,
                    segment_bytes,
                }); // P-23
            }
            let end = self
                .log_end_offset()
                .checked_add(i64::from(header.last_offset_delta) + 1);
            if end.is_none() {
                return Err(AppendError::InvalidBatch(
                    "the offset would overflow".into(),
                ));
            }
            let marker = match state.producers.check(&batch, &header, checks) {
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
            header.base_offset = self.log_end_offset();
            header.partition_leader_epoch = epoch;
            batch.set_offset_and_epoch(header.base_offset, epoch);
            self.append_locked(&dir, &mut state, batch, &header, marker, now_ms)
        };
        dir.tail.enforce();
        Ok(appended)
    }

    /// Says how much of a full disk's reserve a batch may use.
    #[cold]
    pub(super) fn urgency_of(&self, header: &BatchHeader) -> Option<Urgency> {
        let topic = &self.partition.topic;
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
            last_offset: self.high_watermark() - 1,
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
            log_start_offset: self.log_start_offset(),
            duplicate: true,
            leader_epoch,
        }
    }

    /// Adds a batch with assigned offsets and epoch to the active segment, the tail and the write
    /// queue.
    pub(super) fn append_locked(
        &self,
        dir: &DirShared,
        state: &mut LogState,
        batch: Batch,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        now_ms: i64,
    ) -> Appended {
        state.is_changed = true;
        let base_offset = header.base_offset;
        self.assign_epoch_locked(state, header.partition_leader_epoch, base_offset);
        state.transactions_end = match header.attributes.is_transactional() {
            true => Some(header.next_offset()),
            false => state.transactions_end.or(Some(base_offset)),
        };
        let active = state.segments.active();
        let config = &state.config;
        if should_roll(active, header, config, now_ms).is_some()
            || outgrows_disk(active, config, dir.reserve.disk_bytes())
        {
            self.roll_locked(state, self.next_base(header), now_ms);
        }
        let interval = state.config.index_interval_bytes;
        state.segments.active_mut().append(header, interval, now_ms);
        match marker {
            // Compaction emptied this marker, so its transaction is already complete.
            None if header.attributes.is_control() => {}
            None => state.producers.apply_data(header),
            Some(marker) => {
                if let Some(aborted) = state.producers.apply_marker(header, marker) {
                    let active = state.segments.active_mut();
                    active.has_aborts = true;
                    active.aborts.add(&aborted);
                    state.unwritten_aborts.push(aborted);
                    self.push_item(state, WriteItem::Aborted(Box::new(aborted)));
                }
            }
        }
        let batch = Arc::new(batch);
        self.tail.push(Arc::clone(&batch), &dir.tail);
        self.offsets.appended(header.next_offset());
        let size = batch.size_in_bytes();
        state.queue.bytes += size;
        dir.backlog_bytes.fetch_add(size, Ordering::Relaxed);
        self.push_item(state, WriteItem::Batch(batch));
        let by_broker = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
        Appended {
            base_offset,
            last_offset: header.last_offset(),
            log_append_time_ms: if by_broker {
                header.max_timestamp
            } else {
                NO_TIMESTAMP
            },
            log_start_offset: self.log_start_offset(),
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
        let end = self.log_end_offset();
        // The indexes have 32 bits for an offset.
        let fits = first.last_offset() - end < i64::from(i32::MAX);
        if fits { end } else { first.base_offset }
    }

    /// Seals the active segment and starts a new one at `base`.
    pub(super) fn roll_locked(&self, state: &mut LogState, base: Offset, now_ms: i64) {
        state.is_changed = true;
        state.segments.active_mut().index_max_timestamp();
        let jitter_ms = jitter(state.config.segment_jitter_ms);
        state.segments.roll(Segment::new(base, now_ms, jitter_ms));
        let producer_snapshot = producer_snapshot::encode(&state.producers);
        self.push_item(
            state,
            WriteItem::Roll(Box::new(RollItem {
                base,
                producer_snapshot,
            })),
        );
    }
}

/// Returns a random number in `[0, bound)`.
pub(crate) fn jitter(bound_ms: i64) -> i64 {
    if bound_ms <= 0 {
        return 0;
    }
    (strandline_env::random::<u64>() >> 1) as i64 % bound_ms
}
