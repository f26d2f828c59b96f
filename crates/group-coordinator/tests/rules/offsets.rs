//! Tests of OffsetFetch, OffsetDelete, expiry and topic deletion (G-55, G-59…G-61, X-18).

use strandline_coordinator::AppendError;
use strandline_group_coordinator::{
    FetchedOffset, GroupError, GroupState, JoinRequest, OffsetCommitRequest, OffsetFetchQuery,
    Request,
};

use crate::harness::{
    GROUP, Harness, commit, commit_topic, config, join, offset_delete, subscription,
};

const WEEK_MS: i64 = 7 * 24 * 3_600_000;

fn commit_all_of(topics: &[(&str, &[(i32, i64)])]) -> OffsetCommitRequest {
    let topics = topics
        .iter()
        .map(|(name, offsets)| commit_topic(name, offsets));
    OffsetCommitRequest {
        topics: topics.collect(),
        ..commit(-1, "", 0)
    }
}

// G-55: an unknown group, topic or partition is not an error.
#[test]
fn fetch_without_a_commit_returns_minus_one() {
    let mut harness = Harness::new();
    let absent = harness.fetch("t", 3);
    assert_eq!(
        (absent.partition, absent.offset, absent.leader_epoch),
        (3, -1, -1)
    );
    assert_eq!((&*absent.metadata, absent.error), ("", None));
    harness.commit(commit(-1, "", 5));
    assert_eq!(harness.fetch("t", 3), absent);
    assert_eq!(harness.fetch("u", 3), absent);
}

// G-53: if a commit lists a partition twice, the last offset wins, also after a failover.
#[test]
fn last_offset_wins_for_a_duplicate_partition() {
    let mut harness = Harness::new();
    harness.commit(commit_all_of(&[("t", &[(0, 5), (0, 7)])]));
    assert_eq!(harness.fetch("t", 0).offset, 7);
    harness.fail_over();
    assert_eq!(harness.fetch("t", 0).offset, 7);
}

// G-55: a null topic list returns all committed offsets.
#[test]
fn null_topic_list_fetches_all_offsets() {
    let mut harness = Harness::new();
    let query = OffsetFetchQuery {
        member: None,
        group_id: GROUP.to_owned(),
        topics: None,
        require_stable: false,
    };
    assert!(harness.shard.fetch_offsets(&query).unwrap().is_empty());
    harness.send(Request::OffsetCommit(commit_all_of(&[
        ("b", &[(1, 11), (0, 10)]),
        ("a", &[(0, 1)]),
    ])));
    harness.commits_immediately = false;
    harness.send(Request::OffsetCommit(commit_all_of(&[("c", &[(0, 9)])])));
    let topics = harness.shard.fetch_offsets(&query).unwrap();
    let flat: Vec<_> = topics
        .iter()
        .flat_map(|t| {
            t.partitions
                .iter()
                .map(|p| (&*t.name, p.partition, p.offset))
        })
        .collect();
    assert_eq!(flat, [("a", 0, 1), ("b", 0, 10), ("b", 1, 11)]);
    assert_eq!(topics.len(), 2);
}

// G-59: OffsetDelete needs an existing group and skips subscribed topics.
#[test]
fn offsets_of_subscribed_topics_cannot_be_deleted() {
    let mut harness = Harness::new();
    let missing = harness.delete_offsets(&[("t", &[0])]);
    assert_eq!(missing.error, Some(GroupError::GroupIdNotFound));
    assert!(missing.topics.is_empty());

    harness.send(Request::OffsetCommit(commit_all_of(&[
        ("t", &[(0, 1)]),
        ("u", &[(0, 2), (1, 3)]),
    ])));
    harness.stable_group(1);
    let reply = harness.delete_offsets(&[("t", &[0]), ("u", &[0, 9])]);
    assert_eq!(reply.error, None);
    assert_eq!(
        reply.topics[0].partitions,
        [(0, Some(GroupError::GroupSubscribedToTopic))]
    );
    assert_eq!(reply.topics[1].partitions, [(0, None), (9, None)]);
    assert_eq!(harness.fetch("t", 0).offset, 1);
    assert_eq!(harness.fetch("u", 0).offset, -1);
    assert_eq!(harness.fetch("u", 1).offset, 3);
    harness.fail_over();
    assert_eq!(harness.fetch("u", 0).offset, -1);
}

