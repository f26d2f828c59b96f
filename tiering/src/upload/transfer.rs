//! Sends a segment object in requests that are as large as the broker's upload memory allows.
//!
//! A request's body stays in memory until the request ends, because a retry sends it again.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use strandline_bucket::{Bucket, PutBody};
use strandline_env::{Background, yield_processor};

use crate::error::TieringError;
use crate::read::budget::ByteBudget;
use crate::segment_object::{Extras, SegmentObjectWriter, SegmentSummary};
use crate::upload::source::SegmentSource;

/// Size of one read from the local log. Other threads can run between two reads.
const READ_BYTES: u64 = 256 << 10;

/// The memory and the threads that all uploads of a broker share.
#[derive(Debug, Clone)]
pub(crate) struct Transfers {
    memory: ByteBudget,
    /// Ranges up to this size take one request. Larger ranges take parts of half this size.
    put_bytes: u64,
    background: Background,
}

impl Transfers {
    pub(crate) fn new(memory_bytes: u64, max_put_bytes: u64, background: Background) -> Self {
        Self {
            memory: ByteBudget::new(memory_bytes),
            // One slow request must leave memory for other partitions.
            put_bytes: max_put_bytes.min(memory_bytes / 2).max(2),
            background,
        }
    }

    /// Writes the batches of `source` and the tail that `writer` builds from them.
    pub(super) async fn send(
        &self,
        bucket: Arc<Bucket>,
        key: String,
        source: Arc<dyn SegmentSource>,
        writer: SegmentObjectWriter,
    ) -> Result<SegmentSummary, TieringError> {
        let (memory, size) = (self.memory.clone(), source.size_in_bytes());
        let is_single = size <= self.put_bytes;
        let part_bytes = if is_single { size } else { self.put_bytes / 2 };
        let reader = Box::new(PartReader {
            source,
            writer,
            memory,
            part_bytes,
            position: 0,
        });
        let sent = self.background.run("upload a segment", async move {
            if !is_single {
                return put_parts(&bucket, &key, reader).await;
            }
            let (body, Rest::Done(summary)) = reader.next().await? else {
                return Err(TieringError::Cancelled);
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
) -> Result<SegmentSummary, TieringError> {
    let outcome = Mutex::new(None);
    let read = &outcome;
    let parts = stream::try_unfold(Rest::More(reader), |rest| async move {
        match rest {
            Rest::More(reader) => reader.next().await.map(Some),
            Rest::Done(summary) => {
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

/// Produces the object's bytes as upload parts. The last part includes the tail.
struct PartReader {
    source: Arc<dyn SegmentSource>,
    writer: SegmentObjectWriter,
    memory: ByteBudget,
    part_bytes: u64,
    position: u64,
}

/// The state after a part.
enum Rest {
    More(Box<PartReader>),
    Done(Box<SegmentSummary>),
}

impl PartReader {
    /// Waits for memory and reads the next part.
    async fn next(self: Box<Self>) -> Result<(PutBody, Rest), TieringError> {
        let end = self
            .source
            .size_in_bytes()
            .min(self.position + self.part_bytes);
        let reservation = self.memory.acquire(end - self.position).await;
        let read = tokio::task::spawn_blocking(move || {
            let (pieces, rest) = self.read_until(end)?;
            Ok((PutBody::reserved(pieces, reservation), rest))
        });
        read.await.map_err(|_| TieringError::Cancelled)?
    }

    fn read_until(mut self: Box<Self>, end: u64) -> Result<(Vec<Bytes>, Rest), TieringError> {
        let base_offset = self.source.base_offset();
        let damaged = |why| TieringError::DamagedSource { base_offset, why };
        let mut pieces = Vec::new();
        while self.position < end {
            let len = READ_BYTES.min(end - self.position);
            let bytes = self.source.read_at(self.position, len as usize)?;
            self.writer.push(&bytes).map_err(damaged)?;
            self.position += len;
            pieces.push(bytes);
            yield_processor();
        }
        if end < self.source.size_in_bytes() {
            return Ok((pieces, Rest::More(self)));
        }
        let extras = Extras {
            aborted: self.source.aborted_transactions()?,
            epochs: self.source.leader_epochs(),
            producer_snapshot: self.source.producer_snapshot()?,
        };
        let (tail, summary) = self
            .writer
            .finish(self.source.next_offset(), extras)
            .map_err(damaged)?;
        pieces.push(tail);
        Ok((pieces, Rest::Done(Box::new(summary))))
    }
}
