//! The permission that each API needs before its handler runs.
//!
//! A request type without a [`Gate`] cannot be dispatched. Handlers check the permissions whose
//! denial affects only a part of the response. `tests/lib/access_table.py` lists both kinds.
//! The permissions of calls are in `api/calls/table.rs`.

use strandline_types::AclOperation::{
    Alter, AlterConfigs, ClusterAction, Delete, Describe, DescribeConfigs, IdempotentWrite, Read,
    Write,
};
use strandline_types::Resource;
use strandline_wire::messages as m;
use strandline_wire::{ErrorCode, Request};

use crate::api::context::RequestContext;
use crate::api::refusals::Refusal;
use crate::api::security::access::DENIED;

const CLUSTER: Resource<'_> = Resource::CLUSTER;

/// Authorizes a request as a whole.
pub(crate) trait Gate: Request {
    /// Returns the response if the client lacks a permission that the whole request needs.
    fn denial(&self, _context: &RequestContext) -> Option<Self::Response> {
        None
    }
}

// These need no permission.
impl Gate for m::SaslAuthenticateRequest {}
impl Gate for m::SaslHandshakeRequest {}
impl Gate for m::DescribeClusterRequest {}
impl Gate for m::RenewDelegationTokenRequest {}
impl Gate for m::ExpireDelegationTokenRequest {}
impl Gate for m::DescribeDelegationTokenRequest {}

// The handlers of these check each resource, as do those of Produce and Fetch.
impl Gate for m::AlterConfigsRequest {}
impl Gate for m::ConsumerGroupDescribeRequest {}
impl Gate for m::CreateDelegationTokenRequest {}
impl Gate for m::CreatePartitionsRequest {}
impl Gate for m::CreateTopicsRequest {}
impl Gate for m::DeleteGroupsRequest {}
impl Gate for m::DeleteRecordsRequest {}
impl Gate for m::DeleteTopicsRequest {}
impl Gate for m::DescribeConfigsRequest {}
impl Gate for m::DescribeGroupsRequest {}
impl Gate for m::DescribeProducersRequest {}
impl Gate for m::DescribeShareGroupOffsetsRequest {}
impl Gate for m::DescribeTopicPartitionsRequest {}
impl Gate for m::DescribeTransactionsRequest {}
impl Gate for m::FindCoordinatorRequest {}
impl Gate for m::IncrementalAlterConfigsRequest {}
impl Gate for m::ListGroupsRequest {}
impl Gate for m::ListOffsetsRequest {}
impl Gate for m::ListTransactionsRequest {}
impl Gate for m::MetadataRequest {}
impl Gate for m::OffsetFetchRequest {}
impl Gate for m::OffsetForLeaderEpochRequest {}
impl Gate for m::ShareGroupDescribeRequest {}

/// Each row has a request type and its check.
macro_rules! gates {
    (|$context:ident, $request:ident| $($type:ident: $check:expr;)*) => {
        $(impl Gate for m::$type {
            fn denial(&self, $context: &RequestContext) -> Option<Self::Response> {
                let $request = self;
                let code = $check.err()?;
                Some($request.refusal($context.version(), code, DENIED))
            }
        })*
    };
}

