//! Topic names and partitions.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// The folder in a log directory that may hold the node's other data. No partition has this name.
pub const DATA_FOLDER: &str = "strandline.data";

/// Topic of committed offsets and group metadata.
pub const CONSUMER_OFFSETS_TOPIC: &str = "__consumer_offsets";
/// Topic of the transaction coordinators.
pub const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";
/// Topic of the share coordinators.
pub const SHARE_GROUP_STATE_TOPIC: &str = "__share_group_state";

const MAX_NAME_LENGTH: usize = 249;

/// Returns `true` if `name` is an internal topic (A-28, P-7).
pub fn is_internal_topic(name: &str) -> bool {
    matches!(
        name,
        CONSUMER_OFFSETS_TOPIC | TRANSACTION_STATE_TOPIC | SHARE_GROUP_STATE_TOPIC
    )
}

/// A legal topic name (rule D-1). Cheap to clone.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct TopicName(Arc<str>);

/// The reason why a topic name is invalid (rule D-1). The message is sent to the client.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTopicName {
    /// The name is empty.
    #[error("the topic name is empty")]
    Empty,
    /// The name is `.` or `..`, which is unsafe in a path.
    #[error("a topic cannot be named '.' or '..'")]
    Dots,
    /// The name is longer than 249 characters.
    #[error("the topic name is {0} characters long, more than 249")]
    TooLong(usize),
    /// The name contains a character other than ASCII letters, digits, `.`, `_` and `-`.
    #[error("the topic name contains a character other than ASCII letters, digits, '.', '_', '-'")]
    Character,
}

impl TopicName {
    /// Validates `name` and creates a topic name (rule D-1).
    pub fn new(name: &str) -> Result<Self, InvalidTopicName> {
        if name.is_empty() {
            return Err(InvalidTopicName::Empty);
        }
        if name == "." || name == ".." {
            return Err(InvalidTopicName::Dots);
        }
        if name.len() > MAX_NAME_LENGTH {
            return Err(InvalidTopicName::TooLong(name.len()));
        }
        let legal = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
        if !name.bytes().all(legal) {
            return Err(InvalidTopicName::Character);
        }
        Ok(Self(name.into()))
    }

    /// Returns the name as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns a key that is equal for colliding names (rule D-2). Names collide if they differ
    /// only in `.` and `_`, because metric names do not distinguish these characters.
    pub fn collision_key(&self) -> String {
        self.0.replace('.', "_")
    }

    /// Returns `true` for an internal topic.
    pub fn is_internal(&self) -> bool {
        is_internal_topic(&self.0)
    }
}

impl TryFrom<String> for TopicName {
    type Error = InvalidTopicName;
    fn try_from(name: String) -> Result<Self, Self::Error> {
        Self::new(&name)
    }
}

impl From<TopicName> for String {
    fn from(name: TopicName) -> Self {
        name.as_str().to_owned()
    }
}

impl Deref for TopicName {
    type Target = str;
    fn deref(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for TopicName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl TryFrom<&str> for TopicName {
    type Error = InvalidTopicName;
    fn try_from(name: &str) -> Result<Self, Self::Error> {
        Self::new(name)
    }
}

/// A topic name and a partition index. It is displayed as Kafka's directory name,
/// `topic-partition`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TopicPartition {
    /// Name of the topic.
    pub topic: TopicName,
    /// Index of the partition, from 0.
    pub partition: i32,
}

impl TopicPartition {
    /// Creates a topic partition.
    pub fn new(topic: TopicName, partition: i32) -> Self {
        Self { topic, partition }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // D-1
    #[test]
    fn invalid_names_are_rejected() {
        assert!(TopicName::new("a.b_c-D9").is_ok());
        assert_eq!(TopicName::new(""), Err(InvalidTopicName::Empty));
        assert_eq!(TopicName::new(".."), Err(InvalidTopicName::Dots));
        assert_eq!(TopicName::new("a/b"), Err(InvalidTopicName::Character));
        assert_eq!(TopicName::new("é"), Err(InvalidTopicName::Character));
        assert!(TopicName::new(&"x".repeat(249)).is_ok());
        assert_eq!(
            TopicName::new(&"x".repeat(250)),
            Err(InvalidTopicName::TooLong(250))
        );
    }

    // D-2
    #[test]
    fn dots_and_underscores_collide() {
        let key = |n| TopicName::new(n).map(|t| t.collision_key());
        assert_eq!(key("a.b"), key("a_b"));
    }
}
