//! The in-memory state and file names of a segment.

mod lateness;

use std::path::{Path, PathBuf};

use strandline_records::BatchHeader;
use strandline_types::{NO_TIMESTAMP, Offset, TimestampType};

use crate::config::LogConfig;
use crate::index::Index;
use crate::offset_index::OffsetEntry;
use crate::segment::lateness::Lateness;
use crate::time_index::TimeEntry;
use crate::transaction_index::AbortSum;

/// The files of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum SegmentFile {
    Log,
    OffsetIndex,
    TimeIndex,
    TransactionIndex,
    ProducerSnapshot,
}

impl SegmentFile {
    pub(crate) const ALL: [Self; 5] = [
        Self::Log,
        Self::OffsetIndex,
        Self::TimeIndex,
        Self::TransactionIndex,
        Self::ProducerSnapshot,
    ];

    pub(crate) fn extension(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::OffsetIndex => "index",
            Self::TimeIndex => "timeindex",
            Self::TransactionIndex => "txnindex",
            Self::ProducerSnapshot => "snapshot",
        }
    }

    /// Returns the path of this file of the segment that begins at `base`.
    pub(crate) fn path(self, folder: &Path, base: Offset) -> PathBuf {
        folder.join(format!("{base:020}.{}", self.extension()))
    }

    /// Like [`SegmentFile::path`], with a suffix such as `.cleaned` (L-25).
    pub(crate) fn path_with_suffix(self, folder: &Path, base: Offset, mark: &str) -> PathBuf {
        folder.join(format!("{base:020}.{}{mark}", self.extension()))
    }

    /// Parses a file name. Returns `None` if it is not a segment file.
    pub(crate) fn parse(name: &str) -> Option<(Offset, Self)> {
        let (base, extension) = name.split_once('.')?;
        let kind = Self::ALL.into_iter().find(|k| k.extension() == extension)?;
        let digits = base.len() == 20 && base.bytes().all(|b| b.is_ascii_digit());
        Some((base.parse().ok().filter(|_| digits)?, kind))
    }
}

/// Identifies one version of a segment. Compaction creates a new version with the same base offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct SegmentId {
    pub(crate) base_offset: Offset,
    /// The version: 0 for an appended or loaded segment. A cleaned segment gets the next value of
    /// the log's swap counter.
    pub(crate) incarnation: u32,
}

/// The in-memory state of a segment. `size` includes unwritten batches, and `written_size` does
/// not.
#[derive(Debug, Clone)]
pub(crate) struct Segment {
    pub(crate) base_offset: Offset,
    pub(crate) incarnation: u32,
    /// Its files still have the suffix `.swap`.
    pub(crate) has_swap_suffix: bool,
    pub(crate) size: u64,
    pub(crate) written_size: u64,
    /// Blocks are preallocated up to this size.
    pub(crate) preallocated_to: u64,
    pub(crate) max_timestamp: i64,
    /// Last offset of the first batch that has `max_timestamp`.
    pub(crate) offset_of_max_timestamp: Offset,
    /// Maximum timestamp of the first batch, -1 for none (L-2).
    pub(crate) first_timestamp: i64,
    /// Timestamp of the first record. It is not stored, so a restart may leave `i64::MAX`.
    pub(crate) base_timestamp: i64,
    /// The smallest timestamp that appends have shown, or `i64::MAX`. It is not stored.
    min_timestamp: i64,
    pub(crate) lateness: Lateness,
    pub(crate) created_ms: i64,
    /// When the first batch arrived; meaningless while the segment is empty.
    pub(crate) first_append_ms: i64,
    pub(crate) modified_ms: i64,
    /// Jitter subtracted from `segment.ms` for this segment (L-2).
    pub(crate) jitter_ms: i64,
    pub(crate) bytes_since_index_entry: u64,
    /// The segment has written or pending `.txnindex` entries.
    pub(crate) has_aborts: bool,
    pub(crate) aborts: AbortSum,
    /// The log had transactional producers when it was loaded, so a missing `.txnindex` may be a lost one.
    pub(crate) had_transactions: bool,
    /// The `.txnindex` has unflushed entries. They must be flushed before the recovery point
    /// advances, because recovery cannot detect missing entries.
    pub(crate) has_unflushed_aborts: bool,
    pub(crate) offset_index: Index<OffsetEntry>,
    pub(crate) time_index: Index<TimeEntry>,
}

impl Segment {
    /// Returns `false` if a reader needs no look at its aborted transactions.
    pub(crate) fn may_have_aborts(&self) -> bool {
        self.has_aborts || self.had_transactions && !self.aborts.is_checked
    }

