//! The starts of added partitions (G-65).

use std::sync::Arc;

use strandline_coordinator::{AppendError, Machine};
use strandline_group_coordinator::{
    ConsumerHeartbeatRequest, GroupConfig, OffsetCommitRequest, OffsetFetchQuery, Request,
};

use crate::cluster::{T, beat, joining};
use crate::harness::{GROUP, Harness, commit, commit_topic, config, fetch_from, join};

const DAY_MS: i64 = 86_400_000;

/// Creates or grows `t`, and tells the shard as the broker does.
fn grow(harness: &mut Harness, count: i32) {
    harness.set_topic("t", count);
    let effects = (harness.shard).follow(Arc::new(harness.cluster.clone()), harness.now);
    harness.carry_out(effects);
}

/// Grows `t` without telling the shard.
fn grow_unseen(harness: &mut Harness, count: i32) {
    harness.cluster.version += 1;
    harness.cluster.topics.get_mut("t").unwrap().1 = count;
}

fn commit_to(index: i32, offset: i64) -> OffsetCommitRequest {
    let mut request = commit(-1, "", offset);
    request.topics = vec![commit_topic("t", &[(index, offset)])];
    request.topics[0].id = Some(T);
    request
}

/// Has a commit in the first of two partitions.
fn committed() -> Harness {
    let mut harness = Harness::new().with_topic(2);
    harness.commit(commit_to(0, 5));
    harness
}

/// Returns the partitions that have a start. A new coordinator must agree.
fn starts(harness: &Harness) -> Vec<i32> {
    let loaded = harness.loaded();
    let is_start = |index: &i32| {
        let fetched = harness.fetch("t", *index);
        assert_eq!(fetched, fetch_from(&loaded, "t", *index));
        fetched.is_start
    };
    (0..10).filter(is_start).collect()
}

#[test]
fn only_added_partitions_get_a_start_and_a_commit_replaces_it() {
    let mut harness = committed();
    grow(&mut harness, 4);
    assert_eq!(starts(&harness), [2, 3]);
    let offsets = [0, 1, 2, 3, 4].map(|index| harness.fetch("t", index).offset);
    assert_eq!(offsets, [5, -1, 0, 0, -1]);
    harness.commit(commit_to(2, 0));
    assert_eq!(starts(&harness), [3]);
}

#[test]
fn a_subscription_without_a_commit_suffices_even_if_its_member_then_leaves() {
    let by_regex = ConsumerHeartbeatRequest {
        topic_names: None,
        topic_regex: Some("t.*".to_owned()),
        ..joining("a")
    };
    for request in [joining("a"), by_regex] {
        let mut harness = Harness::new().with_topic(2);
        harness.beat(request).unwrap();
        grow(&mut harness, 3);
        harness.beat(beat("a", -1)).unwrap();
        assert_eq!(starts(&harness), [2]);
    }
    let mut harness = Harness::new().with_topic(2);
    let (ids, _) = harness.stable_group(1);
    grow(&mut harness, 3);
    harness.leave(&[(&ids[0], None)]);
    assert_eq!(starts(&harness), [2]);
}

#[test]
fn a_classic_member_counts_before_its_first_generation_and_only_for_its_topics() {
    let mut harness = Harness::new().with_topic(2);
    harness.set_topic("u", 1);
    let mut other = commit(-1, "", 5);
    other.group_id = "other".to_owned();
    other.topics[0].name = "u".to_owned();
    harness.commit(other);
    harness.park(join(""));
    harness.set_topic("u", 2);
    grow(&mut harness, 3);
    assert_eq!(starts(&harness), [2]);
    assert_eq!(harness.fetch("u", 1).offset, -1);
}

#[test]
fn a_group_gets_no_start_from_a_growth_before_it_used_the_topic() {
    let mut harness = Harness::new().with_topic(2);
    harness.commit(OffsetCommitRequest {
        group_id: "earlier".to_owned(),
        ..commit_to(0, 5)
    });
    // The shard first sees this growth together with the request.
    harness.set_topic("t", 4);
    harness.beat(joining("a")).unwrap();
    assert_eq!(starts(&harness), [0; 0]);
    harness.beat(beat("a", -1)).unwrap();
    grow(&mut harness, 5);
    harness.commit(commit_to(0, 5));
    grow(&mut harness, 6);
    assert_eq!(starts(&harness), [5]);
}

