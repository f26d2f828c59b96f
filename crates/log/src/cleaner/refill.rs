//! Decides which records of an older copy replace a corrupt range in a compacted segment. Does no I/O.
//! Rules: H-14.
//!
//! The copy may have records that compaction has removed here, together with the tombstones and
//! markers that cancelled them. So the copy's later records must cancel them again.

use std::collections::HashMap;
use std::ops::Range;

use strandline_records::{Batch, BatchError, Compacted, DecompressedBatch, EndTransactionMarker};
use strandline_types::{Offset, ProducerId};

use super::retention::placeholder;
use crate::corruption::{CorruptRange, has_epoch_of};

/// The cleaner's default limit for a decompressed batch.
const MAX_DECOMPRESSED_BYTES: usize = 256 << 20;

/// What compaction has done to the damaged log.
#[derive(Debug, Clone, Default)]
pub(crate) struct Compaction {
    pub(crate) cleaned_to: Offset,
    /// See [`crate::Tombstones::removed_end`].
    pub(crate) removed_end: Offset,
    /// The last offsets of batches that stay even if they are empty (L-42).
    pub(crate) kept_batches: Vec<Offset>,
    /// The abort markers that the log still has within the corrupt range.
    pub(crate) abort_markers: Vec<Offset>,
}

/// The batches for one corrupt range. [`Refill::scan`] the copy from the corrupt range on until it is decided, and then
/// [`Refill::take`] its batches once more.
#[derive(Debug)]
pub struct Refill {
    pub(crate) corrupt: CorruptRange,
    pub(crate) batches: Vec<Batch>,
    log: Compaction,
    /// The newest committed offset of each key in the corrupt range.
    newest: HashMap<Vec<u8>, Option<Offset>>,
    /// The records with those keys whose markers have not come yet.
    open: HashMap<ProducerId, Vec<(Vec<u8>, Offset)>>,
    scanned_end: Offset,
    records: i64,
    is_foreign: bool,
}

impl Refill {
    pub(crate) fn new(corrupt: CorruptRange, log: Compaction) -> Self {
        Self {
            corrupt,
            batches: Vec::new(),
            log,
            newest: HashMap::new(),
            open: HashMap::new(),
            scanned_end: 0,
            records: 0,
            is_foreign: false,
        }
    }

    /// Returns the offsets whose records may have cancelled those of the corrupt range.
    fn compacted(&self) -> Range<Offset> {
        let Range { start, end } = self.corrupt.offsets();
        start..end.max(self.log.cleaned_to).max(self.log.removed_end)
    }

    /// Takes the copy's next batch into account. Fails if it cannot be decoded.
    pub fn scan(&mut self, batch: Batch) -> Result<(), BatchError> {
        let header = batch.header();
        let offsets = self.corrupt.offsets();
        self.scanned_end = header.next_offset();
        if header.last_offset() < offsets.start {
            return Ok(());
        }
        self.is_foreign |= !has_epoch_of(&self.corrupt.epochs, &header);
        let is_own = header.base_offset < offsets.end;
        self.records += i64::from(header.record_count) * i64::from(is_own);
        let mut committed = Vec::new();
        if header.attributes.is_control() {
            if let Some(marker) = EndTransactionMarker::of_batch(&batch)? {
                let ended = self.open.remove(&header.producer_id);
                committed.extend(ended.filter(|_| marker.committed).into_iter().flatten());
            }
        } else if header.base_offset < self.compacted().end {
            let end = self.compacted().end;
            DecompressedBatch::new(batch, MAX_DECOMPRESSED_BYTES)?.each(|record| {
                if let Some(key) = record.key.filter(|_| record.offset < end)
                    && (is_own || self.newest.contains_key(key))
                {
                    self.newest.entry(key.to_vec()).or_default();
                    committed.push((key.to_vec(), record.offset));
                }
            })?;
            if header.attributes.is_transactional() && !committed.is_empty() {
                let open = self.open.entry(header.producer_id).or_default();
                open.append(&mut committed);
            }
        }
        for (key, offset) in committed {
            let newest = self.newest.entry(key).or_default();
            *newest = Some(offset).max(*newest);
        }
        Ok(())
    }

    /// Returns `true` if no later batch can change the result.
    pub fn is_decided(&self) -> bool {
        self.scanned_end >= self.compacted().end && self.open.is_empty()
    }

    /// Returns `false` if the copy has another history, or may lack a tombstone that the log needs.
    pub fn is_usable(&self) -> bool {
        let Range { start, end } = self.corrupt.offsets();
        !self.is_foreign && (end <= self.log.cleaned_to || self.records >= end - start)
    }

    /// Keeps what compaction would have left of the copy's next batch.
    pub fn take(&mut self, batch: Batch) -> Result<(), BatchError> {
        let header = batch.header();
        let offsets = self.corrupt.offsets();
        let last = header.last_offset();
        if !offsets.contains(&last) {
            return Ok(());
        }
        // The log has applied these tombstones, and may have dropped their markers.
        let tombstones_from = self.log.removed_end.min(self.log.cleaned_to);
        let compacted = if header.attributes.is_control() {
            let is_abort =
                EndTransactionMarker::of_batch(&batch)?.is_some_and(|marker| !marker.committed);
            match is_abort && !self.log.abort_markers.contains(&last) {
                true => Compacted::Nothing,
                false => Compacted::Unchanged,
            }
        } else {
            DecompressedBatch::new(batch.clone(), MAX_DECOMPRESSED_BYTES)?.compact(
                |record| {
                    record.key.and_then(|key| *self.newest.get(key)?) == Some(record.offset)
                        && (record.has_value || record.offset >= tombstones_from)
                },
                None,
            )?
        };
        self.batches.extend(match compacted {
            Compacted::Unchanged => Some(batch),
            Compacted::Rewritten(batch) => Some(batch),
            Compacted::Nothing if self.log.kept_batches.contains(&last) => Some(batch.emptied()),
            Compacted::Nothing => self
                .corrupt
                .epochs
                .changes_at(header.base_offset)
                .then(|| placeholder(&batch)),
        });
        Ok(())
    }
}
