//! Tests of rebalance phases and timeouts (G-2, G-4…G-6, G-32, G-41, X-19).

use strandline_group_coordinator::{
    CommittedOffset, GroupConfig, GroupError, GroupState, JoinRequest, Request,
};

use crate::harness::{
    DELAY_MS, Harness, REBALANCE_MS, SESSION_MS, commit, config, join, join_static, join_with,
};

// G-5: the first rebalance waits for `group.initial.rebalance.delay.ms`.
#[test]
fn the_first_rebalance_waits_for_the_delay() {
    let mut harness = Harness::new();
    let parked = harness.park(join(""));
    harness.run_for(DELAY_MS - 1);
    assert!(!harness.has_reply(parked));
    harness.run_for(1);
    assert_eq!(harness.join_reply(parked).generation_id, 1);
}

// G-4, G-5, G-41, X-19: changing the system clock does not move any deadline.
#[test]
fn clock_jumps_do_not_move_deadlines() {
    let mut harness = Harness::new();
    let parked = [harness.park(join("")), harness.park(join(""))];
    harness.now.wall_ms -= 3_600_000;
    harness.run_for(2 * DELAY_MS - 1);
    assert!(!harness.has_reply(parked[0]));
    harness.run_for(1);
    let replies = parked.map(|id| harness.join_reply(id)).to_vec();
    let (ids, generation) = harness.sync_all(replies);
    harness.now.wall_ms += 24 * 3_600_000;
    harness.run_for(SESSION_MS - 1);
    assert_eq!(harness.heartbeat(generation, &ids[0]), Ok(()));
    assert_eq!(harness.describe().members.len(), 2);
    harness.run_for(1);
    assert_eq!(
        harness.describe().members.len(),
        1,
        "the silent member has expired"
    );
    // Stored timestamps use the changed clock.
    assert_eq!(harness.commit(commit(generation, &ids[0], 5)), None);
    let stored = harness.log.last().unwrap().value.as_ref().unwrap();
    let stored = CommittedOffset::decode(stored).unwrap();
    assert_eq!(stored.commit_timestamp_ms, harness.now.wall_ms);
}

// G-5: members that join during the delay extend it, at most once per delay period.
#[test]
fn new_members_extend_the_initial_delay() {
    let mut harness = Harness::new();
    let first = harness.park(join(""));
    harness.run_for(DELAY_MS - 1);
    let second = harness.park(join(""));
    harness.run_for(DELAY_MS);
    assert!(!harness.has_reply(first));
    harness.run_for(1);
    assert_eq!(harness.join_reply(first).members.len(), 2);
    assert!(harness.has_reply(second));
}

// G-5: the delay is never extended beyond the longest rebalance timeout.
#[test]
fn rebalance_timeout_limits_the_initial_delay() {
    let mut harness = Harness::new();
    let short_timeout = JoinRequest {
        rebalance_timeout_ms: 10_000,
        ..join("")
    };
    let first = harness.park(short_timeout.clone());
    for _ in 0..3 {
        harness.run_for(DELAY_MS - 100);
        assert!(!harness.has_reply(first));
        harness.send(Request::Join(short_timeout.clone()));
    }
    harness.run_for(10_000 - 3 * (DELAY_MS - 100) - 1);
    assert!(!harness.has_reply(first));
    harness.run_for(1);
    assert_eq!(harness.join_reply(first).members.len(), 4);
}

// G-5: the group must leave PreparingRebalance even if all members left during the initial delay.
#[test]
fn group_becomes_empty_if_all_members_leave_during_the_initial_delay() {
    let mut harness = Harness::new();
    let join_v4 = JoinRequest {
        require_known_member_id: true,
        ..join("")
    };
    let id = harness.join(join_v4.clone()).member_id;
    let parked = harness.park(JoinRequest {
        member_id: id.clone(),
        ..join_v4
    });
    harness.leave(&[(&id, None)]);
    assert_eq!(
        harness.join_reply(parked).error,
        Some(GroupError::UnknownMemberId)
    );
    harness.run_for(DELAY_MS);
    assert_eq!(harness.state(), GroupState::Empty);
}

// G-5
#[test]
fn zero_delay_completes_the_first_join_immediately() {
    let mut harness = Harness::with(GroupConfig {
        initial_rebalance_delay_ms: 0,
        ..config()
    });
    let reply = harness.join(join(""));
    assert_eq!((reply.error, reply.generation_id), (None, 1));
}

