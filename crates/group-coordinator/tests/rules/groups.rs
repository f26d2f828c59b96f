//! Tests of DeleteGroups, DescribeGroups and ListGroups (G-59, G-80, G-81).

use strandline_coordinator::AppendError;
use strandline_group_coordinator::{
    DeleteGroupRequest, GroupError, GroupState, JoinRequest, ListGroupsFilter, OffsetCommitRequest,
    Reply, Request,
};

use crate::harness::{GROUP, Harness, commit, commit_topic, join, join_with, offset_delete};

// G-59: only an empty group can be deleted. Its offsets are deleted too.
#[test]
fn an_empty_group_is_deleted_with_its_offsets() {
    let mut harness = Harness::new();
    assert_eq!(harness.delete_group(), Err(GroupError::GroupIdNotFound));
    let (ids, generation) = harness.stable_group(1);
    harness.commit(commit(generation, &ids[0], 5));
    assert_eq!(harness.delete_group(), Err(GroupError::NonEmptyGroup));
    harness.leave(&[(&ids[0], None)]);
    assert_eq!(harness.delete_group(), Ok(()));
    assert!(!harness.group_exists());
    let loaded = harness.loaded();
    assert!(
        loaded
            .list_groups(&ListGroupsFilter::default())
            .unwrap()
            .is_empty()
    );
    assert!(harness.loader().topics_with_offsets().is_empty());
}

// G-59: the response waits for the tombstones. If their append fails, the group is restored.
#[test]
fn failed_deletion_restores_the_group() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    harness.commits_immediately = false;
    let request = Request::DeleteGroup(DeleteGroupRequest {
        group_id: GROUP.to_owned(),
    });
    let id = harness.send(request);
    assert!(!harness.has_reply(id));
    let expected = Err(GroupError::CoordinatorNotAvailable);
    assert_eq!(
        harness.delete_group(),
        expected,
        "the deletion may still fail"
    );
    harness.fail_all(AppendError::RequestTimedOut);
    let outcome = Reply::DeleteGroup(expected);
    assert_eq!(harness.reply(id), outcome);
    assert_eq!(
        (harness.state(), harness.fetch("t", 0).offset),
        (GroupState::Empty, 5)
    );
}

/// Number of partitions for which `with_many_offsets` commits offsets.
const MANY: i32 = 12_000;

fn long_name() -> String {
    "t".repeat(200)
}

fn with_many_offsets() -> Harness {
    let mut harness = Harness::new();
    for from in (0..MANY).step_by(1_000) {
        let offsets: Vec<_> = (from..from + 1_000).map(|p| (p, 5)).collect();
        let request = OffsetCommitRequest {
            topics: vec![commit_topic(&long_name(), &offsets)],
            ..commit(-1, "", 5)
        };
        assert_eq!(harness.commit(request), None);
    }
    harness
}

fn delete_many(harness: &mut Harness) -> strandline_coordinator::RequestId {
    let partitions: Vec<i32> = (0..MANY).collect();
    harness.send(Request::OffsetDelete(offset_delete(&[(
        &long_name(),
        &partitions,
    )])))
}

// G-59: tombstones that do not fit into one append are split across several.
#[test]
fn a_group_with_many_offsets_is_deleted() {
    let mut harness = with_many_offsets();
    assert_eq!(harness.delete_group(), Ok(()));
    assert!(!harness.group_exists());
    assert!(harness.loader().topics_with_offsets().is_empty());
    assert!(harness.loaded().describe_group(GROUP).is_err());

    let mut harness = with_many_offsets();
    let id = delete_many(&mut harness);
    let Reply::OffsetDelete(reply) = harness.reply(id) else {
        panic!("not a deletion")
    };
    assert_eq!(reply.error, None);
    assert_eq!(reply.topics[0].partitions.len(), 12_000);
    assert!(harness.loader().topics_with_offsets().is_empty());
}

// G-59, G-60: the tombstones of expired offsets are also split across appends.
#[test]
fn many_offsets_expire_with_their_group() {
    let mut harness = with_many_offsets();
    harness.run_for(7 * 24 * 3_600_000 + 600_000);
    assert!(!harness.group_exists());
    assert!(harness.loader().topics_with_offsets().is_empty());
}

// G-59: a successful last batch does not hide the failure of an earlier batch.
#[test]
fn deletion_fails_if_any_batch_fails() {
    let delete_group = |harness: &mut Harness| {
        harness.send(Request::DeleteGroup(DeleteGroupRequest {
            group_id: GROUP.to_owned(),
        }))
    };
    let retriable = Some(GroupError::CoordinatorNotAvailable);
    let deletions: [fn(&mut Harness) -> strandline_coordinator::RequestId; 2] =
        [delete_group, delete_many];
    for delete in deletions {
        let mut harness = with_many_offsets();
        harness.commits_immediately = false;
        let id = delete(&mut harness);
        let failing = harness.appends.remove(3).unwrap();
        harness.resolve(failing.token, Err(AppendError::RequestTimedOut));
        assert!(!harness.has_reply(id));
        harness.commit_all();
        let error = match harness.reply(id) {
            Reply::DeleteGroup(outcome) => outcome.err(),
            Reply::OffsetDelete(reply) => reply.error,
            other => panic!("{other:?}"),
        };
        assert_eq!(error, retriable);
        assert_eq!(harness.state(), GroupState::Empty);
        // The 1000 offsets of the failed batch remain in memory and in the log.
        let left = |harness: &Harness| {
            let name = long_name();
            let is_there = |p: &i32| harness.fetch(&name, *p).offset == 5;
            (0..MANY).filter(is_there).count()
        };
        assert_eq!(left(&harness), 1_000);
        harness.fail_over();
        assert_eq!(left(&harness), 1_000);
        harness.commits_immediately = true;
        assert_eq!(harness.delete_group(), Ok(()));
        assert!(harness.loader().topics_with_offsets().is_empty());
    }
}

