//! Follows the ends of a topic's partitions. Each leader has its own fetch, so a slow one delays no other.
//! Rules: SE-43.

mod positions;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use strandline_calls::skips::Skips;
use strandline_client::Retry;
use strandline_client::cursor::Cursor;
use strandline_types::{BrokerId, Offset};
use strandline_wire::messages::fetch_response::PartitionData;

use crate::error::{ErrorKind, Result, json_line};
use crate::kafka::partitions::{Bounds, Fetch, Place, has_records};
use crate::model::messages::Event;
use crate::scan::key_notice;
use crate::scan::matches::Matches;
use crate::scan::range::{self, Part, Selection};
use crate::scan::reader::{FETCH_BYTES, Reader};
use crate::scan::tail::positions::Positions;

/// A fetch delivers its newest matches, and counts the others as omitted.
const MAX_MATCHES: usize = 500;
const WAIT_MS: i32 = 500;
/// The pause between two fetches from one leader.
const PACE: Duration = Duration::from_millis(20);
/// A tail reports a transaction that has hidden records for this long.
const LONG_TRANSACTION: Duration = Duration::from_secs(3);
/// A forgotten tab must not keep its slot.
const MAX_TIME: Duration = Duration::from_secs(3600);
/// At a tail's pace, a larger selector would cost more than the records that it saves.
const MAX_SENT_SELECTOR_BYTES: usize = 64 << 10;

pub(crate) struct Tail {
    reader: Reader,
    /// The records before these are delivered.
    next: Mutex<Positions>,
    /// The partitions at the tail's start. A resumed tail omits no record before their ends.
    bounds: BTreeMap<i32, Bounds>,
    /// Where each partition last waited for a transaction, and since when. A report removes the time.
    held: Mutex<BTreeMap<i32, (Offset, Option<Instant>)>>,
    /// Whether it also follows the partitions that are added later.
    has_all: bool,
}

impl Tail {
    pub(crate) async fn begin(
        reader: Reader,
        selection: &Selection,
        cursor: Option<&str>,
    ) -> Result<Self> {
        let bounds = reader.partitions.bounds(&selection.indexes).await?;
        let topic_id = reader.partitions.topic.id();
        let next = match cursor {
            None => Positions::from_iter(bounds.iter().map(|bounds| (bounds.index, bounds.end))),
            Some(cursor) => {
                positions::parse(cursor, topic_id, &selection.indexes, selection.has_all)
                    .ok_or_else(|| {
                        ErrorKind::Invalid.with(
                            "cursor does not belong to a tail of this topic and these partitions",
                        )
                    })?
            }
        };
        let each = bounds.into_iter().map(|bounds| (bounds.index, bounds));
        Ok(Self {
            next: Mutex::new(next),
            bounds: each.collect(),
            held: Mutex::default(),
            has_all: selection.has_all,
            reader,
        })
    }

    pub(crate) async fn run(self) -> Result<()> {
        let output = &self.reader.output;
        self.publish_cursor();
        let result = output.with_progress(Box::pin(self.follow())).await;
        output.end(result, Some(self.cursor())).await
    }

    fn cursor(&self) -> String {
        positions::format(self.reader.partitions.topic.id(), &self.next.lock())
    }

    fn publish_cursor(&self) {
        let cursor = self.cursor();
        self.reader.output.progress.lock().cursor = Some(cursor);
    }

    async fn follow(&self) -> Result<()> {
        let parts = Vec::from_iter(self.bounds.values().map(|bounds| Part {
            index: bounds.index,
            offsets: bounds.start..bounds.end,
            disk_start: bounds.disk_start,
            skips: Skips::default(),
        }));
        if let Some(notice) = key_notice::notice(&self.reader, &parts).await {
            self.reader.output.notice(notice).await?;
        }
        let mut polls = FuturesUnordered::new();
        let mut busy = BTreeSet::new();
        while self.reader.elapsed() <= MAX_TIME {
            for (leader, places) in self.idle(&busy)? {
                busy.extend(places.iter().map(|place| place.index));
                polls.push(async move {
                    if let Err(error) = self.poll(leader, &places).await {
                        // A tail outlasts any outage.
                        self.reader.wait(error, &mut Retry::default()).await?;
                    }
                    Result::Ok(places)
                });
            }
            for place in polls.next().await.transpose()?.unwrap_or_default() {
                busy.remove(&place.index);
            }
        }
        Err(ErrorKind::OverLimit.with("the tail has reached its limit of one hour"))
    }

