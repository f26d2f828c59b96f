//! OffsetForLeaderEpoch (23). Rules: O-20 … O-23.

use strandline_hosting::PartitionError;
use strandline_wire::messages::OffsetForLeaderEpochRequest;
use strandline_wire::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use strandline_wire::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult,
};

use crate::api::context::RequestContext;
use crate::error_codes;

pub(super) async fn handle(
    context: &RequestContext,
    request: OffsetForLeaderEpochRequest,
) -> OffsetForLeaderEpochResponse {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic
            .partitions
            .iter()
            .map(|p| partition_response(context, &topic.topic, p));
        OffsetForLeaderTopicResult::default()
            .with_topic(topic.topic.clone())
            .with_partitions(partitions.collect())
    });
    OffsetForLeaderEpochResponse::default().with_topics(topics.collect())
}

fn partition_response(
    context: &RequestContext,
    topic: &str,
    requested: &OffsetForLeaderPartition,
) -> EpochEndOffset {
    let out = EpochEndOffset::default()
        .with_partition(requested.partition)
        .with_leader_epoch(-1)
        .with_end_offset(-1);
    match end_offset(context, topic, requested) {
        Ok((epoch, end)) => out.with_leader_epoch(epoch).with_end_offset(end),
        Err(error) => out.with_error_code(error_codes::for_partition(error).code()),
    }
}

fn end_offset(
    context: &RequestContext,
    topic: &str,
    requested: &OffsetForLeaderPartition,
) -> Result<(i32, i64), PartitionError> {
    let partition = context
        .broker
        .replicas
        .by_name(topic, requested.partition)?;
    partition.check_epoch(requested.current_leader_epoch)?;
    let end = partition.log.end_offset_for_epoch(requested.leader_epoch);
    Ok((end.epoch, end.end_offset))
}
