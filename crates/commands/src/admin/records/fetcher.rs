//! Fetches partitions from their leaders.
//!
//! **Consistency**: all records of a pinned topic come from the topic with that id.
//!
//! **Retries**: a cursor advances only past records that were printed, so a retry repeats none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use futures::future::join_all;
use strandline_client::partitions::{EARLIEST, FetchLimits, Lookup, Wanted, fetch};
use strandline_client::slow_reads::{FIRST_WAIT_MS, has_records, longer_wait};
use strandline_client::{Client, Error, Router, To, check, worst};
use strandline_node::cursor::Cursor;
use strandline_types::{Offset, TopicId};
use strandline_wire::ErrorCode;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::admin::records::decoder::Decoder;
use crate::admin::records::printer::Printer;
use crate::exit::print_error;

const PARTITION_BYTES: i32 = 4 << 20;
const RESPONSE_BYTES: i32 = 16 << 20;
pub(super) const MAX_DECOMPRESSED_BYTES: usize = 1 << 30;
/// How long a replay accepts only empty responses.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);

/// A topic's name, and a partition's index.
pub(super) type PartitionName<'a> = (&'a str, i32);

/// Receives the records.
pub(super) enum Sink<'s, 'a> {
    Print(&'s mut Printer),
    /// Gets only their offsets, so nothing is decoded.
    Count(&'s mut dyn FnMut(PartitionName<'a>, Offset)),
}

impl Sink<'_, '_> {
    fn is_full(&self) -> bool {
        matches!(self, Self::Print(printer) if printer.is_full())
    }
}

pub(super) struct Fetcher<'a> {
    router: &'a Router,
    is_committed: bool,
    pub(super) cursors: BTreeMap<PartitionName<'a>, Cursor>,
    /// Whether the last round has moved a cursor.
    has_advanced: bool,
    advanced_at: Instant,
    /// Whether records were deleted before they could be read.
    pub(super) has_skipped: bool,
    pub(super) decoder: Option<Decoder>,
    /// The partitions whose leaders have unread records.
    backlogs: BTreeSet<PartitionName<'a>>,
    /// How long those leaders may take. It grows while their reads from tiered storage time out.
    read_wait_ms: i32,
}

impl<'a> Fetcher<'a> {
    pub(super) fn new(router: &'a Router, is_committed: bool) -> Self {
        Self {
            router,
            is_committed,
            cursors: BTreeMap::new(),
            has_advanced: true,
            advanced_at: router.clock().instant(),
            has_skipped: false,
            decoder: None,
            backlogs: BTreeSet::new(),
            read_wait_ms: FIRST_WAIT_MS,
        }
    }

    /// Starts over with other partitions.
    pub(super) fn replace_cursors(&mut self, cursors: BTreeMap<PartitionName<'a>, Cursor>) {
        self.cursors = cursors;
        self.backlogs.clear();
        self.has_advanced = true;
    }

    /// Returns whether all cursors have reached their ends. Fails if they have ends, but have stalled.
    pub(super) fn is_done(&mut self) -> Result<bool, Error> {
        let clock = self.router.clock();
        let Some(((topic, index), cursor)) =
            self.cursors.iter().find(|entry| entry.1.remaining() > 0)
        else {
            return Ok(true);
        };
        if self.has_advanced || cursor.end == Offset::MAX {
            self.advanced_at = clock.instant();
        } else if clock.since(self.advanced_at) > STALL_TIMEOUT {
            return Err(Error::Unavailable(format!(
                "partition {topic}-{index} returns no records at offset {}; check the bucket",
                cursor.next
            )));
        }
        Ok(false)
    }

