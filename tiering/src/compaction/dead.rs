//! The set of overwritten records: a temporary file with one bit per record. All methods block.
//!
//! A record's *number* is its position among the records of the round. Unlike offsets, numbers have no holes.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::scratch;

const PAGE_BYTES: usize = 4096;
const PAGE_BITS: u64 = 8 * PAGE_BYTES as u64;

#[derive(Debug)]
pub(crate) struct DeadRecords {
    file: File,
    file_pages: u64,
    /// Numbers that are not in the file yet.
    pending: Vec<u64>,
    max_pending: usize,
    page: Vec<u8>,
    page_number: Option<u64>,
}

impl DeadRecords {
    pub(crate) fn new(dir: &Path, memory_bytes: usize) -> io::Result<Self> {
        Ok(Self {
            file: scratch::create(dir)?,
            file_pages: 0,
            pending: Vec::new(),
            // A vector doubles its capacity.
            max_pending: 1 << (memory_bytes / size_of::<u64>()).max(1).ilog2(),
            page: vec![0; PAGE_BYTES],
            page_number: None,
        })
    }

    pub(crate) fn insert(&mut self, number: u64) -> io::Result<()> {
        self.pending.push(number);
        if self.pending.len() >= self.max_pending {
            self.flush()?;
        }
        Ok(())
    }

    pub(crate) fn contains(&mut self, number: u64) -> io::Result<bool> {
        if !self.pending.is_empty() {
            self.flush()?;
        }
        self.load(number / PAGE_BITS)?;
        Ok(self.page[(number % PAGE_BITS / 8) as usize] & 1 << (number % 8) != 0)
    }

    pub(crate) fn contains_any(&mut self, numbers: Range<u64>) -> io::Result<bool> {
        for number in numbers {
            if self.contains(number)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(crate) fn count(&mut self, mut numbers: Range<u64>) -> io::Result<i32> {
        numbers.try_fold(0, |count, number| {
            Ok(count + i32::from(self.contains(number)?))
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        let mut pending = std::mem::take(&mut self.pending);
        pending.sort_unstable();
        for numbers in pending.chunk_by(|a, b| a / PAGE_BITS == b / PAGE_BITS) {
            let page = numbers[0] / PAGE_BITS;
            self.load(page)?;
            for number in numbers {
                self.page[(number % PAGE_BITS / 8) as usize] |= 1 << (number % 8);
            }
            self.file
                .write_all_at(&self.page, page * PAGE_BYTES as u64)?;
            self.file_pages = self.file_pages.max(page + 1);
        }
        Ok(())
    }

    fn load(&mut self, page: u64) -> io::Result<()> {
        if self.page_number.take() != Some(page) {
            match page < self.file_pages {
                true => self
                    .file
                    .read_exact_at(&mut self.page, page * PAGE_BYTES as u64)?,
                false => self.page.fill(0),
            }
        }
        self.page_number = Some(page);
        Ok(())
    }
}
