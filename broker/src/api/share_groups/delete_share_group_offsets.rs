//! DeleteShareGroupOffsets (92). Rules: SG-9, SG-10.

use strandline_group_coordinator::ShareOffsetsChange;
use strandline_wire::ErrorCode;
use strandline_wire::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as Topic;
use strandline_wire::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse};

use crate::api::context::{RequestContext, some_text};
use crate::api::distinct::distinct;
use crate::api::share_groups::coordinator::{change_offsets, readable_topic};

pub(crate) async fn handle(
    context: &RequestContext,
    request: DeleteShareGroupOffsetsRequest,
) -> DeleteShareGroupOffsetsResponse {
    let topics: Vec<_> = distinct(&request.topics, |topic| topic.topic_name.as_str())
        .map(|topic| {
            (
                &topic.topic_name,
                readable_topic(context, &topic.topic_name),
            )
        })
        .collect();
    let ids = topics
        .iter()
        .filter_map(|(_, found)| Some(found.ok()?.0))
        .collect();
    let response = DeleteShareGroupOffsetsResponse::default();
    let change = ShareOffsetsChange::Delete(ids);
    let skipped = match change_offsets(&context.broker, &request.group_id, change).await {
        Ok(skipped) => skipped,
        Err((code, why)) => {
            return response
                .with_error_code(code.code())
                .with_error_message(why);
        }
    };
    let topics = topics.into_iter().map(|(name, found)| {
        let out = Topic::default().with_topic_name(name.clone());
        match found {
            Ok((id, _)) if skipped.contains(&id) => out
                .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
                .with_error_message(some_text("the group has no offsets of this topic")),
            Ok((id, _)) => out.with_topic_id(id.0),
            Err(code) => out.with_error_code(code.code()),
        }
    });
    response.with_responses(topics.collect())
}
