//! Buffering and binary search shared by the offset index and the time index.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

/// One fixed-size entry of an index file.
pub(crate) trait IndexEntry: Copy {
    /// Size of an entry in bytes.
    const BYTES: usize;
    fn encode(&self, out: &mut Vec<u8>);
    /// Decodes an entry. `bytes` must be `BYTES` long.
    fn decode(bytes: &[u8]) -> Self;
}

/// An index that buffers its newest entries in memory. The buffer is freed once they are written to
/// the file.
#[derive(Debug, Clone)]
pub(crate) struct Index<E> {
    /// Number of entries in the file.
    in_file: u32,
    /// Later entries that are not written yet.
    buffer: Vec<E>,
    last: Option<E>,
}

impl<E> Default for Index<E> {
    fn default() -> Self {
        Self {
            in_file: 0,
            buffer: Vec::new(),
            last: None,
        }
    }
}

/// The result of searching the in-memory part of an index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Found<E> {
    Entry(E),
    /// The caller must search the file, which has this many entries.
    InFile(u32),
    Nowhere,
}

impl<E: IndexEntry> Index<E> {
    /// Creates an index whose entries are all in its file.
    pub(crate) fn in_file(count: u32, last: Option<E>) -> Self {
        Self {
            in_file: count,
            buffer: Vec::new(),
            last,
        }
    }

    pub(crate) fn last(&self) -> Option<E> {
        self.last
    }

    pub(crate) fn len(&self) -> u32 {
        self.in_file + self.buffer.len() as u32
    }

    pub(crate) fn file_len(&self) -> u32 {
        self.in_file
    }

    pub(crate) fn buffered(&self) -> usize {
        self.buffer.len()
    }

    pub(crate) fn push(&mut self, entry: E) {
        self.buffer.push(entry);
        self.last = Some(entry);
    }

    /// Finds the last entry that matches `wanted`. Matching entries must form a prefix of the
    /// index.
    pub(crate) fn last_where(&self, wanted: impl Fn(&E) -> bool) -> Found<E> {
        let n = self.buffer.partition_point(&wanted);
        match n.checked_sub(1).and_then(|i| self.buffer.get(i)) {
            Some(entry) => Found::Entry(*entry),
            None if self.in_file > 0 => Found::InFile(self.in_file),
            None => Found::Nowhere,
        }
    }

    /// Encodes buffered entries, stopping at the first that is not `ready`. The result includes the
    /// file position at which to write them.
    pub(crate) fn encode_buffered(&self, ready: impl Fn(&E) -> bool) -> IndexBytes {
        let count = self.buffer.partition_point(ready);
        let mut bytes = Vec::with_capacity(count * E::BYTES);
        for entry in self.buffer.iter().take(count) {
            entry.encode(&mut bytes);
        }
        IndexBytes {
            position: u64::from(self.in_file) * E::BYTES as u64,
            bytes,
            count,
        }
    }

    /// Records that the first `count` buffered entries are in the file now.
    pub(crate) fn written(&mut self, count: usize) {
        let count = count.min(self.buffer.len());
        self.buffer.drain(..count);
        self.in_file += count as u32;
        if self.buffer.is_empty() {
            self.buffer = Vec::new();
        }
    }
}

/// Encoded entries to write to the index file.
#[derive(Debug)]
pub(crate) struct IndexBytes {
    pub(crate) position: u64,
    pub(crate) bytes: Vec<u8>,
    pub(crate) count: usize,
}

impl IndexBytes {
    /// Returns the file size after these entries are written.
    pub(crate) fn end(&self) -> u64 {
        self.position + self.bytes.len() as u64
    }
}

/// Returns the last entry that matches `wanted` among the first `count` entries of `file`.
pub(crate) fn search_file<E: IndexEntry>(
    file: &File,
    count: u32,
    wanted: impl Fn(&E) -> bool,
) -> io::Result<Option<E>> {
    let mut low = 0;
    let mut high = u64::from(count);
    let mut best = None;
    let mut slot = [0; 16];
    let slot = slot.get_mut(..E::BYTES).unwrap_or_default();
    while low < high {
        let middle = low.midpoint(high);
        file.read_exact_at(slot, middle * E::BYTES as u64)?;
        let entry = E::decode(slot);
        if wanted(&entry) {
            best = Some(entry);
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(best)
}

/// Decodes all entries. Returns `None` if the length is not a multiple of the entry size.
pub(crate) fn decode_all<E: IndexEntry>(bytes: &[u8]) -> Option<Vec<E>> {
    let chunks = bytes.chunks_exact(E::BYTES);
    chunks
        .remainder()
        .is_empty()
        .then(|| chunks.map(E::decode).collect())
}

/// Returns a fixed-size field of an entry. Missing bytes yield zeros, which the index checks
/// reject.
pub(crate) fn field<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    bytes
        .get(at..at + N)
        .and_then(|b| b.try_into().ok())
        .unwrap_or([0; N])
}
