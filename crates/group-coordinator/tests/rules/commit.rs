//! Tests of OffsetCommit (G-50, G-51, G-53, G-54, X-71).

use strandline_coordinator::AppendError;
use strandline_group_coordinator::{
    CommittedOffset, GroupError, GroupState, OffsetCommitRequest, RecordKey, Request,
};

use crate::harness::{GROUP, Harness, commit, commit_topic, join, join_static, join_with};

#[derive(Clone, Copy, Debug)]
enum Group {
    None,
    Simple,
    Empty,
    Preparing,
    Completing,
    Stable,
    Dead,
}

/// Creates a group in the given state. Also returns the id of its static member (instance "i") and
/// the generation.
fn arrange(group: Group) -> (Harness, String, i32) {
    let mut harness = Harness::new();
    match group {
        Group::None => return (harness, "m".to_owned(), 1),
        Group::Simple => {
            assert_eq!(harness.commit(commit(-1, "", 1)), None);
            return (harness, "m".to_owned(), 1);
        }
        _ => {}
    }
    let (ids, generation) = harness.stable_group_of(vec![join_static("", "i"), join("")]);
    let member = ids[0].clone();
    match group {
        Group::Preparing => {
            harness.park(join_with(&ids[1], &[("range", "changed")]));
        }
        Group::Completing => {
            harness.park(join(""));
            harness.send(Request::Join(join(&ids[1])));
            let reply = harness.join(join_static(&member, "i"));
            assert_eq!(harness.state(), GroupState::CompletingRebalance);
            return (harness, member, reply.generation_id);
        }
        Group::Empty | Group::Dead => {
            harness.leave(&[(&ids[0], None), (&ids[1], None)]);
            assert_eq!(harness.state(), GroupState::Empty);
        }
        _ => {}
    }
    if matches!(group, Group::Dead) {
        harness.commits_immediately = false;
        harness.send(Request::DeleteGroup(
            strandline_group_coordinator::DeleteGroupRequest {
                group_id: GROUP.to_owned(),
            },
        ));
        assert_eq!(harness.state(), GroupState::Dead);
    }
    (harness, member, generation)
}

#[derive(Clone, Copy, Debug)]
enum Sender {
    /// Generation -1, no member id.
    Anonymous,
    /// Generation -1, the member's id.
    NamedWithoutGeneration,
    /// The right generation and id.
    Member,
    /// Like `Member`, plus the member's instance id.
    MemberOfInstance,
    /// A known instance id with the wrong member id.
    WrongId,
    /// The right generation, an unknown id.
    UnknownMember,
    /// A member with an unknown instance id.
    UnknownInstance,
    /// The right id, another generation.
    OldGeneration,
    NextGeneration,
}

fn request(sender: Sender, member: &str, generation: i32) -> OffsetCommitRequest {
    let instance = |request, instance: &str| OffsetCommitRequest {
        group_instance_id: Some(instance.to_owned()),
        ..request
    };
    match sender {
        Sender::Anonymous => commit(-1, "", 5),
        Sender::NamedWithoutGeneration => commit(-1, member, 5),
        Sender::Member => commit(generation, member, 5),
        Sender::MemberOfInstance => instance(commit(generation, member, 5), "i"),
        Sender::WrongId => instance(commit(generation, "x", 5), "i"),
        Sender::UnknownMember => commit(generation, "x", 5),
        Sender::UnknownInstance => instance(commit(generation, member, 5), "x"),
        Sender::OldGeneration => commit(generation - 1, member, 5),
        Sender::NextGeneration => commit(generation + 1, member, 5),
    }
}

