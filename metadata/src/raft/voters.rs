//! Quorum membership changes: nodes join as learners and become voters once they have caught up.
//!
//! **Consistency.** The quorum only grows to an odd size. Four voters tolerate no more failures
//! than three, and have one more node that can fail. A new node therefore stays a learner until a
//! second learner is ready. After a disk replacement, a single membership change swaps the node's
//! old raft id for the new id.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{BasicNode, ChangeMembers, RaftMetrics};
use strandline_peer::Reachability;

use crate::error::RequestError;
use crate::raft::types::{Membership, TypeConfig};
use crate::raft::{Leadership, RaftNode};

/// A learner can be promoted if it lags by at most this many entries.
const MAX_LEARNER_LAG: u64 = 100;

/// How often the leader checks whether learners have caught up.
const LEARNER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Timeout for checking that a voter is running before transferring the leadership to it.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_millis(200);

/// How long a leader waits for the leadership transfer during shutdown.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);

/// How long the removal of a voter waits for the other voters, and how often it checks them.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(3);
const MAJORITY_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A voter or learner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Voter {
    /// The raft id of the member's metadata directory.
    pub(crate) raft_id: u64,
    /// `id@host:port`, or empty for a standalone voter.
    pub(crate) address: String,
    /// `false` for a learner, which only replicates the log.
    pub(crate) votes: bool,
    /// Whether this member is the leader.
    pub(crate) leads: bool,
    /// The index of the last entry that the member has acknowledged. Only set on the leader.
    pub(crate) matched: Option<u64>,
}

/// The error for a voter whose metadata directory was rolled back and has lost entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LostEntries;

type ChangeResult = Result<(), RequestError>;

