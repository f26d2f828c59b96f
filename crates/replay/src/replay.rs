//! The handle through which a broker serves its source.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_bucket::{Bucket, BucketErrorKind, StoreFault};
use strandline_config::BrokerConfig;
use strandline_env::Background;
use strandline_hosting::PartitionError;
use strandline_metadata::{Authorizer, Image, Metadata, TopicImage};
use strandline_tiering::{RECOVERY_PREFIX, RemoteTier};
use strandline_types::{Offset, TopicId, TopicPartition};

use crate::error::ReplayError;
use crate::image::CombinedImage;
use crate::read::partition::ReplayedPartition;
use crate::read::pieces::Pieces;
use crate::setup::directory::Directory;
use crate::setup::settings::{ReplayOptions, has_logins};
use crate::source::discovery;
use crate::source::follower::{Follower, Status};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A partition without a reader for this long frees its memory.
const IDLE_TIME: Duration = Duration::from_secs(600);
/// The broker is not ready after this long without a response from the store.
const MAX_SILENCE: Duration = Duration::from_secs(20);

type OpenPartitions = HashMap<(TopicId, i32), (Arc<ReplayedPartition>, Instant)>;

/// The source cluster, as its bucket shows it.
#[derive(Debug)]
pub struct Replay {
    follower: Arc<Follower>,
    pieces: Arc<Pieces>,
    image: CombinedImage,
    authorizer: Authorizer,
    /// Whether ACLs apply even if the source has never had any.
    is_strict: bool,
    /// With the time of their last use.
    partitions: Mutex<OpenPartitions>,
    /// Their number at the last poll.
    open: Arc<AtomicU32>,
}

impl Replay {
    /// Checks the node's directories without changing them, and returns the id of the source.
    pub async fn choose_source(
        config: &BrokerConfig,
        options: &ReplayOptions,
        bucket: &Arc<Bucket>,
    ) -> Result<String, ReplayError> {
        let known = Directory::read(config)?.source;
        discovery::choose_cluster(bucket, options.cluster.as_deref(), known.as_deref()).await
    }

    /// Reads the newest cut of the tier's cluster, and binds the directories to that cluster.
    pub async fn open(
        config: &BrokerConfig,
        options: &ReplayOptions,
        tier: RemoteTier,
        downloads: Background,
    ) -> Result<Self, ReplayError> {
        let follower = Follower::open(
            config,
            tier,
            options.rules.clone(),
            Directory::read(config)?,
        )
        .await?;
        let settings = &config.settings;
        // The bucket does not say whether a source without ACLs allows everything or nothing.
        let has_users = config
            .listeners
            .iter()
            .any(|listener| has_logins(config, listener));
        if has_users
            && options.rules.is_none()
            && !follower.snapshot().has_seen_acls
            && !settings.allows_without_acl
        {
            tracing::warn!(
                "the source has no ACLs, so only super.users can read: if it has no authorizer, set allow.everyone.if.no.acl.found=true"
            );
        }
        Ok(Self {
            pieces: Arc::new(Pieces::new(
                follower.cut_store.clone(),
                downloads,
                config.strandline.cache_memory_bytes,
            )),
            follower,
            image: CombinedImage::default(),
            authorizer: Authorizer::new(&settings.super_users, settings.allows_without_acl),
            is_strict: has_users
                || options.rules.is_some()
                || !settings.authorizer_class_name.is_empty(),
            partitions: Mutex::default(),
            open: Arc::default(),
        })
    }

    /// Follows the source. Returns only if the broker must stop.
    pub async fn follow(&self) -> ReplayError {
        let clock = &self.follower.clock;
        loop {
            clock.sleep(POLL_INTERVAL).await;
            match self.follower.poll().await {
                Ok(()) => {}
                Err(error) if error.is_fatal() => return error,
                Err(error) => {
                    tracing::warn!(%error, cut = self.status().cut, "cannot follow the source: clients see its last known state");
                }
            }
            let mut partitions = self.partitions.lock();
            partitions.retain(|_, (_, used)| clock.since(*used) < IDLE_TIME);
            self.open.store(
                partitions.len().try_into().unwrap_or(u32::MAX),
                Ordering::Relaxed,
            );
        }
    }

    /// Returns a future that completes at the first new cut after this call.
    pub fn next_cut(&self) -> impl Future<Output = ()> + Send {
        let mut snapshots = self.follower.subscribe();
        // `self` keeps the sender alive.
        async move { snapshots.changed().await.unwrap_or_default() }
    }

    /// Returns the broker's own metadata, with the source's topics, users and ACLs.
    pub fn image(&self, own: &Metadata) -> Arc<Image> {
        self.image
            .get(|| (own.image(), Arc::clone(&self.follower.snapshot().records)))
    }

    /// Returns `None` if every client may read everything.
    pub fn authorizer(&self) -> Option<&Authorizer> {
        (self.is_strict || self.follower.snapshot().has_seen_acls).then_some(&self.authorizer)
    }

    /// Returns a partition of a topic in [`Replay::image`], without a request to the store.
    pub fn partition(
        &self,
        topic: &TopicImage,
        index: i32,
    ) -> Result<Arc<ReplayedPartition>, PartitionError> {
        topic.partition(index).ok_or(PartitionError::Unknown)?;
        let id = TopicPartition::new(topic.name().clone(), index);
        let now = self.follower.clock.instant();
        let open = || {
            ReplayedPartition::new(
                id.clone(),
                topic.id(),
                &self.follower,
                &self.pieces,
                &self.open,
            )
        };
        let mut partitions = self.partitions.lock();
        let (partition, used) = partitions
            .entry((topic.id(), index))
            .or_insert_with(|| (open(), now));
        *used = now;
        Ok(Arc::clone(partition))
    }

    /// Returns the source's high watermark at the cut.
    pub fn high_watermark(&self, id: TopicId, index: i32) -> Option<Offset> {
        let snapshot = self.follower.snapshot();
        let log = snapshot.cut.log(id, index)?;
        log.stale_since_ms.is_none().then_some(log.end_offset)
    }

    /// Returns how current the broker is.
    pub fn status(&self) -> Status {
        self.follower.status()
    }

    /// Returns `false` during an outage of the store.
    pub fn has_store(&self) -> bool {
        self.follower.clock.since(self.status().contact) < MAX_SILENCE
    }

    /// Returns the source's bucket.
    pub fn bucket(&self) -> &Bucket {
        self.follower.tier.bucket()
    }

    /// Returns the reads that keep failing. The polls are the tests of the store.
    pub fn store_faults(&self) -> Vec<StoreFault> {
        let mut faults = self.bucket().faults();
        // A reader without access to the cuts serves the tiered records, and keeps polling.
        if self.status().cut == 0 {
            faults.retain(|fault| {
                let top = fault
                    .directory
                    .as_deref()
                    .and_then(|all| all.split('/').next());
                fault.kind != BucketErrorKind::Denied || top != Some(RECOVERY_PREFIX)
            });
        }
        faults
    }

    /// Returns the number of partitions that clients have used recently.
    pub fn open_partitions(&self) -> usize {
        self.partitions.lock().len()
    }

    /// Saves the disk cache for the next start.
    pub async fn close(&self) {
        self.follower.tier.close().await;
    }
}
