//! Reads a leader's records from either tier, and adds their terms to a [`RunBuilder`]. Rules: SE-20, SE-25.
//!
//! **Consistency**: a run must have every record that any later leader serves. So tiered records come from
//! the disk only if no cleaner can have removed one there. **Cancellation**: it changes only the builder.

use std::ops::Range;
use std::sync::Arc;

use strandline_env::Pool;
use strandline_records::{Batch, Record, Records, bounded_records};
use strandline_schemas::{Registry, RegistryUnavailable, Resolved, Texts, Wanted};
use strandline_search::Indexer;
use strandline_tiering::{RemotePartition, RunBuilder, TieringError};
use strandline_types::Offset;

use crate::partition::index_resources::IndexResources;
use crate::partition::{Partition, PartitionError};
use crate::reads::reader::Reader;
use crate::suspicion;

const DISK_READ_BYTES: usize = 1 << 20;
/// Other threads and tasks get the processor after this many bytes of batches.
const YIELD_BYTES: usize = 256 << 10;
/// One request for schemas looks at this many records.
const RECORDS_PER_RESOLUTION: usize = 1000;

/// Why a job has stopped early.
#[derive(Debug, thiserror::Error)]
pub(super) enum IndexError {
    /// The records were moved, replaced or deleted during the job, or the term has ended.
    #[error("the records have changed during the work")]
    Changed,
    /// The records from the builder's end up to `end_offset` are damaged or malformed.
    #[error("{why}")]
    Unreadable { end_offset: Offset, why: String },
    #[error(transparent)]
    Registry(#[from] RegistryUnavailable),
    #[error(transparent)]
    Bucket(#[from] TieringError),
    #[error("cannot read the local log: {0}")]
    Disk(PartitionError),
    #[error("it needs level {0} of the feature strandline.metadata.version")]
    Level(i16),
}

/// Hashes the records of one partition.
pub(super) struct Hasher<'a> {
    pub(super) partition: &'a Arc<Partition>,
    pub(super) remote: &'a RemotePartition,
    pub(super) io: &'a Pool,
    pub(super) resources: &'a IndexResources,
    pub(super) indexer: &'a Indexer,
    /// The registry that the fields of the hashes name.
    pub(super) registry: Option<Arc<Registry>>,
    /// The schemas of the last records.
    pub(super) schemas: Resolved,
}

/// How far a builder should grow.
pub(super) struct Goal<'a> {
    /// It is at most the high watermark.
    pub(super) end_offset: Offset,
    /// Ends the work earlier.
    pub(super) is_enough: &'a (dyn Fn(&RunBuilder) -> bool + Sync),
}

impl Goal<'_> {
    fn is_reached(&self, builder: &RunBuilder) -> bool {
        builder.offsets().end >= self.end_offset || (self.is_enough)(builder)
    }
}

/// Returns the offset from which the local log has every record that the chain has.
pub(super) fn complete_start(partition: &Partition, remote: &RemotePartition) -> Offset {
    let local_start = partition.log.local_log_start_offset();
    let may_lack_records =
        partition.may_have_cleaned_chain() || partition.log.compaction().cleanings().is_some();
    let tiered_end = remote.view().end_offset().filter(|_| may_lack_records);
    local_start.max(tiered_end.unwrap_or(0))
}

