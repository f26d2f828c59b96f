//! Finds the groups' members, and the committed offsets that are ahead of the rebuilt partitions.
//! This module does no I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytes::Bytes;
use strandline_coordinator::{MAX_DECOMPRESSED_BYTES, RecordError};
use strandline_group_coordinator::{CommittedOffset, GroupMetadata, RecordKey};
use strandline_records::{Batch, BatchError, EndTransactionMarker, records};
use strandline_types::{NO_PARTITION_LEADER_EPOCH, Offset, ProducerId};

/// The key versions of a member of a consumer group and of a share group: its subscription, its
/// target and its assignment.
const MEMBER_KEYS: [[u8; 2]; 6] = [[0, 5], [0, 7], [0, 8], [0, 10], [0, 13], [0, 14]];

/// A group, a topic and a partition index.
pub(super) type OffsetKey = (String, String, i32);
/// The position of a record in the log, and its value.
type Entry = (Offset, Option<CommittedOffset>);

/// The offsets and members in one partition of `__consumer_offsets`. It ignores all other kinds of records.
#[derive(Debug, Default)]
pub(super) struct Groups {
    committed: BTreeMap<OffsetKey, Entry>,
    pending: HashMap<ProducerId, Vec<(OffsetKey, Entry)>>,
    /// The classic groups that have members, by their record's key.
    classic: BTreeMap<Bytes, GroupMetadata>,
    member_keys: BTreeSet<Bytes>,
}

impl Groups {
    /// Replays the next batch (G-62).
    pub(super) fn replay(&mut self, batch: &Batch) -> Result<(), BatchError> {
        let header = batch.header();
        if header.attributes.is_control() {
            let pending = self.pending.remove(&header.producer_id).unwrap_or_default();
            if EndTransactionMarker::of_batch(batch)?.is_some_and(|marker| marker.committed) {
                pending
                    .into_iter()
                    .for_each(|(key, entry)| self.commit(key, entry));
            }
            return Ok(());
        }
        for record in records(batch, MAX_DECOMPRESSED_BYTES)? {
            let record = record?;
            let Some(key) = record.key else { continue };
            let Ok(RecordKey::Offset {
                group_id,
                topic,
                partition,
            }) = RecordKey::decode(&key)
            else {
                self.replay_members(key, record.value);
                continue;
            };
            // The coordinator skips an unreadable record too.
            let Ok(value) = record
                .value
                .map(|bytes| CommittedOffset::decode(&bytes))
                .transpose()
            else {
                continue;
            };
            let key = (group_id, topic, partition);
            let entry = (record.offset, value);
            match header.attributes.is_transactional() {
                true => self
                    .pending
                    .entry(header.producer_id)
                    .or_default()
                    .push((key, entry)),
                false => self.commit(key, entry),
            }
        }
        Ok(())
    }

    fn replay_members(&mut self, key: Bytes, value: Option<Bytes>) {
        if let Ok(RecordKey::Group { .. }) = RecordKey::decode(&key) {
            match value.map(|bytes| GroupMetadata::decode(&bytes)) {
                Some(Ok(group)) if !group.members.is_empty() => {
                    drop(self.classic.insert(key, group))
                }
                Some(Err(_)) => {}
                _ => drop(self.classic.remove(&key)),
            }
        } else if MEMBER_KEYS.iter().any(|version| key.starts_with(version)) {
            match value {
                Some(_) => self.member_keys.insert(key),
                None => self.member_keys.remove(&key),
            };
        }
    }

    /// Returns the records that remove all members. A member that has survived could otherwise
    /// commit its position in the lost records. Now it must join again and fetch its offsets.
    pub(super) fn without_members(
        &self,
        now_ms: i64,
    ) -> Result<Vec<(Bytes, Option<Bytes>)>, RecordError> {
        let tombstones = self.member_keys.iter().rev();
        let mut records: Vec<_> = tombstones.map(|key| (key.clone(), None)).collect();
        for (key, group) in &self.classic {
            let empty = GroupMetadata {
                protocol_type: group.protocol_type.clone(),
                generation: group.generation.saturating_add(1),
                protocol: None,
                leader: None,
                current_state_timestamp_ms: now_ms,
                members: Vec::new(),
            };
            records.push((key.clone(), Some(empty.encode()?)));
        }
        Ok(records)
    }

    fn commit(&mut self, key: OffsetKey, entry: Entry) {
        if self
            .committed
            .get(&key)
            .is_none_or(|known| known.0 < entry.0)
        {
            self.committed.insert(key, entry);
        }
    }

    /// Returns each offset that is after the end of its partition, with its replacement.
    pub(super) fn ahead(
        self,
        end_of: impl Fn(&str, i32) -> Option<Offset>,
    ) -> Vec<(OffsetKey, Offset, CommittedOffset)> {
        let lowered = |(key, (_, value)): (OffsetKey, Entry)| {
            let value = value?;
            let end = end_of(&key.1, key.2)?;
            let was = value.offset;
            let value = CommittedOffset {
                offset: end,
                leader_epoch: NO_PARTITION_LEADER_EPOCH,
                ..value
            };
            (was > end).then_some((key, was, value))
        };
        self.committed.into_iter().filter_map(lowered).collect()
    }
}

#[cfg(test)]
mod tests {
    use strandline_records::{BatchBuilder, Compression};
    use strandline_types::TimestampType;

    use super::*;

    #[test]
    fn only_the_current_members_are_removed_and_other_records_stay() {
        let records: [(&[u8], Option<&[u8]>); 10] = [
            (b"\0\x05\0\x01g\0\x01a", Some(b"subscription")),
            (b"\0\x08\0\x01g\0\x01a", Some(b"assignment")),
            (b"\0\x05\0\x01g\0\x01b", Some(b"subscription")),
            (b"\0\x05\0\x01g\0\x01b", None),
            (b"\0\x63unknown", Some(b"value")),
            (b"\0\x0a\0\x01s\0\x01a", Some(b"subscription")),
            (b"\0\x0d\0\x01s\0\x01a", Some(b"target")),
            (b"\0\x0e\0\x01s\0\x01a", Some(b"assignment")),
            (b"\0\x0b\0\x01s", Some(b"epoch")),
            (b"\0\x0f\0\x01s", Some(b"topics")),
        ];
        let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        for (key, value) in records {
            builder.append(0, Some(key), value, &[]).unwrap();
        }
        let mut groups = Groups::default();
        groups.replay(&builder.build().unwrap()).unwrap();
        let tombstones = [7, 6, 5, 1, 0].map(|at| (Bytes::from_static(records[at].0), None));
        assert_eq!(groups.without_members(0).unwrap(), tombstones);
    }
}
