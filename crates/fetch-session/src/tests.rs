//! Tests of sessions through the cache, as a fetch handler uses them.

use std::sync::Arc;

use proptest::prelude::*;
use strandline_types::{IsolationLevel, Principal};
use uuid::Uuid;

use crate::cache::MIN_EVICTION_AGE_MS;
use crate::session::next_epoch;
use crate::*;

const VIEW: ReadView = ReadView {
    metadata_offset: Some(1),
    isolation: IsolationLevel::ReadCommitted,
    has_rack: false,
};

/// A fetch that has begun.
#[derive(Debug)]
struct Fetch {
    context: FetchContext,
    partitions: Vec<ActivePartition>,
}

impl Fetch {
    fn begin(
        sessions: &FetchSessions,
        request: SessionRequest,
        now_ms: i64,
        random_id: impl FnMut() -> i32,
    ) -> Result<Self, SessionError> {
        let (context, partitions) = sessions.begin(request, now_ms, random_id)?;
        Ok(Self {
            context,
            partitions,
        })
    }

    fn session_id(&self) -> i32 {
        self.context.session_id()
    }

    fn with_tokens(&self, outcomes: &[PartitionOutcome]) -> Vec<(Token, PartitionOutcome)> {
        assert_eq!(outcomes.len(), self.partitions.len());
        let tokens = self.partitions.iter().map(|active| active.token);
        tokens.zip(outcomes.iter().copied()).collect()
    }

    fn refresh(&mut self, outcomes: &[PartitionOutcome]) {
        self.partitions = self.context.refresh(&self.with_tokens(outcomes));
    }

    fn finish(&self, outcomes: &[PartitionOutcome]) -> Vec<bool> {
        self.context.finish(&self.with_tokens(outcomes))
    }

    fn reads(&self) -> Vec<i32> {
        self.partitions
            .iter()
            .map(|active| active.fetch.key.partition)
            .collect()
    }
}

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
        awaits_high_watermark: false,
    }
}

fn request(session_id: i32, epoch: i32, partitions: Vec<PartitionFetch>) -> SessionRequest {
    SessionRequest {
        principal: Principal::anonymous(),
        session_id,
        epoch,
        uses_topic_ids: false,
        is_follower: false,
        view: Some(VIEW),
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

fn open(sessions: &FetchSessions, n: i32) -> Fetch {
    Fetch::begin(
        sessions,
        request(0, 0, (0..n).map(|p| fetch(p, 0)).collect()),
        0,
        ids(),
    )
    .unwrap()
}

#[test]
fn a_sessionless_fetch_makes_no_session() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let context = Fetch::begin(&sessions, request(0, -1, vec![fetch(0, 0)]), 0, ids()).unwrap();
    assert_eq!((context.session_id(), sessions.count()), (0, 0));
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
    let second = Fetch::begin(&sessions, request(id, 1, vec![]), 1, ids()).unwrap();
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
        let next = Fetch::begin(&sessions, request, 1, ids()).unwrap();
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
    let second = Fetch::begin(&sessions, request(id, 1, vec![]), 1, ids()).unwrap();
    assert_eq!(second.finish(&[bad]), [true]);
    let third = Fetch::begin(&sessions, request(id, 2, vec![]), 1, ids()).unwrap();
    assert_eq!(third.finish(&[outcome(false, 5)]), [true]);
}

// F-40, F-41
#[test]
fn wrong_id_epoch_or_topic_id_mode_returns_an_error() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let id = open(&sessions, 1).session_id();
    let error = |r| Fetch::begin(&sessions, r, 0, ids()).unwrap_err();
    assert_eq!(error(request(id + 1, 1, vec![])), SessionError::Unknown);
    assert_eq!(error(request(id, 2, vec![])), SessionError::WrongEpoch);
    let by_id = SessionRequest {
        uses_topic_ids: true,
        ..request(id, 1, vec![])
    };
    assert_eq!(error(by_id), SessionError::TopicIdMismatch);
    assert!(Fetch::begin(&sessions, request(id, 1, vec![]), 0, ids()).is_ok());
    assert!(Fetch::begin(&sessions, request(id, 2, vec![]), 0, ids()).is_ok());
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
    let context = Fetch::begin(&sessions, change, 0, ids()).unwrap();
    let fetches: Vec<_> = context
        .partitions
        .into_iter()
        .map(|active| active.fetch)
        .collect();
    assert_eq!(fetches, [fetch(0, 77), fetch(5, 3)]);
}

