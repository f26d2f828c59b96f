//! Rewrites a message body from one version to another, by its schema. Rules: A-9.
//!
//! It copies the fields that both versions have, drops those of the source alone, and gives those
//! of the target alone their [`Substitute`]. At most one of the two versions is flexible, so no
//! tagged field carries over.

use bytes::{Buf, BufMut};
use strandline_types::varint;

use super::schema::{Element, Field, Kind, Struct, Substitute};
use super::take::{take_bytes, take_varint};
use crate::api::ServedApi;
use crate::error::BodyFault;

/// The longest constant that a translation adds to a body, in bytes.
const MAX_ADDED_BYTES: usize = 32;

/// Returns a size that no translation of a request body exceeds. A partition of
/// OffsetForLeaderEpoch grows most: from 8 to 12 bytes.
pub(super) fn max_translated_bytes(body_bytes: usize) -> usize {
    body_bytes
        .saturating_add(body_bytes / 2)
        .saturating_add(MAX_ADDED_BYTES)
}

/// A version of an API, and its encoding.
#[derive(Debug, Clone, Copy)]
pub(super) struct Layout {
    version: i16,
    is_flexible: bool,
}

impl Layout {
    pub(super) fn of(api: &ServedApi, version: i16) -> Self {
        Self {
            version,
            is_flexible: api.is_flexible(version),
        }
    }
}

/// Appends the translation of `body` to `out`. Trailing bytes are dropped. The work is linear in
/// the body size, because every array element takes at least one byte.
pub(super) fn translate(
    message: &Struct,
    body: &[u8],
    source: Layout,
    target: Layout,
    out: &mut Vec<u8>,
) -> Result<(), BodyFault> {
    let mut translator = Translator {
        rest: body,
        source,
        target,
        out,
    };
    translator.fields(message)
}

/// The width of a length in the versions that are not flexible.
#[derive(Debug, Clone, Copy)]
enum Width {
    Int16,
    Int32,
}

struct Translator<'a> {
    rest: &'a [u8],
    source: Layout,
    target: Layout,
    out: &'a mut Vec<u8>,
}

impl Translator<'_> {
    fn fields(&mut self, schema: &Struct) -> Result<(), BodyFault> {
        let mut dropped_byte = None;
        for field in schema.fields {
            let is_in_source = field.is_in(self.source.version);
            let is_in_target = field.is_in(self.target.version);
            match (is_in_source, is_in_target) {
                (true, true) => self.copy(field.kind)?,
                (true, false) => dropped_byte = self.drop_field(field)?,
                (false, true) => self.substitute(field, dropped_byte),
                (false, false) => {}
            }
        }
        if self.source.is_flexible {
            self.drop_tagged_fields()?;
        }
        if self.target.is_flexible {
            self.out.put_u8(0);
        }
        Ok(())
    }

    fn copy(&mut self, kind: Kind) -> Result<(), BodyFault> {
        match kind {
            Kind::Fixed(size) => self.copy_bytes(size),
            Kind::String(_) => self.copy_with_length(Width::Int16),
            Kind::Bytes(_) => self.copy_with_length(Width::Int32),
            Kind::Array(element, _) => self.copy_array(element),
            Kind::Struct(inner) => self.fields(inner),
            Kind::OptionalStruct(inner) => {
                let marker = self.rest.try_get_i8()?;
                self.out.put_i8(marker);
                match marker {
                    1 => self.fields(inner),
                    _ => Ok(()),
                }
            }
        }
    }

    fn copy_array(&mut self, element: Element) -> Result<(), BodyFault> {
        for _ in 0..self.copy_length(Width::Int32)? {
            match element {
                Element::Fixed(size) => self.copy_bytes(size)?,
                Element::String => self.copy_with_length(Width::Int16)?,
                Element::Struct(inner) => self.fields(inner)?,
            }
        }
        Ok(())
    }

    fn copy_with_length(&mut self, width: Width) -> Result<(), BodyFault> {
        let length = self.copy_length(width)?;
        self.copy_bytes(length)
    }

    fn copy_bytes(&mut self, count: usize) -> Result<(), BodyFault> {
        self.out.put_slice(take_bytes(&mut self.rest, count)?);
        Ok(())
    }

    /// Copies a length, and returns it. Returns 0 for null.
    fn copy_length(&mut self, width: Width) -> Result<usize, BodyFault> {
        let length = match (self.source.is_flexible, width) {
            (true, _) => take_varint(&mut self.rest)?.cast_signed().wrapping_sub(1),
            (false, Width::Int16) => i32::from(self.rest.try_get_i16()?),
            (false, Width::Int32) => self.rest.try_get_i32()?,
        };
        let count = usize::try_from(length).unwrap_or(0);
        match (self.target.is_flexible, width) {
            (true, _) => {
                let compact = length.wrapping_add(1).cast_unsigned();
                varint::write(compact, |byte| self.out.put_u8(byte));
            }
            (false, Width::Int16) => {
                let short = i16::try_from(length).map_err(|_| BodyFault::StringLength(count))?;
                self.out.put_i16(short);
            }
            (false, Width::Int32) => self.out.put_i32(length),
        }
        Ok(count)
    }

    /// Skips a field, and returns its first byte.
    fn drop_field(&mut self, field: &Field) -> Result<Option<u8>, BodyFault> {
        let start = self.out.len();
        self.copy(field.kind)?;
        let first_byte = self.out.get(start).copied();
        self.out.truncate(start);
        Ok(first_byte)
    }

    fn drop_tagged_fields(&mut self) -> Result<(), BodyFault> {
        for _ in 0..take_varint(&mut self.rest)? {
            let _number = take_varint(&mut self.rest)?;
            let size = take_varint(&mut self.rest)?;
            take_bytes(&mut self.rest, size as usize)?;
        }
        Ok(())
    }

    fn substitute(&mut self, field: &Field, dropped_byte: Option<u8>) {
        match field.substitute {
            Substitute::Zero => self.put_zero(field.kind),
            Substitute::Int8(value) => self.out.put_i8(value),
            Substitute::Int32(value) => self.out.put_i32(value),
            Substitute::Int64(value) => self.out.put_i64(value),
            Substitute::WhetherDroppedIs(value) => {
                let is_equal = dropped_byte == Some(value.cast_unsigned());
                self.out.put_u8(u8::from(is_equal));
            }
        }
    }

    fn put_zero(&mut self, kind: Kind) {
        match kind {
            Kind::Fixed(size) => self.out.put_bytes(0, size),
            Kind::String(_) | Kind::Bytes(_) | Kind::Array(_, _) if self.target.is_flexible => {
                self.out.put_u8(1);
            }
            Kind::String(_) => self.out.put_i16(0),
            Kind::Bytes(_) | Kind::Array(_, _) => self.out.put_i32(0),
            Kind::OptionalStruct(_) => self.out.put_i8(-1),
            Kind::Struct(inner) => {
                let version = self.target.version;
                for field in inner.fields.iter().filter(|field| field.is_in(version)) {
                    self.substitute(field, None);
                }
                if self.target.is_flexible {
                    self.out.put_u8(0);
                }
            }
        }
    }
}
