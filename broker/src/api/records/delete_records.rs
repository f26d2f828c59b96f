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
use crate::history::log_lines;

/// A partition and its new log start on the leader.
type Deletion = Result<(Arc<Partition>, Offset), ErrorCode>;

pub(crate) async fn handle(
    context: &RequestContext,
    request: DeleteRecordsRequest,
) -> DeleteRecordsResponse {
    // Delete from all partitions before waiting, so that the followers see the deletions together.
    let mut found = Vec::new();
    for topic in &request.topics {
        let access = context.require(Delete, Resource::topic(&topic.name));
        let partitions = topic.partitions.iter();
        found.extend(partitions.map(|p| {
            Ok((
                access.and_then(|()| find(context, &topic.name, p.partition_index))?,
                p.offset,
            ))
        }));
    }
    let mut deletions = delete(context, found).await.into_iter();
    let timeout = millis_or_zero(request.timeout_ms);
    let deadline = context.broker.clock.after(timeout);
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for (p, deletion) in topic.partitions.iter().zip(&mut deletions) {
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
    let stored = partition.log.start().stored_offset();
    let deleted = Leader::of(&partition).deleted_everywhere(log_start.min(stored));
    let deleted = context.broker.clock.timeout_at(deadline, deleted).await;
    let deleted = deleted.map_err(|_| ErrorCode::RequestTimedOut)?;
    deleted.map_err(error_codes::for_partition)?;
    Ok(log_start)
}

fn find(context: &RequestContext, topic: &str, index: i32) -> Result<Arc<Partition>, ErrorCode> {
    if is_internal_topic(topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let found = context.broker.replicas.by_name(topic, index);
    let partition = found.map_err(error_codes::for_partition)?;
    match partition.config().cleanup_policy.delete {
        true => Ok(partition),
        false => Err(ErrorCode::PolicyViolation),
    }
}

/// Takes the requested offsets, and returns the new log starts.
async fn delete(context: &RequestContext, found: Vec<Deletion>) -> Vec<Deletion> {
    let wanted: Vec<_> = found.iter().flatten().cloned().collect();
    let old_starts: Vec<_> = wanted
        .iter()
        .map(|deletion| deletion.0.log.log_start_offset())
        .collect();
    let deleted = context
        .broker
        .io
        .run(move || Leader::delete_in_all(&wanted))
        .await;
    let mut deleted = deleted.unwrap_or_default().into_iter().zip(old_starts);
    let finish = |found: Deletion| {
        let (partition, _) = found?;
        let (start, old_start) = deleted.next().ok_or(ErrorCode::NotLeaderOrFollower)?;
        let start = start.map_err(error_codes::for_partition)?;
        if start > old_start {
            log_lines::records_deleted(&partition.id, start, &context.client.principal.to_string());
        }
        Ok((partition, start))
    };
    found.into_iter().map(finish).collect()
}
