//! Merges partitions by timestamp in bounded memory, without I/O. Rules: SE-33.
//!
//! The next record is the oldest of the partitions' first ones, so it is known only once each unread partition has
//! shown its first timestamp. A record that does not fit is refused and fetched again, and only its timestamp stays.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};

use bytes::Bytes;
use strandline_records::Record;
use strandline_schemas::{Part, Texts};
use strandline_types::Offset;

use crate::admin::records::sink::{FetchSizes, PartitionName, Sink, memory_bytes};

/// Holds about twice its budget at most, and one further record.
pub(super) struct Merge<'a> {
    budget_bytes: usize,
    /// Each unread partition's part of the budget.
    share_bytes: usize,
    held_bytes: usize,
    lanes: BTreeMap<PartitionName<'a>, Lane>,
    /// The first timestamp of each lane that has more records.
    heads: BinaryHeap<Reverse<(i64, PartitionName<'a>)>>,
    /// The lane whose refused record is the next one.
    due: Option<PartitionName<'a>>,
    shown_parts: Vec<Part>,
}

/// A record that waits for its turn.
pub(super) struct Held {
    pub(super) record: Record,
    pub(super) texts: Texts,
    bytes: usize,
}

/// The records of one partition.
#[derive(Default)]
struct Lane {
    queue: VecDeque<Held>,
    bytes: usize,
    /// Whether more records may follow the queue.
    is_unread: bool,
    /// The record after the queue.
    refused: Option<Refused>,
}

#[derive(Clone, Copy)]
struct Refused {
    timestamp: i64,
    bytes: usize,
}

impl<'a> Merge<'a> {
    pub(super) fn new(budget_bytes: usize, shown_parts: Vec<Part>) -> Self {
        Self {
            budget_bytes,
            share_bytes: budget_bytes,
            held_bytes: 0,
            lanes: BTreeMap::new(),
            heads: BinaryHeap::new(),
            due: None,
            shown_parts,
        }
    }

    /// Names the partitions that may have more records. Call it between [`Sink::take`] and [`Self::pop`].
    pub(super) fn set_unread(&mut self, unread: Vec<PartitionName<'a>>) {
        self.share_bytes = self.budget_bytes / unread.len().max(1);
        for lane in self.lanes.values_mut() {
            lane.is_unread = false;
        }
        for place in unread {
            self.lanes.entry(place).or_default().is_unread = true;
        }
        self.heads.clear();
        for (place, lane) in &mut self.lanes {
            lane.refused.take_if(|_| !lane.is_unread);
            self.heads
                .extend(lane.head().map(|timestamp| Reverse((timestamp, *place))));
        }
    }

    /// Returns the next record, unless an unread one may precede it.
    pub(super) fn pop(&mut self) -> Option<(PartitionName<'a>, Held)> {
        let Reverse((_, place)) = *self.heads.peek()?;
        let lane = self.lanes.get_mut(&place)?;
        let Some(held) = lane.queue.pop_front() else {
            self.due = lane.refused.map(|_| place);
            return None;
        };
        lane.bytes -= held.bytes;
        self.held_bytes -= held.bytes;
        self.heads.pop();
        self.heads
            .extend(lane.head().map(|timestamp| Reverse((timestamp, place))));
        Some((place, held))
    }

    /// Returns the offset of the partition's first held record.
    pub(super) fn first_offset(&self, place: PartitionName<'a>) -> Option<Offset> {
        Some(self.lanes.get(&place)?.queue.front()?.record.offset)
    }

    fn fits(&self, place: PartitionName<'a>, bytes: usize) -> bool {
        let own_bytes = self.lanes.get(&place).map_or(0, |lane| lane.bytes);
        let is_due = own_bytes == 0 && self.due == Some(place);
        let is_fair = own_bytes == 0 || own_bytes + bytes <= self.share_bytes;
        is_due || is_fair && self.held_bytes + bytes <= 2 * self.budget_bytes
    }
}

