use uuid::Uuid;

use super::*;

fn key(partition: i32) -> PartitionKey {
    PartitionKey {
        topic: "t".into(),
        topic_id: Uuid::nil(),
        partition,
    }
}

fn fetch(partition: i32, offset: i64) -> PartitionFetch {
    PartitionFetch {
        key: key(partition),
        fetch_offset: offset,
        max_bytes: 100,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        log_start_offset: -1,
    }
}

fn request(session_id: i32, epoch: i32, partitions: Vec<PartitionFetch>) -> SessionRequest {
    SessionRequest {
        principal: Principal::anonymous(),
        session_id,
        epoch,
        uses_topic_ids: false,
        is_follower: false,
        max_idle_ms: 1_000,
        partitions,
        forgotten: vec![],
    }
}

fn outcome(has_records: bool, high_watermark: i64) -> PartitionOutcome {
    PartitionOutcome {
        has_records,
        readable_end: high_watermark,
        high_watermark,
        log_start_offset: 0,
        tiered_end: None,
        has_error: false,
        has_divergence_or_replica: false,
    }
}

fn ids() -> impl FnMut() -> i32 {
    let mut next = 0;
    move || {
        next += 1;
        next
    }
}

fn open(sessions: &FetchSessions, n: i32) -> FetchContext {
    sessions
        .begin(
            request(0, 0, (0..n).map(|p| fetch(p, 0)).collect()),
            0,
            ids(),
        )
        .unwrap()
}

#[test]
fn a_sessionless_fetch_makes_no_session() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let context = sessions
        .begin(request(0, -1, vec![fetch(0, 0)]), 0, ids())
        .unwrap();
    assert_eq!((context.session_id(), sessions.len()), (0, 0));
    assert_eq!(context.finish(&[outcome(false, 0)]), [true]);
}

// F-43, F-44
#[test]
fn incremental_responses_include_only_changed_partitions() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let first = open(&sessions, 3);
    let id = first.session_id();
    assert!(id > 0);
    assert_eq!(first.finish(&[outcome(false, 5); 3]), [true; 3]);
    let second = sessions.begin(request(id, 1, vec![]), 1, ids()).unwrap();
    assert_eq!(second.partitions.len(), 3);
    let outcomes = [outcome(false, 5), outcome(true, 5), outcome(false, 6)];
    assert_eq!(second.finish(&outcomes), [false, true, true]);
}

// S-20: without this update, a follower keeps already tiered segments until a new record arrives.
#[test]
fn k7_changed_tiered_end_is_reported_to_the_follower() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let tiered = |end| PartitionOutcome {
        tiered_end: end,
        ..outcome(false, 5)
    };
    let first = open(&sessions, 1);
    first.finish(&[tiered(None)]);
    let answers = [(1, Some(5), true), (2, Some(5), false), (3, Some(7), true)];
    for (epoch, end, is_included) in answers {
        let request = request(first.session_id(), epoch, vec![]);
        let next = sessions.begin(request, 1, ids()).unwrap();
        assert_eq!(
            next.finish(&[tiered(end)]),
            [is_included],
            "tiered to {end:?}"
        );
    }
}

// F-43
#[test]
fn partition_is_included_again_after_an_error() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let first = open(&sessions, 1);
    let id = first.session_id();
    first.finish(&[outcome(false, 5)]);
    let bad = PartitionOutcome {
        has_error: true,
        high_watermark: -1,
        ..outcome(false, -1)
    };
    let second = sessions.begin(request(id, 1, vec![]), 1, ids()).unwrap();
    assert_eq!(second.finish(&[bad]), [true]);
    let third = sessions.begin(request(id, 2, vec![]), 1, ids()).unwrap();
    assert_eq!(third.finish(&[outcome(false, 5)]), [true]);
}

