//! Previews and sets a group's offsets. The preview changes nothing, so the user applies exactly what it showed.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::response::Response;
use serde_json::json;
use strandline_security::AuditEvent;
use strandline_types::AclOperation::{self, Describe, Read};
use strandline_types::Resource;
use strandline_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use strandline_wire::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_wire::messages::{AlterShareGroupOffsetsRequest, OffsetCommitRequest};

use crate::api::call::{Call, done};
use crate::error::{ErrorKind, Result, check, json};
use crate::kafka::client::string;
use crate::kafka::group::GroupState;
use crate::kafka::partitions::Partitions;
use crate::model::groups::{Move, NewOffsets, ReplayPreview, ReplayQuery};
use crate::scan::range;

const MAX_PARTITIONS: usize = 5000;

type ByTopic = BTreeMap<String, BTreeMap<i32, i64>>;

/// Shows the offsets from which a group would replay.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/group/replay", tag = "offsets",
    params(ReplayQuery),
    responses((status = 200, description = "OK", body = ReplayPreview)),
))]
pub(super) async fn preview_replay(call: Call) -> Result<Response> {
    let query: ReplayQuery = call.query()?;
    call.require(Describe, Resource::group(&query.name))?;
    let from = range::position("from", &query.from, call.now_ms())?;
    let group = GroupState::read(&call.client, &query.name).await?;
    let mut topics = match &query.topic {
        Some(topic) => vec![topic],
        None if query.partitions.is_some() => {
            return Err(ErrorKind::Invalid.with("partitions needs a topic"));
        }
        None => group
            .positions
            .values()
            .filter(|it| it.is_started)
            .map(|it| &it.topic)
            .collect(),
    };
    topics.dedup();
    if topics.is_empty() {
        return Err(ErrorKind::Invalid.with("the group has no offsets: name a topic"));
    }
    let mut preview = ReplayPreview {
        partitions: Vec::new(),
        repeated: 0,
        skipped: 0,
        from_bucket: 0,
        active_members: group.members.len(),
    };
    for topic in topics {
        let partitions = partitions(&call, topic, Describe)?;
        let indexes = partitions.choose(query.partitions.as_deref())?;
        check_count(preview.partitions.len() + indexes.len())?;
        let bounds = partitions.bounds(&indexes).await?;
        for (new_offset, it) in partitions
            .resolve(&bounds, from)
            .await?
            .into_iter()
            .zip(bounds)
        {
            let old_offset = group
                .positions
                .get(&(topic.clone(), it.index))
                .and_then(|it| it.offset);
            let change = old_offset.map_or(0, |old| new_offset - old.clamp(it.start, it.end));
            preview.repeated += (-change).max(0);
            preview.skipped += change.max(0);
            preview.from_bucket += (it.disk_start - new_offset).max(0);
            preview.partitions.push(Move {
                topic: topic.clone(),
                partition: it.index,
                old_offset,
                new_offset,
                end: it.end,
            });
        }
    }
    Ok(json(&preview))
}

/// Sets the offsets of a group that has no active members. A share group also forgets its acknowledgements in those partitions.
#[cfg_attr(test, utoipa::path(
    put, path = "/api/v1/group/offsets", tag = "offsets",
    request_body = NewOffsets,
    responses((status = 204, description = "Done")),
))]
pub(super) async fn set_offsets(call: Call) -> Result<Response> {
    let new: NewOffsets = call.json()?;
    call.require(Read, Resource::group(&new.name))?;
    let offsets = checked(&call, &new).await?;
    let group = GroupState::read(&call.client, &new.name).await?;
    match group.is_share {
        true => set_starts(&call, &group, &new.name, offsets).await?,
        false => commit(&call, &group, &new, offsets).await?,
    }
    Ok(done())
}

async fn set_starts(call: &Call, group: &GroupState, name: &str, offsets: ByTopic) -> Result<()> {
    let mut request = AlterShareGroupOffsetsRequest::default().with_group_id(string(name).into());
    for (name, offsets) in offsets {
        let partitions = offsets.into_iter().map(|(index, offset)| {
            AlterShareGroupOffsetsRequestPartition::default()
                .with_partition_index(index)
                .with_start_offset(offset)
        });
        let topic =
            AlterShareGroupOffsetsRequestTopic::default().with_topic_name(string(&name).into());
        request
            .topics
            .push(topic.with_partitions(partitions.collect()));
    }
    let response = call.client.send(group.coordinator, 0, &request).await?;
    let title = format!("group {name}");
    check(
        &title,
        response.error_code,
        response.error_message.as_deref(),
    )?;
    let mut results = response.responses.iter().flat_map(|it| &it.partitions);
    results.try_for_each(|it| check(&title, it.error_code, it.error_message.as_deref()))
}