#[test]
fn a_new_coordinator_handles_a_growth_that_none_has_seen() {
    let mut subscribed = Harness::new().with_topic(2);
    subscribed.stable_group(1);
    for mut harness in [committed(), subscribed] {
        grow_unseen(&mut harness, 4);
        harness.fail_over();
        assert_eq!(starts(&harness), [2, 3]);
    }
}

#[test]
fn after_an_upgrade_only_a_growth_since_the_load_began_counts() {
    let mut harness = committed();
    // Release 0.6.0 stores only the commit.
    harness.batches.truncate(1);
    grow_unseen(&mut harness, 3);
    let mut loader = harness.loader();
    loader.set_first_view(Arc::new(harness.cluster.clone()));
    grow_unseen(&mut harness, 4);
    harness.shard.unload();
    harness.shard = harness.next_shard();
    let effects = harness.shard.start(loader, harness.now);
    harness.carry_out(effects);
    assert_eq!(starts(&harness), [3]);
}

#[test]
fn a_start_is_visible_at_once_and_a_failed_append_is_repeated() {
    let mut harness = committed();
    harness.commits_immediately = false;
    grow(&mut harness, 4);
    assert!(harness.fetch("t", 2).is_start);
    harness.fail_all(AppendError::NotEnoughReplicas);
    // The repeated append must not replace this commit.
    harness.send(Request::OffsetCommit(commit_to(2, 9)));
    harness.run_for(1_000);
    harness.commits_immediately = true;
    harness.commit_all();
    harness.run_for(1_000);
    assert_eq!(harness.fetch("t", 2).offset, 9);
    assert_eq!(starts(&harness), [3]);
}

#[test]
fn a_failover_within_a_large_growth_loses_no_start() {
    let mut harness = committed();
    harness.commits_immediately = false;
    grow(&mut harness, 3_000);
    let first = harness.appends.pop_front().unwrap();
    harness.write(first.batch);
    harness.commits_immediately = true;
    harness.fail_over();
    let query = OffsetFetchQuery {
        group_id: GROUP.to_owned(),
        topics: None,
        require_stable: true,
        member: None,
    };
    let all = harness.loaded().fetch_offsets(&query).unwrap();
    assert_eq!(all[0].partitions.len(), 2_999);
}

#[test]
fn a_deleted_start_or_group_stays_deleted() {
    let mut harness = committed();
    grow(&mut harness, 4);
    harness.delete_offsets(&[("t", &[2])]);
    assert_eq!(starts(&harness), [3]);
    harness.delete_group().unwrap();
    harness.commit(commit_to(0, 5));
    assert_eq!(starts(&harness), [0; 0]);
}

#[test]
fn a_recreated_topic_inherits_no_start_but_its_subscribers_get_new_ones() {
    let mut harness = Harness::new().with_topic(1);
    harness.stable_group(1);
    grow(&mut harness, 2);
    harness.set_topic("t", 0);
    grow(&mut harness, 3);
    assert_eq!(starts(&harness), [0; 0]);
    grow(&mut harness, 4);
    assert_eq!(starts(&harness), [3]);
}

#[test]
fn an_undeleted_topic_has_its_starts_and_its_count() {
    let mut harness = committed();
    grow(&mut harness, 3);
    harness.cluster.kept.insert(T, 3);
    harness.set_topic("t", 0);
    harness.run_for(DAY_MS / 2);
    harness.cluster.kept.clear();
    harness.cluster.topics.insert("t".to_owned(), (T, 3));
    grow_unseen(&mut harness, 4);
    harness.fail_over();
    assert_eq!(starts(&harness), [2, 3]);
}

#[test]
fn a_start_expires_with_the_last_commit_in_its_topic_and_leaves_no_record() {
    for (last_commit_day, expected) in [(0, 7), (6, 13)] {
        let daily = GroupConfig {
            offsets_retention_check_interval_ms: DAY_MS,
            ..config()
        };
        let mut harness = Harness::with(daily).with_topic(1);
        harness.commit(commit_to(0, 5));
        let expiry_day = (1..20).find(|day| {
            harness.run_for(DAY_MS);
            if *day == 3 {
                grow(&mut harness, 2);
            }
            if *day == last_commit_day {
                harness.commit(commit_to(0, 6));
            }
            *day > 3 && starts(&harness).is_empty()
        });
        assert_eq!(expiry_day, Some(expected));
        harness.run_for(DAY_MS);
        let records = harness
            .log
            .iter()
            .map(|record| (&record.key, &record.value));
        let compacted = std::collections::BTreeMap::from_iter(records);
        assert!(compacted.values().all(|value| value.is_none()));
    }
}
