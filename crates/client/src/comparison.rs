//! Compares the committed records of a copy with those of its source, without I/O. Rules: I-10.
//!
//! The two sides of a compacted partition compact at their own times. A record that only one side has
//! is then no difference if a later record has its key, or if it is a tombstone that the copy has
//! applied. Memory grows with the number of keys, up to [`MAX_KEYS`].

use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::ops::{ControlFlow, Range};

use serde::Serialize;
use strandline_records::{BatchError, Record};
use strandline_types::Offset;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::cursor::Cursor;

/// A comparison of more keys is incomplete.
pub const MAX_KEYS: usize = 1 << 24;
const MAX_DECOMPRESSED_BYTES: usize = 256 << 20;

/// One of the two partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The original.
    Source,
    /// The imported one.
    Copy,
}

/// Records with the same kind of difference.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// Their number.
    pub records: u64,
    /// The lowest offset.
    pub first_offset: Option<Offset>,
}

/// The result of a comparison.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Differences {
    /// The number of records that are the same on both sides.
    pub equal: u64,
    /// Only the source has these.
    pub missing: Tally,
    /// Only the copy has these.
    pub extra: Tally,
    /// These have another key, value, timestamp or header in the copy.
    pub changed: Tally,
    /// Whether there were too many keys to follow.
    pub is_incomplete: bool,
}

/// A comparison in progress. Pass it what [`Comparison::wanted`] asks for, until that is `None`.
#[derive(Debug)]
pub struct Comparison {
    /// By [`Side`].
    readers: [(Cursor, VecDeque<Record>); 2],
    /// The records from here on only replace earlier ones.
    end: Offset,
    is_compacted: bool,
    ignores_extra: bool,
    max_keys: usize,
    hasher: RandomState,
    /// The keys whose last record is on one side only.
    doubted: HashMap<u64, (Side, Offset)>,
    /// The keys that have a value in the copy.
    live: HashSet<u64>,
    unfollowed: Option<Offset>,
    found: Differences,
}

impl Tally {
    fn add(&mut self, offset: Offset) {
        self.records += 1;
        self.first_offset = Some(self.first_offset.map_or(offset, |first| first.min(offset)));
    }
}

impl Differences {
    /// Returns one line for each kind of difference.
    pub fn lines(&self) -> Vec<String> {
        let kinds = [
            (self.missing, "missing here"),
            (self.extra, "only here"),
            (self.changed, "different here"),
        ];
        let each = kinds.into_iter().filter_map(|(tally, what)| {
            let records = if tally.records == 1 {
                "record is"
            } else {
                "records are"
            };
            Some(format!(
                "{} {records} {what}, from offset {}",
                tally.records, tally.first_offset?
            ))
        });
        let limit = self.is_incomplete.then(|| {
            format!("it has more than {MAX_KEYS} keys to follow, so the comparison is incomplete")
        });
        each.chain(limit).collect()
    }
}

impl Comparison {
    /// Compares these offsets, which both sides must have.
    pub fn new(offsets: Range<Offset>, is_compacted: bool) -> Self {
        let cursor = Cursor::new(offsets.clone());
        Self {
            readers: [(cursor.clone(), VecDeque::new()), (cursor, VecDeque::new())],
            end: offsets.end,
            is_compacted,
            ignores_extra: false,
            max_keys: MAX_KEYS,
            hasher: RandomState::new(),
            doubted: HashMap::new(),
            live: HashSet::new(),
            unfollowed: None,
            found: Differences::default(),
        }
    }

    /// Lets the copy's responses include aborted records.
    #[must_use]
    pub fn ignoring_extra(self) -> Self {
        Self {
            ignores_extra: true,
            ..self
        }
    }

    /// Follows fewer keys.
    #[must_use]
    pub fn with_max_keys(self, max_keys: usize) -> Self {
        Self { max_keys, ..self }
    }

