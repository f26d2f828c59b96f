//! Downloads and verifies pages of a run. Rules: SE-14.
//!
//! **Retries**: corrupt data is fetched once more, in case it was corrupted in transit. Only then, or if the
//! store says that the object is absent or too short, does an error name a damaged key.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::Bucket;
use strandline_types::{Offset, TopicId};

use super::object::{RunLayout, Section, numbers};
use super::page::{Entry, first_hash};
use crate::error::{TieringError, retry_corrupt};
use crate::key::PartitionKeys;
use crate::manifest::runs::RunEntry;
use crate::wire::DecodeError;

/// The pages in one request of a reader that needs all of them, which makes 1 MiB.
const SCAN_PAGES: u32 = 256;

/// A run in the bucket.
#[derive(Debug)]
pub(crate) struct StoredRun {
    bucket: Arc<Bucket>,
    pub(crate) key: String,
    pub(crate) run: RunEntry,
    pub(crate) layout: RunLayout,
}

impl StoredRun {
    pub(crate) fn new(
        bucket: &Arc<Bucket>,
        keys: &PartitionKeys,
        topic_id: TopicId,
        partition: i32,
        run: RunEntry,
    ) -> Self {
        Self {
            bucket: Arc::clone(bucket),
            key: keys.absolute(&run.relative()),
            layout: RunLayout::new(topic_id, partition, &run),
            run,
        }
    }

    /// Returns some `pages` of a section, from one request.
    pub(crate) async fn pages(
        &self,
        section: Section,
        pages: Range<u32>,
    ) -> Result<Vec<Bytes>, TieringError> {
        let range = section.bytes_of(&pages);
        if range.is_empty() {
            return Ok(Vec::new());
        }
        retry_corrupt(|| async {
            let bytes = self.read(range.clone()).await?;
            let pages = self.layout.split(range.start, &bytes);
            pages.map_err(|error| self.undecodable(error))
        })
        .await
    }

    /// Returns the end offsets of all slices.
    pub(crate) async fn slice_ends(&self) -> Result<Vec<Offset>, TieringError> {
        let ends = self.all_numbers(self.layout.slices).await?;
        let ends = Vec::from_iter(ends.into_iter().map(|end| end as Offset));
        let offsets = &self.run.offsets;
        let is_valid = ends.is_sorted_by(|end, next| end < next)
            && ends.first() > Some(&offsets.start)
            && ends.last() == Some(&offsets.end);
        is_valid.then_some(ends).ok_or_else(|| self.wrong_slices())
    }

    /// Returns the first hash of each page of entries.
    pub(crate) async fn directory(&self) -> Result<Vec<u64>, TieringError> {
        let directory = self.all_numbers(self.layout.directory).await?;
        match directory.is_sorted() {
            true => Ok(directory),
            false => Err(self.corrupt("its directory is not sorted")),
        }
    }

    /// Reads and checks the whole object.
    pub(crate) async fn verify(self) -> Result<(), TieringError> {
        let header = &self.layout.header;
        retry_corrupt(|| async {
            match self.read(0..header.len() as u64).await? == *header {
                true => Ok(()),
                false => Err(self.corrupt("its header does not match the manifest")),
            }
        })
        .await?;
        self.slice_ends().await?;
        let mut directory = self.directory().await?.into_iter();
        let mut reader = EntryReader::new(self);
        while let Some(entries) = reader.next().await? {
            if entries.first().map(|entry| entry.hash()) != directory.next() {
                return Err(reader.run.corrupt("its directory does not match its pages"));
            }
        }
        Ok(())
    }

    /// Checks that the object exists and has its size.
    pub(crate) async fn check_size(&self) -> Result<(), TieringError> {
        match self.bucket.head(&self.key).await {
            Ok(found) if found.size == self.run.shape.object_bytes => Ok(()),
            Ok(_) => Err(self.wrong_size()),
            Err(error) if error.is_not_found() => Err(self.missing()),
            Err(error) => Err(error.into()),
        }
    }

    pub(crate) fn first_hash(&self, page: &[u8]) -> Result<u64, TieringError> {
        first_hash(page).map_err(|error| self.undecodable(error))
    }

    pub(crate) fn decode(&self, page: &[u8], entries: &mut Vec<Entry>) -> Result<(), TieringError> {
        let decoded = self.layout.coding.decode(page, entries);
        decoded.map_err(|error| self.undecodable(error))
    }

    pub(crate) fn wrong_slices(&self) -> TieringError {
        self.corrupt("its slices do not divide its offsets")
    }

    async fn all_numbers(&self, section: Section) -> Result<Vec<u64>, TieringError> {
        let pages = self.pages(section, 0..section.pages()).await?;
        Ok(pages.iter().flat_map(|page| numbers(page)).collect())
    }

    async fn read(&self, range: Range<u64>) -> Result<Bytes, TieringError> {
        let wanted = range.end - range.start;
        match self.bucket.get_range(&self.key, range).await {
            Ok(read) if read.object_size != self.run.shape.object_bytes => Err(self.wrong_size()),
            Ok(read) if read.bytes.len() as u64 != wanted => Err(self.wrong_size()),
            Ok(read) => Ok(read.bytes),
            Err(error) if error.is_past_end() => Err(self.wrong_size()),
            Err(error) if error.is_not_found() => Err(self.missing()),
            Err(error) => Err(error.into()),
        }
    }

    fn missing(&self) -> TieringError {
        TieringError::Missing {
            key: self.key.clone(),
            last_offset: self.run.offsets.end - 1,
        }
    }

    fn wrong_size(&self) -> TieringError {
        self.corrupt("its size does not match the manifest")
    }

    fn corrupt(&self, why: &str) -> TieringError {
        TieringError::corrupt(&self.key, why)
    }

    fn undecodable(&self, error: DecodeError) -> TieringError {
        TieringError::undecodable(&self.key, error)
    }
}

/// Reads all entries of a run in their order.
#[derive(Debug)]
pub(crate) struct EntryReader {
    run: StoredRun,
    next_page: u32,
    downloaded: VecDeque<Bytes>,
    last: Option<Entry>,
    count: u64,
}

impl EntryReader {
    pub(crate) fn new(run: StoredRun) -> Self {
        Self {
            run,
            next_page: 0,
            downloaded: VecDeque::new(),
            last: None,
            count: 0,
        }
    }

    /// Returns the entries of the next page, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Entry>>, TieringError> {
        let run = &self.run;
        if self.downloaded.is_empty() {
            let pages = self.next_page..self.next_page + SCAN_PAGES;
            self.downloaded = run.pages(run.layout.hashes, pages).await?.into();
            self.next_page += SCAN_PAGES;
        }
        let Some(page) = self.downloaded.pop_front() else {
            return match self.count == run.run.entries {
                true => Ok(None),
                false => Err(run.corrupt("its number of entries does not match the manifest")),
            };
        };
        let mut entries = Vec::new();
        run.decode(&page, &mut entries)?;
        if entries.first().copied() <= self.last {
            return Err(run.corrupt("its pages are out of order"));
        }
        self.last = entries.last().copied();
        self.count += entries.len() as u64;
        Ok(Some(entries))
    }
}
