//! Encodes and decodes the record of a SCRAM credential.

use strandline_types::{ScramCredential, ScramMechanism};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::UserScramCredentialRecord;

pub(super) fn encode(it: &UserScramCredentialRecord, out: &mut Writer) {
    out.str(&it.user);
    out.u8(it.mechanism.id().cast_unsigned());
    out.bool(it.credential.is_some());
    if let Some(credential) = &it.credential {
        out.bytes(&credential.salt);
        out.bytes(&credential.stored_key);
        out.bytes(&credential.server_key);
        out.varint(credential.iterations.into());
    }
}

pub(super) fn decode(from: &mut Reader<'_>) -> Result<UserScramCredentialRecord, DecodeError> {
    let (user, id) = (from.str()?.to_owned(), from.u8()?);
    let mechanism = ScramMechanism::from_id(id.cast_signed()).ok_or(DecodeError::Value {
        what: "a SCRAM mechanism",
        value: id.into(),
    })?;
    let credential = match from.bool()? {
        false => None,
        true => Some(ScramCredential {
            salt: from.bytes()?.to_vec(),
            stored_key: from.bytes()?.to_vec(),
            server_key: from.bytes()?.to_vec(),
            iterations: from.i32()?,
        }),
    };
    Ok(UserScramCredentialRecord {
        user,
        mechanism,
        credential,
    })
}