    /// Returns the side to read next, and its unread offsets.
    pub fn wanted(&self) -> Option<(Side, Range<Offset>)> {
        [Side::Source, Side::Copy].into_iter().find_map(|side| {
            let (cursor, queue) = &self.readers[side as usize];
            let is_needed = cursor.next < self.end || !self.doubted.is_empty();
            (queue.is_empty() && cursor.remaining() > 0 && is_needed)
                .then_some((side, cursor.next..cursor.end))
        })
    }

    /// Takes a side's response. `None` says that it has no further records.
    pub fn accept(&mut self, side: Side, data: Option<PartitionData>) -> Result<(), BatchError> {
        let (cursor, queue) = &mut self.readers[side as usize];
        match data {
            None => cursor.next = cursor.end,
            Some(data) => {
                let before = cursor.next;
                let have = data.records.as_ref().map_or(0, |records| records.len());
                cursor.read(data, MAX_DECOMPRESSED_BYTES, &mut |record| {
                    queue.push_back(record);
                    ControlFlow::Continue(())
                })?;
                // A broker sends at least one whole batch.
                if cursor.next == before {
                    return Err(BatchError::Truncated {
                        have,
                        need: have + 1,
                    });
                }
            }
        }
        self.merge();
        Ok(())
    }

    /// Leaves out the records below `start`, which one side has deleted by now.
    pub fn skip_to(&mut self, start: Offset) {
        for (cursor, queue) in &mut self.readers {
            cursor.next = cursor.next.max(start);
            queue.retain(|record| record.offset >= start);
        }
        self.doubted.clear();
        self.live.clear();
    }

    /// Lets later records up to a side's current end explain what compaction has removed.
    pub fn extend(&mut self, side: Side, end: Offset) {
        let cursor = &mut self.readers[side as usize].0;
        cursor.end = cursor.end.max(end);
    }

    /// Returns the first record on one side only whose key was over the limit. Another comparison
    /// from there finds the remaining extra records.
    pub fn first_unfollowed(&self) -> Option<Offset> {
        self.unfollowed
    }

    /// Returns the differences so far.
    pub fn differences(&self) -> Differences {
        let mut found = self.found.clone();
        for (side, offset) in self.doubted.values() {
            match side {
                Side::Source => found.missing.add(*offset),
                Side::Copy => found.extra.add(*offset),
            }
        }
        found
    }

    fn merge(&mut self) {
        loop {
            // The offset of each side's next record, as far as it is known.
            let [source, copy] =
                self.readers
                    .each_ref()
                    .map(|(cursor, queue)| match queue.front() {
                        Some(record) => record.offset,
                        None if cursor.remaining() == 0 || cursor.next >= self.end => Offset::MAX,
                        None => cursor.next,
                    });
            let offset = source.min(copy);
            let is_unread = |(_, queue): &(_, VecDeque<_>), at| queue.is_empty() && at == offset;
            if is_unread(&self.readers[0], source) || is_unread(&self.readers[1], copy) {
                return;
            }
            match self
                .readers
                .each_mut()
                .map(|reader| reader.1.pop_front_if(|record| record.offset == offset))
            {
                [Some(source), Some(copy)] if offset < self.end => self.on_both(&source, &copy),
                [source, copy] => {
                    source.inspect(|record| self.on_one(Side::Source, record));
                    copy.inspect(|record| self.on_one(Side::Copy, record));
                }
            }
        }
    }

    fn key_of(&self, record: &Record) -> Option<u64> {
        self.is_compacted.then(|| self.hasher.hash_one(&record.key))
    }

    fn on_both(&mut self, source: &Record, copy: &Record) {
        match source == copy {
            true => self.found.equal += 1,
            false => self.found.changed.add(copy.offset),
        }
        if let Some(key) = self.key_of(copy) {
            self.doubted.remove(&key);
            self.note_in_copy(key, copy);
        }
    }

