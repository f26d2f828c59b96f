//! The `.snapshot` file: the recent batches of each producer at an offset (L-24, P-60).
//!
//! Kafka stores only the last batch, although a producer may retry any of its last five. Strandline
//! writes one entry for each of them, oldest first. The format is unchanged, and Kafka uses the last
//! entry of each producer.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use strandline_types::{Offset, ProducerId};

use crate::producer_state::{BatchMetadata, OpenTransactions, ProducerEntry, ProducerState};

const VERSION: i16 = 1;
const CRC_END: usize = 6;
const ENTRY_BYTES: usize = 46;

impl OpenTransactions {
    /// Returns the first offset of each open transaction in a producer snapshot, or `None` if it is corrupt.
    pub fn in_snapshot(snapshot: &[u8]) -> Option<Vec<(ProducerId, Offset)>> {
        let state = decode(snapshot)?;
        let all = state.entries().iter();
        let all = all.map(|(id, entry)| (*id, entry.current_txn_first_offset));
        Some(all.filter(|(_, first)| *first >= 0).collect())
    }
}

/// Encodes a snapshot, ordered by producer id.
pub(crate) fn encode(state: &ProducerState) -> Bytes {
    let mut ids: Vec<_> = state.entries().iter().collect();
    ids.sort_unstable_by_key(|(id, _)| **id);
    let count: usize = ids.iter().map(|(_, e)| e.batches().len().max(1)).sum();
    let mut out = BytesMut::with_capacity(CRC_END + 4 + count * ENTRY_BYTES);
    out.put_i16(VERSION);
    out.put_u32(0);
    out.put_i32(count as i32);
    for (id, e) in ids {
        let none = BatchMetadata {
            last_sequence: -1,
            offset_delta: 0,
            last_offset: e.last_data_offset(),
            timestamp: e.last_timestamp,
        };
        let (last, earlier) = e.batches().split_last().unwrap_or((&none, &[]));
        let last = BatchMetadata {
            timestamp: e.last_timestamp,
            ..*last
        };
        for batch in earlier.iter().chain([&last]) {
            out.put_i64(*id);
            out.put_i16(e.epoch);
            out.put_i32(batch.last_sequence);
            out.put_i64(batch.last_offset);
            out.put_i32(batch.offset_delta);
            out.put_i64(batch.timestamp);
            out.put_i32(e.coordinator_epoch);
            out.put_i64(e.current_txn_first_offset);
        }
    }
    finish(out)
}

fn finish(mut out: BytesMut) -> Bytes {
    let crc = crc32c::crc32c(out.get(CRC_END..).unwrap_or(&[]));
    if let Some(field) = out.get_mut(2..CRC_END) {
        field.copy_from_slice(&crc.to_be_bytes());
    }
    out.freeze()
}

/// Decodes a snapshot. Returns `None` if it is malformed or corrupt.
pub(crate) fn decode(snapshot: &[u8]) -> Option<ProducerState> {
    let mut bytes = checked_entries(snapshot)?;
    let mut state = ProducerState::default();
    while bytes.has_remaining() {
        let id = bytes.get_i64();
        let epoch = bytes.get_i16();
        let last_sequence = bytes.get_i32();
        let last_offset = bytes.get_i64();
        let offset_delta = bytes.get_i32();
        let timestamp = bytes.get_i64();
        let coordinator_epoch = bytes.get_i32();
        let txn_first = bytes.get_i64();
        let last = BatchMetadata {
            last_sequence,
            offset_delta,
            last_offset,
            timestamp,
        };
        let earlier = state.entries().get(&id).map_or(&[][..], |e| e.batches());
        let entry = ProducerEntry::restored(epoch, coordinator_epoch, txn_first, earlier, last);
        state.insert(id, entry);
    }
    Some(state)
}

fn checked_entries(mut bytes: &[u8]) -> Option<&[u8]> {
    let computed = crc32c::crc32c(bytes.get(CRC_END..)?);
    if bytes.try_get_i16().ok()? != VERSION || bytes.try_get_u32().ok()? != computed {
        return None;
    }
    let count = usize::try_from(bytes.try_get_i32().ok()?).ok()?;
    (bytes.remaining() == count.checked_mul(ENTRY_BYTES)?).then_some(bytes)
}

/// The entries of one producer in a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SnapshotProducer<'a>(&'a [[u8; ENTRY_BYTES]]);