gates! {
    |context, request|

    JoinGroupRequest: context.require(Read, Resource::group(&request.group_id));
    SyncGroupRequest: context.require(Read, Resource::group(&request.group_id));
    HeartbeatRequest: context.require(Read, Resource::group(&request.group_id));
    LeaveGroupRequest: context.require(Read, Resource::group(&request.group_id));
    ConsumerGroupHeartbeatRequest: context.require(Read, Resource::group(&request.group_id));
    OffsetCommitRequest: context.require(Read, Resource::group(&request.group_id));
    OffsetDeleteRequest: context.require(Delete, Resource::group(&request.group_id));

    ShareGroupHeartbeatRequest: context.require(Read, Resource::group(&request.group_id));
    ShareFetchRequest: share_session(context, request.group_id.as_ref());
    ShareAcknowledgeRequest: share_session(context, request.group_id.as_ref());
    AlterShareGroupOffsetsRequest: context.require(Read, Resource::group(&request.group_id));
    DeleteShareGroupOffsetsRequest: context.require(Delete, Resource::group(&request.group_id));

    InitProducerIdRequest: init_producer_id(context, request);
    AddPartitionsToTxnRequest: add_partitions(context, request);
    AddOffsetsToTxnRequest: add_offsets(context, &request.transactional_id, &request.group_id);
    TxnOffsetCommitRequest: add_offsets(context, &request.transactional_id, &request.group_id);
    EndTxnRequest: context.require(Write, Resource::transactional_id(&request.transactional_id));
    WriteTxnMarkersRequest: write_markers(context);

    DescribeAclsRequest: context.require(Describe, CLUSTER);
    CreateAclsRequest: context.require(Alter, CLUSTER);
    DeleteAclsRequest: context.require(Alter, CLUSTER);
    DescribeUserScramCredentialsRequest: context.require(Describe, CLUSTER);
    AlterUserScramCredentialsRequest: context.require(Alter, CLUSTER);
    ListConfigResourcesRequest: context.require(DescribeConfigs, CLUSTER);
    DescribeClientQuotasRequest: context.require(DescribeConfigs, CLUSTER);
    AlterClientQuotasRequest: context.require(AlterConfigs, CLUSTER);

    DescribeLogDirsRequest: context.require(Describe, CLUSTER);
    ElectLeadersRequest: context.require(Alter, CLUSTER);
    AlterPartitionReassignmentsRequest: context.require(Alter, CLUSTER);
    ListPartitionReassignmentsRequest: context.require(Describe, CLUSTER);
    UpdateFeaturesRequest: context.require(Alter, CLUSTER);
    DescribeQuorumRequest: context.require(Describe, CLUSTER);
    UnregisterBrokerRequest: context.require(Alter, CLUSTER);
    UnregisterControllerRequest: context.require(Alter, CLUSTER);
    AlterReplicaLogDirsRequest: context.require(Alter, CLUSTER);
    AddRaftVoterRequest: context.require(Alter, CLUSTER);
    RemoveRaftVoterRequest: context.require(Alter, CLUSTER);
}

/// The handler rejects a request without a group as invalid.
fn share_session(context: &RequestContext, group: Option<&m::GroupId>) -> Result<(), ErrorCode> {
    group.map_or(Ok(()), |id| context.require(Read, Resource::group(id)))
}

fn init_producer_id(
    context: &RequestContext,
    request: &m::InitProducerIdRequest,
) -> Result<(), ErrorCode> {
    match &request.transactional_id {
        Some(id) => context.require(Write, Resource::transactional_id(id)),
        None if context.may_write_any_topic() => Ok(()),
        None => context.require(IdempotentWrite, CLUSTER),
    }
}

fn add_partitions(
    context: &RequestContext,
    request: &m::AddPartitionsToTxnRequest,
) -> Result<(), ErrorCode> {
    // Only brokers send the batched versions. They have already checked the producer (T-12).
    if context.version() >= 4 {
        return context.require(ClusterAction, CLUSTER);
    }
    let id = &request.v3_and_below_transactional_id;
    context.require(Write, Resource::transactional_id(id))
}

fn add_offsets(context: &RequestContext, id: &str, group: &str) -> Result<(), ErrorCode> {
    context.require(Write, Resource::transactional_id(id))?;
    context.require(Read, Resource::group(group))
}

/// As in Kafka, an administrator may abort a hanging transaction without ClusterAction.
fn write_markers(context: &RequestContext) -> Result<(), ErrorCode> {
    if context.may_quietly(Alter, CLUSTER) {
        return Ok(());
    }
    context.require(ClusterAction, CLUSTER)
}
