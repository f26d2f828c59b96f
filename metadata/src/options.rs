//! The options with which a node opens its metadata.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use strandline_env::sockets::ServerSocket;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_peer::{ClusterSecret, PeerEncryption};
use strandline_types::{BrokerId, VoterAddress};

use crate::controller::ConfigValidator;

/// Decides whether voters with empty directories may form a new cluster, or join one.
pub trait FormationGate: Send + Sync + std::fmt::Debug {
    /// Called repeatedly on one voter, and may wait a little. `minority_entry` is the last log entry of a
    /// minority of voters that still has metadata. That leaves out the removed voters, but `may_form`
    /// is `true` only if all listed voters are empty.
    fn check(&self, minority_entry: Option<u64>, may_form: bool) -> BoxFuture<'_, Permit>;

    /// Returns the listed voters that had left the quorum of a lost cluster. Called repeatedly.
    fn removed_voters(&self) -> BoxFuture<'_, Vec<VoterAddress>>;

    /// Returns `true` if this node must not join a cluster that enforces ACLs.
    fn lacks_authorizer(&self) -> bool;
}

/// The decision of a [`FormationGate`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Permit {
    /// The voter continues as it would without a gate.
    Continue,
    /// The voter logs this reason, and asks again.
    Wait(String),
    /// Opening the metadata fails.
    Abort,
}

/// Options for opening a node's metadata.
#[derive(Debug, Clone)]
pub struct MetadataOptions {
    /// `metadata.log.dir`. It is created if it does not exist.
    pub dir: PathBuf,
    /// `node.id`, which must not be negative. Opening another node's directory fails.
    pub node_id: BrokerId,
    /// The expected cluster id, which is also stored in a new directory. `None` accepts any stored
    /// id and generates an id for a new cluster.
    pub cluster_id: Option<String>,
    /// Checks configs before they are committed.
    pub validator: Arc<dyn ConfigValidator>,
    /// Features that a new cluster finalizes, with their levels.
    pub bootstrap_features: Vec<(String, i16)>,
    /// Whether the node must stay out of a cluster with [`Reading::Older`](crate::Reading::Older).
    pub refuses_older_cluster: bool,
    /// How long a request waits to be committed.
    pub request_timeout: Duration,
    /// Number of log entries between snapshots.
    pub snapshot_entries: u64,
    /// The clock for request timeouts and snapshot retries. Raft's own timers do not use it.
    pub clock: Clock,
    /// Guards the formation of a cluster of voters.
    pub gate: Option<Arc<dyn FormationGate>>,
}

impl MetadataOptions {
    /// Creates the default options: any cluster id, no features, a request timeout of 30 s, and a
    /// snapshot every 5000 entries.
    pub fn new(dir: PathBuf, node_id: BrokerId, validator: Arc<dyn ConfigValidator>) -> Self {
        Self {
            dir,
            node_id,
            cluster_id: None,
            validator,
            bootstrap_features: Vec::new(),
            refuses_older_cluster: false,
            request_timeout: Duration::from_secs(30),
            snapshot_entries: 5000,
            clock: Clock::system(),
            gate: None,
        }
    }
}

/// Options for connecting to the voters of the metadata quorum.
#[derive(Debug)]
pub struct ClusterOptions {
    /// `controller.quorum.voters`: 1, 3 or 5 voters. A node that is not listed is an observer.
    /// The node asks for each id that is [`VoterAddress::UNKNOWN_ID`].
    pub voters: Vec<VoterAddress>,
    /// This node's bound controller listener. Only voters need it.
    pub listener: Option<ServerSocket>,
    /// `strandline.cluster.secret`.
    pub secret: Option<ClusterSecret>,
    /// Encrypts the connections to and from the controller listeners, if set.
    pub encryption: Option<Arc<dyn PeerEncryption>>,
    /// `broker.session.timeout.ms`: the controller fences a broker after this long without a
    /// heartbeat.
    pub session_timeout: Duration,
    /// The task group for connections and background work.
    pub tasks: Tasks,
    /// The signal that stops these tasks.
    pub shutdown: Shutdown,
}
