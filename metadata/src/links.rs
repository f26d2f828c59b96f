//! The results of tests whether nodes can open new connections to each other.
//!
//! An established connection outlives an expired certificate, a changed password or a firewall
//! rule. The fault then shows only when a node stops, and the others must reconnect.

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use strandline_types::BrokerId;

/// A new connection that has failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenLink {
    /// The node that has tried to connect.
    pub from: BrokerId,
    /// The other node.
    pub to: BrokerId,
    /// Whether it was a connection to the controller listener.
    pub is_to_voter: bool,
    /// Whether a process has responded. Otherwise the other node may just be down.
    pub is_rejected: bool,
    /// The cause.
    pub why: String,
}

/// Tests one node's connections.
pub trait LinkTest: Send + Sync {
    /// Returns the new connections of this node that fail.
    fn own_broken_links(&self) -> BoxFuture<'_, Vec<BrokenLink>>;
}
