//! Encodes and decodes the ACL in a record.

use strandline_types::{
    Acl, AclEntry, AclOperation, PatternType, Permission, ResourcePattern, ResourceType,
};

use crate::codec::{DecodeError, Reader, Writer};

pub(super) fn encode(Acl { pattern, entry }: &Acl, out: &mut Writer) {
    out.u8(pattern.kind.id().cast_unsigned());
    out.u8(pattern.pattern_type.id().cast_unsigned());
    out.str(&pattern.name);
    out.str(&entry.principal);
    out.str(&entry.host);
    out.u8(entry.operation.id().cast_unsigned());
    out.u8(entry.permission.id().cast_unsigned());
}

pub(super) fn decode(from: &mut Reader<'_>) -> Result<Acl, DecodeError> {
    let pattern = ResourcePattern {
        kind: by_id(from, "a resource type", ResourceType::from_id)?,
        pattern_type: by_id(from, "a pattern type", PatternType::from_id)?,
        name: from.str()?.to_owned(),
    };
    let entry = AclEntry {
        principal: from.str()?.to_owned(),
        host: from.str()?.to_owned(),
        operation: by_id(from, "an ACL operation", AclOperation::from_id)?,
        permission: by_id(from, "a permission type", Permission::from_id)?,
    };
    Ok(Acl { pattern, entry })
}

fn by_id<T>(
    from: &mut Reader<'_>,
    what: &'static str,
    from_id: fn(i8) -> Option<T>,
) -> Result<T, DecodeError> {
    let id = from.u8()?;
    let value = id.into();
    from_id(id.cast_signed()).ok_or(DecodeError::Value { what, value })
}