// G-59: a duplicate partition is deleted once and appears once in the response.
#[test]
fn a_partition_named_twice_is_deleted_once() {
    let mut harness = Harness::new();
    harness.commit(commit_all_of(&[("u", &[(0, 2), (1, 3)])]));
    let before = harness.log.len();
    let reply = harness.delete_offsets(&[("u", &[1, 0, 1, 9, 9, 0])]);
    assert_eq!(
        reply.topics[0].partitions,
        [(1, None), (0, None), (9, None)]
    );
    assert_eq!(harness.log.len(), before + 2);
    assert_eq!(harness.fetch("u", 0).offset, -1);
    assert!(harness.loaded().describe_group(GROUP).is_err());
}

// G-59: if the members' metadata cannot be parsed, no offset may be deleted.
#[test]
fn group_with_unknown_subscriptions_keeps_its_offsets() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    let connect = JoinRequest {
        protocol_type: "connect".to_owned(),
        ..join("")
    };
    let (ids, _) = harness.stable_group_of(vec![connect]);
    assert_eq!(
        harness.delete_offsets(&[("t", &[0])]).error,
        Some(GroupError::NonEmptyGroup)
    );
    harness.leave(&[(&ids[0], None)]);
    assert_eq!(harness.delete_offsets(&[("t", &[0])]).error, None);
    assert_eq!(harness.fetch("t", 0).offset, -1);

    // A consumer with malformed metadata may subscribe to any topic.
    harness.commit(commit(-1, "", 5));
    harness.stable_group_of(vec![crate::harness::join_with("", &[("range", "odd")])]);
    let reply = harness.delete_offsets(&[("t", &[0])]);
    assert_eq!(
        reply.topics[0].partitions[0].1,
        Some(GroupError::GroupSubscribedToTopic)
    );
}

// G-59: subscriptions are unknown until the first join phase ends.
#[test]
fn offsets_stay_while_the_first_members_join() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    harness.park(join(""));
    let reply = harness.delete_offsets(&[("t", &[0])]);
    assert_eq!(
        reply.topics[0].partitions[0].1,
        Some(GroupError::GroupSubscribedToTopic)
    );
}

// G-59, G-70: the deletion waits for its tombstones.
#[test]
fn a_deletion_waits_for_its_append() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    harness.commits_immediately = false;
    let id = harness.send(Request::OffsetDelete(offset_delete(&[("t", &[0])])));
    assert!(!harness.has_reply(id));
    assert_eq!(harness.fetch("t", 0).offset, 5);
    harness.fail_all(AppendError::NotLeaderOrFollower);
    let strandline_group_coordinator::Reply::OffsetDelete(reply) = harness.reply(id) else {
        panic!("not a deletion")
    };
    assert_eq!(reply.error, Some(GroupError::NotCoordinator));
    assert_eq!(harness.fetch("t", 0).offset, 5);
}

// G-59: a deletion does not remove an offset that is committed after it.
#[test]
fn a_commit_after_a_deletion_stays() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    harness.commits_immediately = false;
    harness.send(Request::OffsetCommit(commit(-1, "", 6)));
    harness.send(Request::OffsetDelete(offset_delete(&[("t", &[0])])));
    harness.send(Request::OffsetCommit(commit(-1, "", 7)));
    harness.commit_all();
    assert_eq!(harness.fetch("t", 0).offset, 7);
    assert_eq!(
        crate::harness::fetch_from(&harness.loaded(), "t", 0).offset,
        7
    );
}

