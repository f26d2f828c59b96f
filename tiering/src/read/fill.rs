//! Downloads parts of segment objects and verifies them before they are cached or returned.
//!
//! **Retries**: the bucket's policies apply. Corrupt data is fetched once more, in case it was
//! corrupted in transit.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_bucket::{Bucket, BucketErrorKind, RangeRead};
use tokio::sync::{Semaphore, oneshot};
use uuid::Uuid;

use super::budget::ByteBudget;
use super::chunk_cache::{ChunkCache, ChunkHandle};
use super::plan::{ChunkLayout, Part};
use crate::error::TieringError;
use crate::key::PartitionKeys;
use crate::manifest::SegmentEntry;
use crate::metrics::TieringMetrics;
use crate::segment_object::SegmentTail;
use crate::wire::DecodeError;

/// Receives one chunk of a run, or an error if the run fails before that chunk.
pub(crate) type Piece = oneshot::Receiver<RangeRead>;

/// State shared by the cold reads of all partitions.
#[derive(Debug, Clone)]
pub(crate) struct Fetcher {
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) cache: ChunkCache,
    pub(crate) tails: Arc<TailCache>,
    /// Limits the requests of read-ahead, so that waiting readers do not queue after them.
    pub(crate) prefetch_slots: Arc<Semaphore>,
    /// Objects up to this size are fetched whole, even if they exceed a chunk.
    pub(crate) whole_bytes: u64,
    /// Limits the bytes being downloaded for waiting readers. Read-ahead has its own budget.
    pub(crate) fill_budget: ByteBudget,
    /// A response that holds a slice of a chunk keeps the whole chunk in memory. This budget limits
    /// that overhead.
    pub(crate) response_budget: ByteBudget,
    pub(crate) chunk_bytes: u64,
    /// Maximum size of a request for several chunks.
    pub(crate) run_bytes: u64,
    pub(crate) metrics: TieringMetrics,
}

/// Why a part is downloaded.
#[derive(Debug)]
pub(crate) enum Purpose {
    /// A reader waits for it.
    Read,
    /// Read-ahead wants it, possibly as a piece of a multi-chunk request.
    Prefetch(Option<Piece>),
}

/// One segment object to read from.
#[derive(Debug, Clone)]
pub(crate) struct SegmentRef {
    pub(crate) entry: Arc<SegmentEntry>,
    pub(crate) key: Arc<str>,
    pub(crate) layout: ChunkLayout,
}

impl SegmentRef {
    pub(crate) fn new(keys: &PartitionKeys, entry: SegmentEntry, chunk_bytes: u64) -> Self {
        Self {
            key: keys.object(&entry).into(),
            layout: ChunkLayout::of(&entry, chunk_bytes),
            entry: Arc::new(entry),
        }
    }

    /// Reads a range. If the store rejects it as past the end, the object is truncated, which
    /// counts as corruption.
    pub(crate) async fn read(
        &self,
        bucket: &Bucket,
        range: Range<u64>,
    ) -> Result<Result<RangeRead, DecodeError>, TieringError> {
        match bucket.get_range(&self.key, range).await {
            Ok(read) => Ok(Ok(read)),
            Err(error) if error.kind() == BucketErrorKind::Invalid => {
                Ok(Err(DecodeError::Invalid(error.to_string())))
            }
            Err(error) if error.is_not_found() => Err(TieringError::Missing {
                key: self.key.to_string(),
                last_offset: self.entry.last_offset,
            }),
            Err(error) => Err(error.into()),
        }
    }

    /// Checks the size and the checksums of a downloaded part. A chunk needs the `tail`.
    pub(crate) fn check(
        &self,
        part: Part,
        read: RangeRead,
        tail: Option<&SegmentTail>,
    ) -> Result<Bytes, DecodeError> {
        let range = self.layout.range(part);
        let want = range.end.saturating_sub(range.start);
        if read.bytes.len() as u64 != want || read.object_size != self.entry.object_bytes {
            return Err(self.wrong_size(read.object_size));
        }
        check(&self.entry, part, range.start, read.bytes, tail)
    }

    /// Returns the error for an object whose size differs from its manifest entry.
    pub(crate) fn wrong_size(&self, size: u64) -> DecodeError {
        let expected = self.entry.object_bytes;
        DecodeError::Invalid(format!("it has {size} bytes, {expected} are expected"))
    }
}

