//! Applies committed records to the image and publishes it.
//!
//! The image is kept in memory and can be rebuilt from the snapshot and the log. A write is
//! acknowledged only after an image that contains it is published (M-8).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use strandline_env::{Backoff, BackoffOptions, Clock};
use tokio::sync::watch;

use crate::delta::Delta;
use crate::image::Image;
use crate::invariants;
use crate::raft::snapshot::{self, SnapshotFile, SnapshotStore};
use crate::raft::types::{Applied, LogId, RecordBatch, SnapshotMeta, StoredMembership, TypeConfig};

type Snapshot = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotFile>;

/// Holds the latest image and notifies subscribers.
#[derive(Debug, Clone)]
pub(crate) struct Published {
    current: Arc<ArcSwap<Image>>,
    /// The latest image that came from this node's own log. It is older than `current` after a stall.
    applied: Arc<ArcSwap<Image>>,
    watch: watch::Sender<Arc<Image>>,
}

impl Published {
    pub(crate) fn new(image: Arc<Image>) -> Self {
        let watch = watch::Sender::new(Arc::clone(&image));
        Self {
            applied: Arc::new(ArcSwap::new(Arc::clone(&image))),
            current: Arc::new(ArcSwap::new(image)),
            watch,
        }
    }

    pub(crate) fn image(&self) -> Arc<Image> {
        self.current.load_full()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.watch.subscribe()
    }

    pub(crate) fn applied(&self) -> Arc<Image> {
        self.applied.load_full()
    }

    pub(crate) fn publish(&self, image: Arc<Image>) {
        self.applied.store(Arc::clone(&image));
        self.advance(image);
    }

    /// Publishes a committed image, unless a later one of its generation is published.
    pub(crate) fn advance(&self, image: Arc<Image>) {
        self.watch.send_if_modified(|current| {
            let is_older =
                current.generation() == image.generation() && current.offset() > image.offset();
            if !is_older {
                self.current.store(Arc::clone(&image));
                *current = image;
            }
            !is_older
        });
    }
}

/// The state machine of openraft.
#[derive(Debug)]
pub(crate) struct StateMachine {
    image: Arc<Image>,
    last_applied: Option<LogId>,
    membership: StoredMembership,
    published: Published,
    snapshots: Arc<SnapshotStore>,
    clock: Clock,
}

impl StateMachine {
    /// Creates a state machine from a snapshot, or from the empty image if there is no snapshot.
    pub(crate) fn new(
        cluster_id: &str,
        snapshots: SnapshotStore,
        found: Option<(SnapshotMeta, Image)>,
    ) -> Self {
        let (meta, image) =
            found.unwrap_or_else(|| (SnapshotMeta::default(), Image::empty(cluster_id)));
        let image = Arc::new(image);
        Self {
            published: Published::new(Arc::clone(&image)),
            image,
            last_applied: meta.last_log_id,
            membership: meta.last_membership,
            snapshots: Arc::new(snapshots),
            clock: Clock::system(),
        }
    }

    /// Sets the clock for the backoff between snapshot attempts.
    pub(crate) fn with_clock(self, clock: Clock) -> Self {
        Self { clock, ..self }
    }

    /// Returns the index of the last applied entry.
    pub(crate) fn last_index(&self) -> Option<u64> {
        self.last_applied.map(|id| id.index)
    }

    pub(crate) fn published(&self) -> Published {
        self.published.clone()
    }

