//! Encodes the producer state of a resume point. Unlike a `.snapshot` file, it keeps all that a replay
//! of the segment finds.

use bytes::{Buf, BufMut};
use strandline_types::Offset;

use super::{BatchMetadata, ProducerEntry, ProducerState, WINDOW};

const MAX_PRODUCER_BYTES: usize = 39 + WINDOW * 24;

impl ProducerState {
    /// Copies the state that a replay of the segment at `base` also has.
    pub(crate) fn copy_for_segment(&self, base: Offset) -> Self {
        let mut unreplicated = self.unreplicated.clone();
        unreplicated.retain(|_, marker| *marker >= base);
        Self {
            entries: self.entries.clone(),
            open: self.open.clone(),
            unreplicated,
            ..Self::default()
        }
    }

    /// Returns an upper bound for the size of the encoding, without visiting the producers.
    pub(crate) fn max_exact_bytes(&self) -> usize {
        8 + self.entries.len() * MAX_PRODUCER_BYTES + self.unreplicated.len() * 16
    }

    pub(crate) fn put_exact(&self, out: &mut Vec<u8>) {
        let mut producers: Vec<_> = self.entries.iter().collect();
        producers.sort_unstable_by_key(|(id, _)| **id);
        out.put_u32(producers.len() as u32);
        for (id, entry) in producers {
            out.put_i64(*id);
            put_entry(entry, out);
        }
        out.put_u32(self.unreplicated.len() as u32);
        for (first_offset, marker) in &self.unreplicated {
            out.put_i64(*first_offset);
            out.put_i64(*marker);
        }
    }

    pub(crate) fn take_exact(bytes: &mut &[u8]) -> Option<Self> {
        let mut state = Self::default();
        for _ in 0..bytes.try_get_u32().ok()? {
            let id = bytes.try_get_i64().ok()?;
            state.insert(id, take_entry(bytes)?);
        }
        for _ in 0..bytes.try_get_u32().ok()? {
            let first_offset = bytes.try_get_i64().ok()?;
            let marker = bytes.try_get_i64().ok()?;
            state.unreplicated.insert(first_offset, marker);
        }
        Some(state)
    }
}

fn put_entry(entry: &ProducerEntry, out: &mut Vec<u8>) {
    out.put_i16(entry.epoch);
    out.put_i32(entry.coordinator_epoch);
    out.put_i64(entry.last_timestamp);
    out.put_i64(entry.current_txn_first_offset);
    out.put_i64(entry.last_unsequenced_offset);
    out.put_u8(entry.count);
    for batch in entry.batches() {
        out.put_i32(batch.last_sequence);
        out.put_i32(batch.offset_delta);
        out.put_i64(batch.last_offset);
        out.put_i64(batch.timestamp);
    }
}

fn take_entry(bytes: &mut &[u8]) -> Option<ProducerEntry> {
    let mut entry = ProducerEntry::new(bytes.try_get_i16().ok()?);
    entry.coordinator_epoch = bytes.try_get_i32().ok()?;
    entry.last_timestamp = bytes.try_get_i64().ok()?;
    entry.current_txn_first_offset = bytes.try_get_i64().ok()?;
    entry.last_unsequenced_offset = bytes.try_get_i64().ok()?;
    for _ in 0..bytes.try_get_u8().ok()? {
        entry.push(BatchMetadata {
            last_sequence: bytes.try_get_i32().ok()?,
            offset_delta: bytes.try_get_i32().ok()?,
            last_offset: bytes.try_get_i64().ok()?,
            timestamp: bytes.try_get_i64().ok()?,
        });
    }
    Some(entry)
}