// G-5: later join phases end when all members have rejoined.
#[test]
fn join_phase_ends_when_all_members_have_rejoined() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(3);
    let parked = [harness.park(join(&ids[0])), harness.park(join(&ids[1]))];
    let last = harness.send(Request::Join(join(&ids[2])));
    for id in parked.into_iter().chain([last]) {
        assert_eq!(harness.join_reply(id).generation_id, 2);
    }
}

// G-5: the join phase waits for a pending id until that id expires.
#[test]
fn a_join_phase_waits_for_pending_ids() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(1);
    let join_v4 = JoinRequest {
        require_known_member_id: true,
        ..join("")
    };
    let pending = harness.join(join_v4.clone()).member_id;
    let parked = harness.park(join(&ids[0]));
    harness.run_for(SESSION_MS - 1);
    assert!(!harness.has_reply(parked));
    harness.run_for(1);
    assert_eq!(harness.join_reply(parked).generation_id, 2);
    let late = harness.join(JoinRequest {
        member_id: pending,
        ..join_v4
    });
    assert_eq!(late.error, Some(GroupError::UnknownMemberId));
}

// G-5, G-42: the join phase stops waiting for a pending member id that LeaveGroup removes.
#[test]
fn a_pending_id_may_leave() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(1);
    let join_v4 = JoinRequest {
        require_known_member_id: true,
        ..join("")
    };
    let pending = harness.join(join_v4).member_id;
    let parked = harness.park(join(&ids[0]));
    assert_eq!(harness.leave(&[(&pending, None)]).members[0].error, None);
    assert_eq!(harness.join_reply(parked).generation_id, 2);
}

// G-6: dynamic members that did not rejoin are evicted after the longest rebalance timeout.
#[test]
fn dynamic_members_that_do_not_rejoin_are_evicted() {
    let mut harness = Harness::new();
    let long_session = JoinRequest {
        session_timeout_ms: 600_000,
        ..join("")
    };
    let (ids, _) = harness.stable_group_of(vec![long_session.clone(), long_session.clone()]);
    let parked = harness.park(JoinRequest {
        member_id: ids[0].clone(),
        ..long_session
    });
    harness.run_for(REBALANCE_MS - 1);
    assert!(!harness.has_reply(parked));
    harness.run_for(1);
    let reply = harness.join_reply(parked);
    assert_eq!(reply.members.len(), 1);
    assert_eq!(reply.generation_id, 2);
    assert_eq!(
        harness.heartbeat(2, &ids[1]),
        Err(GroupError::UnknownMemberId)
    );
}

// G-6: static members stay until their session expires, even if they do not rejoin.
#[test]
fn silent_static_members_stay() {
    let mut harness = Harness::new();
    let long_session = |request: JoinRequest| JoinRequest {
        session_timeout_ms: 600_000,
        ..request
    };
    let (ids, _) = harness.stable_group_of(vec![
        long_session(join("")),
        long_session(join_static("", "i")),
    ]);
    let parked = harness.park(long_session(join(&ids[0])));
    harness.run_for(REBALANCE_MS);
    assert_eq!(harness.join_reply(parked).members.len(), 2);
}

// G-6, G-40
#[test]
fn a_rebalance_does_not_renew_the_session_of_a_silent_static_member() {
    let mut harness = Harness::new();
    let impatient = |request: JoinRequest| JoinRequest {
        rebalance_timeout_ms: 6_000,
        ..request
    };
    let joins = vec![impatient(join("")), impatient(join_static("", "i"))];
    let (ids, _) = harness.stable_group_of(joins);
    harness.park(impatient(join(&ids[0])));
    harness.run_for(SESSION_MS - 1);
    assert_eq!(harness.describe().members.len(), 2);
    harness.run_for(1);
    assert_eq!(harness.describe().members.len(), 1);
}

// G-6: if only static members remain and none rejoins, the join phase lasts until their sessions
// expire.
#[test]
fn no_generation_starts_with_only_silent_static_members() {
    let mut harness = Harness::new();
    let long_session = |request: JoinRequest| JoinRequest {
        session_timeout_ms: 600_000,
        ..request
    };
    let (ids, generation) = harness.stable_group_of(vec![
        long_session(join("")),
        long_session(join_static("", "i")),
    ]);
    harness.leave(&[(&ids[0], None)]);
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    harness.run_for(2 * REBALANCE_MS);
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    assert_eq!(
        harness.heartbeat(generation, &ids[1]),
        Err(GroupError::RebalanceInProgress)
    );
    harness.run_for(600_000);
    assert_eq!(harness.state(), GroupState::Empty);
}