impl RaftNode {
    /// Returns the quorum members that this node knows.
    pub(crate) fn voters(&self) -> Vec<Voter> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<_> = membership.voter_ids().collect();
        let voter = |(id, node): (&u64, &BasicNode)| Voter {
            raft_id: *id,
            address: node.addr.clone(),
            votes: voters.contains(id),
            leads: metrics.current_leader == Some(*id),
            matched: matched(&metrics, *id),
        };
        membership.nodes().map(voter).collect()
    }

    /// Returns `true` if this node's log lists no other voter.
    pub(crate) fn votes_alone(&self) -> bool {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let mut voters = metrics.membership_config.membership().voter_ids();
        voters.all(|id| id == metrics.id)
    }

    /// Readmits a known member and updates its address. Must be called on the leader.
    ///
    /// `last` is the index of the member's last entry. Returns `None` if no member has this raft
    /// id.
    pub(crate) fn readmit<'a>(
        &'a self,
        raft_id: u64,
        address: &'a str,
        last: Option<u64>,
    ) -> BoxFuture<'a, Result<Option<Result<(), LostEntries>>, RequestError>> {
        Box::pin(async move {
            let members = self.voters();
            let Some(member) = members.iter().find(|m| m.raft_id == raft_id) else {
                return Ok(None);
            };
            if member.matched > last {
                return Ok(Some(Err(LostEntries)));
            }
            if member.address != address {
                let node = BasicNode::new(address);
                let change = ChangeMembers::SetNodes(BTreeMap::from([(raft_id, node)]));
                self.change_members(change, true).await?;
            }
            Ok(Some(Ok(())))
        })
    }

    /// Adds a learner and removes older learners with the same `node.id`. Must be called on the
    /// leader. [`Self::promote_learners`] later makes the learner a voter.
    pub(crate) fn add_learner<'a>(
        &'a self,
        raft_id: u64,
        address: &'a str,
    ) -> BoxFuture<'a, ChangeResult> {
        Box::pin(async move {
            let outdated = self
                .voters()
                .into_iter()
                .filter(|member| !member.votes && node_id(&member.address) == node_id(address));
            let outdated: BTreeSet<_> = outdated.map(|member| member.raft_id).collect();
            let node = BTreeMap::from([(raft_id, BasicNode::new(address))]);
            let change = ChangeMembers::Batch(vec![
                ChangeMembers::RemoveNodes(outdated),
                ChangeMembers::AddNodes(node),
            ]);
            self.change_members(change, true).await
        })
    }

    /// Removes a voter or learner. Must be called on the leader. Fails if there is no such member,
    /// or if the remaining voters would have no majority.
    pub(crate) fn remove_voter(&self, id: i32, raft_id: u64) -> BoxFuture<'_, ChangeResult> {
        Box::pin(async move {
            // Two removals that each leave a majority may leave none together.
            let _running = self.member_changes.lock().await;
            let members = self.voters();
            let (gone, rest): (Vec<_>, Vec<_>) = members.into_iter().partition(|member| {
                member.raft_id == raft_id && node_id(&member.address) == Some(id)
            });
            if gone.is_empty() {
                return Err(RequestError::VoterNotFound(id));
            }
            if !rest.iter().any(|member| member.votes) {
                return Err(RequestError::InvalidRequest(format!(
                    "node {id} is the last voter of the metadata quorum"
                )));
            }
            if gone.iter().any(|member| member.votes) {
                self.check_majority_without(id, raft_id).await?;
            }
            let ids = |votes| {
                let of = gone.iter().filter(move |member| member.votes == votes);
                of.map(|member| member.raft_id).collect::<BTreeSet<_>>()
            };
            let change = ChangeMembers::Batch(vec![
                ChangeMembers::RemoveNodes(ids(false)),
                ChangeMembers::RemoveVoters(ids(true)),
            ]);
            self.change_locked_members(change, false).await
        })
    }

    /// Waits until most of the other voters respond. A change takes effect before it is committed,
    /// so without them it would stop the quorum, and nothing could undo it.
    async fn check_majority_without(&self, id: i32, raft_id: u64) -> ChangeResult {
        let clock = &self.peers.clock;
        let began = self.peers.clock.instant();
        loop {
            let waited = clock.since(began);
            let mut others = self.state().voters;
            if !matches!(self.leadership(), Leadership::Here(_)) {
                return Err(RequestError::NotController);
            }
            others.retain(|voter| voter.votes && voter.raft_id != raft_id);
            let remaining = others.len();
            others.retain(|voter| voter.heard_ago.is_none_or(|ago| ago > waited));
            if 2 * others.len() < remaining {
                return Ok(());
            }
            if waited >= MAJORITY_TIMEOUT {
                let silent =
                    Vec::from_iter(others.iter().filter_map(|voter| Some(voter.node_id?.0)));
                return Err(RequestError::InvalidRequest(format!(
                    "the metadata quorum would have no majority without node {id}: first start or remove the voters {silent:?}, which do not respond"
                )));
            }
            clock.sleep(MAJORITY_CHECK_INTERVAL).await;
        }
    }

    async fn change_members(
        &self,
        change: ChangeMembers<u64, BasicNode>,
        retain: bool,
    ) -> ChangeResult {
        let _running = self.member_changes.lock().await;
        self.change_locked_members(change, retain).await
    }

    /// The caller must hold `member_changes`.
    async fn change_locked_members(
        &self,
        change: ChangeMembers<u64, BasicNode>,
        retain: bool,
    ) -> ChangeResult {
        match self.raft.change_membership(change, retain).await {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => {
                Err(RequestError::NotController)
            }
            Err(error) => Err(RequestError::Unavailable(error.to_string())),
        }
    }

    /// Promotes learners that have caught up, whenever this node is the leader. Runs until
    /// cancelled.
    pub(crate) fn promote_learners(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            loop {
                let metrics = self.raft.metrics().borrow_watched().clone();
                let membership = metrics.membership_config.membership();
                let leads = metrics.current_leader == Some(metrics.id);
                let is_settled = membership.non_write_voter_ids().next().is_none()
                    && membership.get_joint_config().len() < 2;
                if !leads || is_settled {
                    self.leader_or_members_changed(&metrics).await;
                    continue;
                }
                let ready = membership.non_write_voter_ids().filter(|id| {
                    matched(&metrics, *id).is_some_and(|index| {
                        index + MAX_LEARNER_LAG >= metrics.last_log_index.unwrap_or_default()
                    })
                });
                // A running change takes its own second step, and would fail if this task took it.
                let is_changing = self.member_changes.try_lock().is_err();
                // openraft rejects changes until the leader's first entry is committed.
                let may_change = !is_changing && matches!(self.leadership(), Leadership::Here(_));
                if may_change && let Some(voters) = next_voters(membership, &ready.collect()) {
                    tracing::info!(?voters, "changing the voters of the metadata quorum");
                    let change = ChangeMembers::ReplaceAllVoters(voters);
                    if let Err(error) = self.change_members(change, false).await {
                        tracing::warn!(%error, "cannot change the voters of the metadata quorum; retrying");
                    }
                }
                let _ = self
                    .peers
                    .clock
                    .timeout(
                        LEARNER_CHECK_INTERVAL,
                        self.leader_or_members_changed(&metrics),
                    )
                    .await;
            }
        })
    }

    /// Transfers the leadership to another voter before shutdown, if this node is the leader.
    pub(crate) fn hand_over(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let metrics = self.raft.metrics().borrow_watched().clone();
            if metrics.current_leader != Some(metrics.id) {
                return;
            }
            let Some(next) = self.successor(metrics.id).await else {
                return;
            };
            if self.raft.trigger().transfer_leader(next).await.is_err() {
                return;
            }
            // Raft's own state shows no successor while the disk hangs.
            let succeeded = async {
                while let known @ (Leadership::Here(_) | Leadership::Unknown) = self.leadership() {
                    self.leadership_changed(&known).await;
                }
            };
            let succeeded = self.peers.clock.timeout(HAND_OVER_TIMEOUT, succeeded);
            if succeeded.await.is_err() {
                tracing::warn!("no other voter took over the metadata quorum in time");
            }
        })
    }
}

