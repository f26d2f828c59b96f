//! Tests of loading, failover and unloading (G-40, G-71).

use strandline_coordinator::{CoordinatorRecord, Machine, Now, RecordError, RequestId};
use strandline_group_coordinator::{
    DeleteGroupRequest, GroupConfig, GroupError, GroupMetadata, GroupShard, GroupState,
    HeartbeatRequest, LeaveRequest, ListGroupsFilter, Loader, OffsetFetchQuery, RecordKey, Reply,
    Request,
};

use crate::harness::{
    DELAY_MS, GROUP, Harness, SESSION_MS, commit, config, fetch_from, join, join_static,
    offset_delete, sync,
};

/// An arbitrary time for calls whose result does not depend on the time.
const ANY_TIME: Now = Now {
    wall_ms: 0,
    monotonic_ms: 0,
};

fn every_request() -> Vec<Request> {
    vec![
        Request::Join(join("m")),
        Request::Sync(sync(1, "m", &[])),
        Request::Leave(LeaveRequest {
            group_id: GROUP.to_owned(),
            members: Vec::new(),
        }),
        Request::OffsetCommit(commit(-1, "", 5)),
        Request::OffsetDelete(offset_delete(&[("t", &[0])])),
        Request::DeleteGroup(DeleteGroupRequest {
            group_id: GROUP.to_owned(),
        }),
    ]
}

fn heartbeat() -> Request {
    Request::Heartbeat(HeartbeatRequest {
        group_id: GROUP.to_owned(),
        generation_id: 1,
        member_id: "m".to_owned(),
        group_instance_id: None,
    })
}

fn assert_refuses(shard: &mut GroupShard, error: GroupError) {
    for request in every_request() {
        let expected = request.refusal(error);
        let effects = shard.handle(RequestId(1), request, ANY_TIME);
        assert_eq!(effects.replies, [(RequestId(1), expected)]);
        assert!(effects.appends.is_empty());
    }
    let query = OffsetFetchQuery {
        member: None,
        group_id: GROUP.to_owned(),
        topics: None,
        require_stable: true,
    };
    assert_eq!(shard.fetch_offsets(&query), Err(error));
    assert_eq!(shard.describe_group(GROUP), Err(error));
    assert_eq!(shard.list_groups(&ListGroupsFilter::default()), Err(error));
}

// G-71, G-40, X-14: a loading shard rejects all requests except heartbeats.
#[test]
fn loading_shard_rejects_all_requests_except_heartbeats() {
    let mut shard = GroupShard::new(GroupConfig::default(), Box::new(uuid::Uuid::nil));
    assert_refuses(&mut shard, GroupError::CoordinatorLoadInProgress);
    let effects = shard.handle(RequestId(9), heartbeat(), ANY_TIME);
    assert_eq!(effects.replies, [(RequestId(9), Reply::Heartbeat(Ok(())))]);
    assert!(!shard.is_active());
    shard.start(Loader::new(), ANY_TIME);
    assert!(shard.is_active());
}

// G-71: an unloaded shard returns NOT_COORDINATOR.
#[test]
fn an_unloaded_shard_is_not_the_coordinator() {
    let mut harness = Harness::new();
    harness.stable_group(1);
    harness.shard.unload();
    assert_refuses(&mut harness.shard, GroupError::NotCoordinator);
    let effects = harness.shard.handle(RequestId(9), heartbeat(), ANY_TIME);
    let refusal = Reply::Heartbeat(Err(GroupError::NotCoordinator));
    assert_eq!(effects.replies, [(RequestId(9), refusal)]);
    assert_eq!(harness.shard.next_deadline_ms(), None);
}

// G-71: all pending requests get a response when leadership moves.
#[test]
fn unloading_fails_all_pending_requests() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group_of(vec![join_static("", "a"), join("")]);
    harness.commits_immediately = false;
    let restart = harness.park(join_static("", "a"));
    let follower = harness.send(Request::Join(join(&ids[1])));
    let commit_id = harness.send(Request::OffsetCommit(commit(1, &ids[1], 5)));
    let mut other = join("");
    other.group_id = "other".to_owned();
    let parked = harness.park(other);
    let mut simple = commit(-1, "", 5);
    simple.group_id = "simple".to_owned();
    let simple_id = harness.send(Request::OffsetCommit(simple));
    let delete = harness.send(Request::DeleteGroup(DeleteGroupRequest {
        group_id: "simple".to_owned(),
    }));
    let token = harness.appends[0].token;
    harness.fail_over();
    for id in [restart, parked] {
        assert_eq!(
            harness.join_reply(id).error,
            Some(GroupError::NotCoordinator)
        );
    }
    for id in [commit_id, simple_id] {
        let error = harness.commit_reply(id).topics[0].partitions[0].1;
        assert_eq!(error, Some(GroupError::NotCoordinator));
    }
    assert_eq!(
        harness.reply(delete),
        Reply::DeleteGroup(Err(GroupError::NotCoordinator))
    );
    assert!(harness.has_reply(follower));
    // Results of earlier appends are ignored.
    harness.resolve(token, Ok(()));
}

// G-71: a failover restores groups and offsets, restarts sessions and drops rebalance timers.
#[test]
fn stable_group_survives_failover() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group_of(vec![join_static("", "i"), join("")]);
    harness.commit(commit(generation, &ids[1], 5));
    let before = harness.describe();
    harness.run_for(SESSION_MS - 1);
    harness.fail_over();
    assert_eq!(harness.describe(), before);
    assert_eq!(harness.fetch("t", 0).leader_epoch, 7);
    harness.run_for(SESSION_MS - 1);
    assert_eq!(harness.heartbeat_as(generation, &ids[0], Some("i")), Ok(()));
    assert_eq!(harness.heartbeat(generation, &ids[1]), Ok(()));
    let id = harness.send_sync(generation, &ids[1], &[]);
    assert_eq!(harness.sync_reply(id).assignment, ids[1].as_bytes());
    // An unchanged join starts a rebalance only if it comes from the leader.
    assert_eq!(harness.join(join(&ids[1])).generation_id, generation);
    harness.park(join_static(&ids[0], "i"));
    assert_eq!(harness.join(join(&ids[1])).generation_id, generation + 1);
}

