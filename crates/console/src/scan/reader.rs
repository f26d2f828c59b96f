//! Fetches the records of a scan, and has them decoded and filtered.
//! Rules: SE-40.
//!
//! **Retries**: a cursor advances only past decoded records, so a new leader repeats and skips none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_client::cursor::Cursor;
use strandline_client::partitions::EARLIEST;
use strandline_client::{Client as _, Retry, check, only};
use strandline_search::Indexer;
use strandline_wire::ErrorCode;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::error::{ApiError, ErrorKind, Result, unavailable};
use crate::kafka::client::Client;
use crate::kafka::partitions::{Fetch, Partitions, Place, has_records};
use crate::scan::filter::Filter;
use crate::scan::output::Output;
use crate::scan::turn::{Passed, Sink, Turn};
use crate::slots::Kind;

pub(crate) const FETCH_BYTES: i32 = 1 << 20;
const WAIT_MS: i32 = 100;
/// A filtering leader has more to do, and each fetch repeats the selector.
const SEARCH_WAIT_MS: i32 = 500;
/// The partitions that a scan has the leaders filter at a time.
const PARALLEL_SEARCHES: usize = 256;
/// A scan is slow after this many bytes, or after this time.
const SLOW_BYTES: u64 = 64 << 20;
const SLOW_TIME: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct Reader {
    pub(crate) partitions: Partitions,
    pub(crate) output: Arc<Output>,
    pub(crate) filter: Arc<Filter>,
    pub(crate) began: Instant,
}

impl Reader {
    /// Advances the cursor by one fetch.
    pub(crate) async fn read(
        &self,
        index: i32,
        cursor: &mut Cursor,
        max_bytes: i32,
        sink: &mut impl Sink,
    ) -> Result<Passed> {
        let places = [Place::of(index, cursor)];
        let data = only(Box::pin(self.fetch(&places, max_bytes)).await?)?;
        Box::pin(self.decode(data, cursor, sink)).await
    }

    /// Returns how many partitions to read at a time. That is `unfiltered` unless the leaders filter them.
    pub(crate) fn parallel_partitions(&self, unfiltered: usize) -> usize {
        match self.filter.encoded_selector {
            Some(_) => PARALLEL_SEARCHES,
            None => unfiltered,
        }
    }

    /// Splits partitions into fetches. Those of one leader share a fetch if it carries a selector.
    pub(crate) fn group<T>(&self, all: Vec<T>, index: impl Fn(&T) -> i32) -> Result<Vec<Vec<T>>> {
        if self.filter.encoded_selector.is_none() {
            return Ok(all.into_iter().map(|one| vec![one]).collect());
        }
        let topic = self.partitions.current()?;
        let mut by_leader = BTreeMap::<_, Vec<T>>::new();
        for one in all {
            let partition = topic.partition(index(&one));
            let leader = partition.and_then(|partition| partition.leader);
            by_leader.entry(leader).or_default().push(one);
        }
        Ok(by_leader.into_values().collect())
    }

    /// Fetches from the first place's leader until some places have a response for [`Reader::decode`].
    /// The caller asks again for the others. `max_bytes` applies to each place.
    pub(crate) async fn fetch(
        &self,
        places: &[Place],
        max_bytes: i32,
    ) -> Result<Vec<PartitionData>> {
        let mut retry = Retry::default();
        loop {
            match self.fetch_once(places, max_bytes).await {
                Ok(usable) => return Ok(usable),
                Err(error) => self.wait(error, &mut retry).await?,
            }
        }
    }

    async fn fetch_once(&self, places: &[Place], max_bytes: i32) -> Result<Vec<PartitionData>> {
        let Some(first) = places.first() else {
            return Ok(Vec::new());
        };
        let selector = self.filter.encoded_selector.clone();
        let fetch = Fetch {
            leader: self.partitions.leader(first.index)?,
            wait_ms: selector.as_ref().map_or(WAIT_MS, |_| SEARCH_WAIT_MS),
            partition_bytes: max_bytes,
            places,
            selector,
        };
        let title = self.partitions.title(first.index);
        let why = format!("{title} waits for the bucket, or for a replay quota");
        let mut obstacle = ErrorKind::Busy.with(why);
        let mut usable = Vec::new();
        for data in self.partitions.fetch(fetch).await? {
            match self.check(&data) {
                Ok(()) if data.error_code != 0 || has_records(&data) => usable.push(data),
                Ok(()) => {}
                Err(error) if error.is_retriable() => obstacle = error,
                Err(error) => return Err(error),
            }
        }
        match usable.is_empty() {
            true => Err(obstacle),
            false => Ok(usable),
        }
    }

