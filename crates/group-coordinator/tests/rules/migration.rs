//! Tests of the conversions between classic groups and consumer groups (N-9, N-30).

use bytes::Bytes;
use strandline_coordinator::AppendError;
use strandline_group_coordinator::GroupError::{
    FencedInstanceId, GroupIdNotFound, GroupMaxSizeReached, IllegalGeneration,
    InconsistentGroupProtocol, RebalanceInProgress, UnknownMemberId,
};
use strandline_group_coordinator::{
    GroupConfig, GroupState, JoinRequest, Request, SyncRequest, assigned_partitions,
};

use crate::cluster::{Named, beat, classic_assignment, classic_subscription, joining, of_instance};
use crate::harness::{
    DELAY_MS, GROUP, Harness, REBALANCE_MS, commit, config, join, join_static, join_with, sync,
};

fn of_t(indexes: &[i32]) -> Named {
    [("t".to_owned(), indexes.iter().copied().collect())].into()
}

fn cooperative(member_id: &str, owned: &[i32]) -> JoinRequest {
    let metadata = classic_subscription(&["t".to_owned()].into(), &of_t(owned));
    JoinRequest {
        protocols: vec![("sticky".to_owned(), metadata)],
        ..join(member_id)
    }
}

/// Makes a stable classic group of one member in generation 1. Returns the member's id.
fn classic_group(h: &mut Harness, request: JoinRequest, assignment: Bytes) -> String {
    let parked = h.park(request);
    h.run_for(DELAY_MS);
    let id = h.join_reply(parked).member_id;
    let assignments = vec![(id.clone(), assignment)];
    h.send(Request::Sync(SyncRequest {
        assignments,
        ..sync(1, &id, &[])
    }));
    id
}

fn synced(h: &mut Harness, generation: i32, id: &str) -> Named {
    let request = h.send_sync(generation, id, &[]);
    assigned_partitions(&h.sync_reply(request).assignment).unwrap()
}

#[test]
fn a_group_is_upgraded_and_downgraded_while_its_member_commits() {
    let mut h = Harness::new().with_topic(2);
    let id = classic_group(
        &mut h,
        cooperative("", &[]),
        classic_assignment(&of_t(&[0, 1])),
    );
    assert_eq!(h.beat(joining("new")), Ok((2, Some(vec![]))));
    h.fail_over();
    assert_eq!(h.heartbeat(1, &id), Err(RebalanceInProgress));
    assert_eq!(h.heartbeat(2, &id), Err(IllegalGeneration));
    assert_eq!(h.heartbeat(2, "new"), Err(UnknownMemberId));
    assert_eq!(h.commit(commit(1, &id, 7)), None);
    let reply = h.join(cooperative(&id, &[0, 1]));
    assert_eq!((reply.generation_id, &*reply.leader), (1, ""));
    assert_eq!(synced(&mut h, 1, &id), of_t(&[0]));
    assert_eq!(h.beat(beat("new", 2)), Ok((2, None)));
    assert_eq!(h.join(cooperative(&id, &[0])).generation_id, 2);
    assert_eq!(synced(&mut h, 2, &id), of_t(&[0]));
    assert_eq!(h.heartbeat(2, &id), Ok(()));
    assert_eq!(h.beat(beat("new", 2)), Ok((2, Some(vec![1]))));
    assert_eq!(h.join(join("")).error, Some(InconsistentGroupProtocol));

    h.beat(beat("new", -1)).unwrap();
    assert_eq!(h.state(), GroupState::PreparingRebalance);
    assert_eq!(h.heartbeat(2, &id), Err(RebalanceInProgress));
    assert_eq!(h.commit(commit(2, &id, 8)), None);
    // A new coordinator does not know of the rebalance, but must not leave partition 1 unowned.
    h.fail_over();
    assert_eq!(h.heartbeat(2, &id), Err(IllegalGeneration));
    assert_eq!(h.join(cooperative(&id, &[])).leader, id);
    assert_eq!(h.fetch("t", 0).offset, 8);
}

// G-52
#[test]
fn a_member_keeps_its_epoch_if_the_group_is_upgraded_again_before_it_rejoins() {
    let mut h = Harness::new().with_topic(2);
    let assignment = classic_assignment(&of_t(&[0, 1]));
    let id = classic_group(&mut h, cooperative("", &[]), assignment);
    h.beat(joining("new")).unwrap();
    h.beat(beat("new", -1)).unwrap();
    h.beat(joining("restarted")).unwrap();
    assert_eq!(h.commit(commit(1, &id, 7)), None);
    assert_eq!(h.heartbeat(1, &id), Err(RebalanceInProgress));
}

// N-24
#[test]
fn an_upgrade_respects_partitions_that_a_cooperative_member_is_revoking() {
    let mut h = Harness::new().with_topic(2);
    let id = classic_group(
        &mut h,
        cooperative("", &[0, 1]),
        classic_assignment(&of_t(&[0])),
    );
    assert_eq!(h.beat(joining("new")), Ok((2, Some(vec![]))));
    h.join(cooperative(&id, &[0]));
    assert_eq!(h.beat(beat("new", 2)), Ok((2, Some(vec![1]))));
}