impl<'a> Sink<'a> for Merge<'a> {
    fn take(&mut self, place: PartitionName<'a>, record: Record, texts: Texts) -> bool {
        let text_bytes = texts.iter().flatten().flatten().map(String::len);
        let bytes = memory_bytes(&record) + size_of::<Texts>() + text_bytes.sum::<usize>();
        let fits = self.fits(place, bytes);
        let lane = self.lanes.entry(place).or_default();
        let timestamp = record.timestamp;
        lane.refused = (!fits).then_some(Refused { timestamp, bytes });
        if fits {
            lane.bytes += bytes;
            self.held_bytes += bytes;
            lane.queue.push_back(Held {
                record: detached(&record),
                texts,
                bytes,
            });
        }
        fits
    }

    /// A lane that is half empty is filled with the others, so that few fetches are needed.
    fn has_room(&self, place: PartitionName<'a>) -> bool {
        self.lanes.get(&place).is_none_or(|lane| {
            let fits = |refused: Refused| self.fits(place, refused.bytes);
            lane.bytes <= self.share_bytes / 2 && lane.refused.is_none_or(fits)
        })
    }

    fn shown_parts(&self) -> &[Part] {
        &self.shown_parts
    }

    fn fetch_sizes(&self) -> FetchSizes {
        let usual = FetchSizes::default();
        // The records need more memory than their batches.
        let bytes = (self.share_bytes / 4).min(usual.partition_bytes as usize);
        FetchSizes {
            partition_bytes: bytes as i32,
            ..usual
        }
    }
}

impl Lane {
    /// Returns the next record's timestamp. An unknown one may precede all others.
    fn head(&self) -> Option<i64> {
        match self.queue.front() {
            Some(held) => Some(held.record.timestamp),
            None if self.is_unread => Some(self.refused.map_or(i64::MIN, |next| next.timestamp)),
            None => None,
        }
    }
}

/// Copies a record, whose slices would keep a whole response in memory.
fn detached(record: &Record) -> Record {
    let copy = |bytes: &Bytes| Bytes::copy_from_slice(bytes);
    let headers = record.headers.iter();
    Record {
        offset: record.offset,
        timestamp: record.timestamp,
        key: record.key.as_ref().map(copy),
        value: record.value.as_ref().map(copy),
        headers: headers
            .map(|(name, value)| (copy(name), value.as_ref().map(copy)))
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const BUDGET_BYTES: usize = 4000;
    const MAX_VALUE_BYTES: usize = 10_000;

    fn record(offset: usize, (timestamp, size): (i64, usize)) -> Record {
        Record {
            offset: offset as Offset,
            timestamp,
            key: None,
            value: Some(vec![0; size].into()),
            headers: Vec::new(),
        }
    }

    /// Returns each partition and offset in the order of a merge that sees all records.
    fn expected(logs: &[Vec<(i64, usize)>]) -> Vec<(i32, Offset)> {
        let mut next = vec![0; logs.len()];
        let mut order = Vec::new();
        loop {
            let heads = (0..logs.len()).filter_map(|at| Some((logs[at].get(next[at])?.0, at)));
            let Some((_, at)) = heads.min() else {
                return order;
            };
            order.push((at as i32, next[at] as Offset));
            next[at] += 1;
        }
    }

    proptest! {
        #[test]
        fn the_order_is_exact_and_the_memory_is_bounded(
            logs in vec(vec((-1..50_i64, prop_oneof![9 => 0..100_usize, 1 => 0..MAX_VALUE_BYTES]), 0..30), 1..20),
            per_fetch in 1..10_usize,
        ) {
            let mut merge = Merge::new(BUDGET_BYTES, Vec::new());
            let mut next = vec![0; logs.len()];
            let unread = |next: &[usize]| {
                let open = (0..logs.len()).filter(|at| next[*at] < logs[*at].len());
                Vec::from_iter(open.map(|at| ("t", at as i32)))
            };
            let mut order = Vec::new();
            for _ in 0..2000 {
                merge.set_unread(unread(&next));
                for place in unread(&next) {
                    let at = place.1 as usize;
                    let fetched = if merge.has_room(place) { per_fetch } else { 0 };
                    for (offset, entry) in logs[at].iter().enumerate().skip(next[at]).take(fetched) {
                        if !merge.take(place, record(offset, *entry), Texts::default()) {
                            break;
                        }
                        next[at] += 1;
                    }
                }
                prop_assert!(merge.held_bytes <= 2 * BUDGET_BYTES + MAX_VALUE_BYTES + 500);
                merge.set_unread(unread(&next));
                while let Some((place, held)) = merge.pop() {
                    order.push((place.1, held.record.offset));
                }
                if unread(&next).is_empty() {
                    break;
                }
            }
            prop_assert_eq!(order, expected(&logs));
        }
    }
}
