//! The state of a log at one position of a segment, and its encoding. Does no I/O.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::time::UNIX_EPOCH;

use bytes::{Buf, BufMut};
use strandline_types::{LeaderEpoch, Offset};

use crate::index::{Index, IndexEntry};
use crate::offset_index::OffsetEntry;
use crate::producer_state::ProducerState;
use crate::segment::Segment;
use crate::segments::Segments;
use crate::time_index::TimeEntry;
use crate::transaction_index::AbortSum;

/// The size of the fields that every point has, rounded up.
const FIXED_BYTES: usize = 200;
const OUTLINE_BYTES: usize = 33;

/// All that a recovery knows after it has read a log up to `end`.
#[derive(Debug)]
pub(crate) struct ResumePoint {
    /// The segment's log file when the point was saved.
    pub(crate) file: FileStamp,
    /// The offset after the last batch.
    pub(crate) end: Offset,
    /// The leader epoch of the last batch.
    pub(crate) last_epoch: Option<LeaderEpoch>,
    pub(crate) high_watermark: Offset,
    pub(crate) segment: PartialSegment,
    /// The earlier segments, ascending. Their files are complete.
    pub(crate) sealed: Vec<Outline>,
    pub(crate) producers: ProducerState,
}

/// Where a resume point is in its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Position {
    pub(crate) base: Offset,
    pub(crate) size: u64,
}

impl Position {
    /// Returns the bytes that a new point would spare a start, if the last one is at `saved`. A point in
    /// a sealed segment counts for nothing, because flushes, retention and the cleaner change that file.
    pub(crate) fn bytes_after(saved: Option<Self>, segments: &Segments) -> u64 {
        let active = segments.active();
        match saved {
            Some(saved) if saved.base == active.base_offset => {
                active.size.saturating_sub(saved.size)
            }
            _ => segments.size(),
        }
    }
}

impl ResumePoint {
    /// Returns an upper bound for the encoded size of a point.
    pub(crate) fn max_bytes(segments: &Segments, producers: &ProducerState) -> u64 {
        let active = segments.active();
        let bytes = FIXED_BYTES
            + segments.len() * OUTLINE_BYTES
            + active.offset_index.buffered() * OffsetEntry::BYTES
            + active.time_index.buffered() * TimeEntry::BYTES
            + producers.max_exact_bytes();
        bytes as u64
    }

    pub(crate) fn position(&self) -> Position {
        Position {
            base: self.segment.outline.base,
            size: self.segment.outline.size,
        }
    }

    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        self.file.put(out);
        out.put_i64(self.end);
        out.put_i32(self.last_epoch.unwrap_or(-1));
        out.put_i64(self.high_watermark);
        self.segment.put(out);
        out.put_u32(self.sealed.len() as u32);
        self.sealed.iter().for_each(|outline| outline.put(out));
        self.producers.put_exact(out);
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let bytes = &mut bytes;
        let point = Self {
            file: FileStamp::take(bytes)?,
            end: bytes.try_get_i64().ok()?,
            last_epoch: Some(bytes.try_get_i32().ok()?).filter(|epoch| *epoch >= 0),
            high_watermark: bytes.try_get_i64().ok()?,
            segment: PartialSegment::take(bytes)?,
            sealed: (0..bytes.try_get_u32().ok()?)
                .map(|_| Outline::take(bytes))
                .collect::<Option<_>>()?,
            producers: ProducerState::take_exact(bytes)?,
        };
        bytes.is_empty().then_some(point)
    }
}

/// Identifies a file, and its last change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct FileStamp {
    inode: u64,
    /// 0 if the file system does not record it.
    created_ns: u64,
    size: u64,
    modified_ns: u64,
}

impl FileStamp {
    pub(crate) fn of(metadata: &Metadata) -> Self {
        let unix_ns = |time: std::io::Result<std::time::SystemTime>| {
            let since = time.ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok());
            since.map_or(0, |since| since.as_nanos() as u64)
        };
        Self {
            inode: metadata.ino(),
            created_ns: unix_ns(metadata.created()),
            size: metadata.len(),
            modified_ns: unix_ns(metadata.modified()),
        }
    }

    /// Returns `true` if `now` is the same file, and is unchanged or has grown.
    pub(crate) fn is_continued_by(self, now: Self) -> bool {
        let is_same_file = self.inode == now.inode && self.created_ns == now.created_ns;
        self == now || is_same_file && self.size < now.size
    }

    fn put(self, out: &mut Vec<u8>) {
        out.put_u64(self.inode);
        out.put_u64(self.created_ns);
        out.put_u64(self.size);
        out.put_u64(self.modified_ns);
    }

    fn take(bytes: &mut &[u8]) -> Option<Self> {
        Some(Self {
            inode: bytes.try_get_u64().ok()?,
            created_ns: bytes.try_get_u64().ok()?,
            size: bytes.try_get_u64().ok()?,
            modified_ns: bytes.try_get_u64().ok()?,
        })
    }
}

