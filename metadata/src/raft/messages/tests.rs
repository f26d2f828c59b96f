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

// The expected bytes are those of Strandline 0.3.3. A rolling upgrade depends on them.
/// Term 3 and the raft id 2⁶³ + 5. A vote adds a boolean to it, and a log id adds an index.
const LEADER: &[u8] = b"\x03\x85\x80\x80\x80\x80\x80\x80\x80\x80\x01";
const MEMBERS: &[u8] = b"\x01\x01\x05\x01\x05\x051@a:1";

fn members() -> Membership {
    let nodes = BTreeMap::from([(5, BasicNode::new("1@a:1"))]);
    Membership::new(vec![[5].into()], nodes).unwrap()
}

fn candidacy(is_transfer: bool) -> Candidacy {
    Candidacy {
        vote: vote(false),
        last_log_id: Some(log_id(9)),
        is_transfer,
    }
}

#[track_caller]
fn assert_request(request: &RaftRequest, bytes: &[&[u8]]) {
    let mut out = Writer::default();
    encode_request(7, request, &mut out);
    assert_eq!(out.out, bytes.concat());
    let decoded = decode_request(Reader::new(&out.out)).unwrap();
    assert_eq!(format!("{decoded:?}"), format!("{:?}", (7, request)));
}

#[track_caller]
fn assert_reply(reply: &RaftReply, bytes: &[&[u8]]) {
    let mut out = Writer::default();
    encode_reply(reply, &mut out);
    assert_eq!(out.out, bytes.concat());
    let decoded = decode_reply(Reader::new(&out.out)).unwrap();
    assert_eq!(format!("{decoded:?}"), format!("{reply:?}"));
}

#[test]
fn appends_keep_their_bytes() {
    let heartbeat = append(None, &[], Vec::new());
    assert_request(&heartbeat, &[&[7, 1], LEADER, &[1, 0, 1], LEADER, &[2, 0]]);
    let entry = |index, payload| Entry {
        log_id: log_id(index),
        payload,
    };
    let request = RaftRequest::Append(AppendEntriesRequest {
        vote: vote(true),
        prev_log_id: Some(log_id(4)),
        entries: vec![
            entry(5, EntryPayload::Blank),
            entry(6, EntryPayload::Normal(RecordBatch(Vec::new()))),
            entry(7, EntryPayload::Membership(members())),
        ],
        leader_commit: None,
    });
    let header = [&[7, 1][..], LEADER, &[1, 1], LEADER, &[4, 0, 3]].concat();
    let blank = [&[13][..], LEADER, &[5, 0]].concat();
    let records = [&[13][..], LEADER, &[6, 1]].concat();
    let membership = [&[24][..], LEADER, &[7, 2], MEMBERS].concat();
    assert_request(&request, &[&header, &blank, &records, &membership]);
}

#[test]
fn the_other_requests_keep_their_bytes() {
    let request = RaftRequest::Vote(candidacy(true));
    assert_request(&request, &[&[7, 2], LEADER, &[0, 1], LEADER, &[9, 1]]);
    let request = RaftRequest::PreVote(candidacy(false));
    assert_request(&request, &[&[7, 3], LEADER, &[0, 1], LEADER, &[9, 0]]);
    let request = RaftRequest::Snapshot(SnapshotPart {
        vote: vote(true),
        meta: SnapshotMeta {
            last_log_id: Some(log_id(9)),
            last_membership: StoredMembership::new(Some(log_id(1)), members()),
        },
        position: 10,
        total: 13,
        bytes: vec![1, 2, 3],
    });
    let header = [&[7, 4][..], LEADER, &[1, 1], LEADER, &[9, 1], LEADER, &[1]].concat();
    assert_request(&request, &[&header, MEMBERS, &[10, 13, 3, 1, 2, 3]]);
    let transfer = TransferLeaderRequest::new(vote(true), 5, Some(log_id(9)));
    let request = RaftRequest::TransferLeader(transfer);
    assert_request(&request, &[&[7, 5], LEADER, &[1, 5, 1], LEADER, &[9]]);
}

#[test]
fn replies_keep_their_bytes() {
    assert_reply(&RaftReply::Appended(Appended::Success), &[&[1, 0]]);
    let reply = RaftReply::Appended(Appended::PartialSuccess(Some(log_id(3))));
    assert_reply(&reply, &[&[1, 1, 1], LEADER, &[3]]);
    assert_reply(&RaftReply::Appended(Appended::Conflict), &[&[1, 2]]);
    let reply = RaftReply::Appended(Appended::HigherVote(vote(true)));
    assert_reply(&reply, &[&[1, 3], LEADER, &[1]]);
    let reply = RaftReply::Voted(VoteResponse::new(vote(false), Some(log_id(3)), true));
    assert_reply(&reply, &[&[2], LEADER, &[0, 1, 1], LEADER, &[3]]);
    assert_reply(&RaftReply::Snapshot(vote(true)), &[&[4], LEADER, &[1]]);
    assert_reply(&RaftReply::Transferred(Ok(())), &[&[5, 0]]);
    let reply = RaftReply::Transferred(Err(TransferLeaderError::VoteChanged {
        expected: vote(true),
        actual: vote(false),
    }));
    assert_reply(&reply, &[&[5, 1], LEADER, &[1], LEADER, &[0]]);
    let reply = RaftReply::Transferred(Err(TransferLeaderError::LogNotFlushed {
        expected: Some(log_id(3)),
        actual: None,
    }));
    assert_reply(&reply, &[&[5, 2, 1], LEADER, &[3, 0]]);
    assert_reply(&RaftReply::Refused("no".to_owned()), &[&[6, 2], b"no"]);
}

#[test]
fn a_membership_with_an_empty_set_of_voters_is_refused() {
    assert!(decode_entry(&[LEADER, &[7, 2, 1, 0, 0]].concat()).is_err());
}

#[test]
fn the_leader_gets_the_followers_result_of_an_append() {
    let prev = Some(log_id(4));
    let last = Some(log_id(6));
    let conflict = AppendError::Conflict {
        log_id: log_id(4),
        hint: None,
    };
    let higher = AppendError::HigherVote(vote(true));
    for (result, reply) in [
        (Ok(last), Appended::Success),
        (Ok(prev), Appended::PartialSuccess(prev)),
        (Err(conflict), Appended::Conflict),
        (Err(higher), Appended::HigherVote(vote(true))),
    ] {
        assert_eq!(Appended::new(&result, last), reply);
        assert_eq!(reply.into_result(prev, last), Some(result));
    }
    assert_eq!(Appended::Conflict.into_result(None, last), None);
    let unsent = Appended::PartialSuccess(Some(log_id(7)));
    assert_eq!(unsent.into_result(prev, last), None);
}
