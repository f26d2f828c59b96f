//! Finds the committed offsets that are ahead of the rebuilt partitions. This module does no I/O.

use std::collections::{BTreeMap, HashMap};

use strandline_group_coordinator::{CommittedOffset, RecordKey};
use strandline_records::{Batch, BatchError, EndTransactionMarker, records};
use strandline_types::{NO_PARTITION_LEADER_EPOCH, Offset, ProducerId};

pub(super) const MAX_DECOMPRESSED_BYTES: usize = 64 << 20;

/// A group, a topic and a partition index.
pub(super) type OffsetKey = (String, String, i32);
/// The position of a record in the log, and its value.
type Entry = (Offset, Option<CommittedOffset>);

/// The offsets of one partition of `__consumer_offsets`. It ignores all other kinds of records.
#[derive(Debug, Default)]
pub(super) struct GroupOffsets {
    committed: BTreeMap<OffsetKey, Entry>,
    pending: HashMap<ProducerId, Vec<(OffsetKey, Entry)>>,
}

impl GroupOffsets {
    /// Replays the next batch (G-62).
    pub(super) fn replay(&mut self, batch: &Batch) -> Result<(), BatchError> {
        let header = batch.header();
        if header.attributes.is_control() {
            let pending = self.pending.remove(&header.producer_id).unwrap_or_default();
            if EndTransactionMarker::of_batch(batch)?.is_some_and(|it| it.committed) {
                pending
                    .into_iter()
                    .for_each(|(key, entry)| self.commit(key, entry));
            }
            return Ok(());
        }
        for record in records(batch, MAX_DECOMPRESSED_BYTES)? {
            let record = record?;
            let Some(Ok(RecordKey::Offset {
                group_id,
                topic,
                partition,
            })) = record.key.map(|it| RecordKey::decode(&it))
            else {
                continue;
            };
            // The coordinator skips an unreadable record too.
            let Ok(value) = record
                .value
                .map(|it| CommittedOffset::decode(&it))
                .transpose()
            else {
                continue;
            };
            let (key, entry) = ((group_id, topic, partition), (record.offset, value));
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
            let (value, end) = (value?, end_of(&key.1, key.2)?);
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