// G-51: every combination of group state and sender.
#[test]
fn commit_result_depends_on_group_state_and_sender() {
    use GroupError::{
        CoordinatorNotAvailable as Na, FencedInstanceId as Fenced, IllegalGeneration as Gen,
        RebalanceInProgress as Reb, UnknownMemberId as Unk,
    };
    let all = [
        Sender::Anonymous,
        Sender::NamedWithoutGeneration,
        Sender::Member,
        Sender::MemberOfInstance,
        Sender::WrongId,
        Sender::UnknownMember,
        Sender::UnknownInstance,
        Sender::OldGeneration,
        Sender::NextGeneration,
    ];
    let ok = None;
    let na = Some(Na);
    let fenced = Some(Fenced);
    let gen_ = Some(Gen);
    let reb = Some(Reb);
    let unk = Some(Unk);
    let matrix = [
        // `Group::None` uses generation 1, so `OldGeneration` sends 0. A negative generation would
        // count as anonymous.
        (
            Group::None,
            [ok, ok, gen_, gen_, gen_, gen_, gen_, gen_, gen_],
        ),
        (Group::Simple, [ok, ok, unk, unk, unk, unk, unk, unk, unk]),
        (Group::Empty, [ok, ok, unk, unk, unk, unk, unk, unk, unk]),
        (
            Group::Preparing,
            [unk, gen_, ok, ok, fenced, unk, unk, gen_, gen_],
        ),
        (
            Group::Completing,
            [unk, gen_, reb, reb, fenced, unk, unk, gen_, gen_],
        ),
        (
            Group::Stable,
            [unk, gen_, ok, ok, fenced, unk, unk, gen_, gen_],
        ),
        (Group::Dead, [na; 9]),
    ];
    for (group, expected) in matrix {
        for (sender, error) in all.into_iter().zip(expected) {
            let (mut harness, member, generation) = arrange(group);
            let request = request(sender, &member, generation);
            assert_eq!(harness.commit(request), error, "{group:?} {sender:?}");
            let offset = harness.fetch("t", 0).offset;
            let before = if matches!(group, Group::Simple) {
                1
            } else {
                -1
            };
            assert_eq!(
                offset,
                if error.is_none() { 5 } else { before },
                "{group:?} {sender:?}"
            );
        }
    }
}

// G-51: from v9, a commit for an unknown group returns GROUP_ID_NOT_FOUND.
#[test]
fn unknown_group_returns_group_id_not_found_from_v9() {
    let mut harness = Harness::new();
    let request = OffsetCommitRequest {
        supports_group_id_not_found: true,
        ..commit(1, "m", 5)
    };
    assert_eq!(harness.commit(request), Some(GroupError::GroupIdNotFound));
    let request = OffsetCommitRequest {
        supports_group_id_not_found: true,
        ..commit(-1, "", 5)
    };
    assert_eq!(harness.commit(request), None);
}

// G-51: a commit for an unknown group creates a simple group.
#[test]
fn a_simple_group_is_empty_and_has_no_type() {
    let mut harness = Harness::new();
    assert_eq!(harness.commit(commit(-1, "", 5)), None);
    let described = harness.describe();
    assert_eq!(
        (described.state, &*described.protocol_type),
        (GroupState::Empty, "")
    );
    assert_eq!(harness.log.len(), 1, "only the offset is stored");
}

// G-53, X-71: an offset is neither visible nor acknowledged before its append has committed.
#[test]
fn a_commit_waits_for_its_append() {
    let mut harness = Harness::new();
    harness.commits_immediately = false;
    let id = harness.send(Request::OffsetCommit(commit(-1, "", 5)));
    assert!(!harness.has_reply(id));
    assert_eq!(harness.fetch("t", 0).offset, -1);
    harness.commit_all();
    assert_eq!(harness.commit_reply(id).topics[0].partitions, [(0, None)]);
    assert_eq!(harness.fetch("t", 0).offset, 5);
}

// G-53, G-70: a failed append stores no offset and creates no group.
#[test]
fn failed_commit_leaves_no_state() {
    let mut harness = Harness::new();
    harness.commits_immediately = false;
    let id = harness.send(Request::OffsetCommit(commit(-1, "", 5)));
    harness.fail_all(AppendError::RequestTimedOut);
    let error = harness.commit_reply(id).topics[0].partitions[0].1;
    assert_eq!(error, Some(GroupError::CoordinatorNotAvailable));
    assert_eq!(harness.fetch("t", 0).offset, -1);
    assert!(!harness.group_exists());
}

// G-53: results may arrive in any order, but commits are applied in log order. A failure is
// reported immediately.
#[test]
fn commits_are_applied_in_log_order() {
    let mut harness = Harness::new();
    harness.commits_immediately = false;
    let ids = [5, 6, 7].map(|offset| harness.send(Request::OffsetCommit(commit(-1, "", offset))));
    let tokens: Vec<_> = harness
        .appends
        .drain(..)
        .map(|append| append.token)
        .collect();
    harness.resolve(tokens[2], Ok(()));
    harness.resolve(tokens[1], Err(AppendError::NotEnoughReplicas));
    let has_reply = ids.map(|id| harness.has_reply(id));
    assert_eq!(has_reply, [false, true, false]);
    assert_eq!(harness.fetch("t", 0).offset, -1);
    harness.resolve(tokens[0], Ok(()));
    assert_eq!(harness.fetch("t", 0).offset, 7);
    let errors = ids.map(|id| harness.commit_reply(id).topics[0].partitions[0].1);
    assert_eq!(
        errors,
        [None, Some(GroupError::CoordinatorNotAvailable), None]
    );
    // A result for an append that has already completed is ignored.
    harness.resolve(tokens[0], Ok(()));

    // Only the first result for a token is used.
    let _ = [8, 9].map(|offset| harness.send(Request::OffsetCommit(commit(-1, "", offset))));
    let tokens: Vec<_> = harness
        .appends
        .drain(..)
        .map(|append| append.token)
        .collect();
    harness.resolve(tokens[1], Err(AppendError::NotEnoughReplicas));
    harness.resolve(tokens[1], Ok(()));
    harness.resolve(tokens[0], Ok(()));
    assert_eq!(harness.fetch("t", 0).offset, 8);
}

