//! Tests of static membership (G-20…G-23, X-20).

use strandline_coordinator::AppendError;
use strandline_group_coordinator::{GroupError, GroupState, JoinRequest, Request, SyncRequest};

use crate::harness::{
    DELAY_MS, Harness, SESSION_MS, commit, fetch_from, join, join_static, join_with, sync,
};

/// Creates a stable group of the static members "a" (leader) and "b". Returns their ids and the
/// generation.
fn two_static_members(harness: &mut Harness) -> ([String; 2], i32) {
    let (ids, generation) =
        harness.stable_group_of(vec![join_static("", "a"), join_static("", "b")]);
    assert!(ids[0].starts_with("a-") && ids[1].starts_with("b-"));
    ([ids[0].clone(), ids[1].clone()], generation)
}

fn v9(request: JoinRequest) -> JoinRequest {
    JoinRequest {
        supports_skip_assignment: true,
        ..request
    }
}

// G-20: a follower's restart stores its new id without a rebalance.
#[test]
fn a_follower_restarts_without_a_rebalance() {
    let mut harness = Harness::new();
    let (ids, generation) = two_static_members(&mut harness);
    harness.commits_immediately = false;
    let parked = harness.park(join_static("", "b"));
    harness.commit_all();
    let reply = harness.join_reply(parked);
    assert_eq!((reply.error, reply.generation_id), (None, generation));
    assert_ne!(reply.member_id, ids[1]);
    assert_eq!(reply.leader, ids[0]);
    assert!(reply.members.is_empty() && !reply.skip_assignment);
    assert_eq!(harness.state(), GroupState::Stable);
    // The restarted member gets its previous assignment.
    let id = harness.send_sync(generation, &reply.member_id, &[]);
    assert_eq!(harness.sync_reply(id).assignment, ids[1].as_bytes());
    // The new id survives a failover, the old one does not.
    harness.fail_over();
    assert_eq!(
        harness.heartbeat_as(generation, &reply.member_id, Some("b")),
        Ok(())
    );
    assert_eq!(
        harness.heartbeat_as(generation, &ids[1], Some("b")),
        Err(GroupError::FencedInstanceId)
    );
}

// G-20: from v9, the leader keeps its role and receives `skip_assignment`.
#[test]
fn a_leader_restarts_and_skips_the_assignment() {
    let mut harness = Harness::new();
    let (ids, generation) = two_static_members(&mut harness);
    let reply = harness.join(v9(join_static("", "a")));
    assert_eq!((reply.error, reply.generation_id), (None, generation));
    assert!(reply.skip_assignment);
    assert_eq!(reply.leader, reply.member_id);
    assert_eq!(reply.members.len(), 2);
    assert!(
        reply
            .members
            .iter()
            .any(|member| member.member_id == reply.member_id
                && member.group_instance_id.as_deref() == Some("a"))
    );
    assert!(
        reply
            .members
            .iter()
            .all(|member| member.member_id != ids[0])
    );
    // A follower never receives `skip_assignment`.
    let follower = harness.join(v9(join_static("", "b")));
    assert!(!follower.skip_assignment && follower.members.is_empty());
    assert_eq!(harness.state(), GroupState::Stable);
}

// G-20: before v9, a restarted leader's response names its old member id as leader. The client then
// acts as a follower and computes no assignment.
#[test]
fn leader_restart_before_v9_returns_the_old_leader_id() {
    let mut harness = Harness::new();
    let (ids, generation) = two_static_members(&mut harness);
    let reply = harness.join(join_static("", "a"));
    assert_eq!((reply.error, reply.generation_id), (None, generation));
    assert_eq!(reply.leader, ids[0]);
    assert_ne!(reply.member_id, ids[0]);
    assert!(reply.members.is_empty() && !reply.skip_assignment);
    // The member is still the leader, so its next join starts a rebalance.
    harness.park(join_static(&reply.member_id, "a"));
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
}

// G-20: a restart that changes the selected protocol starts a rebalance.
#[test]
fn restart_with_another_protocol_rebalances() {
    let mut harness = Harness::new();
    let both = [("x", ""), ("y", "")];
    let as_instance = |request: JoinRequest, instance: &str| JoinRequest {
        group_instance_id: Some(instance.to_owned()),
        ..request
    };
    let joins = vec![
        as_instance(join_with("", &both), "a"),
        as_instance(join_with("", &both), "b"),
    ];
    harness.stable_group_of(joins);
    harness.park(as_instance(join_with("", &[("y", "")]), "b"));
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
}

