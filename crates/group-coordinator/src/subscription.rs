//! Parses the subscriptions and assignments of the `consumer` protocol. The coordinator needs the
//! subscribed topics to decide whether an offset may be deleted. Quotas need the assignments.
//! Consumer groups need both for their classic members, and `strandline consume` is such a member.
//!
//! Rules: G-33, G-59, G-60, N-30.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{BufMut, Bytes};
use strandline_coordinator::{Reader, RecordError};

use crate::records::list;

/// The protocol type of consumers.
pub const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// The newest version of both messages.
const NEWEST_VERSION: i16 = 3;

/// Partition indexes by topic name.
type Partitions = BTreeMap<String, BTreeSet<i32>>;

/// Returns the assigned partitions by topic, or `None` if `assignment` is not that of a consumer.
pub fn assigned_partitions(assignment: &[u8]) -> Option<BTreeMap<String, BTreeSet<i32>>> {
    ConsumerAssignment::parse(assignment).map(|assignment| assignment.partitions)
}

#[derive(Debug)]
pub(crate) struct ConsumerAssignment {
    pub(crate) partitions: Partitions,
    pub(crate) has_user_data: bool,
}

impl ConsumerAssignment {
    pub(crate) fn parse(assignment: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(assignment);
        read_version(&mut reader)?;
        Some(Self {
            partitions: read_partitions(&mut reader).ok()?,
            has_user_data: reader.array_len("user data").is_ok_and(|len| len > 0),
        })
    }
}

/// Encodes an assignment in the version of the member's `subscription`.
pub fn encode_assignment(subscription: &[u8], topics: Vec<(&str, Vec<i32>)>) -> Bytes {
    let version = Reader::new(subscription).i16("version").unwrap_or(0);
    let mut out = Vec::new();
    out.put_i16(version.clamp(0, NEWEST_VERSION));
    // The names and counts are those of existing topics, so they fit their fields.
    out.put_i32(topics.len() as i32);
    for (name, indexes) in topics {
        out.put_i16(name.len() as i16);
        out.put_slice(name.as_bytes());
        out.put_i32(indexes.len() as i32);
        indexes.into_iter().for_each(|index| out.put_i32(index));
    }
    // No user data.
    out.put_i32(-1);
    out.into()
}

/// Encodes the subscription of a member that owns no partitions. The topics must exist, so that their
/// names fit the fields.
pub fn encode_subscription(topics: &BTreeSet<String>) -> Bytes {
    let mut out = Vec::new();
    out.put_i16(NEWEST_VERSION);
    out.put_i32(topics.len() as i32);
    for name in topics {
        out.put_i16(name.len() as i16);
        out.put_slice(name.as_bytes());
    }
    // No user data, no partitions, no generation and no rack.
    out.put_i32(-1);
    out.put_i32(0);
    out.put_i32(-1);
    out.put_i16(-1);
    out.into()
}

#[derive(Debug, Default)]
pub(crate) struct ConsumerSubscription {
    pub(crate) topics: BTreeSet<String>,
    /// The partitions that a cooperative member keeps during a rebalance.
    pub(crate) owned: Partitions,
    pub(crate) rack_id: Option<String>,
}

impl ConsumerSubscription {
    /// Only the topics are required, because some clients omit fields of the version they send.
    pub(crate) fn parse(metadata: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(metadata);
        let version = read_version(&mut reader)?;
        let mut subscription = Self {
            topics: read_topics(&mut reader).ok()?,
            ..Self::default()
        };
        subscription.read_optional_fields(version, &mut reader);
        Some(subscription)
    }

    fn read_optional_fields(&mut self, version: i16, reader: &mut Reader<'_>) -> Option<()> {
        let user_data_bytes = reader.array_len("user data").unwrap_or(0);
        reader.take("user data", user_data_bytes).ok()?;
        if version >= 1 {
            self.owned = read_partitions(reader).ok()?;
        }
        if version >= 3 {
            reader.i32("generation").ok()?;
            self.rack_id = reader.string("rack id").ok();
        }
        Some(())
    }
}

/// Returns the subscribed topics, or `None` if `metadata` is not a consumer subscription.
pub fn subscribed_topics(metadata: &[u8]) -> Option<BTreeSet<String>> {
    Some(
        topic_names(metadata)?
            .into_iter()
            .map(str::to_owned)
            .collect(),
    )
}

/// Like [`subscribed_topics`], but the names are neither copied nor sorted.
pub(crate) fn topic_names(metadata: &[u8]) -> Option<Vec<&str>> {
    let mut reader = Reader::new(metadata);
    read_version(&mut reader)?;
    let count = reader.array_len("topics").ok()?;
    (0..count)
        .map(|_| reader.nullable_str("topic").ok()?)
        .collect()
}

/// Reads the version, with which both messages start.
fn read_version(reader: &mut Reader<'_>) -> Option<i16> {
    reader.i16("version").ok().filter(|version| *version >= 0)
}

fn read_topics(reader: &mut Reader<'_>) -> Result<BTreeSet<String>, RecordError> {
    list(reader, |reader| reader.string("topic"))
}

fn read_partitions(reader: &mut Reader<'_>) -> Result<Partitions, RecordError> {
    list(reader, |reader| {
        let name = reader.string("topic")?;
        let indexes: BTreeSet<i32> = list(reader, |reader| reader.i32("partition"))?;
        Ok((name, indexes))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    // G-59: a subscription starts with a version, followed by the topics and the user data.
    #[test]
    fn topics_are_read() {
        let metadata =
            b"\x00\x01\x00\x00\x00\x02\x00\x01b\x00\x01a\xff\xff\xff\xff\x00\x00\x00\x00";
        let topics = subscribed_topics(metadata).unwrap();
        assert_eq!(topics.into_iter().collect::<Vec<_>>(), ["a", "b"]);
    }

    #[test]
    fn an_encoded_subscription_is_read() {
        let topics = BTreeSet::from(["a".to_owned(), "b".to_owned()]);
        let read = ConsumerSubscription::parse(&encode_subscription(&topics)).unwrap();
        assert_eq!(read.topics, topics);
        assert!(read.owned.is_empty() && read.rack_id.is_none());
    }

    #[test]
    fn an_assignment_is_read_unless_it_is_truncated() {
        let bytes = b"\0\x01\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\x05\0\0\0\x03";
        assert_eq!(assigned_partitions(bytes).unwrap()["t"], [3, 5].into());
        assert!((0..bytes.len()).all(|len| assigned_partitions(&bytes[..len]).is_none()));
    }

    // G-33: clients may send arbitrary bytes as metadata.
    #[test]
    fn malformed_metadata_returns_none() {
        assert_eq!(subscribed_topics(b""), None);
        assert_eq!(subscribed_topics(b"range"), None);
        assert_eq!(subscribed_topics(b"\xff\xff\x00\x00\x00\x00"), None);
        assert_eq!(subscribed_topics(b"\x00\x00\xff\xff\xff\xff"), None);
        assert_eq!(
            subscribed_topics(b"\x00\x00\x00\x00\x00\x01\x00\x05abc"),
            None
        );
        assert_eq!(subscribed_topics(b"\x00\x00\x7f\xff\xff\xff"), None);
    }
}
