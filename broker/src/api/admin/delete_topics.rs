//! DeleteTopics (20), by name and by id.

use std::collections::HashMap;

use strandline_metadata::features::require_share_groups;
use strandline_metadata::{DeletedTopic, RequestError, TopicRef};
use strandline_types::AclOperation::{Delete, Describe};
use strandline_types::{Resource, SHARE_GROUP_STATE_TOPIC, TopicId, millis_or_zero};
use strandline_wire::ErrorCode;
use strandline_wire::messages::DeleteTopicsRequest;
use strandline_wire::messages::delete_topics_response::{
    DeletableTopicResult, DeleteTopicsResponse,
};

use crate::api::admin::mutations::within_quota;
use crate::api::context::{RequestContext, some_text, text};
use crate::api::security::access::DENIED;
use crate::error_codes::{Failure, failure};
use crate::history::log_lines;

/// One topic of the request. `target` is an error if the entry is invalid or denied.
struct RequestedTopic {
    name: Option<String>,
    id: TopicId,
    target: Result<TopicRef, Failure>,
}

pub(crate) async fn handle(
    context: &RequestContext,
    request: DeleteTopicsRequest,
) -> DeleteTopicsResponse {
    let mut requested = requested(context, &request);
    if !context.broker.config.delete_topic_enable() {
        let code = if context.version() < 3 {
            ErrorCode::InvalidRequest
        } else {
            ErrorCode::TopicDeletionDisabled
        };
        let responses = requested
            .iter()
            .map(|a| error_result(context, a, code, "topic deletion is disabled"));
        return DeleteTopicsResponse::default().with_responses(responses.collect());
    }
    // This must come first, or a duplicate would reveal the name that belongs to an id.
    if !context.may_quietly(Delete, Resource::CLUSTER) {
        for topic in &mut requested {
            authorize(context, topic);
        }
    }
    reject_duplicates(context, &mut requested);
    protect_share_state(context, &mut requested);
    let targets: Vec<TopicRef> = requested
        .iter()
        .filter_map(|a| a.target.clone().ok())
        .collect();
    let timeout = millis_or_zero(request.timeout_ms);
    let submit = |targets| {
        context.broker.controller.delete_topics(
            targets,
            context.client.principal.to_string(),
            timeout,
        )
    };
    let mut results = within_quota(context, targets, submit).await.into_iter();
    let responses = requested.into_iter().map(|a| {
        let result = match &a.target {
            Ok(_) => results
                .next()
                .unwrap_or(Err(RequestError::NotController))
                .map_err(|e| failure(&e)),
            Err(e) => Err(e.clone()),
        };
        respond(context, &a, result)
    });
    DeleteTopicsResponse::default().with_responses(responses.collect())
}

fn requested(context: &RequestContext, request: &DeleteTopicsRequest) -> Vec<RequestedTopic> {
    if context.version() < 6 {
        let by_name = |name: &strandline_wire::messages::TopicName| RequestedTopic {
            name: Some(name.as_str().to_owned()),
            id: TopicId::ZERO,
            target: Ok(TopicRef::Name(name.as_str().to_owned())),
        };
        return request.topic_names.iter().map(by_name).collect();
    }
    let state = |t: &strandline_wire::messages::delete_topics_request::DeleteTopicState| {
        let name = t.name.as_ref().map(|n| n.as_str().to_owned());
        let id = TopicId(t.topic_id);
        let target = match (&name, id.is_zero()) {
            (Some(name), true) => Ok(TopicRef::Name(name.clone())),
            (None, false) => Ok(TopicRef::Id(id)),
            _ => Err((
                ErrorCode::InvalidRequest,
                "specify exactly one of topic name and topic id".to_owned(),
            )),
        };
        RequestedTopic { name, id, target }
    };
    request.topics.iter().map(state).collect()
}

