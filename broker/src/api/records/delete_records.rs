//! DeleteRecords (21).

use std::sync::Arc;
use std::time::Instant;

use strandline_hosting::{Leader, Partition};
use strandline_types::AclOperation::Delete;
use strandline_types::{Offset, Resource, is_internal_topic, millis_or_zero};
use strandline_wire::ErrorCode;
use strandline_wire::messages::DeleteRecordsRequest;
use strandline_wire::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsResponse, DeleteRecordsTopicResult,
};

use crate::api::context::RequestContext;
use crate::error_codes;
use crate::history::lines;

/// A partition and its new log start on the leader.
type Deletion = Result<(Arc<Partition>, Offset), ErrorCode>;

pub(crate) async fn handle(
    context: &RequestContext,
    request: DeleteRecordsRequest,
) -> DeleteRecordsResponse {
    // Delete from all partitions before waiting, so that the followers see the deletions together.
    let mut deletions = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut of_topic = Vec::with_capacity(topic.partitions.len());
        let access = context.require(Delete, Resource::topic(&topic.name));
        for p in &topic.partitions {
            of_topic.push(match access {
                Ok(()) => delete(context, &topic.name, p.partition_index, p.offset).await,
                Err(code) => Err(code),
            });
        }
        deletions.push(of_topic);
    }
    let timeout = millis_or_zero(request.timeout_ms);
    let deadline = context.broker.clock.after(timeout);
    let mut topics = Vec::with_capacity(request.topics.len());
    for (topic, deletions) in request.topics.iter().zip(deletions) {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for (p, deletion) in topic.partitions.iter().zip(deletions) {
            let out = DeleteRecordsPartitionResult::default()
                .with_partition_index(p.partition_index)
                .with_low_watermark(-1);
            partitions.push(match low_watermark(context, deletion, deadline).await {
                Ok(low_watermark) => out.with_low_watermark(low_watermark),
                Err(code) => out.with_error_code(code.code()),
            });
        }
        let out = DeleteRecordsTopicResult::default()
            .with_name(topic.name.clone())
            .with_partitions(partitions);
        topics.push(out);
    }
    DeleteRecordsResponse::default().with_topics(topics)
}

/// Waits until the followers have deleted the records, too.
async fn low_watermark(
    context: &RequestContext,
    deletion: Deletion,
    deadline: Instant,
) -> Result<Offset, ErrorCode> {
    let (partition, log_start) = deletion?;
    let stored = partition.log.stored_start_offset();
    let deleted = Leader::of(&partition).deleted_everywhere(log_start.min(stored));
    let deleted = context.broker.clock.timeout_at(deadline, deleted).await;
    let deleted = deleted.map_err(|_| ErrorCode::RequestTimedOut)?;
    deleted.map_err(error_codes::for_partition)?;
    Ok(log_start)
}

async fn delete(context: &RequestContext, topic: &str, index: i32, offset: Offset) -> Deletion {
    if is_internal_topic(topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let found = context.broker.replicas.by_name(topic, index);
    let partition = found.map_err(error_codes::for_partition)?;
    if !partition.config().cleanup_policy.delete {
        return Err(ErrorCode::PolicyViolation);
    }
    let old_start = partition.log.log_start_offset();
    let job = move || {
        Leader::of(&partition)
            .delete_records(offset)
            .map(|start| (partition, start))
    };
    let deleted = context.broker.io.run(job).await;
    let deleted = deleted.map_err(|_| ErrorCode::NotLeaderOrFollower)?;
    let (partition, start) = deleted.map_err(error_codes::for_partition)?;
    if start > old_start {
        lines::records_deleted(&partition.id, start, &context.client.principal.to_string());
    }
    Ok((partition, start))
}