async fn commit(call: &Call, group: &GroupState, new: &NewOffsets, offsets: ByTopic) -> Result<()> {
    let mut request = OffsetCommitRequest::default().with_group_id(string(&new.name).into());
    for (name, offsets) in offsets {
        let partitions = offsets.into_iter().map(|(index, offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(index)
                .with_committed_offset(offset)
        });
        let topic = OffsetCommitRequestTopic::default().with_name(string(&name).into());
        request
            .topics
            .push(topic.with_partitions(partitions.collect()));
    }
    let title = format!("group {}", new.name);
    let response = call.client.send(group.coordinator, 8, &request).await;
    let mut results = BTreeMap::new();
    for topic in response.iter().flat_map(|it| &it.topics) {
        results.extend(topic.partitions.iter().map(|it| {
            (
                (topic.name.as_str(), it.partition_index),
                check(&title, it.error_code, None),
            )
        }));
    }
    // Kafka's handler does not audit commits, because consumers send them all the time.
    for it in &new.offsets {
        let (event, result) = match results.get(&(&it.topic, it.partition)) {
            Some(Ok(())) => (AuditEvent::Change, json!("success")),
            Some(Err(error)) if !error.is_retriable() => {
                (AuditEvent::FailedChange, json!(error.error))
            }
            _ => (AuditEvent::Change, json!("unknown")),
        };
        call.client.node.audit.record(event, call.client.caller.actor(), || {
            let old = group.positions.get(&(it.topic.clone(), it.partition)).and_then(|it| it.offset);
            let target = json!({"group": new.name, "topic": it.topic, "partition": it.partition, "old_offset": old, "offset": it.offset});
            json!({"api": "OffsetCommit", "target": target, "result": result})
        });
    }
    results.into_values().collect::<Result<()>>()?;
    response.map(drop)
}

/// Checks all partitions first, so that a mistake in one changes none.
async fn checked(call: &Call, new: &NewOffsets) -> Result<ByTopic> {
    check_count(new.offsets.len())?;
    let mut by_topic = ByTopic::new();
    for it in &new.offsets {
        let is_known = call
            .topic(&it.topic, Read)?
            .partition(it.partition)
            .is_some();
        if !is_known
            || by_topic
                .entry(it.topic.clone())
                .or_default()
                .insert(it.partition, it.offset)
                .is_some()
        {
            return Err(ErrorKind::Invalid.with(format!(
                "partition {}-{} does not exist, or is listed twice",
                it.topic, it.partition
            )));
        }
    }
    for (name, offsets) in &by_topic {
        let (partitions, indexes) = (
            partitions(call, name, Read)?,
            Vec::from_iter(offsets.keys().copied()),
        );
        for (it, offset) in partitions
            .bounds(&indexes)
            .await?
            .into_iter()
            .zip(offsets.values())
        {
            // A consumer would fall back to its auto.offset.reset, and probably skip everything.
            if !(it.start..=it.end).contains(offset) {
                return Err(ErrorKind::Conflict.with(format!(
                    "offset {offset} is outside {}, which now has {} to {}",
                    partitions.title(it.index),
                    it.start,
                    it.end
                )));
            }
        }
    }
    Ok(by_topic)
}

fn partitions(call: &Call, topic: &str, operation: AclOperation) -> Result<Partitions> {
    Ok(Partitions {
        client: call.client.clone(),
        topic: Arc::clone(call.topic(topic, operation)?),
        is_committed: false,
    })
}

fn check_count(count: usize) -> Result<()> {
    match count {
        1..=MAX_PARTITIONS => Ok(()),
        _ => Err(ErrorKind::OverLimit.with(format!("a reset covers from 1 to {MAX_PARTITIONS} partitions: choose a topic, or use strandline groups reset"))),
    }
}
