//! Tests of SyncGroup and Heartbeat (G-30…G-33, G-40, G-43).

use strandline_coordinator::AppendError;
use strandline_group_coordinator::{GroupError, GroupState, Request, SyncRequest};

use crate::harness::{DELAY_MS, GROUP, Harness, SESSION_MS, commit, join, sync};

/// Creates a group of two members in CompletingRebalance. Returns their ids, leader first.
fn completing(harness: &mut Harness) -> [String; 2] {
    let parked = [harness.park(join("")), harness.park(join(""))];
    harness.run_for(2 * DELAY_MS);
    parked.map(|id| harness.join_reply(id).member_id)
}

fn sync_error(harness: &mut Harness, request: SyncRequest) -> Option<GroupError> {
    let id = harness.send(Request::Sync(request));
    harness.sync_reply(id).error
}

// G-30.
#[test]
fn invalid_syncs_are_rejected() {
    let mut harness = Harness::new();
    let unknown = sync(1, "unknown", &[]);
    assert_eq!(
        sync_error(&mut harness, unknown.clone()),
        Some(GroupError::UnknownMemberId)
    );
    let [leader, _] = completing(&mut harness);
    assert_eq!(
        sync_error(&mut harness, unknown),
        Some(GroupError::UnknownMemberId)
    );
    for generation in [0, 2, -1] {
        let request = sync(generation, &leader, &[]);
        assert_eq!(
            sync_error(&mut harness, request),
            Some(GroupError::IllegalGeneration)
        );
    }
    let wrong_type = SyncRequest {
        protocol_type: Some("connect".to_owned()),
        ..sync(1, &leader, &[])
    };
    assert_eq!(
        sync_error(&mut harness, wrong_type),
        Some(GroupError::InconsistentGroupProtocol)
    );
    let wrong_name = SyncRequest {
        protocol_name: Some("sticky".to_owned()),
        ..sync(1, &leader, &[])
    };
    assert_eq!(
        sync_error(&mut harness, wrong_name),
        Some(GroupError::InconsistentGroupProtocol)
    );
    assert_eq!(harness.state(), GroupState::CompletingRebalance);
}

// G-30: in PreparingRebalance the member must rejoin.
#[test]
fn sync_while_preparing_returns_rebalance_in_progress() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(2);
    harness.park(join(&ids[0]));
    let request = sync(generation, &ids[1], &[]);
    assert_eq!(
        sync_error(&mut harness, request),
        Some(GroupError::RebalanceInProgress)
    );
}

// G-31: no response is sent before the assignment has committed.
#[test]
fn syncs_wait_for_the_append() {
    let mut harness = Harness::new();
    let [leader, follower] = completing(&mut harness);
    harness.commits_immediately = false;
    let early = harness.send_sync(1, &follower, &[]);
    assert!(
        harness.appends.is_empty(),
        "a follower's sync writes nothing"
    );
    let leader_sync = harness.send_sync(1, &leader, &[(&leader, "one"), (&follower, "two")]);
    assert_eq!(harness.appends.len(), 1);
    assert!(!harness.has_reply(early) && !harness.has_reply(leader_sync));
    assert_eq!(harness.state(), GroupState::CompletingRebalance);

    harness.commit_all();
    let reply = harness.sync_reply(early);
    assert_eq!((reply.error, &reply.assignment[..]), (None, &b"two"[..]));
    assert_eq!(reply.protocol_type.as_deref(), Some("consumer"));
    assert_eq!(reply.protocol_name.as_deref(), Some("range"));
    assert_eq!(&harness.sync_reply(leader_sync).assignment[..], b"one");
    assert_eq!(harness.state(), GroupState::Stable);
}

// G-31, X-21: a member that the leader omits gets an empty assignment.
#[test]
fn omitted_member_gets_an_empty_assignment() {
    let mut harness = Harness::new();
    let [leader, follower] = completing(&mut harness);
    harness.send_sync(1, &leader, &[(&leader, "all"), ("stranger", "nothing")]);
    let id = harness.send_sync(1, &follower, &[]);
    let reply = harness.sync_reply(id);
    assert_eq!(reply.error, None);
    assert!(reply.assignment.is_empty());
}

