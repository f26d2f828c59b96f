//! The records of a consumer group: Kafka's key versions 3, 5 to 8 and 16.
//!
//! Keys have the non-flexible encoding. All values have version 0 and the flexible encoding.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use strandline_coordinator::{Reader, RecordError, Writer};
use strandline_types::TopicId;
use uuid::Uuid;

use super::value::{Value, encode_key, flexible, list, tagged, write_names, write_numbers};

/// A topic id and a partition index.
pub(crate) type PartitionId = (TopicId, i32);

/// Partitions, each with the member epoch in which its owner received it (G-52).
pub(crate) type Held = BTreeMap<PartitionId, i32>;

/// The tag of each tagged field in these records.
const TAG: u32 = 0;

/// Identifies a record within its consumer group.
///
/// Records are written in the order of this type. A log that ends within a change therefore has no
/// member epoch above the target's epoch, and no new target epoch before its targets.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConsumerKey {
    /// The group epoch (3).
    Epoch,
    /// The topics that a regular expression matches (16).
    Regex(Arc<str>),
    /// The details and the subscription of a member (5).
    Member(Arc<str>),
    /// The target assignment of a member (7).
    Target(Arc<str>),
    /// The epoch of the target assignment (6).
    TargetEpoch,
    /// The current assignment of a member (8).
    Current(Arc<str>),
}

impl ConsumerKey {
    pub(crate) fn encode(&self, group_id: &str) -> Result<Bytes, RecordError> {
        let (version, name) = match self {
            Self::Epoch => (3, None),
            Self::Member(id) => (5, Some(id)),
            Self::TargetEpoch => (6, None),
            Self::Target(id) => (7, Some(id)),
            Self::Current(id) => (8, Some(id)),
            Self::Regex(regex) => (16, Some(regex)),
        };
        encode_key(version, group_id, name)
    }

    /// Reads the group id and the key. Returns `None` for the versions of other records.
    pub(super) fn decode(
        version: i16,
        reader: &mut Reader<'_>,
    ) -> Result<Option<(String, Self)>, RecordError> {
        let named = match version {
            3 => return Ok(Some((reader.string("group")?, Self::Epoch))),
            6 => return Ok(Some((reader.string("group")?, Self::TargetEpoch))),
            5 => Self::Member,
            7 => Self::Target,
            8 => Self::Current,
            16 => Self::Regex,
            _ => return Ok(None),
        };
        let group_id = reader.string("group")?;
        let name = reader.string("member or expression")?;
        Ok(Some((group_id, named(name.into()))))
    }
}

/// The group epoch with the hash of the subscribed topics, or the target's epoch with its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Epoch {
    pub(crate) epoch: i32,
    /// The hash or the time. It is 0 if unknown.
    pub(crate) stamp: i64,
}

impl Value for Epoch {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        writer.i32(self.epoch);
        match self.stamp {
            0 => writer.tags(&[]),
            stamp => writer.tags(&[(TAG, &stamp.to_be_bytes())]),
        }
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        Ok(Self {
            epoch: reader.i32("epoch")?,
            stamp: tagged(reader, TAG, |field| field.i64("hash or time"))?.unwrap_or(0),
        })
    }
}

/// The topics that a regular expression matched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Matches {
    pub(crate) topics: BTreeSet<String>,
    pub(crate) names_version: i64,
    pub(crate) timestamp_ms: i64,
}

impl Value for Matches {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        write_names(writer, &self.topics)?;
        writer.i64(self.names_version);
        writer.i64(self.timestamp_ms);
        writer.tags(&[]);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let matches = Self {
            topics: list(reader, |reader| reader.string("topic"))?,
            names_version: reader.i64("version")?,
            timestamp_ms: reader.i64("timestamp")?,
        };
        reader.tags().map(|()| matches)
    }
}

/// What a member subscribes to. Members with equal subscriptions share one.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Subscription {
    pub(crate) names: BTreeSet<String>,
    /// Empty if there is none.
    pub(crate) regex: String,
    /// Whose permissions limit the matches of `regex`. It is not stored.
    pub(crate) viewer: String,
}

/// What a member has said about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Details {
    pub(crate) instance_id: Option<String>,
    pub(crate) rack_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    pub(crate) subscription: Arc<Subscription>,
    pub(crate) rebalance_timeout_ms: i32,
    pub(crate) assignor: Option<String>,
    /// Set if the member uses the classic protocol.
    pub(crate) classic: Option<ClassicDetails>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ClassicDetails {
    pub(crate) session_timeout_ms: i32,
    /// Name and metadata of each supported protocol, in order of preference.
    pub(crate) protocols: Vec<(String, Bytes)>,
}

impl Value for Details {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        writer.nullable_string("instance id", self.instance_id.as_deref())?;
        writer.nullable_string("rack id", self.rack_id.as_deref())?;
        writer.string("client id", &self.client_id)?;
        writer.string("client host", &self.client_host)?;
        write_names(writer, &self.subscription.names)?;
        writer.string("regular expression", &self.subscription.regex)?;
        writer.i32(self.rebalance_timeout_ms);
        writer.nullable_string("assignor", self.assignor.as_deref())?;
        let Some(classic) = &self.classic else {
            writer.tags(&[]);
            return Ok(());
        };
        let mut field = flexible();
        // The struct is nullable, and 1 says that it is present.
        field.i8(1);
        field.i32(classic.session_timeout_ms);
        field.array_len("protocols", classic.protocols.len())?;
        for (name, metadata) in &classic.protocols {
            field.string("protocol", name)?;
            field.bytes("protocol metadata", metadata)?;
            field.tags(&[]);
        }
        field.tags(&[]);
        writer.tags(&[(TAG, &field.finish())]);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        Ok(Self {
            instance_id: reader.nullable_string("instance id")?,
            rack_id: reader.nullable_string("rack id")?,
            client_id: reader.string("client id")?,
            client_host: reader.string("client host")?,
            subscription: Arc::new(Subscription {
                names: list(reader, |reader| reader.string("topic"))?,
                regex: reader
                    .nullable_string("regular expression")?
                    .unwrap_or_default(),
                viewer: String::new(),
            }),
            rebalance_timeout_ms: reader.i32("rebalance timeout")?,
            assignor: reader.nullable_string("assignor")?,
            classic: tagged(reader, TAG, read_classic)?.flatten(),
        })
    }
}

