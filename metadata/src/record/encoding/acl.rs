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
        kind: from.by_id("a resource type", ResourceType::from_id)?,
        pattern_type: from.by_id("a pattern type", PatternType::from_id)?,
        name: from.string()?,
    };
    let entry = AclEntry {
        principal: from.string()?,
        host: from.string()?,
        operation: from.by_id("an ACL operation", AclOperation::from_id)?,
        permission: from.by_id("a permission type", Permission::from_id)?,
    };
    Ok(Acl { pattern, entry })
}
