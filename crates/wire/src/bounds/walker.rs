//! Walks a message body according to its schema and estimates its memory use. Rules: W-4, W-12.
//!
//! The work is linear in the body size, because every array element takes at least one byte.
//! Schemas are not recursive, so the sender cannot control the nesting depth.

use bytes::Buf;

use super::schema::{Element, Field, Kind, Null, Struct};
use super::take::{take_bytes, take_varint};
use crate::error::BodyFault;

/// Maximum string length in bytes. Older protocol versions cannot encode longer strings (W-4).
const MAX_STRING_BYTES: usize = i16::MAX as usize;
/// Memory for the first unknown tagged field of a struct: one `BTreeMap` node with eleven slots.
const FIRST_TAG_BYTES: usize = 448;
/// Memory for each further unknown tag. It covers two slots, because inserting in order leaves
/// `BTreeMap` nodes half full.
const NEXT_TAG_BYTES: usize = 96;
/// What a handler needs for one entry of a list, such as a partition, apart from its topic's name.
const ENTRY_BYTES: usize = 512;
/// The same for each byte of a number that has no result of its own, such as the id of a replica.
const BYTES_PER_NUMBER_BYTE: usize = 16;
/// This string can be long, and is no part of the key of a partition that follows it.
const REGEX_FIELD: &str = "subscribed_topic_regex";

/// The memory limits for one body, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// Limit for the decoded body.
    pub(super) decoded: usize,
    /// `None` if no handler gets the body, or if it is too small to reach these limits.
    pub(super) handler: Option<HandlerLimits>,
}

/// The memory limits for the handler of a request, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct HandlerLimits {
    /// Limit for the response.
    pub(super) response: usize,
    /// Limit for the work on the entries of all lists.
    pub(super) entries: usize,
}

/// The state of validating one body.
#[derive(Debug)]
pub(super) struct Walker<'a> {
    /// The unread bytes of the body, or of the current tagged field.
    rest: &'a [u8],
    /// The offset in the body at which `rest` ends.
    end: usize,
    version: i16,
    is_flexible: bool,
    /// Bytes that the decoder will allocate for the fields read so far.
    memory: usize,
    /// Bytes that the response will need for the fields read so far.
    response: usize,
    /// Bytes that the handler will need for the entries read so far.
    entries: usize,
    /// The longest string so far in the current struct and those around it.
    name_bytes: usize,
    limits: Limits,
    /// The field that was read last.
    field: &'static str,
}

impl<'a> Walker<'a> {
    pub(super) fn new(body: &'a [u8], version: i16, is_flexible: bool, limits: Limits) -> Self {
        Self {
            rest: body,
            end: body.len(),
            version,
            is_flexible,
            memory: 0,
            response: 0,
            entries: 0,
            name_bytes: 0,
            limits,
            field: "",
        }
    }

