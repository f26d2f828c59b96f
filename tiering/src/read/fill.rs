//! Downloads parts of segment objects and verifies them before they are cached or returned.
//!
//! One request costs as much as several megabytes of data, both in load on the store and in fees.
//! A fill therefore fetches a run of consecutive chunks in one request.
//!
//! **Retries**: a long run of read-ahead delivers each chunk as it arrives, and is not retried. Its
//! missing chunks take shorter requests, to which the bucket's policies apply. Corrupt data is
//! fetched once more, in case it was corrupted in transit.
//!
//! **Cancellation**: a fill runs in its own task, so it outlives the read that started it.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::{OptionFuture, join_all};
use strandline_bucket::RangeRead;
use tokio::sync::{OnceCell, SemaphorePermit, mpsc};

use super::budget::BytePermit;
use super::chunk_cache::{ChunkHandle, Promise};
use super::fetcher::Fetcher;
use super::plan::Part;
use super::segment::SegmentRef;
use crate::error::TieringError;
use crate::segment_object::SegmentOutline;
use crate::wire::DecodeError;

/// Why a part is downloaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A reader waits for it.
    Read,
    /// A fetch had no room for its partition, and one of the next fetches will wait for it.
    NextRead,
    /// Read-ahead wants it.
    Prefetch,
}

/// The memory of a part. The fill and the reader share it, because either may end first.
pub(crate) type Reserved = Option<Arc<BytePermit>>;

impl Fetcher {
    /// Returns handles to the verified bytes of ascending parts, and fetches the missing ones.
    pub(crate) fn request(
        &self,
        segment: &SegmentRef,
        parts: &[(Part, Reserved)],
        purpose: Purpose,
    ) -> Vec<ChunkHandle> {
        let mut handles = Vec::with_capacity(parts.len());
        let mut missing = Vec::new();
        for (part, memory) in parts {
            let (handle, promise) = self.cache.claim(segment.layout.key(*part));
            handles.push(handle);
            missing.extend(promise.map(|promise| Missing::new(segment, promise, memory.clone())));
        }
        if !missing.is_empty() {
            let fill = Fill {
                fetcher: self.clone(),
                segment: segment.clone(),
                purpose,
                outline: OnceCell::new(),
            };
            self.background.spawn("fetch chunks", fill.run(missing));
        }
        handles
    }

    /// Fetches a part that contains indexes. It needs no memory, because all chunks depend on it.
    pub(super) async fn indexes(
        &self,
        segment: &SegmentRef,
        part: Part,
    ) -> Result<Bytes, TieringError> {
        let handles = self.request(segment, &[(part, None)], Purpose::Read);
        handles[0].get().await
    }
}

/// A part that a fill must deliver.
struct Missing {
    promise: Promise,
    range: Range<u64>,
    memory: Reserved,
}

impl Missing {
    fn new(segment: &SegmentRef, promise: Promise, memory: Reserved) -> Self {
        let range = segment.layout.range(promise.key().part);
        Self {
            promise,
            range,
            memory,
        }
    }

    fn part(&self) -> Part {
        self.promise.key().part
    }
}

/// Consecutive parts.
type Run = VecDeque<Missing>;
/// The unverified bytes of a part.
type Received = Result<RangeRead, DecodeError>;

/// The fetch of some parts of one segment object.
struct Fill {
    fetcher: Fetcher,
    segment: SegmentRef,
    purpose: Purpose,
    outline: OnceCell<Result<Arc<SegmentOutline>, Arc<TieringError>>>,
}

impl Fill {
    async fn run(self, missing: Vec<Missing>) {
        let fetcher = &self.fetcher;
        let segment = &self.segment;
        let missing = join_all(missing.into_iter().map(|missing| self.load(missing))).await;
        let mut missing: Vec<_> = missing.into_iter().flatten().collect();
        let has_chunks = missing
            .iter()
            .any(|wanted| matches!(wanted.part(), Part::Chunk(_)));
        // The tail is fetched concurrently, so the first read of a segment waits for one round trip.
        let needs_tail = has_chunks && !fetcher.has_outline(segment);
        let tail = needs_tail.then(|| fetcher.cache.claim(segment.layout.key(Part::Tail)));
        if let Some((_, Some(promise))) = tail {
            missing.extend(self.load(Missing::new(segment, promise, None)).await);
        }
        let max_bytes = match self.purpose {
            Purpose::Read | Purpose::NextRead => fetcher.request_bytes,
            Purpose::Prefetch => fetcher.run_bytes,
        };
        let runs = self.runs(missing.into_iter(), max_bytes);
        let outline = OptionFuture::from(has_chunks.then(|| self.outline()));
        let downloads = join_all(runs.into_iter().map(|run| self.download(run)));
        // The chunks report an error of the outline.
        let _ = futures::join!(outline, downloads);
    }

    /// Delivers a part from the disk cache. Returns the part if it is not there.
    async fn load(&self, missing: Missing) -> Option<Missing> {
        let Some(bytes) = self.fetcher.cache.load(missing.promise.key()).await else {
            return Some(missing);
        };
        missing.promise.complete(Ok(bytes));
        None
    }

