//! Runs walks and their merge against a model of a leader.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use strandline_calls::search::ScanReport;
use strandline_calls::skips::Skips;
use strandline_records::Record;
use strandline_schemas::Texts;

use super::*;
use crate::scan::merge::Merge;
use crate::scan::turn::Sink;

/// A partition whose offsets are also its timestamps.
struct Log {
    end: Offset,
    /// `true` is a match, and `false` an undecodable record.
    candidates: BTreeMap<Offset, bool>,
}

#[derive(Clone, Copy)]
struct Leader {
    has_index: bool,
    /// What a candidate costs, and a fetch's budget is 16 MiB.
    candidate_bytes: u64,
}

#[derive(Default)]
struct Page {
    /// Partitions and offsets.
    found: Vec<(i32, Offset)>,
    undecodable: u64,
    rounds: usize,
    scanned_bytes: u64,
    rest: Vec<Part>,
}

impl Leader {
    fn fetch(self, log: &Log, window: &mut Window) -> Passed {
        let mut report = ScanReport {
            has_index: self.has_index,
            ..ScanReport::default()
        };
        let mut next = window.cursor.end;
        for (&offset, &is_match) in log.candidates.range(window.cursor.next..next) {
            report.scanned_bytes += self.candidate_bytes;
            let record = Record {
                offset,
                timestamp: offset,
                key: None,
                value: None,
                headers: Vec::new(),
            };
            if is_match {
                let _ = window.found.accept(window.index, record, Texts::default());
            } else {
                window.found.skip_undecodable();
            }
            if window.found.is_full() || report.scanned_bytes >= 16 << 20 {
                next = offset + 1;
                break;
            }
        }
        window.cursor.seek(next);
        Passed {
            first_ms: Some(next - 1),
            last_ms: Some(next - 1),
            report: Some(report),
            ..Passed::default()
        }
    }

    fn page(self, logs: &[Log], parts: Vec<Part>, limit: usize, is_backward: bool) -> Page {
        let mut walks = Vec::from_iter(parts.iter().map(|_| Walk::new(is_backward)));
        let mut merge = Merge::new(parts, limit, is_backward);
        let mut page = Page::default();
        loop {
            let lanes = merge.next_lanes(256);
            let has_ended = lanes.is_empty();
            for (at, part) in lanes {
                let mut window = walks[at].take_window(part, &(0..=i64::MAX), limit.div_ceil(2));
                let passed = self.fetch(&logs[at], &mut window);
                page.scanned_bytes += passed.cost_bytes();
                if let Outcome::Step(step) = walks[at].advance(window, &passed) {
                    merge.add(at, step);
                }
            }
            let ready = std::iter::from_fn(|| merge.take(has_ended));
            page.found
                .extend(ready.map(|message| (message.partition, message.offset)));
            if has_ended {
                page.undecodable = merge.undecodable();
                page.rest = merge.rest();
                return page;
            }
            page.rounds += 1;
        }
    }
}

fn whole(logs: &[Log]) -> Vec<Part> {
    Vec::from_iter((0..).zip(logs).map(|(index, log)| Part {
        index,
        offsets: 0..log.end,
        disk_start: 0,
        skips: Skips::default(),
    }))
}

fn with_matches(end: Offset, offsets: impl Iterator<Item = Offset>) -> Log {
    let candidates = offsets.map(|offset| (offset, true)).collect();
    Log { end, candidates }
}

const INDEXED: Leader = Leader {
    has_index: true,
    candidate_bytes: 256 << 10,
};

#[test]
fn an_indexed_search_for_a_rare_value_needs_two_rounds_backwards() {
    // SE-42
    let logs = [0, 10].map(|count| with_matches(1 << 40, (0..count).map(|at| at << 36)));
    let page = INDEXED.page(&logs, whole(&logs), 50, true);
    assert_eq!((page.found.len(), page.rounds), (10, 2));
}

#[test]
fn the_newest_records_of_a_frequent_value_need_no_scan_of_all() {
    let logs = [with_matches(100_000_000, (0..100_000).map(|at| at * 1000))];
    let page = INDEXED.page(&logs, whole(&logs), 50, true);
    let newest = (99_950..100_000).rev().map(|at| (0, at * 1000));
    assert_eq!(page.found, Vec::from_iter(newest));
    assert!(page.scanned_bytes < 64 << 20, "{}", page.scanned_bytes);
}

proptest! {
    #[test]
    fn pages_have_each_match_once_and_count_each_undecodable_record_once(
        logs in vec(proptest::collection::btree_map(0..200_i64, any::<bool>(), 0..40), 1..4),
        limit in 1..9_usize,
        is_backward: bool,
        has_index: bool,
        candidate_bytes in 0..6_u64 << 20,
    ) {
        // SE-41
        let logs = Vec::from_iter(logs.into_iter().map(|candidates| Log { end: 200, candidates }));
        let leader = Leader { has_index, candidate_bytes };
        let mut parts = whole(&logs);
        let mut found = Vec::new();
        let mut undecodable = 0;
        while parts.iter().any(|part| !part.offsets.is_empty()) {
            let page = leader.page(&logs, parts, limit, is_backward);
            found.extend(page.found);
            undecodable += page.undecodable;
            parts = page.rest;
        }
        if is_backward {
            found.reverse();
        }
        prop_assert!(found.is_sorted_by_key(|place| place.1));
        for (index, log) in (0..).zip(&logs) {
            let own = found.iter().filter(|place| place.0 == index).map(|place| place.1);
            let matches = log.candidates.iter().filter(|entry| *entry.1);
            prop_assert!(own.eq(matches.map(|entry| *entry.0)));
        }
        let all = logs.iter().flat_map(|log| log.candidates.values());
        prop_assert_eq!(undecodable, all.filter(|is_match| !**is_match).count() as u64);
    }
}
