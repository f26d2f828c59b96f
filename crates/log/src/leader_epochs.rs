//! The leader epoch cache and its file, `leader-epoch-checkpoint` (O-21, R-9, L-23).

use std::fmt::Write;
use std::path::Path;

use strandline_types::{LeaderEpoch, Offset};

use crate::error::LogError;
use crate::sys;

pub(crate) const FILE_NAME: &str = "leader-epoch-checkpoint";

/// A leader epoch and its start offset. The epoch may have no records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct EpochStart {
    /// The leader epoch.
    pub epoch: LeaderEpoch,
    /// First offset of the epoch (inclusive).
    pub start_offset: Offset,
}

/// The result of looking up the end offset of an epoch (O-21).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochEnd {
    /// Largest known epoch at or below the requested epoch, or -1 if unknown.
    pub epoch: LeaderEpoch,
    /// End offset of that epoch (exclusive), or -1 if unknown.
    pub end_offset: Offset,
}

/// Epochs in ascending order; start offsets ascend too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LeaderEpochs {
    entries: Vec<EpochStart>,
}

impl LeaderEpochs {
    /// Returns all entries, oldest first.
    pub fn entries(&self) -> &[EpochStart] {
        &self.entries
    }

    /// Returns the newest epoch.
    pub fn latest(&self) -> Option<LeaderEpoch> {
        self.entries.last().map(|e| e.epoch)
    }

    /// Records that `epoch` starts at `start`, replacing a preceding epoch without records. Returns
    /// true if the epoch is new.
    pub(crate) fn assign(&mut self, epoch: LeaderEpoch, start: Offset) -> bool {
        if epoch < 0 || self.latest().is_some_and(|latest| latest >= epoch) {
            return false;
        }
        while self.entries.last().is_some_and(|e| e.start_offset >= start) {
            self.entries.pop();
        }
        self.entries.push(EpochStart {
            epoch,
            start_offset: start,
        });
        true
    }

    /// Prepends the entries of `older` that precede this cache. Returns true if anything changed.
    ///
    /// The start offset of the first epoch may also decrease. If the cache was rebuilt from local
    /// batches, that epoch may have started before the first local batch (O-22).
    pub(crate) fn complete_with(&mut self, older: &Self) -> bool {
        let mut is_changed = false;
        if let Some(first) = self.entries.first_mut() {
            let same = older.entries.iter().find(|e| e.epoch == first.epoch);
            if let Some(began) = same.filter(|e| e.start_offset < first.start_offset) {
                first.start_offset = began.start_offset;
                is_changed = true;
            }
        }
        let first = self.entries.first().copied();
        let is_before = |entry: &&EpochStart| {
            first.is_none_or(|f| entry.epoch < f.epoch && entry.start_offset < f.start_offset)
        };
        let missing: Vec<_> = older.entries.iter().filter(is_before).copied().collect();
        is_changed |= !missing.is_empty();
        self.entries.splice(0..0, missing);
        is_changed
    }

    /// Creates a cache from epochs and their start offsets, oldest first. Skips epochs that do not
    /// increase.
    pub fn new(starts: impl IntoIterator<Item = (LeaderEpoch, Offset)>) -> Self {
        let mut epochs = Self::default();
        for (epoch, start_offset) in starts {
            epochs.assign(epoch, start_offset);
        }
        epochs
    }

    /// Returns the newest epoch with a record below `end`.
    pub fn latest_before(&self, end: Offset) -> Option<LeaderEpoch> {
        let before = self.entries.iter().rfind(|e| e.start_offset < end);
        before.map(|e| e.epoch)
    }

    /// Returns the epoch that offset `offset` was written in.
    pub fn epoch_for_offset(&self, offset: Offset) -> Option<LeaderEpoch> {
        let after = self.entries.partition_point(|e| e.start_offset <= offset);
        self.entries.get(after.checked_sub(1)?).map(|e| e.epoch)
    }