    pub(crate) fn new(base_offset: Offset, now_ms: i64, jitter_ms: i64) -> Self {
        Self {
            base_offset,
            incarnation: 0,
            has_swap_suffix: false,
            size: 0,
            written_size: 0,
            preallocated_to: 0,
            max_timestamp: NO_TIMESTAMP,
            offset_of_max_timestamp: -1,
            first_timestamp: NO_TIMESTAMP,
            base_timestamp: i64::MAX,
            min_timestamp: i64::MAX,
            lateness: Lateness::default(),
            created_ms: now_ms,
            first_append_ms: now_ms,
            modified_ms: now_ms,
            jitter_ms,
            bytes_since_index_entry: 0,
            has_aborts: false,
            aborts: AbortSum::of(&[]),
            had_transactions: false,
            has_unflushed_aborts: false,
            offset_index: Index::default(),
            time_index: Index::default(),
        }
    }

    pub(crate) fn id(&self) -> SegmentId {
        SegmentId {
            base_offset: self.base_offset,
            incarnation: self.incarnation,
        }
    }

    /// Accounts for an appended batch. Indexes it if more than `index_interval_bytes` were appended
    /// since the last index entry.
    pub(crate) fn append(&mut self, h: &BatchHeader, index_interval_bytes: u32, now_ms: i64) {
        if self.size == 0 {
            self.first_timestamp = h.max_timestamp;
            self.first_append_ms = now_ms;
            self.base_timestamp = match h.attributes.timestamp_type() {
                TimestampType::CreateTime => h.base_timestamp,
                TimestampType::LogAppendTime => h.max_timestamp,
            };
        }
        self.note_oldest(h, 0);
        if timestamp_of_records(h) > self.max_timestamp {
            self.max_timestamp = h.max_timestamp;
            self.offset_of_max_timestamp = h.last_offset();
        }
        if self.bytes_since_index_entry > u64::from(index_interval_bytes) {
            self.offset_index.push(OffsetEntry {
                relative_offset: self.relative(h.last_offset()),
                position: self.size as u32,
            });
            self.index_max_timestamp();
            self.bytes_since_index_entry = 0;
        }
        self.bytes_since_index_entry += h.size_in_bytes() as u64;
        self.size += h.size_in_bytes() as u64;
        self.modified_ms = now_ms;
    }

    fn relative(&self, offset: Offset) -> u32 {
        u32::try_from(offset - self.base_offset).unwrap_or(u32::MAX)
    }

    /// Adds the maximum timestamp to the time index if it has increased. Must be called just before
    /// a roll or a clean shutdown.
    pub(crate) fn index_max_timestamp(&mut self) {
        let last = self.time_index.last().map_or(NO_TIMESTAMP, |e| e.timestamp);
        if self.max_timestamp > last {
            self.time_index.push(TimeEntry {
                timestamp: self.max_timestamp,
                relative_offset: self.relative(self.offset_of_max_timestamp),
            });
        }
    }

    /// Returns true if either index is full (L-3).
    pub(crate) fn is_index_full(&self, config: &LogConfig) -> bool {
        let bytes = config.segment_index_bytes;
        self.offset_index.len() >= bytes / 8 || self.time_index.len() + 1 >= bytes / 12
    }

    /// Returns the time at which the segment starts: the oldest known timestamp of its first batch, or
    /// its first append if no record has a timestamp.
    pub(crate) fn oldest_timestamp(&self) -> i64 {
        if self.max_timestamp >= 0 {
            self.first_timestamp.min(self.base_timestamp)
        } else {
            self.first_append_ms
        }
    }

    /// Notes the oldest record of a batch, which precedes the first one by at most `lateness_ms`.
    #[inline]
    pub(crate) fn note_oldest(&mut self, h: &BatchHeader, lateness_ms: u64) {
        let first = match h.attributes.timestamp_type() {
            TimestampType::CreateTime => h.base_timestamp,
            TimestampType::LogAppendTime => h.max_timestamp,
        };
        if first >= 0 && h.record_count > 0 {
            let oldest = first.saturating_sub_unsigned(lateness_ms).max(0);
            self.min_timestamp = self.min_timestamp.min(oldest);
        }
    }

    /// Like [`Segment::oldest_timestamp`], with the late records that this process has appended.
    pub(crate) fn smallest_timestamp(&self) -> i64 {
        self.oldest_timestamp().min(self.min_timestamp)
    }

    /// Returns the timestamp for time-based retention: the maximum timestamp, or the modification
    /// time if there is none (L-30).
    pub(crate) fn largest_timestamp(&self) -> i64 {
        if self.max_timestamp >= 0 {
            self.max_timestamp
        } else {
            self.modified_ms
        }
    }
}

/// Returns the maximum record timestamp of a batch, or -1 if it is empty. A batch emptied by
/// compaction keeps its header timestamp for producer expiry, but lookups must ignore it (O-5).
pub(crate) fn timestamp_of_records(h: &BatchHeader) -> i64 {
    if h.record_count > 0 {
        h.max_timestamp
    } else {
        NO_TIMESTAMP
    }
}