// F-45
#[test]
fn a_partition_with_data_goes_to_the_end() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let first = open(&sessions, 3);
    first.finish(&[outcome(true, 1), outcome(false, 1), outcome(false, 1)]);
    let second = Fetch::begin(&sessions, request(first.session_id(), 1, vec![]), 0, ids()).unwrap();
    assert_eq!(second.reads(), [1, 2, 0]);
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
        Fetch::begin(&sessions, request(0, 0, partitions), now, || id)
            .unwrap()
            .session_id()
    };
    assert_eq!(create(2, 0), 2);
    assert_eq!(create(3, 1_000), 0, "a recent session is kept");
    let id = create(1, 130_000);
    assert_ne!(id, 0, "a session idle for over 120 s is evicted");
    let forget = |id| SessionRequest {
        forgotten: vec![key(0)],
        ..request(id, 1, vec![])
    };
    let context = Fetch::begin(&sessions, forget(id), 130_001, ids()).unwrap();
    assert_eq!(
        (context.session_id(), sessions.count()),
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
    let mut begin = |request, now_ms| Fetch::begin(&sessions, request, now_ms, &mut next);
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
    assert_eq!(sessions.count(), 1);
}

/// A session in which all partitions are caught up. Each partition's token is its index.
struct IdleSession {
    sessions: FetchSessions,
    watch: Arc<Watch>,
    epoch: i32,
    view: Option<ReadView>,
}

impl IdleSession {
    fn new(partitions: i32) -> Self {
        let sessions = FetchSessions::new(10, usize::MAX);
        let first = open(&sessions, partitions);
        first.finish(&vec![outcome(false, 0); partitions as usize]);
        Self {
            sessions,
            watch: first.context.watch().unwrap(),
            epoch: 0,
            view: Some(VIEW),
        }
    }

    fn fetch(&mut self, listed: Vec<PartitionFetch>, now_ms: i64) -> Fetch {
        self.epoch += 1;
        let request = SessionRequest {
            view: self.view,
            ..request(1, self.epoch, listed)
        };
        Fetch::begin(&self.sessions, request, now_ms, ids()).unwrap()
    }
}

#[test]
fn a_fetch_reads_only_listed_and_changed_partitions() {
    let mut session = IdleSession::new(100);
    assert_eq!(session.fetch(vec![], 0).reads(), [0; 0]);
    session.watch.wake(70);
    assert_eq!(session.fetch(vec![fetch(5, 0)], 0).reads(), [5, 70]);
}

#[test]
fn a_partition_stays_active_until_the_client_is_caught_up() {
    let failed = PartitionOutcome {
        has_error: true,
        ..outcome(false, 0)
    };
    // Records that were sent, records that did not fit into the response, and an error.
    for result in [outcome(true, 9), outcome(false, 9), failed] {
        let mut session = IdleSession::new(100);
        session.fetch(vec![fetch(5, 0)], 0).finish(&[result]);
        assert_eq!(session.fetch(vec![], 0).reads(), [5]);
        let caught_up = session.fetch(vec![fetch(5, 9)], 0);
        caught_up.finish(&[outcome(false, 9)]);
        assert_eq!(session.fetch(vec![], 0).reads(), [0; 0]);
    }
}

#[test]
fn a_waiting_fetch_keeps_what_it_must_report_and_adds_what_changed() {
    let mut session = IdleSession::new(100);
    let mut waiting = session.fetch(vec![fetch(1, 0), fetch(2, 9)], 0);
    session.watch.wake(3);
    waiting.refresh(&[outcome(false, 0), outcome(false, 9)]);
    assert_eq!(waiting.reads(), [2, 3]);
}

// F-46
#[test]
fn a_fetch_that_ends_without_its_response_loses_no_change() {
    let mut session = IdleSession::new(100);
    session.watch.wake(3);
    drop(session.fetch(vec![], 0));
    assert_eq!(session.fetch(vec![], 0).reads(), [3]);
}

