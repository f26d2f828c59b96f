//! ConsumerGroupHeartbeat (68). Rules: N-1 … N-27.

use strandline_group_coordinator::{
    ConsumerHeartbeatReply, ConsumerHeartbeatRequest, GroupError, Reply, Request,
};
use strandline_metadata::features;
use strandline_types::AclOperation::Describe;
use strandline_types::{Resource, TopicId};
use strandline_wire::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use strandline_wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use strandline_wire::{ErrorCode, StrBytes};

use crate::api::context::{RequestContext, some_text, text};
use crate::api::groups::{matching_topics, senders};
use crate::error_codes;

type Failure = (ErrorCode, Option<String>);

pub(crate) async fn handle(
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerGroupHeartbeatResponse {
    let response = ConsumerGroupHeartbeatResponse::default();
    let group_id = request.group_id.clone();
    let reply = match heartbeat(context, request).await {
        Ok(reply) => reply,
        Err((code, message)) => {
            return response
                .with_error_code(code.code())
                .with_error_message(message.map(text));
        }
    };
    senders::note_user(context, &group_id);
    let assignment = reply.assignment.map(|topics| {
        let topics = topics.into_iter().map(|(id, partitions)| {
            TopicPartitions::default()
                .with_topic_id(id.0)
                .with_partitions(partitions)
        });
        Assignment::default().with_topic_partitions(topics.collect())
    });
    response
        .with_member_id(some_text(reply.member_id))
        .with_member_epoch(reply.member_epoch)
        .with_heartbeat_interval_ms(reply.heartbeat_interval_ms)
        .with_assignment(assignment)
}

async fn heartbeat(
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> Result<ConsumerHeartbeatReply, Failure> {
    let groups = &context.broker.groups;
    features::require_consumer_groups(&context.broker.image(), &context.broker.config.get())
        .map_err(|why| (ErrorCode::UnsupportedVersion, Some(why.into())))?;
    for name in request.subscribed_topic_names.iter().flatten() {
        let access = context.require(Describe, Resource::topic(name));
        access.map_err(|code| (code, None))?;
    }
    let mut request = convert(context, request);
    let matched = matching_topics::find(context, &request).await;
    request.matched = matched.map_err(|why| (ErrorCode::InvalidRegularExpression, Some(why)))?;
    let outcome = match groups.submit(Request::ConsumerHeartbeat(request)).await {
        Ok(Reply::ConsumerHeartbeat(outcome)) => outcome,
        Ok(_) => Err(GroupError::UnknownServerError.into()),
        Err(error) => Err(error.into()),
    };
    outcome.map_err(|rejection| (error_codes::for_group(rejection.error), rejection.message))
}

/// Copies the strings, so that the group does not keep the request frame alive.
fn convert(
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerHeartbeatRequest {
    let copy = |text: StrBytes| text.as_str().to_owned();
    let names = request.subscribed_topic_names;
    let owned = request.topic_partitions;
    ConsumerHeartbeatRequest {
        group_id: copy(request.group_id.0),
        member_id: copy(request.member_id),
        member_epoch: request.member_epoch,
        instance_id: request.instance_id.map(copy),
        rack_id: request.rack_id.map(copy),
        client_id: context.client_id().to_owned(),
        client_host: format!("/{}", context.client.peer.ip()),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|ms| *ms != -1),
        topic_names: names.map(|names| names.into_iter().map(|name| copy(name.0)).collect()),
        topic_regex: request.subscribed_topic_regex.map(copy),
        server_assignor: request.server_assignor.map(copy),
        owned: owned.map(|topics| {
            let topics = topics.into_iter();
            topics
                .map(|topic| (TopicId(topic.topic_id), topic.partitions))
                .collect()
        }),
        requires_member_id: context.version() >= 1,
        viewer: matching_topics::viewer(context),
        matched: None,
    }
}
