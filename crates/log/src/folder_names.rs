//! The names of partition directories that are deleted, stray or being moved, and of the directory of copies.

use strandline_types::{TopicId, TopicPartition};

/// The directory within a log directory that has the copies of compacted chains.
pub const COPIES_FOLDER: &str = "compacted-copies";

pub(crate) const MAX_FILE_NAME: usize = 255;

/// Marks the old directory of a partition during the switch.
pub(crate) const MOVED: &str = "moved";

/// Returns Kafka's name for a deleted or stray directory: `<topic>-<n>.<uuid>-<mark>`, at most 255
/// bytes.
pub(crate) fn marked_name(partition: &TopicPartition, mark: &str) -> String {
    let suffix = format!(
        "-{}.{}-{mark}",
        partition.partition,
        TopicId::random().0.simple()
    );
    let room = MAX_FILE_NAME.saturating_sub(suffix.len());
    let topic = partition.topic.as_str();
    format!("{}{suffix}", topic.get(..room).unwrap_or(topic))
}

#[cfg(test)]
mod tests {
    use super::*;
    use strandline_types::TopicName;

    #[test]
    fn a_long_name_stays_a_legal_file_name() {
        let topic = TopicName::new(&"x".repeat(249)).unwrap();
        let name = marked_name(&TopicPartition::new(topic, 12345), "delete");
        assert_eq!(name.len(), 255);
        assert!(name.ends_with("-delete"));
    }
}
