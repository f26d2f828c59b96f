//! ListPartitionReassignments (46): the reassignments in progress. Rules: R-18.

use std::collections::HashSet;

use strandline_metadata::PartitionImage;
use strandline_types::{BrokerId, millis_or_zero};
use strandline_wire::ErrorCode;
use strandline_wire::messages::list_partition_reassignments_response::{
    ListPartitionReassignmentsResponse, OngoingPartitionReassignment, OngoingTopicReassignment,
};
use strandline_wire::messages::{self as m, ListPartitionReassignmentsRequest};

use crate::api::context::{RequestContext, some_text, text};

pub(crate) async fn handle(
    context: &RequestContext,
    request: ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    let broker = &context.broker;
    let response = ListPartitionReassignmentsResponse::default();
    // Tools treat an unlisted reassignment as finished, so the response must not use stale
    // metadata.
    let timeout = millis_or_zero(request.timeout_ms);
    let is_newest = broker
        .clock
        .timeout(timeout, broker.controller.has_newest_image());
    if !matches!(is_newest.await, Ok(true)) {
        return response
            .with_error_code(ErrorCode::RequestTimedOut.code())
            .with_error_message(some_text("the controller did not respond"));
    }
    let image = broker.metadata.image();
    let requested: Option<HashSet<_>> = request.topics.as_ref().map(|topics| {
        let known = topics
            .iter()
            .filter_map(|t| Some((image.topics().by_name(&t.name)?.id(), &t.partition_indexes)));
        known
            .flat_map(|(id, indexes)| indexes.iter().map(move |index| (id, *index)))
            .collect()
    });
    let topics = image.topics().iter().filter_map(|topic| {
        let is_requested = |index| {
            requested
                .as_ref()
                .is_none_or(|requested| requested.contains(&(topic.id(), index)))
        };
        let partitions = (0..)
            .zip(topic.partitions())
            .filter_map(|(index, partition)| ongoing(index, partition));
        let partitions: Vec<_> = partitions
            .filter(|p| is_requested(p.partition_index))
            .collect();
        (!partitions.is_empty()).then(|| {
            OngoingTopicReassignment::default()
                .with_name(text(topic.name().as_str()).into())
                .with_partitions(partitions)
        })
    });
    response
        .with_error_message(None)
        .with_topics(topics.collect())
}

fn ongoing(index: i32, partition: &PartitionImage) -> Option<OngoingPartitionReassignment> {
    let moving = partition.reassignment()?;
    let on_wire = |id: BrokerId| m::BrokerId(id.0);
    let replicas = partition.replicas.iter().copied();
    let removing = replicas.clone().filter(|id| !moving.target.contains(id));
    let ongoing = OngoingPartitionReassignment::default()
        .with_partition_index(index)
        .with_replicas(replicas.map(on_wire).collect())
        .with_adding_replicas(moving.adding().map(on_wire).collect())
        .with_removing_replicas(removing.map(on_wire).collect());
    Some(ongoing)
}
