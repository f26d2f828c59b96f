//! The trait through which a peer server admits nodes and handles their requests.

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::identity::NodeIdentity;

/// Decides which nodes may connect and handles their requests.
pub trait PeerService: Send + Sync + 'static {
    /// Decides whether an authenticated node may connect.
    ///
    /// # Errors
    /// Returns the reason for rejecting the node. Both nodes log it. The rejected node receives
    /// only the first 512 bytes.
    fn admit(&self, peer: &NodeIdentity) -> Result<(), String>;

    /// Handles a request. Requests on one connection run concurrently. The future is dropped when
    /// the connection ends. If it panics, the caller receives
    /// [`PeerError::Lost`](crate::PeerError::Lost).
    fn call(&self, peer: NodeIdentity, request: Bytes) -> BoxFuture<'static, Bytes>;

    /// Called when the last connection of an admitted node ends. It must return quickly, because it
    /// blocks handshakes.
    ///
    /// `has_duplicate_id` is `true` if a node with the same id but a different metadata directory is
    /// still connected.
    fn disconnected(&self, peer: &NodeIdentity, has_duplicate_id: bool);
}
