//! AlterPartitionReassignments (45): starts or cancels moving replicas to other brokers. Rules:
//!

use std::time::Duration;

use strandline_metadata::{NewReplicas, Reassign, RequestError};
use strandline_types::{BrokerId, TopicName};
use strandline_wire::ErrorCode;
use strandline_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignableTopic,
};
use strandline_wire::messages::alter_partition_reassignments_response::{
    AlterPartitionReassignmentsResponse, ReassignablePartitionResponse, ReassignableTopicResponse,
};

use crate::api::context::{RequestContext, some_text};
use crate::error_codes;

pub(super) async fn handle(
    context: &RequestContext,
    request: AlterPartitionReassignmentsRequest,
) -> AlterPartitionReassignmentsResponse {
    let may_change_factor = request.allow_replication_factor_change;
    let response = AlterPartitionReassignmentsResponse::default()
        .with_allow_replication_factor_change(may_change_factor);
    let reassign = Reassign {
        partitions: request.topics.iter().flat_map(new_replicas).collect(),
        may_change_factor,
    };
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let mut results = match context.broker.controller.reassign(reassign, timeout).await {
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

pub(super) fn failed(
    request: &AlterPartitionReassignmentsRequest,
    code: ErrorCode,
    why: &str,
) -> AlterPartitionReassignmentsResponse {
    let partition = ReassignablePartitionResponse::default()
        .with_error_code(code.code())
        .with_error_message(some_text(why));
    let topics = request.topics.iter().map(|topic| {
        let indexes = topic.partitions.iter().map(|it| it.partition_index);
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
    ReassignablePartitionResponse::default()
        .with_partition_index(index)
        .with_error_code(error.map_or(0, |error| error_codes::for_metadata(error).code()))
        .with_error_message(error.and_then(|error| some_text(error.to_string())))
}
