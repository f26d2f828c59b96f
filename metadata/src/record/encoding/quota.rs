//! Encodes and decodes the record of a client quota.

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::{ClientQuotaRecord, EntityType, QuotaKey, QuotaValue};

pub(super) fn encode(record: &ClientQuotaRecord, out: &mut Writer) {
    out.list(record.entity.iter(), |(kind, name), out| {
        out.str(kind.name());
        out.opt_str(name.as_deref());
    });
    out.str(record.key.name());
    out.option(record.value, |QuotaValue(bits), out| out.uvarint(bits));
}

pub(super) fn decode(from: &mut Reader<'_>) -> Result<ClientQuotaRecord, DecodeError> {
    Ok(ClientQuotaRecord {
        entity: from.list(|from| {
            let kind = EntityType::from_name(from.str()?).ok_or(DecodeError::QuotaName)?;
            Ok((kind, from.option(Reader::string)?))
        })?,
        key: QuotaKey::from_name(from.str()?).ok_or(DecodeError::QuotaName)?,
        value: from.option(Reader::uvarint)?.map(QuotaValue),
    })
}
