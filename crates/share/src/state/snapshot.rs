//! The records of `__share_group_state`: Kafka's ShareSnapshot, with two more tagged fields. See
//! `docs/formats/share-state.md`.

use bytes::Bytes;
use strandline_coordinator::{Reader, RecordError, Writer};
use strandline_types::{LeaderEpoch, TopicId};
use uuid::Uuid;

use crate::progress::{Mark, Progress};
use crate::state::messages::{Lease, ShareKey, StateSummary};

const SNAPSHOT_KEY: i16 = 0;
const COMPLETE_COUNT_TAG: u32 = 0;
/// The ticket and the log epoch of the last save.
const SAVE_TAG: u32 = 21_390;
/// The start and the end of each skipped range.
const SKIPPED_TAG: u32 = 21_391;

/// The whole stored state of a share partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Snapshot {
    pub(super) lease: Lease,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) ticket: u64,
    pub(super) log_epoch: LeaderEpoch,
    pub(super) progress: Option<Progress>,
}

impl Snapshot {
    pub(super) fn summary(&self) -> StateSummary {
        StateSummary {
            start_offset: self.progress.as_ref().map(|progress| progress.start_offset),
            leader_epoch: self.leader_epoch,
            complete_count: self.progress.as_ref().map_or(0, Progress::complete_count),
            loaded: None,
        }
    }

    pub(super) fn encode(&self, now_ms: i64) -> Result<Bytes, RecordError> {
        let mut out = Writer::default();
        let summary = self.summary();
        out.i16(0);
        out.set_flexible(true);
        out.i32(0); // the snapshot epoch, which only Kafka's update records need
        out.i32(self.lease.state_epoch);
        out.i32(self.leader_epoch);
        out.i64(summary.start_offset.unwrap_or(-1));
        out.i64(self.lease.created_ms);
        out.i64(now_ms);
        let marks = self
            .progress
            .as_ref()
            .map_or(&[][..], |progress| &progress.marks);
        out.array_len("state batches", marks.len())?;
        for (range, mark) in marks {
            let (state, count) = match *mark {
                Mark::Available(count) => (0, count),
                Mark::Acknowledged => (2, 1),
                Mark::Archiving(count) => (3, count),
                Mark::Archived => (4, 1),
            };
            out.i64(range.start);
            out.i64(range.end - 1);
            out.i8(state);
            out.i16(count);
            out.tags(&[]);
        }
        let complete = i32::try_from(summary.complete_count).unwrap_or(i32::MAX);
        let save = [
            &self.ticket.to_be_bytes()[..],
            &self.log_epoch.to_be_bytes(),
        ]
        .concat();
        let skipped = self.progress.iter().flat_map(|progress| &progress.skipped);
        let skipped: Vec<_> = skipped
            .flat_map(|range| [range.start, range.end])
            .flat_map(i64::to_be_bytes)
            .collect();
        let tags = [
            (COMPLETE_COUNT_TAG, &complete.to_be_bytes()[..]),
            (SAVE_TAG, &save),
            (SKIPPED_TAG, &skipped),
        ];
        out.tags(&tags[..2 + usize::from(!skipped.is_empty())]);
        Ok(out.finish())
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut value = Reader::new(bytes);
        match value.i16("version")? {
            0 => value.set_flexible(true),
            other => return Err(RecordError::ValueVersion(other)),
        }
        value.i32("snapshot epoch")?;
        let state_epoch = value.i32("state epoch")?;
        let leader_epoch = value.i32("leader epoch")?;
        let mut progress = Progress::at(value.i64("start offset")?);
        let lease = Lease {
            created_ms: value.i64("create timestamp")?,
            state_epoch,
        };
        value.i64("write timestamp")?;
        for _ in 0..value.array_len("state batches")? {
            let range = value.i64("first offset")?..value.i64("last offset")?.saturating_add(1);
            let mark = match (value.i8("delivery state")?, value.i16("delivery count")?) {
                (0, count @ 0..) => Mark::Available(count),
                (2, _) => Mark::Acknowledged,
                (3, count @ 0..) => Mark::Archiving(count),
                (4, _) => Mark::Archived,
                _ => return Err(RecordError::Value("delivery state")),
            };
            progress.marks.push((range, mark));
            value.tags()?;
        }
        let mut ticket = 0;
        let mut log_epoch = -1;
        value.each_tag(|tag, field| {
            if tag == SAVE_TAG {
                ticket = u64::from_be_bytes(field.array("ticket")?);
                log_epoch = field.i32("log epoch")?;
            } else if tag == SKIPPED_TAG {
                while let Ok(start) = field.i64("skipped start") {
                    progress.skipped.push(start..field.i64("skipped end")?);
                }
            }
            Ok(())
        })?;
        let progress = Some(progress).filter(|progress| progress.start_offset != -1);
        if progress
            .as_ref()
            .is_some_and(|progress| !progress.is_valid())
        {
            return Err(RecordError::Value("state batches"));
        }
        Ok(Self {
            lease,
            leader_epoch,
            ticket,
            log_epoch,
            progress,
        })
    }
}