// G-31: a retry of the leader's sync does not write again, and the first request gets an error.
#[test]
fn a_leaders_retry_waits_for_the_same_append() {
    let mut harness = Harness::new();
    let [leader, _] = completing(&mut harness);
    harness.commits_immediately = false;
    let first = harness.send_sync(1, &leader, &[(&leader, "one")]);
    let second = harness.send_sync(1, &leader, &[(&leader, "one")]);
    assert_eq!(harness.appends.len(), 1);
    assert_eq!(
        harness.sync_reply(first).error,
        Some(GroupError::RebalanceInProgress)
    );
    harness.commit_all();
    assert_eq!(&harness.sync_reply(second).assignment[..], b"one");
}

// G-31, G-70, X-16: after a failed append, all members get the mapped error and the group
// rebalances.
#[test]
fn failed_append_starts_a_rebalance() {
    let mappings = [
        (
            AppendError::UnknownTopicOrPartition,
            GroupError::CoordinatorNotAvailable,
        ),
        (
            AppendError::NotEnoughReplicas,
            GroupError::CoordinatorNotAvailable,
        ),
        (
            AppendError::NotEnoughReplicasAfterAppend,
            GroupError::CoordinatorNotAvailable,
        ),
        (
            AppendError::RequestTimedOut,
            GroupError::CoordinatorNotAvailable,
        ),
        (AppendError::NotLeaderOrFollower, GroupError::NotCoordinator),
        (AppendError::StorageError, GroupError::NotCoordinator),
        (AppendError::MessageTooLarge, GroupError::UnknownServerError),
        (
            AppendError::RecordListTooLarge,
            GroupError::UnknownServerError,
        ),
        (AppendError::Unknown, GroupError::UnknownServerError),
    ];
    for (cause, expected) in mappings {
        let mut harness = Harness::new();
        let [leader, follower] = completing(&mut harness);
        harness.commits_immediately = false;
        let syncs = [
            harness.send_sync(1, &follower, &[]),
            harness.send_sync(1, &leader, &[(&follower, "x")]),
        ];
        harness.fail_all(cause);
        for id in syncs {
            let reply = harness.sync_reply(id);
            assert_eq!(reply.error, Some(expected), "{cause}");
            assert!(reply.assignment.is_empty());
        }
        assert_eq!(harness.state(), GroupState::PreparingRebalance);
        harness.park(join(&follower));
        assert_eq!(harness.join(join(&leader)).generation_id, 2);
    }
}

// G-31: the result of an append is ignored if a new rebalance has started.
#[test]
fn append_result_is_ignored_after_a_new_rebalance() {
    for fails in [false, true] {
        let mut harness = Harness::new();
        let [leader, follower] = completing(&mut harness);
        harness.commits_immediately = false;
        let id = harness.send_sync(1, &leader, &[(&leader, "old")]);
        harness.leave(&[(&follower, None)]);
        assert_eq!(
            harness.sync_reply(id).error,
            Some(GroupError::RebalanceInProgress)
        );
        assert_eq!(harness.join(join(&leader)).generation_id, 2);
        if fails {
            harness.fail_all(AppendError::StorageError);
        } else {
            harness.commit_all();
        }
        assert_eq!(harness.state(), GroupState::CompletingRebalance);
        let id = harness.send_sync(2, &leader, &[(&leader, "new")]);
        harness.commit_all();
        assert_eq!(&harness.sync_reply(id).assignment[..], b"new");
    }
}

// In Stable, a sync returns the member's current assignment.
#[test]
fn a_sync_in_stable_returns_the_assignment() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(2);
    let id = harness.send_sync(generation, &ids[1], &[]);
    assert_eq!(harness.sync_reply(id).assignment, ids[1].as_bytes());
    assert_eq!(harness.log.len(), 1);
}

