//! Validates OffsetCommit and TxnOffsetCommit requests and builds their records.
//!
//! Rules: G-50, G-51…G-53, G-54, G-63, T-21.

use crate::cluster::Cluster;
use crate::config::GroupConfig;
use crate::consumer::{ConsumerGroup, Member};
use crate::error::GroupError;
use crate::group::{Group, Protocol};
use crate::offsets::expire::first_commit_ms;
use crate::query::{FetchedOffset, GroupState};
use crate::records::{CommittedOffset, RecordKey};
use crate::reply::{OffsetCommitReply, PartitionErrors};
use crate::request::{OffsetCommitRequest, OffsetCommitTopic, TxnOffsetCommitRequest};
use strandline_coordinator::CoordinatorRecord;
use strandline_coordinator::RecordError;

/// Checks whether the sender may commit offsets (G-51).
pub(crate) fn validate(
    group: Option<&Group>,
    request: &OffsetCommitRequest,
) -> Result<(), GroupError> {
    let is_anonymous = request.generation_id < 0;
    let Some(group) = group else {
        return match (is_anonymous, request.supports_group_id_not_found) {
            (true, _) => Ok(()),
            (false, true) => Err(GroupError::GroupIdNotFound),
            (false, false) => Err(GroupError::IllegalGeneration),
        };
    };
    if group.is_dead() {
        return Err(GroupError::CoordinatorNotAvailable);
    } else if is_anonymous && group.state() == GroupState::Empty {
        return Ok(());
    }
    if request.is_copy
        && !request
            .topics
            .iter()
            .any(|topic| group.is_subscribed_to(&topic.name))
    {
        return Ok(());
    }
    if is_anonymous && request.member_id.is_empty() && request.group_instance_id.is_none() {
        return Err(GroupError::UnknownMemberId);
    }
    let group = match &group.protocol {
        Protocol::Share(_) => return Err(GroupError::GroupIdNotFound),
        Protocol::Classic(classic) => classic,
        Protocol::Consumer(consumer) => {
            let member = member_of(consumer, &request.member_id)?;
            if !member.is_classic() && !request.supports_group_id_not_found {
                return Err(GroupError::UnsupportedVersion);
            }
            return check_epoch(member, request.generation_id, &request.topics);
        }
    };
    group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
    if !group.is_current(&request.member_id, request.generation_id) {
        return Err(GroupError::IllegalGeneration);
    }
    // In this state, a member with the current generation has its JoinGroup response but no
    // assignment yet, so it must not commit.
    if group.state() == GroupState::CompletingRebalance {
        return Err(GroupError::RebalanceInProgress);
    }
    Ok(())
}

/// Checks a transactional commit (T-21). Unlike a plain commit (G-51), it is also accepted in
/// CompletingRebalance. The membership check is skipped for old clients, which send neither member
/// id nor generation.
pub(crate) fn validate_transactional(
    group: Option<&Group>,
    request: &TxnOffsetCommitRequest,
) -> Result<(), GroupError> {
    let is_anonymous = request.generation_id < 0;
    let for_producer = |error| match request.supports_stale_member_epoch {
        true => error,
        false => GroupError::IllegalGeneration,
    };
    let Some(group) = group else {
        let unknown = for_producer(GroupError::GroupIdNotFound);
        return if is_anonymous { Ok(()) } else { Err(unknown) };
    };
    if group.is_dead() {
        return Err(GroupError::CoordinatorNotAvailable);
    }
    // An Empty group accepts any commit without a generation, even from an `assign()` consumer
    // that sends a group instance id.
    if is_anonymous && group.state() == GroupState::Empty {
        return Ok(());
    }
    if is_anonymous && request.member_id.is_empty() && request.group_instance_id.is_none() {
        return Ok(());
    }
    match &group.protocol {
        Protocol::Share(_) => Err(GroupError::GroupIdNotFound),
        Protocol::Classic(classic) => {
            classic.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
            let is_current = classic.is_current(&request.member_id, request.generation_id);
            is_current
                .then_some(())
                .ok_or(GroupError::IllegalGeneration)
        }
        Protocol::Consumer(consumer) => {
            let member = member_of(consumer, &request.member_id)?;
            check_epoch(member, request.generation_id, &request.topics).map_err(for_producer)
        }
    }
}