// F-40, F-41
#[test]
fn wrong_id_epoch_or_topic_id_mode_returns_an_error() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let id = open(&sessions, 1).session_id();
    let error = |r| sessions.begin(r, 0, ids()).unwrap_err();
    assert_eq!(error(request(id + 1, 1, vec![])), SessionError::Unknown);
    assert_eq!(error(request(id, 2, vec![])), SessionError::WrongEpoch);
    let by_id = SessionRequest {
        uses_topic_ids: true,
        ..request(id, 1, vec![])
    };
    assert_eq!(error(by_id), SessionError::TopicIdMismatch);
    assert!(sessions.begin(request(id, 1, vec![]), 0, ids()).is_ok());
    assert!(sessions.begin(request(id, 2, vec![]), 0, ids()).is_ok());
    assert_eq!(next_epoch(i32::MAX), 1);
}

// F-42
#[test]
fn partitions_are_changed_added_and_forgotten() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let id = open(&sessions, 2).session_id();
    let change = SessionRequest {
        forgotten: vec![key(1)],
        ..request(id, 1, vec![fetch(0, 77), fetch(5, 3)])
    };
    let context = sessions.begin(change, 0, ids()).unwrap();
    assert_eq!(context.partitions, [fetch(0, 77), fetch(5, 3)]);
}

// F-45
#[test]
fn a_partition_with_data_goes_to_the_end() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let first = open(&sessions, 3);
    first.finish(&[outcome(true, 1), outcome(false, 1), outcome(false, 1)]);
    let second = sessions
        .begin(request(first.session_id(), 1, vec![]), 0, ids())
        .unwrap();
    let order: Vec<i32> = second.partitions.iter().map(|p| p.key.partition).collect();
    assert_eq!(order, [1, 2, 0]);
}

// F-48
#[test]
fn full_cache_evicts_idle_sessions_but_not_recent_ones() {
    let sessions = FetchSessions::new(1, usize::MAX);
    let mut next = 1;
    let mut create = |n: i32, now| {
        next += 1;
        let id = next;
        let partitions = (0..n).map(|p| fetch(p, 0)).collect();
        sessions
            .begin(request(0, 0, partitions), now, || id)
            .unwrap()
            .session_id()
    };
    assert_eq!(create(2, 0), 2);
    assert_eq!(create(3, 1_000), 0, "a recent session is kept");
    assert_ne!(
        create(1, 130_000),
        0,
        "a session idle for over 120 s is evicted"
    );
    let forget = |id| SessionRequest {
        forgotten: vec![key(0)],
        ..request(id, 1, vec![])
    };
    let id = *sessions.entries.lock().keys().next().unwrap();
    let context = sessions.begin(forget(id), 130_001, ids()).unwrap();
    assert_eq!(
        (context.session_id(), sessions.len()),
        (0, 0),
        "empty session is removed"
    );
}

// F-48: limiting the number of sessions does not limit their memory.
#[test]
fn sessions_stay_within_the_memory_limit() {
    let one = partitions::cost(&key(0));
    let sessions = FetchSessions::new(10, 10 * one);
    let mut next = ids();
    let mut begin = |request, now_ms| sessions.begin(request, now_ms, &mut next);
    let fetches = |range: std::ops::Range<i32>| range.map(|p| fetch(p, 0)).collect();
    let first = begin(request(0, 0, fetches(0..6)), 0).unwrap().session_id();
    // The second session would exceed the limit, so the fetch is served without one.
    let second = begin(request(0, 0, fetches(0..5)), 1).unwrap();
    assert_eq!((second.session_id(), second.partitions.len()), (0, 5));
    let third = begin(request(0, 0, fetches(0..4)), 2).unwrap().session_id();
    assert!(first > 0 && third > 0);
    // A session cannot grow past the limit either. Partitions that it already has cost nothing
    // extra.
    assert!(begin(request(third, 1, fetches(0..4)), 3).is_ok());
    let grown = begin(request(third, 2, fetches(4..5)), 4);
    assert_eq!(grown.unwrap_err(), SessionError::Unknown);
    // Removing that session freed memory, and so does forgetting partitions.
    let mut forgetful = request(first, 1, fetches(6..10));
    forgetful.forgotten = (0..6).map(key).collect();
    assert!(begin(forgetful, 5).is_ok());
    assert!(begin(request(0, 0, fetches(0..6)), 6).unwrap().session_id() > 0);
    // Idle sessions are evicted.
    let later = 7 + MIN_EVICTION_AGE_MS;
    assert!(
        begin(request(0, 0, fetches(0..9)), later)
            .unwrap()
            .session_id()
            > 0
    );
    assert_eq!(sessions.len(), 1);
}

