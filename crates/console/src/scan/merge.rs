//! Orders the matches of several partitions by time, and chooses which ones to read next. It does no I/O.
//!
//! A partition's messages keep the order of their offsets, whatever their timestamps. One range per
//! partition therefore describes all that is not delivered.

use std::collections::BTreeMap;
use std::ops::Range;

use strandline_types::Offset;

use crate::model::messages::Message;
use crate::scan::matches::Match;
use crate::scan::range::Part;

pub(crate) struct Merge {
    lanes: Vec<Lane>,
    /// By rank, lane and rank of the offset. It has at most `wanted` entries.
    pending: BTreeMap<(i64, usize, i64), Match>,
    pub(crate) wanted: usize,
    is_backward: bool,
}

struct Lane {
    unread: Part,
    /// The highest rank so far. No later message of the lane gets a lower one.
    rank: i64,
    /// The number of undecodable records that it has read.
    undecodable: u64,
    /// The first match that did not fit. The next page starts there.
    dropped: Option<Dropped>,
}

#[derive(Clone, Copy)]
struct Dropped {
    offset: Offset,
    undecodable_before: u64,
}

/// The result of reading a part of a partition.
pub(crate) struct Step {
    pub(crate) unread: Range<Offset>,
    /// In the direction of the scan.
    pub(crate) matches: Vec<Match>,
    /// The number of undecodable records in the offsets that are now read.
    pub(crate) undecodable: u64,
    /// The timestamp of the record next to `unread`.
    pub(crate) reached_ms: Option<i64>,
}

impl Merge {
    pub(crate) fn new(parts: Vec<Part>, wanted: usize, is_backward: bool) -> Self {
        let lanes = parts.into_iter().map(|unread| Lane {
            unread,
            rank: i64::MIN,
            undecodable: 0,
            dropped: None,
        });
        Self {
            lanes: lanes.collect(),
            pending: BTreeMap::new(),
            wanted,
            is_backward,
        }
    }

    /// Returns up to `count` lanes that may have the next messages. None is left at the scan's end.
    pub(crate) fn next_lanes(&self, count: usize) -> Vec<(usize, Part)> {
        let last = self
            .pending
            .keys()
            .next_back()
            .filter(|_| self.pending.len() == self.wanted);
        let useful = self
            .open()
            .filter(|lane| self.wanted > 0 && last.is_none_or(|last| lane.0 < last.0));
        let mut useful = Vec::from_iter(useful);
        useful.sort_unstable();
        useful
            .iter()
            .take(count)
            .map(|lane| (lane.1, self.lanes[lane.1].unread.clone()))
            .collect()
    }

    pub(crate) fn add(&mut self, at: usize, step: Step) {
        let rank = |number: i64| if self.is_backward { !number } else { number };
        let lane = &mut self.lanes[at];
        for mut found in step.matches {
            found.undecodable_before += lane.undecodable;
            lane.rank = lane.rank.max(rank(found.message.timestamp));
            self.pending
                .insert((lane.rank, at, rank(found.message.offset)), found);
        }
        lane.undecodable += step.undecodable;
        lane.rank = lane.rank.max(step.reached_ms.map_or(i64::MIN, rank));
        lane.unread.offsets = step.unread;
        while self.pending.len() > self.wanted
            && let Some((key, found)) = self.pending.pop_last()
        {
            let dropped = &mut self.lanes[key.1].dropped;
            *dropped = dropped
                .filter(|earlier| rank(earlier.offset) < key.2)
                .or(Some(Dropped {
                    offset: found.message.offset,
                    undecodable_before: found.undecodable_before,
                }));
        }
    }

    /// Returns the next message if no unread one can precede it, or if the scan has ended.
    pub(crate) fn take(&mut self, has_ended: bool) -> Option<Message> {
        let rank = self.pending.keys().next()?.0;
        if !has_ended && self.open().any(|lane| lane.0 < rank) {
            return None;
        }
        self.wanted -= 1;
        self.pending.pop_first().map(|entry| entry.1.message)
    }