// G-40: errors of heartbeats.
#[test]
fn invalid_heartbeats_are_rejected() {
    let mut harness = Harness::new();
    assert_eq!(
        harness.heartbeat(1, "unknown"),
        Err(GroupError::UnknownMemberId)
    );
    let (ids, generation) = harness.stable_group(1);
    assert_eq!(
        harness.heartbeat(generation, "unknown"),
        Err(GroupError::UnknownMemberId)
    );
    assert_eq!(
        harness.heartbeat(generation + 1, &ids[0]),
        Err(GroupError::IllegalGeneration)
    );
    assert_eq!(
        harness.heartbeat_as(generation, &ids[0], Some("i")),
        Err(GroupError::UnknownMemberId)
    );
    assert_eq!(harness.heartbeat(generation, &ids[0]), Ok(()));
    harness.leave(&[(&ids[0], None)]);
    assert_eq!(
        harness.heartbeat(generation, &ids[0]),
        Err(GroupError::UnknownMemberId)
    );
}

// G-40, G-43: a heartbeat succeeds in CompletingRebalance. In PreparingRebalance, it returns
// REBALANCE_IN_PROGRESS (27).
#[test]
fn heartbeat_reports_a_rebalance_only_while_preparing() {
    let mut harness = Harness::new();
    let [leader, follower] = completing(&mut harness);
    assert_eq!(harness.heartbeat(1, &leader), Ok(()));
    harness.park(crate::harness::join_with(
        &follower,
        &[("range", "changed")],
    ));
    for _ in 0..5 {
        harness.run_for(SESSION_MS - 1);
        assert_eq!(
            harness.heartbeat(1, &leader),
            Err(GroupError::RebalanceInProgress)
        );
    }
}

// G-40: heartbeat, join, sync and commit each keep the session alive.
#[test]
fn every_request_of_a_member_keeps_it_alive() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(2);
    let leader = &ids[0];
    let follower = &ids[1];
    for round in 0..12 {
        harness.run_for(SESSION_MS - 1);
        assert_eq!(
            harness.heartbeat(generation, leader),
            Ok(()),
            "round {round}"
        );
        match round % 4 {
            0 => assert_eq!(harness.heartbeat(generation, follower), Ok(())),
            1 => assert_eq!(harness.join(join(follower)).error, None),
            2 => {
                let id = harness.send_sync(generation, follower, &[]);
                assert_eq!(harness.sync_reply(id).error, None);
            }
            _ => assert_eq!(harness.commit(commit(generation, follower, 1)), None),
        }
    }
    assert_eq!(harness.state(), GroupState::Stable);
    // A rejected request does not renew the session.
    harness.run_for(SESSION_MS - 1);
    assert_eq!(harness.heartbeat(generation, leader), Ok(()));
    assert_eq!(
        harness.heartbeat(generation + 1, follower),
        Err(GroupError::IllegalGeneration)
    );
    harness.run_for(1);
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
}

// G-30: a member id is valid only in its own group.
#[test]
fn member_id_is_unknown_in_another_group() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(1);
    let mut other = sync(generation, &ids[0], &[]);
    other.group_id = format!("{GROUP}2");
    assert_eq!(
        sync_error(&mut harness, other),
        Some(GroupError::UnknownMemberId)
    );
}

// G-40: the session restarts when the assignment is delivered, not only when it is requested.
#[test]
fn session_restarts_when_the_assignment_is_delivered() {
    let mut harness = Harness::new();
    let [leader, follower] = completing(&mut harness);
    harness.commits_immediately = false;
    let waiting = harness.send_sync(1, &follower, &[]);
    harness.send_sync(1, &leader, &[]);
    harness.run_for(SESSION_MS - 1);
    harness.commit_all();
    assert_eq!(harness.sync_reply(waiting).error, None);
    harness.run_for(SESSION_MS - 1);
    assert_eq!(harness.state(), GroupState::Stable);
    assert_eq!(harness.heartbeat(1, &leader), Ok(()));
    harness.run_for(1);
    assert_eq!(
        harness.heartbeat(1, &follower),
        Err(GroupError::UnknownMemberId)
    );
}
