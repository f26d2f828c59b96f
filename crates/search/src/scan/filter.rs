//! Tests the records of one read, in short steps. Rules: SE-1, SE-2, SE-3.
//!
//! The client tests each record again. So whatever the broker cannot decide, it passes on.

use std::sync::Arc;

use strandline_records::{Batch, BatchError, BorrowedRecord, DecompressedBatch, RecordFault};
use strandline_schemas::{Resolved, Texts, Wanted};
use strandline_types::Offset;

use crate::scan::matches::Matches;
use crate::scan::read::BatchRead;
use crate::selector::{Selector, Verdict};

/// A step ends after it has decompressed and decoded this much, so that other work gets the thread.
const STEP_BYTES: usize = 2 << 20;
/// The most memory for one batch. A larger batch is passed on as it is.
const MAX_DECOMPRESSED_BYTES: usize = 32 << 20;
/// The most text that schemas may produce for one batch. Its further records are passed on.
const MAX_DECODED_BYTES: usize = 128 << 20;
/// What a failed decoding counts. It may have failed only at its limit of memory.
const UNDECODED_BYTES: usize = 1 << 20;

/// The filter of one read.
#[derive(Debug)]
pub struct BatchFilter {
    tester: Tester,
    read: BatchRead,
    /// The batch that waits for its schemas.
    waiting: Option<Batch>,
    matches: Matches,
    scanned_bytes: usize,
}

/// How a step has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FilterStep {
    /// Further batches are left.
    Paused,
    /// The caller must look up [`BatchFilter::wanted_schemas`], and call [`BatchFilter::set_schemas`].
    NeedsSchemas,
    /// All batches are tested, or the matches exceed their limit.
    Done,
}

/// Tests single records.
#[derive(Debug)]
struct Tester {
    selector: Arc<Selector>,
    first_offset: Offset,
    /// `None` without a registry.
    schemas: Option<Resolved>,
    /// The schemas of all batches so far, so that alternating ones need only one lookup.
    wanted: Wanted,
    lacks_schemas: bool,
    expanded_bytes: usize,
}

impl BatchFilter {
    /// Prepares the filter of a read from `first_offset`.
    pub fn new(
        selector: Arc<Selector>,
        first_offset: Offset,
        read: BatchRead,
        has_registry: bool,
    ) -> Self {
        Self {
            tester: Tester {
                selector,
                first_offset,
                schemas: has_registry.then(Resolved::default),
                wanted: Wanted::default(),
                lacks_schemas: false,
                expanded_bytes: 0,
            },
            read,
            waiting: None,
            matches: Matches::starting_at(first_offset),
            scanned_bytes: 0,
        }
    }

    /// Tests the next batches, until the matches exceed `max_bytes`. Fails at a damaged batch. The matches
    /// then end before it.
    pub fn step(&mut self, max_bytes: usize) -> Result<FilterStep, BatchError> {
        let step_end = self.tester.expanded_bytes + STEP_BYTES;
        while self.matches.size_in_bytes() <= max_bytes {
            let has_waited = self.waiting.is_some();
            let Some(batch) = self.next_batch()? else {
                self.matches.skip_to(self.read.end_offset);
                break;
            };
            let kept = match self.read.aborted.has_visible_records(&batch)? {
                true => self.tester.filter(&batch),
                false => None,
            };
            // A batch waits only once, because a lookup may return only some of the schemas.
            if std::mem::take(&mut self.tester.lacks_schemas) && !has_waited {
                self.waiting = Some(batch);
                return Ok(FilterStep::NeedsSchemas);
            }
            self.scanned_bytes += batch.size_in_bytes();
            self.matches.add(&batch, kept);
            if self.tester.expanded_bytes >= step_end {
                return Ok(FilterStep::Paused);
            }
        }
        Ok(FilterStep::Done)
    }

    /// Returns the schemas that the records so far have named.
    pub fn wanted_schemas(&self) -> &Wanted {
        &self.tester.wanted
    }

    /// Sets the result of the lookup. After `None`, the filter asks no more.
    pub fn set_schemas(&mut self, schemas: Option<Resolved>) {
        self.tester.schemas = schemas;
    }

    /// Returns the stored size of the tested batches.
    pub fn scanned_bytes(&self) -> usize {
        self.scanned_bytes
    }

    /// Returns the size of the tested records after decompression, plus that of their decoded texts.
    pub fn expanded_bytes(&self) -> usize {
        self.tester.expanded_bytes
    }

    /// Returns the results of the steps so far.
    pub fn finish(self) -> Matches {
        self.matches
    }

    fn next_batch(&mut self) -> Result<Option<Batch>, BatchError> {
        match self.waiting.take() {
            Some(batch) => Ok(Some(batch)),
            None => self.read.take_batch(),
        }
    }
}

impl Tester {
    /// Returns the records that the client must see. It gets all of a batch that is too large or malformed.
    fn filter(&mut self, batch: &Batch) -> Option<Batch> {
        let selected =
            DecompressedBatch::new(batch.clone(), MAX_DECOMPRESSED_BYTES).and_then(|batch| {
                self.expanded_bytes += batch.records_bytes();
                let decoding_end = self.expanded_bytes + MAX_DECODED_BYTES;
                batch.select(|record| self.keeps(record, decoding_end).unwrap_or(true))
            });
        selected.unwrap_or_else(|_| {
            self.expanded_bytes += MAX_DECOMPRESSED_BYTES;
            let mut whole = batch.clone();
            whole.detach_body();
            Some(whole)
        })
    }

    #[inline]
    fn keeps(
        &mut self,
        record: BorrowedRecord<'_>,
        decoding_end: usize,
    ) -> Result<bool, RecordFault> {
        let selector = &*self.selector;
        if record.offset() < self.first_offset || !selector.accepts_key(record.key()) {
            return Ok(false);
        }
        for header in &selector.criteria().headers {
            if !record.has_header(header.name.as_bytes(), &header.value)? {
                return Ok(false);
            }
        }
        let record = record.to_record()?;
        let parts = selector.decoded_parts();
        let mut texts = Texts::default();
        if let Some(schemas) = &self.schemas
            && self.expanded_bytes < decoding_end
        {
            match schemas.texts(&record, parts) {
                Ok(decoded) => texts = decoded,
                Err(_) => {
                    self.wanted.add(&record, parts);
                    self.lacks_schemas = true;
                }
            }
            for text in texts.iter().flatten() {
                self.expanded_bytes += text.as_ref().map_or(UNDECODED_BYTES, String::len);
            }
        }
        Ok(selector.test(&record, &texts) != Verdict::NoMatch)
    }
}
