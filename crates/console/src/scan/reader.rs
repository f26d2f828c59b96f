//! Fetches, decodes and filters the records of a scan, within its limits.
//!
//! **Retries**: a cursor advances only past decoded records, so a new leader repeats and skips none.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_client::partitions::EARLIEST;
use strandline_client::{Client as _, Retry, check, only};
use strandline_node::cursor::Cursor;
use strandline_records::Record;
use strandline_schemas::Texts;
use strandline_wire::ErrorCode;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::error::{ApiError, ErrorKind, Result, unavailable};
use crate::kafka::client::Client;
use crate::kafka::partitions::Partitions;
use crate::scan::decoding::Decoding;
use crate::scan::filter::Filter;
use crate::scan::output::Output;
use crate::scan::preview;

pub(crate) const FETCH_BYTES: i32 = 1 << 20;
const MAX_TIME: Duration = Duration::from_secs(3600);
const MAX_SCANNED_BYTES: u64 = 10 << 30;
const MAX_DECOMPRESSED_BYTES: usize = 32 << 20;
/// A decoder serves another scan after this many bytes of records.
const TURN_BYTES: usize = 8 << 20;
/// What a key or value counts that cannot be decoded, because it may have cost a request to the registry.
const UNDECODED_BYTES: usize = 4 << 10;

pub(crate) struct Reader {
    pub(crate) partitions: Partitions,
    pub(crate) output: Arc<Output>,
    pub(crate) filter: Option<Arc<Filter>>,
    pub(crate) began: Instant,
}

/// Receives the matches on a decoder's thread. It must copy what it keeps, because a record pins its whole batch.
pub(crate) trait Sink: Default + Send + 'static {
    fn accept(&mut self, partition: i32, record: Record, texts: Texts) -> ControlFlow<()>;
}

/// What a read has passed over.
#[derive(Default)]
pub(crate) struct Passed {
    pub(crate) bytes: usize,
    pub(crate) first_ms: Option<i64>,
    pub(crate) last_ms: Option<i64>,
    /// Describes the offsets that were deleted before the read.
    pub(crate) gap: Option<String>,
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
        let data = Box::pin(self.fetch(index, cursor, max_bytes)).await?;
        Box::pin(self.decode(data, cursor, sink)).await
    }

    async fn fetch(&self, index: i32, cursor: &Cursor, max_bytes: i32) -> Result<PartitionData> {
        let mut retry = Retry::default();
        let partitions = &self.partitions;
        loop {
            self.check_limits()?;
            let attempt = async {
                let data = only(
                    partitions
                        .fetch(
                            partitions.leader(index)?,
                            &[(index, cursor.next)],
                            max_bytes,
                            100,
                        )
                        .await?,
                )?;
                self.check(&data).map(|()| data)
            };
            match attempt.await {
                Ok(data)
                    if data.error_code != 0
                        || data
                            .records
                            .as_ref()
                            .is_some_and(|records| !records.is_empty()) =>
                {
                    return Ok(data);
                }
                Ok(_) => {
                    let why = format!(
                        "{} waits for the bucket, or for a replay quota",
                        partitions.title(index)
                    );
                    self.wait(ErrorKind::Busy.with(why), &mut retry).await?;
                }
                Err(error) => self.wait(error, &mut retry).await?,
            }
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

    pub(crate) fn check_limits(&self) -> Result<()> {
        let limit = if self.output.console.node.host.clock.since(self.began) > MAX_TIME {
            "one hour"
        } else if self.output.progress.lock().scanned_bytes > MAX_SCANNED_BYTES {
            "10 GiB"
        } else {
            return Ok(());
        };
        Err(ErrorKind::OverLimit.with(format!("the scan has reached its limit of {limit}")))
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
        let client = self.partitions.client.clone();
        let bytes = data.records.as_ref().map_or(0, |records| records.len());
        let turn = Arc::clone(&self.output.console.decoders)
            .acquire_owned()
            .await;
        let mut own = cursor.clone();
        let mut filled = std::mem::take(sink);
        let filter = self.filter.clone();
        let mut decoding = Decoding::new(
            self.output.console.registry.clone(),
            self.partitions.topic.name().as_str(),
        );
        let job = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let clock = &client.node.host.clock;
            let began = clock.instant();
            let passed = pass(
                data,
                &mut own,
                filter.as_deref(),
                &mut decoding,
                &mut |record, texts| filled.accept(index, record, texts),
            );
            // The next fetch waits out the pause.
            client
                .node
                .backend
                .charge(&client.caller, clock.since(began));
            (own, filled, passed)
        });
        let passed;
        (*cursor, *sink, passed) = job.await.map_err(unavailable)?;
        let mut progress = self.output.progress.lock();
        progress.waiting = None;
        progress.scanned_bytes += bytes as u64;
        progress.scanned_offsets += before - cursor.remaining();
        match passed {
            // The next read starts at the bad batch, and reports it.
            (passed, _) if cursor.remaining() < before => Ok(passed),
            (_, why) => Err(ErrorKind::Invalid.with(format!(
                "{}: cannot read the batch at offset {}: {why}",
                self.partitions.title(index),
                cursor.next
            ))),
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

/// Also returns the reason in case the cursor has not moved.
fn pass(
    data: PartitionData,
    cursor: &mut Cursor,
    filter: Option<&Filter>,
    decoding: &mut Decoding,
    accept: &mut dyn FnMut(Record, Texts) -> ControlFlow<()>,
) -> (Passed, String) {
    // Records outside the times also count toward the turn.
    let times = std::mem::replace(&mut cursor.times, i64::MIN..=i64::MAX);
    let mut passed = Passed::default();
    let mut undecoded = None;
    let result = cursor.read(data, MAX_DECOMPRESSED_BYTES, &mut |record| {
        passed.bytes += preview::size(&record);
        passed.last_ms = Some(record.timestamp);
        passed.first_ms = passed.first_ms.or(passed.last_ms);
        if times.contains(&record.timestamp) {
            let texts = decoding.texts(&record);
            if filter.is_some() && decoding.outage.is_some() {
                undecoded = Some(record.offset);
                return ControlFlow::Break(());
            }
            passed.bytes += texts
                .iter()
                .flatten()
                .map(|text| text.as_ref().map_or(UNDECODED_BYTES, String::len))
                .sum::<usize>();
            if filter.is_none_or(|filter| filter.matches(&record, &texts)) {
                accept(record, texts)?;
            }
        }
        if passed.bytes < TURN_BYTES {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    });
    cursor.times = times;
    // A filter would miss the matches in records that it cannot decode.
    if let Some(offset) = undecoded
        && let Some(outage) = &decoding.outage
    {
        cursor.next = offset;
        return (passed, outage.to_string());
    }
    (
        passed,
        result.map_or_else(
            |error| error.to_string(),
            |()| "it is incomplete".to_owned(),
        ),
    )
}
