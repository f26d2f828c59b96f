//! Reads the filters of DescribeAcls and DeleteAcls, and checks the ids in ACL requests. Rules.

use bytes::Bytes;
use strandline_metadata::{AclFilter, PatternFilter};
use strandline_types::{AclOperation, PatternType, Permission, ResourceType};
use strandline_wire::messages::delete_acls_request::DeleteAclsFilter;
use strandline_wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};
use strandline_wire::{Api, RequestHeader, StrBytes, WireError, decode_request};

/// The id that matches every value of its field.
pub(crate) const ANY: i8 = 1;
/// The pattern type that selects the ACLs that apply to a resource.
pub(crate) const MATCH: i8 = 2;

/// The message of SECURITY_DISABLED.
pub(crate) const NO_AUTHORIZER: &str = "this broker has no authorizer: set authorizer.class.name";
/// The message for an id that [`parse`] rejects.
pub(crate) const UNKNOWN_ID: &str =
    "the resource type, pattern type, operation or permission type is not valid here";

/// Returns `true` if an ACL request contains the id 0, which Kafka reserves for unknown values. It
/// treats such a request as malformed.
pub(crate) fn has_reserved_id(header: &RequestHeader, body: Bytes) -> Result<bool, WireError> {
    let in_filter = |filter: &DeleteAclsFilter| {
        let kind = filter.resource_type_filter;
        let pattern = filter.pattern_type_filter;
        [kind, pattern, filter.operation, filter.permission_type].contains(&0)
    };
    Ok(if header.api.api == Api::CreateAcls {
        let request: CreateAclsRequest = decode_request(header, body)?;
        request.creations.iter().any(|creation| {
            let kind = creation.resource_type;
            let pattern = creation.resource_pattern_type;
            [kind, pattern, creation.operation, creation.permission_type].contains(&0)
        })
    } else if header.api.api == Api::DeleteAcls {
        let request: DeleteAclsRequest = decode_request(header, body)?;
        request.filters.iter().any(in_filter)
    } else {
        in_filter(&of_description(decode_request(header, body)?))
    })
}

/// Returns the filter of a DescribeAcls request.
pub(crate) fn of_description(request: DescribeAclsRequest) -> DeleteAclsFilter {
    DeleteAclsFilter::default()
        .with_resource_type_filter(request.resource_type_filter)
        .with_resource_name_filter(request.resource_name_filter)
        .with_pattern_type_filter(request.pattern_type_filter)
        .with_principal_filter(request.principal_filter)
        .with_host_filter(request.host_filter)
        .with_operation(request.operation)
        .with_permission_type(request.permission_type)
}

/// Returns `None` if the filter has an unknown id.
pub(crate) fn parse(filter: &DeleteAclsFilter) -> Option<AclFilter> {
    let owned = |text: &Option<StrBytes>| text.as_deref().map(str::to_owned);
    Some(AclFilter {
        kind: any_or(filter.resource_type_filter, ResourceType::from_id)?,
        name: owned(&filter.resource_name_filter),
        pattern: match filter.pattern_type_filter {
            ANY => PatternFilter::Any,
            MATCH => PatternFilter::Match,
            id => PatternFilter::Only(PatternType::from_id(id)?),
        },
        principal: owned(&filter.principal_filter),
        host: owned(&filter.host_filter),
        operation: any_or(filter.operation, AclOperation::from_id)?,
        permission: any_or(filter.permission_type, Permission::from_id)?,
    })
}

fn any_or<T>(id: i8, from_id: fn(i8) -> Option<T>) -> Option<Option<T>> {
    match id {
        ANY => Some(None),
        id => from_id(id).map(Some),
    }
}