// G-20: after a restart, waiting requests with the old member id fail with FENCED_INSTANCE_ID.
#[test]
fn parked_requests_of_the_old_id_are_fenced() {
    let mut harness = Harness::new();
    let (ids, _) = two_static_members(&mut harness);
    let old = harness.park(join_static(&ids[0], "a"));
    let new = harness.park(join_static("", "a"));
    let reply = harness.join_reply(old);
    assert_eq!(reply.error, Some(GroupError::FencedInstanceId));
    assert_eq!(reply.member_id, ids[0]);
    harness.send(Request::Join(join_static(&ids[1], "b")));
    assert_eq!(harness.join_reply(new).generation_id, 2);
}

// G-20: if the new member id cannot be stored, the member gets back its old id and attributes.
#[test]
fn failed_write_restores_the_old_id() {
    for (instance, index) in [("a", 0), ("b", 1)] {
        let mut harness = Harness::new();
        let (ids, generation) = two_static_members(&mut harness);
        let before = harness.describe();
        harness.commits_immediately = false;
        let request = JoinRequest {
            client_id: "other".to_owned(),
            ..join_static("", instance)
        };
        let parked = harness.park(v9(request));
        harness.fail_all(AppendError::NotEnoughReplicas);
        let reply = harness.join_reply(parked);
        assert_eq!(reply.error, Some(GroupError::CoordinatorNotAvailable));
        assert_eq!(reply.member_id, "");
        assert_eq!(
            (reply.generation_id, &*reply.leader),
            (generation, &*ids[0])
        );
        assert_eq!(reply.protocol_name.as_deref(), Some("range"));
        assert!(reply.members.is_empty() && !reply.skip_assignment);
        assert_eq!(harness.describe(), before);
        assert_eq!(
            harness.heartbeat_as(generation, &ids[index], Some(instance)),
            Ok(())
        );
    }
}

// G-20: if an instance restarts twice in a row, its first JoinGroup is fenced and the second
// succeeds.
#[test]
fn the_last_restart_wins() {
    let mut harness = Harness::new();
    let (_, generation) = two_static_members(&mut harness);
    harness.commits_immediately = false;
    let first = harness.park(join_static("", "b"));
    let second = harness.park(join_static("", "b"));
    let fenced = harness.join_reply(first);
    assert_eq!(fenced.error, Some(GroupError::FencedInstanceId));
    harness.commit_all();
    let reply = harness.join_reply(second);
    assert_eq!((reply.error, reply.generation_id), (None, generation));
    assert_ne!(reply.member_id, fenced.member_id);
    assert_eq!(
        harness.heartbeat_as(generation, &reply.member_id, Some("b")),
        Ok(())
    );
}

// G-20: if a join phase ends before the new member id is stored, the restarted member gets the
// JoinGroup response of the new generation.
#[test]
fn rebalance_completes_a_pending_static_rejoin() {
    for fails in [false, true] {
        let mut harness = Harness::new();
        let (ids, generation) = two_static_members(&mut harness);
        harness.commits_immediately = false;
        let restart = harness.park(join_static("", "b"));
        let leader = harness.send(Request::Join(join_static(&ids[0], "a")));
        let replies = [restart, leader].map(|id| harness.join_reply(id));
        assert!(
            replies
                .iter()
                .all(|reply| reply.generation_id == generation + 1)
        );
        if fails {
            harness.fail_all(AppendError::StorageError);
        } else {
            harness.commit_all();
        }
        let new_id = &replies[0].member_id;
        let id = harness.send_sync(generation + 1, new_id, &[]);
        harness.send_sync(generation + 1, &ids[0], &[(new_id, "x")]);
        harness.commit_all();
        assert_eq!(&harness.sync_reply(id).assignment[..], b"x");
    }
}

// G-20: if a rebalance has started, the restarted member waits for the join phase to end, whether
// or not its new id was stored.
#[test]
fn static_rejoin_waits_for_the_rebalance_in_progress() {
    for fails in [false, true] {
        let mut harness = Harness::new();
        let joins = vec![join_static("", "a"), join_static("", "b"), join("")];
        let (ids, generation) = harness.stable_group_of(joins);
        harness.commits_immediately = false;
        let restart = harness.park(join_static("", "b"));
        harness.park(join_static(&ids[0], "a"));
        if fails {
            harness.fail_all(AppendError::StorageError);
        } else {
            harness.commit_all();
        }
        assert!(!harness.has_reply(restart));
        harness.send(Request::Join(join(&ids[2])));
        assert_eq!(harness.join_reply(restart).generation_id, generation + 1);
    }
}

// G-21: a restart in CompletingRebalance starts a new rebalance.
#[test]
fn restart_while_completing_starts_a_rebalance() {
    let mut harness = Harness::new();
    let parked = [
        harness.park(join_static("", "a")),
        harness.park(join_static("", "b")),
    ];
    harness.run_for(2 * DELAY_MS);
    let [leader, follower] = parked.map(|id| harness.join_reply(id).member_id);
    let old_sync = harness.send_sync(1, &follower, &[]);
    harness.park(join_static("", "b"));
    assert_eq!(
        harness.sync_reply(old_sync).error,
        Some(GroupError::FencedInstanceId)
    );
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    assert_eq!(
        harness.heartbeat(1, &leader),
        Err(GroupError::RebalanceInProgress)
    );
}

