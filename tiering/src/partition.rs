//! The broker's handle to the cold tier of one partition.

mod borrowing;
mod compacting;
mod copying;
mod deletion;
mod expiry;
pub(crate) mod id;
mod lookups;
mod mending;
mod merge;
mod producers;
pub(crate) mod reading;
mod replacing;
mod storage_class;
mod sweep;
mod table;
mod uploading;

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use parking_lot::Mutex;
use strandline_bucket::Bucket;
use strandline_types::{LeaderEpoch, Offset};
use tokio::sync::RwLock;

use crate::cost::Account;
use crate::error::TieringError;
use crate::expire::Bookmark;
use crate::key::PartitionKeys;
use crate::leadership::Leadership;
use crate::manifest::chain::{Chain, Verdict};
use crate::manifest::{Manifest, ManifestView};
use crate::metrics::{TieringMetrics, TopicLabel};
use crate::partition::id::RemotePartitionId;
use crate::producers::plan::StoredProducers;
use crate::read::read_ahead::PartitionReaders;
use crate::shared::Shared;
use crate::table::uncommitted::Uncommitted;
use crate::upload::Written;
pub use mending::ChainObject;
pub use merge::MergeLimits;
pub use replacing::Staged;
pub use sweep::SweepListing;

/// The cold tier of one partition. All methods take `&self`. There are normally several readers and
/// one uploader, but concurrent uploaders are also safe.
#[derive(Debug)]
pub struct RemotePartition {
    id: RemotePartitionId,
    shared: Arc<Shared>,
    keys: Arc<PartitionKeys>,
    chain: Chain,
    _account: Account,
    readers: Arc<PartitionReaders>,
    /// Uploads hold a read lock. `delete_all` takes the write lock to wait for them.
    uploads: RwLock<()>,
    /// Work that starts again after any commit holds a read lock. A commit of the table takes the
    /// write lock, so a busy table cannot make that work repeat forever.
    table_commits: RwLock<()>,
    uncommitted_table: Mutex<Uncommitted>,
    /// The uploaded objects that are not committed yet, in order. A retry reuses them instead of uploading again.
    written: Mutex<Vec<Written>>,
    /// The offsets of the objects that compaction has uploaded and not committed yet.
    replacing: Mutex<Range<Offset>>,
    bookmarks: Mutex<[Option<Bookmark>; 2]>,
    /// What the producer objects of the last upload hold.
    producers: Mutex<StoredProducers>,
    /// Whether the last attempt to write a segment object failed.
    has_failed_write: AtomicBool,
    /// This partition's contribution to the topic's gauge of tiered bytes.
    counted_bytes: AtomicI64,
    uploaded_bytes: AtomicU64,
}

impl RemotePartition {
    pub(crate) async fn open(
        shared: Arc<Shared>,
        id: RemotePartitionId,
        leadership: Leadership,
    ) -> Result<Arc<Self>, TieringError> {
        let keys = Arc::new(shared.keys(&id)?);
        let account = shared.costs.open(id.topic_id, &id.topic);
        let chain = Chain::open(
            (
                Arc::clone(&shared.fetcher.bucket),
                Arc::clone(&shared.lists),
            ),
            Arc::clone(&keys),
            shared.identity(&id),
            shared.chain_options,
            leadership,
        )
        .await?;
        let readers = shared.read_ahead.of_partition(Arc::clone(&keys));
        let counted_bytes = AtomicI64::new(0);
        let partition = Self {
            id,
            shared,
            keys,
            chain,
            _account: account,
            readers,
            uploads: RwLock::default(),
            table_commits: RwLock::default(),
            uncommitted_table: Mutex::default(),
            written: Mutex::default(),
            replacing: Mutex::default(),
            bookmarks: Mutex::default(),
            producers: Mutex::default(),
            counted_bytes,
            has_failed_write: AtomicBool::new(false),
            uploaded_bytes: AtomicU64::new(0),
        };
        partition.metrics().opened(&partition.id.topic);
        partition.count_bytes();
        Ok(Arc::new(partition))
    }

    /// Returns the id of the partition.
    pub fn id(&self) -> &RemotePartitionId {
        &self.id
    }

    /// Returns the prefix of the partition's manifests.
    pub fn manifests_key(&self) -> String {
        self.keys.manifests()
    }