pub(super) fn encode_key(key: &ShareKey) -> Result<Bytes, RecordError> {
    let mut out = Writer::default();
    out.i16(SNAPSHOT_KEY);
    out.string("group id", &key.group_id)?;
    out.array(key.topic_id.0.as_bytes());
    out.i32(key.partition);
    Ok(out.finish())
}

pub(super) fn decode_key(bytes: &[u8]) -> Result<ShareKey, RecordError> {
    let mut key = Reader::new(bytes);
    if key.i16("record type")? != SNAPSHOT_KEY {
        return Err(RecordError::Value("record type"));
    }
    Ok(ShareKey {
        group_id: key.string("group id")?.into(),
        topic_id: TopicId(Uuid::from_bytes(key.array("topic id")?)),
        partition: key.i32("partition")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    // A sample of what release 0.4.0 stores. Later releases must read it.
    const KEY: &str = "0000 0001 67 00000000000000000000000000000009 00000002";
    const VALUE: &str =
        "0000 00000000 00000003 00000005 000000000000000a 0000000000000064 00000000000000c8 05
        000000000000000a 000000000000000b 00 0002 00  000000000000000c 000000000000000e 02 0001 00
        0000000000000010 0000000000000010 03 0005 00  0000000000000011 0000000000000011 04 0001 00
        02 00 04 00000004 8ea701 0c 0000000000000007 00000006";

    fn bytes(hex: &str) -> Vec<u8> {
        let hex: String = hex.split_whitespace().collect();
        let pairs = (0..hex.len()).step_by(2);
        pairs
            .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
            .collect()
    }

    #[test]
    fn the_stored_sample_is_read_and_written() {
        let key = ShareKey {
            group_id: "g".into(),
            topic_id: TopicId(Uuid::from_u128(9)),
            partition: 2,
        };
        assert_eq!(encode_key(&key).unwrap(), bytes(KEY));
        assert_eq!(decode_key(&bytes(KEY)), Ok(key));
        let marks = vec![
            (10..12, Mark::Available(2)),
            (12..15, Mark::Acknowledged),
            (16..17, Mark::Archiving(5)),
            (17..18, Mark::Archived),
        ];
        let snapshot = Snapshot {
            lease: Lease {
                created_ms: 100,
                state_epoch: 3,
            },
            leader_epoch: 5,
            ticket: 7,
            log_epoch: 6,
            progress: Some(Progress {
                skipped: Vec::new(),
                start_offset: 10,
                marks,
            }),
        };
        assert_eq!(snapshot.encode(200).unwrap(), bytes(VALUE));
        assert_eq!(Snapshot::decode(&bytes(VALUE)), Ok(snapshot));
    }

    #[test]
    fn truncated_and_overlapping_values_are_rejected() {
        let whole = bytes(VALUE);
        assert!((0..whole.len()).all(|length| Snapshot::decode(&whole[..length]).is_err()));
        let overlapping = bytes(&VALUE.replace("000b 00", "000c 00"));
        assert_eq!(
            Snapshot::decode(&overlapping),
            Err(RecordError::Value("state batches"))
        );
    }
}
