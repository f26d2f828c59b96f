//! The hashes of a range of offsets in memory. They can be searched, and published as a run.

use std::ops::Range;

use strandline_types::Offset;

use super::candidates::{Candidates, push_range};
use super::page::Entry;
use super::plan::RunLimits;
use super::terms::{TermGroups, hash_of};
use crate::manifest::runs::{MAX_SLICES, RunFields, RunTimes};

/// A slice ends once its records have this size. A reader downloads no less.
const SLICE_BYTES: u64 = 256 << 10;
/// A builder with this many entries takes 32 MiB.
const FULL_ENTRIES: u64 = 4 << 20;

/// Collects the terms of consecutive records, and divides their offsets into slices.
#[derive(Debug, Clone)]
pub struct RunBuilder {
    fields: RunFields,
    base_offset: Offset,
    /// Their hashes are ascending and distinct.
    closed: Vec<Slice>,
    /// It can have no offsets, and terms of records after its end.
    open: Slice,
    closed_entries: u64,
    log_bytes: u64,
    times: RunTimes,
}

#[derive(Debug, Clone)]
struct Slice {
    offsets: Range<Offset>,
    bytes: u64,
    times: RunTimes,
    hashes: Vec<u64>,
}

/// The content of a builder, in the order of a run.
#[derive(Debug)]
pub(crate) struct SortedRun {
    pub(crate) offsets: Range<Offset>,
    pub(crate) slice_ends: Vec<Offset>,
    pub(crate) entries: Vec<Entry>,
    pub(crate) times: RunTimes,
}

impl RunBuilder {
    /// Creates a builder whose first record is at or after `base_offset`.
    pub fn new(fields: RunFields, base_offset: Offset) -> Self {
        Self {
            fields,
            base_offset,
            closed: Vec::new(),
            open: Slice::at(base_offset),
            closed_entries: 0,
            log_bytes: 0,
            times: RunTimes::NONE,
        }
    }

    /// Adds a term of a record that the next [`RunBuilder::advance`] passes.
    pub fn add(&mut self, term: u64) {
        self.open.hashes.push(hash_of(term));
    }

    /// Declares that the records below `next_offset` have all their terms, and that later ones have none yet.
    /// `bytes` is the stored size of the new records, and `timestamp_ms` their greatest timestamp or -1.
    pub fn advance(&mut self, next_offset: Offset, bytes: u64, timestamp_ms: i64) {
        self.pass(next_offset, bytes, RunTimes::at(timestamp_ms));
    }

    /// Returns the offsets whose terms it has.
    pub fn offsets(&self) -> Range<Offset> {
        self.base_offset..self.open.offsets.end
    }

    /// Returns what its terms stand for.
    pub fn fields(&self) -> &RunFields {
        &self.fields
    }

    /// Returns the number of its hashes. Only the newest slice can count one twice.
    pub fn entries(&self) -> u64 {
        self.closed_entries + self.open.hashes.len() as u64
    }

    /// Returns the size of its records.
    pub fn log_bytes(&self) -> u64 {
        self.log_bytes
    }

    /// Estimates the memory that it occupies.
    pub fn memory_bytes(&self) -> usize {
        let hashes = self.closed_entries as usize + self.open.hashes.capacity();
        hashes * size_of::<u64>() + self.closed.capacity() * size_of::<Slice>()
    }

    /// Returns `true` if it should be published before it takes more records.
    pub fn is_full(&self, limits: &RunLimits, now_ms: i64) -> bool {
        // A new run for less than a slice would cost more requests than it saves.
        let is_long = !self.closed.is_empty() && !limits.allow(self.log_bytes, self.times, now_ms);
        is_long || self.entries() >= FULL_ENTRIES
    }

    /// Returns a copy that has only those of its offsets that are within `offsets`.
    pub fn part(&self, offsets: Range<Offset>) -> Self {
        let own = self.offsets();
        let mut part = Self::new(self.fields.clone(), offsets.start.clamp(own.start, own.end));
        for slice in self.slices() {
            let end = slice.offsets.end.min(offsets.end);
            if end > part.offsets().end {
                part.push(slice, end);
            }
        }
        part
    }

    /// Adds the records that follow its own. Returns `false`, and does nothing, if `later` has others or other fields.
    pub fn append(&mut self, later: Self) -> bool {
        let fits = later.base_offset == self.offsets().end && later.fields == self.fields;
        if fits {
            for slice in later.slices() {
                self.push(slice, slice.offsets.end);
            }
        }
        fits
    }

    /// Removes the candidates that its slices exclude.
    pub fn narrow(&self, candidates: &mut Candidates, groups: &TermGroups) {
        let groups = groups.groups();
        let mut hits = Vec::new();
        for slice in &self.closed {
            let has_term = |group: &Vec<u64>| match group.len() < slice.hashes.len() {
                true => intersect(group, &slice.hashes),
                false => intersect(&slice.hashes, group),
            };
            if groups.iter().all(has_term) {
                push_range(&mut hits, slice.offsets.clone());
            }
        }
        let open = &self.open;
        if groups.iter().all(|group| intersect(&open.hashes, group)) {
            push_range(&mut hits, open.offsets.clone());
        }
        candidates.narrow(self.offsets(), &hits);
    }

    pub(crate) fn into_sorted(mut self) -> SortedRun {
        self.close_slice();
        let offsets = self.offsets();
        let mut slice_ends = Vec::with_capacity(self.closed.len());
        let mut entries = Vec::with_capacity(self.closed_entries as usize);
        for (number, slice) in (0..).zip(self.closed) {
            slice_ends.push(slice.offsets.end);
            entries.extend(slice.hashes.iter().map(|hash| Entry::new(*hash, number)));
        }
        entries.sort_unstable();
        SortedRun {
            offsets,
            slice_ends,
            entries,
            times: self.times,
        }
    }

    fn slices(&self) -> impl Iterator<Item = &Slice> {
        self.closed.iter().chain([&self.open])
    }

    /// A slice that is cut short keeps all its hashes, which only adds candidates.
    fn push(&mut self, slice: &Slice, end_offset: Offset) {
        self.open.hashes.extend_from_slice(&slice.hashes);
        self.pass(end_offset, slice.bytes, slice.times);
    }

    fn pass(&mut self, next_offset: Offset, bytes: u64, times: RunTimes) {
        let open = &mut self.open;
        open.offsets.end = open.offsets.end.max(next_offset);
        open.bytes += bytes;
        open.times = open.times.join(times);
        self.log_bytes += bytes;
        self.times = self.times.join(times);
        if open.bytes >= SLICE_BYTES && self.closed.len() + 1 < MAX_SLICES as usize {
            self.close_slice();
        }
    }

    fn close_slice(&mut self) {
        if self.open.offsets.is_empty() {
            return;
        }
        let next = Slice::at(self.open.offsets.end);
        let mut slice = std::mem::replace(&mut self.open, next);
        slice.hashes.sort_unstable();
        slice.hashes.dedup();
        slice.hashes.shrink_to_fit();
        self.closed_entries += slice.hashes.len() as u64;
        self.closed.push(slice);
    }
}

impl Slice {
    fn at(offset: Offset) -> Self {
        Self {
            offsets: offset..offset,
            bytes: 0,
            times: RunTimes::NONE,
            hashes: Vec::new(),
        }
    }
}

fn intersect(hashes: &[u64], sorted: &[u64]) -> bool {
    hashes.iter().any(|hash| sorted.binary_search(hash).is_ok())
}
