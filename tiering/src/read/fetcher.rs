//! The state that all cold reads share, and their access to the indexes of segment objects.

use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::Bucket;
use strandline_env::Background;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::budget::ByteBudget;
use super::chunk_cache::ChunkCache;
use super::index_cache::IndexCache;
use super::memory::ReadMemory;
use super::plan::Part;
use super::segment::SegmentRef;
use crate::error::TieringError;
use crate::key::PartitionKeys;
use crate::manifest::SegmentEntry;
use crate::metrics::TieringMetrics;
use crate::segment_object::{SegmentOutline, SegmentTail, WriterOptions};

/// Concurrent requests of read-ahead. By default, this leaves 16 of the bucket's slots to other reads.
pub(crate) const PREFETCH_REQUESTS: usize = 48;

/// State shared by the cold reads of all partitions. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Fetcher {
    pub(crate) bucket: Arc<Bucket>,
    /// Runs the fills.
    pub(crate) background: Background,
    pub(crate) cache: Arc<ChunkCache>,
    pub(crate) tails: Arc<IndexCache<SegmentTail>>,
    pub(crate) outlines: Arc<IndexCache<SegmentOutline>>,
    pub(crate) memory: Arc<ReadMemory>,
    /// Limits the requests of read-ahead, so that waiting readers do not queue after them.
    pub(crate) prefetch_slots: Arc<Semaphore>,
    /// A response that holds a slice of a chunk keeps the whole chunk in memory. This budget limits
    /// that overhead.
    pub(crate) response_budget: ByteBudget,
    pub(crate) chunk_bytes: u64,
    /// Maximum size of a request that a reader waits for. At least one chunk.
    pub(crate) request_bytes: u64,
    /// Maximum size of a request of read-ahead. At least `request_bytes`.
    pub(crate) run_bytes: u64,
    /// Objects up to this size take one request with their indexes, if the memory allows it.
    pub(crate) whole_bytes: u64,
    /// Gives the distance between index entries. A wrong distance costs a request at most.
    pub(crate) writer_options: WriterOptions,
    pub(crate) metrics: TieringMetrics,
}

impl Fetcher {
    pub(crate) fn segment(&self, keys: &PartitionKeys, entry: SegmentEntry) -> SegmentRef {
        SegmentRef::new(keys, entry, self.chunk_bytes)
    }

    /// Returns `true` if the object should take one request with its indexes.
    pub(crate) fn is_small(&self, segment: &SegmentRef) -> bool {
        segment.layout.is_whole() || segment.layout.object_bytes <= self.whole_bytes
    }

    /// Returns the tail of a segment object: the indexes, checksums and footer after the batches.
    pub(crate) async fn tail(
        &self,
        segment: &SegmentRef,
    ) -> Result<Arc<SegmentTail>, TieringError> {
        if let Some(tail) = self.tails.get(segment.entry.uuid) {
            return Ok(tail);
        }
        if !segment.layout.is_whole() {
            let bytes = self.indexes(segment, Part::Tail).await?;
            return self.parse_tail(segment, &bytes);
        }
        let whole = self.indexes(segment, Part::Whole).await?;
        // Copy the indexes, so that they do not keep the batches in memory.
        let start = usize::try_from(segment.entry.log_bytes).unwrap_or(usize::MAX);
        let bytes = Bytes::copy_from_slice(whole.get(start..).unwrap_or_default());
        self.parse_tail(segment, &bytes)
    }

    /// Parses and caches a tail, unless it is cached.
    pub(super) fn parse_tail(
        &self,
        segment: &SegmentRef,
        bytes: &Bytes,
    ) -> Result<Arc<SegmentTail>, TieringError> {
        if let Some(tail) = self.tails.get(segment.entry.uuid) {
            return Ok(tail);
        }
        let tail = segment.parse_tail(bytes).map(Arc::new);
        let tail = tail.map_err(|error| TieringError::corrupt(&segment.key, error.to_string()))?;
        self.tails
            .put(segment.entry.uuid, &tail, tail.size_in_bytes());
        Ok(tail)
    }

    /// Returns the outline of a segment object.
    pub(crate) async fn outline(
        &self,
        segment: &SegmentRef,
    ) -> Result<Arc<SegmentOutline>, TieringError> {
        match self.outlines.get(segment.entry.uuid) {
            Some(outline) => Ok(outline),
            None => Ok(self.outline_from(segment, &*self.tail(segment).await?)),
        }
    }

    /// Returns the outline if it needs no request.
    pub(crate) fn cached_outline(&self, segment: &SegmentRef) -> Option<Arc<SegmentOutline>> {
        let uuid = segment.entry.uuid;
        let from_tail = || Some(self.outline_from(segment, &*self.tails.get(uuid)?));
        self.outlines.get(uuid).or_else(from_tail)
    }

    fn outline_from(&self, segment: &SegmentRef, tail: &SegmentTail) -> Arc<SegmentOutline> {
        let options = self.writer_options.for_size(segment.entry.log_bytes);
        let outline = Arc::new(SegmentOutline::of(tail, options.index_interval_bytes));
        self.outlines
            .put(segment.entry.uuid, &outline, outline.size_in_bytes());
        outline
    }

    /// Returns `true` if [`Fetcher::outline`] would not wait.
    pub(crate) fn has_outline(&self, segment: &SegmentRef) -> bool {
        let uuid = segment.entry.uuid;
        self.outlines.get(uuid).is_some() || self.tails.get(uuid).is_some()
    }

    /// Waits until another prefetch may start. A quarter of the bucket's reads stays free for others.
    pub(super) async fn prefetch_slot(&self) -> Option<SemaphorePermit<'_>> {
        let allowed = (self.bucket.read_limit() * 3 / 4).max(1);
        let weight = PREFETCH_REQUESTS.div_ceil(allowed) as u32;
        self.prefetch_slots.acquire_many(weight).await.ok()
    }
}
