//! Compiles Protobuf schemas, and selects the message that a record names.

mod imports;
mod size;
mod types;
mod values;

use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor};
use strandline_records::read_varlong;
use strandline_types::DataType;

use crate::datum::{Decoded, Undecodable};
use crate::frame::Frame;
use crate::limits::Unfolding;
use crate::source::Source;
use imports::{Imports, ROOT};
use values::Shapes;

pub(crate) struct ProtobufSchema {
    file: FileDescriptor,
    shapes: Shapes,
    /// Whether the source has the entries of maps as messages. Only then do the indexes count them.
    declares_entries: bool,
}

impl ProtobufSchema {
    pub(crate) fn compile(source: &Source) -> Result<Self, Undecodable> {
        let mut compiler = protox::Compiler::with_file_resolver(Imports(source.clone()));
        let pool = compiler
            .open_file(ROOT)
            .map_err(Undecodable::new)?
            .descriptor_pool();
        let file = pool
            .get_file_by_name(ROOT)
            .ok_or_else(|| Undecodable::new("it has no file"))?;
        let declares_entries = source.text.contains("map_entry") || !source.text.contains('{');
        Ok(Self {
            file,
            declares_entries,
            shapes: Shapes::of(&pool),
        })
    }

    pub(crate) fn decode(&self, frame: Frame<'_>) -> Result<Decoded<'static>, Undecodable> {
        let (indexes, payload) = split_indexes(frame).ok_or_else(no_message)?;
        let descriptor = self.message(indexes).ok_or_else(no_message)?;
        size::check(&descriptor, payload)?;
        self.shapes
            .convert(&DynamicMessage::decode(descriptor, payload).map_err(Undecodable::new)?)
    }

    pub(crate) fn data_type(&self, indexes: &[u8]) -> Result<DataType, Undecodable> {
        let message = self.message(indexes).ok_or_else(no_message)?;
        Ok(types::of_message(&message, &mut Unfolding::new()))
    }

    /// The indexes are a count and a path through the nested messages. An empty path means the first.
    fn message(&self, mut indexes: &[u8]) -> Option<MessageDescriptor> {
        let count = take_number(&mut indexes)?;
        let first = if count == 0 {
            0
        } else {
            take_number(&mut indexes)?
        };
        let mut message = self.file.messages().nth(first)?;
        for _ in 1..count {
            let child = message
                .child_messages()
                .filter(|it| self.declares_entries || !it.is_map_entry())
                .nth(take_number(&mut indexes)?)?;
            message = child;
        }
        Some(message)
    }
}

/// Returns the message's indexes and its bytes.
pub(crate) fn split_indexes(frame: Frame<'_>) -> Option<(&[u8], &[u8])> {
    if let Some(indexes) = frame.header_rest {
        return Some((indexes, frame.payload));
    }
    let mut rest = frame.payload;
    for _ in 0..take_number(&mut rest)? {
        take_number(&mut rest)?;
    }
    frame
        .payload
        .split_at_checked(frame.payload.len() - rest.len())
}

fn take_number(bytes: &mut &[u8]) -> Option<usize> {
    let (number, used) = read_varlong(bytes).ok()?;
    *bytes = bytes.get(used..)?;
    number.try_into().ok()
}

fn no_message() -> Undecodable {
    Undecodable::new("its message indexes name no message")
}
