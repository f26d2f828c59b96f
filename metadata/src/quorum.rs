//! Routes a voter's controller requests to the quorum leader, which decides and commits them.
//!
//! **Consistency.** The leader handles one request at a time, using an image that contains all
//! earlier decisions (M-7). The commit fails if the leadership has changed since the decision. A
//! request returns only after the requesting node's image contains the result (M-8).
//!
//! **Cancellation.** The leader still decides and commits a request after the caller cancels or
//! times out. Later requests cannot overtake that request (D-15), except an unclean election that
//! waits for reports.

mod background_tasks;
mod brokers;
pub(crate) mod calls;
mod candidacy;
mod duplicate_ids;
mod formation;
mod joiner;
pub(crate) mod messages;
mod options;
mod rejoin;
pub(crate) mod retry;
mod service;
mod sessions;
mod stalled;
mod start;
mod voter_ids;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use strandline_env::Clock;
use strandline_peer::PeerError;
use strandline_types::BrokerId;
use tokio::sync::Mutex;

use crate::controller::ConfigValidator;
use crate::controller::partitions::{Election, lacks_reports};
use crate::error::RequestError;
use crate::floor;
use crate::peers::{Peers, ping};
use crate::quorum::messages::{Call, decode_json, encode, encode_response};
use crate::quorum::sessions::Sessions;
use crate::raft::{Leadership, QuorumState, RaftNode};
use crate::record::Record;
use crate::requests::{Answer, AnyReply, AnyRequest, CatchUp, ElectLeaders, Request};

pub(crate) use calls::fetch_status;
pub(crate) use options::StartOptions;
pub use start::has_older_quorum;
pub(crate) use start::{open_alone, open_cluster};

/// Backoff before retrying a request that the leader did not handle.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// How long to keep waiting for a response after the leader has changed.
const LATE_RESPONSE_TIMEOUT: Duration = Duration::from_millis(100);

/// Timeout for removing a voter while this node leads.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long shutdown waits for the request in progress.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// How long the leader may take to describe the quorum.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long an operator's unclean election waits for log ends, and how often it checks them.
const REPORTS_TIMEOUT: Duration = Duration::from_secs(5);
const REPORTS_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A voter of the quorum.
#[derive(Debug)]
pub(crate) struct Quorum {
    pub(crate) node: RaftNode,
    pub(crate) peers: Peers,
    validator: Arc<dyn ConfigValidator>,
    /// Serializes requests. It is held from the decision until the commit.
    deciding: Arc<Mutex<()>>,
    request_timeout: Duration,
    sessions: Sessions,
    pub(crate) unclean_elections: AtomicU64,
}

impl Quorum {
    fn new(
        node: RaftNode,
        peers: Peers,
        validator: Arc<dyn ConfigValidator>,
        request_timeout: Duration,
    ) -> Arc<Self> {
        Arc::new(Self {
            node,
            peers,
            validator,
            deciding: Arc::default(),
            request_timeout,
            sessions: Sessions::default(),
            unclean_elections: AtomicU64::default(),
        })
    }

    /// Submits a request to the leader and waits until the local image contains the result.
    pub(crate) async fn submit(
        self: &Arc<Self>,
        request: AnyRequest,
    ) -> Result<AnyReply, RequestError> {
        let pending = self.submit_to_leader(request);
        let clock = &self.peers.clock;
        clock
            .timeout(self.request_timeout, pending)
            .await
            .unwrap_or(Err(RequestError::Timeout))
    }

    async fn submit_to_leader(
        self: &Arc<Self>,
        request: AnyRequest,
    ) -> Result<AnyReply, RequestError> {
        loop {
            let leadership = self.node.leadership();
            let response = match &leadership {
                Leadership::Here(_) => {
                    let pending = async {
                        // The lease would hide from the local broker when it was cut off.
                        if matches!(request, AnyRequest::Heartbeat(_)) {
                            self.node.confirm_leadership(Some(Duration::ZERO)).await?;
                        }
                        self.decide(request.clone()).await
                    };
                    let clock = &self.peers.clock;
                    // A stalled raft node neither commits the request nor fails it.
                    unless_replaced(&request, pending, self.node.replaced_in_stall(), clock).await
                }
                Leadership::At(address) => {
                    let pending = call_leader(&self.peers, address, &request, self.request_timeout);
                    let replaced = self.node.leadership_changed(&leadership);
                    unless_replaced(&request, pending, replaced, &self.peers.clock).await
                }
                Leadership::Unknown => {
                    tokio::select! {
                        () = self.node.leadership_changed(&leadership) => continue,
                        why = self.node.stopped() => return Err(RequestError::Unavailable(why)),
                    }
                }
            };
            match response {
                // The request is safe to retry with the next leader.
                Err(RequestError::NotController) => {
                    let changed = self.node.leadership_changed(&leadership);
                    let _ = self.peers.clock.timeout(RETRY_BACKOFF, changed).await;
                }
                Err(error) => return Err(error),
                Ok(Answer { offset, result }) => {
                    self.wait_for(offset).await;
                    return result;
                }
            }
        }
    }

