//! Computes which parts of a segment object a read needs, without any I/O.

use std::ops::Range;

use foyer::{Code, Result as FoyerResult};
use uuid::Uuid;

use crate::manifest::SegmentEntry;

/// A part of a segment object that is fetched and cached as a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Part {
    /// Chunk of the batches, by its number.
    Chunk(u32),
    /// The indexes and footer after the batches.
    Tail,
    /// An entire object that is no larger than a chunk.
    Whole,
}

/// The cache key of a part. It contains the upload's UUID, so it is never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct ChunkKey {
    pub(crate) uuid: Uuid,
    pub(crate) part: Part,
    /// The chunk size is part of the key, because it determines which bytes a chunk number covers.
    pub(crate) chunk_bytes: u32,
}

const TAIL: u32 = u32::MAX;
const WHOLE: u32 = u32::MAX - 1;

impl Code for ChunkKey {
    fn encode(&self, writer: &mut impl std::io::Write) -> FoyerResult<()> {
        let part = match self.part {
            Part::Chunk(number) => number,
            Part::Tail => TAIL,
            Part::Whole => WHOLE,
        };
        self.uuid.as_u128().encode(writer)?;
        part.encode(writer)?;
        self.chunk_bytes.encode(writer)
    }

    fn decode(reader: &mut impl std::io::Read) -> FoyerResult<Self> {
        let uuid = Uuid::from_u128(u128::decode(reader)?);
        let part = match u32::decode(reader)? {
            TAIL => Part::Tail,
            WHOLE => Part::Whole,
            number => Part::Chunk(number),
        };
        Ok(Self {
            uuid,
            part,
            chunk_bytes: u32::decode(reader)?,
        })
    }

    fn estimated_size(&self) -> usize {
        24
    }
}

/// How a segment object is divided into chunks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ChunkLayout {
    pub(crate) uuid: Uuid,
    pub(crate) log_bytes: u64,
    pub(crate) object_bytes: u64,
    /// Size of a chunk, a multiple of the checksum block size.
    pub(crate) chunk_bytes: u64,
}

impl ChunkLayout {
    pub(crate) fn of(entry: &SegmentEntry, chunk_bytes: u64) -> Self {
        let block = u64::from(entry.block_bytes.max(1));
        let limit = u64::from(u32::MAX) / block * block;
        let chunk_bytes = (chunk_bytes / block * block).clamp(block, limit.max(block));
        Self {
            uuid: entry.uuid,
            log_bytes: entry.log_bytes,
            object_bytes: entry.object_bytes,
            chunk_bytes,
        }
    }

    /// Returns `true` if the object, including its indexes, is small enough to fetch as one part.
    pub(crate) fn is_whole(&self) -> bool {
        self.object_bytes <= self.chunk_bytes
    }

    pub(crate) fn key(&self, part: Part) -> ChunkKey {
        ChunkKey {
            uuid: self.uuid,
            part,
            chunk_bytes: self.chunk_bytes as u32,
        }
    }

    /// Returns the part that contains `position`, and the start position of that part.
    pub(crate) fn part_at(&self, position: u64) -> (Part, u64) {
        if self.is_whole() {
            return (Part::Whole, 0);
        }
        let number = position / self.chunk_bytes;
        (Part::Chunk(number as u32), number * self.chunk_bytes)
    }

    /// Returns the byte range of a part within the object.
    pub(crate) fn range(&self, part: Part) -> Range<u64> {
        match part {
            Part::Whole => 0..self.object_bytes,
            Part::Tail => self.log_bytes..self.object_bytes,
            Part::Chunk(number) => {
                let start = u64::from(number) * self.chunk_bytes;
                start..(start + self.chunk_bytes).min(self.log_bytes)
            }
        }
    }

    /// Returns the size of a part in bytes.
    pub(crate) fn size(&self, part: Part) -> u64 {
        let range = self.range(part);
        range.end.saturating_sub(range.start)
    }

    /// Returns the parts that cover up to `bytes` bytes starting at `position`.
    pub(crate) fn parts(&self, position: u64, bytes: u64) -> Vec<Part> {
        let end = position.saturating_add(bytes.max(1)).min(self.log_bytes);
        if position >= end {
            return Vec::new();
        }
        if self.is_whole() {
            return vec![Part::Whole];
        }
        let last = (end - 1) / self.chunk_bytes;
        (position / self.chunk_bytes..=last)
            .map(|number| Part::Chunk(number as u32))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::tests_support::entry;

    fn layout(log_bytes: u64, chunk_bytes: u64) -> ChunkLayout {
        let mut entry = entry(0, 9);
        entry.log_bytes = log_bytes;
        entry.object_bytes = log_bytes + 50;
        entry.block_bytes = 64;
        ChunkLayout::of(&entry, chunk_bytes)
    }

    #[test]
    fn chunks_are_whole_blocks_and_cover_the_batches_once() {
        assert_eq!(layout(1000, 100).chunk_bytes, 64);
        assert_eq!(layout(1000, 1).chunk_bytes, 64);
        for (log_bytes, chunk) in [(1, 64), (64, 64), (65, 64), (1000, 128), (1024, 128)] {
            let layout = layout(log_bytes, chunk);
            let mut at = 0;
            for part in layout.parts(0, u64::MAX) {
                if part != Part::Whole {
                    assert_eq!(layout.range(part).start, at);
                    assert_eq!(layout.part_at(at), (part, at));
                    at = layout.range(part).end;
                }
            }
            assert!(layout.is_whole() || at == log_bytes);
            assert!(layout.parts(log_bytes, 5).is_empty());
        }
        assert_eq!(layout(1000, 128).parts(130, 10), vec![Part::Chunk(1)]);
        assert_eq!(
            layout(1000, 128).parts(250, 10),
            vec![Part::Chunk(1), Part::Chunk(2)]
        );
        assert_eq!(layout(1000, 2048).parts(250, 10), vec![Part::Whole]);
    }

    #[test]
    fn chunk_keys_round_trip() {
        for part in [Part::Chunk(7), Part::Tail, Part::Whole] {
            let key = layout(1000, 128).key(part);
            let mut bytes = Vec::new();
            key.encode(&mut bytes).unwrap();
            assert_eq!(bytes.len(), key.estimated_size());
            assert_eq!(ChunkKey::decode(&mut bytes.as_slice()).unwrap(), key);
        }
    }
}
