//! Sends a segment object within the broker's upload memory.
//!
//! A request's body stays in memory until the request ends, because a retry sends it again. The next
//! request reuses its buffers.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use strandline_bucket::{Bucket, PutBody};
use strandline_env::{Background, BufferPool, Clock, yield_processor};

use crate::error::TieringError;
use crate::read::budget::ByteBudget;
use crate::segment_object::{SegmentMetadata, SegmentObjectWriter, SegmentSummary, crc};
use crate::upload::feed::Feed;
use crate::upload::sizes::{Sizes, UploadPlan};
use crate::upload::source::SegmentSource;

/// The buffers of full requests exceed the reserved memory by less than its size divided by this.
const EXCESS_DIVISOR: u64 = 32;

/// The memory and the threads that all uploads of a broker share.
#[derive(Debug, Clone)]
pub(crate) struct Transfers {
    memory: ByteBudget,
    /// A buffer is allocated only if none is idle, so the used and the idle ones together fit into `memory`.
    buffers: BufferPool,
    sizes: Arc<Mutex<Sizes>>,
    background: Background,
}

/// An upload that counts in [`Sizes`] until it is dropped.
struct Running<'a>(&'a Mutex<Sizes>, UploadPlan);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.lock().end(self.1);
    }
}

impl Transfers {
    pub(crate) fn new(
        memory_bytes: u64,
        max_put_bytes: u64,
        connections: usize,
        background: Background,
        clock: Clock,
    ) -> Self {
        let mut sizes = Sizes::new(memory_bytes, max_put_bytes);
        sizes.connections = connections.max(1);
        let buffer_bytes = memory_bytes.saturating_add(memory_bytes / EXCESS_DIVISOR);
        Self {
            memory: ByteBudget::new(memory_bytes),
            buffers: BufferPool::new(usize::try_from(buffer_bytes).unwrap_or(usize::MAX), clock),
            sizes: Arc::new(Mutex::new(sizes)),
            background,
        }
    }

    /// Runs work that blocks, at the priority of the uploads.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, TieringError> {
        let done = self.background.run("prepare an upload", async {
            tokio::task::spawn_blocking(work).await
        });
        done.await
            .and_then(Result::ok)
            .ok_or(TieringError::Cancelled)
    }

    /// Writes the batches of `source` and the tail that `writer` builds from them.
    pub(super) async fn send(
        &self,
        bucket: Arc<Bucket>,
        key: String,
        source: Arc<dyn SegmentSource>,
        writer: SegmentObjectWriter,
        is_backlog: bool,
    ) -> Result<SegmentSummary, TieringError> {
        let plan = self.sizes.lock().begin(source.size_in_bytes(), is_backlog);
        let _running = Running(&self.sizes, plan);
        let reader = Box::new(PartReader {
            feed: Feed::new(Arc::clone(&source), self.buffers.clone()),
            source,
            writer,
            memory: self.memory.clone(),
            plan,
            position: 0,
        });
        let sent = self.background.run("upload a segment", async move {
            if let Some(part_bytes) = plan.part_bytes {
                return put_parts(&bucket, &key, reader, part_bytes).await;
            }
            let (body, Remainder::Tail(_, summary)) = reader.next().await? else {
                unreachable!("without a part size, the first part has the whole object");
            };
            bucket.put(&key, body).await?;
            Ok(*summary)
        });
        sent.await.ok_or(TieringError::Cancelled)?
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

/// Produces the object's bytes as upload parts. No part is larger than the first.
struct PartReader {
    source: Arc<dyn SegmentSource>,
    writer: SegmentObjectWriter,
    feed: Feed,
    memory: ByteBudget,
    plan: UploadPlan,
    position: u64,
}

/// The state after a part.
enum Remainder {
    More(Box<PartReader>),
    /// The bytes of the tail that did not fit into the part.
    Tail(Bytes, Box<SegmentSummary>),
}

fn take(from: &mut Bytes, max_bytes: u64) -> Bytes {
    from.split_to(max_bytes.min(from.len() as u64) as usize)
}

impl PartReader {
    /// Waits for memory and reads the next part.
    async fn next(self: Box<Self>) -> Result<(PutBody, Remainder), TieringError> {
        let limit = self
            .plan
            .part_bytes
            .map_or(u64::MAX, |part_bytes| self.position + part_bytes);
        // Recompression never adds bytes.
        let left = self.source.size_in_bytes() - self.position;
        let reservation = self
            .memory
            .acquire(left.min(self.plan.reserved_bytes))
            .await;
        let read = tokio::task::spawn_blocking(move || {
            let (pieces, crc, rest) = self.read_until(limit)?;
            Ok((PutBody::reserved(pieces, crc, reservation), rest))
        });
        read.await.map_err(|_| TieringError::Cancelled)?
    }

    /// Returns the pieces of a part and their CRC-32C.
    fn read_until(
        mut self: Box<Self>,
        limit: u64,
    ) -> Result<(Vec<Bytes>, u32, Remainder), TieringError> {
        let base_offset = self.source.base_offset();
        let damaged = |why| TieringError::DamagedSource { base_offset, why };
        let mut pieces = Vec::new();
        let mut crc = 0;
        while self.position < limit && !self.feed.is_done() {
            let bytes = self.feed.next(limit - self.position)?;
            crc = crc::join(crc, self.writer.push(&bytes).map_err(damaged)?, bytes.len());
            self.position += bytes.len() as u64;
            pieces.push(bytes);
            yield_processor();
        }
        if !self.feed.is_done() {
            return Ok((pieces, crc, Remainder::More(self)));
        }
        if self.source.is_local_log() {
            let epochs = self.source.leader_epochs();
            self.writer.check_epochs(&epochs).map_err(damaged)?;
        }
        // The check of a local index reads its whole segment, and only an abort marker has an entry.
        let aborted = match self.source.is_local_log() && !self.writer.may_have_aborts() {
            true => Vec::new(),
            false => self.source.aborted_transactions()?,
        };
        let metadata = SegmentMetadata {
            aborted,
            epochs: self.source.leader_epochs(),
            producer_snapshot: self.source.producer_snapshot()?,
        };
        let (mut tail, summary) = self
            .writer
            .finish(self.source.next_offset(), metadata)
            .map_err(damaged)?;
        let last = take(&mut tail, limit - self.position);
        crc = crc32c::crc32c_append(crc, &last);
        pieces.push(last);
        Ok((pieces, crc, Remainder::Tail(tail, Box::new(summary))))
    }
}
