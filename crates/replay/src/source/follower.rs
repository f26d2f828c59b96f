//! Polls the bucket for the newest cut, and publishes its snapshot.
//!
//! **Consistency**: the number of the published cut never decreases. **Retries**: after an error, the
//! last snapshot stays until the next poll. **Cancellation**: a dropped poll changes nothing.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_config::{BrokerConfig, Secret};
use strandline_cut::{Cut, CutError, CutStore, stored_image};
use strandline_env::Clock;
use strandline_metadata::Image;
use strandline_tiering::RemoteTier;
use strandline_types::{Acl, BrokerId};
use tokio::sync::watch;

use crate::error::ReplayError;
use crate::setup::directory::Directory;
use crate::source::discovery;
use crate::source::snapshot::Snapshot;

/// The heartbeat names the newest cut, unless its writer has just died. A listing costs more.
const LISTING_INTERVAL: Duration = Duration::from_secs(5);
/// Without a cut, the pause between two surveys for each partition that they found.
const SURVEY_PAUSE: Duration = Duration::from_secs(2);

/// How current the broker's knowledge of its source is.
#[derive(Debug, Clone, Copy)]
pub struct Status {
    /// The number of the cut that the broker serves, or 0 without one.
    pub cut: u64,
    /// That cut was still current at this time, in ms since the Unix epoch.
    pub confirmed_ms: i64,
    /// When the store last responded to a poll.
    pub contact: Instant,
    /// Cuts are late if the source confirms none for this long.
    timeout_ms: i64,
}

#[derive(Debug)]
pub(crate) struct Follower {
    pub(crate) tier: RemoteTier,
    pub(crate) cut_store: CutStore,
    pub(crate) clock: Clock,
    node_id: BrokerId,
    secret: Option<Secret>,
    rules: Option<Vec<Acl>>,
    directory: Directory,
    snapshots: watch::Sender<Arc<Snapshot>>,
    status: Mutex<Status>,
    /// A poll holds the lock.
    due: tokio::sync::Mutex<Due>,
}

#[derive(Debug)]
struct Due {
    listing: Instant,
    /// `None` before the first one.
    survey: Option<Instant>,
}

impl Follower {
    /// Reads the newest intact cut.
    pub(crate) async fn open(
        config: &BrokerConfig,
        tier: RemoteTier,
        rules: Option<Vec<Acl>>,
        directory: Directory,
    ) -> Result<Arc<Self>, ReplayError> {
        let clock = tier.bucket().clock().clone();
        let now = clock.instant();
        let empty = Snapshot {
            has_seen_acls: directory.has_seen_acls,
            ..Snapshot::default()
        };
        let follower = Arc::new(Self {
            cut_store: CutStore::new(Arc::clone(tier.bucket()), tier.cluster_id()),
            tier,
            clock,
            node_id: BrokerId(config.settings.node_id),
            secret: config.strandline.recovery_secret.clone(),
            rules,
            directory,
            snapshots: watch::Sender::new(Arc::new(empty)),
            status: Mutex::new(Status {
                cut: 0,
                confirmed_ms: 0,
                contact: now,
                timeout_ms: 0,
            }),
            due: Due {
                listing: now,
                survey: None,
            }
            .into(),
        });
        let mut result = follower.poll().await;
        if matches!(&result, Err(ReplayError::CutStore(error)) if error.is_loss()) {
            let mut numbers = follower.cut_store.numbers().await?;
            while matches!(&result, Err(ReplayError::CutStore(error)) if error.is_loss())
                && let Some(number) = numbers.pop()
            {
                result = follower.load(number).await;
            }
        }
        result.map(|()| follower)
    }

