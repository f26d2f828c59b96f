//! Decides which requests a replay broker refuses, and finds the partitions of its source.

use std::sync::Arc;

use bytes::Bytes;
use strandline_calls::Refusal;
use strandline_metadata::RequestError;
use strandline_net::Outcome;
use strandline_replay::ReplayedPartition;
use strandline_security::short_name;
use strandline_types::TopicId;
use strandline_wire::messages::{FindCoordinatorRequest, InitProducerIdRequest, ProduceRequest};
use strandline_wire::{Api, ErrorCode, WireError, decode_request};

use crate::api::context::RequestContext;
use crate::api::records::produce::dropped::DroppedBatch;
use crate::api::refusals;

const WHY: &str =
    "this is a read-only replay broker: send writes and changes to the source cluster";
const WHY_NO_SHARE_GROUPS: &str =
    "a replay broker has no share groups: use a consumer group, or the source cluster";
const KEY_TYPE_TRANSACTION: i8 = 1;

/// Returns the refusal, unless the request only reads or concerns a consumer group. No client retries these errors.
pub(super) fn refusal(
    context: &RequestContext,
    body: &Bytes,
) -> Result<Option<Outcome>, WireError> {
    let Some(code) = error_for(context, body.clone())? else {
        return Ok(None);
    };
    let header = &context.header;
    context.count_error(code.code());
    let why = reason(header.api.api);
    log_refusal(context, why);
    if header.api.api == Api::Produce {
        let request: ProduceRequest = decode_request(header, body.clone())?;
        if request.acks == 0 {
            log_dropped(context, &request, code);
            return Ok(Some(Outcome::Close(WHY)));
        }
    }
    let frame = refusals::frame(header, body.clone(), code, why)?;
    Ok(Some(Outcome::frame(frame)))
}

fn log_dropped(context: &RequestContext, request: &ProduceRequest, code: ErrorCode) {
    for topic in &request.topic_data {
        for partition in &topic.partition_data {
            let batch = DroppedBatch {
                topic: &topic.name,
                topic_id: topic.topic_id,
                partition: partition.index,
                code,
                message: Some(WHY),
            };
            batch.log(context);
        }
    }
}

/// Returns the refusal of a call that only the source cluster can serve.
pub(super) fn refuse_call(context: &RequestContext) -> Refusal {
    context.count_error(ErrorCode::PolicyViolation.code());
    log_refusal(context, WHY);
    Refusal::Invalid(WHY.to_owned())
}

/// Returns the result of creating a topic, for a client that may do so. Many programs create their
/// topics at each start, and continue only if those exist.
pub(super) fn refuse_creation(context: &RequestContext, name: &str) -> RequestError {
    if context.broker.image().topics().by_name(name).is_some() {
        return RequestError::TopicAlreadyExists(name.to_owned());
    }
    log_refusal(context, WHY);
    RequestError::PolicyViolation(WHY.to_owned())
}

/// Logs the reason, because some responses have no room for a message.
fn log_refusal(context: &RequestContext, why: &str) {
    tracing::info!(api = context.header.api.name, client_id = short_name(context.client_id()), peer = %context.client.peer, "refused a request, because {why}");
}

fn reason(api: Api) -> &'static str {
    match api {
        Api::ShareGroupHeartbeat
        | Api::ShareGroupDescribe
        | Api::ShareFetch
        | Api::ShareAcknowledge
        | Api::DescribeShareGroupOffsets
        | Api::AlterShareGroupOffsets
        | Api::DeleteShareGroupOffsets => WHY_NO_SHARE_GROUPS,
        _ => WHY,
    }
}

fn error_for(context: &RequestContext, body: Bytes) -> Result<Option<ErrorCode>, WireError> {
    let header = &context.header;
    let is_transactional = match header.api.api {
        Api::FindCoordinator => {
            decode_request::<FindCoordinatorRequest>(header, body)?.key_type == KEY_TYPE_TRANSACTION
        }
        // An idempotent producer gets an id, because only Produce can tell it why it fails.
        Api::InitProducerId => decode_request::<InitProducerIdRequest>(header, body)?
            .transactional_id
            .is_some(),
        // The handler refuses each topic after its ACL check, with `refuse_creation`.
        Api::CreateTopics => false,
        Api::ApiVersions
        | Api::SaslHandshake
        | Api::SaslAuthenticate
        | Api::Metadata
        | Api::Fetch
        | Api::ListOffsets
        | Api::OffsetForLeaderEpoch
        | Api::JoinGroup
        | Api::SyncGroup
        | Api::Heartbeat
        | Api::LeaveGroup
        | Api::ConsumerGroupHeartbeat
        | Api::ConsumerGroupDescribe
        | Api::OffsetCommit
        | Api::OffsetFetch
        | Api::OffsetDelete
        | Api::ListGroups
        | Api::DescribeGroups
        | Api::DeleteGroups
        | Api::DescribeAcls
        | Api::DescribeClientQuotas
        | Api::DescribeCluster
        | Api::DescribeConfigs
        | Api::DescribeLogDirs
        | Api::DescribeQuorum
        | Api::DescribeTopicPartitions
        | Api::DescribeUserScramCredentials
        | Api::ListConfigResources
        | Api::ListPartitionReassignments
        | Api::ListTransactions => false,
        _ => return Ok(Some(ErrorCode::PolicyViolation)),
    };
    Ok(is_transactional.then_some(ErrorCode::TransactionalIdAuthorizationFailed))
}

impl RequestContext {
    /// Returns a partition of a replay broker's source. Finds the topic by `id` unless that is zero.
    pub(super) fn replayed(
        &self,
        name: &str,
        id: TopicId,
        index: i32,
    ) -> Option<Arc<ReplayedPartition>> {
        let replay = self.broker.replay()?;
        let image = self.broker.image();
        let topic = match id.is_zero() {
            true => image.topics().by_name(name),
            false => image.topics().by_id(id),
        };
        replay
            .partition(topic.filter(|topic| !topic.name().is_internal())?, index)
            .ok()
    }
}
