//! Dispatches metadata operations by this node's role in the quorum: voter or observer.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::future::BoxFuture;
use strandline_types::BrokerId;
use tokio::sync::watch;

use crate::error::RequestError;
use crate::image::Image;
use crate::observer::Observer;
use crate::peers::Peers;
use crate::quorum::Quorum;
use crate::raft::{Leadership, LiveFiles, QuorumState};
use crate::requests::{AnyReply, AnyRequest, Request};

type PendingReply<'a> = BoxFuture<'a, Result<AnyReply, RequestError>>;

/// This node's role in the quorum.
#[derive(Debug, Clone)]
pub(crate) enum Member {
    /// The node votes and can become the leader.
    Voter(Arc<Quorum>),
    /// The node only replicates committed entries.
    Observer(Arc<Observer>),
}

impl Member {
    /// Returns the latest image without locking or copying it.
    pub(crate) fn image(&self) -> Arc<Image> {
        match self {
            Self::Voter(quorum) => quorum.node.image(),
            Self::Observer(observer) => observer.image(),
        }
    }

    /// Subscribes to new images. The receiver may skip intermediate images.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        match self {
            Self::Voter(quorum) => quorum.node.subscribe(),
            Self::Observer(observer) => observer.subscribe(),
        }
    }

    /// Submits a request to the leader and waits until the local image contains the result.
    pub(crate) async fn submit<R: Request>(&self, request: R) -> Result<R::Reply, RequestError> {
        reply_to::<R>(self.submit_any(request.into_any()).await?)
    }

    /// The box keeps the quorum's code in this crate. Each caller's crate would compile the body of
    /// an `async fn` again.
    fn submit_any(&self, request: AnyRequest) -> PendingReply<'_> {
        match self {
            Self::Voter(quorum) => Box::pin(quorum.submit(request)),
            Self::Observer(observer) => Box::pin(observer.submit(request)),
        }
    }

    /// Retries a request until a controller accepts or rejects it. Used during startup.
    pub(crate) async fn submit_until_decided<R: Request>(
        &self,
        request: R,
    ) -> Result<R::Reply, RequestError> {
        reply_to::<R>(self.submit_any_until_decided(request.into_any()).await?)
    }

    fn submit_any_until_decided(&self, request: AnyRequest) -> PendingReply<'_> {
        match self {
            Self::Voter(quorum) => Box::pin(quorum.submit_until_decided(request)),
            Self::Observer(observer) => Box::pin(observer.submit_until_decided(request)),
        }
    }

    /// Returns the files that this node writes.
    pub(crate) fn files(&self) -> LiveFiles {
        match self {
            Self::Voter(quorum) => quorum.node.files(),
            Self::Observer(observer) => observer.files.clone(),
        }
    }

    /// Returns the connections to the voters.
    pub(crate) fn peers(&self) -> &Peers {
        match self {
            Self::Voter(quorum) => &quorum.peers,
            Self::Observer(observer) => &observer.peers,
        }
    }

    /// Returns `true` if this node leads the quorum.
    pub(crate) fn is_controller(&self) -> bool {
        match self {
            Self::Voter(quorum) => matches!(quorum.node.leadership(), Leadership::Here(_)),
            Self::Observer(_) => false,
        }
    }

    /// Returns `true` if this node leads a quorum in which no voter has an older release.
    pub(crate) fn may_raise_level(&self) -> bool {
        match self {
            Self::Voter(quorum) => {
                self.is_controller() && (quorum.node.may_stand() || quorum.node.votes_alone())
            }
            Self::Observer(_) => false,
        }
    }

    pub(crate) fn unclean_elections(&self) -> u64 {
        match self {
            Self::Voter(quorum) => quorum.unclean_elections.load(Ordering::Relaxed),
            Self::Observer(_) => 0,
        }
    }

    /// Returns the leader's view of the quorum.
    pub(crate) async fn describe(&self) -> QuorumState {
        match self {
            Self::Voter(quorum) => quorum.describe().await,
            Self::Observer(observer) => observer.describe().await,
        }
    }

    /// Requests that the leader remove a voter.
    pub(crate) async fn remove_voter(
        &self,
        id: BrokerId,
        raft_id: u64,
    ) -> Result<(), RequestError> {
        match self {
            Self::Voter(quorum) => quorum.remove_voter(id, raft_id).await,
            Self::Observer(observer) => observer.remove_voter(id, raft_id).await,
        }
    }

    /// Waits until this node stops replicating the metadata, and returns the reason.
    pub(crate) async fn stopped(&self) -> String {
        match self {
            Self::Voter(quorum) => quorum.node.stopped().await,
            // An observer keeps pulling until the broker stops.
            Self::Observer(_) => std::future::pending().await,
        }
    }

    /// Transfers the quorum leadership to another voter if this node is the leader.
    pub(crate) async fn hand_over(&self) {
        if let Self::Voter(quorum) = self {
            quorum.node.hand_over().await;
        }
    }

    /// Writes pending state to disk for a clean shutdown.
    pub(crate) async fn shutdown(&self) {
        match self {
            Self::Voter(quorum) => quorum.shutdown().await,
            Self::Observer(observer) => observer.shutdown().await,
        }
    }
}

fn reply_to<R: Request>(reply: AnyReply) -> Result<R::Reply, RequestError> {
    let why = "the controller replied to another kind of request";
    R::reply_from(reply).ok_or_else(|| RequestError::Unavailable(why.to_owned()))
}
