//! Reads a range of a partition's batches in order, without the readers' caches.

use std::ops::Range;

use strandline_records::Batch;
use strandline_types::Offset;

use super::chain::PartitionChain;
use crate::compaction::download::Download;
use crate::compaction::prefetch::Prefetch;
use crate::error::TieringError;
use crate::manifest::ManifestView;

/// How much a download requests ahead. A history of small segments would otherwise take two round trips for each.
const PREFETCH_BYTES: u64 = 16 << 20;
/// One prefetch has at most this many segments.
const PREFETCH_SEGMENTS: usize = 1000;

/// The verified batches of some offsets, as one manifest has them.
pub struct RangeDownload<'a> {
    chain: &'a PartitionChain,
    view: ManifestView,
    offsets: Range<Offset>,
    /// The offset after the segments that were opened.
    opened_end: Offset,
    current: Option<Download<'a>>,
    prefetch: Prefetch,
    /// The offset after the segments of `prefetch`.
    prefetch_end: Offset,
}

impl std::fmt::Debug for RangeDownload<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RangeDownload")
            .field("offsets", &self.offsets)
            .finish_non_exhaustive()
    }
}

impl<'a> RangeDownload<'a> {
    pub(super) fn new(chain: &'a PartitionChain, offsets: Range<Offset>) -> Self {
        Self {
            chain,
            view: chain.view(),
            opened_end: offsets.start,
            prefetch_end: offsets.start,
            offsets,
            current: None,
            prefetch: Prefetch::default(),
        }
    }

    /// Returns the next batches that overlap the offsets, which may be none, or `None` at their end.
    /// Fails with [`TieringError::OutOfRange`] if the tier ends before them.
    pub async fn next(&mut self) -> Result<Option<Vec<Batch>>, TieringError> {
        loop {
            if let Some(download) = &mut self.current
                && let Some(mut batches) = download.next_with(&mut self.prefetch).await?
            {
                let Range { start, end } = self.offsets;
                batches.retain(|batch| {
                    batch.header().next_offset() > start && batch.header().base_offset < end
                });
                return Ok(Some(batches));
            }
            if self.opened_end >= self.offsets.end {
                return Ok(None);
            }
            self.open_next().await?;
        }
    }

    async fn open_next(&mut self) -> Result<(), TieringError> {
        let offset = self.opened_end;
        let Some(entry) = self.view.segment_for_offset(offset).await? else {
            let log_start_offset = self.view.log_start_offset();
            return Err(TieringError::OutOfRange {
                offset,
                log_start_offset,
                end_offset: self.view.end_offset().unwrap_or(log_start_offset),
            });
        };
        if !entry.is_gap() {
            if offset >= self.prefetch_end {
                self.prefetch_from(offset).await;
            }
            let chain = self.chain;
            let download =
                Download::open_with(chain.bucket(), chain.keys(), &entry, &mut self.prefetch)
                    .await?;
            self.current = Some(download.within(&self.offsets));
        }
        self.opened_end = entry.next_offset();
        Ok(())
    }

    /// Takes only whole segments, because the requests for a part depend on its index.
    async fn prefetch_from(&mut self, offset: Offset) {
        let mut requests = Vec::new();
        self.prefetch_end = offset;
        for _ in 0..PREFETCH_SEGMENTS {
            let next = self.view.segment_for_offset(self.prefetch_end).await;
            let Some(entry) = next.ok().flatten().filter(|entry| {
                entry.base_offset >= self.offsets.start && entry.next_offset() <= self.offsets.end
            }) else {
                break;
            };
            if !entry.is_gap() {
                requests.extend(Download::requests(self.chain.keys(), &entry));
            }
            self.prefetch_end = entry.next_offset();
        }
        self.prefetch = Prefetch::new(self.chain.bucket(), PREFETCH_BYTES, requests.into_iter());
    }
}