/// Without their state, share groups would start at the end of their topics and skip their backlogs.
fn protect_share_state(context: &RequestContext, requested: &mut [RequestedTopic]) {
    let image = context.broker.metadata.image();
    let state = image.topics().by_name(SHARE_GROUP_STATE_TOPIC);
    let Some(state) = state.filter(|_| require_share_groups(&image).is_ok()) else {
        return;
    };
    for topic in requested.iter_mut().filter(|topic| topic.target.is_ok()) {
        if topic.id == state.id() || topic.name.as_deref() == Some(SHARE_GROUP_STATE_TOPIC) {
            let why = "the topic has the progress of all share groups: delete or reset single groups instead";
            topic.target = Err((ErrorCode::PolicyViolation, why.to_owned()));
        }
    }
}

/// Rejects a topic that the client may not delete. The client learns the topic's name, and whether
/// it exists, only if it may describe the topic.
fn authorize(context: &RequestContext, topic: &mut RequestedTopic) {
    let image = context.broker.metadata.image();
    let denied = || (ErrorCode::TopicAuthorizationFailed, DENIED.to_owned());
    let rejection = match &topic.target {
        Err(_) => return,
        Ok(TopicRef::Id(id)) => {
            match image.topics().by_id(*id).map(|known| known.name().as_str()) {
                // The controller may already know the id, so it must not get the request.
                None => failure(&RequestError::UnknownTopicId(*id)),
                Some(name) if context.may(Delete, Resource::topic(name)) => return,
                Some(name) => {
                    let may_describe = context.may_quietly(Describe, Resource::topic(name));
                    topic.name = may_describe.then(|| name.to_owned());
                    denied()
                }
            }
        }
        Ok(TopicRef::Name(name)) => {
            let resource = Resource::topic(name);
            if !context.may(Describe, resource) {
                denied()
            } else if context.may(Delete, resource) {
                return;
            } else if image.topics().by_name(name).is_none() {
                failure(&RequestError::UnknownTopicOrPartition(name.clone()))
            } else {
                denied()
            }
        }
    };
    topic.target = Err(rejection);
}

/// Rejects topics that are listed twice, including once by name and once by id.
fn reject_duplicates(context: &RequestContext, requested: &mut [RequestedTopic]) {
    let image = context.broker.metadata.image();
    let identity = |target: &TopicRef| match target {
        TopicRef::Id(id) => image
            .topics()
            .by_id(*id)
            .map_or_else(|| id.to_string(), |topic| format!("name {}", topic.name())),
        TopicRef::Name(name) => format!("name {name}"),
    };
    let mut counts: HashMap<String, usize> = HashMap::new();
    for target in requested.iter().filter_map(|a| a.target.as_ref().ok()) {
        *counts.entry(identity(target)).or_default() += 1;
    }
    for a in requested {
        let is_repeated = matches!(&a.target, Ok(target) if counts[&identity(target)] > 1);
        if is_repeated {
            let text = "a topic is named more than once".to_owned();
            a.target = Err((ErrorCode::InvalidRequest, text));
        }
    }
}

fn respond(
    context: &RequestContext,
    requested: &RequestedTopic,
    result: Result<DeletedTopic, Failure>,
) -> DeletableTopicResult {
    match result {
        Ok(deleted) => {
            let principal = context.client.principal.to_string();
            log_lines::topic_deleted(&deleted, &context.broker.metadata.image(), &principal);
            let out =
                DeletableTopicResult::default().with_name(Some(text(deleted.name.as_str()).into()));
            if context.version() >= 6 {
                out.with_topic_id(deleted.topic_id.0)
            } else {
                out
            }
        }
        Err((code, message)) => error_result(context, requested, code, &message),
    }
}

fn error_result(
    context: &RequestContext,
    requested: &RequestedTopic,
    code: ErrorCode,
    message: &str,
) -> DeletableTopicResult {
    let mut out = DeletableTopicResult::default()
        .with_name(requested.name.as_ref().map(|n| text(n.as_str()).into()))
        .with_error_code(code.code());
    if context.version() >= 5 {
        out.error_message = some_text(message);
    }
    if context.version() >= 6 {
        out.topic_id = requested.id.0;
    }
    out
}
