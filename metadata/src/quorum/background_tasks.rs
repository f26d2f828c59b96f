//! Background tasks that detect a newer quorum generation and update a voter's stored address.

use std::time::Duration;

use strandline_types::VoterAddress;

use crate::quorum::Quorum;
use crate::quorum::calls::{call_voter, fetch_status};
use crate::quorum::joiner::{POLL_INTERVAL, STATUS_TIMEOUT};
use crate::quorum::messages::{Call, Joined};
use crate::raft::Leadership;

/// Interval between checks for a newer quorum generation.
const GENERATION_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Stops this node if another voter leads a newer generation of the quorum.
///
/// `strandline metadata recover` creates a new generation. This node misses it at startup if the
/// recovered node is unreachable then. This node joins the new generation when it is restarted.
///
/// `entered` is the generation that this node has joined. An empty node's image has it only after its first snapshot.
pub(super) async fn stop_if_superseded(quorum: &Quorum, entered: u64, others: &[VoterAddress]) {
    loop {
        quorum.peers.clock.tick(GENERATION_CHECK_INTERVAL).await;
        for voter in others {
            let status = fetch_status(&quorum.peers, &voter.address, STATUS_TIMEOUT).await;
            let is_newer = status.is_some_and(|status| {
                status.generation > quorum.node.image().generation().max(entered)
                    && status.leader.as_ref() == Some(&voter.address)
            });
            if is_newer {
                tracing::error!(
                    %voter,
                    "the metadata quorum was recovered on another node: this node stops, and joins that quorum when it is started again"
                );
                quorum.shutdown().await;
                return;
            }
        }
    }
}

/// Stores this node's address in the quorum membership, so that other nodes can reach it when it is
/// the leader. The stored address may be outdated, or missing if the node used to run standalone.
pub(super) async fn correct_address(quorum: &Quorum, raft_id: u64, address: String) {
    loop {
        let members = quorum.node.voters();
        let stored = members.iter().find(|member| member.raft_id == raft_id);
        if stored.is_none_or(|member| member.address == address) {
            return;
        }
        let result = match quorum.node.leadership() {
            Leadership::Here(_) => {
                let changed = quorum.node.readmit(raft_id, &address, Some(u64::MAX)).await;
                changed.map(drop).map_err(|error| error.to_string())
            }
            Leadership::At(leader) => {
                let call = Call::Join {
                    raft_id,
                    voter: address.clone(),
                    last_entry: Some(u64::MAX),
                };
                let joined = call_voter::<Joined>(&quorum.peers, &leader, &call).await;
                joined.map(drop)
            }
            Leadership::Unknown => Ok(()),
        };
        if let Err(error) = result {
            tracing::debug!(
                error,
                "cannot update this node's address in the quorum yet; retrying"
            );
        }
        quorum.peers.clock.sleep(POLL_INTERVAL).await;
    }
}
