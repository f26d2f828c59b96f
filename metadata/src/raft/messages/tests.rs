use std::collections::BTreeMap;

use openraft::{BasicNode, EntryPayload};
use proptest::prelude::*;

use super::*;
use crate::raft::types::{Entry, LeaderId, Membership, RecordBatch, StoredMembership};
use crate::tests::fixtures::any_record;

fn log_id(index: u64) -> LogId {
    let leader_id = LeaderId {
        term: 3,
        node_id: 1 << 63 | 5,
    };
    LogId { leader_id, index }
}

fn vote(committed: bool) -> Vote {
    Vote {
        leader_id: log_id(0).leader_id,
        committed,
    }
}

fn round_trip_request(request: &RaftRequest) -> Result<(u64, RaftRequest), DecodeError> {
    let mut out = Writer::default();
    encode_request(7, request, &mut out);
    decode_request(Reader::new(&out.out))
}

fn round_trip_reply(reply: &RaftReply) -> RaftReply {
    let mut out = Writer::default();
    encode_reply(reply, &mut out);
    decode_reply(Reader::new(&out.out)).unwrap()
}

fn append(prev: Option<u64>, indexes: &[u64], records: Vec<crate::record::Record>) -> RaftRequest {
    let entry = |index: &u64| Entry {
        log_id: log_id(*index),
        payload: EntryPayload::Normal(RecordBatch(records.clone())),
    };
    RaftRequest::Append(AppendEntriesRequest {
        vote: vote(true),
        prev_log_id: prev.map(log_id),
        entries: indexes.iter().map(entry).collect(),
        leader_commit: Some(log_id(2)),
    })
}

proptest! {
    #[test]
    fn entries_round_trip(records in prop::collection::vec(any_record(), 0..4)) {
        let request = append(Some(4), &[5, 6], records);
        let (target, decoded) = round_trip_request(&request).unwrap();
        prop_assert_eq!(target, 7);
        prop_assert_eq!(format!("{decoded:?}"), format!("{request:?}"));
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = decode_request(Reader::new(&bytes));
        let _ = decode_reply(Reader::new(&bytes));
    }
}

// openraft panics on a gap between entries.
#[test]
fn a_hole_between_entries_is_refused() {
    assert!(round_trip_request(&append(Some(4), &[5, 7], Vec::new())).is_err());
    assert!(round_trip_request(&append(Some(4), &[6], Vec::new())).is_err());
    assert!(round_trip_request(&append(None, &[1], Vec::new())).is_err());
    assert!(round_trip_request(&append(None, &[0, 1], Vec::new())).is_ok());
}

#[test]
fn the_other_requests_round_trip() {
    let mut vote_request = VoteRequest::new(vote(false), Some(log_id(9)));
    vote_request.leadership_transfer = true;
    let nodes = BTreeMap::from([(5, BasicNode::new("1@a:1"))]);
    let membership = Membership::new(vec![[5].into()], nodes).unwrap();
    let part = SnapshotPart {
        vote: vote(true),
        meta: SnapshotMeta {
            last_log_id: Some(log_id(9)),
            last_membership: StoredMembership::new(Some(log_id(1)), membership),
        },
        position: 10,
        total: 13,
        bytes: vec![1, 2, 3],
    };
    let requests = [
        RaftRequest::Vote(vote_request.clone()),
        RaftRequest::PreVote(vote_request),
        RaftRequest::Snapshot(part),
        RaftRequest::TransferLeader(TransferLeaderRequest::new(vote(true), 5, None)),
    ];
    for request in requests {
        let (_, decoded) = round_trip_request(&request).unwrap();
        assert_eq!(format!("{decoded:?}"), format!("{request:?}"));
    }
}

#[test]
fn replies_round_trip() {
    let replies = [
        RaftReply::Appended(AppendEntriesResponse::Success),
        RaftReply::Appended(AppendEntriesResponse::PartialSuccess(Some(log_id(3)))),
        RaftReply::Appended(AppendEntriesResponse::Conflict),
        RaftReply::Appended(AppendEntriesResponse::HigherVote(vote(true))),
        RaftReply::Voted(VoteResponse::new(vote(false), Some(log_id(3)), true)),
        RaftReply::Snapshot(vote(true)),
        RaftReply::Transferred(Ok(())),
        RaftReply::Transferred(Err(TransferLeaderError::LogNotFlushed {
            expected: Some(log_id(3)),
            actual: None,
        })),
        RaftReply::Transferred(Err(TransferLeaderError::VoteChanged {
            expected: vote(true),
            actual: vote(false),
        })),
        RaftReply::Refused("no".to_owned()),
    ];
    for reply in replies {
        assert_eq!(
            format!("{:?}", round_trip_reply(&reply)),
            format!("{reply:?}")
        );
    }
}