    /// Groups the parts into requests of up to `max_bytes`.
    fn runs(&self, missing: impl Iterator<Item = Missing>, max_bytes: u64) -> Vec<Run> {
        let is_small = self.fetcher.is_small(&self.segment);
        let mut runs: Vec<Run> = Vec::new();
        for next in missing {
            let continues = |run: &&mut Run| {
                let range = range_of(run);
                // No chunk of a run is usable before its tail, so a large object's tail comes alone.
                let fits = next.part() != Part::Tail && next.range.end - range.start <= max_bytes;
                range.end == next.range.start && (is_small || fits)
            };
            match runs.last_mut().filter(continues) {
                Some(run) => run.push_back(next),
                None => runs.push(Run::from([next])),
            }
        }
        runs
    }

    async fn download(&self, mut run: Run) {
        let range = range_of(&run);
        let request_bytes = self.fetcher.request_bytes;
        if run.len() > 1 && range.end - range.start > request_bytes && !has_tail(&run) {
            self.stream(&mut run).await;
        }
        let rest = self.runs(run.into_iter(), request_bytes);
        join_all(rest.into_iter().map(|run| self.fetch(run))).await;
    }

    /// Delivers each chunk as it arrives. After a failure, `run` keeps the missing chunks.
    async fn stream(&self, run: &mut Run) {
        let (sender, mut arrivals) = mpsc::channel(run.len());
        let fetcher = &self.fetcher;
        let key = &self.segment.key;
        let range = range_of(run);
        let request = async move {
            let _slot = self.slot().await;
            // The channel has room for all chunks.
            let send = |read| drop(sender.try_send(read));
            let chunk_bytes = self.segment.layout.chunk_bytes;
            let read =
                fetcher
                    .bucket
                    .stream_pieces(key, range, chunk_bytes, fetcher.request_bytes, &send);
            if let Err(error) = read.await {
                tracing::debug!(%key, %error, "a long request failed; fetching the rest in shorter ones");
            }
        };
        let deliveries = async {
            while let Some(read) = arrivals.recv().await
                && let Some(missing) = run.pop_front()
            {
                self.deliver(missing, Ok(read)).await;
            }
        };
        futures::join!(request, deliveries);
    }

    /// Fetches a run with retries, and then delivers its parts.
    async fn fetch(&self, run: Run) {
        let parts: Vec<_> = run.iter().map(Missing::part).collect();
        let slot = OptionFuture::from((parts != [Part::Tail]).then(|| self.slot())).await;
        let reads = self.segment.read_parts(&self.fetcher.bucket, &parts).await;
        drop(slot);
        match reads.map_err(Arc::new) {
            Ok(reads) => {
                // The deliveries are concurrent, because the chunks may wait for the tail.
                let pairs = run.into_iter().zip(reads);
                join_all(pairs.map(|(missing, read)| self.deliver(missing, read))).await;
            }
            Err(error) => {
                for missing in run {
                    missing.promise.complete(Err(Arc::clone(&error)));
                }
            }
        }
    }

    async fn slot(&self) -> Option<SemaphorePermit<'_>> {
        match self.purpose {
            Purpose::Read => None,
            Purpose::NextRead | Purpose::Prefetch => self.fetcher.prefetch_slot().await,
        }
    }

    async fn outline(&self) -> Result<Arc<SegmentOutline>, Arc<TieringError>> {
        let fetch = || async { self.fetcher.outline(&self.segment).await.map_err(Arc::new) };
        self.outline.get_or_init(fetch).await.clone()
    }

    async fn deliver(&self, missing: Missing, read: Received) {
        let verified = self.verified(missing.part(), read).await;
        if let Ok(bytes) = &verified {
            self.fetcher.cache.insert(missing.promise.key(), bytes);
        }
        // The reader may want to use the memory again as soon as it wakes.
        drop(missing.memory);
        missing.promise.complete(verified);
    }

    /// Returns the received bytes, or those of a second download if they are corrupt.
    async fn verified(&self, part: Part, read: Received) -> Result<Bytes, Arc<TieringError>> {
        let fetcher = &self.fetcher;
        let segment = &self.segment;
        let outline = match part {
            Part::Chunk(_) => Some(self.outline().await?),
            Part::Tail | Part::Whole => None,
        };
        let check = |read: Received| {
            let checked = read.and_then(|read| {
                fetcher
                    .metrics
                    .cold_fetch_bytes
                    .inc_by(read.bytes.len() as u64);
                segment.check(part, read, outline.as_deref())
            });
            checked.map_err(|error| {
                tracing::warn!(key = %segment.key, ?part, %error, "received corrupt data from the store; the read fails if both attempts are corrupt");
                TieringError::undecodable(&segment.key, error)
            })
        };
        let bytes = match check(read) {
            Ok(bytes) => bytes,
            // This rare request is boxed, because its state would enlarge that of every chunk.
            Err(_) => {
                check(Box::pin(segment.read(&fetcher.bucket, segment.layout.range(part))).await?)?
            }
        };
        if part == Part::Tail {
            // The read that wants the tail may have timed out. Its next attempt finds it cached.
            fetcher.parse_tail(segment, &bytes)?;
        }
        Ok(bytes)
    }
}

fn range_of(run: &Run) -> Range<u64> {
    let ends = run.front().zip(run.back());
    ends.map_or(0..0, |(first, last)| first.range.start..last.range.end)
}

fn has_tail(run: &Run) -> bool {
    run.back().is_some_and(|last| last.part() == Part::Tail)
}
