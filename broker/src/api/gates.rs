//! The permission that each API needs before its handler runs, and the response to a denial.
//!
//! A request type without a [`Gate`] cannot be dispatched. Handlers check the permissions whose
//! denial affects only a part of the response. `tests/lib/access_table.py` lists both kinds.

use strandline_types::AclOperation::{
    Alter, AlterConfigs, ClusterAction, Delete, Describe, DescribeConfigs, IdempotentWrite, Read,
    Write,
};
use strandline_types::{NO_PRODUCER_EPOCH, NO_PRODUCER_ID, Resource};
use strandline_wire::messages as m;
use strandline_wire::{ErrorCode, Request};

use crate::api::access::DENIED;
use crate::api::add_partitions_to_txn;
use crate::api::alter_client_quotas;
use crate::api::alter_partition_reassignments;
use crate::api::alter_user_scram_credentials;
use crate::api::context::{RequestContext, some_text};
use crate::api::create_acls;
use crate::api::delete_acls;
use crate::api::elect_leaders;
use crate::api::join_group;
use crate::api::offset_commit;
use crate::api::txn_offset_commit;
use crate::api::write_txn_markers;
use crate::balancer::messages::BALANCER_TAG;

const CLUSTER: Resource<'_> = Resource::CLUSTER;

/// Authorizes a request as a whole.
pub(super) trait Gate: Request {
    /// Returns the response if the client lacks a permission that the whole request needs.
    fn denial(&self, _context: &RequestContext) -> Option<Self::Response> {
        None
    }
}

// These need no permission.
impl Gate for m::SaslAuthenticateRequest {}
impl Gate for m::SaslHandshakeRequest {}
impl Gate for m::DescribeClusterRequest {}

// The handlers of these check each resource, as do those of Produce and Fetch.
impl Gate for m::AlterConfigsRequest {}
impl Gate for m::CreatePartitionsRequest {}
impl Gate for m::CreateTopicsRequest {}
impl Gate for m::DeleteGroupsRequest {}
impl Gate for m::DeleteRecordsRequest {}
impl Gate for m::DeleteTopicsRequest {}
impl Gate for m::DescribeConfigsRequest {}
impl Gate for m::DescribeGroupsRequest {}
impl Gate for m::DescribeProducersRequest {}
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

/// Each row has a request type, its check, and the response to the check's error code.
macro_rules! gates {
    (|$context:ident, $request:ident, $code:ident| $($type:ident: $check:expr => $response:expr;)*) => {
        $(impl Gate for m::$type {
            fn denial(&self, $context: &RequestContext) -> Option<Self::Response> {
                #[allow(unused_variables, reason = "not every row reads the request")]
                let $request = self;
                let $code: ErrorCode = $check.err()?;
                Some($response)
            }
        })*
    };
}

/// Builds a response that has only a top-level error, and optionally its message.
macro_rules! failed {
    ($type:ident, $code:ident $(, $message:ident)?) => {
        m::$type::default().with_error_code($code.code())$(.with_error_message(some_text($message)))?
    };
}

gates! {
    |context, request, code|

    JoinGroupRequest: context.require(Read, Resource::group(&request.group_id))
        => join_group::failed(context.version(), code);
    SyncGroupRequest: context.require(Read, Resource::group(&request.group_id))
        => failed!(SyncGroupResponse, code);
    HeartbeatRequest: context.require(Read, Resource::group(&request.group_id))
        => failed!(HeartbeatResponse, code);
    LeaveGroupRequest: context.require(Read, Resource::group(&request.group_id))
        => failed!(LeaveGroupResponse, code);
    OffsetCommitRequest: context.require(Read, Resource::group(&request.group_id))
        => offset_commit::response(request, |_, _| code);
    OffsetDeleteRequest: context.require(Delete, Resource::group(&request.group_id))
        => failed!(OffsetDeleteResponse, code);

    InitProducerIdRequest: init_producer_id(context, request)
        => failed!(InitProducerIdResponse, code)
            .with_producer_id(NO_PRODUCER_ID.into())
            .with_producer_epoch(NO_PRODUCER_EPOCH);
    AddPartitionsToTxnRequest: add_partitions(context, request)
        => add_partitions_to_txn::failed(context.version(), request, code);
    AddOffsetsToTxnRequest: add_offsets(context, &request.transactional_id, &request.group_id)
        => failed!(AddOffsetsToTxnResponse, code);
    TxnOffsetCommitRequest: add_offsets(context, &request.transactional_id, &request.group_id)
        => txn_offset_commit::response(request, |_, _| code);
    EndTxnRequest: context.require(Write, Resource::transactional_id(&request.transactional_id))
        => failed!(EndTxnResponse, code);
    WriteTxnMarkersRequest: write_markers(context)
        => write_txn_markers::failed(request, code);

    DescribeAclsRequest: context.require(Describe, CLUSTER)
        => failed!(DescribeAclsResponse, code, DENIED);
    CreateAclsRequest: context.require(Alter, CLUSTER)
        => create_acls::failed(request, code, DENIED);
    DeleteAclsRequest: context.require(Alter, CLUSTER)
        => delete_acls::failed(request, code, DENIED);
    DescribeUserScramCredentialsRequest: context.require(Describe, CLUSTER)
        => failed!(DescribeUserScramCredentialsResponse, code, DENIED);
    AlterUserScramCredentialsRequest: context.require(Alter, CLUSTER)
        => alter_user_scram_credentials::failed(request, code, DENIED);
    DescribeClientQuotasRequest: context.require(DescribeConfigs, CLUSTER)
        => failed!(DescribeClientQuotasResponse, code, DENIED).with_entries(None);
    AlterClientQuotasRequest: context.require(AlterConfigs, CLUSTER)
        => alter_client_quotas::failed(request, code, DENIED);

    // Versions before 3 have no error code, so their response is only empty.
    DescribeLogDirsRequest: describe_log_dirs(context, request)
        => failed!(DescribeLogDirsResponse, code);
    ElectLeadersRequest: context.require(Alter, CLUSTER)
        => elect_leaders::failed(request, context.version(), code);
    AlterPartitionReassignmentsRequest: context.require(Alter, CLUSTER)
        => alter_partition_reassignments::failed(request, code, DENIED);
    ListPartitionReassignmentsRequest: context.require(Describe, CLUSTER)
        => failed!(ListPartitionReassignmentsResponse, code, DENIED);
    UpdateFeaturesRequest: context.require(Alter, CLUSTER)
        => failed!(UpdateFeaturesResponse, code, DENIED);
    DescribeQuorumRequest: context.require(Describe, CLUSTER)
        => failed!(DescribeQuorumResponse, code, DENIED);
    UnregisterBrokerRequest: context.require(Alter, CLUSTER)
        => failed!(UnregisterBrokerResponse, code, DENIED);
    RemoveRaftVoterRequest: context.require(Alter, CLUSTER)
        => failed!(RemoveRaftVoterResponse, code, DENIED);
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

/// Only brokers ask for the disk usage that the balancer needs.
fn describe_log_dirs(
    context: &RequestContext,
    request: &m::DescribeLogDirsRequest,
) -> Result<(), ErrorCode> {
    match request.unknown_tagged_fields.contains_key(&BALANCER_TAG) {
        true => context.require(ClusterAction, CLUSTER),
        false => context.require(Describe, CLUSTER),
    }
}

/// As in Kafka, an administrator may abort a hanging transaction without ClusterAction.
fn write_markers(context: &RequestContext) -> Result<(), ErrorCode> {
    if context.may_quietly(Alter, CLUSTER) {
        return Ok(());
    }
    context.require(ClusterAction, CLUSTER)
}
