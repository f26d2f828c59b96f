//! The first pass of a round, which finds the overwritten records. Rules: K-5, L-41.
//!
//! A key is 128 bits from two keyed hashes, so clients cannot craft collisions.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::ops::Range;
use std::sync::Arc;

use strandline_records::{Batch, BatchHeader, DecompressedBatch};
use strandline_types::{Offset, ProducerId};

use super::aborts::Aborts;
use super::dead::DeadRecords;
use super::newest::NewestRecords;

/// What both passes must agree on.
#[derive(Debug, Clone)]
pub(crate) struct Scope {
    pub(crate) aborts: Arc<Aborts>,
    /// All transactions below this offset have their marker in the round. Later batches stay as they are.
    pub(crate) decided_end: Offset,
    pub(crate) max_decompressed_bytes: usize,
}

impl Scope {
    pub(crate) fn is_decided(&self, header: &BatchHeader) -> bool {
        header.last_offset() < self.decided_end
    }

    /// Returns `None` if the batch is too large, or one of its records cannot be decoded.
    pub(crate) fn open(&self, batch: &Batch) -> Option<DecompressedBatch> {
        let open = DecompressedBatch::new(batch.clone(), self.max_decompressed_bytes).ok()?;
        open.each(|_| ()).ok().map(|()| open)
    }
}

/// The keys that one pass compares: those whose hash leaves `index` when divided by `count`.
#[derive(Debug, Clone)]
pub(crate) struct KeyShare {
    pub(crate) hashers: [RandomState; 2],
    pub(crate) index: u64,
    pub(crate) count: u64,
}

/// What the pass has seen of one segment.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scanned {
    /// The numbers of its records.
    pub(crate) numbers: Range<u64>,
    /// Whether the second pass needs it even if none of its records is overwritten.
    pub(crate) needs_filter: bool,
}

/// The result of the first pass.
#[derive(Debug)]
pub(crate) struct Findings {
    pub(crate) dead: DeadRecords,
    pub(crate) segments: Vec<Scanned>,
    /// The first offset of the transactions without a marker.
    pub(crate) first_open: Option<Offset>,
    pub(crate) spilled_bytes: u64,
}

#[derive(Debug)]
pub(crate) struct Scan {
    scope: Scope,
    share: KeyShare,
    newest: NewestRecords,
    dead: DeadRecords,
    /// The first offset of each open transaction.
    open: HashMap<ProducerId, Offset>,
    segments: Vec<Scanned>,
    current: Scanned,
}

impl Scan {
    pub(crate) fn new(
        scope: Scope,
        share: KeyShare,
        newest: NewestRecords,
        dead: DeadRecords,
    ) -> Self {
        Self {
            scope,
            share,
            newest,
            dead,
            open: HashMap::new(),
            segments: Vec::new(),
            current: Scanned::default(),
        }
    }

    /// Blocks.
    pub(crate) fn add(&mut self, batch: &Batch) -> io::Result<()> {
        let header = batch.header();
        if header.record_count == 0 {
            return Ok(());
        }
        self.current.needs_filter |= header.attributes.is_transactional();
        if header.attributes.is_control() {
            self.open.remove(&header.producer_id);
            return Ok(());
        }
        if header.attributes.is_transactional() {
            self.open
                .entry(header.producer_id)
                .or_insert(header.base_offset);
        }
        if !self.scope.is_decided(&header) || self.scope.aborts.of(&header).is_some() {
            return Ok(());
        }
        let Some(open) = self.scope.open(batch) else {
            self.current.needs_filter = true;
            return Ok(());
        };
        let mut inserted = Ok(());
        let walked = open.each(|record| {
            let number = self.current.numbers.end;
            self.current.numbers.end += 1;
            self.current.needs_filter |= record.key.is_some() && !record.has_value;
            if let Some(key) = record.key.filter(|_| inserted.is_ok()) {
                let hash = self
                    .share
                    .hashers
                    .each_ref()
                    .map(|hasher| hasher.hash_one(key));
                if hash[1] % self.share.count == self.share.index {
                    inserted = self.newest.insert((hash, number), &mut self.dead);
                }
            }
        });
        walked.map_err(io::Error::other).and(inserted)
    }

    pub(crate) fn end_segment(&mut self, is_gap: bool) {
        if is_gap {
            // Their markers may be lost, and consumers then see these transactions as committed.
            self.open.clear();
        }
        let end = self.current.numbers.end;
        self.segments.push(std::mem::take(&mut self.current));
        self.current.numbers = end..end;
    }

    /// Blocks.
    pub(crate) fn finish(mut self) -> io::Result<Findings> {
        Ok(Findings {
            spilled_bytes: self.newest.finish(&mut self.dead)?,
            dead: self.dead,
            segments: self.segments,
            first_open: self.open.into_values().min(),
        })
    }
}