// G-6: a generation without members has its own number and is stored.
#[test]
fn an_empty_generation_is_stored() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(2);
    harness.leave(&[(&ids[0], None), (&ids[1], None)]);
    assert_eq!(harness.state(), GroupState::Empty);
    harness.fail_over();
    assert_eq!(harness.state(), GroupState::Empty);
    let (_, next) = harness.stable_group(1);
    assert_eq!(next, generation + 2);
}

// G-2: version 0 sends no rebalance timeout.
#[test]
fn rebalance_timeout_defaults_to_session_timeout() {
    let mut harness = Harness::new();
    let old = JoinRequest {
        rebalance_timeout_ms: -1,
        ..join("")
    };
    let (ids, generation) = harness.stable_group_of(vec![old.clone(), old]);
    let parked = harness.park(JoinRequest {
        rebalance_timeout_ms: -1,
        ..join(&ids[0])
    });
    harness.run_for(SESSION_MS - 1);
    // A heartbeat keeps the other member alive, so only the rebalance timeout can end the phase.
    let result = harness.heartbeat(generation, &ids[1]);
    assert_eq!(result, Err(GroupError::RebalanceInProgress));
    harness.run_for(1);
    assert!(harness.has_reply(parked));
}

// G-4: a member's first join times out after five minutes instead of the session timeout.
#[test]
fn a_first_join_may_wait_for_five_minutes() {
    let mut harness = Harness::new();
    let slow = JoinRequest {
        session_timeout_ms: 1_800_000,
        rebalance_timeout_ms: 1_800_000,
        ..join("")
    };
    let (ids, _) = harness.stable_group_of(vec![slow.clone()]);
    let newcomer = harness.park(join(""));
    harness.run_for(299_999);
    assert!(!harness.has_reply(newcomer));
    harness.run_for(1);
    assert_eq!(
        harness.join_reply(newcomer).error,
        Some(GroupError::UnknownMemberId)
    );
    let old = harness.join(JoinRequest {
        member_id: ids[0].clone(),
        ..slow
    });
    assert_eq!(old.members.len(), 1);
}

// G-41: a silent member is removed after its session timeout, and the others rebalance.
#[test]
fn expired_session_evicts_the_member() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(2);
    harness.run_for(SESSION_MS - 1);
    assert_eq!(harness.heartbeat(generation, &ids[0]), Ok(()));
    harness.run_for(1);
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    assert_eq!(
        harness.heartbeat(generation, &ids[0]),
        Err(GroupError::RebalanceInProgress)
    );
    assert_eq!(
        harness.heartbeat(generation, &ids[1]),
        Err(GroupError::UnknownMemberId)
    );
    // G-41: the leader's join is now enough to end the join phase.
    assert_eq!(harness.join(join(&ids[0])).generation_id, generation + 1);
}

// G-32: a member that does not sync within the rebalance timeout is evicted, and the group
// rebalances.
#[test]
fn a_leader_that_does_not_sync_is_dropped() {
    let mut harness = Harness::new();
    let parked = [harness.park(join("")), harness.park(join(""))];
    harness.run_for(2 * DELAY_MS);
    let [leader, follower] = parked.map(|id| harness.join_reply(id).member_id);
    let waiting = harness.send_sync(1, &follower, &[]);
    // The leader sends heartbeats but no assignment.
    for _ in 0..REBALANCE_MS / 5_000 - 1 {
        harness.run_for(5_000);
        assert_eq!(harness.heartbeat(1, &leader), Ok(()));
    }
    assert!(!harness.has_reply(waiting));
    harness.run_for(5_000);
    assert_eq!(
        harness.sync_reply(waiting).error,
        Some(GroupError::RebalanceInProgress)
    );
    assert_eq!(
        harness.heartbeat(1, &leader),
        Err(GroupError::UnknownMemberId)
    );
    assert_eq!(harness.join(join(&follower)).leader, follower);
}

