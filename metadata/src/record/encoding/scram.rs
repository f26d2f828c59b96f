//! Encodes and decodes the record of a SCRAM credential.

use strandline_types::{ScramCredential, ScramMechanism};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::UserScramCredentialRecord;

pub(super) fn encode(record: &UserScramCredentialRecord, out: &mut Writer) {
    out.str(&record.user);
    out.u8(record.mechanism.id().cast_unsigned());
    out.option(record.credential.as_ref(), |credential, out| {
        out.bytes(&credential.salt);
        out.bytes(&credential.stored_key);
        out.bytes(&credential.server_key);
        out.varint(credential.iterations.into());
    });
}

pub(super) fn decode(from: &mut Reader<'_>) -> Result<UserScramCredentialRecord, DecodeError> {
    Ok(UserScramCredentialRecord {
        user: from.string()?,
        mechanism: from.by_id("a SCRAM mechanism", ScramMechanism::from_id)?,
        credential: from.option(|from| {
            Ok(ScramCredential {
                salt: from.bytes()?.to_vec(),
                stored_key: from.bytes()?.to_vec(),
                server_key: from.bytes()?.to_vec(),
                iterations: from.i32()?,
            })
        })?,
    })
}
