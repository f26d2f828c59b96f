//! The result of one read, divided into batches that different members can get. Rules: SG-23.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use strandline_hosting::{Aborted, PartitionError};
use strandline_log::FileSlice;
use strandline_net::{FileRange, Part};
use strandline_records::{Batch, BatchHeader, Compacted, Compression, DecompressedBatch};
use strandline_share::{Acquisition, Extent};
use strandline_types::{IsolationLevel, Offset};

/// An upload joins no more bytes than this.
const MAX_JOINED_BYTES: usize = 16 << 20;

/// Consecutive batches, with an extent for each offset from the start of the read.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) extents: Vec<Extent>,
    pub(super) offsets: Range<Offset>,
    pub(super) isolation: IsolationLevel,
    /// For each extent, its part and its position in that part.
    places: Vec<(usize, usize)>,
    parts: Vec<Part>,
}

impl Run {
    /// Divides a read from `offset`. `aborted` is sorted by first offset. Blocks if a part is a file.
    pub(crate) fn new(
        offset: Offset,
        isolation: IsolationLevel,
        parts: Vec<Part>,
        is_remote: bool,
        aborted: &[Aborted],
    ) -> Result<Self, PartitionError> {
        let mut run = Self {
            extents: Vec::new(),
            offsets: offset..offset,
            isolation,
            places: Vec::new(),
            parts: detach(parts),
        };
        let mut aborted = aborted.iter().peekable();
        let mut aborting = HashSet::new();
        for index in 0..run.parts.len() {
            let mut position = 0;
            for header in headers(&run.parts[index])? {
                while let Some(next) =
                    aborted.next_if(|transaction| transaction.first_offset <= header.last_offset())
                {
                    aborting.insert(next.producer_id);
                }
                let is_marker = header.attributes.is_control();
                if is_marker {
                    aborting.remove(&header.producer_id);
                }
                let is_aborted =
                    header.attributes.is_transactional() && aborting.contains(&header.producer_id);
                let has_records = header.record_count > 0 && !is_marker && !is_aborted;
                // A joined batch has no mark, but it is always in the bucket, and zstd unless that gains nothing.
                let is_joined = is_remote
                    && matches!(
                        header.attributes.compression(),
                        Ok(Compression::Zstd | Compression::None)
                    );
                run.extend(header.base_offset, None, index, position);
                run.extend(
                    header.next_offset(),
                    has_records.then(|| (header.size_in_bytes(), is_joined)),
                    index,
                    position,
                );
                position += header.size_in_bytes();
            }
        }
        Ok(run)
    }

    /// Returns the batches of these ascending extents. Neighbours in a file need only one `sendfile`.
    pub(crate) fn batches(&self, extents: &[usize]) -> Vec<Part> {
        let end = |at: usize| {
            (
                self.places[at].0,
                self.places[at].1 + self.extents[at].bytes.unwrap_or(0),
            )
        };
        let slice = |neighbours: &[usize]| {
            let (part, position) = self.places[neighbours[0]];
            let len = self.size(neighbours);
            match &self.parts[part] {
                Part::Bytes(bytes) => Part::Bytes(bytes.slice(position..position + len)),
                Part::File(range) => Part::File(FileRange {
                    position: range.position + position as u64,
                    len,
                    ..range.clone()
                }),
                batch @ Part::Batch(_) => batch.clone(),
            }
        };
        extents
            .chunk_by(|a, b| end(*a) == self.places[*b])
            .map(slice)
            .collect()
    }

    /// Returns `true` if the acquisition has only a small part of a joined batch.
    pub(crate) fn needs_trimming(&self, acquisition: &Acquisition) -> bool {
        acquisition
            .extents
            .iter()
            .any(|at| self.is_mostly_unused(*at, acquisition))
    }

