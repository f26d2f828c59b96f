//! Ranges of a log for the uploader (S-1, S-3, S-4).
//!
//! A range may begin and end in the middle of a segment, so uploads do not depend on where this broker
//! rolled its segments.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use strandline_types::Offset;

use crate::corruption::{BatchRange, Damage};
use crate::error::LogError;
use crate::fetch::FileSlice;
use crate::leader_epochs::LeaderEpochs;
use crate::log::Log;
use crate::scan::BatchWalk;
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
    /// The greatest `Batch::max_lateness_ms`, if this broker has validated all the batches.
    pub max_lateness_ms: Option<u64>,
    /// The batches.
    pub slice: FileSlice,
    log: Arc<Log>,
}

impl LogRange {
    /// Returns the written batches from `from` up to `limit` (exclusive) or the segment end, if
    /// there are any. If `from` is inside a batch, the whole batch is included.
    pub fn of(log: &Arc<Log>, from: Offset, limit: Offset) -> Result<Option<Self>, LogError> {
        let from = from.max(log.local.offsets.local_log_start());
        let Some((slice, next_offset)) = log.reader().written_slice(from, limit)? else {
            return Ok(None);
        };
        let end = slice.position + slice.len as u64;
        let first = BatchWalk::new(&slice.file, slice.position, end, 0).next();
        let first = first.map_err(|e| LogError::corrupt(&*log.local.folder(), e.to_string()))?;
        let base_offset = first.map_or(from, |batch| batch.header.base_offset.min(from));
        let (ends_segment, epochs, lateness) = {
            let state = log.local.lock_state();
            let next = state.segments().floor(next_offset);
            let is_border = next.is_some_and(|(segment, _)| segment.base_offset == next_offset);
            // A segment's files are complete once the writer has moved to the next segment.
            (
                is_border && state.writer_base() >= next_offset,
                state.epochs().history.clone(),
                (state.segments().floor(base_offset)).map(|(segment, _)| segment.lateness.clone()),
            )
        };
        let leader_epochs = epochs.between(base_offset, next_offset);
        Ok(Some(Self {
            base_offset,
            next_offset,
            ends_segment,
            max_lateness_ms: lateness
                .and_then(|known| known.of(base_offset..next_offset, &leader_epochs)),
            leader_epochs,
            slice,
            log: Arc::clone(log),
        }))
    }

    /// Fills `into` from `position` within the range. Bytes that come from the disk do not stay in
    /// the page cache, so the upload of a backlog does not displace the records that clients read.
    pub fn read_without_caching(&self, position: u64, into: &mut [u8]) -> io::Result<()> {
        sys::read_without_caching(&self.slice.file, into, self.slice.position + position)
    }

    /// Looks for the first damaged batch. Reads the whole range.
    pub fn find_damage(&self) -> Result<Option<Damage>, LogError> {
        let start = self.slice.position;
        let batches = BatchRange {
            file: &self.slice.file,
            bytes: start..start + self.slice.len as u64,
            offsets: self.base_offset..self.next_offset,
            epochs: &self.leader_epochs,
        };
        let found = batches.first_damage();
        found.map_err(|e| LogError::io("read", &*self.log.folder(), e))
    }

    /// Returns the transactions whose abort markers are in the range.
    pub fn aborted_transactions(&self) -> Result<Vec<AbortedTransaction>, LogError> {
        let base = self.base_offset;
        let next = self.next_offset;
        self.log.aborts().check_aborts(base..next)?;
        let mut aborted = self.log.aborts().aborted_transactions(base, next)?;
        aborted.retain(|a| (base..next).contains(&a.last_offset));
        Ok(aborted)
    }

    /// Returns the state of the producers at the end of the range, in Kafka's format. Replays the
    /// log if no snapshot was taken there.
    pub fn producer_snapshot(&self) -> Result<Bytes, LogError> {
        self.log.producers().snapshot_at(self.next_offset)
    }
}
