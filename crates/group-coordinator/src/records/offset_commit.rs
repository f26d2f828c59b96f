//! The record value that stores a committed offset.
//!
//! The coordinator reads versions 0 to 4 of Kafka's OffsetCommitValue and writes version 1 or 3.
//! The topic id and our own fields follow the value as tagged fields. Programs for Kafka 3 that read
//! `__consumer_offsets`, such as Burrow, reject version 4, and ignore further bytes.
//!
//! Rules: G-53, G-54, G-61, G-63, G-65.

use bytes::Bytes;
use strandline_types::{LeaderEpoch, NO_PARTITION_LEADER_EPOCH, Offset, TopicId};
use uuid::Uuid;

use strandline_coordinator::{Reader, RecordError, Writer};

const NO_EXPIRY_MS: i64 = -1;
const TOPIC_ID_TAG: u32 = 0;
/// Far above Kafka's tags.
const REWIND_TAG: u32 = 10_000;
const FIRST_COMMIT_TAG: u32 = 10_001;
const START_TAG: u32 = 10_002;

/// A committed offset as it is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedOffset {
    /// Next offset that the consumer will read.
    pub offset: Offset,
    /// Leader epoch of the last consumed record, -1 if unknown.
    pub leader_epoch: LeaderEpoch,
    /// Opaque metadata from the client.
    pub metadata: String,
    /// Commit time in ms since the Unix epoch.
    pub commit_timestamp_ms: i64,
    /// Expiry time, if the client specified a retention time (G-54).
    pub expire_timestamp_ms: Option<i64>,
    /// The topic id, which distinguishes the topic from earlier topics with the same name.
    pub topic_id: Option<TopicId>,
    /// The stamp of the topic's latest rewind at the commit, or 0 (H-10).
    pub seen_rewind: i64,
    /// The time of the group's first commit, if this commit is known to be within a day of it (G-63).
    pub first_commit_ms: Option<i64>,
    /// Whether no client has committed this offset, which stands for the first remaining record of an
    /// added partition (G-65).
    pub is_start: bool,
}

impl CommittedOffset {
    /// Encodes the value as version 3, with tags if there is a topic id. As in Kafka, an explicit
    /// expiry needs version 1, which has no leader epoch.
    pub fn encode(&self) -> Result<Bytes, RecordError> {
        let mut writer = Writer::default();
        let version = match self.expire_timestamp_ms {
            Some(_) => 1,
            None => 3,
        };
        writer.i16(version);
        writer.i64(self.offset);
        if self.expire_timestamp_ms.is_none() {
            writer.i32(self.leader_epoch);
        }
        writer.string("metadata", &self.metadata)?;
        writer.i64(self.commit_timestamp_ms);
        if let Some(expire_timestamp_ms) = self.expire_timestamp_ms {
            writer.i64(expire_timestamp_ms);
        }
        if let Some(topic_id) = self.topic_id {
            writer.set_flexible(true);
            let stamp = self.seen_rewind.to_be_bytes();
            let first_commit = self.first_commit_ms.map(i64::to_be_bytes);
            let mut tags = vec![(TOPIC_ID_TAG, &topic_id.0.as_bytes()[..])];
            if self.seen_rewind != 0 {
                tags.push((REWIND_TAG, &stamp));
            }
            if let Some(time) = &first_commit {
                tags.push((FIRST_COMMIT_TAG, time));
            }
            if self.is_start {
                tags.push((START_TAG, &[]));
            }
            writer.tags(&tags);
        }
        Ok(writer.finish())
    }

