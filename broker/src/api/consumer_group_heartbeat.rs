//! ConsumerGroupHeartbeat (68). Rules: N-1 … N-27.

use std::sync::Arc;

use strandline_group_coordinator::{
    Cluster, ConsumerHeartbeatReply, ConsumerHeartbeatRequest, GroupError, MatchedTopics, Reply,
    Request, TopicPattern,
};
use strandline_types::AclOperation::Describe;
use strandline_types::{Resource, TopicId};
use strandline_wire::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use strandline_wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use strandline_wire::{ErrorCode, StrBytes};

use crate::api::context::{RequestContext, some_text, text};
use crate::error_codes;
use crate::features::{self, GROUPS_DISABLED};

type Failure = (ErrorCode, Option<String>);

pub(super) async fn handle(
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerGroupHeartbeatResponse {
    let response = ConsumerGroupHeartbeatResponse::default();
    let reply = match heartbeat(context, request).await {
        Ok(reply) => reply,
        Err((code, message)) => {
            return response
                .with_error_code(code.code())
                .with_error_message(message.map(text));
        }
    };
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
    if !features::has_consumer_groups(&context.broker.metadata.image()) {
        return Err((ErrorCode::UnsupportedVersion, Some(GROUPS_DISABLED.into())));
    }
    for name in request.subscribed_topic_names.iter().flatten() {
        let access = context.require(Describe, Resource::topic(name));
        access.map_err(|code| (code, None))?;
    }
    let mut request = convert(context, request);
    if let Some(regex) = groups.regex_to_match(&request) {
        request.matched = Some(match_topics(context, regex).await?);
    }
    let outcome = match groups.submit(Request::ConsumerHeartbeat(request)).await {
        Ok(Reply::ConsumerHeartbeat(outcome)) => outcome,
        Ok(_) => Err(GroupError::UnknownServerError.into()),
        Err(error) => Err(error.into()),
    };
    outcome.map_err(|it| (error_codes::for_group(it.error), it.message))
}

/// Copies the strings, so that the group does not keep the request frame alive.
fn convert(
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerHeartbeatRequest {
    let copy = |text: StrBytes| text.as_str().to_owned();
    let (names, owned) = (request.subscribed_topic_names, request.topic_partitions);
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
                .map(|it| (TopicId(it.topic_id), it.partitions))
                .collect()
        }),
        requires_member_id: context.version() >= 1,
        matched: None,
    }
}

/// Finds the matching topics that the client may describe (N-3). It runs on the CPU pool, because
/// the client chooses how expensive the expression is.
async fn match_topics(context: &RequestContext, regex: String) -> Result<MatchedTopics, Failure> {
    let view = context.broker.groups.cluster();
    let (searched, expression) = (Arc::clone(&view), regex.clone());
    let search = context.broker.cpu.run(move || {
        let pattern = TopicPattern::new(&expression)?;
        let names = searched.image.topics().iter().map(|topic| topic.name());
        let names = names.filter(|name| pattern.matches(name));
        Ok(names.map(ToString::to_string).collect::<Vec<_>>())
    });
    let found: Result<_, strandline_group_coordinator::InvalidPattern> =
        (search.await).map_err(|_| (ErrorCode::CoordinatorNotAvailable, None))?;
    let mut topics =
        found.map_err(|error| (ErrorCode::InvalidRegularExpression, Some(error.to_string())))?;
    topics.retain(|name| context.may_quietly(Describe, Resource::topic(name)));
    Ok(MatchedTopics {
        regex,
        topics: topics.into_iter().collect(),
        names_version: view.names_version(),
    })
}
