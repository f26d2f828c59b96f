//! Tests of consumer groups whose appends are late, fail, or are cut short by a failover.

use strandline_coordinator::{AppendBatch, AppendError};
use strandline_group_coordinator::GroupError::{CoordinatorNotAvailable, NotCoordinator};
use strandline_group_coordinator::{GroupState, TopicAssignment};

use crate::cluster::{beat, joining, of_instance, owning};
use crate::consumers::revoking;
use crate::harness::{GROUP, Harness, REBALANCE_MS, SESSION_MS};

// N-24
#[test]
fn no_response_reveals_what_the_log_lacks() {
    let mut h = revoking();
    h.commits_immediately = false;
    let release = h.send_beat(owning("a", 2, &[0, 1]));
    let take = h.send_beat(beat("b", 3));
    let append = h.appends.pop_front().unwrap();
    assert!(h.appends.is_empty() && !h.has_reply(release));
    h.write(append.batch);
    h.resolve(append.token, Ok(()));
    assert!(h.has_reply(release) && !h.has_reply(take));
    h.fail_over();
    assert_eq!(h.beat_reply(take), Err(NotCoordinator));
}

// G-70
#[test]
fn members_keep_their_sessions_while_the_log_fails_and_then_get_their_assignments() {
    let mut h = revoking();
    h.beat(owning("a", 2, &[0, 1])).unwrap();
    h.commits_immediately = false;
    let take = h.send_beat(beat("b", 3));
    h.time_out_appends();
    assert_eq!(h.beat_reply(take), Err(CoordinatorNotAvailable));
    for _ in 0..SESSION_MS / 500 {
        h.fail_all(AppendError::NotEnoughReplicas);
        h.run_for(1_000);
        for member in ["a", "b"] {
            assert_eq!(h.beat(beat(member, 3)), Err(CoordinatorNotAvailable));
        }
    }
    h.commit_all();
    assert_eq!(h.beat(beat("b", 3)), Ok((3, Some(vec![2, 3]))));
    assert_eq!(
        h.loaded().describe_consumer_group(GROUP),
        Ok(h.consumer_group())
    );
}

#[test]
fn joins_at_the_same_time_share_appends_of_limited_size() {
    let mut h = Harness::new().with_topic(10);
    h.commits_immediately = false;
    let joins: Vec<_> = (0..200)
        .map(|n| h.send_beat(joining(&format!("{n:3000}"))))
        .collect();
    h.commit_all();
    assert!(joins.into_iter().all(|id| h.beat_reply(id).is_ok()));
    assert!((5..20).contains(&h.batches.len()), "{}", h.batches.len());
    assert_eq!(
        h.loaded().describe_consumer_group(GROUP),
        Ok(h.consumer_group())
    );
}

// N-24: one round moves partitions from `z` to `a`, and gives a static member a new id.
#[test]
fn a_log_that_ends_after_any_record_of_a_round_is_repaired() {
    for cut in 0.. {
        let mut h = Harness::new().with_topic(6);
        h.beat(joining("z")).unwrap();
        h.beat(of_instance("i", joining("old"))).unwrap();
        h.beat(beat("z", 2)).unwrap();
        h.commits_immediately = false;
        h.send_beat(of_instance("i", beat("old", -2)));
        for request in [
            joining("a"),
            owning("z", 2, &[]),
            beat("a", 4),
            of_instance("i", joining("new")),
        ] {
            h.send_beat(request);
        }
        let first = h.appends.pop_front().unwrap();
        h.write(first.batch);
        h.resolve(first.token, Ok(()));
        let Some(records) = h.appends[0].batch.records().get(..cut) else {
            assert!(cut > 10);
            break;
        };
        h.write(AppendBatch::Records(records.to_vec()));
        h.commits_immediately = true;
        h.fail_over();
        for _ in 0..3 {
            for member in h.consumer_group().members {
                let mut request = joining(&member.member_id);
                request.instance_id = member.instance_id;
                h.beat(request).unwrap();
            }
        }
        let group = h.consumer_group();
        let topics = group.members.iter().flat_map(|member| &member.assignment);
        let owned: usize = topics
            .map(|topic: &TopicAssignment| topic.partitions.len())
            .sum();
        assert_eq!((group.state, owned), (GroupState::Stable, 6), "cut {cut}");
        assert_eq!(h.loaded().describe_consumer_group(GROUP), Ok(group));
    }
}

#[test]
fn a_member_whose_record_is_too_large_does_not_block_the_group() {
    let mut h = Harness::new().with_topic(2);
    h.beat(joining("a")).unwrap();
    h.commits_immediately = false;
    let mut large = joining("large");
    large.topic_names = Some((0..1000).map(|n| format!("topic-{n}")).collect());
    h.send_beat(large);
    for _ in 0..5 {
        while let Some(append) = h.appends.front() {
            let mut values = append
                .batch
                .records()
                .iter()
                .flat_map(|record| &record.value);
            if values.any(|value| value.len() > 5_000) {
                h.fail_all(AppendError::MessageTooLarge);
            } else if let Some(append) = h.appends.pop_front() {
                h.write(append.batch);
                h.resolve(append.token, Ok(()));
            }
        }
        h.run_for(500);
    }
    h.commits_immediately = true;
    assert!(h.beat(beat("a", 2)).is_ok());
    assert_eq!(h.consumer_group().members.len(), 1);
}

#[test]
fn a_revoking_member_outlasts_a_failing_log() {
    let mut h = revoking();
    h.commits_immediately = false;
    h.send_beat(joining("c"));
    for _ in 0..REBALANCE_MS / 500 {
        h.fail_all(AppendError::NotEnoughReplicas);
        h.run_for(1_000);
        let refused = h.beat(owning("a", 2, &[0, 1]));
        assert_eq!(refused, Err(CoordinatorNotAvailable));
    }
    h.commits_immediately = true;
    h.commit_all();
    assert!(h.beat(owning("a", 2, &[0, 1])).is_ok());
}
