//! Reads a range of a partition's batches in order, without the readers' caches.

use std::ops::Range;

use strandline_records::Batch;
use strandline_types::Offset;

use super::chain::PartitionChain;
use crate::compaction::download::Download;
use crate::error::TieringError;
use crate::manifest::ManifestView;

/// The verified batches of some offsets, as one manifest has them.
pub struct RangeDownload<'a> {
    chain: &'a PartitionChain,
    view: ManifestView,
    offsets: Range<Offset>,
    /// The offset after the segments that were opened.
    opened_end: Offset,
    current: Option<Download<'a>>,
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
            offsets,
            current: None,
        }
    }

    /// Returns the next batches that overlap the offsets, which may be none, or `None` at their end.
    /// Fails with [`TieringError::OutOfRange`] if the tier ends before them.
    pub async fn next(&mut self) -> Result<Option<Vec<Batch>>, TieringError> {
        loop {
            if let Some(download) = &mut self.current
                && let Some(mut batches) = download.next().await?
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
            let download = Download::open(self.chain.bucket(), self.chain.keys(), &entry).await?;
            self.current = Some(download.within(&self.offsets));
        }
        self.opened_end = entry.next_offset();
        Ok(())
    }
}
