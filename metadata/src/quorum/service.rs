//! Handles requests on the controller listener, even before a quorum exists.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use strandline_peer::{NodeIdentity, PeerService};
use strandline_types::{BrokerId, VoterAddress};
use tokio::sync::watch;

use crate::authorizer::Authorizer;
use crate::directory::Directory;
use crate::directory::settings_marker::Reading;
use crate::error::RequestError;
use crate::peers::{CONTROL, LINK_REPORT, LINKS, PULL, Peers, RAFT};
use crate::quorum::Quorum;
use crate::quorum::calls::fetch_status;
use crate::quorum::messages::{Call, Joined, Status, decode_json, encode_response};
use crate::raft::{Leadership, LostEntries, refuse};
use crate::record::LATEST_METADATA_VERSION;
use crate::requests::Answer;

/// Timeout for checking whether a quorum member is still running.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(1);

/// A voter's handler for requests from other nodes. Clones share the same state.
#[derive(Debug, Clone)]
pub(crate) struct ControllerService(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    own: VoterAddress,
    /// `controller.quorum.voters`.
    voters: Vec<VoterAddress>,
    directory: Arc<Directory>,
    peers: Peers,
    quorum: watch::Sender<Option<Arc<Quorum>>>,
    /// Whether raft messages are handled. They are rejected until startup has confirmed that this
    /// node may vote.
    is_raft_enabled: AtomicBool,
}

impl ControllerService {
    pub(crate) fn new(
        own: VoterAddress,
        voters: Vec<VoterAddress>,
        directory: Arc<Directory>,
        peers: Peers,
    ) -> Self {
        Self(Arc::new(Inner {
            own,
            voters,
            directory,
            peers,
            quorum: watch::Sender::new(None),
            is_raft_enabled: AtomicBool::new(false),
        }))
    }

    /// Sets the voter that handles requests. `None` removes it and disables raft messages.
    pub(crate) fn set_quorum(&self, quorum: Option<Arc<Quorum>>) {
        if quorum.is_none() {
            self.0.is_raft_enabled.store(false, Ordering::Release);
        }
        self.0.quorum.send_replace(quorum);
    }

    /// Starts accepting raft messages.
    pub(crate) fn enable_raft(&self) {
        self.0.is_raft_enabled.store(true, Ordering::Release);
    }

    /// Returns `true` if raft messages are handled.
    pub(crate) fn is_raft_enabled(&self) -> bool {
        self.0.is_raft_enabled.load(Ordering::Acquire)
    }

    /// Returns this node's status.
    pub(crate) fn status(&self) -> Status {
        let quorum = self.quorum();
        let leader = quorum.as_ref().and_then(|q| match q.node.leadership() {
            Leadership::Here(_) => Some(self.0.own.address.clone()),
            Leadership::At(address) => Some(address),
            Leadership::Unknown => None,
        });
        Status {
            node_id: self.0.own.node_id.0,
            raft_id: self.0.directory.raft_id().id,
            cluster_id: self.0.directory.cluster_id().map(str::to_owned),
            generation: quorum.as_ref().map_or(0, |q| q.node.image().generation()),
            offset: quorum.as_ref().map_or(-1, |q| q.node.image().offset()),
            last_entry: quorum.as_ref().and_then(|q| q.node.last_entry()),
            now_ms: Some(self.0.peers.clock.now_ms()),
            is_stalled: quorum.as_ref().is_some_and(|q| q.node.stall.is_stalled()),
            votes_alone: quorum.as_ref().is_some_and(|q| q.node.votes_alone()),
            has_kafka_settings: Some(self.0.directory.reading() == Reading::Current),
            enforces_acls: quorum
                .as_ref()
                .is_some_and(|q| Authorizer::is_on_all_brokers(&q.node.image())),
            highest_level: LATEST_METADATA_VERSION,
            has_quorum: quorum.is_some_and(|q| !q.node.voters().is_empty()),
            voters: self.0.voters.iter().map(ToString::to_string).collect(),
            leader,
        }
    }

    fn quorum(&self) -> Option<Arc<Quorum>> {
        self.0.quorum.borrow().clone()
    }

    fn is_opening(&self) -> bool {
        self.0.directory.cluster_id().is_some() && self.0.quorum.borrow().is_none()
    }

    async fn handle(self, request: Bytes) -> Vec<u8> {
        let Some((kind, body)) = request.split_first() else {
            return Vec::new();
        };
        match *kind {
            RAFT => match self.quorum().filter(|_| self.is_raft_enabled()) {
                Some(quorum) => quorum.node.receive(request.slice_ref(body)).await,
                None => refuse("this node does not vote yet"),
            },
            CONTROL => match decode_json::<Call>(body) {
                Ok(call) => self.control(call).await,
                Err(error) => {
                    tracing::warn!(%error, "another node sent a request that this version cannot read");
                    Vec::new()
                }
            },
            PULL => match self.quorum() {
                Some(quorum) => quorum
                    .node
                    .handle_pull(request.slice(1..))
                    .await
                    .unwrap_or_default(),
                None => Vec::new(),
            },
            LINKS => match self.0.peers.link_test.get().and_then(Weak::upgrade) {
                Some(test) => encode_response(&test.own_broken_links().await),
                None => Vec::new(),
            },
            LINK_REPORT => match decode_json(body) {
                Ok(report) => encode_response(
                    &self
                        .0
                        .peers
                        .link_reports
                        .exchange(report, &self.0.peers.clock)
                        .await,
                ),
                Err(_) => Vec::new(),
            },
            // Pings and unknown message types from newer versions get an empty response.
            _ => Vec::new(),
        }
    }