// G-53, X-13: all fields are returned, including the leader epoch.
#[test]
fn fetch_returns_all_committed_fields() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    let fetched = harness.fetch("t", 0);
    assert_eq!((fetched.offset, fetched.leader_epoch), (5, 7));
    assert_eq!((&*fetched.metadata, fetched.error), ("meta", None));
    let CommittedOffset {
        commit_timestamp_ms,
        expire_timestamp_ms,
        ..
    } = CommittedOffset::decode(harness.log[0].value.as_ref().unwrap()).unwrap();
    assert_eq!(
        (commit_timestamp_ms, expire_timestamp_ms),
        (harness.now.wall_ms, None)
    );
}

// G-50: metadata that is too large fails its partition only.
#[test]
fn large_metadata_fails_its_partition_only() {
    let mut harness = Harness::new();
    let mut request = commit(-1, "", 5);
    request.topics = vec![
        commit_topic("a", &[(0, 1), (1, 2)]),
        commit_topic("b", &[(0, 3)]),
    ];
    request.topics[0].partitions[0].metadata = "m".repeat(4_096);
    request.topics[0].partitions[1].metadata = "m".repeat(4_097);
    let id = harness.send(Request::OffsetCommit(request));
    let reply = harness.commit_reply(id);
    let too_large = Some(GroupError::OffsetMetadataTooLarge);
    assert_eq!(reply.topics[0].partitions, [(0, None), (1, too_large)]);
    assert_eq!(reply.topics[1].partitions, [(0, None)]);
    assert_eq!(harness.fetch("a", 0).offset, 1);
    assert_eq!(harness.fetch("a", 1).offset, -1);
    assert_eq!(harness.fetch("b", 0).offset, 3);
    assert_eq!(harness.log.len(), 2);
}

// G-50: a commit without valid offsets writes nothing and creates no group.
#[test]
fn commit_without_valid_offsets_writes_nothing() {
    let mut harness = Harness::new();
    let id = harness.send(Request::OffsetCommit(OffsetCommitRequest {
        topics: Vec::new(),
        ..commit(-1, "", 5)
    }));
    assert!(harness.commit_reply(id).topics.is_empty());
    let mut request = commit(-1, "", 5);
    request.topics[0].partitions[0].metadata = "m".repeat(40_000);
    assert_eq!(
        harness.commit(request),
        Some(GroupError::OffsetMetadataTooLarge)
    );
    assert!(harness.log.is_empty() && !harness.group_exists());
}

// G-50: the coordinator does not check the sign of an offset.
#[test]
fn negative_offsets_are_stored() {
    let mut harness = Harness::new();
    assert_eq!(harness.commit(commit(-1, "", -5)), None);
    assert_eq!(harness.fetch("t", 0).offset, -5);
}

// G-54: an explicit retention is stored as an expiry.
#[test]
fn explicit_retention_is_stored_as_expiry_time() {
    let mut harness = Harness::new();
    let request = OffsetCommitRequest {
        retention_time_ms: Some(500),
        ..commit(-1, "", 5)
    };
    assert_eq!(harness.commit(request), None);
    let value = CommittedOffset::decode(harness.log[0].value.as_ref().unwrap()).unwrap();
    assert_eq!(value.expire_timestamp_ms, Some(harness.now.wall_ms + 500));
}

// G-50: the empty group id is valid for offset commits and is stored in the key.
#[test]
fn commit_accepts_the_empty_group_id() {
    let mut harness = Harness::new();
    let request = OffsetCommitRequest {
        group_id: String::new(),
        ..commit(-1, "", 5)
    };
    assert_eq!(harness.commit(request), None);
    let key = RecordKey::Offset {
        group_id: String::new(),
        topic: "t".to_owned(),
        partition: 0,
    };
    assert_eq!(RecordKey::decode(&harness.log[0].key), Ok(key));
    let long = OffsetCommitRequest {
        group_id: "g".repeat(32_768),
        ..commit(-1, "", 5)
    };
    assert_eq!(harness.commit(long), Some(GroupError::InvalidGroupId));
}
