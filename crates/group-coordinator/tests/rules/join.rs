//! Tests of JoinGroup: validation, member ids, protocols and responses (G-1…G-3, G-7…G-12).

use strandline_group_coordinator::{GroupConfig, GroupError, GroupState, JoinRequest, Request};

use crate::harness::{DELAY_MS, GROUP, Harness, SESSION_MS, config, join, join_static, join_with};

fn error_of(request: JoinRequest) -> Option<GroupError> {
    Harness::new().join(request).error
}

// G-1: an invalid JoinGroup is rejected before a group is created.
#[test]
fn malformed_joins_are_rejected() {
    let empty_id = JoinRequest {
        group_id: String::new(),
        ..join("")
    };
    assert_eq!(error_of(empty_id), Some(GroupError::InvalidGroupId));
    let long_id = JoinRequest {
        group_id: "g".repeat(32_768),
        ..join("")
    };
    assert_eq!(error_of(long_id), Some(GroupError::InvalidGroupId));
    for session_timeout_ms in [-1, 0, 5_999, 1_800_001, i32::MAX] {
        let request = JoinRequest {
            session_timeout_ms,
            ..join("")
        };
        assert_eq!(error_of(request), Some(GroupError::InvalidSessionTimeout));
    }
    assert_eq!(error_of(join("unknown")), Some(GroupError::UnknownMemberId));
    assert_eq!(
        error_of(join_static("unknown", "i")),
        Some(GroupError::UnknownMemberId)
    );
    let no_type = JoinRequest {
        protocol_type: String::new(),
        ..join("")
    };
    assert_eq!(
        error_of(no_type),
        Some(GroupError::InconsistentGroupProtocol)
    );
    assert_eq!(
        error_of(join_with("", &[])),
        Some(GroupError::InconsistentGroupProtocol)
    );
    let long_client = JoinRequest {
        client_id: "c".repeat(40_000),
        ..join("")
    };
    assert_eq!(error_of(long_client), Some(GroupError::InvalidRequest));
    // More than 100 protocols are rejected, because finding a common protocol takes quadratic time.
    let names: Vec<String> = (0..=100).map(|n| n.to_string()).collect();
    let protocols: Vec<(&str, &str)> = names.iter().map(|name| (&**name, "")).collect();
    assert_eq!(
        error_of(join_with("", &protocols)),
        Some(GroupError::InvalidRequest)
    );
}

// G-1: a rejected join creates no group. G-9: the fields of an error response.
#[test]
fn rejected_join_creates_no_group() {
    let mut harness = Harness::new();
    let reply = harness.join(join("unknown"));
    assert_eq!(reply.generation_id, -1);
    assert_eq!((&*reply.leader, &*reply.member_id), ("", "unknown"));
    assert_eq!((reply.protocol_name, reply.protocol_type), (None, None));
    assert!(reply.members.is_empty());
    assert!(!harness.group_exists());
}

// G-1: the bounds of the session timeout are inclusive.
#[test]
fn session_timeouts_at_the_bounds_are_allowed() {
    for session_timeout_ms in [6_000, 1_800_000] {
        Harness::new().park(JoinRequest {
            session_timeout_ms,
            ..join("")
        });
    }
}

// G-1: a new member needs the group's protocol type and a protocol that all members support.
#[test]
fn protocols_must_be_common() {
    let mut harness = Harness::new();
    harness.park(join_with("", &[("range", "a"), ("sticky", "a")]));
    harness.park(join_with("", &[("sticky", "b"), ("other", "b")]));
    let refused = harness.join(join_with("", &[("range", "c"), ("other", "c")]));
    assert_eq!(refused.error, Some(GroupError::InconsistentGroupProtocol));
    let connect = JoinRequest {
        protocol_type: "connect".to_owned(),
        ..join("")
    };
    assert_eq!(
        harness.join(connect).error,
        Some(GroupError::InconsistentGroupProtocol)
    );
    harness.park(join_with("", &[("none", "d"), ("sticky", "d")]));
}

