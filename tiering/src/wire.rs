//! Reads and writes the primitives of the cold tier's formats. Integers are big-endian, and lengths
//! are checked before use.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use strandline_log::EpochStart;
use uuid::Uuid;

/// The format version that this program writes, unless a chain is compacted.
pub(crate) const VERSION: u16 = 2;
/// The newest format version that this program reads.
pub(crate) const NEWEST_VERSION: u16 = 3;
/// The size of an encoded [`EpochStart`].
pub(crate) const EPOCH_BYTES: usize = 12;

/// Optional fields. This program preserves unknown ones when it writes the object's successor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct TaggedFields(Vec<(u16, Bytes)>);

impl TaggedFields {
    pub(crate) fn get(&self, tag: u16) -> Option<&Bytes> {
        self.0
            .iter()
            .find(|field| field.0 == tag)
            .map(|field| &field.1)
    }

    pub(crate) fn set(&mut self, tag: u16, value: Bytes) {
        self.remove(tag);
        self.0.push((tag, value));
    }

    pub(crate) fn remove(&mut self, tag: u16) {
        self.0.retain(|field| field.0 != tag);
    }

    /// Removes a field that the caller keeps in its decoded form, and frees its memory.
    pub(crate) fn take(&mut self, tag: u16) -> Option<Bytes> {
        let value = self.get(tag)?.clone();
        self.remove(tag);
        self.0.shrink_to_fit();
        Some(value)
    }

    pub(crate) fn encode(&self, out: &mut BytesMut) {
        self.encode_with(None, out);
    }

    /// Also encodes a field that [`TaggedFields::take`] has removed.
    pub(crate) fn encode_with(&self, taken: Option<(u16, &[u8])>, out: &mut BytesMut) {
        out.put_u16((self.0.len() + usize::from(taken.is_some())) as u16);
        let own = self.0.iter().map(|(tag, value)| (*tag, &value[..]));
        for (tag, value) in own.chain(taken) {
            out.put_u16(tag);
            out.put_u32(value.len() as u32);
            out.put_slice(value);
        }
    }

    pub(crate) fn decode(r: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let what = "a tagged field";
        let mut fields = Vec::new();
        for _ in 0..r.u16(what)? {
            let tag = r.u16(what)?;
            let len = r.u32(what)? as usize;
            fields.push((tag, Bytes::copy_from_slice(r.take(len, what)?)));
        }
        Ok(Self(fields))
    }

    #[cfg(test)]
    pub(crate) fn unknown() -> Self {
        Self(vec![(900, Bytes::from_static(b"newer"))])
    }
}

/// The format version of an object, and the minimum version that a reader must support.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FormatVersion {
    pub(crate) written_by: u16,
    pub(crate) oldest_reader: u16,
}

impl FormatVersion {
    /// Fails if this program cannot read the object's version.
    pub(crate) fn check(self) -> Result<Self, DecodeError> {
        if self.written_by == 0 || self.oldest_reader > NEWEST_VERSION {
            return Err(DecodeError::Version(self.written_by));
        }
        Ok(self)
    }

    /// Returns `false` for version 1, which has no tagged fields and no `oldest_reader` field.
    pub(crate) fn has_tagged_fields(self) -> bool {
        self.written_by > 1
    }
}

/// The input is truncated, invalid or of an unsupported version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("unexpected end of data in {0}")]
    Short(&'static str),
    #[error("{0}")]
    Invalid(String),
    #[error("version {0} is unknown")]
    Version(u16),
}

/// Decodes the fields of a format. `what` names the field in errors.
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
}

