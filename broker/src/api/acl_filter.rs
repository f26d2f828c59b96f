//! Reads the filters of DescribeAcls and DeleteAcls. Rules.

use strandline_metadata::{AclFilter, PatternFilter};
use strandline_types::{AclOperation, PatternType, Permission, ResourceType};
use strandline_wire::StrBytes;
use strandline_wire::messages::delete_acls_request::DeleteAclsFilter;

/// The id that matches every value of its field.
const ANY: i8 = 1;
/// The pattern type that selects the ACLs that apply to a resource.
const MATCH: i8 = 2;

/// The message of SECURITY_DISABLED.
pub(super) const NO_AUTHORIZER: &str = "this broker has no authorizer: set authorizer.class.name";
/// The message for an id that [`parse`] rejects.
pub(super) const UNKNOWN_ID: &str =
    "the resource type, pattern type, operation or permission type is not valid here";

/// Returns `None` if the filter has an unknown id.
pub(super) fn parse(filter: &DeleteAclsFilter) -> Option<AclFilter> {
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
