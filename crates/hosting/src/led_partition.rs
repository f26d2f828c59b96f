//! All that the cuts, the tables and `topics upload` may do with a partition.

use std::any::Any;
use std::ops::Range;
use std::sync::Arc;

use strandline_config::{TableFormat, TopicConfig};
use strandline_env::Pool;
use strandline_log::Log;
use strandline_partition::tiering::Progress;
use strandline_partition::work::{Jobs, Kind, Memory, Saved};
use strandline_tiering::{RemotePartition, TieringError};
use strandline_types::{LeaderEpoch, Offset, TopicId, TopicPartition};

use crate::partition::chain::Chain;
use crate::partition::{Partition, PartitionError};
use crate::reads::aborted::{Aborted, aborted_locally};
use crate::replication::leader::Leader;
use crate::suspicion;
use crate::tier_state::{demand, entry, gaps, lag, lineage, snapshot};

/// A partition during one term of this broker.
#[derive(Debug, Clone)]
pub struct LedPartition {
    partition: Arc<Partition>,
    epoch: LeaderEpoch,
}

/// While this exists, the partition's high watermark stands still.
#[derive(Debug)]
pub struct CommitHold(Arc<Partition>);

/// The space in a bucket. Only a directory on the log's disk can lack space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreSpace {
    /// The store is remote, or its disk is below the watermark.
    Enough,
    /// The store shares a disk with the log, and that is above its watermark.
    AboveWatermark,
    /// The store's disk is full.
    Full,
}

impl LedPartition {
    /// Returns `None` unless this broker leads the partition.
    pub fn of(partition: &Arc<Partition>) -> Option<Self> {
        Some(Self {
            epoch: partition.term_epoch()?,
            partition: Arc::clone(partition),
        })
    }

    /// Returns the topic's name and the partition index.
    pub fn id(&self) -> &TopicPartition {
        &self.partition.id
    }

    /// Returns the topic's id and the partition index.
    pub fn identity(&self) -> (TopicId, i32) {
        self.partition.identity()
    }

    /// Returns the leader epoch in which this handle was created.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// Returns the term's newest epoch, or `None` if the term has ended.
    pub fn current_epoch(&self) -> Option<LeaderEpoch> {
        Some(self.partition.replica().term_since(self.epoch)?.epoch())
    }

    /// Returns the topic's settings.
    pub fn config(&self) -> Arc<TopicConfig> {
        self.partition.config()
    }

    /// Returns `true` if an operator has ended the topic's tiering.
    pub fn has_ended_tiering(&self) -> bool {
        self.partition.has_ended_tiering()
    }

    /// Returns the log for reading. Once the term has ended, it may have another leader's records.
    pub fn log(&self) -> &Arc<Log> {
        &self.partition.log
    }

    /// Returns the handle for the partition's records in the bucket.
    pub fn chain(&self) -> Chain {
        self.partition.chain()
    }

    /// Returns `false` while a new leader may not know all committed records as such.
    pub fn is_high_watermark_current(&self) -> bool {
        Leader::of(&self.partition).is_high_watermark_current()
    }

    /// Returns the aborted transactions of both tiers that overlap stable offsets.
    pub async fn aborted(
        &self,
        io: &Pool,
        offsets: Range<Offset>,
    ) -> Result<Vec<Aborted>, PartitionError> {
        let local = aborted_locally(&self.partition, io, offsets.start, offsets.end).await?;
        local.complete().await
    }

    /// Returns where the tiered records end, as far as this broker knows.
    pub fn tiered_end(&self) -> Offset {
        self.partition.replica().last_known_tiered_end()
    }

    /// Returns `true` if the log is compacted on this disk, or was and has not entered the chain yet.
    pub fn is_compacted_locally(&self) -> bool {
        let config = self.config();
        config.cleanup_policy.compact
            && (!config.remote_storage_enable
                || entry::whole_end(&self.partition, self.tiered_end()).is_some())
    }

    /// Returns the size of the records that are not tiered yet.
    pub fn untiered_bytes(&self) -> u64 {
        lag::untiered_bytes(&self.partition)
    }

    /// Returns the age of the oldest append that is not tiered.
    pub fn untiered_age_ms(&self) -> i64 {
        lag::tier_lag(&self.partition, self.partition.clock.now_ms()).age_ms
    }

    /// Returns `true` if nothing keeps tiering from uploading the records below `end`.
    pub fn can_tier_now(&self, end: Offset) -> bool {
        let partition = &self.partition;
        partition.broker_context.pressures().may_upload
            && !demand::is_blocked(partition)
            && !demand::awaits_cut(partition, end)
    }

    /// Demands the upload of the records below `end`. It takes their whole segment if that has `roll_bytes`.
    pub fn tier_now(&self, end: Offset, roll_bytes: u64) {
        let log = self.log();
        let has_rolled = log
            .segments()
            .suffix_from(log.segments().active_base_offset())
            .bytes
            >= roll_bytes
            && matches!(
                log.appender()
                    .roll_below(end, self.partition.clock.now_ms()),
                Ok(true)
            );
        let end = if has_rolled {
            log.segments().active_base_offset()
        } else {
            end
        };
        demand::upload_below(&self.partition, end);
    }

