//! Tests of share groups: members, the state of their partitions, resets and deletions.

use strandline_coordinator::AppendError;
use strandline_group_coordinator::GroupError::*;
use strandline_group_coordinator::{
    GroupConfig, GroupState, ListGroupsFilter, Reply, assigned_partitions,
};

use crate::cluster::{self, HEARTBEAT_MS, T};
use crate::harness::{GROUP, SESSION_MS, commit, config, join};
use crate::share_world::{World, beat, delete_group, delete_offsets, reset};

// SG-1
#[test]
fn a_group_id_has_one_type() {
    let mut w = World::new(1);
    w.visit();
    assert_eq!(w.h.join(join("")).error, Some(InconsistentGroupProtocol));
    assert_eq!(w.h.leave(&[("a", None)]).error, Some(UnknownMemberId));
    assert_eq!(w.h.beat(cluster::beat("a", 1)), Err(GroupIdNotFound));
    assert_eq!(w.h.commit(commit(-1, "", 5)), Some(GroupIdNotFound));
    assert_eq!(w.h.delete_offsets(&[]).error, Some(GroupIdNotFound));
    assert_eq!(w.h.fetch("t", 0).offset, -1);
    assert_eq!(w.h.shard.describe_group(GROUP), Err(GroupIdNotFound));
    let listed = &w.h.shard.list_groups(&ListGroupsFilter::default()).unwrap()[0];
    assert_eq!(
        (listed.group_type, &*listed.protocol_type),
        ("share", "share")
    );

    w.run(delete_group()).unwrap();
    assert_eq!(w.h.commit(commit(-1, "", 5)), None);
    assert_eq!(w.beat(beat("a", 0, &["t"])), Err(GroupIdNotFound));
    assert_eq!(w.run(reset(T, 0, 1)), Err(GroupIdNotFound));
    assert_eq!(w.h.shard.describe_share_group(GROUP), Err(GroupIdNotFound));
}

// SG-2
#[test]
fn refused_requests_create_no_group() {
    let mut w = World::new(1);
    let many: Vec<_> = (0..30_000).map(|number| number.to_string()).collect();
    for request in [
        beat("", 0, &["t"]),
        beat(&"m".repeat(37), 0, &["t"]),
        beat("a", 0, &[]),
        beat("a", -2, &[]),
        beat("a", 0, &[&"t".repeat(40_000)]),
        beat("a", 0, &Vec::from_iter(many.iter().map(String::as_str))),
    ] {
        assert_eq!(w.beat(request), Err(InvalidRequest));
    }
    assert_eq!(w.beat(beat("a", 1, &[])), Err(GroupIdNotFound));
    assert_eq!(w.run(delete_offsets(T)), Err(GroupIdNotFound));
    assert_eq!(w.h.shard.summaries(), []);
}

// SG-3
#[test]
fn an_epoch_is_valid_until_the_member_has_used_a_later_one() {
    let mut w = World::new(6);
    let (first, _) = w.join("a", &["t"]);
    // The responses to `a` are lost.
    w.join("b", &["t"]);
    w.beat(beat("a", first, &[])).unwrap();
    let (epoch, _) = w.join("c", &["t"]);
    for _ in 0..2 {
        assert_eq!(w.beat(beat("a", first, &[])), Ok((epoch, Some(vec![0, 1]))));
    }
    assert_eq!(w.beat(beat("a", epoch, &[])), Ok((epoch, None)));
    for wrong in [first - 1, epoch + 1] {
        assert_eq!(w.beat(beat("a", wrong, &[])), Err(FencedMemberEpoch));
    }
    assert_eq!(w.beat(beat("x", epoch, &[])), Err(UnknownMemberId));
}

// SG-4, SG-5
#[test]
fn a_full_group_has_room_after_a_session_timeout() {
    let mut w = World::new(1);
    w.h.shard.set_config(GroupConfig {
        share_max_size: 2,
        ..config()
    });
    assert_eq!([w.join("a", &["t"]).1, w.join("b", &["t"]).1], [[0], [0]]);
    w.h.run_for(SESSION_MS - 1);
    w.join("a", &["t"]);
    assert_eq!(w.beat(beat("c", 0, &["t"])), Err(GroupMaxSizeReached));
    w.h.run_for(1);
    w.join("c", &["t"]);
    let members = w.h.shard.describe_any_group(GROUP).unwrap().members;
    assert_eq!(
        Vec::from_iter(members.iter().map(|member| &member.member_id)),
        ["a", "c"]
    );
    assert_eq!(
        assigned_partitions(&members[1].assignment).unwrap().len(),
        1
    );
}

// W-13
#[test]
fn a_group_with_many_long_subscriptions_takes_no_further_one() {
    let mut w = World::new(1);
    let names = Vec::from_iter((0..20_100).map(|number| number.to_string()));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let mut join = |member: &str, own: usize| w.beat(beat(member, 0, &names[own..own + 20_000]));
    for own in 0..25 {
        assert!(join(&own.to_string(), own).is_ok());
    }
    assert_eq!(join("new", 25), Err(GroupMaxSizeReached));
    assert!(join("same", 3).is_ok());
    assert!(join("0", 25).is_ok());
}

// SG-6
#[test]
fn a_partition_is_recorded_then_ensured_then_assigned() {
    let mut w = World::new(2);
    let summary = |reply| match reply {
        Reply::ShareHeartbeat(Ok(beat)) => (beat.heartbeat_interval_ms, beat.assignment.unwrap()),
        other => panic!("{other:?}"),
    };
    w.h.commits_immediately = false;
    let id = w.h.send(beat("a", 0, &["t"]));
    assert_eq!(w.serve(2), None);
    w.h.commits_immediately = true;
    w.h.commit_all();
    assert_eq!(summary(w.h.reply(id)), (100, vec![]));
    w.serve(1);
    assert_eq!(w.beat(beat("a", 2, &[])), Ok((3, Some(vec![0]))));
    assert_eq!(w.serve(2), None);
    w.h.run_for(500);
    w.serve_all();
    let id = w.h.send(beat("a", 3, &[]));
    assert_eq!(
        summary(w.h.reply(id)),
        (HEARTBEAT_MS, vec![(T, vec![0, 1])])
    );
}

