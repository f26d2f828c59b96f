//! Fetches partitions from their leaders.
//!
//! **Consistency**: all records of a pinned topic come from the topic with that id.
//!
//! **Retries**: a cursor advances only past records that the sink has taken, so a retry repeats none.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use strandline_calls::search::{SCAN_TAG, ScanReport};
use strandline_client::cursor::Cursor;
use strandline_client::partitions::{
    EARLIEST, FetchLimits, Lookup, Scanned, Search, fetch, search,
};
use strandline_client::slow_reads::{FIRST_WAIT_MS, has_records, longer_wait};
use strandline_client::{Client, Error, Router, To, check, worst};
use strandline_records::BatchHeader;
use strandline_types::{Offset, TopicId};
use strandline_wire::ErrorCode;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::admin::records::find::filter::Filter;
use crate::admin::records::find::scans::{Scans, advice};
use crate::admin::records::sink::{FetchSizes, PartitionName, Sink};
use crate::admin::user_text::note;
use crate::exit::print_error;
use crate::progress::{count, size};

/// How long a replay accepts only empty responses.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
/// A search may need several reads from the bucket before it has any result.
const SEARCH_WAIT_MS: i32 = 1000;
/// At the end of the log, a larger selector costs more than the few records that it saves.
const MAX_FOLLOWING_SELECTOR_BYTES: usize = 64 << 10;
/// A partition with at most this many unread offsets is at the end of the log.
const MAX_FOLLOWING_OFFSETS: i64 = 2000;

pub(super) struct Fetcher<'a> {
    pub(super) router: &'a Router,
    pub(super) is_committed: bool,
    pub(super) cursors: BTreeMap<PartitionName<'a>, Cursor>,
    pub(super) filter: Filter,
    scans: Scans<'a>,
    /// A progress line reads it while the fetcher works.
    pub(super) effort: Rc<Cell<Effort>>,
    started_at: Instant,
    /// When the first of the last rounds without any progress has ended.
    stalled_at: Option<Instant>,
    /// Whether records were deleted before they could be read.
    has_skipped: bool,
    /// The topics whose responses have lacked offsets, as after a compaction or a leader's filter.
    pub(super) thinned_topics: BTreeSet<&'a str>,
    /// The end of each partition in its leader's last response.
    visible_ends: BTreeMap<PartitionName<'a>, Offset>,
    /// How long leaders with unread records may take. It grows while their reads from tiered storage time out.
    read_wait_ms: i32,
    /// A lower limit would give a batch only to the first partition of a fetch.
    largest_batch_bytes: usize,
}

/// The work of a fetcher so far, for a progress line.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Effort {
    left_offsets: u64,
    scanned_bytes: u64,
}

impl std::fmt::Display for Effort {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.scanned_bytes > 0 {
            write!(f, "scanned {}, ", size(self.scanned_bytes))?;
        }
        write!(f, "{} left to read", count(self.left_offsets, "offset"))
    }
}

impl<'a> Fetcher<'a> {
    pub(super) fn new(router: &'a Router, is_committed: bool, filter: Filter) -> Self {
        Self {
            router,
            is_committed,
            cursors: BTreeMap::new(),
            filter,
            scans: Scans::default(),
            effort: Rc::default(),
            started_at: router.clock().instant(),
            stalled_at: None,
            has_skipped: false,
            thinned_topics: BTreeSet::new(),
            visible_ends: BTreeMap::new(),
            read_wait_ms: FIRST_WAIT_MS,
            largest_batch_bytes: 1,
        }
    }

