//! Encodes a run's object from its ascending entries, in parts of any size.

use bytes::{BufMut, Bytes, BytesMut};
use strandline_types::Offset;

use super::object::{PAGE_NUMBERS, RunLayout, expected_page};
use super::page::{Entry, PAGE_BYTES, PageEncoder};
use crate::manifest::runs::RunShape;

#[derive(Debug)]
pub(crate) struct RunWriter {
    layout: RunLayout,
    out: BytesMut,
    /// The size of the object so far, with the parts that were taken.
    position: u64,
    hashes_start: u64,
    page: Option<PageEncoder>,
    directory: Vec<u64>,
}

impl RunWriter {
    pub(crate) fn new(layout: RunLayout, slice_ends: &[Offset]) -> Self {
        let mut writer = Self {
            out: BytesMut::from(&layout.header[..]),
            position: layout.header.len() as u64,
            layout,
            hashes_start: 0,
            page: None,
            directory: Vec::new(),
        };
        writer.put_numbers(&Vec::from_iter(slice_ends.iter().map(|end| *end as u64)));
        writer.hashes_start = writer.position;
        writer
    }

    pub(crate) fn push(&mut self, entry: Entry) {
        if self.page.as_mut().is_some_and(|page| page.push(entry)) {
            return;
        }
        let next = PageEncoder::new(self.layout.coding, entry);
        if let Some(full) = self.page.replace(next) {
            let mut page = full.finish();
            page.resize(PAGE_BYTES, 0);
            self.put_page(&page);
        }
        self.directory.push(entry.hash());
    }

    /// Writes the last page and the directory.
    pub(crate) fn finish(&mut self) -> RunShape {
        if let Some(last) = self.page.take() {
            self.put_page(&last.finish());
        }
        let hash_bytes = self.position - self.hashes_start;
        let directory = std::mem::take(&mut self.directory);
        self.put_numbers(&directory);
        let mut shape = RunShape {
            object_bytes: self.position,
            hash_bytes,
            ..RunShape::default()
        };
        for (page, first) in (0_u32..).zip(&directory) {
            let expected = expected_page(*first, directory.len() as u32);
            shape.pages_after = shape.pages_after.max(page.saturating_sub(expected));
            // The previous page can end with the same hash.
            let before = expected.saturating_sub(page.saturating_sub(1));
            shape.pages_before = shape.pages_before.max(if page > 0 { before } else { 0 });
        }
        shape
    }

    /// Returns the size of the bytes that were not taken yet.
    pub(crate) fn buffered_bytes(&self) -> usize {
        self.out.len()
    }

    /// Returns the next bytes of the object, at most `max_bytes`.
    pub(crate) fn take(&mut self, max_bytes: usize) -> Bytes {
        self.out.split_to(max_bytes.min(self.out.len())).freeze()
    }

    fn put_numbers(&mut self, numbers: &[u64]) {
        for numbers in numbers.chunks(PAGE_NUMBERS) {
            let page = numbers.iter().flat_map(|number| number.to_be_bytes());
            self.put_page(&Vec::from_iter(page));
        }
    }

    fn put_page(&mut self, page: &[u8]) {
        let before = self.out.len();
        self.out.put_slice(page);
        self.out.put_u32(self.layout.checksum(self.position, page));
        self.position += (self.out.len() - before) as u64;
    }
}
