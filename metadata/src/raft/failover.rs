//! Starts an election as soon as the quorum leader's process exits, without waiting for the
//! election timeout.
//!
//! Each voter holds a connection to the leader and probes the leader when that connection ends. A
//! refused probe means that the process has exited. In all other cases the election timeout
//! applies. Elections are always safe in Raft, so this module only affects their timing.

use std::time::Duration;

use futures::future::BoxFuture;
use openraft::RaftMetrics;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use strandline_peer::{PeerClient, Reachability};

use crate::peers::ping;
use crate::raft::RaftNode;
use crate::raft::types::TypeConfig;

/// Timeout for pinging or probing the leader.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The pings show the leader that other nodes can call it.
const PING_INTERVAL: Duration = Duration::from_millis(500);

/// Delay before checking the leader again.
const RECHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Staggers elections: the second voter waits this long, the third voter twice as long, and so on.
const ELECTION_STAGGER: Duration = Duration::from_millis(100);

impl RaftNode {
    /// Starts an election if there is no leader after startup, and whenever the leader's process
    /// exits. Runs until cancelled.
    pub(crate) fn watch_leader(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.elect_until_leader_known().await;
            loop {
                let metrics = self.raft.metrics().borrow_watched().clone();
                match self.leader_of(&metrics) {
                    Some(client) => self.follow(&client, &metrics).await,
                    None if metrics.current_leader.is_none() => {
                        // An election is in progress. Start another if no leader emerges soon.
                        let elected = self.leader_or_members_changed(&metrics);
                        if self
                            .peers
                            .clock
                            .timeout(2 * ELECTION_STAGGER, elected)
                            .await
                            .is_err()
                        {
                            self.elect_until_leader_known().await;
                        }
                    }
                    None => self.leader_or_members_changed(&metrics).await,
                }
            }
        })
    }

    /// Repeats pre-votes until a leader is known. A pre-vote does not disrupt an existing leader.
    async fn elect_until_leader_known(&self) {
        loop {
            let metrics = self.raft.metrics().borrow_watched().clone();
            if metrics.current_leader.is_some() {
                return;
            }
            let may_stand = is_voter(&metrics) && self.may_stand();
            if may_stand && self.raft.trigger().elect(true).await.is_err() {
                return;
            }
            let turn = ELECTION_STAGGER * (1 + self.rank(&metrics));
            let _ = self
                .peers
                .clock
                .timeout(turn, self.leader_or_members_changed(&metrics))
                .await;
        }
    }

    /// Returns the client for the leader if this node is a voter and another node is the leader.
    fn leader_of(&self, metrics: &RaftMetrics<TypeConfig>) -> Option<PeerClient> {
        let leader = metrics
            .current_leader
            .filter(|leader| *leader != metrics.id)?;
        let node = metrics.membership_config.membership().get_node(&leader)?;
        self.peers
            .client_of(&node.addr)
            .filter(|_| is_voter(metrics))
    }

    /// Watches the leader. Returns when the leader changes or needs to be checked again.
    async fn follow(&self, leader: &PeerClient, known: &RaftMetrics<TypeConfig>) {
        let ended = async {
            while ping(leader, PROBE_TIMEOUT).await.is_ok() {
                let clock = &self.peers.clock;
                let ended = clock.timeout_at(clock.next_tick(PING_INTERVAL), leader.disconnected());
                if ended.await.is_ok() {
                    break;
                }
            }
            leader.probe(PROBE_TIMEOUT).await
        };
        let reachability = tokio::select! {
            reachability = ended => reachability,
            () = self.leader_changed(known) => return,
        };
        if reachability == Reachability::Refused && self.may_stand() {
            tracing::warn!(
                leader = known.current_leader,
                node = leader.peer().map(|peer| peer.node_id),
                "the controller's process is gone: electing a new controller"
            );
            self.take_over(known).await;
        }
        let _ = self
            .peers
            .clock
            .timeout(RECHECK_INTERVAL, self.leader_changed(known))
            .await;
    }

    /// Waits for this node's [`ELECTION_STAGGER`] delay, then tries to replace the leader in
    /// `known`.
    async fn take_over(&self, known: &RaftMetrics<TypeConfig>) {
        let turn = ELECTION_STAGGER * self.rank(known);
        if self
            .peers
            .clock
            .timeout(turn, self.leader_changed(known))
            .await
            .is_ok()
        {
            return;
        }
        // Start the election as a leadership transfer, so that the other voters do not wait for
        // the old leader's lease to expire.
        let request = TransferLeaderRequest::new(known.vote, known.id, None);
        match self.raft.handle_transfer_leader(request).await {
            Ok(Ok(())) => {}
            Ok(Err(refused)) => {
                tracing::info!(%refused, "this node could not take over as controller")
            }
            // The node has stopped. `RaftNode::stopped` reports the reason.
            Err(_stopped) => {}
        }
    }

    /// Returns this node's position among the voters other than the leader. It is used to stagger
    /// elections.
    fn rank(&self, metrics: &RaftMetrics<TypeConfig>) -> u32 {
        let voters = metrics.membership_config.membership().voter_ids();
        let before = voters.filter(|id| *id < metrics.id && Some(*id) != metrics.current_leader);
        u32::try_from(before.count()).unwrap_or(u32::MAX)
    }

    async fn leader_changed(&self, known: &RaftMetrics<TypeConfig>) {
        let mut metrics = self.raft.metrics();
        while metrics.borrow_watched().current_leader == known.current_leader {
            if metrics.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Waits until the leader or the membership differs from `known`.
    pub(super) async fn leader_or_members_changed(&self, known: &RaftMetrics<TypeConfig>) {
        let mut metrics = self.raft.metrics();
        loop {
            {
                let now = metrics.borrow_watched();
                if now.current_leader != known.current_leader
                    || now.membership_config != known.membership_config
                {
                    return;
                }
            }
            if metrics.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

fn is_voter(metrics: &RaftMetrics<TypeConfig>) -> bool {
    let mut voters = metrics.membership_config.membership().voter_ids();
    voters.any(|id| id == metrics.id)
}
