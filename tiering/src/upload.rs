//! Uploads a range of the local log as a segment object and verifies it. Rules: S-1, S-3, S-7.
//!
//! **Crash safety**: a crash before the commit leaves an object that no manifest references.
//! **Retries**: the caller starts again with a new object name. **Cancellation**: has the same
//! effect as a crash.

mod transfer;

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::{Bucket, BucketErrorKind};
use strandline_env::random_uuid;
use strandline_types::{Offset, TopicId};

use crate::error::TieringError;
use crate::key::{PartitionKeys, SegmentName};
use crate::manifest::{Encoding, SegmentEntry};
use crate::segment_object::seek_hints::SEEK_HINTS_TAG;
use crate::segment_object::{
    AbortedTransaction, EpochStart, SegmentObjectWriter, SegmentSummary, WriterOptions,
};
use crate::wire::TaggedFields;
pub(crate) use transfer::Transfers;

/// A range of consecutive batches already written to the local log. Its methods may block on the
/// disk, so they are called on a blocking thread.
pub trait SegmentSource: Send + Sync + 'static {
    /// Returns the first offset of the range.
    fn base_offset(&self) -> Offset;
    /// Returns the offset after the range.
    fn next_offset(&self) -> Offset;
    /// Returns the total size of the batches.
    fn size_in_bytes(&self) -> u64;
    /// Returns the leader epochs that intersect the range, oldest first. If the list is empty, the
    /// uploader derives them from the batches (S-4).
    fn leader_epochs(&self) -> Vec<EpochStart>;
    /// Returns the transactions whose abort markers are in the range.
    fn aborted_transactions(&self) -> io::Result<Vec<AbortedTransaction>>;
    /// Returns the producer state at the end of the range, in Kafka's format. May be empty.
    fn producer_snapshot(&self) -> io::Result<Bytes>;
    /// Reads exactly `len` bytes starting at `position`.
    fn read_at(&self, position: u64, len: usize) -> io::Result<Bytes>;
}

/// The result of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Uploaded {
    /// The committed segment.
    pub entry: SegmentEntry,
    /// Number of the manifest that holds it.
    pub manifest_number: u64,
}

pub(crate) struct Uploader<'a> {
    pub(crate) bucket: &'a Arc<Bucket>,
    pub(crate) keys: &'a PartitionKeys,
    pub(crate) topic_id: TopicId,
    pub(crate) partition: i32,
    pub(crate) options: WriterOptions,
    pub(crate) transfers: &'a Transfers,
}

impl Uploader<'_> {
    /// Writes the object. Commit the returned entry only after [`Uploader::verify`] succeeds.
    pub(crate) async fn write(
        &self,
        source: Arc<dyn SegmentSource>,
        leader_epoch: i32,
        now_ms: i64,
    ) -> Result<(SegmentEntry, SegmentSummary), TieringError> {
        let base_offset = source.base_offset();
        let name = SegmentName {
            base_offset,
            leader_epoch,
            uuid: random_uuid(),
        };
        let key = self.keys.segment(&name);
        let options = self.options.for_size(source.size_in_bytes());
        let writer = SegmentObjectWriter::new(options, self.topic_id, self.partition, base_offset);
        let bucket = Arc::clone(self.bucket);
        let summary = self.transfers.send(bucket, key, source, writer).await?;
        Ok((entry(name, &summary, now_ms), summary))
    }

    /// Checks the object's size and footer with one ranged GET.
    pub(crate) async fn verify(
        &self,
        entry: &SegmentEntry,
        summary: &SegmentSummary,
    ) -> Result<(), TieringError> {
        let key = &self.keys.segment(&entry.name());
        let check_size = |found: u64| {
            let sent = summary.object_bytes;
            if found == sent {
                return Ok(());
            }
            let why = format!("it has {found} bytes, but {sent} were uploaded");
            Err(TieringError::corrupt(key, why))
        };
        let start = summary.object_bytes - summary.footer_bytes;
        let read = self
            .bucket
            .get_range(key, start..summary.object_bytes)
            .await;
        let read = match read {
            // The store rejects a range that starts after the end of a truncated object.
            Err(error) if error.kind() == BucketErrorKind::Invalid => {
                check_size(self.bucket.head(key).await?.size)?;
                return Err(error.into());
            }
            read => read?,
        };
        check_size(read.object_size)?;
        if crc32c::crc32c(&read.bytes) != summary.footer_crc {
            return Err(TieringError::corrupt(
                key,
                "its footer is not what was uploaded",
            ));
        }
        Ok(())
    }
}

fn entry(name: SegmentName, summary: &SegmentSummary, now_ms: i64) -> SegmentEntry {
    let footer = &summary.footer;
    let mut tagged = TaggedFields::default();
    if let Some(hints) = &summary.seek_hints {
        tagged.set(SEEK_HINTS_TAG, hints.clone());
    }
    SegmentEntry {
        base_offset: name.base_offset,
        last_offset: footer.last_offset,
        leader_epoch: name.leader_epoch,
        uuid: name.uuid,
        log_bytes: footer.log_bytes,
        object_bytes: summary.object_bytes,
        log_crc: footer.log_crc,
        footer_crc: summary.footer_crc,
        block_bytes: footer.block_bytes,
        min_timestamp: footer.min_timestamp,
        max_timestamp: footer.max_timestamp,
        created_ms: now_ms,
        has_aborted: summary.has_aborted,
        contiguous: footer.contiguous,
        epochs: summary.epochs.clone(),
        encoding: Encoding::Batches,
        logical_bytes: footer.log_bytes,
        records: footer.records,
        location: 0,
        tagged,
    }
}
