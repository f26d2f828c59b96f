//! The quorum as the rest of a node sees it: requests are decided by the voter that leads, wherever they are made.
//!
//! **Consistency.** The leader takes one decision at a time, each on an image that has every earlier one (M-7), and
//! commits it under the leadership that it was taken under. A node that asked returns when its own image has what was
//! answered (M-8).
//! **Cancellation.** A request whose caller goes away, or whose time is over, is still decided and committed, and
//! nothing overtakes it (D-15).

mod brokers;
mod calls;
mod entrance;
mod formation;
pub(crate) mod messages;
mod namesakes;
mod options;
pub(crate) mod retry;
mod returning;
mod service;
mod start;
mod upkeep;

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use strandline_env::Clock;
use strandline_peer::PeerError;
use strandline_types::BrokerId;
use tokio::sync::Mutex;

use crate::controller::ConfigValidator;
use crate::error::RequestError;
use crate::peers::Peers;
use crate::quorum::brokers::Sessions;
use crate::quorum::messages::{Answer, Call, decode_answer, encode, encode_answer};
use crate::raft::{Leadership, QuorumState, RaftNode};
use crate::requests::{Answers, CatchUp, Request};

pub(crate) use calls::ask_status;
pub(crate) use options::StartOptions;
pub(crate) use start::{open_alone, open_cluster};

/// Wait before a leader that did not answer is asked again.
const RETRY: Duration = Duration::from_millis(50);

/// How long the answer of a leader is waited for after it was replaced.
const LATE_ANSWER: Duration = Duration::from_millis(100);

/// How long a change of the voters may take.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a node that stops waits for the decision under way.
const LAST_DECISION: Duration = Duration::from_secs(2);

/// How long the leader may take to describe the quorum.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(2);

/// A voter of the quorum.
#[derive(Debug)]
pub(crate) struct Quorum {
    pub(crate) node: RaftNode,
    peers: Peers,
    validator: Arc<dyn ConfigValidator>,
    /// Held from a decision to its commit.
    deciding: Arc<Mutex<()>>,
    request_timeout: Duration,
    sessions: Sessions,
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
        })
    }

    /// Has a request decided by the leader, and waits until the image here has the result.
    pub(crate) async fn ask<R: Request>(
        self: &Arc<Self>,
        request: R,
    ) -> Result<R::Reply, RequestError> {
        let asked = self.ask_leader(request);
        let clock = &self.peers.clock;
        clock
            .timeout(self.request_timeout, asked)
            .await
            .unwrap_or(Err(RequestError::Timeout))
    }

    async fn ask_leader<R: Request>(
        self: &Arc<Self>,
        request: R,
    ) -> Result<R::Reply, RequestError> {
        loop {
            let leadership = self.node.leadership();
            let answer = match &leadership {
                Leadership::Here(_) => self.decide(request.clone()).await,
                Leadership::At(address) => {
                    let asked =
                        call_leader(&self.peers, address, request.clone(), self.request_timeout);
                    let replaced = self.node.leadership_changed(&leadership);
                    unless_replaced::<R, _>(asked, replaced, &self.peers.clock).await
                }
                Leadership::Unknown => {
                    tokio::select! {
                        () = self.node.leadership_changed(&leadership) => continue,
                        why = self.node.stopped() => return Err(RequestError::Unavailable(why)),
                    }
                }
            };
            match answer {
                // Nothing was done: the next leader is asked.
                Err(RequestError::NotController) => {
                    let changed = self.node.leadership_changed(&leadership);
                    let _ = self.peers.clock.timeout(RETRY, changed).await;
                }
                Err(error) => return Err(error),
                Ok(Answer { offset, result }) => {
                    self.wait_for(offset).await;
                    return result;
                }
            }
        }
    }

    /// Waits until a leader is known and the image of this node has all that is committed now. Errors: this node stopped.
    async fn catch_up(self: &Arc<Self>) -> Result<(), RequestError> {
        self.ask_until_decided(CatchUp).await
    }

    /// As [`Quorum::ask`], without a time limit.
    pub(crate) async fn ask_until_decided<R: Request>(
        self: &Arc<Self>,
        request: R,
    ) -> Result<R::Reply, RequestError> {
        retry::until_decided(
            || self.ask(request.clone()),
            self.node.stopped(),
            &self.peers.clock,
        )
        .await
    }

    /// Waits until the image of this node has the entry at `offset`.
    async fn wait_for(&self, offset: i64) {
        let mut images = self.node.subscribe();
        // An error means that the node stops.
        let _ = images.wait_for(|image| image.offset() >= offset).await;
    }

    /// Has the leader remove a voter.
    pub(crate) async fn remove_voter(
        &self,
        id: BrokerId,
        raft_id: u64,
    ) -> Result<(), RequestError> {
        match self.node.leadership() {
            Leadership::At(address) => remove_voter_at(&self.peers, &address, id, raft_id).await,
            _ => {
                // Without a majority it is never committed.
                let removed = self.node.remove_voter(id.0, raft_id);
                let removed = self.peers.clock.timeout(REMOVE_TIMEOUT, removed).await;
                removed.unwrap_or(Err(RequestError::Timeout))
            }
        }
    }

    /// The members of the quorum, if this node leads it.
    fn state_as_leader(&self) -> Option<QuorumState> {
        let leads = matches!(self.node.leadership(), Leadership::Here(_));
        leads.then(|| self.node.state())
    }

    /// The members of the quorum, as the leader knows them; as this node does if there is no leader.
    pub(crate) async fn describe(&self) -> QuorumState {
        if let Leadership::At(address) = self.node.leadership()
            && let Some(state) = describe_at(&self.peers, &address).await
        {
            return state;
        }
        self.node.state()
    }

    /// Takes one decision as the leader and commits it. `NotController` if this node does not lead, or no longer.
    async fn decide<R: Request>(
        self: &Arc<Self>,
        mut request: R,
    ) -> Result<Answer<R::Reply>, RequestError> {
        let now = self.peers.clock.instant();
        self.sessions.note(&mut request, &self.node.image(), now);
        let quorum = Arc::clone(self);
        let deciding = Arc::clone(&self.deciding);
        // A task of its own: if the caller goes away, the lock must stay until the commit.
        let task = strandline_env::spawn("change the metadata", async move {
            let _deciding = deciding.lock_owned().await;
            let Leadership::Here(leader) = quorum.node.leadership() else {
                return Err(RequestError::NotController);
            };
            let image = quorum.node.image();
            let result = match request.decide(&image, &*quorum.validator) {
                Ok((records, reply)) if !records.is_empty() => {
                    quorum.node.commit(leader, records).await?;
                    Ok(reply)
                }
                decided => {
                    // A commit proves that the image was the newest one. This needs another proof.
                    quorum.node.confirm_leadership().await?;
                    decided.map(|(_, reply)| reply)
                }
            };
            let offset = quorum.node.image().offset();
            Ok(Answer { offset, result })
        });
        match task.join().await {
            None => Err(RequestError::Unavailable("the node stops".to_owned())),
            Some(Err(panic)) => Err(RequestError::Unavailable(panic.to_string())),
            Some(Ok(decided)) => decided,
        }
    }

    /// Waits for the decision under way, and stops.
    pub(crate) async fn shutdown(&self) {
        // Without a majority a decision is never committed.
        let _deciding = self
            .peers
            .clock
            .timeout(LAST_DECISION, self.deciding.lock())
            .await;
        self.node.shutdown().await;
    }
}