// G-32: a follower that does not fetch its assignment is evicted, even from a Stable group.
#[test]
fn a_follower_that_does_not_sync_is_dropped() {
    let mut harness = Harness::new();
    let parked = [harness.park(join("")), harness.park(join(""))];
    harness.run_for(2 * DELAY_MS);
    let [leader, follower] = parked.map(|id| harness.join_reply(id).member_id);
    let id = harness.send_sync(1, &leader, &[]);
    assert_eq!(harness.sync_reply(id).error, None);
    assert_eq!(harness.state(), GroupState::Stable);
    for _ in 0..REBALANCE_MS / 5_000 {
        harness.run_for(5_000);
        harness.heartbeat(1, &leader).ok();
        harness.heartbeat(1, &follower).ok();
    }
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    assert_eq!(
        harness.heartbeat(1, &follower),
        Err(GroupError::UnknownMemberId)
    );
}

// if all clients disappear, every waiting request gets a response and the group becomes
// Empty.
#[test]
fn an_abandoned_group_becomes_empty() {
    for synced in 0..3 {
        let mut harness = Harness::new();
        let parked: Vec<_> = [join(""), join(""), join_static("", "i")]
            .map(|request| harness.park(request))
            .into();
        if synced > 0 {
            harness.run_for(2 * DELAY_MS);
            let ids: Vec<_> = parked
                .into_iter()
                .map(|id| harness.join_reply(id).member_id)
                .collect();
            for id in &ids[..synced] {
                harness.send_sync(1, id, &[]);
            }
            harness.send(Request::Join(join_with(&ids[2], &[("range", "changed")])));
        }
        harness.run_for(3_600_000);
        assert_eq!(harness.unanswered_count(), 0);
        assert_ne!(
            harness.shard.state_counts().get(&GroupState::Stable),
            Some(&1)
        );
        assert!(!harness.group_exists() || harness.state() == GroupState::Empty);
    }
}

// G-4: extreme timeouts such as zero do not cause a busy loop.
#[test]
fn extreme_timeouts_cause_no_busy_loop_or_hang() {
    let mut harness = Harness::new();
    let zero_timeout = |request: JoinRequest| JoinRequest {
        rebalance_timeout_ms: 0,
        ..request
    };
    let parked = [
        harness.park(zero_timeout(join_static("", "i"))),
        harness.park(zero_timeout(join(""))),
    ];
    harness.run_for(3_600_000);
    for id in parked {
        harness.join_reply(id);
    }
    assert!(!harness.group_exists() || harness.state() == GroupState::Empty);
    let long = JoinRequest {
        rebalance_timeout_ms: i32::MAX,
        ..join("")
    };
    harness.park(long);
    harness.run_for(3_600_000);
    assert_eq!(harness.unanswered_count(), 0);
}

// G-6: while waiting for a static member with a rebalance timeout of zero, the shard must not wake
// up every millisecond. The harness fails the test after too many wake-ups.
#[test]
fn waiting_for_silent_static_members_does_not_spin() {
    let mut harness = Harness::new();
    let long_session = |instance: &str| JoinRequest {
        session_timeout_ms: 60_000,
        ..join_static("", instance)
    };
    let (ids, _) = harness.stable_group_of(vec![long_session("a"), long_session("b")]);
    for (id, instance) in ids.iter().zip(["a", "b"]) {
        let short_timeout = JoinRequest {
            rebalance_timeout_ms: 0,
            ..long_session(instance)
        };
        harness.send(Request::Join(JoinRequest {
            member_id: id.clone(),
            ..short_timeout
        }));
    }
    for id in ids.iter().rev() {
        harness.send_sync(2, id, &[]);
    }
    assert_eq!(harness.state(), GroupState::Stable);
    harness.leave(&[("", Some("a"))]);
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    harness.run_for(50_000);
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    harness.run_for(10_000);
    assert_eq!(harness.state(), GroupState::Empty);
}

#[test]
fn g5_large_group_admits_many_members_in_one_rebalance() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(250);
    let mut joins = Vec::new();
    for id in &ids {
        joins.push(harness.park(join("")));
        joins.push(harness.send(Request::Join(join(id))));
    }
    let replies = joins.into_iter().map(|id| harness.join_reply(id)).collect();
    let (ids, next) = harness.sync_all(replies);
    assert_eq!((ids.len(), next), (500, generation + 1));
}
