//! Reader and writer for Kafka's internal records, in the non-flexible and the flexible encoding.
//!
//! Rules: W-4.

use bytes::{Buf, BufMut, Bytes};
use strandline_types::varint;

/// Maximum length of a string in the record formats, in bytes.
pub const MAX_TEXT_BYTES: usize = i16::MAX as usize;

/// Decompression limit. Coordinators do not compress their records, but external tools may.
pub const MAX_DECOMPRESSED_BYTES: usize = 64 << 20;

/// An error in decoding or encoding a record of an internal topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The input ends in the middle of a field.
    #[error("record ends inside field {0}")]
    Truncated(&'static str),
    /// A length is negative or too large for its encoding.
    #[error("record has an illegal length in field {0}")]
    Length(&'static str),
    /// A string is not valid UTF-8.
    #[error("record has text that is not utf-8 in field {0}")]
    Utf8(&'static str),
    /// The record type is known, but its value version is not supported.
    #[error("record value has unknown version {0}")]
    ValueVersion(i16),
    /// A field has an invalid value.
    #[error("record has an illegal value in field {0}")]
    Value(&'static str),
    /// A string exceeds the format's limit of 32767 bytes.
    #[error("text of {len} bytes is too long for field {field}")]
    TextTooLong {
        /// The field name.
        field: &'static str,
        /// The length of the string in bytes.
        len: usize,
    },
}

/// Decodes fields from a byte slice. It never reads out of bounds and never allocates based on an
/// unchecked length. The `field` argument of each method names the field in errors.
#[derive(Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    is_flexible: bool,
}

#[expect(
    clippy::missing_errors_doc,
    reason = "every error means that the field is malformed"
)]
impl<'a> Reader<'a> {
    /// Creates a reader that starts in the non-flexible encoding.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self {
            rest: bytes,
            is_flexible: false,
        }
    }

    /// Switches the encoding. In the flexible encoding, lengths are unsigned varints and structs
    /// end with tagged fields.
    pub fn set_flexible(&mut self, is_flexible: bool) {
        self.is_flexible = is_flexible;
    }

    /// Returns true if all bytes have been read.
    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// Reads `len` bytes.
    pub fn take(&mut self, field: &'static str, len: usize) -> Result<&'a [u8], RecordError> {
        self.rest
            .split_off(..len)
            .ok_or(RecordError::Truncated(field))
    }

    /// Reads `N` bytes.
    pub fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], RecordError> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(field, N)?);
        Ok(array)
    }

    /// Reads an `i8`.
    pub fn i8(&mut self, field: &'static str) -> Result<i8, RecordError> {
        self.rest
            .try_get_i8()
            .map_err(|_| RecordError::Truncated(field))
    }

    /// Reads a big-endian `i16`.
    pub fn i16(&mut self, field: &'static str) -> Result<i16, RecordError> {
        self.rest
            .try_get_i16()
            .map_err(|_| RecordError::Truncated(field))
    }

    /// Reads a big-endian `i32`.
    pub fn i32(&mut self, field: &'static str) -> Result<i32, RecordError> {
        self.rest
            .try_get_i32()
            .map_err(|_| RecordError::Truncated(field))
    }

    /// Reads a big-endian `i64`.
    pub fn i64(&mut self, field: &'static str) -> Result<i64, RecordError> {
        self.rest
            .try_get_i64()
            .map_err(|_| RecordError::Truncated(field))
    }

    fn uvarint(&mut self, field: &'static str) -> Result<u32, RecordError> {
        let next_byte = || self.i8(field).map(i8::cast_unsigned);
        varint::read_u32(next_byte, RecordError::Length(field))
    }

    /// Reads the length of a string, byte field or array. Returns `None` for null.
    fn len(&mut self, field: &'static str, is_text: bool) -> Result<Option<usize>, RecordError> {
        let len = if self.is_flexible {
            i64::from(self.uvarint(field)?) - 1
        } else if is_text {
            i64::from(self.i16(field)?)
        } else {
            i64::from(self.i32(field)?)
        };
        if len == -1 {
            return Ok(None);
        }
        usize::try_from(len)
            .map(Some)
            .map_err(|_| RecordError::Length(field))
    }

    /// Reads a nullable string.
    pub fn nullable_string(&mut self, field: &'static str) -> Result<Option<String>, RecordError> {
        Ok(self.nullable_str(field)?.map(str::to_owned))
    }

    /// Reads a nullable string without copying it.
    pub fn nullable_str(&mut self, field: &'static str) -> Result<Option<&'a str>, RecordError> {
        let Some(len) = self.len(field, true)? else {
            return Ok(None);
        };
        let text = std::str::from_utf8(self.take(field, len)?);
        text.map(Some).map_err(|_| RecordError::Utf8(field))
    }

    /// Reads a string.
    pub fn string(&mut self, field: &'static str) -> Result<String, RecordError> {
        self.nullable_string(field)?
            .ok_or(RecordError::Length(field))
    }

    /// Reads a length-prefixed byte field and returns a copy.
    pub fn bytes(&mut self, field: &'static str) -> Result<Bytes, RecordError> {
        let len = self.len(field, false)?.ok_or(RecordError::Length(field))?;
        Ok(Bytes::copy_from_slice(self.take(field, len)?))
    }

    /// Reads an array length. The value is untrusted, so the caller must not preallocate from it.
    pub fn array_len(&mut self, field: &'static str) -> Result<usize, RecordError> {
        self.len(field, false)?.ok_or(RecordError::Length(field))
    }

    /// Like [`Self::array_len`], but returns `None` for a null array.
    pub fn nullable_array_len(
        &mut self,
        field: &'static str,
    ) -> Result<Option<usize>, RecordError> {
        self.len(field, false)
    }

    /// Skips the tagged fields at the end of a struct, if this encoding has them.
    pub fn tags(&mut self) -> Result<(), RecordError> {
        self.each_tag(|_, _| Ok(()))
    }

    /// Calls `read` for each tagged field at the end of a struct, if this encoding has them. `read`
    /// may ignore unknown tags.
    pub fn each_tag(
        &mut self,
        mut read: impl FnMut(u32, &mut Reader<'a>) -> Result<(), RecordError>,
    ) -> Result<(), RecordError> {
        if !self.is_flexible {
            return Ok(());
        }
        for _ in 0..self.uvarint("tags")? {
            let tag = self.uvarint("tag")?;
            let len = self.uvarint("tag size")? as usize;
            let mut field = Reader {
                rest: self.take("tag", len)?,
                is_flexible: true,
            };
            read(tag, &mut field)?;
        }
        Ok(())
    }
}

/// Encodes fields into a buffer. It starts in the non-flexible encoding.
#[derive(Debug)]
pub struct Writer {
    out: Vec<u8>,
    is_flexible: bool,
}

impl Default for Writer {
    fn default() -> Self {
        Self {
            // Most keys and values fit, so the buffer rarely grows.
            out: Vec::with_capacity(96),
            is_flexible: false,
        }
    }
}

#[expect(
    clippy::missing_errors_doc,
    reason = "every error means that the value is too long to encode"
)]
impl Writer {
    /// Switches the encoding. In the flexible encoding, lengths are unsigned varints and structs
    /// end with tagged fields.
    pub fn set_flexible(&mut self, is_flexible: bool) {
        self.is_flexible = is_flexible;
    }

