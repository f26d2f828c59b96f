//! Reads a range piece by piece.

use std::ops::Range;
use std::time::Duration;

use object_store::{Error, GetRange};
use tokio::sync::Notify;

use crate::body;
use crate::bucket::{Bucket, RangeRead};
use crate::error::BucketError;
use crate::metrics::Op;
use crate::retry::RetryPolicy;

/// A request has stalled if no step completes within this multiple of the read timeout.
const STALL_FACTOR: u32 = 2;

impl Bucket {
    /// Like [`Bucket::get_range`], for consecutive pieces of these sizes. Each has its own buffer.
    pub async fn get_pieces(
        &self,
        key: &str,
        start: u64,
        sizes: &[u64],
    ) -> Result<Vec<RangeRead>, BucketError> {
        let path = &self.path(key);
        let end = start + sizes.iter().sum::<u64>();
        self.retrying(Op::Get, key, self.retry.read, || async move {
            let result = self
                .begin_get(path, Some(GetRange::Bounded(start..end)))
                .await?;
            let object_size = result.meta.size;
            let mut pieces = Vec::new();
            let deliver = |bytes| pieces.push(RangeRead { bytes, object_size });
            body::collect_pieces(result, &self.buffers, sizes, deliver).await?;
            let len = pieces.iter().map(|piece| piece.bytes.len() as u64).sum();
            Ok((pieces, len))
        })
        .await
    }

    /// Reads `range` in one request and calls `deliver` as soon as each piece of `piece_bytes` has
    /// arrived. The range must be inside the object.
    ///
    /// The request is not retried. After an error, read the missing pieces with
    /// [`Bucket::get_pieces`]. The request gets one read timeout per `step_bytes`, but a stalled
    /// request fails earlier.
    pub async fn stream_pieces(
        &self,
        key: &str,
        range: Range<u64>,
        piece_bytes: u64,
        step_bytes: u64,
        deliver: &(dyn Fn(RangeRead) + Sync),
    ) -> Result<(), BucketError> {
        let path = &self.path(key);
        let range = &range;
        let progress = &Notify::new();
        let len = range.end.saturating_sub(range.start);
        let steps = u32::try_from(len.div_ceil(step_bytes.max(1))).unwrap_or(u32::MAX);
        let timeout = self.retry.read.request_timeout;
        let policy = RetryPolicy {
            attempts: 1,
            request_timeout: timeout.saturating_mul(steps.max(1)),
            ..self.retry.read
        };
        self.retrying(Op::Get, key, policy, || async move {
            let read = async {
                let result = self
                    .begin_get(path, Some(GetRange::Bounded(range.clone())))
                    .await?;
                let object_size = result.meta.size;
                let mut in_step = 0;
                let deliver = |bytes| {
                    in_step += piece_bytes;
                    if in_step >= step_bytes {
                        in_step = 0;
                        progress.notify_one();
                    }
                    deliver(RangeRead { bytes, object_size });
                };
                body::collect_pieces(result, &self.buffers, &[piece_bytes], deliver).await
            };
            tokio::select! {
                biased;
                read = read => read.map(|()| ((), len)),
                error = self.stalled(progress, timeout * STALL_FACTOR) => Err(error),
            }
        })
        .await
    }

    /// Returns the recent mean time until the store starts to respond to a ranged GET.
    pub fn latency(&self) -> Duration {
        self.gets.latency()
    }

    /// Returns how many reads may be in flight. The number falls while the store is overloaded.
    pub fn read_limit(&self) -> usize {
        self.reads.limit()
    }

    async fn stalled(&self, progress: &Notify, limit: Duration) -> Error {
        while self.clock.timeout(limit, progress.notified()).await.is_ok() {}
        Error::Generic {
            store: "the store",
            source: format!("the response stalled for {limit:?}").into(),
        }
    }
}
