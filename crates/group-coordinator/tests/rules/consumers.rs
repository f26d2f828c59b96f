//! Tests of consumer groups: joining, reconciliation, fencing, static members and offsets.

use strandline_group_coordinator::GroupError::{
    CoordinatorLoadInProgress, FencedInstanceId, FencedMemberEpoch, GroupIdNotFound,
    GroupMaxSizeReached, GroupSubscribedToTopic, InvalidRequest, NonEmptyGroup, StaleMemberEpoch,
    UnknownMemberId, UnknownServerError, UnreleasedInstanceId, UnsupportedAssignor,
    UnsupportedVersion,
};
use strandline_group_coordinator::{
    ConsumerHeartbeatRequest, GroupConfig, GroupState, ListGroupsFilter, MatchedTopics,
    OffsetFetchQuery, Request,
};

use crate::cluster::{beat, joining, member_commit, of_instance, owning};
use crate::harness::{GROUP, Harness, REBALANCE_MS, SESSION_MS, commit, config};

/// Member `a` has epoch 2, and has been told to revoke 2 and 3 for `b`, which has epoch 3.
pub(crate) fn revoking() -> Harness {
    let mut h = Harness::new().with_topic(4);
    assert_eq!(h.beat(joining("a")), Ok((2, Some(vec![0, 1, 2, 3]))));
    assert_eq!(h.beat(joining("b")), Ok((3, Some(vec![]))));
    assert_eq!(h.beat(beat("a", 2)), Ok((2, Some(vec![0, 1]))));
    h
}

// N-21 to N-24
#[test]
fn g1_a_partition_moves_only_after_its_owner_has_released_it() {
    let mut h = revoking();
    assert_eq!(h.beat(beat("a", 2)), Ok((2, None)));
    assert_eq!(h.beat(owning("a", 2, &[0, 1, 3])), Ok((2, None)));
    h.fail_over();
    assert_eq!(h.beat(beat("b", 3)), Ok((3, None)));
    assert_eq!(h.consumer_group().state, GroupState::Reconciling);
    assert_eq!(h.beat(owning("a", 2, &[0, 1])), Ok((3, None)));
    assert_eq!(h.beat(beat("b", 3)), Ok((3, Some(vec![2, 3]))));
    assert_eq!(h.consumer_group().state, GroupState::Stable);
    let written = h.log.len();
    assert_eq!(h.beat(beat("b", 3)), Ok((3, None)));
    assert_eq!(h.log.len(), written, "a plain heartbeat writes nothing");

    assert_eq!(h.beat(beat("a", -1)), Ok((-1, None)));
    assert_eq!(h.consumer_group().state, GroupState::Assigning);
    assert_eq!(h.beat(beat("b", 3)), Ok((4, Some(vec![0, 1, 2, 3]))));
}

// N-1, N-2
#[test]
fn invalid_heartbeats_create_no_group() {
    let mut h = Harness::new().with_topic(1);
    let changes: [fn(&mut ConsumerHeartbeatRequest); 11] = [
        |request| request.group_id.clear(),
        |request| request.member_id = " ".into(),
        |request| request.member_id = "m".repeat(40_000),
        |request| request.instance_id = Some(String::new()),
        |request| request.rack_id = Some(String::new()),
        |request| request.member_epoch = -2,
        |request| request.member_epoch = -3,
        |request| request.rebalance_timeout_ms = None,
        |request| request.owned = None,
        |request| request.owned = owning("a", 0, &[0]).owned,
        |request| request.topic_names = None,
    ];
    for change in changes {
        let mut request = joining("a");
        change(&mut request);
        assert_eq!(h.beat(request), Err(InvalidRequest));
    }
    let mut request = joining("a");
    request.topic_names = Some((0..4_000).map(|n| format!("{n:200}")).collect());
    assert_eq!(h.beat(request.clone()), Err(UnknownServerError));
    request.server_assignor = Some("sticky".into());
    assert_eq!(h.beat(request), Err(UnsupportedAssignor));
    assert_eq!(h.beat(beat("a", 1)), Err(GroupIdNotFound));
    assert!(h.log.is_empty() && h.shard.summaries().is_empty());
}

