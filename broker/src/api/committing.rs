//! Shared code for requests that commit or delete offsets: filters out unknown partitions (G-50)
//! and topics that the client may not read, and computes each partition's error code.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use strandline_group_coordinator::{
    GroupError, OffsetCommitPartition, OffsetCommitTopic, PartitionErrors,
};
use strandline_metadata::Image;
use strandline_types::AclOperation::Read;
use strandline_types::{LeaderEpoch, Offset, Resource};
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;

/// The coordinator's result for each partition that was passed to it.
pub(super) type Errors = BTreeMap<String, BTreeMap<i32, Option<GroupError>>>;

/// A metadata snapshot, so that all steps of a request agree on which partitions exist.
pub(super) struct ExistingPartitions {
    image: Arc<Image>,
    /// The requested topics that the client may not read. They count as missing.
    denied: HashSet<String>,
}

impl ExistingPartitions {
    pub(super) fn new<'r>(context: &RequestContext, topics: impl Iterator<Item = &'r str>) -> Self {
        let denied = topics.filter(|name| !context.may(Read, Resource::topic(name)));
        Self {
            image: context.broker.metadata.image(),
            denied: denied.map(str::to_owned).collect(),
        }
    }

    pub(super) fn image(&self) -> &Image {
        &self.image
    }

    pub(super) fn exists(&self, topic: &str, partition: i32) -> bool {
        let found = self.image.topics().by_name(topic);
        !self.denied.contains(topic) && found.is_some_and(|t| t.partition(partition).is_some())
    }

    /// Keeps only the partitions that exist. Unknown partitions do not reach the coordinator
    /// (G-50).
    pub(super) fn existing<'r, P>(
        &self,
        topics: impl Iterator<Item = (&'r str, P)>,
    ) -> Vec<OffsetCommitTopic>
    where
        P: Iterator<Item = OffsetCommitPartition>,
    {
        let topics = topics.map(|(name, partitions)| OffsetCommitTopic {
            name: name.to_owned(),
            id: self.image.topics().by_name(name).map(|topic| topic.id()),
            partitions: partitions
                .filter(|p| self.exists(name, p.partition))
                .collect(),
        });
        topics.filter(|t| !t.partitions.is_empty()).collect()
    }

    /// Returns the error code for a partition. `to_code` converts the coordinator's error.
    pub(super) fn code(
        &self,
        topic: &str,
        partition: i32,
        outcome: &Result<Errors, ErrorCode>,
        to_code: impl Fn(GroupError) -> ErrorCode,
    ) -> ErrorCode {
        if self.denied.contains(topic) {
            return ErrorCode::TopicAuthorizationFailed;
        }
        if !self.exists(topic, partition) {
            return ErrorCode::UnknownTopicOrPartition;
        }
        match outcome {
            Err(code) => *code,
            Ok(errors) => match errors.get(topic).and_then(|errors| errors.get(&partition)) {
                Some(error) => error.map_or(ErrorCode::None, to_code),
                // The topic was deleted before the request reached the coordinator.
                None => ErrorCode::UnknownTopicOrPartition,
            },
        }
    }
}

/// Creates the entry for one offset. A missing `leader_epoch` becomes -1.
pub(super) fn partition(
    partition: i32,
    offset: Offset,
    leader_epoch: Option<LeaderEpoch>,
    metadata: Option<&str>,
) -> OffsetCommitPartition {
    OffsetCommitPartition {
        partition,
        offset,
        leader_epoch: leader_epoch.unwrap_or(-1),
        metadata: metadata.unwrap_or_default().to_owned(),
    }
}

/// Indexes the errors by topic and partition.
pub(super) fn by_partition(topics: Vec<PartitionErrors>) -> Errors {
    let mut out = Errors::new();
    for topic in topics {
        out.entry(topic.name).or_default().extend(topic.partitions);
    }
    out
}