    /// Starts over with other partitions. Returns the previous ones.
    pub(super) fn replace_cursors(
        &mut self,
        cursors: BTreeMap<PartitionName<'a>, Cursor>,
    ) -> BTreeMap<PartitionName<'a>, Cursor> {
        self.visible_ends.clear();
        self.stalled_at = None;
        std::mem::replace(&mut self.cursors, cursors)
    }

    /// Returns whether a cursor has passed records that were deleted or undecodable.
    pub(super) fn has_omissions(&self) -> bool {
        self.has_skipped || self.filter.findings.undecodable > 0
    }

    /// Returns the partitions that may have more records now. One without an end counts until it has caught up.
    pub(super) fn unread(&self) -> Vec<PartitionName<'a>> {
        let unread = self.cursors.iter().filter(|(place, cursor)| {
            let visible = self.visible_ends.get(*place);
            let has_caught_up = visible.is_some_and(|end| cursor.next >= *end);
            cursor.remaining() > 0 && !(cursor.end == Offset::MAX && has_caught_up)
        });
        unread.map(|(place, _)| *place).collect()
    }

    /// Returns whether all cursors have reached their ends. Fails if they have ends, but have stalled.
    pub(super) fn is_done(&self) -> Result<bool, Error> {
        let Some(((topic, index), cursor)) =
            self.cursors.iter().find(|entry| entry.1.remaining() > 0)
        else {
            return Ok(true);
        };
        let is_long_ago = |at| self.router.clock().since(at) > STALL_TIMEOUT;
        if cursor.end != Offset::MAX && self.stalled_at.is_some_and(is_long_ago) {
            return Err(Error::Unavailable(format!(
                "partition {topic}-{index} returns no records at offset {}; check the bucket",
                cursor.next
            )));
        }
        Ok(false)
    }

    /// Reads all cursors to their ends. The sink must take every record.
    pub(super) async fn read_all(&mut self, sink: &mut dyn Sink<'a>) -> Result<(), Error> {
        let router = self.router;
        while !self.is_done()? {
            router.retry(async || self.round(sink).await).await?;
        }
        Ok(())
    }

    /// Sends one fetch to each leader of an unfinished partition for which the sink has room.
    pub(super) async fn round(&mut self, sink: &mut dyn Sink<'a>) -> Result<(), Error> {
        self.publish_effort();
        let mut by_leader = BTreeMap::<_, Vec<_>>::new();
        let mut backlogs = BTreeSet::new();
        for (&place, cursor) in &self.cursors {
            if cursor.remaining() == 0 || !sink.has_room(place) {
                continue;
            }
            let (topic, index) = place;
            let leaders = self.router.leaders(topic).await?;
            let leader = leaders.get(index as usize).copied().unwrap_or(-1);
            by_leader.entry(leader).or_default().push(Scanned {
                wanted: (topic, self.router.pinned_id(topic), index, -1, cursor.next),
                end: cursor.next_scan().end,
            });
            backlogs.extend(self.has_backlog(place, cursor).then_some(place));
        }
        let sizes = sink.fetch_sizes();
        let calls = by_leader.into_iter().map(|(leader, partitions)| {
            let mut wanted = partitions.iter().map(|scanned| scanned.wanted);
            let has_backlog =
                wanted.any(|(topic, _, index, ..)| backlogs.contains(&(topic, index)));
            self.fetch(leader, partitions, self.limits(sizes, has_backlog))
        });
        let responses = join_all(calls).await;
        let mut results = Vec::new();
        let mut has_progress = false;
        for response in responses {
            let all = response.unwrap_or_else(|error| {
                results.push(Err(error));
                Vec::new()
            });
            let mut slow = all
                .iter()
                .filter(|entry| backlogs.contains(&entry.0))
                .peekable();
            if slow.peek().is_some() && !slow.any(|entry| has_records(&entry.1)) {
                self.read_wait_ms = longer_wait(self.read_wait_ms);
            }
            for (place, data) in all {
                self.count_scan(place, &data);
                let read = self.read(place, data, sink).await;
                results.push(read.map(|is_useful| has_progress |= is_useful));
            }
        }
        let now = self.router.clock().instant();
        self.stalled_at = (!has_progress).then(|| self.stalled_at.unwrap_or(now));
        self.publish_effort();
        worst(results)
    }

    fn publish_effort(&self) {
        let left = self.cursors.values().map(Cursor::remaining);
        self.effort.set(Effort {
            left_offsets: left.fold(0, u64::saturating_add),
            scanned_bytes: self.scans.bytes,
        });
    }

    fn has_backlog(&self, place: PartitionName<'a>, cursor: &Cursor) -> bool {
        match self.visible_ends.get(&place) {
            Some(end) => cursor.next < *end,
            None => self.filter.encoded().is_some() && cursor.end != Offset::MAX,
        }
    }

    fn is_following(&self, place: PartitionName<'a>) -> bool {
        let known = self.cursors.get(&place).zip(self.visible_ends.get(&place));
        known.is_some_and(|(cursor, end)| {
            cursor.end == Offset::MAX && end - cursor.next <= MAX_FOLLOWING_OFFSETS
        })
    }

    fn limits(&self, sizes: FetchSizes, has_backlog: bool) -> FetchLimits {
        let wait_ms = match has_backlog {
            true if self.filter.encoded().is_some() => self.read_wait_ms.max(SEARCH_WAIT_MS),
            true => self.read_wait_ms,
            false if self.stalled_at.is_some() => FIRST_WAIT_MS,
            // An idle leader must not delay a busy one.
            false => 0,
        };
        let batch_bytes = self.largest_batch_bytes.min(sizes.response_bytes as usize);
        FetchLimits {
            wait_ms,
            partition_bytes: sizes.partition_bytes.max(batch_bytes as i32),
            max_bytes: sizes.response_bytes,
        }
    }

    async fn fetch(
        &self,
        leader: i32,
        partitions: Vec<Scanned<'a>>,
        limits: FetchLimits,
    ) -> Result<Vec<(PartitionName<'a>, PartitionData)>, Error> {
        let wanted = Vec::from_iter(partitions.iter().map(|scanned| scanned.wanted));
        let ids = BTreeMap::from_iter(wanted.iter().map(|&(topic, id, ..)| (topic, id)));
        let names = BTreeMap::from_iter(ids.iter().map(|(topic, id)| (*id, *topic)));
        let is_following = wanted
            .iter()
            .all(|&(topic, _, index, ..)| self.is_following((topic, index)));
        let selector = self.filter.encoded();
        let selector =
            selector.filter(|field| !is_following || field.len() <= MAX_FOLLOWING_SELECTOR_BYTES);
        let response = match selector {
            Some(selector) => {
                let request = Search {
                    selector: selector.clone(),
                    partitions,
                    limits,
                    is_committed: self.is_committed,
                };
                search(self.router, leader, request).await?
            }
            None => fetch(self.router, leader, wanted, limits, self.is_committed).await?,
        };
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

    fn count_scan(&mut self, place: PartitionName<'a>, data: &PartitionData) {
        let field = data.unknown_tagged_fields.get(&SCAN_TAG);
        let Some(report) = field.and_then(|field| ScanReport::decode(field)) else {
            return;
        };
        // A search that follows new records takes long without being slow.
        let elapsed = match self.cursors.get(&place) {
            Some(cursor) if cursor.end != Offset::MAX => self.router.clock().since(self.started_at),
            _ => Duration::ZERO,
        };
        let (topic, _) = place;
        if self.scans.add(topic, report, elapsed) {
            for line in advice(topic, self.filter.selector(), report) {
                note(&line);
            }
        }
    }

    /// Returns whether the response has moved the cursor, or has had a record for the sink.
    async fn read(
        &mut self,
        place: PartitionName<'a>,
        data: PartitionData,
        sink: &mut dyn Sink<'a>,
    ) -> Result<bool, Error> {
        let (topic, index) = place;
        let Some(cursor) = self
            .cursors
            .get_mut(&place)
            .filter(|_| sink.has_room(place))
        else {
            return Ok(false);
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
            return Ok(true);
        }
        check(&title, data.error_code, None)?;
        self.visible_ends.insert(place, visible);
        if let Ok(first) = BatchHeader::parse(data.records.as_deref().unwrap_or_default()) {
            self.largest_batch_bytes = self.largest_batch_bytes.max(first.size_in_bytes());
        }
        let bytes = data.records.as_deref().unwrap_or_default();
        if self.filter.encoded().is_some() || lacks_offsets(bytes, before) {
            self.thinned_topics.insert(topic);
        }
        let is_refused = self.filter.read(place, data, cursor, sink).await?;
        Ok(is_refused || cursor.next > before)
    }
}

/// Returns `true` if the batches of a fetch from `next` have no record for one of the offsets that they pass.
fn lacks_offsets(mut bytes: &[u8], mut next: Offset) -> bool {
    while let Ok(header) = BatchHeader::parse(bytes) {
        if header.base_offset > next || header.record_count <= header.last_offset_delta {
            return true;
        }
        next = header.next_offset();
        bytes = bytes.get(header.size_in_bytes()..).unwrap_or_default();
    }
    false
}