/// As in Kafka, a consumer group does not check the instance id of a commit.
fn member_of<'g>(group: &'g ConsumerGroup, id: &str) -> Result<&'g Member, GroupError> {
    group.members.get(id).ok_or(GroupError::UnknownMemberId)
}

fn check_epoch(
    member: &Member,
    epoch: i32,
    topics: &[OffsetCommitTopic],
) -> Result<(), GroupError> {
    let partitions = topics.iter().flat_map(|topic| {
        let id = topic.id.unwrap_or_default();
        topic
            .partitions
            .iter()
            .map(move |partition| (id, partition.partition))
    });
    member.check_offsets_epoch(epoch, Some(partitions))
}

/// The records, offsets and response for a commit request.
#[derive(Debug)]
pub(crate) struct CommitPlan {
    pub(crate) records: Vec<CoordinatorRecord>,
    pub(crate) offsets: Vec<(String, i32, CommittedOffset)>,
    /// The response, with errors already set for the partitions that are not written.
    pub(crate) reply: OffsetCommitReply,
}

/// Turns the topics of a validated request into records.
pub(crate) fn plan(
    group_id: &str,
    group: Option<&Group>,
    topics: Vec<OffsetCommitTopic>,
    retention_time_ms: Option<i64>,
    config: &GroupConfig,
    cluster: &dyn Cluster,
    now_ms: i64,
) -> CommitPlan {
    let expire_timestamp_ms = retention_time_ms.map(|ms| now_ms.saturating_add(ms));
    let first_commit_ms = first_commit_ms(group, now_ms);
    let mut plan = CommitPlan {
        records: Vec::new(),
        offsets: Vec::new(),
        reply: OffsetCommitReply { topics: Vec::new() },
    };
    for topic in topics {
        let seen_rewind = topic.id.map_or(0, |id| cluster.last_rewind(id));
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in topic.partitions {
            let index = partition.partition;
            // The source of an import does not say when the group has committed.
            let is_copied = partition.leader_epoch == FetchedOffset::COPIED_EPOCH;
            let offset = CommittedOffset {
                offset: partition.offset,
                leader_epoch: partition.leader_epoch,
                metadata: partition.metadata,
                commit_timestamp_ms: now_ms,
                // The version with an expiry has no room for the stamp.
                expire_timestamp_ms: expire_timestamp_ms.filter(|_| seen_rewind == 0),
                topic_id: topic.id,
                seen_rewind,
                // A value without a topic id has no tags.
                first_commit_ms: first_commit_ms.filter(|_| !is_copied && topic.id.is_some()),
                is_start: false,
            };
            let error = if offset.metadata.len() > config.offset_metadata_max_bytes {
                Some(GroupError::OffsetMetadataTooLarge)
            } else {
                match record(group_id, &topic.name, index, &offset) {
                    Ok(record) => {
                        plan.records.push(record);
                        plan.offsets.push((topic.name.clone(), index, offset));
                        None
                    }
                    Err(RecordError::TextTooLong {
                        field: "metadata", ..
                    }) => Some(GroupError::OffsetMetadataTooLarge),
                    Err(_) => Some(GroupError::UnknownTopicOrPartition),
                }
            };
            partitions.push((index, error));
        }
        plan.reply.topics.push(PartitionErrors {
            name: topic.name,
            partitions,
        });
    }
    plan
}

pub(crate) fn record(
    group_id: &str,
    topic: &str,
    partition: i32,
    offset: &CommittedOffset,
) -> Result<CoordinatorRecord, RecordError> {
    let key = RecordKey::encode_offset(group_id, topic, partition)?;
    Ok(CoordinatorRecord {
        key,
        value: Some(offset.encode()?),
    })
}
