//! Encodes and decodes the record of a SCRAM credential.

use strandline_types::{ScramCredential, ScramMechanism};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::{ScramOverlap, UserScramCredentialRecord};

pub(super) fn encode(record: &UserScramCredentialRecord, out: &mut Writer) {
    out.str(&record.user);
    out.u8(record.mechanism.id().cast_unsigned());
    out.option(record.credential.as_ref(), encode_credential);
    if let Some(overlap) = &record.overlap {
        encode_credential(&overlap.previous, out);
        out.varint(overlap.end_ms);
    }
}

pub(super) fn decode(
    version: u64,
    from: &mut Reader<'_>,
) -> Result<UserScramCredentialRecord, DecodeError> {
    Ok(UserScramCredentialRecord {
        user: from.string()?,
        mechanism: from.by_id("a SCRAM mechanism", ScramMechanism::from_id)?,
        credential: from.option(decode_credential)?,
        overlap: match version {
            0 => None,
            _ => Some(Box::new(ScramOverlap {
                previous: decode_credential(from)?,
                end_ms: from.varint()?,
            })),
        },
    })
}

fn encode_credential(credential: &ScramCredential, out: &mut Writer) {
    out.bytes(&credential.salt);
    out.bytes(&credential.stored_key);
    out.bytes(&credential.server_key);
    out.varint(credential.iterations.into());
}

fn decode_credential(from: &mut Reader<'_>) -> Result<ScramCredential, DecodeError> {
    Ok(ScramCredential {
        salt: from.bytes()?.to_vec(),
        stored_key: from.bytes()?.to_vec(),
        server_key: from.bytes()?.to_vec(),
        iterations: from.i32()?,
    })
}
