//! Tests of LeaveGroup (G-42).

use strandline_group_coordinator::{GroupError, GroupState, Request};

use crate::harness::{DELAY_MS, Harness, join, join_with};

// G-42: errors are reported per member, without a top-level error.
#[test]
fn each_member_has_its_own_outcome() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(3);
    let left = harness.leave(&[
        (&ids[1], None),
        ("unknown", None),
        (&ids[2], None),
        ("", None),
    ]);
    assert_eq!(left.error, None);
    let errors: Vec<_> = left.members.iter().map(|member| member.error).collect();
    let unknown = Some(GroupError::UnknownMemberId);
    assert_eq!(errors, [None, unknown, None, unknown]);
    assert_eq!(left.members[1].member_id, "unknown");
    // The two members that left cause only one rebalance.
    assert_eq!(harness.join(join(&ids[0])).generation_id, 2);
}

// G-42: if the group does not exist, every member is unknown.
#[test]
fn leaving_an_unknown_group_returns_unknown_member_id() {
    let mut harness = Harness::new();
    let left = harness.leave(&[("a", None), ("b", Some("i"))]);
    assert_eq!(left.error, None);
    assert!(
        left.members
            .iter()
            .all(|m| m.error == Some(GroupError::UnknownMemberId))
    );
    assert!(!harness.group_exists());
}

// G-42: the group becomes Empty when its last member leaves.
#[test]
fn group_becomes_empty_when_the_last_member_leaves() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(1);
    harness.leave(&[(&ids[0], None)]);
    assert_eq!(harness.state(), GroupState::Empty);
}

// G-42: a member may leave while it waits for its JoinGroup response.
#[test]
fn leaving_fails_the_parked_join() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(2);
    let leader = harness.park(join(&ids[0]));
    harness.leave(&[(&ids[0], None)]);
    let reply = harness.join_reply(leader);
    assert_eq!(reply.error, Some(GroupError::UnknownMemberId));
    assert_eq!(harness.join(join(&ids[1])).leader, ids[1]);
}

// G-42: a member may leave while it waits for its SyncGroup response.
#[test]
fn leaving_fails_the_parked_sync() {
    let mut harness = Harness::new();
    let parked = [harness.park(join("")), harness.park(join(""))];
    harness.run_for(2 * DELAY_MS);
    let [leader, follower] = parked.map(|id| harness.join_reply(id).member_id);
    let id = harness.send_sync(1, &follower, &[]);
    harness.leave(&[(&follower, None)]);
    assert_eq!(
        harness.sync_reply(id).error,
        Some(GroupError::UnknownMemberId)
    );
    assert_eq!(
        harness.heartbeat(1, &leader),
        Err(GroupError::RebalanceInProgress)
    );
}

// G-42: the join phase does not wait for a member that has left.
#[test]
fn join_phase_does_not_wait_for_a_member_that_left() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(3);
    let parked = [
        harness.park(join_with(&ids[1], &[("range", "changed")])),
        harness.park(join(&ids[0])),
    ];
    harness.leave(&[(&ids[2], None)]);
    for id in parked {
        assert_eq!(harness.join_reply(id).generation_id, 2);
    }
    assert_eq!(harness.state(), GroupState::CompletingRebalance);
}

// G-42: an empty group id is invalid.
#[test]
fn the_group_id_must_not_be_empty() {
    let mut harness = Harness::new();
    let id = harness.send(Request::Leave(strandline_group_coordinator::LeaveRequest {
        group_id: String::new(),
        members: Vec::new(),
    }));
    let strandline_group_coordinator::Reply::Leave(reply) = harness.reply(id) else {
        panic!("not a leave")
    };
    assert_eq!(reply.error, Some(GroupError::InvalidGroupId));
}