    /// Starts fetching the sealed lists that fit into the cache, so that a seek needs no extra
    /// round trip.
    pub fn preload_lists(&self) {
        let manifest = self.chain.manifest();
        self.shared.lists.preload(&self.keys, &manifest.sealed);
    }

    /// Returns a view of the newest known manifest. The view never changes, but its oldest segments
    /// may expire and be deleted after the grace period.
    pub fn view(&self) -> ManifestView {
        let lists = Arc::clone(&self.shared.lists);
        ManifestView::new(self.chain.manifest(), Arc::clone(&self.keys), lists)
    }

    /// Returns the last offset in the cold tier, or `None` if nothing is tiered (S-2, S-20).
    pub fn highest_offset(&self) -> Option<Offset> {
        self.view().highest_offset()
    }

    /// Returns the total size of the batches in the cold tier.
    pub fn size_in_bytes(&self) -> u64 {
        self.chain.manifest().log_bytes()
    }

    /// Returns the total size of the batches that were uploaded through this handle.
    pub fn uploaded_bytes(&self) -> u64 {
        self.uploaded_bytes.load(Ordering::Relaxed)
    }

    /// Returns `true` if this process has written a manifest for the partition.
    pub fn has_written(&self) -> bool {
        self.chain.has_written()
    }

    /// Returns `true` if another writer has continued the chain after this process.
    pub fn was_taken_over(&self) -> bool {
        self.has_written() && self.chain.manifest().writer_id != self.shared.writer_id
    }

    /// Records that another cluster also writes to this chain, so that a verification reports it.
    pub async fn report_contested(&self) -> Result<(), TieringError> {
        Ok(self
            .bucket()
            .put(&self.keys.contested(), bytes::Bytes::new())
            .await?)
    }

    /// Fences the previous leader by writing a manifest with `epoch`, if the newest manifest has a
    /// lower epoch.
    pub async fn take_over(&self, epoch: LeaderEpoch, now_ms: i64) -> Result<(), TieringError> {
        self.commit(epoch, now_ms, |manifest| {
            Ok(if manifest.leader_epoch < epoch {
                Verdict::Write
            } else {
                Verdict::Keep
            })
        })
        .await?;
        Ok(())
    }

    /// Loads the newest manifest from the bucket, to see changes made by other brokers.
    pub async fn refresh(&self) -> Result<(), TieringError> {
        self.chain.refresh().await?;
        self.count_bytes();
        Ok(())
    }

    /// Like [`RemotePartition::refresh`], for a leader whose log starts after the chain's end.
    /// If a restored manifest hides later segments, it takes them in more cases.
    pub async fn refresh_for_gap(&self) -> Result<(), TieringError> {
        self.chain.refresh_for_gap().await?;
        self.count_bytes();
        Ok(())
    }

    async fn commit(
        &self,
        epoch: LeaderEpoch,
        now_ms: i64,
        edit: impl FnMut(&mut Manifest) -> Result<Verdict, TieringError>,
    ) -> Result<Arc<Manifest>, TieringError> {
        let before = self.chain.manifest();
        let committed = self.chain.commit(epoch, now_ms, edit).await;
        let after = self.chain.manifest();
        let kept: HashSet<_> = after.sealed.iter().map(|list| list.uuid).collect();
        let expired = before
            .sealed
            .iter()
            .filter(|list| !kept.contains(&list.uuid));
        expired.for_each(|list| self.shared.lists.forget(list));
        self.count_bytes();
        committed
    }

    fn bucket(&self) -> &Arc<Bucket> {
        &self.shared.fetcher.bucket
    }

    fn metrics(&self) -> &TieringMetrics {
        &self.shared.fetcher.metrics
    }

    fn label(&self) -> TopicLabel {
        TopicLabel::of(&self.id.topic)
    }

    fn count_bytes(&self) {
        let manifest = self.chain.manifest();
        let bytes = if manifest.deleted {
            0
        } else {
            manifest.log_bytes()
        };
        self.set_counted(i64::try_from(bytes).unwrap_or(i64::MAX));
    }

    fn set_counted(&self, bytes: i64) {
        let before = self.counted_bytes.swap(bytes, Ordering::AcqRel);
        self.metrics().count_bytes(&self.id.topic, bytes - before);
    }
}

impl Drop for RemotePartition {
    fn drop(&mut self) {
        self.set_counted(0);
        self.metrics().closed(&self.id.topic);
    }
}