// G-60: in a simple group, each offset's retention starts when it is committed.
#[test]
fn simple_offsets_expire_by_their_age() {
    let mut harness = Harness::new();
    harness.commit(commit_all_of(&[("t", &[(0, 1)])]));
    harness.run_for(WEEK_MS / 2);
    harness.send(Request::OffsetCommit(commit_all_of(&[("t", &[(1, 2)])])));
    harness.run_for(WEEK_MS / 2 - 1);
    assert_eq!(harness.fetch("t", 0).offset, 1);
    harness.run_for(600_000);
    assert_eq!(harness.fetch("t", 0).offset, -1);
    assert_eq!(harness.fetch("t", 1).offset, 2);
    harness.run_for(WEEK_MS / 2);
    assert!(
        !harness.group_exists(),
        "the group is deleted with its last offset"
    );
    assert!(harness.loaded().describe_group(GROUP).is_err());
}

// I-5
#[test]
fn a_copied_offset_lasts_a_whole_retention_from_the_promotion() {
    let mut harness = Harness::new();
    harness.cluster.imported_until_ms = Some(i64::MAX);
    harness.set_topic("t", 2);
    let mut request = commit_all_of(&[("t", &[(0, 1), (1, 2)])]);
    request.topics[0].partitions[0].leader_epoch = FetchedOffset::COPIED_EPOCH;
    harness.commit(request);
    harness.run_for(2 * WEEK_MS);
    assert_eq!(
        [0, 1].map(|partition| harness.fetch("t", partition).offset),
        [1, -1]
    );
    harness.cluster.imported_until_ms = Some(harness.now.wall_ms);
    harness.set_topic("t", 2);
    harness.run_for(WEEK_MS - 1);
    assert_eq!(harness.fetch("t", 0).offset, 1);
    harness.run_for(600_000);
    assert!(!harness.group_exists());
}

// G-60: retention starts when a consumer group becomes empty. The age of its offsets does not
// matter.
#[test]
fn retention_starts_when_the_group_becomes_empty() {
    let mut harness = Harness::new();
    let (ids, generation) = harness.stable_group(1);
    harness.commit(commit(generation, &ids[0], 5));
    for _ in 0..WEEK_MS / 5_000 + 1 {
        harness.run_for(5_000);
        assert_eq!(harness.heartbeat(generation, &ids[0]), Ok(()));
    }
    harness.leave(&[(&ids[0], None)]);
    harness.run_for(WEEK_MS - 1);
    assert_eq!(harness.fetch("t", 0).offset, 5);
    harness.run_for(600_000);
    assert!(!harness.group_exists());
    assert!(harness.loaded().describe_group(GROUP).is_err());
}

// G-60: in a stable group, only the offsets of unsubscribed topics expire.
#[test]
fn subscribed_topics_do_not_expire() {
    let mut harness = Harness::with(strandline_group_coordinator::GroupConfig {
        offsets_retention_ms: 1_000_000,
        ..config()
    });
    harness.send(Request::OffsetCommit(commit_all_of(&[
        ("t", &[(0, 1)]),
        ("u", &[(0, 2)]),
    ])));
    let (ids, generation) = harness.stable_group(1);
    for round in 0..400 {
        harness.run_for(5_000);
        assert_eq!(harness.heartbeat(generation, &ids[0]), Ok(()));
        if round == 300 {
            let mut late = commit_all_of(&[("v", &[(0, 3)])]);
            late.generation_id = generation;
            late.member_id = ids[0].clone();
            assert_eq!(harness.commit(late), None);
        }
    }
    assert_eq!(harness.fetch("t", 0).offset, 1);
    assert_eq!(harness.fetch("u", 0).offset, -1);
    assert_eq!(harness.fetch("v", 0).offset, 3);
}