    /// Returns `true` if an epoch other than 0 begins at `offset`. Another replica may have records
    /// of an earlier epoch, even if this log has none.
    ///
    /// Compaction keeps a batch there, because a follower learns the epochs from the batches. With
    /// a later end of the epoch, it would let other replicas keep diverging records (L-42).
    pub(crate) fn changes_at(&self, offset: Offset) -> bool {
        let found = self
            .entries
            .binary_search_by_key(&offset, |e| e.start_offset);
        found.is_ok_and(|at| self.entries.get(at).is_some_and(|e| e.epoch > 0))
    }

    /// Returns the end offset of `epoch` (O-21).
    pub fn end_offset_for(&self, epoch: LeaderEpoch, log_end: Offset) -> EpochEnd {
        const UNKNOWN: EpochEnd = EpochEnd {
            epoch: -1,
            end_offset: -1,
        };
        let Some(first) = self.entries.first() else {
            return UNKNOWN;
        };
        let Some(last) = self.entries.last() else {
            return UNKNOWN;
        };
        if epoch < 0 || epoch > last.epoch {
            return UNKNOWN;
        }
        if epoch == last.epoch {
            return EpochEnd {
                epoch,
                end_offset: log_end,
            };
        }
        if epoch < first.epoch {
            return EpochEnd {
                epoch,
                end_offset: first.start_offset,
            };
        }
        let next = self.entries.partition_point(|e| e.epoch <= epoch);
        match (
            self.entries.get(next.saturating_sub(1)),
            self.entries.get(next),
        ) {
            (Some(floor), Some(next)) => EpochEnd {
                epoch: floor.epoch,
                end_offset: next.start_offset,
            },
            _ => UNKNOWN,
        }
    }

    /// Removes epochs that start at or after `end` (L-23). Returns true if anything changed.
    pub(crate) fn truncate_from_end(&mut self, end: Offset) -> bool {
        let before = self.entries.len();
        self.entries.retain(|e| e.start_offset < end);
        before != self.entries.len()
    }

    /// Removes epochs that ended at or before `start`. The epoch that contains `start` then begins
    /// at that offset. Returns true if anything changed.
    pub(crate) fn truncate_from_start(&mut self, start: Offset) -> bool {
        let after = self.entries.partition_point(|e| e.start_offset <= start);
        let Some(holder) = after.checked_sub(1) else {
            return false;
        };
        let changed = holder > 0 || self.entries.first().is_some_and(|e| e.start_offset < start);
        self.entries.drain(..holder);
        if let Some(first) = self.entries.first_mut() {
            first.start_offset = start;
        }
        changed
    }

    /// Returns the entries that cover `[from, end)`. The first entry starts at `from` (S-4).
    pub fn between(&self, from: Offset, end: Offset) -> Self {
        let mut part = self.clone();
        part.truncate_from_end(end);
        part.truncate_from_start(from);
        part
    }

    /// Encodes the checkpoint: version, count, then `epoch start` lines.
    pub fn encode(&self) -> String {
        let mut text = String::new();
        let _ = write!(text, "0\n{}\n", self.entries.len());
        for e in &self.entries {
            let _ = writeln!(text, "{} {}", e.epoch, e.start_offset);
        }
        text
    }

    /// Parses a checkpoint. Returns `None` if it is malformed.
    pub fn decode(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        if lines.next()?.trim() != "0" {
            return None;
        }
        let count: usize = lines.next()?.trim().parse().ok()?;
        let mut entries: Vec<EpochStart> = Vec::new();
        for line in lines.filter(|l| !l.trim().is_empty()) {
            let (epoch, start) = line.split_once(' ')?;
            let entry = EpochStart {
                epoch: epoch.parse().ok()?,
                start_offset: start.trim().parse().ok()?,
            };
            let grows = entries
                .last()
                .is_none_or(|l| l.epoch < entry.epoch && l.start_offset < entry.start_offset);
            if !grows || entry.epoch < 0 || entry.start_offset < 0 {
                return None;
            }
            entries.push(entry);
        }
        (entries.len() == count).then_some(Self { entries })
    }