/// The values with which a start compares a segment's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Outline {
    pub(crate) base: Offset,
    pub(crate) size: u64,
    pub(crate) max_timestamp: i64,
    pub(crate) aborts: AbortSum,
}

impl Outline {
    pub(crate) fn of(segment: &Segment) -> Self {
        Self {
            base: segment.base_offset,
            size: segment.size,
            max_timestamp: segment.max_timestamp,
            aborts: segment.aborts,
        }
    }

    /// Returns `true` if a loaded segment has these values.
    pub(crate) fn describes(&self, segment: &Segment) -> bool {
        self.base == segment.base_offset
            && self.size == segment.size
            && self.max_timestamp == segment.max_timestamp
            && self.aborts.sum == segment.aborts.sum
    }

    fn put(&self, out: &mut Vec<u8>) {
        out.put_i64(self.base);
        out.put_u64(self.size);
        out.put_i64(self.max_timestamp);
        out.put_u64(self.aborts.sum);
        out.put_u8(u8::from(self.aborts.is_checked));
    }

    fn take(bytes: &mut &[u8]) -> Option<Self> {
        Some(Self {
            base: bytes.try_get_i64().ok()?,
            size: bytes.try_get_u64().ok()?,
            max_timestamp: bytes.try_get_i64().ok()?,
            aborts: AbortSum {
                sum: bytes.try_get_u64().ok()?,
                is_checked: bytes.try_get_u8().ok()? == 1,
            },
        })
    }
}

/// A segment up to the point.
#[derive(Debug)]
pub(crate) struct PartialSegment {
    pub(crate) outline: Outline,
    pub(crate) offset_of_max_timestamp: Offset,
    pub(crate) first_timestamp: i64,
    pub(crate) base_timestamp: i64,
    pub(crate) first_append_ms: i64,
    pub(crate) bytes_since_index_entry: u64,
    pub(crate) offset_index: Index<OffsetEntry>,
    pub(crate) time_index: Index<TimeEntry>,
}

impl PartialSegment {
    pub(crate) fn of(segment: &Segment) -> Self {
        Self {
            outline: Outline::of(segment),
            offset_of_max_timestamp: segment.offset_of_max_timestamp,
            first_timestamp: segment.first_timestamp,
            base_timestamp: segment.base_timestamp,
            first_append_ms: segment.first_append_ms,
            bytes_since_index_entry: segment.bytes_since_index_entry,
            offset_index: segment.offset_index.clone(),
            time_index: segment.time_index.clone(),
        }
    }

    /// Gives an empty segment this state.
    pub(crate) fn fill(self, segment: &mut Segment) {
        segment.size = self.outline.size;
        segment.max_timestamp = self.outline.max_timestamp;
        segment.aborts = self.outline.aborts;
        segment.offset_of_max_timestamp = self.offset_of_max_timestamp;
        segment.first_timestamp = self.first_timestamp;
        segment.base_timestamp = self.base_timestamp;
        segment.first_append_ms = self.first_append_ms;
        segment.bytes_since_index_entry = self.bytes_since_index_entry;
        segment.offset_index = self.offset_index;
        segment.time_index = self.time_index;
    }

    fn put(&self, out: &mut Vec<u8>) {
        self.outline.put(out);
        out.put_i64(self.offset_of_max_timestamp);
        out.put_i64(self.first_timestamp);
        out.put_i64(self.base_timestamp);
        out.put_i64(self.first_append_ms);
        out.put_u64(self.bytes_since_index_entry);
        put_index(&self.offset_index, out);
        put_index(&self.time_index, out);
    }

    fn take(bytes: &mut &[u8]) -> Option<Self> {
        Some(Self {
            outline: Outline::take(bytes)?,
            offset_of_max_timestamp: bytes.try_get_i64().ok()?,
            first_timestamp: bytes.try_get_i64().ok()?,
            base_timestamp: bytes.try_get_i64().ok()?,
            first_append_ms: bytes.try_get_i64().ok()?,
            bytes_since_index_entry: bytes.try_get_u64().ok()?,
            offset_index: take_index(bytes)?,
            time_index: take_index(bytes)?,
        })
    }
}

/// The point has the buffered entries, so that saving it writes no index file.
fn put_index<E: IndexEntry>(index: &Index<E>, out: &mut Vec<u8>) {
    out.put_u32(index.file_len());
    let buffered = index.encode_buffered(|_| true);
    out.put_u32(buffered.count as u32);
    out.put_slice(&buffered.bytes);
    if let Some(last) = index.last().filter(|_| buffered.count == 0) {
        last.encode(out);
    }
}

fn take_index<E: IndexEntry>(bytes: &mut &[u8]) -> Option<Index<E>> {
    let in_file = bytes.try_get_u32().ok()?;
    let buffered = bytes.try_get_u32().ok()?;
    let mut take_entry = || bytes.split_off(..E::BYTES).map(E::decode);
    if buffered == 0 && in_file > 0 {
        return Some(Index::in_file(in_file, Some(take_entry()?)));
    }
    let mut index = Index::in_file(in_file, None);
    for _ in 0..buffered {
        index.push(take_entry()?);
    }
    Some(index)
}
