//! The layout of a run's object, and the checksums of its pages. Rules: SE-14.
//!
//! The manifest has all that the header has, so a lookup does not read the header. Each page's checksum
//! includes the header instead, which binds the page to its partition, its offsets and its fields.

use std::ops::Range;

use bytes::{BufMut, Bytes, BytesMut};
use strandline_types::TopicId;

use super::page::{Coding, PAGE_BYTES};
use super::terms::HASH_BITS;
use crate::manifest::runs::RunEntry;
use crate::wire::{DecodeError, put_string};

/// The size of a full page with its checksum.
pub(crate) const STORED_PAGE_BYTES: u64 = PAGE_BYTES as u64 + CHECKSUM_BYTES;
/// The numbers in a full page of the slices or of the directory.
pub(crate) const PAGE_NUMBERS: usize = PAGE_BYTES / 8;
const CHECKSUM_BYTES: u64 = 4;
const MAGIC: &[u8; 8] = b"SLIDXRUN";
const VERSION: u16 = 1;

/// Where the parts of a run are.
#[derive(Debug)]
pub(crate) struct RunLayout {
    pub(crate) header: Bytes,
    pub(crate) coding: Coding,
    /// The end offset of each slice.
    pub(crate) slices: Section,
    pub(crate) hashes: Section,
    /// The first hash of each page of `hashes`.
    pub(crate) directory: Section,
    header_crc: u32,
}

/// Consecutive pages. Only the last one can be short.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Section {
    start: u64,
    end: u64,
}

impl RunLayout {
    /// Only the sections after `slices` depend on the run's shape.
    pub(crate) fn new(topic_id: TopicId, partition: i32, run: &RunEntry) -> Self {
        let mut header = BytesMut::from(&MAGIC[..]);
        header.put_u16(VERSION);
        header.put_slice(topic_id.0.as_bytes());
        header.put_i32(partition);
        header.put_slice(run.uuid.as_bytes());
        header.put_i64(run.offsets.start);
        header.put_i64(run.offsets.end);
        header.put_u8(run.fields.terms_version);
        put_string(&mut header, &run.fields.text);
        header.put_u64(run.entries);
        header.put_u32(run.slices);
        let header_crc = crc32c::crc32c(&header);
        header.put_u32(header_crc);
        let slices = Section::of_numbers(header.len() as u64, run.slices.into());
        let hashes = Section {
            start: slices.end,
            end: slices.end + run.shape.hash_bytes,
        };
        Self {
            header: header.freeze(),
            coding: Coding::new(run.entries, run.slices),
            slices,
            hashes,
            directory: Section::of_numbers(hashes.end, hashes.pages().into()),
            header_crc,
        }
    }

    /// Returns the checksum of a page that starts at byte `position` of the object.
    pub(crate) fn checksum(&self, position: u64, page: &[u8]) -> u32 {
        let crc = crc32c::crc32c_append(self.header_crc, &position.to_be_bytes());
        crc32c::crc32c_append(crc, page)
    }

    /// Verifies the pages that start at byte `position`, and returns them without their checksums.
    pub(crate) fn split(&self, position: u64, bytes: &Bytes) -> Result<Vec<Bytes>, DecodeError> {
        let positions = (position..).step_by(STORED_PAGE_BYTES as usize);
        let stored = bytes.chunks(STORED_PAGE_BYTES as usize).zip(positions);
        let pages = stored.map(|(stored, position)| match stored.split_last_chunk() {
            Some((page, crc)) if u32::from_be_bytes(*crc) == self.checksum(position, page) => {
                Ok(bytes.slice_ref(page))
            }
            _ => Err(DecodeError::Invalid(format!(
                "the page at byte {position} has a wrong checksum"
            ))),
        });
        pages.collect()
    }
}

impl Section {
    fn of_numbers(start: u64, count: u64) -> Self {
        let checksums = count.div_ceil(PAGE_NUMBERS as u64) * CHECKSUM_BYTES;
        let end = start + count * 8 + checksums;
        Self { start, end }
    }

    pub(crate) fn pages(self) -> u32 {
        (self.end - self.start).div_ceil(STORED_PAGE_BYTES) as u32
    }

    /// Returns where these pages are in the object.
    pub(crate) fn bytes_of(self, pages: &Range<u32>) -> Range<u64> {
        let position = |page: u32| (self.start + u64::from(page) * STORED_PAGE_BYTES).min(self.end);
        position(pages.start)..position(pages.end)
    }
}

/// Returns the page that would have `hash` if the hashes were spread evenly.
pub(crate) fn expected_page(hash: u64, pages: u32) -> u32 {
    ((hash * u64::from(pages)) >> HASH_BITS) as u32
}

/// Returns the numbers in a page of the slices or of the directory.
pub(crate) fn numbers(page: &[u8]) -> impl Iterator<Item = u64> {
    page.as_chunks().0.iter().copied().map(u64::from_be_bytes)
}
