//! Downloads whole segment objects and applies the checks of a cold read (T-9).
//!
//! The checks cover every byte. The manifest has the checksum of the footer, the footer has those of
//! the sections, and one section has those of the batches.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::{StreamExt, TryStreamExt, stream};
use strandline_bucket::Bucket;
use tokio::sync::Semaphore;

use crate::error::{TieringError, retry_corrupt};
use crate::read::budget::ByteBudget;
use crate::read::plan::Part;
use crate::read::segment::SegmentRef;
use crate::segment_object::{SegmentOutline, SegmentTail};

/// Size of one request. A store does less work for a whole object than for its ranges.
pub(super) const CHUNK_BYTES: u64 = 16 << 20;
/// Number of objects checked concurrently, over all partitions.
pub(super) const PARALLEL_OBJECTS: usize = 64;
/// Number of concurrent requests for one object.
const PARALLEL_CHUNKS: usize = 8;
/// Memory for all downloads.
const MEMORY_BYTES: u64 = 256 << 20;

/// Checks segment objects within one memory budget.
#[derive(Debug)]
pub(super) struct SegmentChecker<'a> {
    bucket: &'a Arc<Bucket>,
    checked_bytes: &'a AtomicU64,
    memory: ByteBudget,
    objects: Semaphore,
}

impl<'a> SegmentChecker<'a> {
    pub(super) fn new(bucket: &'a Arc<Bucket>, checked_bytes: &'a AtomicU64) -> Self {
        Self {
            bucket,
            checked_bytes,
            memory: ByteBudget::new(MEMORY_BYTES),
            objects: Semaphore::new(PARALLEL_OBJECTS),
        }
    }

    /// Checks one object. `listed_size` is `None` if the object was not in the listing.
    pub(super) async fn check(
        &self,
        segment: &SegmentRef,
        listed_size: Option<u64>,
    ) -> Result<(), TieringError> {
        let layout = segment.layout;
        if let Some(size) = listed_size.filter(|size| *size != layout.object_bytes) {
            return Err(TieringError::undecodable(
                &segment.key,
                segment.wrong_size(size),
            ));
        }
        let _permit = self.objects.acquire().await;
        if layout.is_whole() {
            return self.part(segment, Part::Whole, None).await.map(drop);
        }
        let outline = self.part(segment, Part::Tail, None).await?;
        stream::iter(0..layout.log_bytes.div_ceil(layout.chunk_bytes))
            .map(|number| self.part(segment, Part::Chunk(number as u32), outline.clone()))
            .buffer_unordered(PARALLEL_CHUNKS)
            .map_ok(drop)
            .try_collect()
            .await
    }

    /// Checks a part in its own task, so that checksums use all cores. Returns the outline for
    /// [`Part::Tail`].
    async fn part(
        &self,
        segment: &SegmentRef,
        part: Part,
        outline: Option<Arc<SegmentOutline>>,
    ) -> Result<Option<Arc<SegmentOutline>>, TieringError> {
        let range = segment.layout.range(part);
        let size = range.end.saturating_sub(range.start);
        let memory = self.memory.acquire(size).await;
        let bucket = Arc::clone(self.bucket);
        let segment = segment.clone();
        let task = strandline_env::spawn("verify a part of a segment object", async move {
            let _memory = memory;
            let corrupt = |error| TieringError::undecodable(&segment.key, error);
            let bytes = retry_corrupt(|| async {
                let read = segment.read(&bucket, range.clone()).await?;
                read.and_then(|read| segment.check(part, read, outline.as_deref()))
                    .map_err(corrupt)
            })
            .await?;
            let parsed = (part == Part::Tail).then(|| SegmentTail::parse(&bytes));
            let outline = |tail| Arc::new(SegmentOutline::of(&tail, 0));
            parsed
                .transpose()
                .map(|tail| tail.map(outline))
                .map_err(corrupt)
        });
        let joined = task.join().await.and_then(Result::ok);
        let outline = joined.ok_or(TieringError::Cancelled)??;
        self.checked_bytes.fetch_add(size, Ordering::Relaxed);
        Ok(outline)
    }
}
