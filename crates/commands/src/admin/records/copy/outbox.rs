//! Collects the records of a copy into chunks for the writer, so that reading and writing overlap. Rules: SE-38.

use strandline_client::{Error, Result};
use strandline_env::Clock;
use strandline_records::Record;
use strandline_schemas::Texts;
use strandline_types::Offset;
use tokio::sync::mpsc::Sender;

use crate::admin::records::copy::target::AgeLimit;
use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::order::Destination;
use crate::admin::records::sink::{FetchSizes, PartitionName, Sink, memory_bytes};
use crate::progress::time;

/// A chunk ends with the record that reaches this size.
const CHUNK_BYTES: usize = 32 << 20;
const MIN_RESPONSE_BYTES: i32 = 1 << 20;

/// Records that are ready for the target.
#[derive(Default)]
pub(super) struct Chunk {
    /// Each has its partition, and its offset in the source.
    pub(super) records: Vec<(i32, Record)>,
    /// For some partitions, the offset before which all selected records are in this chunk or an earlier one.
    pub(super) ends: Vec<(i32, Offset)>,
    /// Whether the reader has passed undecodable or deleted records.
    pub(super) has_omissions: bool,
}

/// What happens to the copies' timestamps.
#[derive(Clone, Copy)]
pub(super) struct Timing {
    pub(super) is_retimed: bool,
    pub(super) age_limit: Option<AgeLimit>,
}

pub(super) struct Outbox<'a> {
    sender: Sender<Chunk>,
    clock: &'a Clock,
    timing: Timing,
    chunk: Chunk,
    chunk_bytes: usize,
    sizes: FetchSizes,
    failure: Option<Error>,
}

impl<'a> Outbox<'a> {
    pub(super) fn new(sender: Sender<Chunk>, clock: &'a Clock, timing: Timing) -> Self {
        Self {
            sender,
            clock,
            timing,
            chunk: Chunk::default(),
            chunk_bytes: 0,
            sizes: FetchSizes::default(),
            failure: None,
        }
    }

    /// Sets [`Chunk::ends`] for the next chunk.
    pub(super) fn set_ends(&mut self, ends: Vec<(PartitionName<'_>, Offset)>) {
        let ends = ends.into_iter().map(|((_, index), end)| (index, end));
        self.chunk.ends = ends.collect();
    }
}

impl<'a> Sink<'a> for Outbox<'_> {
    fn take(&mut self, place: PartitionName<'a>, mut record: Record, _: Texts) -> bool {
        if !self.has_room(place) {
            return false;
        }
        let (topic, index) = place;
        if self.timing.is_retimed {
            record.timestamp = self.clock.now_ms();
        }
        if let Some(AgeLimit { setting, ms }) = self.timing.age_limit
            && (0..self.clock.now_ms().saturating_sub(ms)).contains(&record.timestamp)
        {
            self.failure = Some(Error::Refused(format!(
                "offset {} of partition {topic}-{index} is from {}, and so is older than the target's {setting}: raise that setting, or use --retime",
                record.offset,
                time(record.timestamp)
            )));
            return false;
        }
        self.chunk_bytes += memory_bytes(&record);
        self.chunk.records.push((index, record));
        true
    }

    fn has_room(&self, _: PartitionName<'a>) -> bool {
        self.chunk_bytes < CHUNK_BYTES && self.failure.is_none()
    }

    fn fetch_sizes(&self) -> FetchSizes {
        self.sizes
    }
}

impl<'a> Destination<'a> for Outbox<'_> {
    async fn flush(&mut self, fetcher: &Fetcher<'a>) -> Result<bool> {
        if let Some(error) = &self.failure {
            return Err(error.clone());
        }
        if std::mem::take(&mut self.chunk_bytes) >= CHUNK_BYTES {
            // The rest of the responses is fetched again, so later ones should be smaller.
            self.sizes.response_bytes = (self.sizes.response_bytes / 2).max(MIN_RESPONSE_BYTES);
        }
        let mut chunk = std::mem::take(&mut self.chunk);
        chunk.has_omissions = fetcher.has_omissions();
        let is_empty = chunk.records.is_empty() && chunk.ends.is_empty();
        Ok(is_empty || self.sender.send(chunk).await.is_ok())
    }
}