// N-5, N-6
#[test]
fn g3_wrong_epochs_are_fenced_and_the_member_gets_back_in() {
    let mut h = revoking();
    assert_eq!(h.beat(owning("a", 2, &[0, 1])), Ok((3, None)));
    assert_eq!(
        h.beat(owning("a", 2, &[0, 1])),
        Ok((3, None)),
        "a lost response"
    );
    for request in [
        beat("a", 2),
        owning("a", 2, &[2]),
        owning("a", 1, &[]),
        beat("a", 4),
    ] {
        assert_eq!(h.beat(request), Err(FencedMemberEpoch));
    }
    assert_eq!(h.beat(beat("c", 3)), Err(UnknownMemberId));
    assert_eq!(h.beat(beat("c", -1)), Err(UnknownMemberId));
    assert_eq!(h.beat(joining("a")), Ok((3, Some(vec![0, 1]))));
}

// N-25
#[test]
fn silent_members_and_members_that_do_not_revoke_are_removed() {
    let mut h = revoking();
    for _ in 0..REBALANCE_MS / 5_000 {
        assert!(h.beat(beat("a", 2)).is_ok() && h.beat(beat("b", 3)).is_ok());
        h.run_for(5_000);
    }
    assert_eq!(h.beat(beat("a", 2)), Err(UnknownMemberId));
    assert_eq!(h.beat(beat("b", 3)), Ok((4, Some(vec![0, 1, 2, 3]))));
    h.run_for(SESSION_MS - 1);
    assert_eq!(h.consumer_group().members.len(), 1);
    h.run_for(1);
    assert_eq!(h.consumer_group().state, GroupState::Empty);
}

// N-4, N-7, N-8, N-27
#[test]
fn a_static_member_keeps_its_partitions_across_a_restart() {
    let limited = GroupConfig {
        consumer_max_size: 1,
        ..config()
    };
    let mut h = Harness::with(limited).with_topic(2);
    let mut send = |request| h.beat(of_instance("i", request));
    assert_eq!(send(joining("a")), Ok((2, Some(vec![0, 1]))));
    assert_eq!(
        send(joining("a")),
        Ok((2, Some(vec![0, 1]))),
        "a lost response"
    );
    assert_eq!(send(joining("b")), Err(UnreleasedInstanceId));
    assert_eq!(send(beat("a", -2)), Ok((-2, None)));
    assert_eq!(send(beat("a", 2)), Err(FencedMemberEpoch));
    assert_eq!(send(joining("b")), Ok((2, Some(vec![0, 1]))));
    assert_eq!(send(beat("a", 2)), Err(FencedInstanceId));
    assert_eq!(h.beat(of_instance("j", joining("b"))), Err(InvalidRequest));
    assert_eq!(h.beat(joining("c")), Err(GroupMaxSizeReached));
    assert_eq!(h.leave(&[("", Some("i"))]).members[0].error, None);
    assert_eq!(h.consumer_group().state, GroupState::Empty);
}

// N-3, N-22
#[test]
fn the_assignment_follows_the_topics() {
    let mut h = Harness::new().with_topic(1);
    let mut request = joining("a");
    request.topic_names = None;
    request.topic_regex = Some("[t-u]".into());
    assert_eq!(h.beat(request), Ok((2, Some(vec![0]))));
    h.set_topic("v", 1);
    h.fail_over();
    assert_eq!(h.beat(beat("a", 2)), Ok((2, None)));
    h.set_topic("t", 2);
    assert_eq!(h.beat(beat("a", 2)), Ok((3, Some(vec![0, 1]))));
    h.set_topic("u", 1);
    assert_eq!(h.beat(beat("a", 3)), Ok((4, Some(vec![0, 1, 0]))));
    h.set_topic("u", 0);
    assert_eq!(h.beat(beat("a", 4)), Ok((4, Some(vec![0, 1]))));
}

fn viewing(hidden: &str, request: ConsumerHeartbeatRequest) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        viewer: format!("-{hidden}"),
        topic_names: None,
        topic_regex: (request.member_epoch == 0).then(|| "[t-u]".into()),
        ..request
    }
}