impl Fetcher {
    pub(crate) fn segment(&self, keys: &PartitionKeys, entry: SegmentEntry) -> SegmentRef {
        let chunk_bytes = self.part_bytes(&entry);
        SegmentRef::new(keys, entry, chunk_bytes)
    }

    /// Returns the chunk size for a segment. A small object is one chunk.
    pub(crate) fn part_bytes(&self, entry: &SegmentEntry) -> u64 {
        if (self.chunk_bytes..=self.whole_bytes).contains(&entry.object_bytes) {
            entry
                .object_bytes
                .next_multiple_of(entry.block_bytes.max(1).into())
        } else {
            self.chunk_bytes
        }
    }

    /// Returns a handle to the verified bytes of a part, and fetches them if necessary.
    pub(crate) fn part(&self, segment: &SegmentRef, part: Part) -> ChunkHandle {
        self.handle(segment, part, Purpose::Read)
    }

    pub(crate) fn handle(&self, segment: &SegmentRef, part: Part, purpose: Purpose) -> ChunkHandle {
        let this = self.clone();
        let segment = segment.clone();
        self.cache
            .get(segment.layout.key(part), move || async move {
                this.fetch(segment, part, purpose).await
            })
    }

    /// Returns the tail of a segment object: the indexes, checksums and footer after the batches.
    pub(crate) async fn tail(
        &self,
        segment: &SegmentRef,
    ) -> Result<Arc<SegmentTail>, TieringError> {
        self.tail_from(segment, None).await
    }

    /// Like `tail`. The caller passes the part that contains the tail, if it has requested that part.
    pub(super) async fn tail_from(
        &self,
        segment: &SegmentRef,
        handle: Option<ChunkHandle>,
    ) -> Result<Arc<SegmentTail>, TieringError> {
        if let Some(tail) = self.tails.get(segment.entry.uuid) {
            return Ok(tail);
        }
        let part = if segment.layout.is_whole() {
            Part::Whole
        } else {
            Part::Tail
        };
        let handle = handle.unwrap_or_else(|| self.part(segment, part));
        let mut bytes = handle.get().await?;
        if part == Part::Whole {
            // Copy the indexes, so that they do not keep the batches in memory.
            let start = usize::try_from(segment.entry.log_bytes).unwrap_or(usize::MAX);
            bytes = Bytes::copy_from_slice(bytes.get(start..).unwrap_or_default());
        }
        let tail = parse_tail(&segment.entry, &bytes)
            .map_err(|error| TieringError::corrupt(&segment.key, error.to_string()))?;
        let tail = Arc::new(tail);
        self.tails.put(segment.entry.uuid, &tail);
        Ok(tail)
    }

    // Returns a boxed future because of recursion: fetching a chunk also fetches the tail.
    fn fetch(
        self,
        segment: SegmentRef,
        part: Part,
        mut purpose: Purpose,
    ) -> BoxFuture<'static, Result<Bytes, TieringError>> {
        async move {
            let mut damage = None;
            for _ in 0..2 {
                match self.fetch_once(&segment, part, &mut purpose).await? {
                    Ok(bytes) => return Ok(bytes),
                    Err(error) => {
                        tracing::warn!(key = %segment.key, ?part, %error, "received corrupt data from the store; the read fails if both attempts are corrupt");
                        damage = Some(error);
                    }
                }
            }
            Err(match damage {
                Some(error) => TieringError::undecodable(&segment.key, error),
                None => TieringError::corrupt(&segment.key, ""),
            })
        }
        .boxed()
    }

    /// Returns the unverified bytes of `part`. Takes them from the multi-chunk request that
    /// delivers it. If there is no such request or it failed, sends a separate request.
    async fn bytes(
        &self,
        segment: &SegmentRef,
        part: Part,
        purpose: &mut Purpose,
    ) -> Result<Result<RangeRead, DecodeError>, TieringError> {
        let range = segment.layout.range(part);
        if let Purpose::Prefetch(piece) = purpose {
            if let Some(piece) = piece.take()
                && let Ok(read) = piece.await
            {
                return Ok(Ok(read));
            }
            let _slot = self.prefetch_slot().await;
            return segment.read(&self.bucket, range).await;
        }
        // The tail does not wait for the budget, because chunks cannot be verified without its
        // checksums.
        let _share = match part {
            Part::Tail => None,
            _ => Some(
                self.fill_budget
                    .acquire(range.end.saturating_sub(range.start))
                    .await,
            ),
        };
        segment.read(&self.bucket, range).await
    }

    async fn fetch_once(
        &self,
        segment: &SegmentRef,
        part: Part,
        purpose: &mut Purpose,
    ) -> Result<Result<Bytes, DecodeError>, TieringError> {
        let read = self.bytes(segment, part, purpose);
        let (read, tail) = match part {
            // Fetch the chunk and the tail concurrently, so that the first read of a segment waits
            // for only one round trip.
            Part::Chunk(_) => {
                let (read, tail) = futures::join!(read, self.tail(segment));
                (read?, Some(tail?))
            }
            Part::Tail | Part::Whole => (read.await?, None),
        };
        let read = match read {
            Ok(read) => read,
            Err(why) => return Ok(Err(why)),
        };
        self.metrics
            .cold_fetch_bytes
            .inc_by(read.bytes.len() as u64);
        Ok(segment.check(part, read, tail.as_deref()))
    }
}

