//! Reads the first fields of a record.

use crate::error::RecordFault;
use crate::varint::{take_varint, take_varlong};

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
        let mut rest = bytes;
        let length = take_varint(&mut rest)?;
        if length < 0 {
            return Err(RecordFault::Length(length));
        }
        let length_field = bytes.len() - rest.len();
        let head = Self {
            length,
            attributes: *rest.split_off_first().ok_or(RecordFault::Truncated)?,
            timestamp_delta: take_varlong(&mut rest)?,
            offset_delta: take_varint(&mut rest)?,
        };
        Ok((
            head,
            HeadSize {
                length_field,
                all: bytes.len() - rest.len(),
            },
        ))
    }
}

/// The encoded size of a record's head.
pub(super) struct HeadSize {
    pub(super) length_field: usize,
    pub(super) all: usize,
}
