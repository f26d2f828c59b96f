//! DescribeAcls (29). Rule: Q-46.

use strandline_types::Acl;
use strandline_wire::ErrorCode;
use strandline_wire::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use strandline_wire::messages::{DescribeAclsRequest, DescribeAclsResponse};

use crate::api::context::{RequestContext, text};
use crate::api::refusals::Refusal;
use crate::api::security::acl_filter::{self, NO_AUTHORIZER};

pub(crate) async fn handle(
    context: &RequestContext,
    request: DescribeAclsRequest,
) -> DescribeAclsResponse {
    if context.authorizer().is_none() {
        return request.refusal(
            context.version(),
            ErrorCode::SecurityDisabled,
            NO_AUTHORIZER,
        );
    }
    let Some(filter) = acl_filter::parse(&acl_filter::of_description(request)) else {
        // No ACL has an unknown id.
        return DescribeAclsResponse::default();
    };
    let acls: Vec<Acl> = filter.select(context.broker.image().acls()).collect();
    let resources = acls.chunk_by(|a, b| a.pattern == b.pattern).map(|acls| {
        let entries = acls.iter().map(|Acl { entry, .. }| {
            AclDescription::default()
                .with_principal(text(&entry.principal))
                .with_host(text(&entry.host))
                .with_operation(entry.operation.id())
                .with_permission_type(entry.permission.id())
        });
        let pattern = &acls[0].pattern;
        DescribeAclsResource::default()
            .with_resource_type(pattern.kind.id())
            .with_resource_name(text(&pattern.name))
            .with_pattern_type(pattern.pattern_type.id())
            .with_acls(entries.collect())
    });
    DescribeAclsResponse::default().with_resources(resources.collect())
}
