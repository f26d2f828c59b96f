//! Checks the promises of a queue from what its members see.

use std::collections::BTreeMap;
use std::ops::Range;

use strandline_share::{Acquired, Extent, Limits, Verdict};

#[derive(Debug, Default)]
struct Record {
    /// For each leadership, the holder and the end of its lock.
    locks: BTreeMap<usize, (String, i64)>,
    deliveries: i16,
    is_accepted: bool,
    is_rejected: bool,
    has_dead_letter: bool,
    confirmed_ms: Option<i64>,
}

pub(super) struct Checker {
    records: BTreeMap<i64, Record>,
    limits: Limits,
}

impl Checker {
    pub(super) fn new(log: &[Extent], limits: Limits) -> Self {
        let offsets = log
            .iter()
            .filter(|extent| extent.bytes.is_some())
            .flat_map(|extent| extent.offsets.clone());
        Self {
            records: offsets.map(|offset| (offset, Record::default())).collect(),
            limits,
        }
    }

    /// `fetch_ms` lasts from the request to the response.
    pub(super) fn on_delivered(
        &mut self,
        epoch: usize,
        member: &str,
        range: &Acquired,
        fetch_ms: Range<i64>,
    ) {
        for offset in range.offsets.clone() {
            let record = self
                .records
                .get_mut(&offset)
                .expect("only records are delivered");
            assert!(
                record.confirmed_ms.is_none_or(|at| at > fetch_ms.start),
                "{offset} returned after its acceptance"
            );
            let earlier = record.locks.insert(
                epoch,
                (member.to_owned(), fetch_ms.end + self.limits.lock_ms),
            );
            assert!(
                earlier.is_none_or(|(_, until)| until <= fetch_ms.end),
                "{offset} is held twice"
            );
            record.deliveries += 1;
            assert!(range.delivery_count <= record.deliveries.min(self.limits.max_deliveries));
        }
    }

    pub(super) fn on_applied(
        &mut self,
        epoch: usize,
        member: &str,
        offsets: Range<i64>,
        verdict: Verdict,
        now_ms: i64,
    ) {
        for (_, record) in self.records.range_mut(offsets) {
            let held = record
                .locks
                .get_mut(&epoch)
                .filter(|lock| lock.0 == member && lock.1 > now_ms);
            if let Some((_, until)) = held {
                *until = now_ms
                    + if verdict == Verdict::Renew {
                        self.limits.lock_ms
                    } else {
                        0
                    };
                record.is_accepted |= verdict == Verdict::Accept;
                record.is_rejected |= verdict == Verdict::Reject;
            }
        }
    }

    pub(super) fn on_confirmed(&mut self, offsets: Range<i64>, now_ms: i64) {
        for (_, record) in self.records.range_mut(offsets) {
            record.confirmed_ms.get_or_insert(now_ms);
        }
    }

    pub(super) fn on_dead_letters(&mut self, offsets: Range<i64>) {
        self.records
            .range_mut(offsets)
            .for_each(|(_, record)| record.has_dead_letter = true);
    }

    pub(super) fn assert_nothing_is_lost(&self) {
        for (offset, record) in &self.records {
            let has_failed = record.is_rejected || record.deliveries >= self.limits.max_deliveries;
            assert!(
                record.is_accepted
                    || has_failed && record.has_dead_letter == self.limits.has_dead_letters,
                "{offset} is lost: {record:?}"
            );
        }
    }
}