    pub(crate) fn snapshots(&self) -> Arc<SnapshotStore> {
        Arc::clone(&self.snapshots)
    }

    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: self.last_applied,
            last_membership: self.membership.clone(),
        }
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.last_applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut delta = Delta::new(&self.image);
        let mut responders = Vec::new();
        while let Some((entry, responder)) = entries.try_next().await? {
            let log_id = entry.log_id;
            let mut applied = Ok(());
            match &entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(batch) => applied = apply_batch(&mut delta, batch, log_id),
                EntryPayload::Membership(membership) => {
                    self.membership = StoredMembership::new(Some(log_id), membership.clone());
                }
            }
            self.last_applied = Some(log_id);
            responders.extend(responder.map(|responder| (responder, applied)));
        }
        if let Some(last) = self.last_applied {
            let offset = i64::try_from(last.index).unwrap_or(i64::MAX);
            self.image = Arc::new(delta.finish(offset, last.leader_id.term));
            self.published.publish(Arc::clone(&self.image));
        }
        for (responder, applied) in responders {
            responder.send(applied);
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            meta: self.meta(),
            image: Arc::clone(&self.image),
            snapshots: Arc::clone(&self.snapshots),
            clock: self.clock.clone(),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        data: SnapshotFile,
    ) -> io::Result<()> {
        let snapshots = Arc::clone(&self.snapshots);
        let cluster_id = Arc::clone(&self.image.cluster_id);
        let expected = meta.clone();
        let image = blocking(move || {
            let bytes = data.read()?;
            let (found, image) =
                snapshot::decode(&bytes, data.path(), &cluster_id).map_err(io::Error::other)?;
            if found != expected {
                return Err(io::Error::other(
                    "the snapshot's log id or membership differs from the request",
                ));
            }
            snapshots.put(&found, &bytes)?;
            Ok(image)
        })
        .await?;
        self.image = Arc::new(image);
        self.last_applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        self.published.publish(Arc::clone(&self.image));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let found = self.snapshots.current()?;
        Ok(found.map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

/// Applies the records of an entry, or skips the entry if it is inconsistent with the image.
///
/// All nodes have the same image, so they all skip the same entries. Treating such an entry as
/// fatal would stop every voter, and would stop it again when it replays the log after a restart.
fn apply_batch(delta: &mut Delta, batch: &RecordBatch, log_id: LogId) -> Applied {
    delta.replay_all(&batch.0).map_err(|error| {
        tracing::error!(%log_id, %error, once = tracing::field::Empty, "skipped a metadata entry that is inconsistent with the current metadata");
        format!("the change is inconsistent with the current metadata: {error}")
    })
}

/// Writes a snapshot of an immutable image while the state machine keeps running.
#[derive(Debug)]
pub(crate) struct SnapshotBuilder {
    meta: SnapshotMeta,
    image: Arc<Image>,
    snapshots: Arc<SnapshotStore>,
    clock: Clock,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    /// Retries until the snapshot is written. Returning an error would make openraft stop the node,
    /// although the node can keep running without a new snapshot.
    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let mut backoff = Backoff::new(SNAPSHOT_BACKOFF);
        loop {
            match self.try_build().await {
                Ok(snapshot) => return Ok(snapshot),
                Err(error) => {
                    let wait = backoff.next_delay();
                    tracing::error!(%error, ?wait, "the metadata snapshot could not be written, will try again");
                    self.clock.sleep(wait).await;
                }
            }
        }
    }
}

/// The pauses after failed snapshots.
const SNAPSHOT_BACKOFF: BackoffOptions =
    BackoffOptions::doubling(Duration::from_secs(1), Duration::from_secs(60));

impl SnapshotBuilder {
    async fn try_build(&self) -> io::Result<Snapshot> {
        let meta = self.meta.clone();
        let image = Arc::clone(&self.image);
        let snapshots = Arc::clone(&self.snapshots);
        blocking(move || {
            // Never snapshot a broken image, because the log with the correct data is purged next.
            invariants::check(&image).map_err(io::Error::other)?;
            let bytes = snapshot::encode(&meta, &image);
            let snapshot = snapshots.put(&meta, &bytes)?;
            tracing::info!(
                offset = image.offset(),
                bytes = bytes.len(),
                "wrote a metadata snapshot"
            );
            Ok(Snapshot { meta, snapshot })
        })
        .await
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    strandline_env::spawn_blocking(work)
        .await
        .map_err(io::Error::other)?
}

#[cfg(test)]
mod tests;
