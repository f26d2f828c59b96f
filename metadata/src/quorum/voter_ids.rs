//! Finds the ids of the voters in `controller.quorum.bootstrap.servers`.
//!
//! **Consistency.** The result is only a `controller.quorum.voters`. The rules for forming and joining
//! a quorum then apply as usual. Until it has the ids, a voter reports no status, so no other voter
//! takes it for empty.
//!
//! **Crash safety.** A voter stores the ids once it is in the quorum, so that a majority can restart
//! without the others. It ignores a torn file, and asks again.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use strandline_env::Shutdown;
use strandline_env::files;
use strandline_peer::{NodeIdentity, PeerOptions, PeerServer, PeerService};
use strandline_types::{BrokerId, VoterAddress};

use crate::error::OpenError;
use crate::options::ClusterOptions;
use crate::peers::Peers;
use crate::quorum::calls::fetch_status;
use crate::quorum::joiner::{POLL_INTERVAL, STATUS_TIMEOUT, WaitLogger};
use crate::quorum::options::StartOptions;

const FILE: &str = "voters";
const RECONNECT_PAUSE: Duration = Duration::from_secs(2);

/// Waits until it knows all voters with their ids.
pub(super) async fn find(
    options: &StartOptions,
    cluster: &ClusterOptions,
    peer_options: &PeerOptions,
) -> Result<Vec<VoterAddress>, OpenError> {
    let listed = &cluster.voters;
    let dir = options.directory.path();
    let is_voter = listed
        .iter()
        .any(|voter| voter.node_id == options.directory.node_id());
    let stored = parse(
        fs::read_to_string(dir.join(FILE))
            .unwrap_or_default()
            .lines(),
    );
    if is_voter && let Ok(voters) = complete(listed, &stored) {
        return Ok(voters);
    }
    let serving = Serving(Shutdown::new());
    if let Some(listener) = &cluster.listener {
        let copy = listener.try_clone().map_err(OpenError::raft)?;
        PeerServer::start(
            copy,
            peer_options.clone(),
            Arc::new(HandshakeOnly),
            cluster.tasks.clone(),
            serving.0.clone(),
        );
    }
    let connect = || Peers::new(peer_options.clone(), &[], options.clock.clone());
    let mut peers = connect();
    let mut logger = WaitLogger::new(options.clock.clone());
    loop {
        let (seen, of_quorum) = ask(&peers, listed).await;
        let mut known = [seen, of_quorum.clone()].concat();
        if let Some(gate) = options.gate.as_ref().filter(|_| of_quorum.is_empty()) {
            known.extend(gate.removed_voters().await);
        }
        let why = match complete(listed, &known) {
            _ if !is_voter && !of_quorum.is_empty() => return Ok(of_quorum),
            _ if !is_voter => {
                "waiting for a controller that is in a quorum; it must be a Strandline node"
                    .to_owned()
            }
            Ok(voters) => return Ok(voters),
            Err(Gap::Silent(address)) => format!("waiting for {address} to respond"),
            Err(Gap::Duplicate(id)) => {
                // A name may still have pointed to another node.
                options.clock.sleep(RECONNECT_PAUSE).await;
                peers = connect();
                format!("two entries have node.id={id}")
            }
        };
        logger.log(format!("controller.quorum.bootstrap.servers: {why}"));
        options.clock.sleep(POLL_INTERVAL).await;
    }
}

/// Stores the voters for the next start.
pub(super) async fn store(dir: &Path, voters: Vec<VoterAddress>) {
    let dir = dir.to_owned();
    let path = dir.join(FILE);
    let text = voters
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("\n");
    let written = strandline_env::spawn_blocking(move || {
        if !fs::read_to_string(&path).is_ok_and(|stored| stored == text) {
            fs::write(&path, text)?;
        }
        files::flush_path(&path)?;
        files::flush_path(&dir)
    });
    if let Err(error) = written
        .await
        .unwrap_or_else(|error| Err(io::Error::other(error)))
    {
        tracing::warn!(%error, "cannot store the voters' ids: the next start will ask the other voters for them");
    }
}

/// Returns the nodes that respond, and the voters according to a member of the quorum.
async fn ask(peers: &Peers, listed: &[VoterAddress]) -> (Vec<VoterAddress>, Vec<VoterAddress>) {
    let unknown = listed
        .iter()
        .filter(|voter| voter.node_id == VoterAddress::UNKNOWN_ID);
    let addresses: Vec<_> = unknown.map(|voter| voter.address.clone()).collect();
    let statuses = join_all(
        addresses
            .iter()
            .map(|address| fetch_status(peers, address, STATUS_TIMEOUT)),
    )
    .await;
    let seen = addresses.into_iter().filter_map(|address| {
        let node_id = BrokerId(peers.client(&address).peer()?.node_id);
        Some(VoterAddress { node_id, address })
    });
    let member = statuses
        .into_iter()
        .flatten()
        .find(|status| status.has_quorum);
    let voters = member.map(|member| member.voters).unwrap_or_default();
    (seen.collect(), parse(voters.iter().map(String::as_str)))
}

fn parse<'a>(voters: impl Iterator<Item = &'a str>) -> Vec<VoterAddress> {
    voters.filter_map(|voter| voter.parse().ok()).collect()
}

/// Why the list of voters is incomplete.
#[derive(Debug, PartialEq, Eq)]
enum Gap {
    Silent(String),
    Duplicate(BrokerId),
}

/// Takes each missing id from the first entry of `known` with the same address.
fn complete(listed: &[VoterAddress], known: &[VoterAddress]) -> Result<Vec<VoterAddress>, Gap> {
    let mut ids = BTreeSet::new();
    let with_id = |voter: &VoterAddress| {
        let mut all = [voter].into_iter().chain(known);
        match all.find(|candidate| candidate.address == voter.address && candidate.node_id.0 >= 0) {
            None => Err(Gap::Silent(voter.address.clone())),
            Some(found) if ids.insert(found.node_id) => Ok(found.clone()),
            Some(found) => Err(Gap::Duplicate(found.node_id)),
        }
    };
    listed.iter().map(with_id).collect()
}

/// Stops the temporary server on drop.
struct Serving(Shutdown);

impl Drop for Serving {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// Lets other nodes read this node's id from the handshake.
struct HandshakeOnly;

impl PeerService for HandshakeOnly {
    fn admit(&self, _: &NodeIdentity) -> Result<(), String> {
        Ok(())
    }

    fn call(&self, _: NodeIdentity, _: Bytes) -> BoxFuture<'static, Bytes> {
        Box::pin(std::future::ready(Bytes::new()))
    }

    fn disconnected(&self, _: &NodeIdentity, _: bool) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_address_needs_an_id_of_its_own() {
        let all = parse("1@a:1,2@b:1,3@c:1".split(','));
        let mut listed = all.clone();
        listed[1].node_id = VoterAddress::UNKNOWN_ID;
        listed[2].node_id = VoterAddress::UNKNOWN_ID;
        let with = |known: &str| complete(&listed, &parse(known.split(',')));
        assert_eq!(with("3@c:1,7@a:1,2@b:1,9@b:1,4@d:1"), Ok(all));
        assert_eq!(with("2@b:1,3@c"), Err(Gap::Silent("c:1".into())));
        assert_eq!(with("2@b:1,1@c:1"), Err(Gap::Duplicate(BrokerId(1))));
    }
}
