//! Estimates the memory of a message before `prost-reflect` builds it, because that has no limit.

use prost_reflect::prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{Kind, MessageDescriptor, Value};

use crate::datum::Undecodable;
use crate::limits::{Budget, MAX_EXPANDED_BYTES, deeper};

const VALUE_BYTES: usize = size_of::<Value>();
/// A message keeps its fields in a B-tree, whose first node has room for eleven.
const MESSAGE_BYTES: usize = 12 * VALUE_BYTES;

pub(super) fn check(descriptor: &MessageDescriptor, mut bytes: &[u8]) -> Result<(), Undecodable> {
    if bytes.len() < MAX_EXPANDED_BYTES / MESSAGE_BYTES {
        return Ok(());
    }
    measure(Some(descriptor), &mut bytes, &Budget::new(), 0)
}

/// Reads to the end of the bytes, or of a group.
fn measure(
    message: Option<&MessageDescriptor>,
    bytes: &mut &[u8],
    budget: &Budget,
    depth: usize,
) -> Result<(), Undecodable> {
    let depth = deeper(depth)?;
    budget.spend(MESSAGE_BYTES)?;
    while !bytes.is_empty() {
        budget.spend(VALUE_BYTES)?;
        let (number, wire_type) = decode_key(bytes).map_err(Undecodable::new)?;
        let kind = message.and_then(|message| {
            message
                .get_field(number)
                .map(|field| field.kind())
                .or_else(|| Some(message.get_extension(number)?.kind()))
        });
        let length = match wire_type {
            WireType::EndGroup => return Ok(()),
            WireType::StartGroup => {
                measure(
                    kind.as_ref().and_then(Kind::as_message),
                    bytes,
                    budget,
                    depth,
                )?;
                continue;
            }
            WireType::Varint => decode_varint(bytes).map(|_| 0),
            WireType::ThirtyTwoBit => Ok(4),
            WireType::SixtyFourBit => Ok(8),
            WireType::LengthDelimited => decode_varint(bytes),
        };
        let content = length
            .ok()
            .and_then(|length| bytes.split_off(..usize::try_from(length).ok()?));
        let mut content = content.ok_or_else(|| Undecodable::new("a field is incomplete"))?;
        match kind {
            Some(Kind::Message(inner)) => measure(Some(&inner), &mut content, budget, depth)?,
            None | Some(Kind::String | Kind::Bytes) => budget.spend(content.len())?,
            Some(packed) => budget.spend(
                VALUE_BYTES
                    * match packed.wire_type() {
                        WireType::ThirtyTwoBit => content.len() / 4,
                        WireType::SixtyFourBit => content.len() / 8,
                        _ => content.iter().filter(|byte| **byte < 0x80).count(),
                    },
            )?,
        }
    }
    Ok(())
}