impl RaftNode {
    /// Returns the running voter with the longest log, excluding this node.
    async fn successor(&self, own: u64) -> Option<u64> {
        let mut others = self.voters();
        others.retain(|voter| voter.votes && voter.raft_id != own);
        others.sort_by_key(|voter| std::cmp::Reverse(voter.matched));
        for voter in others {
            let address = self.peers.address_of(&voter.address)?;
            let reachability = self.peers.client(&address).probe(SUCCESSOR_TIMEOUT).await;
            if reachability == Reachability::Listening {
                return Some(voter.raft_id);
            }
        }
        None
    }
}

fn matched(metrics: &RaftMetrics<TypeConfig>, id: u64) -> Option<u64> {
    let replication = metrics.replication.as_ref()?;
    replication.get(&id)?.as_ref().map(|log_id| log_id.index)
}

fn node_id(address: &str) -> Option<i32> {
    address.split_once('@')?.0.parse().ok()
}

/// Returns the new set of voters, or `None` if no change is needed. `ready` holds the learners that
/// have caught up.
fn next_voters(membership: &Membership, ready: &BTreeSet<u64>) -> Option<BTreeSet<u64>> {
    let node = |id: &u64| membership.get_node(id).and_then(|node| node_id(&node.addr));
    let configs = membership.get_joint_config();
    // During an unfinished membership change, the last config is the target.
    let current = configs.last()?.clone();
    let replaces = |new: &u64, old: &u64| node(new).is_some() && node(new) == node(old);
    let mut voters: BTreeSet<u64> = current
        .iter()
        .filter(|old| !ready.iter().any(|new| new != *old && replaces(new, old)))
        .copied()
        .collect();
    let mut replacements = Vec::new();
    let mut additional = Vec::new();
    for new in ready {
        if current.iter().any(|old| replaces(new, old)) {
            replacements.push(*new);
        } else {
            additional.push(*new);
        }
    }
    voters.extend(replacements);
    if (voters.len() + additional.len()).is_multiple_of(2) {
        additional.pop();
    }
    voters.extend(additional);
    (voters != current || configs.len() > 1).then_some(voters)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn membership(voters: &[u64], nodes: &[(u64, &str)]) -> Membership {
        let nodes = nodes.iter().map(|(id, addr)| (*id, BasicNode::new(addr)));
        let nodes: BTreeMap<_, _> = nodes.collect();
        Membership::new(vec![voters.iter().copied().collect()], nodes).unwrap()
    }

    fn next(membership: &Membership, ready: &[u64]) -> Option<Vec<u64>> {
        let voters = next_voters(membership, &ready.iter().copied().collect())?;
        Some(voters.into_iter().collect())
    }

    #[test]
    fn one_voter_grows_to_three_at_once() {
        let two = membership(&[1], &[(1, "1@a:1"), (20, "2@b:1")]);
        assert_eq!(next(&two, &[20]), None);
        let three = membership(&[1], &[(1, "1@a:1"), (20, "2@b:1"), (30, "3@c:1")]);
        assert_eq!(next(&three, &[20]), None);
        assert_eq!(next(&three, &[20, 30]), Some(vec![1, 20, 30]));
    }

    #[test]
    fn a_replaced_disk_takes_the_place_of_the_previous_one() {
        let nodes = [(10, "1@a:1"), (20, "2@b:1"), (30, "3@c:1"), (21, "2@b:1")];
        let replaced = membership(&[10, 20, 30], &nodes);
        assert_eq!(next(&replaced, &[]), None);
        assert_eq!(next(&replaced, &[21]), Some(vec![10, 21, 30]));
    }

    #[test]
    fn an_even_quorum_becomes_odd_with_the_next_voter() {
        let nodes = [(10, "1@a:1"), (20, "2@b:1"), (30, "3@c:1")];
        assert_eq!(
            next(&membership(&[10, 20], &nodes), &[30]),
            Some(vec![10, 20, 30])
        );
    }
}