    pub(crate) fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.snapshots.borrow())
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Snapshot>> {
        self.snapshots.subscribe()
    }

    pub(crate) fn status(&self) -> Status {
        *self.status.lock()
    }

    /// Returns `true` if the source has stopped taking cuts. Its chains may still advance.
    pub(crate) fn is_late(&self) -> bool {
        let status = self.status();
        self.clock.now_ms().saturating_sub(status.confirmed_ms) > status.timeout_ms
    }

    /// Publishes the newest cut, if there is a new one.
    pub(crate) async fn poll(self: &Arc<Self>) -> Result<(), ReplayError> {
        let mut due = self.due.lock().await;
        let why = match self.poll_cuts(&mut due).await {
            result if self.status().cut > 0 => return result,
            Ok(()) => {
                "the cluster has not taken a cut (strandline.recovery.interval.ms)".to_owned()
            }
            Err(error) if error.is_denied() => {
                format!("the store denies access to the cuts ({error})")
            }
            Err(error) => return Err(error),
        };
        self.survey(&mut due, why).await
    }

    async fn poll_cuts(self: &Arc<Self>, due: &mut Due) -> Result<(), ReplayError> {
        let beat = self
            .cut_store
            .heartbeat()
            .await?
            .and_then(|stored| stored.0);
        let known = self.status().cut;
        let now = self.clock.instant();
        self.status.lock().contact = now;
        if now >= due.listing || beat.is_some_and(|beat| beat.cut > known) {
            match self.cut_store.newest_from(known).await? {
                Some(number) if number > known => self.load(number).await?,
                None if known > 0 => return Err(ReplayError::CutGone(known)),
                _ => {}
            }
            due.listing = now + LISTING_INTERVAL;
        }
        let mut status = self.status.lock();
        if let Some(beat) = beat.filter(|beat| beat.cut == status.cut) {
            status.confirmed_ms = status.confirmed_ms.max(beat.confirmed_ms);
            status.timeout_ms = beat.timeout_ms;
        }
        Ok(())
    }

    async fn load(self: &Arc<Self>, number: u64) -> Result<(), ReplayError> {
        let cut = self.cut_store.read(number).await?;
        let old = self.snapshot();
        if cut.metadata == old.cut.metadata {
            return self.publish(cut, old.metadata.clone()).await;
        }
        let object = self.cut_store.get(&cut.metadata).await?;
        let own = Arc::clone(self);
        let metadata = blocking(move || own.decode(&object)).await?;
        self.publish(cut, metadata).await
    }

    /// Takes the topics from the chains, because there is no cut for the reason `why`.
    async fn survey(self: &Arc<Self>, due: &mut Due, why: String) -> Result<(), ReplayError> {
        if self.rules.is_none() {
            return Err(ReplayError::NoAcls(why));
        }
        if due.survey.is_none() {
            tracing::warn!("serving only the tiered records, because {why}");
        }
        if due.survey < Some(self.clock.instant()) {
            let cut = discovery::survey(&self.cut_store, &self.tier).await?;
            let partitions: usize = cut
                .topics
                .values()
                .map(|topic| topic.partitions.len())
                .sum();
            self.publish(cut, None).await?;
            let pause = SURVEY_PAUSE * u32::try_from(partitions.max(1)).unwrap_or(u32::MAX);
            due.survey = Some(self.clock.after(pause));
        }
        self.status.lock().contact = self.clock.instant();
        Ok(())
    }

    fn decode(&self, object: &[u8]) -> Result<Option<Image>, ReplayError> {
        match stored_image::decode(object, self.secret.as_ref().map(Secret::expose)) {
            Ok(records) => Ok(Some(Image::empty(self.tier.cluster_id()).after(&records)?)),
            Err(_) if self.rules.is_some() => Ok(None),
            Err(error) => Err(ReplayError::NoAcls(error.to_string())),
        }
    }

    async fn publish(
        self: &Arc<Self>,
        cut: Cut,
        metadata: Option<Image>,
    ) -> Result<(), ReplayError> {
        let own = Arc::clone(self);
        let old = self.snapshot();
        let next = blocking(move || {
            let next = old.next(cut, metadata, own.rules.as_deref(), own.node_id);
            if old.cut.number == 0 {
                own.directory.mark_source(own.tier.cluster_id())?;
            }
            if next.has_seen_acls && !old.has_seen_acls {
                own.directory.mark_acls()?;
            }
            if next.metadata.is_none() && next.cut.number > 0 && (old.metadata.is_some() || old.cut.number == 0) {
                tracing::warn!("cannot read the source's metadata: its users and settings are unknown, and deleted topics stay readable in their undo window. Check strandline.recovery.secret and the release");
            }
            Ok(next)
        })
        .await?;
        let number = next.cut.number;
        let taken_ms = next.cut.taken_ms;
        self.snapshots.send_replace(Arc::new(next));
        let mut status = self.status.lock();
        status.cut = number;
        status.confirmed_ms = taken_ms;
        Ok(())
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ReplayError> + Send + 'static,
) -> Result<T, ReplayError> {
    strandline_env::spawn_blocking(work)
        .await
        .map_err(|_| CutError::Cancelled)?
}
