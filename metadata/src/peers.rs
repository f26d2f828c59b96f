//! A pool of connections to other nodes' controller listeners, with one shared connection per
//! address.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_peer::{PeerClient, PeerOptions};
use strandline_types::VoterAddress;

/// First byte of a raft message. See `raft/messages.rs`.
pub(crate) const RAFT: u8 = 1;
/// First byte of a JSON control message. See `quorum/messages.rs`.
pub(crate) const CONTROL: u8 = 2;
/// First byte of an observer's pull request. See `raft/pull.rs`.
pub(crate) const PULL: u8 = 4;
/// The only byte of a ping. The response is empty.
pub(crate) const PING: u8 = 3;

/// Connections to other nodes. Clones share them.
#[derive(Clone)]
pub(crate) struct Peers {
    options: PeerOptions,
    /// `controller.quorum.voters`.
    voters: Arc<[VoterAddress]>,
    /// The clock for timeouts of calls to other nodes.
    pub(crate) clock: Clock,
    clients: Arc<Mutex<HashMap<String, PeerClient>>>,
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peers").finish_non_exhaustive()
    }
}

impl Peers {
    pub(crate) fn new(options: PeerOptions, voters: &[VoterAddress], clock: Clock) -> Self {
        Self {
            options,
            voters: voters.into(),
            clock,
            clients: Arc::default(),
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

    /// Returns the client for `address`. It connects on first use.
    pub(crate) fn client(&self, address: &str) -> PeerClient {
        let mut clients = self.clients.lock();
        let client = clients.entry(address.to_owned());
        let client =
            client.or_insert_with(|| PeerClient::new(address.to_owned(), self.options.clone()));
        client.clone()
    }
}