impl<'a> SnapshotProducer<'a> {
    /// Divides a snapshot by producer. Returns `None` if it is corrupt.
    pub fn split(snapshot: &'a [u8]) -> Option<Vec<Self>> {
        let (entries, _) = checked_entries(snapshot)?.as_chunks();
        Some(
            entries
                .chunk_by(|a, b| a[..8] == b[..8])
                .map(Self)
                .collect(),
        )
    }

    /// Returns a snapshot of these producers.
    pub fn join(producers: &[Self]) -> Bytes {
        let count: usize = producers.iter().map(|producer| producer.0.len()).sum();
        let mut out = BytesMut::with_capacity(CRC_END + 4 + count * ENTRY_BYTES);
        out.put_i16(VERSION);
        out.put_u32(0);
        out.put_i32(count as i32);
        producers
            .iter()
            .for_each(|producer| out.put_slice(producer.0.as_flattened()));
        finish(out)
    }

    /// Returns the producer's id.
    pub fn id(self) -> ProducerId {
        self.number_at(0)
    }

    /// Returns the last offset of its newest data batch, or -1.
    pub fn last_offset(self) -> Offset {
        self.number_at(14)
    }

    /// Returns `true` if it has an open transaction.
    pub fn is_open(self) -> bool {
        self.number_at(38) >= 0
    }

    /// Returns the size of its entries.
    pub fn size_in_bytes(self) -> usize {
        self.0.len() * ENTRY_BYTES
    }

    fn number_at(self, position: usize) -> i64 {
        let field = self
            .0
            .last()
            .and_then(|entry| entry.get(position..)?.first_chunk());
        field.copied().map_or(-1, i64::from_be_bytes)
    }
}

/// Returns the first offset of the transactions that are open in a snapshot, if it is valid and has any.
pub fn first_open_offset(snapshot: &[u8]) -> Option<Offset> {
    let open = OpenTransactions::in_snapshot(snapshot)?;
    open.into_iter().map(|(_, first)| first).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::batches::{BatchSpec, marker_batch};

    // L-42, T-22: coordinators write batches without a sequence. Kafka stores them the same way.
    #[test]
    fn batch_without_a_sequence_keeps_only_its_offset() {
        let mut state = ProducerState::default();
        let batch = |sequence, base| {
            let spec = BatchSpec {
                producer: Some((7, 2, sequence)),
                count: 3,
                ..BatchSpec::default()
            };
            let mut batch = spec.build();
            batch.set_offset_and_epoch(base, 0);
            batch.header()
        };
        state.apply_data(&batch(-1, 40));
        let mut again = decode(&encode(&state)).unwrap();
        let seven = again.entries()[&7];
        assert_eq!(seven, state.entries()[&7]);
        assert_eq!((seven.last_data_offset(), seven.last_sequence()), (42, -1));
        assert_eq!(seven.batches().len(), 0);
        // A batch with a sequence takes precedence over later batches without one.
        again.apply_data(&batch(0, 43));
        again.apply_data(&batch(-1, 46));
        let seven = decode(&encode(&again)).unwrap().entries()[&7];
        assert_eq!((seven.last_data_offset(), seven.last_sequence()), (45, 2));
    }

    #[test]
    fn snapshot_round_trips_and_detects_corruption() {
        let mut state = ProducerState::default();
        for i in 0..3 {
            let mut batch = BatchSpec {
                producer: Some((7, 2, i * 4)),
                count: 4,
                transactional: true,
                ..BatchSpec::default()
            }
            .build();
            batch.set_offset_and_epoch(i64::from(i) * 4, 0);
            state.apply_data(&batch.header());
        }
        let marker = marker_batch(8, 1, false, 5);
        state.apply_marker(
            &marker.header(),
            strandline_records::EndTransactionMarker::of_batch(&marker)
                .unwrap()
                .unwrap(),
        );
        let bytes = encode(&state);
        assert_eq!(bytes.len(), 10 + 4 * 46);
        assert_eq!(&bytes[..2], &[0, 1]);
        let mut again = decode(&bytes).unwrap();
        let seven = again.entries()[&7];
        assert_eq!(seven.batches(), state.entries()[&7].batches());
        assert_eq!(
            (seven.last_sequence(), seven.current_txn_first_offset),
            (11, 0)
        );
        assert_eq!(again.entries()[&8].coordinator_epoch, 5);
        assert_eq!(again.entries()[&8].batches().len(), 0);
        assert_eq!(again.last_stable_offset(100), 0);
        for at in 0..bytes.len() {
            let mut bad = bytes.to_vec();
            bad[at] ^= 0x10;
            assert!(decode(&bad).is_none(), "byte {at}");
            assert!(decode(&bytes[..at]).is_none());
        }
    }
}