/// A follower's session in which all partitions are caught up.
struct IdleFollower {
    sessions: FetchSessions,
    watch: Arc<Watch>,
    tokens: Vec<u64>,
    epoch: i32,
}

impl IdleFollower {
    fn new(partitions: i32) -> Self {
        let sessions = FetchSessions::new(10, usize::MAX);
        let request = SessionRequest {
            is_follower: true,
            ..request(0, 0, (0..partitions).map(|p| fetch(p, 0)).collect())
        };
        let context = sessions.begin(request, 0, ids()).unwrap();
        context.finish(&vec![outcome(false, 0); partitions as usize]);
        Self {
            sessions,
            watch: context.watch().unwrap(),
            tokens: context.tokens_and_reported().0,
            epoch: 0,
        }
    }

    fn fetch(&mut self, listed: Vec<PartitionFetch>, now_ms: i64) -> FetchContext {
        self.epoch += 1;
        let request = SessionRequest {
            is_follower: true,
            ..request(1, self.epoch, listed)
        };
        self.sessions.begin(request, now_ms, ids()).unwrap()
    }
}

fn read_by(context: &FetchContext) -> Vec<i32> {
    context.partitions.iter().map(|p| p.key.partition).collect()
}

#[test]
fn a_follower_reads_only_listed_and_changed_partitions() {
    let mut follower = IdleFollower::new(100);
    assert_eq!(read_by(&follower.fetch(vec![], 0)), [0; 0]);
    follower.watch.wake(follower.tokens[70]);
    assert_eq!(read_by(&follower.fetch(vec![fetch(5, 0)], 0)), [5, 70]);
}

#[test]
fn a_partition_stays_active_until_the_follower_is_caught_up() {
    let failed = PartitionOutcome {
        has_error: true,
        ..outcome(false, 0)
    };
    // Records that were sent, records that did not fit into the response, and an error.
    for result in [outcome(true, 9), outcome(false, 9), failed] {
        let mut follower = IdleFollower::new(100);
        follower.fetch(vec![fetch(5, 0)], 0).finish(&[result]);
        assert_eq!(read_by(&follower.fetch(vec![], 0)), [5]);
        let caught_up = follower.fetch(vec![fetch(5, 9)], 0);
        caught_up.finish(&[outcome(false, 9)]);
        assert_eq!(read_by(&follower.fetch(vec![], 0)), [0; 0]);
    }
}

#[test]
fn a_waiting_fetch_keeps_what_it_must_report_and_adds_what_changed() {
    let mut follower = IdleFollower::new(100);
    let mut context = follower.fetch(vec![fetch(1, 0), fetch(2, 9)], 0);
    follower.watch.wake(follower.tokens[3]);
    context.refresh(&[outcome(false, 0), outcome(false, 9)]);
    assert_eq!(read_by(&context), [2, 3]);
}

//
#[test]
fn a_follower_reads_each_idle_partition_once_per_interval() {
    let mut follower = IdleFollower::new(100);
    let mut read = Vec::new();
    for now_ms in (0..=1_000).step_by(100) {
        let context = follower.fetch(vec![], now_ms);
        assert!(context.partitions.len() <= 10);
        context.finish(&vec![outcome(false, 0); context.partitions.len()]);
        read.extend(read_by(&context));
    }
    read.sort_unstable();
    assert_eq!(read, Vec::from_iter(0..100));
}
