//! AlterShareGroupOffsets (91). Rules: SG-9.

use std::collections::BTreeMap;

use strandline_group_coordinator::ShareOffsetsChange;
use strandline_types::TopicId;
use strandline_wire::ErrorCode;
use strandline_wire::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition as Partition,
    AlterShareGroupOffsetsResponseTopic as Topic,
};
use strandline_wire::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};

use crate::api::context::RequestContext;
use crate::api::share_groups::coordinator;

pub(crate) async fn handle(
    context: &RequestContext,
    request: AlterShareGroupOffsetsRequest,
) -> AlterShareGroupOffsetsResponse {
    let mut topics = Vec::new();
    let mut offsets = BTreeMap::new();
    for topic in request.topics {
        let found = coordinator::readable_topic(context, &topic.topic_name);
        let partitions = topic.partitions.iter().map(|partition| {
            let index = partition.partition_index;
            let exists = |count| usize::try_from(index).is_ok_and(|index| index < count);
            let code = match found {
                Err(code) => code,
                Ok((_, count)) if !exists(count) => ErrorCode::UnknownTopicOrPartition,
                Ok(_) if partition.start_offset < 0 => ErrorCode::InvalidRequest,
                Ok((id, _)) => {
                    offsets.insert((id, index), partition.start_offset);
                    ErrorCode::None
                }
            };
            Partition::default()
                .with_partition_index(index)
                .with_error_code(code.code())
        });
        let out = Topic::default()
            .with_topic_id(found.map(|(id, _)| id.0).unwrap_or_default())
            .with_partitions(partitions.collect());
        topics.push(out.with_topic_name(topic.topic_name));
    }
    let response = AlterShareGroupOffsetsResponse::default();
    let change = ShareOffsetsChange::Alter(offsets);
    match coordinator::change_offsets(&context.broker, &request.group_id, change).await {
        Ok(deleted) => {
            let deleted = topics
                .iter_mut()
                .filter(|topic| deleted.contains(&TopicId(topic.topic_id)));
            for partition in deleted.flat_map(|topic| &mut topic.partitions) {
                partition.error_code = ErrorCode::UnknownTopicOrPartition.code();
            }
            response.with_responses(topics)
        }
        Err((code, why)) => response
            .with_error_code(code.code())
            .with_error_message(why),
    }
}