    /// Seals and uploads the records below `end`. Does nothing while uploads fail.
    pub fn seal_and_upload(&self, end: Offset) {
        demand::free_below(&self.partition, end.min(self.log().log_end_offset()));
    }

    /// Returns the number of offsets below `end` that are neither tiered nor deleted.
    pub fn untiered_offsets_below(&self, end: Offset) -> i64 {
        let from = self.tiered_end().max(self.log().start().stored_offset());
        end.saturating_sub(from).max(0)
    }

    /// Explains why the upload of the records below `end` waits.
    pub fn upload_obstacle(&self, end: Offset) -> Option<&'static str> {
        if demand::is_blocked(&self.partition) {
            Some("the leader cannot upload; see its log")
        } else if self.log().last_stable_offset() < end {
            Some("a transaction is open")
        } else if demand::awaits_cut(&self.partition, end) {
            Some("transactions need the next cut")
        } else {
            None
        }
    }

    /// Returns the offset below which uploads are demanded, until they are done.
    pub fn demanded_end(&self) -> Option<Offset> {
        demand::open_end(&self.partition)
    }

    /// Says whether the store has room for uploads.
    pub fn store_space(&self) -> StoreSpace {
        let partition = &self.partition;
        let is_above = partition.broker_context.pressures().is_above_watermark;
        if snapshot::is_store_full(partition) {
            StoreSpace::Full
        } else if is_above && snapshot::is_store_on_log_disk(partition) {
            StoreSpace::AboveWatermark
        } else {
            StoreSpace::Enough
        }
    }

    /// Returns `true` if the partition's table is enabled, or has files.
    pub fn has_table(&self) -> bool {
        self.config().strandline_table_format != TableFormat::None
            || self.with_progress(|progress| progress.has_table_files) == Some(true)
    }

    /// Uses the term's tiering state, unless the term has ended.
    pub fn with_progress<T>(&self, work: impl FnOnce(&mut Progress) -> T) -> Option<T> {
        self.partition.with_progress(self.epoch, work)
    }

    /// Uses what the cuts have of this term, unless the term has ended.
    pub fn with_saved<T>(&self, work: impl FnOnce(&mut Saved) -> T) -> Option<T> {
        Some(work(
            &mut self.partition.replica().term_since(self.epoch)?.saved,
        ))
    }

    /// Uses the term's background work, unless the term has ended.
    pub fn with_jobs<T>(&self, kind: Kind, work: impl FnOnce(&mut Jobs) -> T) -> Option<T> {
        let mut replica = self.partition.replica();
        replica.term_since(self.epoch)?;
        replica.jobs(kind).map(work)
    }

    /// Returns the data that a kind of work keeps in the term. Creates it if there is none.
    pub fn memory<T: Any + Send + Sync>(
        &self,
        kind: Kind,
        create: impl FnOnce() -> Option<T>,
    ) -> Option<Arc<T>> {
        let known = self.with_jobs(kind, |jobs| jobs.memory(kind))?.or_else(|| {
            // The creation and the drop of the data may take the partition's lock.
            let new: Memory = Arc::new(create()?);
            self.with_jobs(kind, |jobs| {
                if jobs.memory(kind).is_none() {
                    jobs.remember(kind, Some(Arc::clone(&new)));
                }
                jobs.memory(kind)
            })?
        });
        known?.downcast().ok()
    }

    /// Asks for the next step of the partition's table.
    pub fn wake_table(&self) {
        self.partition.ask_for(Kind::Table);
    }

    /// Returns `true` if another cluster writes to the chain.
    pub fn is_contested(&self) -> bool {
        self.with_progress(|progress| progress.is_contested) == Some(true)
    }

    /// Fails if the chain does not belong to this log, or has lost manifests that a commit would
    /// replace.
    pub async fn check_chain(&self, remote: &RemotePartition) -> Result<(), TieringError> {
        lineage::check(&self.partition, remote, self.epoch)?;
        gaps::find(&self.partition, remote, self.epoch)
            .await
            .map(drop)
    }

    /// Stops the high watermark. Appends and replication continue.
    pub fn hold_commits(&self) -> CommitHold {
        self.partition.replica().commit_holds += 1;
        CommitHold(Arc::clone(&self.partition))
    }

    /// Tells tiering which stable offsets the newest cut has.
    pub fn set_cut(&self, offsets: Range<Offset>) {
        self.with_progress(|progress| progress.in_cut = offsets);
    }

    /// Asks for the repair of damaged batches.
    pub fn report_damage(&self, offsets: Range<Offset>) {
        suspicion::suspect_offsets(&self.partition, offsets);
    }
}

impl Drop for CommitHold {
    fn drop(&mut self) {
        self.0.replica().commit_holds -= 1;
        self.0.commit_written();
    }
}
