//! Copies of a log's producer state at recent offsets.
//!
//! An upload needs the state at the end of its range. It replays the batches after the nearest copy,
//! instead of the whole segment. The copies are dense near the end of the log, and sparse before it.

use std::sync::Arc;

use strandline_types::{Offset, ProducerId};

use crate::producer_state::{ProducerEntry, ProducerState};

/// The least distance between two copies.
const MIN_INTERVAL_BYTES: usize = 256 << 10;
/// The distance is also at least this multiple of a copy's size, which limits the cost of copying.
const INTERVAL_FACTOR: usize = 8;
/// The copies of one log may take this much memory. There are always [`MIN_COPIES`].
const MAX_BYTES: usize = 256 << 10;
const MIN_COPIES: usize = 2;
const MAX_COPIES: usize = 32;

type Producer = (ProducerId, ProducerEntry);

/// The producers before the batch at `offset`.
#[derive(Debug, Clone)]
pub(crate) struct StateCopy {
    pub(crate) offset: Offset,
    producers: Arc<[Producer]>,
}

impl StateCopy {
    pub(crate) fn of(state: &ProducerState, offset: Offset) -> Self {
        let producers = state.entries().iter().map(|(id, entry)| (*id, *entry));
        Self {
            offset,
            producers: producers.collect(),
        }
    }

    pub(crate) fn to_state(&self) -> ProducerState {
        let mut state = ProducerState::default();
        for (id, entry) in self.producers.iter() {
            state.insert(*id, *entry);
        }
        state
    }
}

/// The copies of one log, oldest first.
#[derive(Debug, Default)]
pub(crate) struct ProducerHistory {
    copies: Vec<StateCopy>,
    /// The bytes that were appended since the last copy.
    appended_bytes: usize,
}

impl ProducerHistory {
    /// Counts an append of `bytes`. `state` includes it, and the log now ends at `end`.
    #[inline]
    pub(crate) fn appended(&mut self, bytes: usize, state: &ProducerState, end: Offset) {
        self.appended_bytes += bytes;
        if self.appended_bytes >= MIN_INTERVAL_BYTES {
            self.copy_if_due(state, end);
        }
    }

    /// Returns the last copy at or before `offset`, and drops the earlier ones.
    pub(crate) fn take_nearest(&mut self, offset: Offset) -> Option<StateCopy> {
        let count = self.copies.partition_point(|copy| copy.offset <= offset);
        self.copies.drain(..count.checked_sub(1)?);
        self.copies.first().cloned()
    }

    /// Drops the older half of the copies, and those that mostly have expired producers. The log
    /// of a follower or of a quiet partition thus keeps one copy at most.
    pub(crate) fn shrink(&mut self, state: &ProducerState) {
        self.copies.drain(..self.copies.len() / 2);
        let max_producers = 2 * state.entries().len();
        self.copies
            .retain(|copy| copy.producers.len() <= max_producers);
        self.copies.shrink_to_fit();
    }

    #[cold]
    fn copy_if_due(&mut self, state: &ProducerState, end: Offset) {
        let copy_bytes = state.entries().len() * size_of::<Producer>();
        if self.appended_bytes < copy_bytes * INTERVAL_FACTOR {
            return;
        }
        self.appended_bytes = 0;
        let max_copies = (MAX_BYTES / copy_bytes.max(1)).clamp(MIN_COPIES, MAX_COPIES);
        while self.copies.len() >= max_copies {
            self.copies.remove(self.least_useful(end));
        }
        self.copies.push(StateCopy::of(state, end));
    }

    /// Returns the copy that leaves the smallest gap, relative to the gap's distance from `end`.
    fn least_useful(&self, end: Offset) -> usize {
        let age = |at: usize| self.copies.get(at).map_or(0, |copy| end - copy.offset) as f64;
        let gap = |at: usize| at.checked_sub(1).map_or(2.0 * age(0), age) / age(at + 1);
        let least = (0..self.copies.len()).min_by(|a, b| gap(*a).total_cmp(&gap(*b)));
        least.unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the history of a log with one offset per interval.
    fn history(end: Offset) -> ProducerHistory {
        let mut history = ProducerHistory::default();
        for offset in 1..=end {
            history.appended(MIN_INTERVAL_BYTES, &ProducerState::default(), offset);
        }
        history
    }

    #[test]
    fn few_copies_keep_every_offset_near_one() {
        let end = 1000;
        let mut history = history(end);
        assert_eq!(history.copies.len(), MAX_COPIES);
        for offset in 1..=end {
            let replayed = offset - history.take_nearest(offset).unwrap().offset;
            assert!(replayed <= (end - offset) / 2, "{replayed} at {offset}");
        }
        assert_eq!(history.copies.len(), 1);
    }

    #[test]
    fn quiet_log_keeps_only_its_newest_copy() {
        let mut history = history(100);
        for _ in 0..10 {
            history.shrink(&ProducerState::default());
        }
        let offsets: Vec<_> = history.copies.iter().map(|copy| copy.offset).collect();
        assert_eq!(offsets, [100]);
    }
}