// G-71: a loaded member times out if it does not contact the new coordinator.
#[test]
fn loaded_members_time_out() {
    let mut harness = Harness::new();
    harness.stable_group(3);
    harness.fail_over();
    assert_eq!(harness.state(), GroupState::Stable);
    harness.run_for(SESSION_MS);
    assert_eq!(harness.state(), GroupState::Empty);
}

// G-71: a failover discards a rebalance in progress, and its members must join again.
#[test]
fn failover_discards_a_rebalance_in_progress() {
    let mut harness = Harness::new();
    let parked = harness.park(join(""));
    harness.fail_over();
    assert_eq!(
        harness.join_reply(parked).error,
        Some(GroupError::NotCoordinator)
    );
    assert!(!harness.group_exists());
    let (ids, _) = harness.stable_group(1);
    harness.park(join(""));
    harness.fail_over();
    assert_eq!(harness.state(), GroupState::Stable);
    assert_eq!(harness.heartbeat(1, &ids[0]), Ok(()));
}

// Unknown keys are ignored, and the last record of each known key wins.
#[test]
fn last_record_of_a_key_wins() {
    let offset = |offset: i64| {
        let mut harness = Harness::new();
        harness.commit(commit(-1, "", offset));
        harness.log.remove(0)
    };
    let mut loader = Loader::new();
    let first = offset(1);
    let last = offset(2);
    let feed = |loader: &mut Loader, record: &CoordinatorRecord| {
        loader.feed(&record.key, record.value.as_deref()).unwrap();
    };
    feed(&mut loader, &last);
    loader.feed(&first.key, None).unwrap();
    feed(&mut loader, &first);
    feed(&mut loader, &last);
    for version in [4_u8, 9, 17, 23, 99] {
        loader
            .feed(&[0, version, 1, 2, 3], Some(b"whatever"))
            .unwrap();
    }
    assert_eq!(loader.ignored_count(), 5);
    // Tombstones for keys that never existed.
    loader
        .feed(&RecordKey::encode_group("ghost").unwrap(), None)
        .unwrap();
    loader
        .feed(&RecordKey::encode_offset("ghost", "t", 0).unwrap(), None)
        .unwrap();
    let mut shard = GroupShard::new(config(), Box::new(uuid::Uuid::nil));
    shard.start(loader, ANY_TIME);
    assert_eq!(fetch_from(&shard, "t", 0).offset, 2);
    assert_eq!(
        shard
            .list_groups(&ListGroupsFilter::default())
            .unwrap()
            .len(),
        1
    );
}

// A corrupt record returns an error and can be skipped.
#[test]
fn corrupt_record_can_be_skipped() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    let record = &harness.log[0];
    let mut loader = Loader::new();
    loader.feed(&record.key, record.value.as_deref()).unwrap();
    let value = record.value.as_deref().unwrap();
    assert!(loader.feed(&record.key, Some(&value[..7])).is_err());
    assert_eq!(
        loader.feed(b"\x00", None),
        Err(RecordError::Truncated("key version"))
    );
    assert_eq!(
        loader.feed(&record.key, Some(b"\x00\x09")),
        Err(RecordError::ValueVersion(9))
    );
    let mut shard = GroupShard::new(config(), Box::new(uuid::Uuid::nil));
    shard.start(loader, ANY_TIME);
    assert_eq!(fetch_from(&shard, "t", 0).offset, 5);
}

// G-71: a record whose leader is not a member still loads as a valid group.
#[test]
fn a_loaded_group_always_has_a_leader() {
    let mut harness = Harness::new();
    harness.stable_group(2);
    let record = harness.log.last().unwrap().clone();
    let mut value = GroupMetadata::decode(record.value.as_ref().unwrap()).unwrap();
    value.leader = Some("unknown".to_owned());
    let mut loader = Loader::new();
    loader
        .feed(&record.key, Some(&value.encode().unwrap()))
        .unwrap();
    let mut shard = GroupShard::new(config(), Box::new(uuid::Uuid::nil));
    shard.start(loader, ANY_TIME);
    shard.check().unwrap();
}

// G-1: a group that exceeds `group.max.size` rebalances after loading.
#[test]
fn a_loaded_group_that_is_too_large_rebalances() {
    let mut harness = Harness::new();
    harness.stable_group(3);
    let mut loader = Loader::new();
    for record in &harness.log {
        loader.feed(&record.key, record.value.as_deref()).unwrap();
    }
    let mut shard = GroupShard::new(
        GroupConfig {
            max_size: 2,
            ..config()
        },
        Box::new(uuid::Uuid::nil),
    );
    shard.start(loader, ANY_TIME);
    shard.check().unwrap();
    assert_eq!(
        shard.describe_group(GROUP).unwrap().state,
        GroupState::PreparingRebalance
    );
}

// G-71: timers from before a failover do not affect the new shard.
#[test]
fn a_restarted_shard_has_fresh_deadlines() {
    let mut harness = Harness::new();
    harness.park(join(""));
    harness.fail_over();
    assert_eq!(
        harness.shard.next_deadline_ms(),
        Some(harness.now.monotonic_ms + 600_000)
    );
    harness.run_for(DELAY_MS);
}
