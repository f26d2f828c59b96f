//! Primitives of the binary metadata formats: LEB128 varints, zig-zag integers and length-prefixed
//! strings.
//!
//! Decoding never panics and never allocates more than the length of the input.

use strandline_types::varint;
use uuid::Uuid;

/// An error for input that does not match the format.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input ends inside a value.
    #[error("the input ends inside a value")]
    Truncated,
    /// A varint does not fit its type.
    #[error("a number does not fit its type")]
    Overflow,
    /// A string is not valid UTF-8.
    #[error("text is not UTF-8")]
    Utf8,
    /// A topic name is invalid (D-1).
    #[error("invalid topic name")]
    TopicName,
    /// A quota has an unknown key or entity type.
    #[error("a quota has an unknown key or entity type")]
    QuotaName,
    /// A field has an invalid value.
    #[error("invalid value {value} for {what}")]
    Value {
        /// A description of the field.
        what: &'static str,
        /// The number found.
        value: u64,
    },
    /// The record type is unknown, so a newer Strandline version wrote the record.
    #[error("record type {kind} is unknown to this version")]
    UnknownRecord {
        /// The record type id.
        kind: u64,
    },
    /// The record type is known, but its version is too new.
    #[error("{record} has version {version}; this version of the software reads up to {newest}")]
    NewerRecord {
        /// Kafka's name of the record.
        record: &'static str,
        /// The version found.
        version: u64,
        /// The newest supported version.
        newest: u64,
    },
    /// Bytes are left after the last field.
    #[error("{count} bytes are left after the last field")]
    Trailing {
        /// The number of trailing bytes.
        count: usize,
    },
}

impl DecodeError {
    /// Creates the error for a field with an invalid value.
    pub(crate) fn value(what: &'static str, value: impl Into<u64>) -> Self {
        let value = value.into();
        Self::Value { what, value }
    }
}

/// Appends values to a buffer.
#[derive(Debug, Default)]
pub(crate) struct Writer {
    pub(crate) out: Vec<u8>,
}

impl Writer {
    pub(crate) fn u8(&mut self, value: u8) {
        self.out.push(value);
    }

    pub(crate) fn bool(&mut self, value: bool) {
        self.out.push(u8::from(value));
    }

    pub(crate) fn uvarint(&mut self, value: u64) {
        varint::write(value, |byte| self.out.push(byte));
    }

    pub(crate) fn len(&mut self, value: usize) {
        self.uvarint(value as u64);
    }

    /// Writes a zig-zag encoded integer.
    pub(crate) fn varint(&mut self, value: i64) {
        self.uvarint(((value << 1) ^ (value >> 63)).cast_unsigned());
    }

    pub(crate) fn bytes(&mut self, value: &[u8]) {
        self.len(value.len());
        self.out.extend_from_slice(value);
    }

    pub(crate) fn str(&mut self, value: &str) {
        self.bytes(value.as_bytes());
    }

    /// Writes whether there is a value, and then the value.
    pub(crate) fn option<T>(&mut self, value: Option<T>, write: impl FnOnce(T, &mut Self)) {
        self.bool(value.is_some());
        if let Some(value) = value {
            write(value, self);
        }
    }

    /// Writes the number of items, and then each item.
    pub(crate) fn list<T>(
        &mut self,
        items: impl ExactSizeIterator<Item = T>,
        write: impl Fn(T, &mut Self),
    ) {
        self.len(items.len());
        items.for_each(|item| write(item, self));
    }

    pub(crate) fn opt_str(&mut self, value: Option<&str>) {
        self.option(value, |value, out| out.str(value));
    }

    pub(crate) fn uuid(&mut self, value: Uuid) {
        self.out.extend_from_slice(value.as_bytes());
    }
}