    /// Waits until a leader is known and the local image contains all entries committed so far.
    /// Fails if this node stops.
    async fn catch_up(self: &Arc<Self>) -> Result<(), RequestError> {
        self.submit_until_decided(CatchUp.into_any()).await?;
        Ok(())
    }

    /// Like [`Quorum::submit`], but without a timeout.
    pub(crate) async fn submit_until_decided(
        self: &Arc<Self>,
        request: AnyRequest,
    ) -> Result<AnyReply, RequestError> {
        retry::until_decided(
            || self.submit(request.clone()),
            self.node.stopped(),
            &self.peers.clock,
        )
        .await
    }

    /// Waits until the local image contains the entry at `offset`.
    async fn wait_for(&self, offset: i64) {
        let mut images = self.node.subscribe();
        // An error means that the node is shutting down.
        let _ = images.wait_for(|image| image.offset() >= offset).await;
    }

    /// Requests that the leader remove a voter.
    pub(crate) async fn remove_voter(
        &self,
        id: BrokerId,
        raft_id: u64,
    ) -> Result<(), RequestError> {
        match self.node.leadership() {
            Leadership::At(address) => remove_voter_at(&self.peers, &address, id, raft_id).await,
            _ => {
                // Use a timeout, because the change never commits without a majority.
                let removed = self.node.remove_voter(id.0, raft_id);
                let removed = self.peers.clock.timeout(REMOVE_TIMEOUT, removed).await;
                removed.unwrap_or(Err(RequestError::Timeout))
            }
        }
    }

    /// Returns the quorum state if this node is the leader.
    fn state_as_leader(&self) -> Option<QuorumState> {
        let leads = matches!(self.node.leadership(), Leadership::Here(_));
        leads.then(|| self.node.state())
    }

    /// Returns the leader's view of the quorum, or the local view if the leader is unavailable.
    pub(crate) async fn describe(&self) -> QuorumState {
        if let Leadership::At(address) = self.node.leadership()
            && let Some(state) = describe_at(&self.peers, &address).await
        {
            return state;
        }
        self.node.state()
    }

    /// Handles a request from another node, and encodes the response.
    async fn handle_request(self: &Arc<Self>, request: AnyRequest) -> Vec<u8> {
        let response = async {
            if let AnyRequest::RegisterBroker(registration) = &request {
                self.reject_duplicate_id(registration).await?;
            }
            self.decide(request).await
        };
        let response = response.await;
        encode_response(&response.unwrap_or_else(|error| Answer {
            offset: -1,
            result: Err(error),
        }))
    }

    /// Decides and commits one request. Fails with `NotController` if this node is not the leader.
    async fn decide(
        self: &Arc<Self>,
        mut request: AnyRequest,
    ) -> Result<Answer<AnyReply>, RequestError> {
        let now = self.peers.clock.instant();
        self.sessions
            .observe_request(&mut request, &self.node.image(), now);
        let quorum = Arc::clone(self);
        let deciding = Arc::clone(&self.deciding);
        // Use a separate task so that the lock is held until the commit even if the caller cancels.
        let task = strandline_env::spawn("change the metadata", async move {
            if let AnyRequest::ElectLeaders(election) = &mut request
                && election.election == Election::Unclean
            {
                quorum.attach_log_ends(election).await;
            }
            let turn = deciding.lock_owned();
            let clock = &quorum.peers.clock;
            let _deciding = quorum
                .sessions
                .queue(&request, &quorum.node.image(), clock, turn)
                .await;
            let Leadership::Here(leader) = quorum.node.leadership() else {
                return Err(RequestError::NotController);
            };
            let image = quorum.node.image();
            let validator = Arc::clone(&quorum.validator);
            // A client's request can list thousands of topics, and heartbeats need the async workers.
            let decide = move || floor::gate(&image, request.decide(&image, &*validator));
            let decision = strandline_env::spawn_blocking(decide).await;
            let decision =
                decision.map_err(|error| RequestError::Unavailable(error.to_string()))?;
            let result = match decision {
                Ok((records, reply)) if !records.is_empty() => {
                    let is_unclean =
                        |r: &&Record| matches!(r, Record::PartitionChange(c) if c.is_unclean);
                    let unclean = records.iter().filter(is_unclean).count() as u64;
                    quorum.node.commit(leader, records).await?;
                    quorum
                        .unclean_elections
                        .fetch_add(unclean, Ordering::Relaxed);
                    Ok(reply)
                }
                decided => {
                    // A deposed leader may have decided on a stale image. A commit would detect
                    // that, but there is nothing to commit, so confirm the leadership explicitly.
                    quorum.node.confirm_leadership(None).await?;
                    decided.map(|(_, reply)| reply)
                }
            };
            let offset = quorum.node.image().offset();
            Ok(Answer { offset, result })
        });
        match task.join().await {
            None => Err(RequestError::Unavailable(
                "the node is shutting down".to_owned(),
            )),
            Some(Err(panic)) => Err(RequestError::Unavailable(panic.to_string())),
            Some(Ok(decided)) => decided,
        }
    }

