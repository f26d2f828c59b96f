//! The key of a change that can be undone.

use serde::{Deserialize, Serialize};

use crate::id::TopicId;

/// Names something that can be undone. As a record, it removes that entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UndoKey {
    /// A deleted topic.
    Topic(TopicId),
    /// A lowered retention.
    Retention(TopicId),
}