#[test]
fn a_topic_that_does_not_fit_into_the_record_blocks_no_other() {
    let mut w = World::new(1);
    w.h.set_topic("huge", 200_000);
    assert_eq!(
        w.run(reset(w.h.cluster.topics["huge"].0, 0, 0)),
        Err(InvalidRequest)
    );
    assert_eq!(w.join("a", &["huge", "t"]).1, [0]);
}

#[test]
fn a_member_whose_record_the_log_refuses_is_removed() {
    let mut w = World::new(1);
    w.join("a", &["t"]);
    w.h.commits_immediately = false;
    w.h.send(beat("large", 0, &[&"t".repeat(1000)]));
    for _ in 0..2 {
        w.h.fail_all(AppendError::MessageTooLarge);
        w.h.run_for(500);
    }
    w.h.commit_all();
    assert_eq!(w.h.loaded().summaries()[0].members, 1);
}

// SG-7, SG-12
#[test]
fn added_partitions_start_at_0_even_if_their_state_was_lost() {
    let mut w = World::new(1);
    w.visit();
    w.h.set_topic("t", 2);
    let (epoch, _) = w.join("a", &["t"]);
    assert_eq!(w.starts(), [None, Some(0)]);
    w.states.clear();
    w.h.fail_over();
    assert_eq!(w.beat(beat("a", epoch, &[])), Ok((epoch, None)));
    w.serve_all();
    assert_eq!(w.starts(), [None, Some(0)]);
    w.states.clear();
    w.join("b", &["t"]);
    assert_eq!(w.starts(), [None, Some(0)]);
}

// SG-9
#[test]
fn members_and_changes_of_offsets_exclude_each_other() {
    for (request, start) in [
        (reset(T, 0, 7), Some(7)),
        (delete_offsets(T), None),
        (delete_group(), None),
    ] {
        let mut w = World::new(1);
        assert_eq!(w.run(reset(T, 1, 3)), Ok([T].into()));
        assert_eq!(w.run(reset(T, 0, 3)), Ok([].into()));
        w.join("a", &["t"]);
        assert_eq!(w.run(request.clone()), Err(NonEmptyGroup));
        w.beat(beat("a", -1, &[])).unwrap();
        let id = w.h.send(request);
        assert_eq!(w.beat(beat("a", 0, &["t"])), Err(CoordinatorLoadInProgress));
        assert_eq!(w.run(reset(T, 0, 9)), Err(CoordinatorLoadInProgress));
        assert_eq!(w.outcome(id), Ok([].into()));
        w.join("a", &["t"]);
        assert_eq!(w.starts(), [start]);
    }
}

// SG-10
#[test]
fn the_next_coordinator_completes_a_deletion() {
    for request in [delete_offsets(T), delete_group()] {
        let mut w = World::new(3);
        w.visit();
        let id = w.h.send(request);
        w.serve(1);
        assert_eq!(w.outcome(id), Err(CoordinatorNotAvailable));
        w.h.fail_over();
        assert_eq!(w.beat(beat("a", 0, &["t"])), Err(CoordinatorLoadInProgress));
        w.serve_all();
        assert_eq!(w.starts(), []);
        assert_eq!(w.run(delete_offsets(T)), Ok([T].into()));
    }
}

// OC-13
#[test]
fn the_next_coordinator_knows_since_when_a_group_is_unused() {
    let mut w = World::new(1);
    let idle_since_ms = |w: &World| w.h.loaded().summaries()[0].idle_since_ms;
    w.visit();
    let first_ms = idle_since_ms(&w).unwrap();
    w.join("a", &["t"]);
    assert_eq!(idle_since_ms(&w), None);
    w.h.run_for(1000);
    w.beat(beat("a", -1, &[])).unwrap();
    assert_eq!(idle_since_ms(&w), Some(first_ms + 1000));
    w.h.run_for(1000);
    w.run(reset(T, 0, 3)).unwrap();
    assert_eq!(idle_since_ms(&w), Some(first_ms + 2000));
}

// SG-11
#[test]
fn an_empty_group_stays_while_it_may_have_state() {
    let mut w = World::new(1);
    w.visit();
    w.delete_topic("t");
    w.h.run_for(2 * config().offsets_retention_ms);
    let group = &w.h.loaded().summaries()[0];
    assert_eq!(
        (group.state, &*group.share_partitions),
        (GroupState::Empty, &[(T, 0)][..])
    );
    w.h.cluster.kept.clear();
    w.h.set_topic("t", 1);
    w.h.run_for(config().offsets_retention_check_interval_ms);
    assert_eq!(w.h.loaded().summaries(), []);
}

// SG-11
#[test]
fn a_topic_that_returns_under_another_name_moves_to_its_subscribers() {
    let mut w = World::new(1);
    w.run(reset(T, 0, 7)).unwrap();
    assert_eq!(
        (w.join("a", &["t"]).1, w.join("b", &["u"]).1),
        (vec![0], vec![])
    );
    w.delete_topic("t");
    w.undelete_as("u");
    assert_eq!(
        (w.join("a", &["t"]).1, w.join("b", &["u"]).1),
        (vec![], vec![0])
    );
    assert_eq!(w.starts(), [Some(7)]);
}