    /// Returns `true` if it has a message that is not taken yet.
    pub(crate) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Returns `true` if a later scan has nothing to read.
    pub(crate) fn is_complete(&self) -> bool {
        self.open().next().is_none() && self.lanes.iter().all(|lane| lane.dropped.is_none())
    }

    /// Counts the undecodable records that a later scan does not read again.
    pub(crate) fn undecodable(&self) -> u64 {
        let each = self.lanes.iter().map(|lane| match lane.dropped {
            Some(dropped) => dropped.undecodable_before,
            None => lane.undecodable,
        });
        each.sum()
    }

    /// Returns what a later scan must read, after all messages were taken.
    pub(crate) fn rest(self) -> Vec<Part> {
        let each = self.lanes.into_iter().map(
            |Lane {
                 mut unread,
                 dropped,
                 ..
             }| {
                match dropped.map(|dropped| dropped.offset) {
                    Some(offset) if self.is_backward => unread.offsets.end = offset + 1,
                    Some(offset) => unread.offsets.start = offset,
                    None => {}
                }
                unread
            },
        );
        each.collect()
    }

    fn open(&self) -> impl Iterator<Item = (i64, usize)> {
        let lanes = self.lanes.iter().enumerate();
        lanes
            .filter(|entry| !entry.1.unread.offsets.is_empty())
            .map(|(at, lane)| (lane.rank, at))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use strandline_calls::skips::Skips;

    use super::*;

    /// The timestamp of each record, and whether it matches.
    type Log = Vec<(i64, bool)>;

    fn read(log: &Log, part: &Part, count: usize, is_backward: bool) -> Step {
        let mut step = Step {
            unread: part.offsets.clone(),
            matches: Vec::new(),
            undecodable: 0,
            reached_ms: None,
        };
        for _ in 0..count {
            let Some(offset) = (if is_backward {
                step.unread.next_back()
            } else {
                step.unread.next()
            }) else {
                break;
            };
            let (timestamp, is_match) = log[offset as usize];
            step.reached_ms = Some(timestamp);
            let message = Message {
                partition: part.index,
                offset,
                timestamp,
                key: None,
                value: None,
                headers: Vec::new(),
                is_cold: false,
                is_truncated: false,
            };
            step.matches.extend(is_match.then_some(Match {
                message,
                undecodable_before: 0,
            }));
        }
        step
    }

    fn all_pages(
        logs: &[Log],
        limit: usize,
        count: usize,
        is_backward: bool,
        max_rounds: usize,
    ) -> Vec<Message> {
        let mut parts = Vec::from_iter((0..).zip(logs).map(|(index, log)| Part {
            index,
            offsets: 0..log.len() as i64,
            disk_start: 0,
            skips: Skips::default(),
        }));
        let mut seen = Vec::new();
        while parts.iter().any(|part| !part.offsets.is_empty()) {
            let mut merge = Merge::new(parts, limit, is_backward);
            for _ in 0..max_rounds {
                for (at, part) in merge.next_lanes(3) {
                    merge.add(at, read(&logs[at], &part, count, is_backward));
                    seen.extend(std::iter::from_fn(|| merge.take(false)));
                }
            }
            seen.extend(std::iter::from_fn(|| merge.take(true)));
            parts = merge.rest();
        }
        if is_backward {
            seen.reverse();
        }
        seen
    }

    proptest! {
        #[test]
        fn pages_have_each_match_once_and_follow_the_time(
            mut logs in vec(vec((-1..20_i64, any::<bool>()), 0..20), 1..6),
            (limit, count, is_backward) in (1..8_usize, 1..8_usize, any::<bool>()),
            max_rounds in 1..20_usize,
        ) {
            let seen = all_pages(&logs, limit, count, is_backward, max_rounds);
            for (index, log) in (0..).zip(&logs) {
                let own = seen.iter().filter(|message| message.partition == index);
                let expected = (0..).zip(log).filter(|entry| entry.1.1).map(|entry| entry.0);
                prop_assert!(own.map(|message| message.offset).eq(expected));
            }
            logs.iter_mut().for_each(|log| log.sort_unstable());
            prop_assert!(all_pages(&logs, limit, count, is_backward, 100).is_sorted_by_key(|message| message.timestamp));
        }
    }
}