    fn on_one(&mut self, side: Side, record: &Record) {
        let key = self.key_of(record);
        if record.offset >= self.end {
            key.and_then(|key| self.doubted.remove(&key));
            return;
        }
        if side == Side::Copy && self.ignores_extra {
            return;
        }
        let Some(key) = key else {
            return match side {
                Side::Source => self.found.missing.add(record.offset),
                Side::Copy => self.found.extra.add(record.offset),
            };
        };
        if side == Side::Copy {
            self.note_in_copy(key, record);
        }
        // Compaction removes a record without a key.
        if record.key.is_none() || record.value.is_none() && !self.live.contains(&key) {
            self.doubted.remove(&key);
        } else if self.doubted.len() < self.max_keys {
            self.doubted.insert(key, (side, record.offset));
        } else {
            self.unfollowed.get_or_insert(record.offset);
            self.found.is_incomplete = true;
        }
    }

    fn note_in_copy(&mut self, key: u64, record: &Record) {
        if record.value.is_none() {
            self.live.remove(&key);
        } else if self.live.len() < self.max_keys {
            self.live.insert(key);
        } else {
            self.found.is_incomplete = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use strandline_records::{BatchBuilder, Compression};
    use strandline_types::TimestampType;

    use super::*;

    /// A lower-case letter is a key with a value, an upper-case one its tombstone, and `_` a gap.
    fn compare(source: &str, copy: &str, is_compacted: bool) -> [Option<Offset>; 3] {
        let offsets = 0..source.len().min(copy.len()) as Offset;
        let found = run(Comparison::new(offsets, is_compacted), source, copy).differences();
        [found.missing, found.extra, found.changed].map(|tally| tally.first_offset)
    }

    fn run(mut comparison: Comparison, source: &str, copy: &str) -> Comparison {
        let logs = [source, copy].map(str::as_bytes);
        for is_extended in [false, true] {
            for side in [Side::Source, Side::Copy]
                .into_iter()
                .filter(|_| is_extended)
            {
                comparison.extend(side, logs[side as usize].len() as Offset);
            }
            while let Some((side, mut offsets)) = comparison.wanted() {
                let log = logs[side as usize];
                let data = offsets
                    .find(|offset| log[*offset as usize] != b'_')
                    .map(|offset| {
                        let letter = log[offset as usize];
                        let mut builder =
                            BatchBuilder::new(Compression::None, TimestampType::CreateTime, offset);
                        let value = letter.is_ascii_lowercase().then_some(&b"v"[..]);
                        builder
                            .append(1, Some(&[letter.to_ascii_lowercase()]), value, &[])
                            .unwrap();
                        PartitionData::default()
                            .with_records(Some(builder.build().unwrap().to_bytes()))
                    });
                comparison.accept(side, data).unwrap();
            }
        }
        comparison
    }

    // I-4
    #[test]
    fn a_second_comparison_follows_the_keys_over_the_limit() {
        let from = |start| {
            let done = run(
                Comparison::new(start..5, true).with_max_keys(2),
                "___ab",
                "abcab",
            );
            (
                done.differences().extra.first_offset,
                done.first_unfollowed(),
            )
        };
        assert_eq!(from(0), (None, Some(2)));
        assert_eq!(from(2), (Some(2), None));
    }

    // I-10
    #[test]
    fn each_difference_is_found() {
        assert_eq!(compare("abac", "abac", false), [None; 3]);
        assert_eq!(
            compare("ab_ad", "_bcae", false),
            [Some(0), Some(2), Some(4)]
        );
        assert_eq!(compare("abc", "___", true), [Some(0), None, None]);
    }

    // I-10
    #[test]
    fn compaction_explains_only_replaced_records() {
        for (source, copy) in [
            ("aba", "_ba"),
            ("_ba", "aba"),
            ("abAc", "_b_c"),
            ("_b_c", "abAc"),
            ("ab", "_ba"),
            ("_ba", "ab"),
        ] {
            assert_eq!(compare(source, copy, true), [None; 3], "{source} {copy}");
        }
        // The copy has missed a value or a tombstone.
        assert_eq!(compare("aab", "a_b", true), [Some(1), None, None]);
        assert_eq!(compare("aAb", "a_b", true), [Some(1), None, None]);
        assert_eq!(compare("__b", "a_b", true), [None, Some(0), None]);
    }
}