    /// Sends one fetch to each leader of an unfinished partition.
    pub(super) async fn round(&mut self, sink: &mut Sink<'_, 'a>) -> Result<(), Error> {
        let mut by_leader = BTreeMap::<_, Vec<_>>::new();
        for (&(topic, index), cursor) in self.cursors.iter().filter(|entry| entry.1.remaining() > 0)
        {
            let leader = self
                .router
                .leaders(topic)
                .await?
                .get(index as usize)
                .copied()
                .unwrap_or(-1);
            by_leader.entry(leader).or_default().push((
                topic,
                self.router.pinned_id(topic),
                index,
                -1,
                cursor.next,
            ));
        }
        // An idle leader must not delay a busy one.
        let idle_ms = if self.has_advanced { 0 } else { FIRST_WAIT_MS };
        let calls = by_leader.into_iter().map(|(leader, wanted)| {
            let has_backlog = wanted
                .iter()
                .any(|partition| self.backlogs.contains(&(partition.0, partition.2)));
            let wait_ms = if has_backlog {
                self.read_wait_ms
            } else {
                idle_ms
            };
            let limits = FetchLimits {
                wait_ms,
                partition_bytes: PARTITION_BYTES,
                max_bytes: RESPONSE_BYTES,
            };
            self.fetch(leader, wanted, limits)
        });
        let responses = join_all(calls).await;
        let mut results = Vec::new();
        let waited_for = std::mem::take(&mut self.backlogs);
        self.has_advanced = false;
        for response in responses {
            let all = response.unwrap_or_else(|error| {
                results.push(Err(error));
                Vec::new()
            });
            let mut slow = all
                .iter()
                .filter(|entry| waited_for.contains(&entry.0))
                .peekable();
            if slow.peek().is_some() && !slow.any(|entry| has_records(&entry.1)) {
                self.read_wait_ms = longer_wait(self.read_wait_ms);
            }
            for (place, data) in all {
                results.push(self.read(place, data, sink).await);
            }
        }
        worst(results)
    }

    async fn fetch(
        &self,
        leader: i32,
        wanted: Vec<Wanted<'a>>,
        limits: FetchLimits,
    ) -> Result<Vec<(PartitionName<'a>, PartitionData)>, Error> {
        let ids = BTreeMap::from_iter(wanted.iter().map(|&(topic, id, ..)| (topic, id)));
        let names = BTreeMap::from_iter(ids.iter().map(|(topic, id)| (*id, *topic)));
        let response = fetch(self.router, leader, wanted, limits, self.is_committed).await?;
        let mut all = Vec::new();
        for fetched in response.responses {
            let id = TopicId(fetched.topic_id);
            let topic = match id.is_zero() {
                true => ids
                    .get_key_value(fetched.topic.as_str())
                    .map(|(topic, _)| topic),
                false => names.get(&id),
            };
            let Some(&topic) = topic else { continue };
            if id.is_zero() {
                // This leader has looked the topic up by its name.
                self.router.confirm_topic(To::Broker(leader), topic).await?;
            }
            let partitions = fetched.partitions.into_iter();
            all.extend(partitions.map(|data| ((topic, data.partition_index), data)));
        }
        Ok(all)
    }

    async fn read(
        &mut self,
        place: PartitionName<'a>,
        data: PartitionData,
        sink: &mut Sink<'_, 'a>,
    ) -> Result<(), Error> {
        let (topic, index) = place;
        let Some(cursor) = self.cursors.get_mut(&place).filter(|_| !sink.is_full()) else {
            return Ok(());
        };
        let title = format!("partition {topic}-{index}");
        let before = cursor.next;
        let visible = if self.is_committed {
            data.last_stable_offset
        } else {
            data.high_watermark
        };
        if data.error_code == ErrorCode::OffsetOutOfRange.code() {
            let starts = Lookup::new(self.router, topic, &[index])
                .list(EARLIEST)
                .await?;
            let start = starts.into_values().find(|start| *start > before);
            cursor.next = start.ok_or_else(|| {
                Error::Refused(format!(
                    "{title} no longer has offset {before}: it was truncated or recreated"
                ))
            })?;
            let last = cursor.next.min(cursor.end) - 1;
            print_error(&format!(
                "{title}: offsets {before} to {last} were deleted before they could be read"
            ));
            self.has_skipped = true;
            cursor.seek(cursor.next);
        } else {
            check(&title, data.error_code, None)?;
            let read = cursor.read(data, MAX_DECOMPRESSED_BYTES, &mut |record| {
                match (&mut *sink, &mut self.decoder) {
                    (Sink::Count(count), _) => count(place, record.offset),
                    (Sink::Print(_), Some(decoder)) => return decoder.enqueue(record),
                    (Sink::Print(printer), None) => {
                        printer.print(topic, index, record, [None, None])
                    }
                }
                match sink.is_full() {
                    true => ControlFlow::Break(()),
                    false => ControlFlow::Continue(()),
                }
            });
            if let Sink::Print(printer) = sink
                && let Some(decoder) = &mut self.decoder
            {
                decoder.print(topic, index, cursor, printer).await?;
            }
            read.map_err(|error| {
                Error::Refused(format!(
                    "{title}: cannot read the batch at offset {}: {error}",
                    cursor.next
                ))
            })?;
        }
        self.has_advanced |= cursor.next > before;
        if cursor.next < visible {
            self.backlogs.insert(place);
        }
        Ok(())
    }
}