// N-3
#[test]
fn members_with_the_same_expression_get_only_the_topics_that_each_may_describe() {
    let mut h = Harness::new().with_topic(4);
    assert_eq!(h.beat(viewing("t", joining("a"))), Ok((2, Some(vec![]))));
    let all = Some(vec![0, 1, 2, 3]);
    assert_eq!(h.beat(viewing("", joining("b"))), Ok((3, all)));
    assert_eq!(h.beat(viewing("t", joining("c"))), Ok((4, Some(vec![]))));
    h.fail_over();
    // The assignor runs while the new coordinator knows only the permissions of `a`.
    assert_eq!(h.beat(viewing("t", beat("a", 2))), Ok((5, None)));
    assert_eq!(h.beat(viewing("t", beat("c", 4))), Ok((6, None)));
    assert_eq!(h.beat(viewing("", beat("b", 3))), Ok((6, None)));
}

// N-3
#[test]
fn a_failover_does_not_rebalance_members_with_the_same_permissions() {
    let mut h = Harness::new().with_topic(1);
    h.beat(viewing("u", joining("a"))).unwrap();
    h.beat(viewing("u", joining("b"))).unwrap();
    h.fail_over();
    assert_eq!(h.beat(viewing("u", beat("a", 2))), Ok((3, None)));
    assert_eq!(h.beat(viewing("u", beat("b", 3))), Ok((3, None)));
}

// N-3, N-27
#[test]
fn a_static_member_does_not_inherit_topics_that_it_may_not_describe() {
    let mut h = Harness::new();
    h.cluster.assignment_interval_ms = 1_000;
    h.set_topic("t", 1);
    let mut send = |hidden, request| h.beat(of_instance("i", viewing(hidden, request)));
    assert_eq!(send("", joining("a")), Ok((2, Some(vec![0]))));
    send("", beat("a", -2)).unwrap();
    assert_eq!(send("t", joining("b")), Ok((2, Some(vec![]))));
}

// N-3
#[test]
fn a_busy_broker_delays_a_new_expression_and_keeps_the_result_of_an_old_one() {
    let mut h = Harness::new().with_topic(1);
    let unmatched = |h: &mut Harness, request| {
        let id = h.send(Request::ConsumerHeartbeat(viewing("", request)));
        h.beat_reply(id)
            .map(|reply| (reply.member_epoch, reply.assignment))
    };
    let outcome = unmatched(&mut h, joining("a"));
    assert_eq!(outcome, Err(CoordinatorLoadInProgress));
    assert!(h.shard.summaries().is_empty());
    h.beat(viewing("", joining("a"))).unwrap();
    h.set_topic("u", 1);
    assert_eq!(unmatched(&mut h, beat("a", 2)), Ok((2, None)));
    assert_eq!(h.beat(viewing("", beat("a", 2))), Ok((3, Some(vec![0, 0]))));
}

#[test]
fn changes_within_the_interval_share_an_assignment_but_unsubscribing_does_not_wait() {
    let mut h = Harness::new();
    h.cluster.assignment_interval_ms = 1_000;
    h.set_topic("t", 2);
    assert_eq!(h.beat(joining("a")), Ok((2, Some(vec![0, 1]))));
    assert_eq!(h.beat(joining("b")), Ok((2, Some(vec![]))));
    let mut request = beat("a", 2);
    request.topic_names = Some([].into());
    assert_eq!(h.beat(request), Ok((2, Some(vec![]))));
    assert_eq!(h.beat(owning("a", 2, &[])), Ok((2, None)));
    assert_eq!(h.beat(beat("b", 2)), Ok((2, None)));
    h.run_for(1_000);
    assert_eq!(h.beat(beat("b", 2)), Ok((4, Some(vec![0, 1]))));
}

// N-26
#[test]
fn the_members_vote_for_the_assignor() {
    let mut h = revoking();
    assert_eq!(h.consumer_group().assignor, "uniform");
    let mut request = beat("b", 3);
    request.server_assignor = Some("range".into());
    assert_eq!(h.beat(request), Ok((4, None)));
    assert_eq!(h.consumer_group().assignor, "range");
}