// G-60, X-18: no offset expires while a group rebalances or while its subscriptions are unknown.
#[test]
fn nothing_expires_in_a_rebalance() {
    let mut harness = Harness::with(strandline_group_coordinator::GroupConfig {
        offsets_retention_ms: 1_000_000,
        ..config()
    });
    let slow = JoinRequest {
        session_timeout_ms: 1_800_000,
        rebalance_timeout_ms: 1_800_000,
        ..join("")
    };
    harness.send(Request::OffsetCommit(commit_all_of(&[("u", &[(0, 2)])])));
    let (ids, generation) = harness.stable_group_of(vec![slow.clone(), slow.clone()]);
    harness.park(JoinRequest {
        member_id: ids[0].clone(),
        ..slow
    });
    harness.run_for(1_790_000);
    assert_eq!(harness.state(), GroupState::PreparingRebalance);
    assert_eq!(harness.fetch("u", 0).offset, 2);
    assert_eq!(
        harness.heartbeat(generation, &ids[1]),
        Err(GroupError::RebalanceInProgress)
    );

    let mut harness = Harness::with(strandline_group_coordinator::GroupConfig {
        offsets_retention_ms: 1_000_000,
        ..config()
    });
    harness.send(Request::OffsetCommit(commit_all_of(&[("u", &[(0, 2)])])));
    let connect = JoinRequest {
        protocol_type: "connect".to_owned(),
        session_timeout_ms: 1_800_000,
        ..join("")
    };
    harness.stable_group_of(vec![connect]);
    harness.run_for(1_790_000);
    assert_eq!(harness.fetch("u", 0).offset, 2);
}

// G-54, G-60: an explicit expiry overrides the configured retention.
#[test]
fn explicit_expiry_overrides_retention() {
    let mut harness = Harness::new();
    let long = OffsetCommitRequest {
        retention_time_ms: Some(2 * WEEK_MS),
        ..commit(-1, "", 5)
    };
    harness.commit(long);
    let short = commit_all_of(&[("u", &[(0, 2)])]);
    harness.commit(OffsetCommitRequest {
        retention_time_ms: Some(1),
        ..short
    });
    harness.run_for(600_000);
    assert_eq!(harness.fetch("u", 0).offset, -1);
    harness.run_for(WEEK_MS + 600_000);
    assert_eq!(harness.fetch("t", 0).offset, 5);
    harness.run_for(WEEK_MS);
    assert!(!harness.group_exists());
}

// G-60: an offset that is being committed again does not expire.
#[test]
fn in_flight_commit_prevents_expiry() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    harness.run_for(WEEK_MS - 10);
    harness.commits_immediately = false;
    let id = harness.send(Request::OffsetCommit(commit(-1, "", 6)));
    harness.run_for(600_000);
    assert!(!harness.has_reply(id));
    harness.commit_all();
    assert_eq!(harness.fetch("t", 0).offset, 6);
    assert_eq!(
        crate::harness::fetch_from(&harness.loaded(), "t", 0).offset,
        6
    );
}

// G-60: if the tombstones of expired offsets cannot be written, the next scan retries.
#[test]
fn a_failed_expiry_is_tried_again() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    harness.commits_immediately = false;
    harness.run_for(WEEK_MS + 600_000);
    assert_eq!(harness.state(), GroupState::Dead);
    harness.fail_all(AppendError::NotEnoughReplicas);
    assert_eq!(
        (harness.state(), harness.fetch("t", 0).offset),
        (GroupState::Empty, 5)
    );
    harness.commits_immediately = true;
    harness.run_for(600_000);
    assert!(!harness.group_exists());
}

// G-60: the next scan deletes an Empty group without offsets.
#[test]
fn empty_group_without_offsets_is_deleted() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(1);
    harness.leave(&[(&ids[0], None)]);
    harness.run_for(600_000);
    assert!(!harness.group_exists());
    assert!(harness.loaded().describe_group(GROUP).is_err());
}

// G-59, G-60: as in Kafka, a simple group outlives its last offset until the next scan.
#[test]
fn simple_group_without_offsets_exists_until_it_is_deleted_or_scanned() {
    for is_deleted in [true, false] {
        let mut harness = Harness::new();
        harness.commit(commit_all_of(&[("t", &[(0, 1)])]));
        harness.delete_offsets(&[("t", &[0])]);
        assert!(harness.group_exists());
        match is_deleted {
            true => assert_eq!(harness.delete_group(), Ok(())),
            false => harness.run_for(600_000),
        }
        assert!(!harness.group_exists());
    }
}