    /// Waits a while for the log ends that an unclean election compares.
    async fn attach_log_ends(&self, election: &mut ElectLeaders) {
        let clock = &self.peers.clock;
        let deadline = clock.after(REPORTS_TIMEOUT);
        let partitions = election.partitions.as_deref();
        loop {
            election.known = self.sessions.log_ends();
            if clock.instant() >= deadline
                || !lacks_reports(&self.node.image(), partitions, &election.known)
            {
                return;
            }
            clock.sleep(REPORTS_CHECK_INTERVAL).await;
        }
    }

    /// Waits for the request in progress, then stops the raft node.
    pub(crate) async fn shutdown(&self) {
        // Use a timeout, because the request never commits without a majority.
        let _deciding = self
            .peers
            .clock
            .timeout(SHUTDOWN_TIMEOUT, self.deciding.lock())
            .await;
        self.node.shutdown().await;
    }
}

/// Waits for the leader's response, but gives up shortly after a leader change. The old leader may
/// be frozen or partitioned.
///
/// Fails with `NotController` if the request is safe to retry with the new leader.
pub(crate) async fn unless_replaced<T>(
    request: &AnyRequest,
    response: impl Future<Output = Result<T, RequestError>>,
    replaced: impl Future<Output = ()>,
    clock: &Clock,
) -> Result<T, RequestError> {
    let mut response = std::pin::pin!(response);
    tokio::select! {
        response = &mut response => return response,
        () = replaced => {}
    }
    let late = clock.timeout(LATE_RESPONSE_TIMEOUT, response).await;
    late.unwrap_or(Err(if request.is_repeatable() {
        RequestError::NotController
    } else {
        RequestError::Timeout
    }))
}

/// Sends a request to the leader at `address`.
///
/// Fails with `NotController` if the request is safe to retry, for example because that node is
/// unreachable or is not the leader.
pub(crate) async fn call_leader(
    peers: &Peers,
    address: &str,
    request: &AnyRequest,
    timeout: Duration,
) -> Result<Answer<AnyReply>, RequestError> {
    let unavailable = |error: &dyn std::fmt::Display| RequestError::Unavailable(error.to_string());
    let call = encode(&Call::Ask(request.clone())).map_err(|error| unavailable(&error))?;
    let client = peers.client(address);
    // A broker that can send but not receive must not extend its session.
    if matches!(request, AnyRequest::Heartbeat(_)) && ping(&client, timeout).await.is_err() {
        return Err(RequestError::NotController);
    }
    match client.call(call, timeout).await {
        Ok(response) => match request.decode_answer(&response) {
            Ok(Answer {
                result: Err(RequestError::NotController),
                ..
            }) => {
                peers.suspect(address);
                Err(RequestError::NotController)
            }
            Ok(response) => Ok(response),
            Err(error) => Err(unavailable(&error)),
        },
        Err(error) if !error.may_have_happened() || request.is_repeatable() => {
            tracing::debug!(controller = address, %error, "the controller did not respond");
            Err(RequestError::NotController)
        }
        Err(PeerError::Lost(_)) => Err(RequestError::Timeout),
        Err(error) => Err(unavailable(&error)),
    }
}

/// Requests that the node at `address` remove a voter.
pub(crate) async fn remove_voter_at(
    peers: &Peers,
    address: &str,
    id: BrokerId,
    raft_id: u64,
) -> Result<(), RequestError> {
    let call = Call::RemoveVoter {
        node_id: id.0,
        raft_id,
    };
    let response = calls::call_voter::<Answer<()>>(peers, address, &call).await;
    response.map_err(RequestError::Unavailable)?.result
}

/// Fetches the quorum state from `address`. Returns `None` if that node is unreachable or is not
/// the leader.
pub(crate) async fn describe_at(peers: &Peers, address: &str) -> Option<QuorumState> {
    let call = encode(&Call::Describe).ok()?;
    let response = peers.client(address).call(call, DESCRIBE_TIMEOUT).await;
    decode_json(&response.ok()?).ok()?
}