    /// Returns the name of the field that was read last.
    pub(super) fn field(&self) -> &'static str {
        self.field
    }

    /// Returns the bytes that the handler needs for the entries read so far.
    pub(super) fn entries_bytes(&self) -> usize {
        self.entries
    }

    /// Returns the current offset in the body.
    pub(super) fn position(&self) -> usize {
        self.end.saturating_sub(self.rest.len())
    }

    /// Validates the body and returns the bytes that decoding will allocate.
    ///
    /// Trailing bytes are ignored, as in Kafka. librdkafka sends three extra bytes when it requests
    /// all topics with Metadata version 9 or later.
    pub(super) fn message(&mut self, message: &'static Struct) -> Result<usize, BodyFault> {
        self.fields(message)?;
        Ok(self.memory)
    }

    fn fields(&mut self, schema: &'static Struct) -> Result<(), BodyFault> {
        let outer_name_bytes = self.name_bytes;
        for field in schema.fields {
            if field.is_in(self.version) {
                self.check_field(field)?;
            }
        }
        if self.is_flexible {
            self.tagged_fields(schema)?;
        }
        self.name_bytes = outer_name_bytes;
        Ok(())
    }

    fn check_field(&mut self, field: &Field) -> Result<(), BodyFault> {
        self.field = field.name;
        match field.kind {
            Kind::Fixed(size) => take_bytes(&mut self.rest, size).map(drop),
            Kind::String(null) => self.string(null),
            Kind::Bytes(null) => match self.length32(null)? {
                Some(length) => take_bytes(&mut self.rest, length).map(drop),
                None => Ok(()),
            },
            Kind::Array(element, null) => self.array(element, null, field.response),
            Kind::Struct(inner) => self.fields(inner),
            Kind::OptionalStruct(inner) => match self.rest.try_get_i8()? {
                -1 => Ok(()),
                1 => self.fields(inner),
                marker => Err(BodyFault::StructMarker(marker)),
            },
        }
    }

    fn string(&mut self, null: Null) -> Result<(), BodyFault> {
        let length = if self.is_flexible {
            self.compact_length(null)?
        } else {
            length(i32::from(self.rest.try_get_i16()?), null)?
        };
        let Some(length) = length else {
            return Ok(());
        };
        if length > MAX_STRING_BYTES {
            return Err(BodyFault::StringLength(length));
        }
        if self.limits.handler.is_some() && self.field != REGEX_FIELD {
            self.name_bytes = self.name_bytes.max(length);
        }
        let text = take_bytes(&mut self.rest, length)?;
        std::str::from_utf8(text)
            .map(drop)
            .map_err(|_| BodyFault::NotUtf8)
    }

    fn array(&mut self, element: Element, null: Null, response: usize) -> Result<(), BodyFault> {
        let Some(count) = self.length32(null)? else {
            return Ok(());
        };
        if count == 0 {
            return Ok(());
        }
        let extent = element.extent(self.version, self.is_flexible);
        let least = count.saturating_mul(extent.least.max(1));
        if least > self.rest.len() {
            return Err(BodyFault::Truncated {
                needed: least,
                left: self.rest.len(),
            });
        }
        self.charge(count.saturating_mul(element.memory()))?;
        if let Some(limits) = self.limits.handler {
            self.charge_response(count.saturating_mul(response), limits.response)?;
            let each = match element {
                Element::Fixed(size) if response == 0 => size.saturating_mul(BYTES_PER_NUMBER_BYTE),
                _ => ENTRY_BYTES,
            };
            // Handlers copy or hash a topic's name or a group's id for each partition.
            let each = each.saturating_add(self.name_bytes);
            self.charge_entries(count.saturating_mul(each), limits.entries)?;
        }
        if extent.is_fixed {
            return take_bytes(&mut self.rest, least).map(drop);
        }
        let outer_name_bytes = self.name_bytes;
        for _ in 0..count {
            match element {
                Element::Fixed(_) => {}
                Element::String => self.string(Null::Refused)?,
                Element::Struct(inner) => self.fields(inner)?,
            }
        }
        self.name_bytes = outer_name_bytes;
        Ok(())
    }

    fn tagged_fields(&mut self, schema: &'static Struct) -> Result<(), BodyFault> {
        let count = take_varint(&mut self.rest)?;
        let mut previous = None;
        let mut cost = FIRST_TAG_BYTES;
        for _ in 0..count {
            let number = take_varint(&mut self.rest)?;
            if previous >= Some(number) {
                return Err(BodyFault::TagOrder(number));
            }
            previous = Some(number);
            let size = take_varint(&mut self.rest)? as usize;
            match schema.tags.iter().find(|tag| tag.number == number) {
                Some(tag) if tag.field.is_in(self.version) => {
                    self.tagged_field(&tag.field, size)?
                }
                Some(_) => return Err(BodyFault::TagVersion(number)),
                None => {
                    take_bytes(&mut self.rest, size)?;
                    self.charge(cost)?;
                    if let Some(limits) = self.limits.handler {
                        self.charge_entries(ENTRY_BYTES, limits.entries)?;
                    }
                    cost = NEXT_TAG_BYTES;
                }
            }
        }
        Ok(())
    }

    /// Validates a field that must have exactly `size` bytes.
    fn tagged_field(&mut self, field: &Field, size: usize) -> Result<(), BodyFault> {
        let mut after = self.rest;
        self.rest = take_bytes(&mut after, size)?;
        let end = self.end;
        self.end = end.saturating_sub(after.len());
        self.check_field(field)?;
        if !self.rest.is_empty() {
            return Err(BodyFault::LeftOver(self.rest.len()));
        }
        self.rest = after;
        self.end = end;
        Ok(())
    }

    /// Reads the length of an array or a bytes field.
    fn length32(&mut self, null: Null) -> Result<Option<usize>, BodyFault> {
        if self.is_flexible {
            self.compact_length(null)
        } else {
            length(self.rest.try_get_i32()?, null)
        }
    }

    fn compact_length(&mut self, null: Null) -> Result<Option<usize>, BodyFault> {
        match take_varint(&mut self.rest)?.checked_sub(1) {
            Some(length) => Ok(Some(length as usize)),
            None if null == Null::Allowed => Ok(None),
            None => Err(BodyFault::Null),
        }
    }

    fn charge(&mut self, bytes: usize) -> Result<(), BodyFault> {
        self.memory = self.memory.saturating_add(bytes);
        let needed = self.memory;
        let limit = self.limits.decoded;
        if needed > limit {
            return Err(BodyFault::Memory { needed, limit });
        }
        Ok(())
    }

    fn charge_response(&mut self, bytes: usize, limit: usize) -> Result<(), BodyFault> {
        self.response = self.response.saturating_add(bytes);
        let needed = self.response;
        if needed > limit {
            return Err(BodyFault::ResponseMemory { needed, limit });
        }
        Ok(())
    }

    fn charge_entries(&mut self, bytes: usize, limit: usize) -> Result<(), BodyFault> {
        self.entries = self.entries.saturating_add(bytes);
        let needed = self.entries;
        if needed > limit {
            return Err(BodyFault::Entries { needed, limit });
        }
        Ok(())
    }
}

fn length(claim: i32, null: Null) -> Result<Option<usize>, BodyFault> {
    match usize::try_from(claim) {
        Ok(length) => Ok(Some(length)),
        Err(_) if claim == -1 && null == Null::Allowed => Ok(None),
        Err(_) if claim == -1 => Err(BodyFault::Null),
        Err(_) => Err(BodyFault::NegativeLength(claim)),
    }
}