// G-1: a group without members accepts any protocol type.
#[test]
fn an_empty_group_may_change_its_type() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(1);
    harness.leave(&[(&ids[0], None)]);
    assert_eq!(harness.state(), GroupState::Empty);
    harness.park(JoinRequest {
        protocol_type: "connect".to_owned(),
        ..join("")
    });
    assert_eq!(harness.describe().protocol_type, "connect");
}

// G-1: a group that has reached `group.max.size` rejects new members.
#[test]
fn full_group_rejects_only_new_members() {
    let mut harness = Harness::with(GroupConfig {
        max_size: 2,
        ..config()
    });
    let (ids, _) = harness.stable_group_of(vec![join(""), join_static("", "i")]);
    let refused = harness.join(join(""));
    assert_eq!(refused.error, Some(GroupError::GroupMaxSizeReached));
    assert_eq!(refused.member_id, "");
    // A restarting static member replaces itself.
    assert_eq!(harness.join(join_static("", "i")).error, None);
    // In PreparingRebalance only rejoined members count. Both members may rejoin, but a third may
    // not.
    let leader = harness.park(join(&ids[0]));
    harness.run_for(0);
    let id = harness.describe().members[1].member_id.clone();
    harness.send(Request::Join(join_static(&id, "i")));
    assert_eq!(
        harness.join(join("")).error,
        Some(GroupError::GroupMaxSizeReached)
    );
    assert!(harness.has_reply(leader));
}

// G-1: in PreparingRebalance, new members can displace members that have not rejoined.
#[test]
fn new_member_displaces_member_that_has_not_rejoined() {
    let mut harness = Harness::with(GroupConfig {
        max_size: 2,
        ..config()
    });
    let (ids, _) = harness.stable_group(2);
    let first = harness.park(join(&ids[0]));
    let second = harness.park(join(""));
    let late = harness.join(join(&ids[1]));
    assert_eq!(late.error, Some(GroupError::GroupMaxSizeReached));
    assert_eq!(harness.join_reply(first).members.len(), 2);
    assert_eq!(harness.join_reply(second).error, None);
}

// G-1, G-5: if a full group rejects a pending member id, rebalances stop waiting for that id.
#[test]
fn rejected_pending_id_does_not_delay_rebalance() {
    let mut harness = Harness::with(GroupConfig {
        max_size: 1,
        ..config()
    });
    let join_v4 = |member_id: &str| JoinRequest {
        require_known_member_id: true,
        ..join(member_id)
    };
    let [first, second] = [0, 1].map(|_| harness.join(join_v4("")).member_id);
    let parked = harness.park(join_v4(&first));
    let refused = harness.join(join_v4(&second));
    assert_eq!(refused.error, Some(GroupError::GroupMaxSizeReached));
    harness.run_for(2 * DELAY_MS);
    let joined = harness.join_reply(parked);
    harness.sync_all(vec![joined]);
    // The leader's join starts a rebalance (G-12). There is no other member to wait for, so the
    // response is immediate.
    assert_eq!(harness.join(join_v4(&first)).generation_id, 2);
    let again = harness.join(join_v4(&second));
    assert_eq!(again.error, Some(GroupError::GroupMaxSizeReached));
}

// G-3: from v4, a dynamic member first receives its id and then joins again.
#[test]
fn first_dynamic_join_returns_member_id_required() {
    let mut harness = Harness::new();
    let join_v4 = JoinRequest {
        require_known_member_id: true,
        ..join("")
    };
    let reply = harness.join(join_v4.clone());
    assert_eq!(reply.error, Some(GroupError::MemberIdRequired));
    assert!(
        reply.member_id.starts_with("client-"),
        "{}",
        reply.member_id
    );
    assert_eq!(reply.member_id.len(), "client-".len() + 36);
    assert_eq!(harness.state(), GroupState::Empty);

    harness.park(JoinRequest {
        member_id: reply.member_id,
        ..join_v4
    });
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
}

