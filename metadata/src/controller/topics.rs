//! Request and result types for creating topics, deleting topics and adding partitions. The
//! submodules implement the rules.

mod assignment;
mod create;
mod delete;
mod grow;

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, TopicId, TopicName};

use crate::error::RequestError;
use crate::image::{ConfigMap, Image, TopicImage};

pub(super) use assignment::{
    auto_replicas, check_not_cordoned, check_record_limit, check_replicas,
};
pub(crate) use create::{create_topics, new_name};
pub(crate) use delete::delete_topics;
pub(crate) use grow::{added_partitions, create_partitions};

/// One topic of a CreateTopics request, as the client sent it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTopic {
    /// The topic name, not yet validated.
    pub name: String,
    /// Number of partitions; -1 for the default, or if there are assignments (D-12, D-5).
    pub num_partitions: i32,
    /// Replication factor; -1 for the default, or if there are assignments.
    pub replication_factor: i16,
    /// The replicas of each partition (D-6). Empty for automatic assignment.
    pub assignments: Vec<(i32, Vec<BrokerId>)>,
    /// Config overrides. A null value is rejected (D-4).
    pub configs: Vec<(String, Option<String>)>,
    /// The topic id to use, or zero to generate an id. If a topic with this name and id already
    /// exists, the request counts as a retry and succeeds.
    #[serde(default)]
    pub id: TopicId,
}

/// A CreateTopics request.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct CreateTopics {
    /// The topics.
    pub topics: Vec<NewTopic>,
    /// Whether to validate the request without creating topics (D-13).
    pub validate_only: bool,
    /// `num.partitions`, used if a topic specifies -1.
    pub default_num_partitions: i32,
    /// `default.replication.factor`, used if a topic specifies -1.
    pub default_replication_factor: i16,
}

/// A topic that was created, or that passed a validate-only request (D-13).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatedTopic {
    /// The topic name.
    pub name: TopicName,
    /// The topic id. It is random for a validate-only request.
    pub topic_id: TopicId,
    /// Number of partitions.
    pub num_partitions: i32,
    /// Number of replicas per partition.
    pub replication_factor: i16,
    /// The topic's config overrides.
    pub configs: ConfigMap,
}

/// A topic to delete.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TopicRef {
    /// Selects the topic by name.
    Name(String),
    /// Selects the topic by id.
    Id(TopicId),
}

/// A topic that was deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedTopic {
    /// The topic name.
    pub name: TopicName,
    /// The topic id.
    pub topic_id: TopicId,
}

/// One topic of a CreatePartitions request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPartitions {
    /// Name of the topic.
    pub name: String,
    /// The new total number of partitions.
    pub count: i32,
    /// Replicas of each partition that is added; `None` for an automatic assignment.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// A result per topic, in the order of the request.
pub(crate) type PerTopic<T> = Vec<Result<T, RequestError>>;

fn find<'a>(image: &'a Image, topic: &TopicRef) -> Result<&'a TopicImage, RequestError> {
    let topics = image.topics();
    match topic {
        TopicRef::Name(name) => topics
            .by_name(name)
            .ok_or_else(|| RequestError::UnknownTopicOrPartition(name.clone())),
        TopicRef::Id(id) => topics.by_id(*id).ok_or(RequestError::UnknownTopicId(*id)),
    }
    .map(AsRef::as_ref)
}

/// Returns the items that occur more than once.
fn repeated<T: std::hash::Hash + Eq + Copy>(items: impl IntoIterator<Item = T>) -> HashSet<T> {
    let mut seen = HashSet::new();
    items
        .into_iter()
        .filter(|item| !seen.insert(*item))
        .collect()
}

fn duplicate_topic(name: &str) -> RequestError {
    RequestError::InvalidRequest(format!(
        "topic '{name}' is named more than once in the request"
    ))
}

#[cfg(test)]
mod tests;
