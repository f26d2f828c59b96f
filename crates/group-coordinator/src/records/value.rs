//! The encoding that the records of consumer groups and share groups have in common.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use strandline_coordinator::{Reader, RecordError, Writer};

/// Maximum size of a value that a client determines. It fits the default `max.message.bytes`.
pub(crate) const MAX_VALUE_BYTES: usize = 700_000;

/// The value of a record.
pub(crate) trait Value: Sized {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError>;
    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError>;

    fn encode(&self) -> Result<Bytes, RecordError> {
        let mut writer = flexible();
        writer.i16(0);
        self.write(&mut writer)?;
        Ok(writer.finish())
    }

    fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = Reader::new(bytes);
        reader.set_flexible(true);
        match reader.i16("value version")? {
            0 => Self::read(&mut reader),
            version => Err(RecordError::ValueVersion(version)),
        }
    }
}

pub(super) fn encode_key(
    version: i16,
    group_id: &str,
    name: Option<&Arc<str>>,
) -> Result<Bytes, RecordError> {
    let mut writer = Writer::default();
    writer.i16(version);
    writer.string("group", group_id)?;
    if let Some(name) = name {
        writer.string("member or expression", name)?;
    }
    Ok(writer.finish())
}

pub(super) fn flexible() -> Writer {
    let mut writer = Writer::default();
    writer.set_flexible(true);
    writer
}

pub(super) fn write_names(
    writer: &mut Writer,
    names: &BTreeSet<String>,
) -> Result<(), RecordError> {
    writer.array_len("topics", names.len())?;
    names
        .iter()
        .try_for_each(|name| writer.string("topic", name))
}

pub(super) fn write_numbers(writer: &mut Writer, numbers: &[i32]) -> Result<(), RecordError> {
    writer.array_len("numbers", numbers.len())?;
    numbers.iter().for_each(|number| writer.i32(*number));
    Ok(())
}

pub(crate) fn list<'a, T, C: FromIterator<T>>(
    reader: &mut Reader<'a>,
    item: impl Fn(&mut Reader<'a>) -> Result<T, RecordError>,
) -> Result<C, RecordError> {
    let count = reader.array_len("list")?;
    (0..count).map(|_| item(reader)).collect()
}

/// Reads the tagged fields of a struct, and returns the one with the `wanted` tag.
pub(super) fn tagged<'a, T>(
    reader: &mut Reader<'a>,
    wanted: u32,
    read: impl Fn(&mut Reader<'a>) -> Result<T, RecordError>,
) -> Result<Option<T>, RecordError> {
    let mut value = None;
    reader.each_tag(|tag, field| {
        if tag == wanted {
            value = Some(read(field)?);
        }
        Ok(())
    })?;
    Ok(value)
}