// G-21: the new request replaces all attributes of the member.
#[test]
fn a_restart_replaces_all_attributes() {
    let mut harness = Harness::new();
    let (_, _) = two_static_members(&mut harness);
    let request = JoinRequest {
        client_id: "new-client".to_owned(),
        client_host: "/10.0.0.9".to_owned(),
        session_timeout_ms: 300_000,
        ..join_with("", &[("range", "new")])
    };
    let id = harness.send(Request::Join(JoinRequest {
        group_instance_id: Some("b".to_owned()),
        ..request
    }));
    let reply = harness.join_reply(id);
    let members = harness.describe().members;
    let member = members
        .iter()
        .find(|member| member.member_id == reply.member_id)
        .unwrap();
    assert_eq!(
        (&*member.client_id, &*member.client_host),
        ("new-client", "/10.0.0.9")
    );
    assert_eq!(&member.metadata[..], b"new");
    // The longer session timeout applies to "b", so only "a" expires.
    harness.run_for(SESSION_MS);
    assert_eq!(
        harness.heartbeat(1, &reply.member_id),
        Err(GroupError::RebalanceInProgress)
    );
}

// G-22: every request type is rejected if its member id and instance id do not match.
#[test]
fn a_wrong_id_for_an_instance_is_fenced() {
    let mut harness = Harness::new();
    let (ids, generation) = two_static_members(&mut harness);
    // Instance "a" with the member id of "b", and an unknown instance.
    let cases = [
        ("a", GroupError::FencedInstanceId),
        ("z", GroupError::UnknownMemberId),
    ];
    for (instance, error) in cases {
        let instance_id = Some(instance.to_owned());
        assert_eq!(
            harness.join(join_static(&ids[1], instance)).error,
            Some(error)
        );
        let request = SyncRequest {
            group_instance_id: instance_id.clone(),
            ..sync(generation, &ids[1], &[])
        };
        let id = harness.send(Request::Sync(request));
        assert_eq!(harness.sync_reply(id).error, Some(error));
        assert_eq!(
            harness.heartbeat_as(generation, &ids[1], Some(instance)),
            Err(error)
        );
        let mut request = commit(generation, &ids[1], 1);
        request.group_instance_id = instance_id;
        assert_eq!(harness.commit(request), Some(error));
        let left = harness.leave(&[(&ids[1], Some(instance))]);
        assert_eq!((left.error, left.members[0].error), (None, Some(error)));
    }
    assert_eq!(harness.state(), GroupState::Stable);
    assert_eq!(fetch_from(&harness.shard, "t", 0).offset, -1);
}

// G-23: an administrator removes a static member by its group instance id.
#[test]
fn an_administrator_removes_an_instance() {
    let mut harness = Harness::new();
    let (ids, generation) = two_static_members(&mut harness);
    let left = harness.leave(&[("", Some("b")), ("", Some("z"))]);
    assert_eq!(left.members[0].error, None);
    assert_eq!(left.members[1].error, Some(GroupError::UnknownMemberId));
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    assert_eq!(
        harness.heartbeat_as(generation, &ids[1], Some("b")),
        Err(GroupError::UnknownMemberId)
    );
    assert_eq!(harness.join(join_static(&ids[0], "a")).members.len(), 1);
}

// G-23: a static member that closes without leaving is kept until its session ends.
#[test]
fn a_closed_static_member_is_kept_for_its_session() {
    let mut harness = Harness::new();
    let (ids, generation) = two_static_members(&mut harness);
    harness.run_for(SESSION_MS - 1);
    assert_eq!(harness.heartbeat_as(generation, &ids[0], Some("a")), Ok(()));
    let back = harness.join(join_static("", "b"));
    assert_eq!((back.error, back.generation_id), (None, generation));
    harness.run_for(SESSION_MS - 1);
    assert_eq!(harness.heartbeat_as(generation, &ids[0], Some("a")), Ok(()));
    harness.run_for(1);
    assert_eq!(
        harness.heartbeat_as(generation, &back.member_id, Some("b")),
        Err(GroupError::UnknownMemberId)
    );
}

// G-21: an Empty group keeps no instance ids, so the instance joins as a new member.
#[test]
fn instance_joins_an_empty_group_as_a_new_member() {
    let mut harness = Harness::new();
    let (ids, _) = two_static_members(&mut harness);
    harness.leave(&[(&ids[0], Some("a")), (&ids[1], Some("b"))]);
    assert_eq!(harness.state(), GroupState::Empty);
    harness.park(join_static("", "a"));
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    harness.park(join(""));
}
