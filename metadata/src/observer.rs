//! A broker that does not vote: pulls what the quorum has committed, and sends its requests to the controller.
//!
//! **Consistency.** The image only moves forward, except to a new generation of the quorum, which replaces any other.
//! **Crash safety.** The image on disk may be older than the last one in memory. A start waits until it has everything that was
//! committed.
//! **Retries.** Voters are asked in turn; one that has news is asked again. So a voter that was cut off from the others holds
//! nothing up, and a leader counts only if no newer one is known. A batch that arrives twice is behind the image and is left out.

use std::sync::Arc;
use std::time::Duration;

use strandline_env::{Shutdown, Tasks};
use strandline_types::{BrokerId, VoterAddress};
use tokio::sync::{Mutex, watch};

use crate::directory::Directory;
use crate::error::{OpenError, RequestError};
use crate::image::Image;
use crate::peers::Peers;
use crate::quorum::retry::until_decided;
use crate::quorum::{ask_status, call_leader, describe_at, remove_voter_at, unless_replaced};
use crate::raft::{
    ImageStore, KnownLeader, PULL_WAIT, Published, QuorumState, pull_request, take_pulled,
};
use crate::requests::{CatchUp, Request};

/// How long a voter may take to answer; it may wait for news.
const PULL_TIMEOUT: Duration = Duration::from_secs(5).saturating_add(PULL_WAIT);

/// Wait after a round in which no voter answered.
const RETRY: Duration = Duration::from_millis(100);

/// Entries after which the image is written to the disk.
const ENTRIES_PER_SNAPSHOT: i64 = 5000;

/// The metadata of a broker that does not vote.
#[derive(Debug)]
pub(crate) struct Observer {
    peers: Peers,
    voters: Vec<VoterAddress>,
    published: Published,
    /// The newest leader that a voter named.
    leader: watch::Sender<Option<KnownLeader>>,
    store: Mutex<ImageStore>,
    request_timeout: Duration,
}

impl Observer {
    /// Opens the image on disk, and returns when everything that is committed is in it.
    pub(crate) async fn open(
        directory: &Arc<Directory>,
        voters: Vec<VoterAddress>,
        peers: Peers,
        request_timeout: Duration,
        (tasks, shutdown): (&Tasks, &Shutdown),
    ) -> Result<Arc<Self>, OpenError> {
        let cluster_id = find_cluster(&peers, &voters).await;
        let of = Arc::clone(directory);
        let opened = tokio::task::spawn_blocking(move || {
            of.join(cluster_id.clone())?;
            ImageStore::open(of.path(), &cluster_id)
        });
        let (store, image) = opened
            .await
            .map_err(|error| OpenError::Raft(error.to_string()))??;
        let observer = Arc::new(Self {
            peers,
            voters,
            published: Published::new(Arc::new(image)),
            leader: watch::Sender::new(None),
            store: Mutex::new(store),
            request_timeout,
        });
        let (of, until) = (Arc::clone(&observer), shutdown.clone());
        tasks.spawn("pull the metadata", async move {
            until.run_until(of.pull()).await;
        });
        let caught_up = observer.ask_until_decided(CatchUp).await;
        caught_up.map_err(|error| OpenError::Raft(error.to_string()))?;
        Ok(observer)
    }

    pub(crate) fn image(&self) -> Arc<Image> {
        self.published.image()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.published.subscribe()
    }

    /// Has a request decided by the leader, and waits until the image here has the result.
    pub(crate) async fn ask<R: Request>(&self, request: R) -> Result<R::Reply, RequestError> {
        let asked = async {
            let mut leader = self.leader.subscribe();
            loop {
                let known = leader.borrow_and_update().clone();
                if let Some(KnownLeader { address, .. }) = known {
                    let asked =
                        call_leader(&self.peers, &address, request.clone(), self.request_timeout);
                    let replaced = async {
                        // An error means that the broker stops.
                        let _ = leader.changed().await;
                    };
                    let answer = unless_replaced::<R, _>(asked, replaced, &self.peers.clock);
                    match answer.await {
                        Err(RequestError::NotController) => {}
                        Err(error) => return Err(error),
                        Ok(answer) => {
                            let mut images = self.subscribe();
                            let _ = images.wait_for(|i| i.offset() >= answer.offset).await;
                            return answer.result;
                        }
                    }
                }
                // The next pull tells who leads.
                let _ = self.peers.clock.timeout(RETRY, leader.changed()).await;
            }
        };
        let clock = &self.peers.clock;
        clock
            .timeout(self.request_timeout, asked)
            .await
            .unwrap_or(Err(RequestError::Timeout))
    }

    /// As [`Observer::ask`], without a time limit.
    pub(crate) async fn ask_until_decided<R: Request>(
        &self,
        request: R,
    ) -> Result<R::Reply, RequestError> {
        until_decided(
            || self.ask(request.clone()),
            std::future::pending(),
            &self.peers.clock,
        )
        .await
    }

    /// Who votes, as the leader says.
    pub(crate) async fn describe(&self) -> QuorumState {
        let leader = self.leader.borrow().clone();
        match leader {
            Some(leader) => describe_at(&self.peers, &leader.address).await,
            None => None,
        }
        .unwrap_or_default()
    }

    /// Has the leader remove a voter.
    pub(crate) async fn remove_voter(
        &self,
        id: BrokerId,
        raft_id: u64,
    ) -> Result<(), RequestError> {
        let leader = self.leader.borrow().clone();
        let leader = leader.ok_or(RequestError::NotController)?;
        remove_voter_at(&self.peers, &leader.address, id, raft_id).await
    }

    /// Follows the quorum for ever.
    async fn pull(&self) {
        loop {
            let mut has_leader = false;
            for voter in &self.voters {
                while self.pull_from(&voter.address, &mut has_leader).await {}
            }
            if !has_leader {
                self.peers.clock.sleep(RETRY).await;
            }
        }
    }

    /// True if the voter had news. Sets `has_leader` if it knows a leader.
    async fn pull_from(&self, address: &str, has_leader: &mut bool) -> bool {
        let image = self.image();
        let request = pull_request(&image);
        let Ok(answer) = self.peers.client(address).call(request, PULL_TIMEOUT).await else {
            return false;
        };
        let pulled = match take_pulled(&answer, &image) {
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
        self.keep(&image, ENTRIES_PER_SNAPSHOT).await;
        true
    }

    /// Writes the image to the disk if it is newer than the one there by at least `entries`.
    async fn keep(&self, image: &Arc<Image>, entries: i64) {
        let mut store = self.store.lock().await;
        if let Err(error) = store.keep(image, entries).await {
            tracing::warn!(%error, "the metadata image could not be written; the next start pulls more");
        }
    }

    /// Writes the newest image to the disk.
    pub(crate) async fn shutdown(&self) {
        self.keep(&self.image(), 1).await;
    }
}

/// Asks the voters for the id of their cluster until one knows it.
async fn find_cluster(peers: &Peers, voters: &[VoterAddress]) -> String {
    loop {
        for voter in voters {
            let status = ask_status(peers, &voter.address, Duration::from_secs(1)).await;
            let status = status.filter(|status| status.has_quorum);
            if let Some(id) = status.and_then(|status| status.cluster_id) {
                return id;
            }
        }
        tracing::debug!("no voter of the metadata quorum answers yet");
        peers.clock.sleep(RETRY).await;
    }
}