// G-51, G-52, G-57
#[test]
fn g2_a_member_commits_what_it_still_owns() {
    let mut h = revoking();
    assert_eq!(h.commit(member_commit("a", 2, 3)), None, "while it revokes");
    h.beat(owning("a", 2, &[0, 1])).unwrap();
    h.beat(beat("b", 3)).unwrap();
    h.fail_over();
    assert_eq!(
        h.commit(member_commit("a", 2, 0)),
        None,
        "with its old epoch"
    );
    for (member, epoch, index) in [("a", 2, 3), ("a", 1, 0), ("a", 4, 0), ("b", 2, 3)] {
        assert_eq!(
            h.commit(member_commit(member, epoch, index)),
            Some(StaleMemberEpoch)
        );
    }
    assert_eq!(h.commit(member_commit("c", 3, 0)), Some(UnknownMemberId));
    assert_eq!(h.commit(commit(-1, "", 1)), Some(UnknownMemberId));
    assert_eq!(h.commit(commit(3, "a", 1)), Some(UnsupportedVersion));
    for (id, epoch, error) in [
        ("a", 3, None),
        ("a", 2, Some(StaleMemberEpoch)),
        ("c", 3, Some(UnknownMemberId)),
    ] {
        let query = OffsetFetchQuery {
            group_id: GROUP.to_owned(),
            topics: None,
            require_stable: false,
            member: Some((id.to_owned(), epoch)),
        };
        assert_eq!(h.shard.fetch_offsets(&query).err(), error);
    }
}

// G-59, G-80, G-81
#[test]
fn a_consumer_group_is_listed_and_deleted() {
    let mut h = revoking();
    h.commit(member_commit("a", 2, 0));
    assert_eq!(h.shard.describe_group(GROUP), Err(GroupIdNotFound));
    for (kind, count) in [("Consumer", 1), ("classic", 0)] {
        let states = vec!["reconciling".into()];
        let types = vec![kind.into()];
        let listed = h.shard.list_groups(&ListGroupsFilter { states, types });
        assert_eq!(listed.unwrap().len(), count);
    }
    let deleted = h.delete_offsets(&[("t", &[0])]);
    assert_eq!(
        deleted.topics[0].partitions,
        [(0, Some(GroupSubscribedToTopic))]
    );
    assert_eq!(h.delete_group(), Err(NonEmptyGroup));
    h.run_for(SESSION_MS);
    assert_eq!(h.delete_group(), Ok(()));
    h.fail_over();
    assert!(h.shard.summaries().is_empty());
}

// G-60
#[test]
fn offsets_expire_only_after_the_group_has_been_empty_for_the_retention() {
    let mut h = Harness::with(GroupConfig {
        offsets_retention_ms: 20_000,
        offsets_retention_check_interval_ms: 1_000,
        ..config()
    })
    .with_topic(1);
    h.beat(joining("a")).unwrap();
    h.commit(member_commit("a", 2, 0));
    for _ in 0..5 {
        h.run_for(5_000);
        h.beat(beat("a", 2)).unwrap();
    }
    h.beat(beat("a", -1)).unwrap();
    h.run_for(19_000);
    assert_eq!(h.fetch("t", 0).offset, 5);
    h.run_for(2_000);
    assert!(h.shard.summaries().is_empty() && h.loaded().summaries().is_empty());
}

// W-13
#[test]
fn a_group_with_many_long_subscriptions_takes_no_further_one() {
    let mut h = Harness::new().with_topic(4);
    let join = |member: &str, own: u32| ConsumerHeartbeatRequest {
        topic_names: Some((own..own + 50_000).map(|name| name.to_string()).collect()),
        ..joining(member)
    };
    for own in 0..10 {
        assert!(h.beat(join(&own.to_string(), own)).is_ok());
    }
    assert_eq!(h.beat(join("new", 10)), Err(GroupMaxSizeReached));
    assert!(h.beat(join("same", 3)).is_ok());
    assert!(h.beat(joining("0")).is_ok());
    let with_regex = ConsumerHeartbeatRequest {
        topic_names: None,
        topic_regex: Some("own".to_owned()),
        matched: Some(MatchedTopics {
            regex: "own".to_owned(),
            topics: Default::default(),
            names_version: 0,
        }),
        ..joining("regex")
    };
    let (epoch, _) = h.beat(with_regex).unwrap();
    assert!(h.beat(join("new", 10)).is_ok());
    let with_both = ConsumerHeartbeatRequest {
        topic_names: join("regex", 3).topic_names,
        ..beat("regex", epoch)
    };
    assert_eq!(h.beat(with_both), Err(GroupMaxSizeReached));
}
