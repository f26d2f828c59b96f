//! Reads the source's ACLs, and chooses those that belong to an import.

use strandline_client::{Client, To};
use strandline_types::{
    Acl, AclEntry, AclOperation, PatternType, Permission, ResourcePattern, ResourceType,
};
use strandline_wire::ErrorCode;
use strandline_wire::messages::DescribeAclsRequest;

use crate::source::connections::{Result, Source, check, describing};

/// Matches every value in a filter.
const ANY: i8 = 1;

/// Returns the ACLs on one type of resource, or all. Returns `None` if the source has no authorizer.
pub(crate) async fn read(source: &Source, only: Option<ResourceType>) -> Result<Option<Vec<Acl>>> {
    let request = DescribeAclsRequest::default()
        .with_resource_type_filter(only.map_or(ANY, ResourceType::id))
        .with_pattern_type_filter(ANY)
        .with_operation(ANY)
        .with_permission_type(ANY)
        .with_resource_name_filter(None)
        .with_principal_filter(None)
        .with_host_filter(None);
    let response = source
        .router
        .send(To::Any, &request)
        .await
        .map_err(describing)?;
    if response.error_code == ErrorCode::SecurityDisabled.code() {
        return Ok(None);
    }
    check(response.error_code, "DESCRIBE")?;
    let each = response.resources.iter().flat_map(|on| {
        on.acls.iter().map(|acl| {
            let pattern = ResourcePattern {
                kind: ResourceType::from_id(on.resource_type)?,
                pattern_type: PatternType::from_id(on.pattern_type)?,
                name: on.resource_name.to_string(),
            };
            let entry = AclEntry {
                principal: acl.principal.to_string(),
                host: acl.host.to_string(),
                operation: AclOperation::from_id(acl.operation)?,
                permission: Permission::from_id(acl.permission_type)?,
            };
            Some(Acl { pattern, entry })
        })
    });
    each.collect::<Option<_>>()
        .map(Some)
        .ok_or_else(|| "the source has an ACL of an unknown kind".to_owned())
}

/// The source's administrators and brokers get no rights on this cluster.
pub(crate) fn belongs(acl: &Acl, topics: &[String]) -> bool {
    let ResourcePattern {
        kind,
        pattern_type,
        name,
    } = &acl.pattern;
    match (kind, pattern_type) {
        (ResourceType::Topic, PatternType::Literal) => name == "*" || topics.contains(name),
        (ResourceType::Topic, PatternType::Prefixed) => {
            topics.iter().any(|topic| topic.starts_with(name))
        }
        (ResourceType::Group | ResourceType::TransactionalId, _) => true,
        (ResourceType::Cluster, _) => acl.entry.operation == AclOperation::IdempotentWrite,
        (ResourceType::DelegationToken | ResourceType::User, _) => false,
    }
}

pub(crate) fn describe(Acl { pattern, entry }: &Acl) -> String {
    let rest = if pattern.pattern_type == PatternType::Prefixed {
        "*"
    } else {
        ""
    };
    format!(
        "{} {} from {}: {} on {} {}{rest}",
        entry.permission.name(),
        entry.principal,
        entry.host,
        entry.operation.name(),
        pattern.kind.name(),
        pattern.name
    )
}
