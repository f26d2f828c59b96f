//! Ranges of a log for the uploader (S-1, S-3, S-4).
//!
//! A range may begin and end in the middle of a segment, so uploads do not depend on where this broker
//! rolled its segments.

use std::io;

use bytes::Bytes;
use strandline_types::Offset;

use crate::error::LogError;
use crate::fetch::FileSlice;
use crate::flaw::{Damage, Stretch};
use crate::leader_epochs::LeaderEpochs;
use crate::log::Log;
use crate::producer_snapshot;
use crate::replay::{self, Extent};
use crate::scan::BatchWalk;
use crate::segment::SegmentFile;
use crate::sys;
use crate::transaction_index::AbortedTransaction;

/// Consecutive written batches in one segment. The open file keeps them readable even if retention
/// deletes the segment.
#[derive(Debug, Clone)]
pub struct LogRange {
    /// First offset (inclusive); the first batch may begin later.
    pub base_offset: Offset,
    /// Offset after the last record.
    pub next_offset: Offset,
    /// The range ends where a sealed segment ends.
    pub ends_segment: bool,
    /// Leader epochs of the range; the first one begins at `base_offset`.
    pub leader_epochs: LeaderEpochs,
    /// The batches.
    pub slice: FileSlice,
    log: std::sync::Arc<Log>,
}

/// The position of an offset in the log's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogPosition {
    /// The offset.
    pub offset: Offset,
    /// First offset of its segment.
    pub segment_base: Offset,
    /// Byte position within the segment.
    pub position: u64,
}

impl Log {
    /// Returns the written batches from `from` up to `limit` (exclusive) or the segment end, if
    /// there are any. If `from` is inside a batch, the whole batch is included.
    pub fn range_from(&self, from: Offset, limit: Offset) -> Result<Option<LogRange>, LogError> {
        let from = from.max(self.local_log_start_offset());
        let Some((slice, next_offset)) = self.written_slice(from, limit)? else {
            return Ok(None);
        };
        let end = slice.position + slice.len as u64;
        let first = BatchWalk::new(&slice.file, slice.position, end, 0).next();
        let first = first.map_err(|e| LogError::corrupt(&*self.folder(), e.to_string()))?;
        let base_offset = first.map_or(from, |batch| batch.header.base_offset.min(from));
        let (ends_segment, epochs) = {
            let state = self.lock_state();
            let next = state.segments.floor(next_offset);
            let is_border = next.is_some_and(|(segment, _)| segment.base_offset == next_offset);
            // A segment's files are complete once the writer has moved to the next segment.
            (
                is_border && state.writer_base >= next_offset,
                state.epochs.clone(),
            )
        };
        let Some(log) = self.shared() else {
            return Ok(None);
        };
        Ok(Some(LogRange {
            base_offset,
            next_offset,
            ends_segment,
            leader_epochs: epochs.between(base_offset, next_offset),
            slice,
            log,
        }))
    }

    /// Returns the position of the first written batch at or after `offset`, if any. For the
    /// written end offset, returns the position of the next batch.
    pub fn position_of(&self, offset: Offset) -> Result<Option<LogPosition>, LogError> {
        let state = self.lock_state();
        if offset == self.written_end_offset() {
            return Ok(state
                .segments
                .floor(offset)
                .map(|(segment, _)| LogPosition {
                    offset,
                    segment_base: segment.base_offset,
                    position: segment.written_size,
                }));
        }
        drop(state);
        let slice = self.written_slice(offset, Offset::MAX)?;
        let state = self.lock_state();
        let segment = state.segments.floor(offset);
        Ok(slice
            .zip(segment)
            .map(|((slice, _), (segment, _))| LogPosition {
                offset,
                segment_base: segment.base_offset,
                position: slice.position,
            }))
    }

    fn extents(&self) -> Vec<Extent> {
        let state = self.lock_state();
        state
            .segments
            .with_ends(self.log_end_offset())
            .map(Extent::of)
            .collect()
    }
}

impl LogRange {
    /// Fills `into` from `position` within the range. Bytes that come from the disk do not stay in
    /// the page cache, so the upload of a backlog does not displace the records that clients read.
    pub fn read_without_caching(&self, position: u64, into: &mut [u8]) -> io::Result<()> {
        sys::read_without_caching(&self.slice.file, into, self.slice.position + position)
    }

    /// Looks for the first damaged batch. Reads the whole range.
    pub fn find_damage(&self) -> Result<Option<Damage>, LogError> {
        let start = self.slice.position;
        let stretch = Stretch {
            file: &self.slice.file,
            bytes: start..start + self.slice.len as u64,
            offsets: self.base_offset..self.next_offset,
            epochs: &self.leader_epochs,
        };
        let found = stretch.first_damage();
        found.map_err(|e| LogError::io("read", &*self.log.folder(), e))
    }

    /// Returns the transactions whose abort markers are in the range.
    pub fn aborted_transactions(&self) -> Result<Vec<AbortedTransaction>, LogError> {
        let base = self.base_offset;
        let next = self.next_offset;
        self.log.check_aborts(base..next)?;
        let mut aborted = self.log.aborted_transactions(base, next)?;
        aborted.retain(|a| (base..next).contains(&a.last_offset));
        Ok(aborted)
    }

    /// Returns the state of the producers at the end of the range, in Kafka's format. Replays the
    /// log if no snapshot was taken there.
    pub fn producer_snapshot(&self) -> Result<Bytes, LogError> {
        self.log.producer_snapshot_at(self.next_offset)
    }
}

impl Log {
    /// Returns the state of the producers before the batch at `offset`, which must be on the disk or
    /// be the next one. Fails if the state lacks a transaction that a later marker aborts. Blocks.
    pub fn checked_producer_snapshot(&self, offset: Offset) -> Result<Bytes, LogError> {
        let snapshot = self.producer_snapshot_at(offset)?;
        let state = producer_snapshot::decode(&snapshot).unwrap_or_default();
        let is_lacking = |it: &AbortedTransaction| {
            let known = state.entries().get(&it.producer_id);
            (it.first_offset + 1..=it.last_offset).contains(&offset)
                && known.is_none_or(|known| known.current_txn_first_offset != it.first_offset)
        };
        if self
            .aborted_transactions(offset, offset + 1)?
            .iter()
            .any(is_lacking)
        {
            let path = SegmentFile::ProducerSnapshot.path(&self.folder(), offset);
            return Err(LogError::corrupt(
                path,
                "it lacks an open transaction".to_owned(),
            ));
        }
        Ok(snapshot)
    }

    fn producer_snapshot_at(&self, offset: Offset) -> Result<Bytes, LogError> {
        let _same_folder = self.hold_paths();
        let folder = &self.folder();
        let path = SegmentFile::ProducerSnapshot.path(folder, offset);
        if let Some(bytes) = sys::read_if_exists(&path)?
            && producer_snapshot::decode(&bytes).is_some()
        {
            return Ok(bytes.into());
        }
        let producers = replay::producers_before(folder, &self.extents(), offset)?;
        Ok(producer_snapshot::encode(&producers))
    }
}
