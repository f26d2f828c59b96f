//! AlterPartitionReassignments (45): starts or cancels moving replicas to other brokers. Rules:
//!

use std::time::Duration;

use strandline_metadata::{NewReplicas, Reassign, RequestError};
use strandline_types::{BrokerId, TopicName, millis_or_zero};
use strandline_wire::ErrorCode;
use strandline_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignableTopic,
};
use strandline_wire::messages::alter_partition_reassignments_response::{
    AlterPartitionReassignmentsResponse, ReassignablePartitionResponse, ReassignableTopicResponse,
};

use crate::api::context::{RequestContext, some_text};
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: AlterPartitionReassignmentsRequest,
) -> AlterPartitionReassignmentsResponse {
    let response = AlterPartitionReassignmentsResponse::default()
        .with_allow_replication_factor_change(request.allow_replication_factor_change);
    let timeout = millis_or_zero(request.timeout_ms);
    let mut results = match reassign(context, &request, timeout).await {
        Ok(results) => results.into_iter(),
        Err(error) => {
            let code = error_codes::for_metadata(&error).code();
            return response
                .with_error_code(code)
                .with_error_message(some_text(error.to_string()));
        }
    };
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(results.by_ref());
        let partitions = partitions.map(|(requested, result)| {
            partition_response(requested.partition_index, result.as_ref().err())
        });
        ReassignableTopicResponse::default()
            .with_name(topic.name.clone())
            .with_partitions(partitions.collect())
    });
    response
        .with_error_message(None)
        .with_responses(topics.collect())
}

/// Returns one result per partition. Moves to a full disk do not reach the controller.
async fn reassign(
    context: &RequestContext,
    request: &AlterPartitionReassignmentsRequest,
    timeout: Duration,
) -> Result<Vec<Result<(), RequestError>>, RequestError> {
    let wanted: Vec<_> = request.topics.iter().flat_map(new_replicas).collect();
    let checks = context.broker.balancer.check_space(&wanted, timeout).await;
    let passed = wanted
        .into_iter()
        .zip(&checks)
        .filter(|checked| checked.1.is_ok());
    let reassign = Reassign {
        partitions: passed.map(|(partition, _)| partition).collect(),
        may_change_factor: request.allow_replication_factor_change,
    };
    let results = context.broker.controller.reassign(reassign, timeout);
    let mut results = results.await?.into_iter();
    let mut next = || results.next().unwrap_or(Err(RequestError::Timeout));
    Ok(checks
        .into_iter()
        .map(|check| check.and_then(|()| next()))
        .collect())
}

pub(crate) fn failed(
    request: &AlterPartitionReassignmentsRequest,
    code: ErrorCode,
    why: &str,
) -> AlterPartitionReassignmentsResponse {
    let partition = ReassignablePartitionResponse::default()
        .with_error_code(code.code())
        .with_error_message(some_text(why));
    let topics = request.topics.iter().map(|topic| {
        let indexes = topic
            .partitions
            .iter()
            .map(|partition| partition.partition_index);
        let partitions = indexes.map(|index| partition.clone().with_partition_index(index));
        ReassignableTopicResponse::default()
            .with_name(topic.name.clone())
            .with_partitions(partitions.collect())
    });
    AlterPartitionReassignmentsResponse::default()
        .with_error_code(code.code())
        .with_error_message(some_text(why))
        .with_responses(topics.collect())
}

fn new_replicas(topic: &ReassignableTopic) -> impl Iterator<Item = NewReplicas> {
    // An illegal name matches no topic. Use an empty one instead, so that a very long name is not
    // copied for each partition.
    let name = TopicName::new(topic.name.as_str())
        .map(|name| name.to_string())
        .unwrap_or_default();
    topic.partitions.iter().map(move |partition| {
        let replicas = partition.replicas.as_ref();
        NewReplicas {
            topic: name.clone(),
            partition: partition.partition_index,
            target: replicas.map(|ids| ids.iter().map(|id| BrokerId(id.0)).collect()),
        }
    })
}

fn partition_response(index: i32, error: Option<&RequestError>) -> ReassignablePartitionResponse {
    let code = error.map_or(ErrorCode::None, error_codes::for_metadata);
    // Kafka sends no message with this code.
    let explained = error.filter(|_| code != ErrorCode::NoReassignmentInProgress);
    ReassignablePartitionResponse::default()
        .with_partition_index(index)
        .with_error_code(code.code())
        .with_error_message(explained.and_then(|error| some_text(error.to_string())))
}
