//! The quorum state that DescribeQuorum reports.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, VoterAddress};

use crate::raft::RaftNode;

/// One member's view of the metadata quorum.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumState {
    /// The leader, if known.
    pub leader: Option<BrokerId>,
    /// The current raft term.
    pub epoch: u64,
    /// Offset of the last committed entry, -1 for none.
    pub committed: i64,
    /// All members.
    pub voters: Vec<QuorumVoter>,
}

/// A member of the metadata quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumVoter {
    /// The member's `node.id`, or `None` for a standalone voter.
    pub node_id: Option<BrokerId>,
    /// The raft id of the member's metadata directory.
    pub raft_id: u64,
    /// The `host:port` of the member's controller listener, if any.
    pub address: Option<String>,
    /// `false` for a learner, which only replicates the log.
    pub votes: bool,
    /// The offset of the last entry on the member's disk. Only the leader knows this for other
    /// members.
    pub last_entry: Option<i64>,
    /// The time since the member last responded to the leader. Only the leader knows this for other
    /// members.
    pub heard_ago: Option<Duration>,
}

impl RaftNode {
    /// Returns this node's view of the quorum.
    pub(crate) fn state(&self) -> QuorumState {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let offset = |index: u64| i64::try_from(index).unwrap_or(i64::MAX);
        let heard_ago = |id: u64| {
            let heard = metrics.heartbeat.as_ref()?.get(&id)?.as_ref()?;
            Some(openraft::Instant::elapsed(&heard.into_inner()))
        };
        let members = self.voters();
        let own = metrics.id;
        let parsed = |address: &str| address.parse::<VoterAddress>().ok();
        let leader = members.iter().find(|member| member.leads);
        QuorumState {
            leader: leader.and_then(|member| Some(parsed(&member.address)?.node_id)),
            epoch: metrics.current_term,
            committed: metrics.local_committed.map_or(-1, |id| offset(id.index)),
            voters: members
                .iter()
                .map(|member| {
                    let address = parsed(&member.address);
                    let is_own = member.raft_id == own;
                    let last = if is_own {
                        metrics.last_log_index
                    } else {
                        member.matched
                    };
                    QuorumVoter {
                        node_id: address.as_ref().map(|voter| voter.node_id),
                        raft_id: member.raft_id,
                        address: address.map(|voter| voter.address),
                        votes: member.votes,
                        last_entry: last.map(offset),
                        heard_ago: if is_own {
                            Some(Duration::ZERO)
                        } else {
                            heard_ago(member.raft_id)
                        },
                    }
                })
                .collect(),
        }
    }
}
