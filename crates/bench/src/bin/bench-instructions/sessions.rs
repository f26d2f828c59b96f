//! Benchmark cases for the session's part of an ordinary fetch. They must cost about the same for any number of
//! idle partitions.

use strandline_fetch_session::{
    ActivePartition, Change, FetchContext, FetchSessions, Interest, PartitionFetch, PartitionKey,
    PartitionOutcome, ReadView, SessionRequest, Token, Watchers,
};
use strandline_types::{IsolationLevel, Offset, Principal};

use crate::Outcome;
use crate::counted::calls;

const SESSION_ID: i32 = 1;

/// A consumer at the tail. Each of its fetches waits for one batch, in another partition than the last.
struct Consumer {
    sessions: FetchSessions,
    watchers: Vec<Watchers>,
    high_watermarks: Vec<Offset>,
}

fn request(epoch: i32, partitions: Vec<PartitionFetch>) -> SessionRequest {
    SessionRequest {
        principal: Principal::anonymous(),
        session_id: SESSION_ID,
        epoch,
        uses_topic_ids: true,
        is_follower: false,
        view: Some(ReadView {
            metadata_offset: Some(0),
            isolation: IsolationLevel::ReadUncommitted,
            has_rack: false,
        }),
        max_idle_ms: 60_000,
        partitions,
        forgotten: Vec::new(),
    }
}

fn position(partition: i32, fetch_offset: Offset) -> PartitionFetch {
    PartitionFetch {
        key: PartitionKey {
            topic: String::new(),
            topic_id: Default::default(),
            partition,
        },
        fetch_offset,
        max_bytes: 1 << 20,
        current_leader_epoch: 0,
        last_fetched_epoch: -1,
        log_start_offset: -1,
        awaits_high_watermark: false,
    }
}

impl Consumer {
    fn new(partitions: i32) -> Outcome<Self> {
        let consumer = Self {
            sessions: FetchSessions::new(1, usize::MAX),
            watchers: (0..partitions).map(|_| Watchers::default()).collect(),
            high_watermarks: (0..partitions).map(|_| 0).collect(),
        };
        let all = (0..partitions).map(|partition| position(partition, 0));
        let opened = consumer
            .sessions
            .begin(request(0, all.collect()), 0, || SESSION_ID);
        let (context, active) = opened.map_err(|error| format!("{error:?}"))?;
        context.finish(&consumer.read(&context, &active).ok_or("no session")?);
        Ok(consumer)
    }

    /// Watches the partitions, and returns their results.
    fn read(
        &self,
        context: &FetchContext,
        partitions: &[ActivePartition],
    ) -> Option<Vec<(Token, PartitionOutcome)>> {
        let watch = context.watch()?;
        let read = |active: &ActivePartition| {
            let index = active.fetch.key.partition as usize;
            self.watchers[index].add(&watch, active.token, Interest::Committed);
            let high_watermark = self.high_watermarks[index];
            let outcome = PartitionOutcome {
                has_records: active.fetch.fetch_offset < high_watermark,
                readable_end: high_watermark,
                high_watermark,
                log_start_offset: 0,
                tiered_end: None,
                has_error: false,
                has_divergence_or_replica: false,
            };
            (active.token, outcome)
        };
        Some(partitions.iter().map(read).collect())
    }

    /// Serves the n-th fetch, while the n-th partition commits a record. Returns which partitions the response has.
    fn fetch(&mut self, request: SessionRequest) -> Option<Vec<bool>> {
        let partition = request.epoch as usize;
        let (context, active) = self.sessions.begin(request, 0, || SESSION_ID).ok()?;
        let before_wait = self.read(&context, &active)?;
        self.high_watermarks[partition] += 1;
        self.watchers[partition].report(Change::Committed);
        let changed = context.refresh(&before_wait);
        Some(context.finish(&self.read(&context, &changed)?))
    }
}

fn fetch_one_batch(partitions: i32) -> Outcome<()> {
    let mut consumer = Consumer::new(partitions)?;
    calls(
        |call| {
            let last_read = i32::try_from(call)?;
            let moved = position(last_read, Offset::from(call > 0));
            Ok(request(last_read + 1, vec![moved]))
        },
        |request| consumer.fetch(request),
        |included| included.as_deref() == Some(&[true]),
    )
}

pub(crate) fn of_100_partitions() -> Outcome<()> {
    fetch_one_batch(100)
}

pub(crate) fn of_10000_partitions() -> Outcome<()> {
    fetch_one_batch(10_000)
}
