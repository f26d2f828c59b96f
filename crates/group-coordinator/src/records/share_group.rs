//! The records of a share group: Kafka's key versions 10 to 15. Targets and their epoch have the
//! same values as those of a consumer group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use strandline_coordinator::{Reader, RecordError, Writer};
use strandline_types::{TopicId, size_or_zero};
use uuid::Uuid;

use super::consumer_group::Target;
use super::value::{Value, encode_key, list, tagged, write_names, write_numbers};

/// The tag of [`ShareTopic::first_count`], which Kafka does not have. Only a topic that has grown
/// has the field.
const FIRST_COUNT_TAG: u32 = 10_000;

/// Identifies a record within its share group.
///
/// Records are written in the order of this type. A log that ends within a change therefore has a
/// group epoch above the target's, unless it has all targets.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShareGroupKey {
    /// The group epoch (11).
    Epoch,
    /// The topics that may have delivery state (15).
    Topics,
    /// The details and the subscription of a member (10).
    Member(Arc<str>),
    /// The target assignment of a member (13).
    Target(Arc<str>),
    /// The epoch of the target assignment (12).
    TargetEpoch,
    /// The current assignment of a member (14).
    Current(Arc<str>),
}

impl ShareGroupKey {
    /// The keys of a group without members, in the order of their tombstones.
    pub(crate) const OF_GROUP: [Self; 3] = [Self::TargetEpoch, Self::Topics, Self::Epoch];

    pub(crate) fn of_member(id: &Arc<str>) -> [Self; 3] {
        [Self::Member, Self::Target, Self::Current].map(|kind| kind(Arc::clone(id)))
    }

    pub(crate) fn member_id(&self) -> Option<&Arc<str>> {
        match self {
            Self::Member(id) | Self::Target(id) | Self::Current(id) => Some(id),
            Self::Epoch | Self::Topics | Self::TargetEpoch => None,
        }
    }

    pub(crate) fn encode(&self, group_id: &str) -> Result<Bytes, RecordError> {
        let version = match self {
            Self::Member(_) => 10,
            Self::Epoch => 11,
            Self::TargetEpoch => 12,
            Self::Target(_) => 13,
            Self::Current(_) => 14,
            Self::Topics => 15,
        };
        encode_key(version, group_id, self.member_id())
    }

    /// Reads what follows the group id in a key of version 10 to 15.
    pub(super) fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        Ok(match version {
            10 => Self::Member(reader.string("member")?.into()),
            11 => Self::Epoch,
            12 => Self::TargetEpoch,
            13 => Self::Target(reader.string("member")?.into()),
            14 => Self::Current(reader.string("member")?.into()),
            _ => Self::Topics,
        })
    }
}

/// The group epoch. Kafka's hash of the topics is always 0, because [`ShareTopics`] replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShareEpoch(pub(crate) i32);

impl Value for ShareEpoch {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        writer.i32(self.0);
        writer.i64(0);
        writer.tags(&[]);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let epoch = reader.i32("epoch")?;
        reader.i64("hash")?;
        reader.tags().map(|()| Self(epoch))
    }
}

/// What a member has said about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ShareDetails {
    pub(crate) rack_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    /// Members with equal subscriptions share one.
    pub(crate) topics: Arc<BTreeSet<String>>,
}

impl Value for ShareDetails {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        writer.nullable_string("rack id", self.rack_id.as_deref())?;
        writer.string("client id", &self.client_id)?;
        writer.string("client host", &self.client_host)?;
        write_names(writer, &self.topics)?;
        writer.tags(&[]);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let details = Self {
            rack_id: reader.nullable_string("rack id")?,
            client_id: reader.string("client id")?,
            client_host: reader.string("client host")?,
            topics: Arc::new(list(reader, |reader| reader.string("topic"))?),
        };
        reader.tags().map(|()| details)
    }
}

/// The current assignment of a member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ShareCurrent {
    pub(crate) epoch: i32,
    pub(crate) previous_epoch: i32,
    pub(crate) assigned: Target,
}

impl Value for ShareCurrent {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        writer.i32(self.epoch);
        writer.i32(self.previous_epoch);
        // The member's state is always Stable.
        writer.i8(0);
        self.assigned.write(writer)
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let epoch = reader.i32("member epoch")?;
        let previous_epoch = reader.i32("previous member epoch")?;
        reader.i8("state")?;
        Ok(Self {
            epoch,
            previous_epoch,
            assigned: Target::read(reader)?,
        })
    }
}

/// The topics that may have delivery state.
///
/// All of them are in Kafka's list of initializing topics, because each coordinator ensures their
/// state again. That includes the topics in the list of deleting topics, which has no partitions.
pub(crate) type ShareTopics = BTreeMap<TopicId, ShareTopic>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ShareTopic {
    pub(crate) name: String,
    /// The number of partitions. Never 0.
    pub(crate) count: i32,
    /// The number of partitions when the group began to consume the topic.
    pub(crate) first_count: i32,
    pub(crate) is_deleting: bool,
}

impl ShareTopic {
    /// Returns an upper bound of the topic's size in the record.
    pub(crate) fn max_bytes(&self) -> usize {
        2 * (self.name.len() + 25) + 4 * size_or_zero(self.count)
    }

    fn write_name(&self, id: TopicId, writer: &mut Writer) -> Result<(), RecordError> {
        writer.array(id.0.as_bytes());
        writer.string("topic", &self.name)
    }
}

impl Value for ShareTopics {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        writer.array_len("initializing topics", self.len())?;
        for (id, topic) in self {
            topic.write_name(*id, writer)?;
            write_numbers(writer, &Vec::from_iter(0..topic.count))?;
            match topic.first_count < topic.count {
                true => writer.tags(&[(FIRST_COUNT_TAG, &topic.first_count.to_be_bytes())]),
                false => writer.tags(&[]),
            }
        }
        writer.array_len("initialized topics", 0)?;
        let deleting = self.iter().filter(|(_, topic)| topic.is_deleting);
        writer.array_len("deleting topics", deleting.clone().count())?;
        for (id, topic) in deleting {
            topic.write_name(*id, writer)?;
            writer.tags(&[]);
        }
        writer.tags(&[]);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let mut topics = Self::new();
        for field in ["initializing topics", "initialized topics"] {
            for _ in 0..reader.array_len(field)? {
                let (id, name) = read_name(reader)?;
                let topic = topics.entry(id).or_default();
                topic.name = name;
                for _ in 0..reader.array_len("partitions")? {
                    reader.i32("partition")?;
                    topic.count += 1;
                }
                let first_count =
                    tagged(reader, FIRST_COUNT_TAG, |field| field.i32("first count"))?;
                topic.first_count = first_count.unwrap_or(topic.count);
            }
        }
        for _ in 0..reader.array_len("deleting topics")? {
            topics.entry(read_name(reader)?.0).or_default().is_deleting = true;
            reader.tags()?;
        }
        topics.retain(|_, topic| topic.count > 0);
        reader.tags().map(|()| topics)
    }
}

fn read_name(reader: &mut Reader<'_>) -> Result<(TopicId, String), RecordError> {
    let id = TopicId(Uuid::from_bytes(reader.array("topic id")?));
    Ok((id, reader.string("topic")?))
}

#[cfg(test)]
mod tests;