    /// Like [`Self::batches`], but without the other members' records of joined batches. Each member
    /// would otherwise get the whole batch with each fetch. Needs the CPU.
    pub(crate) fn trimmed_batches(&self, acquisition: &Acquisition) -> Vec<Part> {
        let trim = |part: &Part| {
            let Part::Bytes(bytes) = part else {
                return None;
            };
            let batch =
                DecompressedBatch::new(Batch::from_bytes(bytes.clone()).ok()?, MAX_JOINED_BYTES)
                    .ok()?;
            let ranges = &acquisition.ranges;
            let is_acquired = |offset| {
                ranges
                    .get(ranges.partition_point(|range| range.offsets.end <= offset))
                    .is_some_and(|range| range.offsets.start <= offset)
            };
            match batch.compact(|record| is_acquired(record.offset), None) {
                Ok(Compacted::Rewritten(batch)) => Some(Part::Batch(Arc::new(batch))),
                _ => None,
            }
        };
        let parts = acquisition.extents.iter().flat_map(|at| {
            let must_trim = self.is_mostly_unused(*at, acquisition);
            self.batches(&[*at])
                .into_iter()
                .map(move |batch| must_trim.then(|| trim(&batch)).flatten().unwrap_or(batch))
        });
        parts.collect()
    }

    fn is_mostly_unused(&self, extent: usize, acquisition: &Acquisition) -> bool {
        let Extent {
            offsets, is_joined, ..
        } = &self.extents[extent];
        let overlaps = acquisition.ranges.iter().map(|range| {
            (range.offsets.end.min(offsets.end) - range.offsets.start.max(offsets.start)).max(0)
        });
        *is_joined && overlaps.sum::<i64>() * 2 < offsets.end - offsets.start
    }

    /// Returns the size of the batches of these extents.
    pub(crate) fn size(&self, extents: &[usize]) -> usize {
        extents
            .iter()
            .filter_map(|at| self.extents[*at].bytes)
            .sum()
    }

    pub(super) fn memory(&self) -> usize {
        memory_of(&self.parts)
            + size_of_val(&*self.parts)
            + size_of_val(&*self.extents)
            + size_of_val(&*self.places)
    }

    fn extend(&mut self, end: Offset, batch: Option<(usize, bool)>, part: usize, position: usize) {
        let bytes = batch.map(|batch| batch.0);
        let is_joined = batch.is_some_and(|batch| batch.1);
        if end <= self.offsets.end {
            return;
        }
        let start = std::mem::replace(&mut self.offsets.end, end);
        match self.extents.last_mut() {
            Some(last) if last.bytes.or(bytes).is_none() => last.offsets.end = end,
            _ => {
                self.extents.push(Extent {
                    offsets: start..end,
                    bytes,
                    is_joined,
                });
                self.places.push((part, position));
            }
        }
    }
}

/// Returns the size of the parts that are not in files.
pub(crate) fn memory_of(parts: &[Part]) -> usize {
    let size = |part: &Part| match part {
        Part::Bytes(bytes) => bytes.len(),
        Part::Batch(batch) => batch.size_in_bytes(),
        Part::File(_) => 0,
    };
    parts.iter().map(size).sum()
}

/// Copies the slices of cold chunks and of file buffers. They would hold that memory, and a batch can span two chunks.
fn detach(parts: Vec<Part>) -> Vec<Part> {
    let copy = |part| match part {
        Part::Bytes(bytes) => Part::Bytes(Bytes::copy_from_slice(&bytes)),
        other => other,
    };
    let slices = parts.iter().map(|part| match part {
        Part::Bytes(bytes) => Some(&bytes[..]),
        Part::Batch(_) | Part::File(_) => None,
    });
    match slices.collect::<Option<Vec<_>>>() {
        Some(slices) => vec![Part::Bytes(Bytes::from(slices.concat()))],
        None => parts.into_iter().map(copy).collect(),
    }
}

fn headers(part: &Part) -> Result<Vec<BatchHeader>, PartitionError> {
    match part {
        Part::Batch(batch) => Ok(vec![batch.header()]),
        Part::File(range) => {
            let slice = FileSlice {
                file: Arc::clone(&range.file),
                position: range.position,
                len: range.len,
            };
            Ok(slice.headers()?)
        }
        Part::Bytes(bytes) => {
            let mut rest = &bytes[..];
            let mut headers = Vec::new();
            while !rest.is_empty() {
                let header = BatchHeader::parse(rest).map_err(|_| PartitionError::Corrupt)?;
                rest = rest
                    .get(header.size_in_bytes()..)
                    .ok_or(PartitionError::Corrupt)?;
                headers.push(header);
            }
            Ok(headers)
        }
    }
}
