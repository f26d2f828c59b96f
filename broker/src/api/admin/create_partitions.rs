//! CreatePartitions (37).

use strandline_metadata::{NewPartitions, RequestError};
use strandline_types::AclOperation::Alter;
use strandline_types::{BrokerId, Resource, millis_or_zero};
use strandline_wire::ErrorCode;
use strandline_wire::messages::CreatePartitionsRequest;
use strandline_wire::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_wire::messages::create_partitions_response::{
    CreatePartitionsResponse, CreatePartitionsTopicResult,
};

use crate::api::admin::mutations::within_quota;
use crate::api::context::{RequestContext, some_text};
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: CreatePartitionsRequest,
) -> CreatePartitionsResponse {
    let may_alter =
        |topic: &CreatePartitionsTopic| context.may(Alter, Resource::topic(&topic.name));
    let requested: Vec<_> = request.topics.iter().map(|t| (t, may_alter(t))).collect();
    let allowed = requested.iter().filter(|(_, is_allowed)| *is_allowed);
    let topics: Vec<NewPartitions> = allowed.map(|(t, _)| new_partitions(t)).collect();
    let timeout = millis_or_zero(request.timeout_ms);
    let controller = &context.broker.controller;
    let submit = |topics| controller.create_partitions(topics, request.validate_only, timeout);
    let mut results = within_quota(context, topics, submit).await.into_iter();
    let results = requested.into_iter().map(|(topic, is_allowed)| {
        let out = CreatePartitionsTopicResult::default().with_name(topic.name.clone());
        if !is_allowed {
            let code = ErrorCode::TopicAuthorizationFailed.code();
            return out.with_error_code(code).with_error_message(None);
        }
        match results.next().unwrap_or(Err(RequestError::Timeout)) {
            Ok(()) => out,
            Err(e) => out
                .with_error_code(error_codes::for_metadata(&e).code())
                .with_error_message(some_text(e.to_string())),
        }
    });
    CreatePartitionsResponse::default().with_results(results.collect())
}

fn new_partitions(topic: &CreatePartitionsTopic) -> NewPartitions {
    let assignments = topic.assignments.as_ref().map(|list| {
        list.iter()
            .map(|a| a.broker_ids.iter().map(|b| BrokerId(b.0)).collect())
            .collect()
    });
    NewPartitions {
        name: topic.name.as_str().to_owned(),
        count: topic.count,
        assignments,
    }
}