fn check(
    entry: &SegmentEntry,
    part: Part,
    start: u64,
    bytes: Bytes,
    tail: Option<&SegmentTail>,
) -> Result<Bytes, DecodeError> {
    match (part, tail) {
        (Part::Chunk(_), Some(tail)) => tail.verify(start, &bytes)?,
        (Part::Chunk(_), None) => return Err(DecodeError::Short("the indexes")),
        (Part::Tail, _) => {
            parse_tail(entry, &bytes)?;
        }
        (Part::Whole, _) => {
            let tail = parse_tail(entry, &bytes)?;
            let log = usize::try_from(entry.log_bytes).unwrap_or(usize::MAX);
            tail.verify(
                0,
                bytes.get(..log).ok_or(DecodeError::Short("the batches"))?,
            )?;
        }
    }
    Ok(bytes)
}

/// Parses the tail and checks it against the manifest entry.
fn parse_tail(entry: &SegmentEntry, end: &Bytes) -> Result<SegmentTail, DecodeError> {
    let tail = SegmentTail::parse(end)?;
    let footer = &tail.footer;
    let same = footer.base_offset == entry.base_offset
        && footer.last_offset == entry.last_offset
        && footer.log_bytes == entry.log_bytes
        && footer.log_crc == entry.log_crc
        && footer.block_bytes == entry.block_bytes
        // This also covers the topic id and the partition.
        && tail.footer_crc == entry.footer_crc;
    if same {
        Ok(tail)
    } else {
        Err(DecodeError::Invalid(
            "its footer does not match the manifest".into(),
        ))
    }
}

/// An LRU cache of parsed indexes, bounded in bytes.
#[derive(Debug)]
pub(crate) struct TailCache {
    limit_bytes: usize,
    state: Mutex<TailCacheState>,
}

#[derive(Debug, Default)]
struct TailCacheState {
    tails: HashMap<Uuid, (Arc<SegmentTail>, u64)>,
    bytes: usize,
    clock: u64,
}

impl TailCache {
    pub(crate) fn new(limit_bytes: usize) -> Self {
        Self {
            limit_bytes,
            state: Mutex::default(),
        }
    }

    pub(super) fn get(&self, uuid: Uuid) -> Option<Arc<SegmentTail>> {
        let mut state = self.state.lock();
        state.clock += 1;
        let now = state.clock;
        let (tail, used) = state.tails.get_mut(&uuid)?;
        *used = now;
        Some(Arc::clone(tail))
    }

    fn put(&self, uuid: Uuid, tail: &Arc<SegmentTail>) {
        let mut state = self.state.lock();
        state.clock += 1;
        let now = state.clock;
        if state.tails.insert(uuid, (Arc::clone(tail), now)).is_none() {
            state.bytes += tail.size_in_bytes();
        }
        while state.bytes > self.limit_bytes && state.tails.len() > 1 {
            let oldest = state
                .tails
                .iter()
                .min_by_key(|(_, (_, used))| *used)
                .map(|(u, _)| *u);
            match oldest.and_then(|uuid| state.tails.remove(&uuid)) {
                Some((tail, _)) => state.bytes -= tail.size_in_bytes(),
                None => break,
            }
        }
    }
}
