//! Previews and sets a group's offsets. The preview changes nothing, so the user applies exactly what it showed.

use std::collections::BTreeMap;

use axum::response::Response;
use serde_json::json;
use strandline_client::group_offsets::{self, ByTopic};
use strandline_client::groups::{Group, GroupType};
use strandline_client::{advice, worst};
use strandline_security::AuditEvent;
use strandline_text::position::Position;
use strandline_types::AclOperation::{Describe, Read};
use strandline_types::Resource;

use crate::api::call::{Call, done};
use crate::api::groups;
use crate::error::{ApiError, ErrorKind, Result, json};
use crate::model::groups::{Move, NewOffsets, ReplayPreview, ReplayQuery};

const MAX_PARTITIONS: usize = 5000;

/// Shows the offsets from which a group would replay.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/group/replay", tag = "offsets",
    params(ReplayQuery),
    responses((status = 200, description = "OK", body = ReplayPreview)),
))]
pub(super) async fn preview_replay(call: Call) -> Result<Response> {
    let query: ReplayQuery = call.query()?;
    call.require(Describe, Resource::group(&query.name))?;
    let from = Position::for_change_at(&query.from, call.now_ms());
    let from = from.map_err(|why| ErrorKind::Invalid.with(format!("from {why}")))?;
    let group = groups::read(&call, &query.name).await?;
    let topics = match &query.topic {
        Some(topic) => vec![topic],
        None if query.partitions.is_some() => {
            return Err(ErrorKind::Invalid.with("partitions needs a topic"));
        }
        None => group.progress.keys().collect(),
    };
    if topics.is_empty() {
        return Err(ErrorKind::Invalid.with("the group has no offsets: name a topic"));
    }
    let mut preview = ReplayPreview {
        partitions: Vec::new(),
        repeated: 0,
        skipped: 0,
        from_bucket: 0,
        active_members: group.members.len(),
        notes: Vec::new(),
    };
    if from.time_ms() > Some(call.now_ms()) {
        preview.notes.push(advice::FUTURE_RESET.to_owned());
    }
    for topic in topics {
        let partitions = call.partitions(topic, Describe)?;
        let indexes = partitions.choose(query.partitions.as_deref())?;
        check_count(preview.partitions.len() + indexes.len())?;
        let bounds = partitions.bounds(&indexes).await?;
        let new_offsets = partitions.resolve(&bounds, from).await?;
        let found = indexes.iter().copied().zip(new_offsets.iter().copied());
        let remarks = partitions
            .lookup(&indexes)
            .remarks(from, &found.collect())
            .await?;
        preview.notes.extend(remarks);
        for (new_offset, limits) in new_offsets.into_iter().zip(bounds) {
            let old_offset = group
                .progress_in(topic, limits.index)
                .and_then(|progress| progress.offset);
            let change =
                old_offset.map_or(0, |old| new_offset - old.clamp(limits.start, limits.end));
            preview.repeated += (-change).max(0);
            preview.skipped += change.max(0);
            preview.from_bucket += (limits.disk_start - new_offset).max(0);
            preview.partitions.push(Move {
                topic: topic.clone(),
                partition: limits.index,
                old_offset,
                new_offset,
                end: limits.end,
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
    let group = groups::read(&call, &new.name).await?;
    match group.kind {
        GroupType::Share => group_offsets::set_starts(&call.client, &new.name, &offsets).await?,
        _ => commit(&call, &group, &new, &offsets).await?,
    }
    Ok(done())
}

async fn commit(
    call: &Call,
    group: &Group,
    new: &NewOffsets,
    offsets: &ByTopic<i64>,
) -> Result<()> {
    let results = group_offsets::commit(&call.client, &new.name, offsets).await;
    // Kafka's handler does not audit commits, because consumers send them all the time.
    for position in &new.offsets {
        let found = results
            .iter()
            .find_map(|all| all.get(&position.topic)?.get(&position.partition));
        let (event, result) = match found.map(|result| result.clone().map_err(ApiError::from)) {
            Some(Ok(())) => (AuditEvent::Change, json!("success")),
            Some(Err(error)) if !error.is_retriable() => {
                (AuditEvent::FailedChange, json!(error.error))
            }
            _ => (AuditEvent::Change, json!("unknown")),
        };
        let topics = || [position.topic.clone()].into();
        call.client.node.audit.record_about(event, call.client.caller.actor(), topics, || {
            let old = group.progress_in(&position.topic, position.partition).and_then(|progress| progress.offset);
            let target = json!({"group": new.name, "topic": position.topic, "partition": position.partition, "old_offset": old, "offset": position.offset});
            json!({"api": "OffsetCommit", "target": target, "result": result})
        });
    }
    Ok(worst(
        results?.into_values().flat_map(BTreeMap::into_values),
    )?)
}

/// Checks all partitions first, so that a mistake in one changes none.
async fn checked(call: &Call, new: &NewOffsets) -> Result<ByTopic<i64>> {
    check_count(new.offsets.len())?;
    let mut by_topic = ByTopic::new();
    for position in &new.offsets {
        let is_known = call
            .topic(&position.topic, Read)?
            .partition(position.partition)
            .is_some();
        if !is_known
            || by_topic
                .entry(position.topic.clone())
                .or_default()
                .insert(position.partition, position.offset)
                .is_some()
        {
            return Err(ErrorKind::Invalid.with(format!(
                "partition {}-{} does not exist, or is listed twice",
                position.topic, position.partition
            )));
        }
    }
    for (name, offsets) in &by_topic {
        let partitions = call.partitions(name, Read)?;
        let indexes = Vec::from_iter(offsets.keys().copied());
        for (bounds, offset) in partitions
            .bounds(&indexes)
            .await?
            .into_iter()
            .zip(offsets.values())
        {
            // A consumer would fall back to its auto.offset.reset, and probably skip everything.
            if !(bounds.start..=bounds.end).contains(offset) {
                return Err(ErrorKind::Conflict.with(format!(
                    "offset {offset} is outside {}, which now has {} to {}",
                    partitions.title(bounds.index),
                    bounds.start,
                    bounds.end
                )));
            }
        }
    }
    Ok(by_topic)
}

fn check_count(count: usize) -> Result<()> {
    match count {
        1..=MAX_PARTITIONS => Ok(()),
        _ => Err(ErrorKind::OverLimit.with(format!("a reset covers from 1 to {MAX_PARTITIONS} partitions: choose a topic, or use strandline groups reset"))),
    }
}
