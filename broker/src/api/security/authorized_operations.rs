//! The bit fields in responses that list the operations that a client may perform.

use strandline_types::AclOperation::{
    self, Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs,
    IdempotentWrite, Read, Write,
};
use strandline_types::{Operations, Resource};

use crate::api::context::RequestContext;

/// The value for a client that did not request the authorized operations.
pub(crate) const NOT_REQUESTED: i32 = i32::MIN;

pub(crate) fn of_topic(context: &RequestContext, name: &str) -> i32 {
    let supported = [Read, Write, Create, Delete, Alter];
    bits(context, Resource::topic(name), &supported)
}

pub(crate) fn of_group(context: &RequestContext, id: &str) -> i32 {
    bits(context, Resource::group(id), &[Read, Delete])
}

/// Returns no operations if the client may not describe the cluster.
pub(crate) fn of_cluster(context: &RequestContext) -> i32 {
    if !context.may_quietly(Describe, Resource::CLUSTER) {
        return 0;
    }
    let supported = [Create, Alter, ClusterAction, IdempotentWrite];
    bits(context, Resource::CLUSTER, &supported)
}

/// `supported` omits the operations that all three types of resources have.
fn bits(context: &RequestContext, resource: Resource<'_>, supported: &[AclOperation]) -> i32 {
    let shared = Operations::of(&[Describe, DescribeConfigs, AlterConfigs]);
    i32::from(context.operations(resource).0 & (shared.0 | Operations::of(supported).0))
}
