//! Options and steps shared by standalone and cluster startup.

use std::sync::Arc;
use std::time::Duration;

use strandline_env::Clock;

use crate::controller::ConfigValidator;
use crate::directory::Directory;
use crate::error::OpenError;
use crate::options::FormationGate;
use crate::peers::Peers;
use crate::quorum::Quorum;
use crate::raft::{RaftNode, RaftNodeOptions};

/// Options for starting a node, either standalone or in a cluster.
#[derive(Debug, Clone)]
pub(crate) struct StartOptions {
    pub(crate) directory: Arc<Directory>,
    pub(crate) snapshot_entries: u64,
    pub(crate) validator: Arc<dyn ConfigValidator>,
    pub(crate) request_timeout: Duration,
    pub(crate) clock: Clock,
    pub(crate) gate: Option<Arc<dyn FormationGate>>,
}

impl StartOptions {
    pub(super) async fn open_node(&self, peers: &Peers) -> Result<Arc<Quorum>, OpenError> {
        let directory = Arc::clone(&self.directory);
        let found = strandline_env::spawn_blocking(move || {
            directory.ensure_cluster_id().map(str::to_owned)
        });
        let cluster_id = found.await.map_err(OpenError::raft)??;
        let node = RaftNode::open(RaftNodeOptions {
            dir: self.directory.path().to_path_buf(),
            id: self.directory.raft_id().id,
            cluster_id,
            snapshot_entries: self.snapshot_entries,
            lock: Some(self.directory.lock()),
            peers: peers.clone(),
        });
        let validator = Arc::clone(&self.validator);
        let timeout = self.request_timeout;
        Ok(Quorum::new(node.await?, peers.clone(), validator, timeout))
    }

    /// See [`Directory::renew`].
    pub(super) async fn renew(&self) -> Result<(), OpenError> {
        let directory = Arc::clone(&self.directory);
        strandline_env::spawn_blocking(move || directory.renew())
            .await
            .map_err(OpenError::raft)?
    }

    /// Lets a copied directory keep its raft id. This is safe for a sole voter, because no other
    /// voter has newer metadata.
    pub(super) async fn accept_copy(&self) -> Result<(), OpenError> {
        let directory = Arc::clone(&self.directory);
        if !directory.raft_id().is_copy {
            return Ok(());
        }
        let accept = move || directory.set_raft_id(directory.raft_id().accepted());
        strandline_env::spawn_blocking(accept)
            .await
            .map_err(OpenError::raft)?
    }
}
