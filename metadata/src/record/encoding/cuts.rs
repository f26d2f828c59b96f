//! Encodes and decodes the record of the newest heartbeat and cut.

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::{CutRecord, KnownCut};

pub(super) fn encode(record: &CutRecord, out: &mut Writer) {
    out.uvarint(record.heartbeat);
    out.bool(record.cut.is_some());
    if let Some(cut) = record.cut {
        out.uvarint(cut.number);
        out.varint(cut.taken_ms);
    }
}

pub(super) fn decode(from: &mut Reader<'_>) -> Result<CutRecord, DecodeError> {
    let heartbeat = from.uvarint()?;
    let cut = match from.bool()? {
        true => Some(KnownCut {
            number: from.uvarint()?,
            taken_ms: from.varint()?,
        }),
        false => None,
    };
    Ok(CutRecord { heartbeat, cut })
}