//
#[test]
fn the_fetches_read_each_idle_partition_once_per_interval() {
    let mut session = IdleSession::new(100);
    let mut read = Vec::new();
    for now_ms in (0..=1_000).step_by(100) {
        let fetch = session.fetch(vec![], now_ms);
        assert!(fetch.partitions.len() <= 10);
        fetch.finish(&vec![outcome(false, 0); fetch.partitions.len()]);
        read.extend(fetch.reads());
    }
    read.sort_unstable();
    assert_eq!(read, Vec::from_iter(0..100));
}

#[test]
fn new_metadata_or_other_options_make_one_fetch_read_all_partitions() {
    let isolation = IsolationLevel::ReadUncommitted;
    let metadata_offset = Some(2);
    for view in [
        ReadView {
            metadata_offset,
            ..VIEW
        },
        ReadView { isolation, ..VIEW },
    ] {
        let mut session = IdleSession::new(10);
        session.view = Some(view);
        session.fetch(vec![], 0).finish(&[outcome(false, 0); 10]);
        assert_eq!(session.fetch(vec![], 0).reads(), [0; 0]);
    }
}

#[test]
fn partitions_that_report_no_changes_are_always_read() {
    let mut session = IdleSession::new(10);
    session.view = None;
    for _ in 0..3 {
        session.fetch(vec![], 0).finish(&[outcome(false, 0); 10]);
    }
}

#[test]
fn a_partition_that_a_full_fetch_lists_twice_is_watched_again() {
    let sessions = FetchSessions::new(10, usize::MAX);
    let listed = vec![fetch(0, 0), fetch(0, 0), fetch(1, 0)];
    let first = Fetch::begin(&sessions, request(0, 0, listed), 0, ids()).unwrap();
    assert_eq!(first.finish(&[outcome(false, 0); 3]), [true; 3]);
    let second = Fetch::begin(&sessions, request(1, 1, vec![]), 0, ids()).unwrap();
    assert_eq!(second.reads(), [0, 1]);
}

/// A step of a history in which partitions commit records while a consumer fetches.
#[derive(Debug, Clone, Copy)]
enum Step {
    Commit(usize),
    /// The fetch waits again, or a new one begins.
    Pass,
    /// The response has room for the records of this many partitions.
    Respond(usize),
}

proptest! {
    // F-6, F-43
    #[test]
    fn a_pass_reads_every_partition_that_has_records_for_the_consumer(
        steps in prop::collection::vec(
            prop_oneof![(0..6usize).prop_map(Step::Commit), Just(Step::Pass), (0..3usize).prop_map(Step::Respond)],
            1..200,
        ),
    ) {
        let mut session = IdleSession::new(6);
        let watchers: [Watchers; 6] = Default::default();
        for (of_partition, token) in watchers.iter().zip(0..) {
            of_partition.add(&session.watch, token, Interest::Committed);
        }
        let mut ends = [0; 6];
        let mut positions = [0; 6];
        let mut listed = Vec::new();
        let mut waiting: Option<(Fetch, Vec<PartitionOutcome>)> = None;
        for step in steps {
            match (step, waiting.take()) {
                (Step::Commit(index), unchanged) => {
                    ends[index] += 1;
                    watchers[index].report(Change::Committed);
                    waiting = unchanged;
                }
                (Step::Respond(mut room), Some((current, mut outcomes))) => {
                    for (index, result) in current.reads().into_iter().zip(&mut outcomes) {
                        result.has_records &= room > 0;
                        if result.has_records {
                            room -= 1;
                            positions[index as usize] = result.high_watermark;
                            listed.push(fetch(index, result.high_watermark));
                        }
                    }
                    current.finish(&outcomes);
                }
                (_, last) => {
                    let current = match last {
                        None => session.fetch(std::mem::take(&mut listed), 0),
                        Some((mut current, outcomes)) => {
                            current.refresh(&outcomes);
                            current
                        }
                    };
                    let is_read_if_needed = |index: usize| positions[index] == ends[index] || current.reads().contains(&(index as i32));
                    prop_assert!((0..6).all(is_read_if_needed));
                    let read = |active: &ActivePartition| {
                        let index = active.fetch.key.partition as usize;
                        watchers[index].add(&session.watch, active.token, Interest::Committed);
                        outcome(positions[index] < ends[index], ends[index])
                    };
                    let outcomes = current.partitions.iter().map(read).collect();
                    waiting = Some((current, outcomes));
                }
            }
        }
    }
}