/// Reads values from a buffer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    pub(crate) fn new(rest: &'a [u8]) -> Self {
        Self { rest }
    }

    pub(crate) fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// Returns an error if unread bytes remain.
    pub(crate) fn finish(self) -> Result<(), DecodeError> {
        match self.rest.len() {
            0 => Ok(()),
            count => Err(DecodeError::Trailing { count }),
        }
    }

    pub(crate) fn take(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        self.rest.split_off(..count).ok_or(DecodeError::Truncated)
    }

    pub(crate) fn u8(&mut self) -> Result<u8, DecodeError> {
        self.rest
            .split_off_first()
            .copied()
            .ok_or(DecodeError::Truncated)
    }

    pub(crate) fn bool(&mut self) -> Result<bool, DecodeError> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            value => Err(DecodeError::value("a boolean", value)),
        }
    }

    pub(crate) fn uvarint(&mut self) -> Result<u64, DecodeError> {
        varint::read_u64(|| self.u8(), DecodeError::Overflow)
    }

    pub(crate) fn varint(&mut self) -> Result<i64, DecodeError> {
        let value = self.uvarint()?;
        Ok((value >> 1).cast_signed() ^ -(value & 1).cast_signed())
    }

    pub(crate) fn i32(&mut self) -> Result<i32, DecodeError> {
        i32::try_from(self.varint()?).map_err(|_| DecodeError::Overflow)
    }

    pub(crate) fn i16(&mut self) -> Result<i16, DecodeError> {
        i16::try_from(self.varint()?).map_err(|_| DecodeError::Overflow)
    }

    /// Reads an item count. Each item takes at least one byte, so the count must not exceed the
    /// remaining input length.
    pub(crate) fn count(&mut self) -> Result<usize, DecodeError> {
        let count = usize::try_from(self.uvarint()?).map_err(|_| DecodeError::Overflow)?;
        if count > self.rest.len() {
            Err(DecodeError::Truncated)
        } else {
            Ok(count)
        }
    }

    pub(crate) fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let count = self.count()?;
        self.take(count)
    }

    pub(crate) fn str(&mut self) -> Result<&'a str, DecodeError> {
        std::str::from_utf8(self.bytes()?).map_err(|_| DecodeError::Utf8)
    }

    pub(crate) fn string(&mut self) -> Result<String, DecodeError> {
        self.str().map(str::to_owned)
    }

    /// Reads the output of [`Writer::option`].
    pub(crate) fn option<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        self.bool()?.then(|| read(self)).transpose()
    }

    /// Reads the output of [`Writer::list`].
    pub(crate) fn list<T, C: FromIterator<T>>(
        &mut self,
        read: impl Fn(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<C, DecodeError> {
        (0..self.count()?).map(|_| read(self)).collect()
    }

    /// Reads the protocol id of an enum's variant. `what` describes the enum in errors.
    pub(crate) fn by_id<T>(
        &mut self,
        what: &'static str,
        from_id: fn(i8) -> Option<T>,
    ) -> Result<T, DecodeError> {
        let id = self.u8()?;
        from_id(id.cast_signed()).ok_or(DecodeError::value(what, id))
    }

    pub(crate) fn opt_str(&mut self) -> Result<Option<&'a str>, DecodeError> {
        self.option(Self::str)
    }

    pub(crate) fn uuid(&mut self) -> Result<Uuid, DecodeError> {
        Uuid::from_slice(self.take(16)?).map_err(|_| DecodeError::Truncated)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_round_trip_at_their_limits() {
        let mut writer = Writer::default();
        for value in [0, 1, -1, 63, -64, 64, i64::MAX, i64::MIN] {
            writer.varint(value);
        }
        writer.uvarint(u64::MAX);
        let mut reader = Reader::new(&writer.out);
        for value in [0, 1, -1, 63, -64, 64, i64::MAX, i64::MIN] {
            assert_eq!(reader.varint(), Ok(value));
        }
        assert_eq!(reader.uvarint(), Ok(u64::MAX));
        assert_eq!(reader.finish(), Ok(()));
    }

    #[test]
    fn invalid_lengths_are_rejected() {
        let mut writer = Writer::default();
        writer.uvarint(u64::MAX);
        assert_eq!(
            Reader::new(&writer.out).bytes(),
            Err(DecodeError::Truncated)
        );
        assert_eq!(
            Reader::new(&[0xff; 11]).uvarint(),
            Err(DecodeError::Overflow)
        );
        assert_eq!(Reader::new(&[0x80]).uvarint(), Err(DecodeError::Truncated));
    }
}
