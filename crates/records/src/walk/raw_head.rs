//! Reads the first fields of a record.

use crate::error::RecordFault;
use crate::varint::Cursor;

/// The first fields of a record as they are written.
#[derive(Clone, Copy)]
pub(crate) struct RawHead {
    /// Number of bytes after the length field.
    pub(crate) length: i32,
    pub(crate) attributes: u8,
    pub(crate) timestamp_delta: i64,
    pub(crate) offset_delta: i32,
}

impl RawHead {
    #[inline]
    pub(super) fn read(bytes: &[u8]) -> Result<(Self, HeadSize), RecordFault> {
        let mut cursor = Cursor::new(bytes);
        let length = cursor.varint()?;
        if length < 0 {
            return Err(RecordFault::Length(length));
        }
        let length_field = cursor.used();
        let head = Self {
            length,
            attributes: cursor.byte()?,
            timestamp_delta: cursor.varlong()?,
            offset_delta: cursor.varint()?,
        };
        Ok((
            head,
            HeadSize {
                length_field,
                all: cursor.used(),
            },
        ))
    }
}

/// The encoded size of a record's head.
pub(super) struct HeadSize {
    pub(super) length_field: usize,
    pub(super) all: usize,
}
