//! Fetches a run of consecutive chunks in one request.
//!
//! One request costs as much as several megabytes of data, both in load on the store and in fees.
//! Read-ahead therefore fetches runs of chunks. Each chunk is delivered as soon as it arrives.
//!
//! **Retries**: a run is not retried. Its missing chunks are fetched separately, with the usual
//! retries.

use std::sync::Arc;

use parking_lot::Mutex;
use strandline_bucket::RangeRead;
use tokio::sync::{SemaphorePermit, oneshot};

use super::chunk_cache::ChunkHandle;
use super::fill::{Fetcher, Purpose, SegmentRef};
use super::plan::Part;

/// Concurrent requests of read-ahead. By default, this leaves 16 of the bucket's slots to other reads.
pub(crate) const PREFETCH_REQUESTS: usize = 48;

impl Fetcher {
    /// Returns handles to consecutive chunks. Fetches the uncached chunks in as few requests as
    /// possible.
    pub(crate) fn prefetch(&self, segment: &SegmentRef, parts: &[Part]) -> Vec<ChunkHandle> {
        let mut handles = Vec::with_capacity(parts.len());
        let mut rest = parts;
        while let [first, ..] = rest {
            let is_absent =
                |part: &&Part| !self.cache.is_cached_or_pending(&segment.layout.key(**part));
            let absent = rest.iter().take_while(is_absent).count();
            if absent > 1 {
                handles.extend(self.run(segment, &rest[..absent]));
                rest = &rest[absent..];
            } else {
                handles.push(self.handle(segment, *first, Purpose::Prefetch(None)));
                rest = &rest[1..];
            }
        }
        handles
    }

    /// Waits until another prefetch may start. A quarter of the bucket's reads stays free for others.
    pub(super) async fn prefetch_slot(&self) -> Option<SemaphorePermit<'_>> {
        let allowed = (self.bucket.read_limit() * 3 / 4).max(1);
        let weight = PREFETCH_REQUESTS.div_ceil(allowed) as u32;
        self.prefetch_slots.acquire_many(weight).await.ok()
    }

    fn run(&self, segment: &SegmentRef, parts: &[Part]) -> Vec<ChunkHandle> {
        let (senders, pieces): (Vec<_>, Vec<_>) = parts.iter().map(|_| oneshot::channel()).unzip();
        let handles = parts.iter().zip(pieces);
        let handles = handles
            .map(|(part, piece)| self.handle(segment, *part, Purpose::Prefetch(Some(piece))))
            .collect();
        let starts = parts.iter().map(|part| segment.layout.range(*part).start);
        let ends = parts.iter().map(|part| segment.layout.range(*part).end);
        let start = starts.min().unwrap_or_default();
        let end = ends.max().unwrap_or_default();
        let (fetcher, key) = (self.clone(), Arc::clone(&segment.key));
        let piece_bytes = segment.layout.chunk_bytes;
        self.cache.background().spawn("fetch a run of chunks", async move {
            let _slot = fetcher.prefetch_slot().await;
            let senders = Mutex::new(senders.into_iter());
            let deliver = |read: RangeRead| {
                if let Some(sender) = senders.lock().next() {
                    // The receiver is gone if another fetch delivered the chunk first.
                    let _ = sender.send(read);
                }
            };
            let fetched = fetcher
                .bucket
                .get_pieces(&key, start..end, piece_bytes, &deliver);
            if let Err(error) = fetched.await {
                tracing::debug!(%key, %error, "multi-chunk request failed; fetching the chunks separately");
            }
        });
        handles
    }
}