// G-3: a pending id expires after the session timeout, and the otherwise empty group is removed.
#[test]
fn unused_pending_id_expires() {
    let mut harness = Harness::new();
    let join_v4 = JoinRequest {
        require_known_member_id: true,
        ..join("")
    };
    let reply = harness.join(join_v4.clone());
    harness.run_for(SESSION_MS - 1);
    assert!(harness.group_exists());
    harness.run_for(1);
    assert!(!harness.group_exists());
    let late = harness.join(JoinRequest {
        member_id: reply.member_id,
        ..join_v4
    });
    assert_eq!(late.error, Some(GroupError::UnknownMemberId));
    assert!(harness.log.is_empty());
}

// G-3: a static member gets its id in its first join.
#[test]
fn static_member_never_gets_member_id_required() {
    let mut harness = Harness::new();
    let request = JoinRequest {
        require_known_member_id: true,
        ..join_static("", "inst")
    };
    let parked = harness.park(request);
    harness.run_for(DELAY_MS);
    let reply = harness.join_reply(parked);
    assert!(reply.member_id.starts_with("inst-"), "{}", reply.member_id);
}

// G-7: each member votes for its preferred protocol among those that all members support.
#[test]
fn common_protocol_with_most_votes_wins() {
    let mut harness = Harness::new();
    let first = harness.park(join_with("", &[("own", "a"), ("x", "a"), ("y", "a")]));
    harness.park(join_with("", &[("y", "b"), ("x", "b")]));
    harness.park(join_with("", &[("y", "c"), ("x", "c")]));
    harness.run_for(2 * DELAY_MS);
    let reply = harness.join_reply(first);
    assert_eq!(reply.protocol_name.as_deref(), Some("y"));
    let metadata: Vec<_> = reply
        .members
        .iter()
        .map(|member| &member.metadata[..])
        .collect();
    assert_eq!(metadata, [b"a", b"b", b"c"]);
}

// G-7: the older member's vote breaks a tie, so the result is deterministic.
#[test]
fn oldest_member_breaks_a_protocol_tie() {
    let mut harness = Harness::new();
    let first = harness.park(join_with("", &[("z", ""), ("a", "")]));
    harness.park(join_with("", &[("a", ""), ("z", "")]));
    harness.run_for(2 * DELAY_MS);
    assert_eq!(
        harness.join_reply(first).protocol_name.as_deref(),
        Some("z")
    );
}

// G-8: there is one leader, and only its response lists the members.
#[test]
fn only_the_leader_sees_the_members() {
    let mut harness = Harness::new();
    let ids: Vec<_> = (0..3).map(|_| harness.park(join(""))).collect();
    harness.run_for(2 * DELAY_MS);
    let replies: Vec<_> = ids.into_iter().map(|id| harness.join_reply(id)).collect();
    assert_eq!(
        replies[0].leader, replies[0].member_id,
        "the first member to join is the leader"
    );
    assert_eq!(replies[0].members.len(), 3);
    for reply in &replies[1..] {
        assert!(reply.members.is_empty());
        assert_eq!(reply.leader, replies[0].leader);
    }
    for reply in &replies {
        assert_eq!(reply.error, None);
        assert_eq!(reply.generation_id, 1);
        assert_eq!(reply.protocol_type.as_deref(), Some("consumer"));
        assert_eq!(reply.protocol_name.as_deref(), Some("range"));
        assert!(!reply.skip_assignment);
    }
}

