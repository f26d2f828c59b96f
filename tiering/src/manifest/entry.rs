//! Manifest entries for segments and for sealed lists.

use bytes::{BufMut, BytesMut};
use strandline_records::RecordTimes;
use strandline_types::{LeaderEpoch, NO_TIMESTAMP, Offset, is_cluster_id};
use uuid::Uuid;

use crate::key::names::SegmentName;
use crate::segment_object::EpochStart;
use crate::wire::{DecodeError, FormatVersion, Reader, TaggedFields, put_epochs, put_string};

const HAS_ABORTED: u8 = 1;
const CONTIGUOUS: u8 = 2;
/// Marks the entry of a merged segment, which is never merged again.
pub(crate) const MERGED_TAG: u16 = 1;
/// The location of an object below the prefix of the same partition in another cluster.
const BORROWED: u16 = 1;
/// Tag of the field with that cluster's id.
const LENDER_TAG: u16 = 3;
/// Tag of the bounds of the records' timestamps, in a segment and in a sealed pointer.
const TIMES_TAG: u16 = 4;

/// How a segment's records are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Encoding {
    /// Record batches in the format of the log.
    Batches = 0,
    /// The records of the range are lost, and there is no object. Readers skip the range.
    Gap = 1,
}

impl Encoding {
    fn decode(number: u8) -> Result<Self, DecodeError> {
        match number {
            0 => Ok(Self::Batches),
            1 => Ok(Self::Gap),
            other => Err(DecodeError::Invalid(format!("encoding {other} is unknown"))),
        }
    }
}

/// One committed segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentEntry {
    /// First offset of the segment's range (inclusive). The first batch may start at a later
    /// offset.
    pub base_offset: Offset,
    /// Last offset of the range (inclusive).
    pub last_offset: Offset,
    /// Epoch of the leader that uploaded the segment. Part of the object's name.
    pub leader_epoch: LeaderEpoch,
    /// Unique id of the upload; a part of the object's name.
    pub uuid: Uuid,
    /// Total size of the batches.
    pub log_bytes: u64,
    /// Size of the whole object.
    pub object_bytes: u64,
    /// CRC-32C of the batches.
    pub log_crc: u32,
    /// CRC-32C of footer and trailer.
    pub footer_crc: u32,
    /// Size of a checksum block.
    pub block_bytes: u32,
    /// Smallest base timestamp of the batches in ms, -1 for none.
    pub min_timestamp: i64,
    /// Greatest timestamp in ms, -1 for none.
    pub max_timestamp: i64,
    /// The true bounds of the records' timestamps. `None` for a gap, after an unreadable batch, and
    /// if release 0.5.0 or an earlier one has written the object.
    pub record_times: Option<RecordTimes>,
    /// When its newest records were first committed, in ms since the Unix epoch.
    pub created_ms: i64,
    /// Whether the segment contains abort markers. The object lists the aborted transactions.
    pub has_aborted: bool,
    /// Whether the offsets from `base_offset` to `last_offset` have no gaps.
    pub contiguous: bool,
    /// Leader epochs that intersect the range.
    pub epochs: Vec<EpochStart>,
    /// How the records are stored.
    pub encoding: Encoding,
    /// Size that the range has as record batches, regardless of how it is stored.
    pub logical_bytes: u64,
    /// Number of records. `None` for format version 1, which did not store the count.
    pub records: Option<u64>,
    /// Location of the object. 0 is the partition's prefix in this bucket. 1 is the prefix of
    /// another cluster; see [`SegmentEntry::lender`].
    pub location: u16,
    pub(crate) tagged: TaggedFields,
}

impl SegmentEntry {
    /// Minimum encoded size: a version 1 entry without epochs.
    pub(crate) const MIN_BYTES: usize = 8 + 8 + 4 + 16 + 8 + 8 + 4 + 4 + 4 + 8 + 8 + 8 + 1 + 2;

    /// Returns the offset after the range.
    pub fn next_offset(&self) -> Offset {
        self.last_offset + 1
    }

    /// Returns `true` if the records of the range are lost and there is no object.
    pub fn is_gap(&self) -> bool {
        self.encoding == Encoding::Gap
    }

    /// Returns `true` if a merge, a compaction or a joining upload has given the object its whole span.
    pub fn is_merged(&self) -> bool {
        self.tagged.get(MERGED_TAG).is_some()
    }

    /// Returns the id of the cluster that owns the object, if that is another cluster.
    pub fn lender(&self) -> Option<&str> {
        let field = self.tagged.get(LENDER_TAG);
        let id = std::str::from_utf8(field.filter(|_| self.location == BORROWED)?).ok()?;
        is_cluster_id(id).then_some(id)
    }

    pub(crate) fn set_lender(&mut self, cluster_id: &str) {
        self.location = BORROWED;
        self.tagged.set(LENDER_TAG, cluster_id.to_owned().into());
    }

