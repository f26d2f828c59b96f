//! This node's part in the quorum: it votes, or it follows what the voters commit.

use std::sync::Arc;

use strandline_types::BrokerId;
use tokio::sync::watch;

use crate::error::RequestError;
use crate::image::Image;
use crate::observer::Observer;
use crate::quorum::Quorum;
use crate::raft::{Leadership, QuorumState};
use crate::requests::Request;

/// A node of the cluster.
#[derive(Debug)]
pub(crate) enum Member {
    /// It votes, and may lead.
    Voter(Arc<Quorum>),
    /// It only follows.
    Observer(Arc<Observer>),
}

impl Member {
    /// The newest image: a pointer, no lock.
    pub(crate) fn image(&self) -> Arc<Image> {
        match self {
            Self::Voter(quorum) => quorum.node.image(),
            Self::Observer(observer) => observer.image(),
        }
    }

    /// Sees each newer image, though not every one between.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        match self {
            Self::Voter(quorum) => quorum.node.subscribe(),
            Self::Observer(observer) => observer.subscribe(),
        }
    }

    /// Has a request decided by the leader, and waits until the image here has the result.
    pub(crate) async fn ask<R: Request>(&self, request: R) -> Result<R::Reply, RequestError> {
        match self {
            Self::Voter(quorum) => quorum.ask(request).await,
            Self::Observer(observer) => observer.ask(request).await,
        }
    }

    /// Repeats a request that a start needs until a controller has decided it.
    pub(crate) async fn ask_until_decided<R: Request>(
        &self,
        request: R,
    ) -> Result<R::Reply, RequestError> {
        match self {
            Self::Voter(quorum) => quorum.ask_until_decided(request).await,
            Self::Observer(observer) => observer.ask_until_decided(request).await,
        }
    }

    /// True if this node leads the quorum.
    pub(crate) fn is_controller(&self) -> bool {
        match self {
            Self::Voter(quorum) => matches!(quorum.node.leadership(), Leadership::Here(_)),
            Self::Observer(_) => false,
        }
    }

    /// The members of the quorum, as its leader knows them.
    pub(crate) async fn describe(&self) -> QuorumState {
        match self {
            Self::Voter(quorum) => quorum.describe().await,
            Self::Observer(observer) => observer.describe().await,
        }
    }

    /// Has the leader remove a voter.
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

    /// Waits until this node no longer follows the metadata, and says why.
    pub(crate) async fn stopped(&self) -> String {
        match self {
            Self::Voter(quorum) => quorum.node.stopped().await,
            // It pulls until the broker stops.
            Self::Observer(_) => std::future::pending().await,
        }
    }

    /// Lets another voter lead, if this node does.
    pub(crate) async fn hand_over(&self) {
        if let Self::Voter(quorum) = self {
            quorum.node.hand_over().await;
        }
    }

    /// Leaves everything on the disk as a clean stop leaves it.
    pub(crate) async fn shutdown(&self) {
        match self {
            Self::Voter(quorum) => quorum.shutdown().await,
            Self::Observer(observer) => observer.shutdown().await,
        }
    }
}