// G-8: a leader that rejoins stays leader. Otherwise the oldest rejoined member is elected.
#[test]
fn oldest_rejoined_member_replaces_a_missing_leader() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(3);
    let third = harness.park(join_with(&ids[2], &[("range", "new")]));
    let second = harness.park(join(&ids[1]));
    let leader = harness.send(Request::Join(join(&ids[0])));
    assert_eq!(harness.join_reply(leader).leader, ids[0]);
    harness.join_reply(second);
    harness.join_reply(third);

    let third = harness.park(join_with(&ids[2], &[("range", "newer")]));
    let second = harness.park(join(&ids[1]));
    harness.leave(&[(&ids[0], None)]);
    assert_eq!(harness.join_reply(second).leader, ids[1]);
    assert!(harness.join_reply(third).members.is_empty());
}

// G-10: the member's newer join gets the result, and the older join gets an error.
#[test]
fn a_repeated_join_replaces_the_parked_one() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(2);
    let old = harness.park(join(&ids[0]));
    let new = harness.park(join(&ids[0]));
    assert_eq!(
        harness.join_reply(old).error,
        Some(GroupError::RebalanceInProgress)
    );
    harness.send(Request::Join(join(&ids[1])));
    assert_eq!(harness.join_reply(new).generation_id, generation + 1);
}

// G-11: a retry after a lost response gets the same response.
#[test]
fn unchanged_join_while_completing_returns_immediately() {
    let mut harness = Harness::new();
    let parked = [harness.park(join("")), harness.park(join(""))];
    harness.run_for(2 * DELAY_MS);
    let replies = parked.map(|id| harness.join_reply(id));
    assert_eq!(harness.state(), GroupState::CompletingRebalance);
    for reply in replies {
        assert_eq!(harness.join(join(&reply.member_id)), reply);
    }
    assert_eq!(harness.state(), GroupState::CompletingRebalance);
}

// G-11: changed metadata starts a rebalance.
#[test]
fn changed_join_while_completing_starts_a_rebalance() {
    let mut harness = Harness::new();
    let parked = [harness.park(join("")), harness.park(join(""))];
    harness.run_for(2 * DELAY_MS);
    let [leader, follower] = parked.map(|id| harness.join_reply(id).member_id);
    let parked_sync = harness.send_sync(1, &follower, &[]);
    harness.park(join_with(&leader, &[("range", "changed")]));
    let reply = harness.sync_reply(parked_sync);
    assert_eq!(reply.error, Some(GroupError::RebalanceInProgress));
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
}

// G-12: a follower's unchanged join gets an immediate response. A leader's join always starts a
// rebalance.
#[test]
fn leader_join_rebalances_a_stable_group() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(2);
    let reply = harness.join(join(&ids[1]));
    assert_eq!((reply.error, reply.generation_id), (None, generation));
    assert!(reply.members.is_empty());
    assert_eq!(harness.state(), GroupState::Stable);
    harness.park(join(&ids[0]));
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
}

// G-12: changed metadata of any member starts a rebalance.
#[test]
fn changed_metadata_rebalances_a_stable_group() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(2);
    harness.park(join_with(&ids[1], &[("range", "changed")]));
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
}

// G-1: no member can join a Dead group.
#[test]
fn dead_group_rejects_member_requests() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(1);
    harness.leave(&[(&ids[0], None)]);
    harness.commits_immediately = false;
    harness.send(Request::DeleteGroup(
        strandline_group_coordinator::DeleteGroupRequest {
            group_id: GROUP.to_owned(),
        },
    ));
    assert_eq!(
        harness.join(join("")).error,
        Some(GroupError::CoordinatorNotAvailable)
    );
    assert_eq!(
        harness.heartbeat(1, &ids[0]),
        Err(GroupError::CoordinatorNotAvailable)
    );
    let sync = harness.send_sync(1, &ids[0], &[]);
    assert_eq!(
        harness.sync_reply(sync).error,
        Some(GroupError::CoordinatorNotAvailable)
    );
    let left = harness.leave(&[(&ids[0], None)]);
    assert_eq!(left.error, Some(GroupError::CoordinatorNotAvailable));
    harness.commit_all();
    assert!(!harness.group_exists());
}