// G-59: an in-flight commit does not survive the deletion.
#[test]
fn deletion_removes_in_flight_commits() {
    let mut harness = Harness::new();
    harness.commits_immediately = false;
    let commit_id = harness.send(Request::OffsetCommit(commit(-1, "", 5)));
    let id = harness.send(Request::DeleteGroup(DeleteGroupRequest {
        group_id: GROUP.to_owned(),
    }));
    harness.commit_all();
    assert!(harness.has_reply(commit_id));
    assert_eq!(harness.reply(id), Reply::DeleteGroup(Ok(())));
    assert!(!harness.group_exists());
    assert!(harness.loader().topics_with_offsets().is_empty());
}

// G-59: a group that has only pending member ids is deleted without a write.
#[test]
fn a_group_of_pending_ids_is_deleted() {
    let mut harness = Harness::new();
    harness.join(JoinRequest {
        require_known_member_id: true,
        ..join("")
    });
    assert_eq!(harness.delete_group(), Ok(()));
    assert!(!harness.group_exists() && harness.log.is_empty());
    harness.run_for(3_600_000);
}

// G-80: the state names, and the fields that each state shows.
#[test]
fn descriptions_show_assignments_in_stable_only() {
    let mut harness = Harness::new();
    assert_eq!(
        harness.shard.describe_group(GROUP),
        Err(GroupError::GroupIdNotFound)
    );
    let (ids, _) = harness.stable_group_of(vec![join_with("", &[("range", "sub")])]);
    let described = harness.describe();
    assert_eq!(described.state.as_str(), "Stable");
    assert_eq!(
        (&*described.protocol_type, &*described.protocol_data),
        ("consumer", "range")
    );
    let member = &described.members[0];
    assert_eq!(
        (&*member.member_id, &*member.client_id),
        (&*ids[0], "client")
    );
    assert_eq!(member.client_host, "/127.0.0.1");
    assert_eq!(&member.metadata[..], b"sub");
    assert_eq!(member.assignment, ids[0].as_bytes());

    harness.send(Request::Join(join_with(&ids[0], &[("range", "sub2")])));
    let described = harness.describe();
    assert_eq!(described.state.as_str(), "CompletingRebalance");
    assert_eq!(described.protocol_data, "");
    assert!(described.members[0].metadata.is_empty());
    assert!(described.members[0].assignment.is_empty());

    harness.park(join(""));
    assert_eq!(harness.describe().state.as_str(), "PreparingRebalance");
    assert_eq!(GroupState::Empty.as_str(), "Empty");
    assert_eq!(GroupState::Dead.as_str(), "Dead");
}

// G-81: ListGroups filters groups by state and by type.
#[test]
fn lists_are_filtered() {
    let mut harness = Harness::new();
    harness.stable_group(1);
    harness.commit(OffsetCommitRequest {
        group_id: "simple".to_owned(),
        ..commit(-1, "", 1)
    });
    let list = |states: &[&str], types: &[&str]| {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let filter = ListGroupsFilter {
            states: owned(states),
            types: owned(types),
        };
        let groups = harness.shard.list_groups(&filter).unwrap();
        groups
            .into_iter()
            .map(|group| group.group_id)
            .collect::<Vec<_>>()
    };
    assert_eq!(list(&[], &[]), ["g", "simple"]);
    assert_eq!(list(&["stable"], &[]), ["g"]);
    assert_eq!(list(&[" STABLE ", "empty"], &["Classic"]), ["g", "simple"]);
    assert_eq!(list(&["Assigning"], &[]), [""; 0]);
    assert_eq!(list(&["nonsense"], &[]), [""; 0]);
    assert_eq!(list(&[], &["consumer", "share"]), [""; 0]);
    let all = harness
        .shard
        .list_groups(&ListGroupsFilter::default())
        .unwrap();
    assert_eq!(
        (&*all[0].protocol_type, all[0].state),
        ("consumer", GroupState::Stable)
    );
    assert_eq!((&*all[1].protocol_type, all[1].group_type), ("", "classic"));
    let counts = harness.shard.state_counts();
    assert_eq!(
        counts.into_iter().collect::<Vec<_>>(),
        [(GroupState::Empty, 1), (GroupState::Stable, 1)]
    );
}