    /// Creates a gap from `base_offset` to `last_offset` (both inclusive).
    pub(crate) fn gap(
        base_offset: Offset,
        last_offset: Offset,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Self {
        Self {
            base_offset,
            last_offset,
            leader_epoch: epoch,
            uuid: Uuid::nil(),
            log_bytes: 0,
            object_bytes: 0,
            log_crc: 0,
            footer_crc: 0,
            block_bytes: 1,
            min_timestamp: NO_TIMESTAMP,
            max_timestamp: NO_TIMESTAMP,
            record_times: None,
            created_ms: now_ms,
            has_aborted: false,
            contiguous: false,
            epochs: Vec::new(),
            encoding: Encoding::Gap,
            logical_bytes: 0,
            records: Some(0),
            location: 0,
            tagged: TaggedFields::default(),
        }
    }

    /// Returns the name of the object.
    pub fn name(&self) -> SegmentName {
        SegmentName {
            base_offset: self.base_offset,
            leader_epoch: self.leader_epoch,
            uuid: self.uuid,
        }
    }

    /// Returns the timestamp for time-based retention: the maximum record timestamp, or the commit
    /// time if there is none.
    pub fn retention_timestamp(&self) -> i64 {
        if self.max_timestamp >= 0 {
            self.max_timestamp
        } else {
            self.created_ms
        }
    }

    /// Takes the newest first commit of the segments in `old` that have some of its offsets (H-16).
    /// Records beyond those segments arrive only now, so their entry keeps its time.
    pub(crate) fn inherit_arrival(&mut self, old: &[Self]) {
        let first = old.partition_point(|part| part.last_offset < self.base_offset);
        let parts = old
            .iter()
            .skip(first)
            .take_while(|part| part.base_offset <= self.last_offset);
        let is_covered = old
            .last()
            .is_some_and(|last| self.last_offset <= last.last_offset);
        if is_covered && let Some(newest_ms) = parts.map(|part| part.created_ms).max() {
            self.created_ms = newest_ms;
        }
    }

    pub(crate) fn encode(&self, out: &mut BytesMut) {
        out.put_i64(self.base_offset);
        out.put_i64(self.last_offset);
        out.put_i32(self.leader_epoch);
        out.put_slice(self.uuid.as_bytes());
        out.put_u64(self.log_bytes);
        out.put_u64(self.object_bytes);
        out.put_u32(self.log_crc);
        out.put_u32(self.footer_crc);
        out.put_u32(self.block_bytes);
        out.put_i64(self.min_timestamp);
        out.put_i64(self.max_timestamp);
        out.put_i64(self.created_ms);
        let aborted = if self.has_aborted { HAS_ABORTED } else { 0 };
        out.put_u8(aborted | if self.contiguous { CONTIGUOUS } else { 0 });
        let epochs = self.epochs.len().min(usize::from(u16::MAX));
        out.put_u16(epochs as u16);
        put_epochs(out, &self.epochs[..epochs]);
        out.put_u8(self.encoding as u8);
        out.put_u64(self.logical_bytes);
        out.put_i64(self.records.map_or(-1, |n| i64::try_from(n).unwrap_or(-1)));
        out.put_u16(self.location);
        let times = self.record_times.map(encode_times);
        let field = times
            .as_ref()
            .map(|times| (TIMES_TAG, times.as_flattened()));
        self.tagged.encode_with(field, out);
    }

    pub(crate) fn decode(r: &mut Reader<'_>, version: FormatVersion) -> Result<Self, DecodeError> {
        let what = "a segment";
        let mut entry = Self {
            base_offset: r.i64(what)?,
            last_offset: r.i64(what)?,
            leader_epoch: r.i32(what)?,
            uuid: r.uuid(what)?,
            log_bytes: r.u64(what)?,
            object_bytes: r.u64(what)?,
            log_crc: r.u32(what)?,
            footer_crc: r.u32(what)?,
            block_bytes: r.u32(what)?,
            min_timestamp: r.i64(what)?,
            max_timestamp: r.i64(what)?,
            record_times: None,
            created_ms: r.i64(what)?,
            has_aborted: false,
            contiguous: false,
            epochs: Vec::new(),
            encoding: Encoding::Batches,
            logical_bytes: 0,
            records: None,
            location: 0,
            tagged: TaggedFields::default(),
        };
        let flags = r.u8(what)?;
        entry.has_aborted = flags & HAS_ABORTED != 0;
        entry.contiguous = flags & CONTIGUOUS != 0;
        for _ in 0..r.u16(what)? {
            entry.epochs.push(r.epoch()?);
        }
        entry.logical_bytes = entry.log_bytes;
        if version.has_tagged_fields() {
            entry.encoding = Encoding::decode(r.u8(what)?)?;
            entry.logical_bytes = r.u64(what)?;
            entry.records = u64::try_from(r.i64(what)?).ok();
            entry.location = r.u16(what)?;
            entry.tagged = TaggedFields::decode(r)?;
            let times = entry.tagged.take(TIMES_TAG);
            entry.record_times = times.and_then(|field| decode_times(&field));
        }
        if entry.location != 0 && entry.lender().is_none() {
            let text = format!("location {} is unknown", entry.location);
            return Err(DecodeError::Invalid(text));
        }
        Ok(entry)
    }
}

/// A reference to a sealed list, which is an immutable object that lists older segments. Expired
/// segments stay in the list, so the pointer counts them. The other segments are called live.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealedPointer {
    /// Base offset of the first live segment.
    pub base_offset: Offset,
    /// Last offset of its last segment (inclusive).
    pub last_offset: Offset,
    /// Smallest timestamp in ms, including segments that are no longer in the log.
    pub min_timestamp: i64,
    /// Greatest timestamp in ms, including segments that are no longer in the log.
    pub max_timestamp: i64,
    /// Number of segments in the list.
    pub count: u32,
    /// Number of leading segments that are no longer in the log.
    pub removed: u32,
    /// Total size of the batches in the live segments.
    pub log_bytes: u64,
    /// Whether any segment contains abort markers.
    pub has_aborted: bool,
    /// Size of the object in bytes.
    pub object_bytes: u64,
    /// CRC-32C of the object.
    pub crc: u32,
    /// Unique id of the list. Part of the object's name.
    pub uuid: Uuid,
    /// The object's name relative to the partition's prefix.
    pub relative: String,
    pub(crate) tagged: TaggedFields,
    /// Set if the list has no object yet. No stored pointer has this.
    pub(crate) unwritten: Option<Unwritten>,
}