#[test]
fn a_classic_member_that_does_not_rejoin_is_removed() {
    let mut h = Harness::new().with_topic(2);
    let id = classic_group(&mut h, join(""), Bytes::new());
    for _ in 0..REBALANCE_MS / 5_000 {
        h.beat(joining("new")).unwrap();
        assert_eq!(h.heartbeat(1, &id), Err(RebalanceInProgress));
        h.run_for(5_000);
    }
    assert_eq!(h.heartbeat(1, &id), Err(UnknownMemberId));
}

#[test]
fn a_static_member_changes_its_protocol_in_both_directions() {
    let mut h = Harness::new().with_topic(2);
    let id = classic_group(
        &mut h,
        join_static("", "i"),
        classic_assignment(&of_t(&[0, 1])),
    );
    let (_, assignment) = h.beat(of_instance("i", joining("new"))).unwrap();
    assert_eq!(assignment, Some(vec![0, 1]));
    assert_eq!(h.heartbeat_as(1, &id, Some("i")), Err(FencedInstanceId));
    h.beat(of_instance("i", beat("new", -2))).unwrap();
    assert_eq!(h.join(join_static("", "i")).error, None);
    assert_eq!(h.describe().members.len(), 1);
}

#[test]
fn groups_that_cannot_be_converted_stay_as_they_are() {
    let mut with_user_data = classic_assignment(&of_t(&[0])).to_vec();
    with_user_data.splice(with_user_data.len() - 4.., [0, 0, 0, 1, 7]);
    let connect = JoinRequest {
        protocol_type: "connect".to_owned(),
        ..join("")
    };
    let mut streams = join("");
    streams.protocols[0].0 = "stream".to_owned();
    for (may_upgrade, request, assignment) in [
        (false, join(""), Bytes::new()),
        (true, connect, Bytes::new()),
        (true, join_with("", &[("range", "junk")]), Bytes::new()),
        (true, join(""), "junk".into()),
        (true, streams, with_user_data.into()),
    ] {
        let mut h = Harness::with(GroupConfig {
            may_upgrade,
            ..config()
        })
        .with_topic(1);
        let id = classic_group(&mut h, request, assignment);
        assert_eq!(h.beat(joining("new")), Err(GroupIdNotFound));
        assert_eq!(h.heartbeat(1, &id), Ok(()));
    }
}

#[test]
fn without_a_downgrade_the_classic_members_get_all_partitions() {
    let mut h = Harness::with(GroupConfig {
        may_downgrade: false,
        ..config()
    })
    .with_topic(2);
    h.beat(joining("new")).unwrap();
    let id = h.join(join("")).member_id;
    h.beat(beat("new", -1)).unwrap();
    assert_eq!(h.heartbeat(3, &id), Err(RebalanceInProgress));
    assert_eq!(h.join(join(&id)).generation_id, 4);
    assert_eq!(synced(&mut h, 4, &id), of_t(&[0, 1]));
    assert!(h.consumer_group().members[0].is_classic);
}

#[test]
fn an_empty_group_takes_the_kind_of_its_next_member_and_keeps_its_offsets() {
    let mut h = Harness::new().with_topic(1);
    h.commit(commit(-1, "", 7));
    for _ in 0..2 {
        assert_eq!(h.beat(joining("new")), Ok((2, Some(vec![0]))));
        h.beat(beat("new", -1)).unwrap();
        h.fail_over();
        let id = classic_group(&mut h, join(""), Bytes::new());
        assert_eq!(
            h.loaded().describe_consumer_group(GROUP),
            Err(GroupIdNotFound)
        );
        h.leave(&[(&id, None)]);
    }
    assert_eq!(h.fetch("t", 0).offset, 7);
}

#[test]
fn a_downgrade_whose_first_append_fails_keeps_its_members() {
    let mut h = Harness::new().with_topic(2);
    let id = classic_group(
        &mut h,
        cooperative("", &[]),
        classic_assignment(&of_t(&[0, 1])),
    );
    h.beat(joining("new")).unwrap();
    h.commits_immediately = false;
    h.send_beat(beat("new", -1));
    h.fail_all(AppendError::NotEnoughReplicas);
    h.commits_immediately = true;
    h.run_for(1_000);
    h.fail_over();
    assert_eq!(h.heartbeat(1, &id), Err(IllegalGeneration));
}

#[test]
fn a_join_of_a_full_group_does_not_convert_it() {
    let mut h = Harness::with(GroupConfig {
        consumer_max_size: 1,
        ..config()
    })
    .with_topic(2);
    let id = classic_group(&mut h, join(""), Bytes::new());
    assert_eq!(h.beat(joining("new")), Err(GroupMaxSizeReached));
    assert_eq!(h.heartbeat(1, &id), Ok(()));
}