    async fn control(self, call: Call) -> Vec<u8> {
        match call {
            // Send no status while the log is being opened, or the caller would conclude that this
            // node has no log.
            Call::Status if self.is_opening() => Vec::new(),
            Call::Status => encode_response(&self.status()),
            Call::Form { cluster_id } => encode_response(&self.form(cluster_id).await),
            Call::Join {
                raft_id,
                voter,
                last_entry,
            } => encode_response(&self.join(raft_id, voter, last_entry).await),
            Call::RemoveVoter { node_id, raft_id } => {
                let result = match self.quorum() {
                    Some(quorum) => quorum.node.remove_voter(node_id, raft_id).await,
                    None => Err(RequestError::NotController),
                };
                encode_response(&Answer { offset: -1, result })
            }
            Call::Describe => {
                encode_response(&self.quorum().and_then(|quorum| quorum.state_as_leader()))
            }
            Call::Ask(request) => match self.quorum() {
                Some(quorum) => quorum.handle_request(request).await,
                None => encode_response(&Answer::<()> {
                    offset: -1,
                    result: Err(RequestError::NotController),
                }),
            },
        }
    }

    /// Joins the new cluster that another voter is forming. Returns once this node is ready to
    /// replicate the log.
    async fn form(&self, cluster_id: String) -> Result<(), String> {
        let directory = Arc::clone(&self.0.directory);
        let joined = strandline_env::spawn_blocking(move || directory.join(cluster_id)).await;
        joined
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())?;
        let mut quorum = self.0.quorum.subscribe();
        let opened = quorum.wait_for(Option::is_some).await;
        let opened = opened.map_err(|error| error.to_string())?.clone();
        let Some(quorum) = opened else {
            return Err("the node is shutting down".to_owned());
        };
        let is_member = quorum.node.is_initialized().await;
        if is_member.map_err(|error| error.to_string())? {
            return Err("the node already belongs to a quorum".to_owned());
        }
        self.enable_raft();
        Ok(())
    }

    async fn join(&self, raft_id: u64, voter: String, last_entry: Option<u64>) -> Joined {
        let Some(quorum) = self
            .quorum()
            .filter(|q| matches!(q.node.leadership(), Leadership::Here(_)))
        else {
            return Joined::NotLeader;
        };
        let Ok(address) = voter.parse::<VoterAddress>() else {
            return Joined::Refused(format!("'{voter}' is not the address of a voter"));
        };
        let added = match quorum.node.readmit(raft_id, &voter, last_entry).await {
            Ok(Some(Ok(()))) => return Joined::Member,
            Ok(Some(Err(LostEntries))) => return Joined::LostEntries,
            Ok(None) => match self.running_duplicate(&quorum, &address).await {
                Some(other) => {
                    tracing::warn!(%address, running = other, "rejected a voter: a running node has the same node.id");
                    return Joined::IdInUse(other);
                }
                None => quorum.node.add_learner(raft_id, &voter).await,
            },
            Err(error) => Err(error),
        };
        match added {
            Ok(()) => {
                tracing::info!(voter, raft_id, "a node is joining the metadata quorum");
                Joined::Member
            }
            Err(RequestError::NotController) => Joined::NotLeader,
            Err(error) => Joined::Refused(error.to_string()),
        }
    }

    /// Returns the address of a running member that has the same `node.id` as `joining` but a
    /// different directory. One of the two nodes is then misconfigured.
    async fn running_duplicate(&self, quorum: &Quorum, joining: &VoterAddress) -> Option<String> {
        for member in quorum.node.voters() {
            let Ok(voter) = member.address.parse::<VoterAddress>() else {
                continue;
            };
            if voter.node_id != joining.node_id {
                continue;
            }
            let status = fetch_status(&self.0.peers, &voter.address, MEMBER_TIMEOUT).await;
            if status.is_some_and(|status| status.raft_id == member.raft_id) {
                return Some(voter.address);
            }
        }
        None
    }
}

impl PeerService for ControllerService {
    fn admit(&self, peer: &NodeIdentity) -> Result<(), String> {
        let ours = self.0.directory.cluster_id();
        match (ours, peer.cluster_id.as_deref()) {
            (Some(ours), Some(theirs)) if ours != theirs => Err(format!(
                "node {} belongs to cluster {theirs}, but node {} belongs to cluster {ours}",
                peer.node_id, self.0.own.node_id
            )),
            _ => Ok(()),
        }
    }

    fn call(&self, peer: NodeIdentity, request: Bytes) -> BoxFuture<'static, Bytes> {
        if let Some(quorum) = &*self.0.quorum.borrow() {
            let now = self.0.peers.clock.instant();
            quorum.sessions.record_call(BrokerId(peer.node_id), now);
        }
        let service = self.clone();
        Box::pin(async move { Bytes::from(service.handle(request).await) })
    }

    fn disconnected(&self, peer: &NodeIdentity, has_duplicate_id: bool) {
        if let Some(quorum) = &*self.0.quorum.borrow() {
            quorum
                .sessions
                .record_disconnect(BrokerId(peer.node_id), has_duplicate_id);
        }
    }
}