/// Waits for the answer of a leader, but not for long after it was replaced: it may be frozen or cut off. `NotController` if the
/// request can be sent to the next one.
pub(crate) async fn unless_replaced<R: Request, T>(
    answer: impl Future<Output = Result<T, RequestError>>,
    replaced: impl Future<Output = ()>,
    clock: &Clock,
) -> Result<T, RequestError> {
    let mut answer = std::pin::pin!(answer);
    tokio::select! {
        answer = &mut answer => return answer,
        () = replaced => {}
    }
    let late = clock.timeout(LATE_ANSWER, answer).await;
    late.unwrap_or(Err(if R::IS_REPEATABLE {
        RequestError::NotController
    } else {
        RequestError::Timeout
    }))
}

/// Has the node at `address` decide a request. `NotController` if it does not lead or was not reached, so that the request
/// can be sent again.
pub(crate) async fn call_leader<R: Request>(
    peers: &Peers,
    address: &str,
    request: R,
    timeout: Duration,
) -> Result<Answer<R::Reply>, RequestError> {
    let unavailable = |error: &dyn std::fmt::Display| RequestError::Unavailable(error.to_string());
    let call = encode(&Call::Ask(request.into_any())).map_err(|error| unavailable(&error))?;
    match peers.client(address).call(call, timeout).await {
        Ok(answer) => match decode_answer::<Answer<R::Reply>>(&answer) {
            Ok(Answer {
                result: Err(RequestError::NotController),
                ..
            }) => Err(RequestError::NotController),
            Ok(answer) => Ok(answer),
            Err(error) => Err(unavailable(&error)),
        },
        Err(error) if !error.may_have_happened() || R::IS_REPEATABLE => {
            tracing::debug!(controller = address, %error, "the controller did not answer");
            Err(RequestError::NotController)
        }
        Err(PeerError::Lost(_)) => Err(RequestError::Timeout),
        Err(error) => Err(unavailable(&error)),
    }
}

/// Has the node at `address` remove a voter.
pub(crate) async fn remove_voter_at(
    peers: &Peers,
    address: &str,
    id: BrokerId,
    raft_id: u64,
) -> Result<(), RequestError> {
    let unavailable = |error: &dyn std::fmt::Display| RequestError::Unavailable(error.to_string());
    let call = Call::RemoveVoter {
        node_id: id.0,
        raft_id,
    };
    let call = encode(&call).map_err(|error| unavailable(&error))?;
    let answer = peers.client(address).call(call, REMOVE_TIMEOUT).await;
    let answer = answer.map_err(|error| unavailable(&error))?;
    let answer: Answer<()> = decode_answer(&answer).map_err(|error| unavailable(&error))?;
    answer.result
}

/// The members of the quorum, as the node at `address` knows them if it leads.
pub(crate) async fn describe_at(peers: &Peers, address: &str) -> Option<QuorumState> {
    let call = encode(&Call::Describe).ok()?;
    let answer = peers.client(address).call(call, DESCRIBE_TIMEOUT).await;
    decode_answer(&answer.ok()?).ok()?
}

impl Answers for Arc<Quorum> {
    async fn answer<R: Request>(&self, request: R) -> Vec<u8> {
        let answer = async {
            if let Some(registration) = (&request as &dyn Any).downcast_ref() {
                self.refuse_namesake(registration).await?;
            }
            self.decide(request).await
        };
        let answer = answer.await;
        encode_answer(&answer.unwrap_or_else(|error| Answer {
            offset: -1,
            result: Err(error),
        }))
    }
}
