//! What retention must know of a segment. A list's pointer has this for its first live segment, so
//! that retention reads the list only if something expires.

use bytes::{BufMut, BytesMut};
use strandline_types::{Offset, SegmentTimes};

use super::entry::{SealedPointer, SegmentEntry};
use crate::wire::{DecodeError, Reader};

const FIRST_TAG: u16 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) last_offset: Offset,
    pub(crate) retention_timestamp: i64,
    pub(crate) log_bytes: u64,
    pub(crate) is_gap: bool,
    /// The first commit. It is `i64::MIN` in the pointer of an older release, so that retention reads the list.
    pub(crate) created_ms: i64,
}

impl Summary {
    pub(crate) fn times(self) -> SegmentTimes {
        SegmentTimes {
            timestamp: self.retention_timestamp,
            arrival_ms: self.created_ms,
            next_offset: self.last_offset.saturating_add(1),
        }
    }
}

impl From<&SegmentEntry> for Summary {
    fn from(entry: &SegmentEntry) -> Self {
        Self {
            last_offset: entry.last_offset,
            retention_timestamp: entry.retention_timestamp(),
            log_bytes: entry.log_bytes,
            is_gap: entry.is_gap(),
            created_ms: entry.created_ms,
        }
    }
}

impl SealedPointer {
    /// Returns `None` if an older release has written the pointer, or has removed segments since.
    pub(crate) fn first(&self) -> Option<Summary> {
        let (removed, first) = decode(self.tagged.get(FIRST_TAG)?).ok()?;
        (removed == self.removed).then_some(first)
    }

    pub(crate) fn with_first(mut self, first: &SegmentEntry) -> Self {
        let mut field = BytesMut::new();
        field.put_u32(self.removed);
        field.put_i64(first.last_offset);
        field.put_i64(first.retention_timestamp());
        field.put_u64(first.log_bytes);
        field.put_u8(first.is_gap().into());
        field.put_i64(first.created_ms);
        self.tagged.set(FIRST_TAG, field.freeze());
        self
    }
}

fn decode(field: &[u8]) -> Result<(u32, Summary), DecodeError> {
    let mut r = Reader::new(field);
    let what = "a list's first segment";
    let removed = r.u32(what)?;
    let first = Summary {
        last_offset: r.i64(what)?,
        retention_timestamp: r.i64(what)?,
        log_bytes: r.u64(what)?,
        is_gap: r.u8(what)? != 0,
        created_ms: if r.is_at_end() {
            i64::MIN
        } else {
            r.i64(what)?
        },
    };
    Ok((removed, first))
}
