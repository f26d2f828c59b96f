//! Tracks connected nodes and notifies the service when a node's last connection ends.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::identity::NodeIdentity;
use crate::service::PeerService;

/// Counts the connections of each node. A node is identified by its node id and its directory id
/// together.
pub(super) struct Presence {
    service: Arc<dyn PeerService>,
    max_connections: usize,
    nodes: Mutex<HashMap<(i32, String), Connections>>,
}

#[derive(Debug, Default)]
struct Connections {
    open: usize,
    /// Whether the service has admitted at least one of the connections.
    is_admitted: bool,
}

/// A guard that counts one connection as open until it is dropped.
pub(super) struct ConnectionGuard {
    presence: Arc<Presence>,
    peer: NodeIdentity,
}

impl Presence {
    pub(super) fn new(service: Arc<dyn PeerService>, max_connections: usize) -> Self {
        Self {
            service,
            max_connections,
            nodes: Mutex::default(),
        }
    }

    /// Registers a connection and lets the service admit or reject it.
    ///
    /// # Errors
    /// Returns the reason if the connection is rejected.
    pub(super) fn register(
        self: &Arc<Self>,
        peer: &NodeIdentity,
    ) -> Result<ConnectionGuard, String> {
        // Count the connection before calling `admit`. Otherwise, if the node's previous connection
        // ended during that call, the node would be reported as disconnected.
        self.count(peer)?;
        let guard = ConnectionGuard {
            presence: Arc::clone(self),
            peer: peer.clone(),
        };
        self.service.admit(peer)?;
        if let Some(connections) = self.nodes.lock().get_mut(&key(peer)) {
            connections.is_admitted = true;
        }
        Ok(guard)
    }

    fn count(&self, peer: &NodeIdentity) -> Result<(), String> {
        let mut nodes = self.nodes.lock();
        let open: usize = nodes.values().map(|connections| connections.open).sum();
        if open >= self.max_connections {
            let max = self.max_connections;
            return Err(format!(
                "the listening node has reached its limit of {max} connections"
            ));
        }
        nodes.entry(key(peer)).or_default().open += 1;
        Ok(())
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        let key = key(&self.peer);
        let mut nodes = self.presence.nodes.lock();
        let Some(connections) = nodes.get_mut(&key) else {
            return;
        };
        connections.open -= 1;
        if connections.open == 0 {
            let was_admitted = connections.is_admitted;
            nodes.remove(&key);
            if was_admitted {
                // Hold the lock so that the service sees the disconnect before any new connection.
                let has_duplicate_id = nodes.keys().any(|(id, _)| *id == self.peer.node_id);
                self.presence
                    .service
                    .disconnected(&self.peer, has_duplicate_id);
            }
        }
    }
}

fn key(peer: &NodeIdentity) -> (i32, String) {
    (peer.node_id, peer.directory_id.clone())
}