    /// Shows the error as the reason for a pause, or returns it if the scan must end.
    pub(crate) async fn wait(&self, error: ApiError, retry: &mut Retry) -> Result<()> {
        self.output.progress.lock().waiting = Some(error.message.clone());
        if error.error == ErrorKind::Busy {
            *retry = Retry::default();
        }
        let clock = self.partitions.client.clock();
        let pause = retry.next_pause(clock.instant(), Client::RETRY_TIME);
        clock
            .sleep(pause.filter(|_| error.is_retriable()).ok_or(error)?)
            .await;
        Ok(())
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.partitions.client.clock().since(self.began)
    }

    /// Fails unless [`Reader::decode`] can use the response.
    pub(crate) fn check(&self, data: &PartitionData) -> Result<()> {
        if data.error_code == ErrorCode::OffsetOutOfRange.code() {
            return Ok(());
        }
        // A leader may learn of a partition later than this broker, so an unknown one is retriable.
        Ok(check(
            &self.partitions.title(data.partition_index),
            data.error_code,
            None,
        )?)
    }

    /// Tests each record, also if the leader has filtered them, because an older one does not.
    pub(crate) async fn decode(
        &self,
        data: PartitionData,
        cursor: &mut Cursor,
        sink: &mut impl Sink,
    ) -> Result<Passed> {
        let index = data.partition_index;
        let before = cursor.remaining();
        if data.error_code != 0 {
            return Box::pin(self.skip_deleted(index, cursor)).await;
        }
        let console = &self.output.console;
        let client = self.partitions.client.clone();
        let received_bytes = data.records.as_ref().map_or(0, |records| records.len());
        let decoder = Arc::clone(&console.decoders).acquire_owned().await;
        let mut own = cursor.clone();
        let mut filled = std::mem::take(sink);
        let topic = self.partitions.topic.name().as_str();
        let turn = Turn::new(Arc::clone(&self.filter), console.registry.get(), topic);
        let job = strandline_env::spawn_blocking(move || {
            let _decoder = decoder;
            let clock = &client.node.host.clock;
            let began = clock.instant();
            let passed = turn.run(data, &mut own, &mut filled);
            // The next fetch waits out the pause.
            client
                .node
                .backend
                .charge(&client.caller, clock.since(began));
            (own, filled, passed)
        });
        let passed;
        (*cursor, *sink, passed) = job.await.map_err(unavailable)?;
        let mut passed = passed.map_err(|why| {
            ErrorKind::Invalid.with(format!(
                "{}: cannot read the batch at offset {}: {why}",
                self.partitions.title(index),
                cursor.next
            ))
        })?;
        self.add_progress(&passed, before - cursor.remaining(), received_bytes);
        if let Some(cause) = passed.undecodable_cause.take() {
            self.output.explain_undecodable(cause).await?;
        }
        Ok(passed)
    }

    fn add_progress(&self, passed: &Passed, offsets: u64, received_bytes: usize) {
        let mut progress = self.output.progress.lock();
        progress.waiting = None;
        progress.scanned_offsets += offsets;
        let report = passed.report;
        progress.scanned_bytes += report.map_or(received_bytes as u64, |done| done.scanned_bytes);
        let is_slow = progress.scanned_bytes > SLOW_BYTES || self.elapsed() > SLOW_TIME;
        if is_slow
            && progress.hint.is_none()
            && self.output.kind() != Kind::Tail
            && report.is_some_and(|report| !report.has_index)
        {
            let fields = Indexer::useful_fields(&self.filter.selector);
            progress.hint = fields.first().map(|field| {
                format!(
                    "this search reads every record. To make it fast, add {field} to the topic's setting strandline.index"
                )
            });
        }
    }

    async fn skip_deleted(&self, index: i32, cursor: &mut Cursor) -> Result<Passed> {
        let title = self.partitions.title(index);
        let first = cursor.next;
        let start = only(self.partitions.list(&[index], EARLIEST).await?)?;
        if start <= first {
            return Err(ErrorKind::Conflict.with(format!(
                "{title} no longer has offset {first}: it was truncated"
            )));
        }
        cursor.seek(start);
        let gap = format!(
            "{title}: the offsets below {start} were deleted before the scan had read them all"
        );
        Ok(Passed {
            gap: Some(gap),
            ..Passed::default()
        })
    }
}
