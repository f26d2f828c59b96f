//! Encodes and decodes the record of a client quota.

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::{ClientQuotaRecord, EntityType, QuotaKey, QuotaValue};

pub(super) fn encode(it: &ClientQuotaRecord, out: &mut Writer) {
    out.len(it.entity.len());
    for (kind, name) in &it.entity {
        out.str(kind.name());
        out.opt_str(name.as_deref());
    }
    out.str(it.key.name());
    out.bool(it.value.is_some());
    if let Some(QuotaValue(bits)) = it.value {
        out.uvarint(bits);
    }
}

pub(super) fn decode(from: &mut Reader<'_>) -> Result<ClientQuotaRecord, DecodeError> {
    let mut entity = Vec::new();
    for _ in 0..from.count()? {
        let kind = EntityType::from_name(from.str()?).ok_or(DecodeError::QuotaName)?;
        entity.push((kind, from.opt_str()?.map(str::to_owned)));
    }
    let key = QuotaKey::from_name(from.str()?).ok_or(DecodeError::QuotaName)?;
    let value = match from.bool()? {
        false => None,
        true => Some(QuotaValue(from.uvarint()?)),
    };
    Ok(ClientQuotaRecord { entity, key, value })
}