fn read_classic(reader: &mut Reader<'_>) -> Result<Option<ClassicDetails>, RecordError> {
    if reader.i8("classic member")? <= 0 {
        return Ok(None);
    }
    let session_timeout_ms = reader.i32("session timeout")?;
    let protocols = list(reader, |reader| {
        let protocol = (reader.string("protocol")?, reader.bytes("metadata")?);
        reader.tags().map(|()| protocol)
    })?;
    Ok(Some(ClassicDetails {
        session_timeout_ms,
        protocols,
    }))
}

/// The target assignment of a member.
pub(crate) type Target = BTreeSet<PartitionId>;

impl Value for Target {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        let topics = by_topic(self.iter().copied());
        writer.array_len("topics", topics.len())?;
        for (topic, indexes) in topics {
            writer.array(topic.0.as_bytes());
            write_numbers(writer, &indexes)?;
            writer.tags(&[]);
        }
        writer.tags(&[]);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let target = read_held(reader, 0)?.into_keys().collect();
        reader.tags().map(|()| target)
    }
}

/// How far a member has moved towards its target (N-23). The numbers are Kafka's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum MemberState {
    /// The member has its whole target of the member epoch.
    #[default]
    Stable = 0,
    /// The member must give up partitions before it gets the next epoch.
    Unrevoked = 1,
    /// The member waits for partitions that other members still own.
    Unreleased = 2,
}

/// The current assignment of a member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Current {
    pub(crate) epoch: i32,
    pub(crate) previous_epoch: i32,
    pub(crate) state: MemberState,
    pub(crate) assigned: Held,
    /// Partitions that the member must give up, and owns until it confirms that.
    pub(crate) revoking: Held,
}

impl Current {
    /// Returns the partitions that no other member may have.
    pub(crate) fn owned(&self) -> impl Iterator<Item = &PartitionId> {
        self.assigned.keys().chain(self.revoking.keys())
    }
}

impl Value for Current {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        writer.i32(self.epoch);
        writer.i32(self.previous_epoch);
        writer.i8(self.state as i8);
        write_held(writer, &self.assigned)?;
        write_held(writer, &self.revoking)?;
        writer.tags(&[]);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let epoch = reader.i32("member epoch")?;
        let current = Self {
            epoch,
            previous_epoch: reader.i32("previous member epoch")?,
            state: match reader.i8("state")? {
                0 => MemberState::Stable,
                2 => MemberState::Unreleased,
                // For an unknown state, this is the safe choice: it releases nothing unconfirmed.
                _ => MemberState::Unrevoked,
            },
            assigned: read_held(reader, epoch.max(0))?,
            revoking: read_held(reader, epoch.max(0))?,
        };
        reader.tags().map(|()| current)
    }
}

/// Groups values by topic. Those of one topic must be adjacent.
pub(crate) fn by_topic<T>(values: impl Iterator<Item = (TopicId, T)>) -> Vec<(TopicId, Vec<T>)> {
    let mut topics: Vec<(TopicId, Vec<T>)> = Vec::new();
    for (topic, value) in values {
        match topics.last_mut().filter(|(last, _)| *last == topic) {
            Some((_, values)) => values.push(value),
            None => topics.push((topic, vec![value])),
        }
    }
    topics
}

fn write_held(writer: &mut Writer, held: &Held) -> Result<(), RecordError> {
    let topics = by_topic(held.iter().map(|((id, index), at)| (*id, (*index, *at))));
    writer.array_len("topics", topics.len())?;
    for (topic, partitions) in topics {
        let (indexes, epochs): (Vec<_>, Vec<_>) = partitions.into_iter().unzip();
        writer.array(topic.0.as_bytes());
        write_numbers(writer, &indexes)?;
        let mut field = flexible();
        write_numbers(&mut field, &epochs)?;
        writer.tags(&[(TAG, &field.finish())]);
    }
    Ok(())
}

/// A partition without a stored epoch gets `default_epoch`.
fn read_held(reader: &mut Reader<'_>, default_epoch: i32) -> Result<Held, RecordError> {
    let mut held = Held::new();
    for _ in 0..reader.array_len("topics")? {
        let topic = TopicId(Uuid::from_bytes(reader.array("topic id")?));
        let indexes: Vec<i32> = list(reader, |reader| reader.i32("partition"))?;
        let epochs: Option<Vec<i32>> = tagged(reader, TAG, |field| {
            let count = field.nullable_array_len("epochs")?.unwrap_or(0);
            (0..count).map(|_| field.i32("epoch")).collect()
        })?;
        let mut epochs = epochs.into_iter().flatten();
        for index in indexes {
            held.insert((topic, index), epochs.next().unwrap_or(default_epoch));
        }
    }
    Ok(held)
}

#[cfg(test)]
pub(super) mod tests;