    /// Writes bytes without a length.
    pub fn array<const N: usize>(&mut self, bytes: &[u8; N]) {
        self.out.put_slice(bytes);
    }

    /// Writes an `i8`.
    pub fn i8(&mut self, value: i8) {
        self.out.put_i8(value);
    }

    /// Writes a big-endian `i16`.
    pub fn i16(&mut self, value: i16) {
        self.out.put_i16(value);
    }

    /// Writes a big-endian `i32`.
    pub fn i32(&mut self, value: i32) {
        self.out.put_i32(value);
    }

    /// Writes a big-endian `i64`.
    pub fn i64(&mut self, value: i64) {
        self.out.put_i64(value);
    }

    fn uvarint(&mut self, value: u32) {
        varint::write(value, |byte| self.out.put_u8(byte));
    }

    /// Writes a string of at most 32767 bytes.
    pub fn string(&mut self, field: &'static str, text: &str) -> Result<(), RecordError> {
        let len = i16::try_from(text.len()).map_err(|_| RecordError::TextTooLong {
            field,
            len: text.len(),
        })?;
        if self.is_flexible {
            self.uvarint(u32::from(len.unsigned_abs()) + 1);
        } else {
            self.out.put_i16(len);
        }
        self.out.put_slice(text.as_bytes());
        Ok(())
    }

    /// Writes a nullable string.
    pub fn nullable_string(
        &mut self,
        field: &'static str,
        text: Option<&str>,
    ) -> Result<(), RecordError> {
        match text {
            Some(text) => self.string(field, text)?,
            None if self.is_flexible => self.uvarint(0),
            None => self.out.put_i16(-1),
        }
        Ok(())
    }

    /// Writes an array length.
    pub fn array_len(&mut self, field: &'static str, len: usize) -> Result<(), RecordError> {
        let len = i32::try_from(len).map_err(|_| RecordError::Length(field))?;
        if self.is_flexible {
            self.uvarint(len.unsigned_abs() + 1);
        } else {
            self.out.put_i32(len);
        }
        Ok(())
    }

    /// Writes a null array.
    pub fn null_array(&mut self) {
        if self.is_flexible {
            self.uvarint(0);
        } else {
            self.out.put_i32(-1);
        }
    }

    /// Writes a length-prefixed byte field.
    pub fn bytes(&mut self, field: &'static str, bytes: &[u8]) -> Result<(), RecordError> {
        self.array_len(field, bytes.len())?;
        self.out.put_slice(bytes);
        Ok(())
    }

    /// Writes the tagged fields at the end of a struct. `fields` must be sorted by tag. Does
    /// nothing in the non-flexible encoding.
    pub fn tags(&mut self, fields: &[(u32, &[u8])]) {
        if !self.is_flexible {
            return;
        }
        self.uvarint(fields.len() as u32);
        for (tag, bytes) in fields {
            self.uvarint(*tag);
            self.uvarint(bytes.len() as u32);
            self.out.put_slice(bytes);
        }
    }

    /// Returns the encoded bytes.
    pub fn finish(self) -> Bytes {
        self.out.into()
    }
}
