//! Keys and values of `__consumer_offsets`, byte for byte as Kafka writes them.
//!
//! The loader reads key versions 0 to 3, 5 to 8, 10 to 16 and our own 10000, and ignores all others.

mod consumer_group;
mod group_metadata;
mod offset_commit;
mod partition_count;
mod share_group;
mod value;

use bytes::Bytes;
use strandline_types::TopicId;
use uuid::Uuid;

pub use consumer_group::ConsumerKey;
pub(crate) use consumer_group::{
    ClassicDetails, Current, Details, Epoch, Held, Matches, MemberState, PartitionId, Subscription,
    Target, by_topic,
};
pub use group_metadata::{GroupMetadata, MemberMetadata};
pub use offset_commit::CommittedOffset;
pub(crate) use partition_count::PartitionCount;
pub use share_group::ShareGroupKey;
pub(crate) use share_group::{ShareCurrent, ShareDetails, ShareEpoch, ShareTopic, ShareTopics};
pub(crate) use value::{MAX_VALUE_BYTES, Value, list};

use strandline_coordinator::{Reader, RecordError, Writer};

const OFFSET_KEY_VERSION: i16 = 1;
const GROUP_KEY_VERSION: i16 = 2;

/// Key of a record.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordKey {
    /// Versions 0 and 1: a committed offset.
    Offset {
        /// Group id.
        group_id: String,
        /// Topic name.
        topic: String,
        /// Partition index.
        partition: i32,
    },
    /// Version 2: the metadata of a classic group.
    Group {
        /// Group id.
        group_id: String,
    },
    /// Versions 3, 5 to 8 and 16: a part of a consumer group.
    Consumer {
        /// Group id.
        group_id: String,
        /// The part.
        key: ConsumerKey,
    },
    /// Versions 10 to 15: a part of a share group.
    Share {
        /// Group id.
        group_id: String,
        /// The part.
        key: ShareGroupKey,
    },
    /// Version 10000: the partition count of a topic.
    PartitionCount {
        /// The topic.
        topic_id: TopicId,
    },
    /// Any other version: streams groups and future record types.
    Other {
        /// The key version.
        version: i16,
    },
}

impl RecordKey {
    /// Reads a key; an unknown version is not an error.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = Reader::new(bytes);
        match reader.i16("key version")? {
            0 | 1 => Ok(Self::Offset {
                group_id: reader.string("group")?,
                topic: reader.string("topic")?,
                partition: reader.i32("partition")?,
            }),
            2 => Ok(Self::Group {
                group_id: reader.string("group")?,
            }),
            version @ 10..=15 => Ok(Self::Share {
                group_id: reader.string("group")?,
                key: ShareGroupKey::decode(version, &mut reader)?,
            }),
            PartitionCount::KEY_VERSION => Ok(Self::PartitionCount {
                topic_id: TopicId(Uuid::from_bytes(reader.array("topic id")?)),
            }),
            version => Ok(match ConsumerKey::decode(version, &mut reader)? {
                Some((group_id, key)) => Self::Consumer { group_id, key },
                None => Self::Other { version },
            }),
        }
    }

    /// Encodes the key (version 1) of a committed offset.
    pub fn encode_offset(
        group_id: &str,
        topic: &str,
        partition: i32,
    ) -> Result<Bytes, RecordError> {
        let mut writer = Writer::default();
        writer.i16(OFFSET_KEY_VERSION);
        writer.string("group", group_id)?;
        writer.string("topic", topic)?;
        writer.i32(partition);
        Ok(writer.finish())
    }

    /// Encodes the key (version 2) of a group's metadata.
    pub fn encode_group(group_id: &str) -> Result<Bytes, RecordError> {
        let mut writer = Writer::default();
        writer.i16(GROUP_KEY_VERSION);
        writer.string("group", group_id)?;
        Ok(writer.finish())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Golden bytes of the keys.
    #[test]
    fn keys_match_kafka_encoding() {
        assert_eq!(
            RecordKey::encode_offset("grp", "topic", 7)
                .unwrap()
                .as_ref(),
            b"\x00\x01\x00\x03grp\x00\x05topic\x00\x00\x00\x07"
        );
        assert_eq!(
            RecordKey::encode_group("grp").unwrap().as_ref(),
            b"\x00\x02\x00\x03grp"
        );
    }

    #[test]
    fn a_partition_count_keeps_its_encoding() {
        let topic_id = TopicId(Uuid::from_bytes([7; 16]));
        let key = [&b"\x27\x10"[..], &[7; 16]].concat();
        assert_eq!(PartitionCount::encode_key(topic_id).as_ref(), key);
        assert_eq!(
            RecordKey::decode(&key),
            Ok(RecordKey::PartitionCount { topic_id })
        );
        let value = b"\x00\x00\x00\x00\x00\x06\x00";
        assert_eq!(PartitionCount(6).encode().unwrap().as_ref(), value);
        assert_eq!(PartitionCount::decode(value), Ok(PartitionCount(6)));
    }

    // Key versions 0 and 1 have the same format.
    #[test]
    fn both_offset_keys_are_read() {
        let expected = RecordKey::Offset {
            group_id: "grp".to_owned(),
            topic: "topic".to_owned(),
            partition: 7,
        };
        for version in [0_u8, 1] {
            let mut bytes = b"\x00\x00\x00\x03grp\x00\x05topic\x00\x00\x00\x07".to_vec();
            bytes[1] = version;
            assert_eq!(RecordKey::decode(&bytes), Ok(expected.clone()));
        }
        let group = RecordKey::Group {
            group_id: "grp".to_owned(),
        };
        assert_eq!(RecordKey::decode(b"\x00\x02\x00\x03grp"), Ok(group));
    }

    // Unknown key versions are ignored on load.
    #[test]
    fn unknown_keys_are_not_errors() {
        for version in [4_i16, 9, 17, 23, -1, i16::MAX] {
            let bytes = version.to_be_bytes();
            assert_eq!(RecordKey::decode(&bytes), Ok(RecordKey::Other { version }));
        }
    }

    #[test]
    fn damaged_keys_are_errors() {
        assert_eq!(
            RecordKey::decode(b""),
            Err(RecordError::Truncated("key version"))
        );
        assert_eq!(
            RecordKey::decode(b"\x00\x02\x00\x04grp"),
            Err(RecordError::Truncated("group"))
        );
        assert_eq!(
            RecordKey::decode(b"\x00\x02\xff\xff"),
            Err(RecordError::Length("group"))
        );
        assert_eq!(
            RecordKey::decode(b"\x00\x02\x00\x01\xff"),
            Err(RecordError::Utf8("group"))
        );
        assert!(RecordKey::encode_group(&"g".repeat(32_768)).is_err());
        assert!(RecordKey::encode_group(&"g".repeat(32_767)).is_ok());
    }
}