/// The manifest whose oldest inline segments stand in for a list. The next commit writes that list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Unwritten {
    pub(crate) manifest: u64,
    pub(crate) manifest_bytes: u64,
}

impl SealedPointer {
    pub(super) const MIN_BYTES: usize = 8 * 4 + 4 * 2 + 8 + 1 + 8 + 4 + 16 + 2;

    /// Returns the number of segments that are still in the log.
    pub fn live(&self) -> u32 {
        self.count.saturating_sub(self.removed)
    }

    /// Returns the bounds of the records' timestamps, if all its segments have them. They include
    /// the segments that are no longer in the log.
    pub fn record_times(&self) -> Option<RecordTimes> {
        decode_times(self.tagged.get(TIMES_TAG)?)
    }

    /// Sets [`SealedPointer::record_times`] for a list of these segments.
    pub(super) fn with_times_of(mut self, entries: &[SegmentEntry]) -> Self {
        let union = |all: RecordTimes, entry: &SegmentEntry| Some(all.union(entry.record_times?));
        if let Some(times) = entries.iter().try_fold(RecordTimes::EMPTY, union) {
            self.tagged
                .set(TIMES_TAG, encode_times(times).concat().into());
        }
        self
    }

    pub(super) fn encode(&self, out: &mut BytesMut) {
        out.put_i64(self.base_offset);
        out.put_i64(self.last_offset);
        out.put_i64(self.min_timestamp);
        out.put_i64(self.max_timestamp);
        out.put_u32(self.count);
        out.put_u32(self.removed);
        out.put_u64(self.log_bytes);
        out.put_u8(if self.has_aborted { HAS_ABORTED } else { 0 });
        out.put_u64(self.object_bytes);
        out.put_u32(self.crc);
        out.put_slice(self.uuid.as_bytes());
        put_string(out, &self.relative);
        self.tagged.encode(out);
    }

    pub(super) fn decode(r: &mut Reader<'_>, version: FormatVersion) -> Result<Self, DecodeError> {
        let what = "a sealed list";
        Ok(Self {
            base_offset: r.i64(what)?,
            last_offset: r.i64(what)?,
            min_timestamp: r.i64(what)?,
            max_timestamp: r.i64(what)?,
            count: r.u32(what)?,
            removed: r.u32(what)?,
            log_bytes: r.u64(what)?,
            has_aborted: r.u8(what)? & HAS_ABORTED != 0,
            object_bytes: r.u64(what)?,
            crc: r.u32(what)?,
            uuid: r.uuid(what)?,
            relative: r.string(what)?,
            tagged: if version.has_tagged_fields() {
                TaggedFields::decode(r)?
            } else {
                TaggedFields::default()
            },
            unwritten: None,
        })
    }
}

fn encode_times(times: RecordTimes) -> [[u8; 8]; 2] {
    [times.min_ms, times.max_ms].map(i64::to_be_bytes)
}

fn decode_times(field: &[u8]) -> Option<RecordTimes> {
    let mut r = Reader::new(field);
    let what = "the records' timestamps";
    Some(RecordTimes {
        min_ms: r.i64(what).ok()?,
        max_ms: r.i64(what).ok()?,
    })
}
