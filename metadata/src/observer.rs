//! The observer: a non-voting broker that pulls committed metadata and forwards requests to the
//! controller.
//!
//! **Consistency.** The image offset never decreases, except when `strandline metadata recover`
//! starts a new quorum generation. An image from a newer generation always replaces the current
//! image.
//!
//! **Crash safety.** The image on disk may be older than the image in memory. Startup waits until
//! the observer has all committed entries.
//!
//! **Retries.** The observer polls one voter until that voter returns no new entries, then moves to
//! the next. A voter that is cut off from the quorum therefore cannot stall the observer. A
//! reported leader is ignored if a newer leader is known. Entries that the image already contains
//! are never applied again.

use std::sync::Arc;
use std::time::Duration;

use strandline_env::{Shutdown, Tasks};
use strandline_types::{BrokerId, VoterAddress};
use tokio::sync::{Mutex, watch};

use crate::directory::Directory;
use crate::directory::unused::has_no_metadata;
use crate::error::{OpenError, RequestError};
use crate::image::Image;
use crate::peers::Peers;
use crate::quorum::messages::Status;
use crate::quorum::retry::until_decided;
use crate::quorum::{call_leader, describe_at, fetch_status, remove_voter_at, unless_replaced};
use crate::raft::{
    ImageStore, KnownLeader, LiveFiles, PULL_WAIT, Published, QuorumState, apply_pull_response,
    pull_request,
};
use crate::requests::{AnyReply, AnyRequest, CatchUp, Request};

/// Timeout for a pull, including the time that the voter waits for new entries.
const PULL_TIMEOUT: Duration = Duration::from_secs(5).saturating_add(PULL_WAIT);

/// A voter that takes longer to connect is skipped, so that it does not delay the metadata.
const CONNECT_WAIT: Duration = Duration::from_millis(50);

/// Backoff before retrying when no leader is available.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// Number of entries between writes of the image to disk.
const ENTRIES_PER_SNAPSHOT: i64 = 5000;

/// The metadata of a broker that does not vote.
#[derive(Debug)]
pub(crate) struct Observer {
    pub(crate) peers: Peers,
    voters: Vec<VoterAddress>,
    published: Published,
    /// The newest leader that any voter has reported.
    leader: watch::Sender<Option<KnownLeader>>,
    store: Arc<Mutex<ImageStore>>,
    pub(crate) files: LiveFiles,
    request_timeout: Duration,
}

impl Observer {
    /// Loads the image from disk and waits until it has caught up with all committed entries.
    pub(crate) async fn open(
        directory: &Arc<Directory>,
        voters: Vec<VoterAddress>,
        peers: Peers,
        request_timeout: Duration,
        tasks: &Tasks,
        shutdown: &Shutdown,
    ) -> Result<Arc<Self>, OpenError> {
        let (cluster_id, status) = find_cluster(&peers, &voters).await;
        if let Some(reading) = status.reading()
            && has_no_metadata(directory.path())
        {
            directory.adopt_reading(reading).await?;
        }
        let own = directory.node_id();
        let directory = Arc::clone(directory);
        let opened = strandline_env::spawn_blocking(move || {
            directory.join(cluster_id.clone())?;
            match ImageStore::open(directory.path(), &cluster_id) {
                Err(error @ OpenError::Corrupt { .. }) => {
                    tracing::warn!(%error, "the metadata is damaged on this disk: this node moves it aside, and copies it from the quorum");
                    directory.renew()?;
                    ImageStore::open(directory.path(), &cluster_id)
                }
                opened => opened,
            }
        });
        let (store, image) = opened.await.map_err(OpenError::raft)??;
        let observer = Arc::new(Self {
            peers,
            voters,
            published: Published::new(Arc::new(image)),
            leader: watch::Sender::new(None),
            files: store.files(),
            store: Arc::new(Mutex::new(store)),
            request_timeout,
        });
        let puller = Arc::clone(&observer);
        let until = shutdown.clone();
        tasks.spawn("pull the metadata", async move {
            until.run_until(puller.pull()).await;
        });
        let caught_up = observer.submit_until_decided(CatchUp.into_any()).await;
        caught_up.map_err(OpenError::raft)?;
        let voters = observer.describe().await.voters;
        if voters.iter().any(|voter| voter.node_id == Some(own)) {
            tracing::warn!(
                "the quorum counts on this node's vote, but its controller.quorum.voters does not list it: correct that setting, or remove the voter"
            );
        }
        Ok(observer)
    }

    pub(crate) fn image(&self) -> Arc<Image> {
        self.published.image()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.published.subscribe()
    }