    /// Reads the checkpoint in a partition directory. Returns `Ok(None)` if it is missing or
    /// malformed. The caller must then rebuild it from the batches.
    pub(crate) fn read(folder: &Path) -> Result<Option<Self>, LogError> {
        let bytes = sys::read_if_exists(&folder.join(FILE_NAME))?;
        let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
        // A power loss may have truncated the file in the middle of a number.
        let whole = text.filter(|text| text.ends_with('\n'));
        Ok(whole.as_deref().and_then(Self::decode))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    // S-13, O-22, O-23: tiered epochs are restored from the bucket. An epoch that spans both tiers
    // gets its real start offset back.
    #[test]
    fn older_epochs_are_prepended() {
        let of = |text: &str| LeaderEpochs::decode(text).unwrap();
        let mut known = of("0\n2\n5 700\n6 900\n");
        let older = of("0\n4\n0 0\n3 500\n5 650\n6 900\n");
        assert!(known.complete_with(&older));
        assert_eq!(known, of("0\n4\n0 0\n3 500\n5 650\n6 900\n"));
        assert_eq!(known.end_offset_for(3, 1000).end_offset, 650);
        assert!(!known.complete_with(&older));
        let mut spanning = of("0\n1\n3 700\n");
        assert!(spanning.complete_with(&of("0\n1\n3 500\n")));
        assert_eq!(spanning, of("0\n1\n3 500\n"));
        assert!(!spanning.complete_with(&of("0\n1\n3 600\n")));
        let mut none = LeaderEpochs::default();
        assert!(none.complete_with(&older));
        assert_eq!(none, older);
    }

    fn epochs() -> LeaderEpochs {
        let mut epochs = LeaderEpochs::default();
        for (epoch, start) in [(2, 0), (4, 10), (7, 25)] {
            assert!(epochs.assign(epoch, start));
        }
        epochs
    }

    // O-21
    #[test]
    fn end_offset_lookup_handles_known_and_unknown_epochs() {
        let end = |e| {
            let end = epochs().end_offset_for(e, 40);
            (end.epoch, end.end_offset)
        };
        assert_eq!(end(-1), (-1, -1));
        assert_eq!(end(7), (7, 40));
        assert_eq!(end(8), (-1, -1));
        assert_eq!(end(1), (1, 0));
        assert_eq!(end(2), (2, 10));
        assert_eq!(end(3), (2, 10));
        assert_eq!(end(6), (4, 25));
        let none = LeaderEpochs::default().end_offset_for(0, 5);
        assert_eq!((none.epoch, none.end_offset), (-1, -1));
    }

    // R-9, L-23
    #[test]
    fn assigning_and_truncating_keep_the_order() {
        let mut e = epochs();
        assert!(!e.assign(7, 30));
        assert!(!e.assign(3, 30));
        assert!(e.assign(9, 25)); // nothing was written in epoch 7
        assert_eq!(e.entries().len(), 3);
        assert_eq!(e.epoch_for_offset(24), Some(4));
        assert_eq!(e.epoch_for_offset(25), Some(9));
        assert_eq!(e.epoch_for_offset(-1), None);
        assert!(e.truncate_from_end(25));
        assert_eq!(e.latest(), Some(4));
        assert!(e.truncate_from_start(12));
        assert_eq!(
            e.entries(),
            [EpochStart {
                epoch: 4,
                start_offset: 12
            }]
        );
        assert!(!e.truncate_from_start(12));
        let part = epochs().between(5, 20);
        assert_eq!(part.encode(), "0\n2\n2 5\n4 10\n");
    }

    // L-23
    #[test]
    fn truncated_checkpoint_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let text = epochs().encode();
        for end in 0..=text.len() {
            fs::write(folder.path().join(FILE_NAME), &text[..end]).unwrap();
            let read = LeaderEpochs::read(folder.path()).unwrap();
            assert_eq!(read, (end == text.len()).then(epochs), "{end} bytes");
        }
    }

    #[test]
    fn checkpoint_round_trips_in_kafka_format() {
        assert_eq!(epochs().encode(), "0\n3\n2 0\n4 10\n7 25\n");
        assert_eq!(LeaderEpochs::decode(&epochs().encode()), Some(epochs()));
        for bad in [
            "",
            "0\n1\n",
            "0\n2\n2 0\n1 5\n",
            "0\n2\n2 5\n3 4\n",
            "0\n1\nx 5\n",
        ] {
            assert!(LeaderEpochs::decode(bad).is_none(), "{bad:?}");
        }
    }
}
