//! Finds the newest record of each key in fixed memory, with an external sort. All methods block.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::dead::DeadRecords;
use super::scratch;

/// The hash of a key, and the number of its record.
pub(crate) type Entry = ([u64; 2], u64);
const ENTRY_BYTES: usize = size_of::<Entry>();

#[derive(Debug)]
pub(crate) struct NewestRecords {
    entries: Vec<Entry>,
    capacity: usize,
    file: File,
    max_file_bytes: u64,
    /// The positions of the sorted runs in the file.
    runs: Vec<Range<u64>>,
}

impl NewestRecords {
    pub(crate) fn new(dir: &Path, memory_bytes: usize, max_file_bytes: u64) -> io::Result<Self> {
        Ok(Self {
            entries: Vec::new(),
            capacity: (memory_bytes / ENTRY_BYTES).max(4),
            file: scratch::create(dir)?,
            max_file_bytes,
            runs: Vec::new(),
        })
    }

    /// Fails with [`io::ErrorKind::FileTooLarge`] if the keys exceed the limit of the file.
    pub(crate) fn insert(&mut self, entry: Entry, dead: &mut DeadRecords) -> io::Result<()> {
        if self.entries.len() == self.capacity {
            self.reduce(dead)?;
            if self.entries.len() > self.capacity / 4 * 3 {
                self.spill()?;
            }
        }
        let len = self.entries.len();
        if len == self.entries.capacity() {
            // Growing in small steps would need the old and the new buffer at once.
            let wanted = if len == 0 {
                self.capacity.min(1 << 16)
            } else {
                self.capacity - len
            };
            self.entries.try_reserve_exact(wanted)?;
        }
        self.entries.push(entry);
        Ok(())
    }

    /// Marks the remaining overwritten records, and returns the size of the file. Fails like `insert`.
    pub(crate) fn finish(mut self, dead: &mut DeadRecords) -> io::Result<u64> {
        self.reduce(dead)?;
        if self.runs.is_empty() {
            return Ok(0);
        }
        self.spill()?;
        self.entries = Vec::new();
        let buffer_bytes = (self.capacity / self.runs.len()).clamp(1, 1 << 14) * ENTRY_BYTES;
        let mut readers = Vec::new();
        let mut heads = BinaryHeap::new();
        for (index, unread) in self.runs.iter().cloned().enumerate() {
            let mut reader = RunReader {
                unread,
                buffer: vec![0; buffer_bytes],
                at: buffer_bytes,
            };
            heads.extend(
                reader
                    .next(&self.file)?
                    .map(|entry| Reverse((entry, index))),
            );
            readers.push(reader);
        }
        let mut previous = None;
        while let Some(Reverse((entry, index))) = heads.pop() {
            if let Some((_, number)) = previous
                .replace(entry)
                .filter(|earlier| earlier.0 == entry.0)
            {
                dead.insert(number)?;
            }
            heads.extend(
                readers[index]
                    .next(&self.file)?
                    .map(|entry| Reverse((entry, index))),
            );
        }
        Ok(self.file_bytes())
    }

    /// Sorts the entries in memory, and keeps the newest one of each key.
    fn reduce(&mut self, dead: &mut DeadRecords) -> io::Result<()> {
        self.entries
            .sort_unstable_by_key(|(hash, number)| (*hash, Reverse(*number)));
        for pair in self
            .entries
            .windows(2)
            .filter(|pair| pair[0].0 == pair[1].0)
        {
            dead.insert(pair[1].1)?;
        }
        self.entries.dedup_by_key(|entry| entry.0);
        Ok(())
    }

    fn spill(&mut self) -> io::Result<()> {
        let start = self.file_bytes();
        let end = start + (self.entries.len() * ENTRY_BYTES) as u64;
        if end > self.max_file_bytes {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut out = BufWriter::with_capacity(1 << 16, &self.file);
        for ([a, b], number) in self.entries.drain(..) {
            out.write_all([a, b, number].map(u64::to_ne_bytes).as_flattened())?;
        }
        self.runs.push(start..end);
        out.flush()
    }

    fn file_bytes(&self) -> u64 {
        self.runs.last().map_or(0, |run| run.end)
    }
}

struct RunReader {
    unread: Range<u64>,
    buffer: Vec<u8>,
    at: usize,
}

impl RunReader {
    fn next(&mut self, file: &File) -> io::Result<Option<Entry>> {
        if self.at == self.buffer.len() {
            self.buffer.truncate(
                usize::try_from(self.unread.end - self.unread.start).unwrap_or(usize::MAX),
            );
            file.read_exact_at(&mut self.buffer, self.unread.start)?;
            self.unread.start += self.buffer.len() as u64;
            self.at = 0;
        }
        let Some(words) = self.buffer[self.at..].as_chunks().0.first_chunk() else {
            return Ok(None);
        };
        self.at += ENTRY_BYTES;
        let [a, b, number] = words.map(u64::from_ne_bytes);
        Ok(Some(([a, b], number)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn exactly_the_overwritten_records_are_dead(keys in prop::collection::vec(0_u64..60, 0..150), slots in 4_usize..80) {
            let dir = std::env::temp_dir();
            let mut dead = DeadRecords::new(&dir, slots).unwrap();
            let mut newest = NewestRecords::new(&dir, slots * ENTRY_BYTES, u64::MAX).unwrap();
            // The numbers cover several pages.
            let number = |at: usize| at as u64 * 1001;
            for (at, key) in keys.iter().enumerate() {
                newest.insert(([key / 8, key % 8], number(at)), &mut dead).unwrap();
                prop_assert!(newest.entries.capacity() <= slots);
            }
            newest.finish(&mut dead).unwrap();
            for (at, key) in keys.iter().enumerate() {
                prop_assert_eq!(dead.contains(number(at)).unwrap(), keys[at + 1..].contains(key));
            }
        }
    }
}
