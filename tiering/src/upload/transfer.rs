//! Sends segment objects with the memory and the threads that a broker's uploads share.
//!
//! A request to a remote store streams its batches from their file. Other bodies stay in memory until
//! their request ends, and the next request reuses their buffers.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use strandline_bucket::Bucket;
use strandline_env::{Background, BufferPool, Clock, Task};

use crate::error::TieringError;
use crate::read::budget::ByteBudget;
use crate::segment_object::{SegmentObjectWriter, SegmentSummary};
use crate::upload::arrivals::Arrivals;
use crate::upload::feed::Feed;
use crate::upload::pace::Pace;
use crate::upload::parts::{PartReader, Remainder, take};
use crate::upload::sizes::{Sizes, UploadPlan};
use crate::upload::source::SegmentSource;

/// The buffers of full requests exceed the reserved memory by less than its size divided by this.
const EXCESS_DIVISOR: u64 = 32;

/// What all uploads of a broker share.
#[derive(Debug, Clone)]
pub(crate) struct Transfers {
    memory: ByteBudget,
    /// A buffer is allocated only if none is idle, so the used and the idle ones together fit into `memory`.
    buffers: BufferPool,
    pub(crate) sizes: Sizes,
    pub(crate) pace: Arc<Pace>,
    background: Background,
}

/// The object that an upload writes.
pub(super) struct Target {
    pub(super) bucket: Arc<Bucket>,
    pub(super) key: String,
    pub(super) writer: SegmentObjectWriter,
}

impl Transfers {
    pub(crate) fn new(sizes: Sizes, background: Background, clock: Clock) -> Self {
        let memory_bytes = sizes.memory_bytes;
        let buffer_bytes = memory_bytes.saturating_add(memory_bytes / EXCESS_DIVISOR);
        Self {
            memory: ByteBudget::new(memory_bytes),
            pace: Arc::new(Pace::new(clock.clone())),
            buffers: BufferPool::new(usize::try_from(buffer_bytes).unwrap_or(usize::MAX), clock),
            sizes,
            background,
        }
    }

    /// Runs work that blocks, at the priority of the uploads.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, TieringError> {
        let done = self.background.run("prepare an upload", async {
            strandline_env::spawn_blocking(work).await
        });
        done.await
            .and_then(Result::ok)
            .ok_or(TieringError::Cancelled)
    }

    /// Writes the batches of `source` and the tail that the target's writer builds from them.
    pub(super) async fn send(
        &self,
        target: Target,
        source: Arc<dyn SegmentSource>,
        is_backlog: bool,
    ) -> Result<SegmentSummary, TieringError> {
        let plan = self.sizes.plan(&*source, is_backlog);
        let sent = self.transfer(target, source, plan, None);
        let sent = self.background.run("upload a segment", sent);
        sent.await.ok_or(TieringError::Cancelled)?
    }

    /// Like [`Transfers::send`], for a range that still grows.
    pub(super) fn send_ahead(
        &self,
        target: Target,
        arrivals: Arrivals,
    ) -> Task<Result<SegmentSummary, TieringError>> {
        let plan = UploadPlan {
            part_bytes: Some(self.sizes.ahead_part_bytes()),
            reserved_bytes: None,
        };
        let sent = self.transfer(target, Arc::clone(&arrivals.source), plan, Some(arrivals));
        self.background.spawn("send a segment ahead", sent)
    }

    fn transfer(
        &self,
        target: Target,
        source: Arc<dyn SegmentSource>,
        plan: UploadPlan,
        arrivals: Option<Arrivals>,
    ) -> impl Future<Output = Result<SegmentSummary, TieringError>> + use<> {
        let Target {
            bucket,
            key,
            writer,
        } = target;
        let reader = Box::new(PartReader {
            writer,
            feed: Feed::new(source, self.buffers.clone()),
            memory: self.memory.clone(),
            hasher: bucket.hasher(),
            plan,
            arrivals,
            position: 0,
        });
        async move {
            if let Some(part_bytes) = plan.part_bytes {
                return put_parts(&bucket, &key, reader, part_bytes).await;
            }
            let (body, Remainder::Tail(_, summary)) = reader.next().await? else {
                unreachable!("without a part size, the first part has the whole object");
            };
            bucket.put(&key, body).await?;
            Ok(*summary)
        }
    }
}

async fn put_parts(
    bucket: &Bucket,
    key: &str,
    reader: Box<PartReader>,
    part_bytes: u64,
) -> Result<SegmentSummary, TieringError> {
    let outcome = Mutex::new(None);
    let read = &outcome;
    let parts = stream::try_unfold(Remainder::More(reader), |rest| async move {
        match rest {
            Remainder::More(reader) => reader.next().await.map(Some),
            Remainder::Tail(mut tail, summary) if !tail.is_empty() => {
                let part = take(&mut tail, part_bytes);
                Ok(Some((part.into(), Remainder::Tail(tail, summary))))
            }
            Remainder::Tail(_, summary) => {
                *read.lock() = Some(Ok(*summary));
                Ok(None)
            }
        }
    });
    // The bucket turns an error of the local log into its own error, so save the original.
    let parts = parts.map_err(|error: TieringError| {
        let text = error.to_string();
        *read.lock() = Some(Err(error));
        text
    });
    let put = bucket.put_parts(key, parts.boxed()).await;
    let summary = outcome.into_inner().transpose()?;
    put?;
    summary.ok_or(TieringError::Cancelled)
}