    /// Submits a request to the leader and waits until the local image contains the result.
    pub(crate) async fn submit(&self, request: AnyRequest) -> Result<AnyReply, RequestError> {
        let call = async {
            let mut leader = self.leader.subscribe();
            loop {
                let known = leader.borrow_and_update().clone();
                if let Some(KnownLeader { address, .. }) = known {
                    let call = call_leader(&self.peers, &address, &request, self.request_timeout);
                    let replaced = async {
                        // An error means that the broker is shutting down.
                        let _ = leader.changed().await;
                    };
                    let response = unless_replaced(&request, call, replaced, &self.peers.clock);
                    match response.await {
                        Err(RequestError::NotController) => {}
                        Err(error) => return Err(error),
                        Ok(response) => {
                            let mut images = self.subscribe();
                            let _ = images.wait_for(|i| i.offset() >= response.offset).await;
                            return response.result;
                        }
                    }
                }
                // The next pull reports the current leader.
                let _ = self
                    .peers
                    .clock
                    .timeout(RETRY_BACKOFF, leader.changed())
                    .await;
            }
        };
        let clock = &self.peers.clock;
        clock
            .timeout(self.request_timeout, call)
            .await
            .unwrap_or(Err(RequestError::Timeout))
    }

    /// Like [`Observer::submit`], but without a timeout.
    pub(crate) async fn submit_until_decided(
        &self,
        request: AnyRequest,
    ) -> Result<AnyReply, RequestError> {
        until_decided(
            || self.submit(request.clone()),
            std::future::pending(),
            &self.peers.clock,
        )
        .await
    }

    /// Returns the leader's view of the quorum.
    pub(crate) async fn describe(&self) -> QuorumState {
        let leader = self.leader.borrow().clone();
        match leader {
            Some(leader) => describe_at(&self.peers, &leader.address).await,
            None => None,
        }
        .unwrap_or_default()
    }

    /// Requests that the leader remove a voter.
    pub(crate) async fn remove_voter(
        &self,
        id: BrokerId,
        raft_id: u64,
    ) -> Result<(), RequestError> {
        let leader = self.leader.borrow().clone();
        let leader = leader.ok_or(RequestError::NotController)?;
        remove_voter_at(&self.peers, &leader.address, id, raft_id).await
    }

    /// Pulls from the voters until cancelled.
    async fn pull(&self) {
        loop {
            let mut has_leader = false;
            for voter in &self.voters {
                while self.pull_from(&voter.address, &mut has_leader).await {}
            }
            if !has_leader {
                self.peers.clock.sleep(RETRY_BACKOFF).await;
            }
        }
    }

    /// Pulls once and returns `true` if the image advanced. Sets `has_leader` if the voter reports
    /// a leader.
    async fn pull_from(&self, address: &str, has_leader: &mut bool) -> bool {
        let image = self.image();
        let request = pull_request(&image);
        let client = self.peers.client(address);
        if !client.connects_within(CONNECT_WAIT).await {
            return false;
        }
        let Ok(response) = client.call(request, PULL_TIMEOUT).await else {
            return false;
        };
        self.peers.suspect(address);
        let pulled = match apply_pull_response(&response, &image) {
            Ok(pulled) => pulled,
            Err(error) => {
                tracing::warn!(voter = address, %error, "cannot use the metadata that a voter sent");
                return false;
            }
        };
        *has_leader |= pulled.leader.is_some();
        self.leader.send_if_modified(|leader| {
            let is_newer = pulled.leader > *leader;
            if is_newer {
                leader.clone_from(&pulled.leader);
            }
            is_newer
        });
        let Some(image) = pulled.image else {
            return false;
        };
        let image = Arc::new(image);
        self.published.publish(Arc::clone(&image));
        // A hanging disk must not stop the pulls.
        if let Ok(mut store) = Arc::clone(&self.store).try_lock_owned() {
            let saved = async move { save(&mut store, &image, ENTRIES_PER_SNAPSHOT).await };
            drop(strandline_env::spawn("save the metadata", saved));
        }
        true
    }

    /// Writes the newest image to the disk.
    pub(crate) async fn shutdown(&self) {
        save(&mut *self.store.lock().await, &self.image(), 1).await;
    }
}

/// Writes the image to disk if it is at least `entries` entries ahead of the stored image.
async fn save(store: &mut ImageStore, image: &Arc<Image>, entries: i64) {
    if let Err(error) = store.save(image, entries).await {
        tracing::warn!(%error, "cannot write the metadata image to disk; the next startup will fetch the missing entries from the voters");
    }
}

/// Polls the voters until one of them reports the cluster id.
async fn find_cluster(peers: &Peers, voters: &[VoterAddress]) -> (String, Status) {
    loop {
        for voter in voters {
            let status = fetch_status(peers, &voter.address, Duration::from_secs(1)).await;
            let status = status.filter(|status| status.has_quorum);
            if let Some(found) =
                status.and_then(|status| Some((status.cluster_id.clone()?, status)))
            {
                return found;
            }
            peers.suspect(&voter.address);
        }
        tracing::debug!("no voter of the metadata quorum has responded yet");
        peers.clock.sleep(RETRY_BACKOFF).await;
    }
}
