//! Tests when a node starts an election, and which candidates may end a leader's lease.

use std::path::Path;

use openraft::raft::AppendEntriesRequest;
use strandline_env::Clock;
use strandline_peer::PeerOptions;

use super::*;
use crate::codec::{Reader, Writer};
use crate::raft::messages::{Candidacy, RaftReply, RaftRequest, decode_reply, encode_request};
use crate::raft::types::{LogId, Vote};
use crate::tests::fixtures::CLUSTER;

async fn open(dir: &Path) -> RaftNode {
    let options = RaftNodeOptions {
        dir: dir.to_path_buf(),
        id: 1,
        cluster_id: CLUSTER.to_owned(),
        snapshot_entries: 100,
        lock: None,
        peers: Peers::new(PeerOptions::default(), &[], Clock::system()),
    };
    RaftNode::open(options).await.unwrap()
}

async fn call(node: &RaftNode, request: RaftRequest) -> RaftReply {
    let mut out = Writer::default();
    encode_request(1, &request, &mut out);
    decode_reply(Reader::new(&node.receive(out.out.into()).await)).unwrap()
}

/// Returns whether a follower of node 2 in term 5 grants `request` during the leader's lease.
async fn is_granted(request: RaftRequest) -> bool {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path()).await;
    let vote = Vote::new_committed(5, 2);
    // The first heartbeat waits for the disk. The second one starts a full lease.
    for _ in 0..2 {
        let heartbeat = AppendEntriesRequest {
            vote,
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: None,
        };
        call(&node, RaftRequest::Append(heartbeat)).await;
    }
    let reply = call(&node, request).await;
    node.shutdown().await;
    let RaftReply::Voted(reply) = reply else {
        panic!("{reply:?}");
    };
    reply.vote_granted
}

fn candidacy(term: u64, raft_id: u64, is_transfer: bool) -> Candidacy {
    Candidacy {
        vote: Vote::new(term, raft_id),
        last_log_id: None,
        is_transfer,
    }
}

#[tokio::test]
async fn a_transfer_ends_only_the_lease_of_an_earlier_term() {
    assert!(is_granted(RaftRequest::Vote(candidacy(6, 3, true))).await);
    assert!(!is_granted(RaftRequest::Vote(candidacy(6, 3, false))).await);
    assert!(!is_granted(RaftRequest::Vote(candidacy(5, 3, true))).await);
}

#[tokio::test]
async fn a_restarted_leader_does_not_wait_for_its_own_lease() {
    let pre_vote = |raft_id, term| {
        let last = LogId::new(LeaderId { term, node_id: 2 }, 9);
        RaftRequest::PreVote(Candidacy {
            last_log_id: Some(last),
            ..candidacy(6, raft_id, false)
        })
    };
    assert!(is_granted(pre_vote(2, 5)).await);
    assert!(!is_granted(pre_vote(3, 5)).await);
    // The leader sent this pre-vote before it won term 5.
    assert!(!is_granted(pre_vote(2, 4)).await);
}

// An outdated copy of a single voter would otherwise lead a second quorum.
#[tokio::test]
async fn a_node_starts_no_election_until_its_timers_are_enabled() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path()).await;
    node.initialize([(1, String::new())].into()).await.unwrap();
    node.lead_alone().await.unwrap();
    let term = node.term();
    node.shutdown().await;

    let node = open(dir.path()).await;
    let elects = |m: &openraft::RaftMetrics<TypeConfig>| m.current_term > term;
    let wait = node.raft.wait(Some(Duration::from_millis(300)));
    assert!(wait.metrics(elects, "an election").await.is_err());
    node.enable_heartbeats();
    node.set_may_stand(true);
    let wait = node.raft.wait(Some(START_TIMEOUT));
    wait.metrics(elects, "an election").await.unwrap();
    node.shutdown().await;
}
