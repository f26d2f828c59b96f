//! A pool of connections to other nodes' controller listeners, with one shared connection per
//! address. Rules: R-24.
//!
//! A name can lead to the wrong node, as when two pods swap their addresses. A voter refuses such a
//! connection. An observer can use any voter, so it only opens the connection again.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_peer::{PeerClient, PeerError, PeerOptions};
use strandline_types::VoterAddress;

use crate::link_reports::LinkReports;
use crate::links::LinkTest;

/// First byte of a raft message. See `raft/messages.rs`.
pub(crate) const RAFT: u8 = 1;
/// First byte of a JSON control message. See `quorum/messages.rs`.
pub(crate) const CONTROL: u8 = 2;
/// First byte of an observer's pull request. See `raft/pull.rs`.
pub(crate) const PULL: u8 = 4;
/// The only byte of a request for a node's broken links. See `links.rs`.
pub(crate) const LINKS: u8 = 5;
/// First byte of a JSON report of broken links. See `link_reports.rs`.
pub(crate) const LINK_REPORT: u8 = 6;
/// The only byte of a ping. The response is empty.
const PING: u8 = 3;

/// A suspect connection is replaced at most this often.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(2);

/// The clients and their creation times, by address and expected node.
type Clients = HashMap<(String, Option<i32>), (PeerClient, Instant)>;

/// Checks that messages travel in both directions. Connects first if necessary.
pub(crate) async fn ping(client: &PeerClient, timeout: Duration) -> Result<(), PeerError> {
    let response = client.call(Bytes::from_static(&[PING]), timeout);
    response.await.map(drop)
}

/// Connections to other nodes. Clones share them.
#[derive(Clone)]
pub(crate) struct Peers {
    options: PeerOptions,
    /// `controller.quorum.voters`.
    pub(crate) voters: Arc<[VoterAddress]>,
    /// The clock for timeouts of calls to other nodes.
    pub(crate) clock: Clock,
    is_voter: bool,
    clients: Arc<Mutex<Clients>>,
    /// Answers [`LINKS`].
    pub(crate) link_test: Arc<OnceLock<Weak<dyn LinkTest>>>,
    /// Answers [`LINK_REPORT`].
    pub(crate) link_reports: Arc<LinkReports>,
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peers").finish_non_exhaustive()
    }
}

impl Peers {
    pub(crate) fn new(options: PeerOptions, voters: &[VoterAddress], clock: Clock) -> Self {
        let own = (options.identity)().node_id;
        Self {
            is_voter: voters.iter().any(|voter| voter.node_id.0 == own),
            options,
            voters: voters.into(),
            clock,
            clients: Arc::default(),
            link_test: Arc::default(),
            link_reports: Arc::default(),
        }
    }

    /// Returns the `host:port` of a quorum member that is stored as `id@host:port`. Returns `None`
    /// for a standalone voter, which has no address.
    ///
    /// The address in `controller.quorum.voters` takes precedence over the stored address, because
    /// all addresses may have changed while the cluster was stopped.
    pub(crate) fn address_of(&self, member: &str) -> Option<String> {
        let member: VoterAddress = member.parse().ok()?;
        let in_settings = self
            .voters
            .iter()
            .find(|voter| voter.node_id == member.node_id);
        Some(in_settings.unwrap_or(&member).address.clone())
    }

    /// Returns the client for a quorum member. See [`Peers::address_of`].
    pub(crate) fn client_of(&self, member: &str) -> Option<PeerClient> {
        let node_id = member.parse::<VoterAddress>().ok()?.node_id;
        Some(self.pooled(&self.address_of(member)?, Some(node_id.0)))
    }

    /// Returns the client for `address`. It connects on first use.
    pub(crate) fn client(&self, address: &str) -> PeerClient {
        self.pooled(address, self.voter_at(address).filter(|_| self.is_voter))
    }

    /// Returns a client that shares no connection.
    pub(crate) fn fresh(&self, voter: &VoterAddress) -> PeerClient {
        PeerClient::for_node(
            voter.address.clone(),
            self.is_voter.then_some(voter.node_id.0),
            self.options.clone(),
        )
    }

    /// Lets the next call resolve the name again, unless the connection has reached the node that
    /// the settings list at this address.
    pub(crate) fn suspect(&self, address: &str) {
        let mut clients = self.clients.lock();
        let key = (address.to_owned(), None);
        if let Some((client, created)) = clients.get(&key)
            && let Some(found) = client.peer()
            && Some(found.node_id) != self.voter_at(address)
            && self.clock.since(*created) >= RECONNECT_INTERVAL
        {
            tracing::info!(address, %found, "controller.quorum.voters does not list this node at this address: resolving the name again");
            clients.remove(&key);
        }
    }

    fn voter_at(&self, address: &str) -> Option<i32> {
        let voter = self.voters.iter().find(|voter| voter.address == address);
        voter.map(|voter| voter.node_id.0)
    }

    fn pooled(&self, address: &str, node_id: Option<i32>) -> PeerClient {
        let create = || {
            let client = PeerClient::for_node(address.to_owned(), node_id, self.options.clone());
            (client, self.clock.instant())
        };
        let mut clients = self.clients.lock();
        let entry = clients.entry((address.to_owned(), node_id));
        entry.or_insert_with(create).0.clone()
    }
}