    /// Reads versions 0 to 4.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = Reader::new(bytes);
        let version = reader.i16("value version")?;
        if !(0..=4).contains(&version) {
            return Err(RecordError::ValueVersion(version));
        }
        reader.set_flexible(version >= 4);
        let offset = reader.i64("offset")?;
        let leader_epoch = if version >= 3 {
            reader.i32("leader epoch")?
        } else {
            NO_PARTITION_LEADER_EPOCH
        };
        let metadata = reader.string("metadata")?;
        let commit_timestamp_ms = reader.i64("commit timestamp")?;
        let expires = if version == 1 {
            reader.i64("expire timestamp")?
        } else {
            NO_EXPIRY_MS
        };
        if matches!(version, 1 | 3) && !reader.is_at_end() {
            reader.set_flexible(true);
        }
        let mut topic_id = Uuid::nil();
        let mut seen_rewind = 0;
        let mut first_commit_ms = None;
        let mut is_start = false;
        reader.each_tag(|tag, field| {
            match tag {
                TOPIC_ID_TAG => topic_id = Uuid::from_bytes(field.array("topic id")?),
                REWIND_TAG => seen_rewind = field.i64("rewind stamp")?,
                FIRST_COMMIT_TAG => first_commit_ms = Some(field.i64("first commit")?),
                START_TAG => is_start = true,
                _ => {}
            }
            Ok(())
        })?;
        Ok(Self {
            offset,
            leader_epoch,
            metadata,
            commit_timestamp_ms,
            expire_timestamp_ms: (expires != NO_EXPIRY_MS).then_some(expires),
            topic_id: (!topic_id.is_nil()).then_some(TopicId(topic_id)),
            seen_rewind,
            first_commit_ms,
            is_start,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> CommittedOffset {
        CommittedOffset {
            offset: 0x0102_0304_0506_0708,
            leader_epoch: 9,
            metadata: "me".to_owned(),
            commit_timestamp_ms: 1_000,
            expire_timestamp_ms: None,
            topic_id: None,
            seen_rewind: 0,
            first_commit_ms: None,
            is_start: false,
        }
    }

    const OFFSET: &[u8] = b"\x01\x02\x03\x04\x05\x06\x07\x08";
    const COMMITTED_AT: &[u8] = b"\x00\x00\x00\x00\x00\x00\x03\xe8";
    const EXPIRES_AT: &[u8] = b"\x00\x00\x00\x00\x00\x00\x07\xd0";

    // Golden bytes of the written versions.
    #[test]
    fn version_3_matches_kafka_encoding() {
        let golden = [
            b"\x00\x03",
            OFFSET,
            b"\x00\x00\x00\x09",
            b"\x00\x02me",
            COMMITTED_AT,
        ]
        .concat();
        assert_eq!(sample().encode().unwrap().as_ref(), golden);
        assert_eq!(CommittedOffset::decode(&golden), Ok(sample()));
    }

    // G-54: an offset with an explicit expiry is written as version 1, which has no leader epoch.
    #[test]
    fn version_1_carries_the_expiry() {
        let golden = [b"\x00\x01", OFFSET, b"\x00\x02me", COMMITTED_AT, EXPIRES_AT].concat();
        let value = CommittedOffset {
            expire_timestamp_ms: Some(2_000),
            ..sample()
        };
        assert_eq!(value.encode().unwrap().as_ref(), golden);
        let read = CommittedOffset {
            leader_epoch: -1,
            ..value
        };
        assert_eq!(CommittedOffset::decode(&golden), Ok(read));
        // In version 1, -1 means no explicit expiry.
        let none = [b"\x00\x01", OFFSET, b"\x00\x02me", COMMITTED_AT, &[0xff; 8]].concat();
        assert_eq!(
            CommittedOffset::decode(&none).unwrap().expire_timestamp_ms,
            None
        );
    }

    // Versions 0, 2 and 4 are read.
    #[test]
    fn other_versions_are_read() {
        for version in [b"\x00\x00", b"\x00\x02"] {
            let bytes = [version, OFFSET, b"\x00\x02me", COMMITTED_AT].concat();
            let read = CommittedOffset {
                leader_epoch: -1,
                ..sample()
            };
            assert_eq!(CommittedOffset::decode(&bytes), Ok(read));
        }
        // Version 4 is flexible: it has a compact string, and the topic id as tag 0.
        let v4 = [
            b"\x00\x04",
            OFFSET,
            b"\x00\x00\x00\x09",
            b"\x03me",
            COMMITTED_AT,
        ]
        .concat();
        let tagged = [&v4[..], b"\x01\x00\x10", &[7; 16]].concat();
        let with_id = CommittedOffset {
            topic_id: Some(TopicId(Uuid::from_bytes([7; 16]))),
            ..sample()
        };
        assert_eq!(CommittedOffset::decode(&tagged), Ok(with_id.clone()));
        let stamped = [
            &v4[..],
            b"\x02\x00\x10",
            &[7; 16],
            b"\x90\x4e\x08",
            COMMITTED_AT,
        ]
        .concat();
        let with_stamp = CommittedOffset {
            seen_rewind: 1_000,
            ..with_id
        };
        assert_eq!(CommittedOffset::decode(&stamped), Ok(with_stamp));
        let untagged = [&v4[..], b"\x00"].concat();
        assert_eq!(CommittedOffset::decode(&untagged), Ok(sample()));
        assert_eq!(
            CommittedOffset::decode(b"\x00\x05"),
            Err(RecordError::ValueVersion(5))
        );
    }

    #[test]
    fn tags_follow_an_unchanged_value_of_version_3() {
        let plain = sample().encode().unwrap();
        let value = CommittedOffset {
            topic_id: Some(TopicId(Uuid::from_bytes([7; 16]))),
            seen_rewind: 1_000,
            ..sample()
        };
        let golden = [
            &plain[..],
            b"\x02\x00\x10",
            &[7; 16],
            b"\x90\x4e\x08",
            COMMITTED_AT,
        ]
        .concat();
        assert_eq!(value.encode().unwrap().as_ref(), golden);
        assert_eq!(CommittedOffset::decode(&golden), Ok(value));
        for len in plain.len() + 1..golden.len() {
            let truncated = CommittedOffset::decode(&golden[..len]);
            assert!(truncated.is_err(), "{len} bytes");
        }
    }

    // G-63, G-65
    #[test]
    fn the_first_commit_and_a_start_are_tags() {
        let plain = sample().encode().unwrap();
        let value = CommittedOffset {
            topic_id: Some(TopicId(Uuid::from_bytes([7; 16]))),
            first_commit_ms: Some(1_000),
            is_start: true,
            ..sample()
        };
        let golden = [
            &plain[..],
            b"\x03\x00\x10",
            &[7; 16],
            b"\x91\x4e\x08",
            COMMITTED_AT,
            b"\x92\x4e\x00",
        ]
        .concat();
        assert_eq!(value.encode().unwrap().as_ref(), golden);
        assert_eq!(CommittedOffset::decode(&golden), Ok(value));
    }

    // G-61: without the topic id, an undelete could not return the offset.
    #[test]
    fn a_value_with_an_expiry_keeps_its_topic_id() {
        let value = CommittedOffset {
            leader_epoch: -1,
            expire_timestamp_ms: Some(2_000),
            topic_id: Some(TopicId(Uuid::from_bytes([7; 16]))),
            ..sample()
        };
        let plain = [b"\x00\x01", OFFSET, b"\x00\x02me", COMMITTED_AT, EXPIRES_AT].concat();
        let golden = [&plain[..], b"\x01\x00\x10", &[7; 16]].concat();
        assert_eq!(value.encode().unwrap().as_ref(), golden);
        assert_eq!(CommittedOffset::decode(&golden), Ok(value));
    }

    #[test]
    fn every_truncation_is_an_error() {
        let bytes = sample().encode().unwrap();
        for len in 0..bytes.len() {
            assert!(
                CommittedOffset::decode(&bytes[..len]).is_err(),
                "{len} bytes"
            );
        }
    }
}
