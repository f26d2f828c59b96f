//! Parses the subscriptions and assignments of the `consumer` protocol. The coordinator needs the
//! subscribed topics to decide whether an offset may be deleted. Quotas need the assignments.
//! Consumer groups need both for their classic members.
//!
//! Rules: G-33, G-59, G-60, N-30.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{BufMut, Bytes};

/// The protocol type of consumers.
pub(crate) const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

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
    pub(crate) fn parse(mut assignment: &[u8]) -> Option<Self> {
        let rest = &mut assignment;
        let topics = topic_count(rest)?;
        Some(Self {
            partitions: partitions(rest, topics)?,
            has_user_data: count(rest).is_some_and(|len| len > 0),
        })
    }
}

/// Encodes an assignment in the version of the member's `subscription`.
pub(crate) fn encode_assignment(mut subscription: &[u8], topics: Vec<(&str, Vec<i32>)>) -> Bytes {
    let version = take(&mut subscription).map_or(0, i16::from_be_bytes);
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

#[derive(Debug, Default)]
pub(crate) struct ConsumerSubscription {
    pub(crate) topics: BTreeSet<String>,
    /// The partitions that a cooperative member keeps during a rebalance.
    pub(crate) owned: Partitions,
    pub(crate) rack_id: Option<String>,
}

impl ConsumerSubscription {
    /// Only the topics are required, because some clients omit fields of the version they send.
    pub(crate) fn parse(mut metadata: &[u8]) -> Option<Self> {
        let version = i16::from_be_bytes(*metadata.first_chunk()?);
        let rest = &mut metadata;
        let topics = (0..topic_count(rest)?).map(|_| string(rest));
        let mut subscription = Self {
            topics: topics.collect::<Option<_>>()?,
            ..Self::default()
        };
        subscription.read_optional_fields(version, rest);
        Some(subscription)
    }

    fn read_optional_fields(&mut self, version: i16, rest: &mut &[u8]) -> Option<()> {
        let user_data_bytes = count(rest).unwrap_or(0);
        *rest = rest.get(usize::try_from(user_data_bytes).ok()?..)?;
        if version >= 1 {
            let topics = count(rest)?;
            self.owned = partitions(rest, topics)?;
        }
        if version >= 3 {
            let _generation: [u8; 4] = take(rest)?;
            self.rack_id = string(rest);
        }
        Some(())
    }
}

fn partitions(rest: &mut &[u8], topics: u32) -> Option<Partitions> {
    let topic = |_| {
        let name = string(rest)?;
        let indexes = (0..count(rest)?).map(|_| take(rest).map(i32::from_be_bytes));
        Some((name, indexes.collect::<Option<_>>()?))
    };
    (0..topics).map(topic).collect()
}

/// Returns the subscribed topics, or `None` if `metadata` is not a consumer subscription.
pub(crate) fn subscribed_topics(mut metadata: &[u8]) -> Option<BTreeSet<String>> {
    let rest = &mut metadata;
    (0..topic_count(rest)?).map(|_| string(rest)).collect()
}

/// Reads the version and the number of topics, with which both messages start.
fn topic_count(rest: &mut &[u8]) -> Option<u32> {
    u16::try_from(i16::from_be_bytes(take(rest)?)).ok()?;
    count(rest)
}

fn count(rest: &mut &[u8]) -> Option<u32> {
    u32::try_from(i32::from_be_bytes(take(rest)?)).ok()
}

fn string(rest: &mut &[u8]) -> Option<String> {
    let len = usize::try_from(i16::from_be_bytes(take(rest)?)).ok()?;
    let (text, after) = rest.split_at_checked(len)?;
    *rest = after;
    std::str::from_utf8(text).ok().map(str::to_owned)
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (bytes, after) = rest.split_first_chunk()?;
    *rest = after;
    Some(*bytes)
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