// G-61: deleting a topic deletes its offsets in any group state, including in-flight commits.
#[test]
fn topic_deletion_removes_offsets() {
    let mut harness = Harness::new();
    harness.send(Request::OffsetCommit(commit_all_of(&[
        ("t", &[(0, 1)]),
        ("u", &[(0, 2)]),
    ])));
    let (ids, generation) = harness.stable_group(1);
    harness.commits_immediately = false;
    let id = harness.send(Request::OffsetCommit(commit(generation, &ids[0], 9)));
    harness.topics_deleted(&["t", "other"]);
    harness.commit_all();
    assert!(harness.has_reply(id));
    assert_eq!(harness.fetch("t", 0).offset, -1);
    assert_eq!(harness.fetch("u", 0).offset, 2);
    assert_eq!(
        crate::harness::fetch_from(&harness.loaded(), "t", 0).offset,
        -1
    );
}

// G-61: a recreated topic must not inherit offsets, even if the tombstones could not be written.
#[test]
fn topic_deletion_removes_offsets_even_if_the_append_fails() {
    let mut harness = Harness::new();
    harness.commit(commit(-1, "", 5));
    harness.commits_immediately = false;
    harness.topics_deleted(&["t"]);
    harness.fail_all(AppendError::NotEnoughReplicas);
    assert_eq!(harness.fetch("t", 0).offset, -1);
}

// G-61: a topic that is recreated while the shard loads must not inherit the old offsets.
#[test]
fn topic_deletion_during_loading_removes_offsets() {
    let mut harness = Harness::new();
    harness.send(Request::OffsetCommit(commit_all_of(&[
        ("t", &[(0, 1)]),
        ("u", &[(0, 2)]),
    ])));
    let loader = harness.loader();
    harness.shard = harness.next_shard();
    harness.topics_deleted(&["t"]);
    let effects = harness.shard.start(loader, harness.now);
    harness.carry_out(effects);
    for shard in [&harness.shard, &harness.loaded()] {
        assert_eq!(crate::harness::fetch_from(shard, "t", 0).offset, -1);
        assert_eq!(crate::harness::fetch_from(shard, "u", 0).offset, 2);
    }
    // A later load does not repeat the deletion.
    harness.commit(commit(-1, "", 7));
    harness.fail_over();
    assert_eq!(harness.fetch("t", 0).offset, 7);
}

// G-61: the loader lists its topics so that the caller can detect deletions that the shard missed.
#[test]
fn loader_lists_topics_with_offsets() {
    let mut harness = Harness::new();
    harness.send(Request::OffsetCommit(commit_all_of(&[
        ("t", &[(0, 1)]),
        ("u", &[(0, 2)]),
    ])));
    let topics: Vec<_> = harness.loader().topics_with_offsets().into_iter().collect();
    assert_eq!(topics, ["t", "u"]);
}

// G-33: the group's subscription is the union of its members' subscriptions.
#[test]
fn subscriptions_of_all_members_protect_offsets() {
    let mut harness = Harness::new();
    harness.send(Request::OffsetCommit(commit_all_of(&[
        ("a", &[(0, 1)]),
        ("b", &[(0, 2)]),
    ])));
    let of = |topic: &str| JoinRequest {
        protocols: vec![("range".to_owned(), subscription(&[topic]))],
        ..join("")
    };
    harness.stable_group_of(vec![of("a"), of("b")]);
    let reply = harness.delete_offsets(&[("a", &[0]), ("b", &[0])]);
    for topic in reply.topics {
        assert_eq!(
            topic.partitions[0].1,
            Some(GroupError::GroupSubscribedToTopic)
        );
    }
}

// G-3, G-60: a group with a pending member id is not deleted.
#[test]
fn a_pending_id_keeps_an_empty_group() {
    let mut harness = Harness::new();
    let (ids, _) = harness.stable_group(1);
    harness.leave(&[(&ids[0], None)]);
    let join_v4 = JoinRequest {
        require_known_member_id: true,
        session_timeout_ms: 1_800_000,
        ..join("")
    };
    let id = harness.join(join_v4.clone()).member_id;
    harness.run_for(600_000);
    assert_eq!(harness.state(), GroupState::Empty);
    harness.park(JoinRequest {
        member_id: id,
        ..join_v4
    });
}