    fn idle(&self, busy: &BTreeSet<i32>) -> Result<BTreeMap<Option<BrokerId>, Vec<Place>>> {
        let topic = self.reader.partitions.current()?;
        let mut next = self.next.lock();
        if self.has_all {
            let added = next.len()..topic.partitions().len();
            next.extend(added.map(|index| (index as i32, 0)));
        }
        let mut by_leader = BTreeMap::<_, Vec<_>>::new();
        for (&index, &offset) in next.iter().filter(|entry| !busy.contains(entry.0)) {
            let leader = topic
                .partition(index)
                .and_then(|partition| partition.leader);
            let offsets = offset..Offset::MAX;
            by_leader
                .entry(leader)
                .or_default()
                .push(Place { index, offsets });
        }
        Ok(by_leader)
    }

    fn long_transaction(&self, data: &PartitionData) -> Option<String> {
        let index = data.partition_index;
        let offset = data.last_stable_offset;
        if !self.reader.partitions.is_committed || !(0..data.high_watermark).contains(&offset) {
            return None;
        }
        let now = self.reader.output.console.node.host.clock.instant();
        let mut all = self.held.lock();
        let held = all.entry(index).or_insert((offset, Some(now)));
        if held.0 != offset {
            *held = (offset, Some(now));
        }
        held.1
            .take_if(|since| now.duration_since(*since) >= LONG_TRANSACTION)?;
        Some(range::open_transaction(&format!(
            "offset {offset} of partition {index}"
        )))
    }

    async fn poll(&self, leader: Option<BrokerId>, places: &[Place]) -> Result<()> {
        let Reader {
            partitions,
            output,
            filter,
            ..
        } = &self.reader;
        let has_backlog = places.iter().any(|place| {
            let bounds = self.bounds.get(&place.index);
            bounds.is_some_and(|bounds| place.offsets.start < bounds.end)
        });
        let selector = filter.encoded_selector.clone();
        let fetch = Fetch {
            leader: leader.map_or_else(|| partitions.leader(places[0].index), Ok)?,
            partition_bytes: if has_backlog {
                FETCH_BYTES / 4
            } else {
                4 * FETCH_BYTES
            },
            wait_ms: WAIT_MS,
            selector: selector.filter(|field| field.len() <= MAX_SENT_SELECTOR_BYTES),
            places,
        };
        let mut found = Matches {
            limit: MAX_MATCHES,
            keeps_last: !has_backlog,
            ..Matches::default()
        };
        let mut reached = Positions::new();
        let mut result = Ok(());
        for data in partitions.fetch(fetch).await? {
            result = result.and(self.read(data, &mut found, &mut reached).await);
        }
        let each = found.kept.into_iter();
        let lines = each.map(|found| json_line(&Event::Message(found.message)));
        output.write(lines.collect()).await?;
        // A cursor must never be ahead of the lines.
        if !reached.is_empty() {
            self.next.lock().extend(reached);
            self.publish_cursor();
        }
        output.progress.lock().omitted += found.omitted;
        output.progress.lock().undecodable += found.undecodable;
        result?;
        output.progress.lock().waiting = None;
        output.console.node.host.clock.sleep(PACE).await;
        Ok(())
    }

    async fn read(
        &self,
        data: PartitionData,
        found: &mut Matches,
        reached: &mut Positions,
    ) -> Result<()> {
        let output = &self.reader.output;
        if let Some(notice) = self.long_transaction(&data) {
            output.notice(notice).await?;
        }
        self.reader.check(&data)?;
        let index = data.partition_index;
        let is_useful = !found.is_full() && (data.error_code != 0 || has_records(&data));
        let Some(next) = self.next.lock().get(&index).copied().filter(|_| is_useful) else {
            return Ok(());
        };
        found.disk_start = self
            .bounds
            .get(&index)
            .map_or(0, |bounds| bounds.disk_start);
        let mut cursor = Cursor::new(next..Offset::MAX);
        if let Some(gap) = self.reader.decode(data, &mut cursor, found).await?.gap {
            output.notice(gap).await?;
        }
        reached.insert(index, cursor.next);
        Ok(())
    }
}