macro_rules! integers {
    ($($name:ident: $get:ident),*) => {$(
        pub(crate) fn $name(&mut self, what: &'static str) -> Result<$name, DecodeError> {
            self.rest.$get().map_err(|_| DecodeError::Short(what))
        }
    )*};
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Checks the magic, the version and the checksum of a manifest or a sealed list. Returns a
    /// reader for the bytes after the version. `what` names the kind of object.
    pub(crate) fn open(
        bytes: &'a [u8],
        magic: &[u8; 8],
        what: &str,
    ) -> Result<(Self, FormatVersion), DecodeError> {
        // Check the version first, because a newer format may store its checksum elsewhere.
        let mut r = Self::new(bytes);
        if r.take(8, "the magic")? != magic {
            return Err(DecodeError::Invalid(format!("it is not {what}")));
        }
        r.version()?;
        let mut r = Self::new(verify_checksum(bytes)?);
        r.take(8, "the magic")?;
        let version = r.version()?;
        Ok((r, version))
    }

    integers!(
        u8: try_get_u8, u16: try_get_u16, u32: try_get_u32, u64: try_get_u64,
        i32: try_get_i32, i64: try_get_i64
    );

    pub(crate) fn take(&mut self, len: usize, what: &'static str) -> Result<&'a [u8], DecodeError> {
        self.rest.split_off(..len).ok_or(DecodeError::Short(what))
    }

    pub(crate) fn uuid(&mut self, what: &'static str) -> Result<Uuid, DecodeError> {
        let bytes = self.take(16, what)?;
        Uuid::from_slice(bytes).map_err(|_| DecodeError::Short(what))
    }

    pub(crate) fn string(&mut self, what: &'static str) -> Result<String, DecodeError> {
        let len = usize::from(self.u16(what)?);
        let bytes = self.take(len, what)?;
        String::from_utf8(bytes.to_vec())
            .map_err(|_| DecodeError::Invalid(format!("{what} is not UTF-8")))
    }

    pub(crate) fn epoch(&mut self) -> Result<EpochStart, DecodeError> {
        Ok(EpochStart {
            epoch: self.i32("an epoch")?,
            start_offset: self.i64("an epoch")?,
        })
    }

    /// Reads a count, and then that many items of at least `item_bytes` each. Fails if they cannot
    /// fit in the remaining bytes, so that a corrupt count cannot cause a huge allocation.
    pub(crate) fn list<T>(
        &mut self,
        item_bytes: usize,
        what: &'static str,
        item: impl Fn(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let count = self.u32(what)? as usize;
        if count > self.rest.len() / item_bytes.max(1) {
            return Err(DecodeError::Short(what));
        }
        let mut items = Vec::with_capacity(count);
        for _ in 0..count {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Reads and checks the version of a manifest or a sealed list.
    fn version(&mut self) -> Result<FormatVersion, DecodeError> {
        let written_by = self.u16("the version")?;
        let oldest_reader = match written_by {
            1 => 1,
            _ => self.u16("the oldest reader")?,
        };
        FormatVersion {
            written_by,
            oldest_reader,
        }
        .check()
    }

    pub(crate) fn rest(&self) -> &'a [u8] {
        self.rest
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    pub(crate) fn end(&self) -> Result<(), DecodeError> {
        match self.rest.len() {
            0 => Ok(()),
            left => Err(DecodeError::Invalid(format!("{left} trailing bytes"))),
        }
    }
}

pub(crate) fn put_epochs(out: &mut BytesMut, epochs: &[EpochStart]) {
    for start in epochs {
        out.put_i32(start.epoch);
        out.put_i64(start.start_offset);
    }
}

pub(crate) fn put_string(out: &mut BytesMut, text: &str) {
    // Names are far shorter than `u16::MAX` bytes. Truncate anyway, so that the length prefix is
    // always correct.
    let len = text.len().min(usize::from(u16::MAX));
    out.put_u16(len as u16);
    out.put_slice(&text.as_bytes()[..len]);
}

/// Appends the checksum of all bytes so far.
pub(crate) fn append_checksum(mut out: BytesMut) -> Bytes {
    let crc = crc32c::crc32c(&out);
    out.put_u32(crc);
    out.freeze()
}

/// Verifies the trailing checksum and returns the bytes before it.
pub(crate) fn verify_checksum(bytes: &[u8]) -> Result<&[u8], DecodeError> {
    let (body, crc) = bytes
        .split_last_chunk::<4>()
        .ok_or(DecodeError::Short("the checksum"))?;
    let stored = u32::from_be_bytes(*crc);
    let computed = crc32c::crc32c(body);
    if stored != computed {
        let text = format!("checksum mismatch: stored {stored:#010x}, computed {computed:#010x}");
        return Err(DecodeError::Invalid(text));
    }
    Ok(body)
}