impl Hasher<'_> {
    /// After an error, the builder still has all terms of its offsets.
    pub(super) async fn extend(
        &mut self,
        builder: &mut RunBuilder,
        goal: &Goal<'_>,
    ) -> Result<(), IndexError> {
        while !goal.is_reached(builder) {
            let offset = builder.offsets().end;
            let disk_start = complete_start(self.partition, self.remote);
            if offset >= disk_start {
                let batches = self.read_disk(offset).await?;
                self.add_all(builder, &batches, goal).await?;
            } else {
                let offsets = offset..disk_start.min(goal.end_offset);
                match self.download(builder, offsets, goal).await {
                    Err(IndexError::Bucket(error)) => {
                        return Err(self.download_error(error, builder.offsets().end).await);
                    }
                    result => result?,
                }
            }
            if builder.offsets().end == offset {
                return Err(IndexError::Changed);
            }
        }
        Ok(())
    }

    async fn read_disk(&self, offset: Offset) -> Result<Vec<Batch>, IndexError> {
        let upper = self.partition.log.high_watermark();
        let reader = Reader::of(self.partition);
        let batches = match reader.read_from_memory(offset, DISK_READ_BYTES, upper, true) {
            Some(read) => read.and_then(|read| Ok(read.batches()?)),
            None => {
                let partition = Arc::clone(self.partition);
                let read = move || -> Result<_, PartitionError> {
                    let reader = Reader::of(&partition);
                    Ok(reader
                        .read_local(offset, DISK_READ_BYTES, upper)?
                        .batches()?)
                };
                self.io
                    .run(read)
                    .await
                    .unwrap_or(Err(PartitionError::Moved))
            }
        };
        batches.map_err(|error| match error {
            PartitionError::Storage | PartitionError::Corrupt => IndexError::Disk(error),
            _ => IndexError::Changed,
        })
    }

    async fn download(
        &mut self,
        builder: &mut RunBuilder,
        offsets: Range<Offset>,
        goal: &Goal<'_>,
    ) -> Result<(), IndexError> {
        // A download of untiered offsets would seem to show that they have no records.
        if self.remote.view().end_offset() < Some(offsets.end) {
            return Err(IndexError::Changed);
        }
        let mut download = self.remote.reader().download(offsets.clone());
        while let Some(batches) = download.next().await? {
            self.add_all(builder, &batches, goal).await?;
            if goal.is_reached(builder) {
                return Ok(());
            }
        }
        if builder.offsets().end < offsets.end {
            builder.advance(offsets.end, 0, -1);
        }
        Ok(())
    }

    /// A damaged object must not keep the index from the other objects.
    async fn download_error(&self, error: TieringError, offset: Offset) -> IndexError {
        if !error.is_corruption() && !self.partition.chain().lists_missing_segment(&error) {
            return match error.is_gone() {
                true => IndexError::Changed,
                false => error.into(),
            };
        }
        suspicion::suspect_object(self.partition, &error);
        match self.remote.view().segment_for_offset(offset).await {
            Ok(Some(segment)) => IndexError::Unreadable {
                end_offset: segment.last_offset + 1,
                why: error.to_string(),
            },
            _ => error.into(),
        }
    }

    async fn add_all(
        &mut self,
        builder: &mut RunBuilder,
        batches: &[Batch],
        goal: &Goal<'_>,
    ) -> Result<(), IndexError> {
        let mut unyielded_bytes = 0;
        for batch in batches {
            let header = batch.header();
            if goal.is_reached(builder) {
                break;
            }
            if header.base_offset >= goal.end_offset {
                builder.advance(goal.end_offset, 0, -1);
                break;
            }
            let end_offset = header.next_offset().min(goal.end_offset);
            if !header.attributes.is_control() {
                self.add(builder, batch, end_offset).await?;
            }
            let bytes = batch.size_in_bytes();
            builder.advance(end_offset, bytes as u64, batch.max_timestamp());
            self.resources.metrics.hashed_bytes.inc_by(bytes as u64);
            unyielded_bytes += bytes;
            if unyielded_bytes >= YIELD_BYTES {
                unyielded_bytes = 0;
                strandline_env::yield_processor();
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    async fn add(
        &mut self,
        builder: &mut RunBuilder,
        batch: &Batch,
        end_offset: Offset,
    ) -> Result<(), IndexError> {
        let malformed = || IndexError::Unreadable {
            end_offset,
            why: format!(
                "the batch at offset {} is malformed or too large",
                batch.header().base_offset
            ),
        };
        let mut records = bounded_records(batch).ok_or_else(malformed)?;
        while let Some(record) = records.next() {
            let record = record.map_err(|_| malformed())?;
            let texts = match self.indexer.decoded_parts() {
                [] => Texts::default(),
                _ => self.decode(&record, &records).await?,
            };
            self.indexer
                .terms(&record, &texts, &mut |term| builder.add(term));
        }
        Ok(())
    }

    async fn decode(
        &mut self,
        record: &Record,
        later: &Records,
    ) -> Result<Texts, RegistryUnavailable> {
        let Some(registry) = &self.registry else {
            return Ok(Texts::default());
        };
        let topic = self.partition.id.topic.as_str();
        let parts = self.indexer.decoded_parts();
        if !self.schemas.covers(record, parts) {
            let mut wanted = Wanted::for_table();
            wanted.add(record, parts);
            for record in later.clone().take(RECORDS_PER_RESOLUTION).flatten() {
                wanted.add(&record, parts);
            }
            self.schemas = registry.resolve(topic, &wanted).await?;
        }
        registry
            .texts(topic, record, parts, &mut self.schemas)
            .await
    }
}
