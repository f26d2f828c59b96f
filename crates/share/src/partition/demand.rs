//! Chooses the records that a fetch gets from a sequence of batches.

use std::ops::Range;

use strandline_types::Offset;

use crate::partition::record::{InFlight, Limits};

/// A batch of the log, or offsets that have nothing for consumers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Extent {
    /// The offsets.
    pub offsets: Range<Offset>,
    /// The batch's size. It is `None` for markers, aborted records and the gaps of compaction.
    pub bytes: Option<usize>,
    /// Whether an upload may have joined it from many batches. A fetch then takes only its demand.
    pub is_joined: bool,
}

/// What a fetch still wants, from all its partitions together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Demand {
    /// The number of records.
    pub records: i64,
    /// The size of their batches. The fetch's first batch may be larger.
    pub bytes: usize,
    /// Whether `records` also applies within a batch (`record_limit`).
    pub is_exact: bool,
    /// A range of acquired records ends with the batch in which it reaches this length.
    pub range_length: i64,
    /// Whether the fetch has acquired anything.
    pub has_records: bool,
}

impl Demand {
    /// Returns `true` if the fetch takes no more records.
    pub fn is_met(&self) -> bool {
        self.records <= 0 || self.bytes == 0
    }
}

/// Consecutive records for a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acquired {
    /// The offsets. Compaction may have removed some of their records.
    pub offsets: Range<Offset>,
    /// The number of this delivery, from 1.
    pub delivery_count: i16,
}

/// The records that one call has chosen so far.
#[derive(Debug)]
pub(super) struct Choice<'a> {
    pub(super) demand: &'a mut Demand,
    pub(super) ranges: Vec<Acquired>,
    /// The delivery count of the chosen records, if they must not travel with others.
    suspects: Option<i16>,
}

impl<'a> Choice<'a> {
    pub(super) fn new(demand: &'a mut Demand) -> Self {
        Self {
            demand,
            ranges: Vec::new(),
            suspects: None,
        }
    }

    /// Takes available records of one batch. Returns `true` if it took any.
    pub(super) fn offer<'r>(
        &mut self,
        available: impl Iterator<Item = (Range<Offset>, &'r InFlight)>,
        bytes: usize,
        is_exact: bool,
        limits: &Limits,
    ) -> bool {
        let mut is_used = false;
        for (offsets, record) in available {
            let fits = is_used || !self.demand.has_records || bytes <= self.demand.bytes;
            if !fits || !self.take(offsets, record, is_exact, limits) {
                self.demand.records = 0;
                break;
            }
            is_used = true;
        }
        if is_used {
            self.demand.bytes = self.demand.bytes.saturating_sub(bytes);
        }
        is_used
    }

    pub(super) fn finish(self) -> Vec<Acquired> {
        if self.suspects.is_some() {
            self.demand.records = 0;
        }
        self.ranges
    }

    fn take(
        &mut self,
        mut offsets: Range<Offset>,
        record: &InFlight,
        is_exact: bool,
        limits: &Limits,
    ) -> bool {
        let demand = &mut *self.demand;
        let delivery_count = record.delivery_count();
        let company = record.max_company(limits);
        let suspects = company.map(|_| delivery_count);
        if demand.has_records && suspects != self.suspects {
            return false;
        }
        if let Some(company) = company {
            demand.records = demand.records.min(company);
            demand.is_exact = true;
        }
        if demand.is_exact || is_exact {
            offsets.end = offsets
                .end
                .min(offsets.start.saturating_add(demand.records));
        }
        if offsets.is_empty() {
            return false;
        }
        demand.records -= offsets.end - offsets.start;
        demand.has_records = true;
        self.suspects = suspects;
        let continues = |last: &&mut Acquired| {
            (last.offsets.end, last.delivery_count) == (offsets.start, delivery_count)
                && (demand.is_exact || last.offsets.end - last.offsets.start < demand.range_length)
        };
        match self.ranges.last_mut().filter(continues) {
            Some(last) => last.offsets.end = offsets.end,
            None => self.ranges.push(Acquired {
                offsets,
                delivery_count,
            }),
        }
        true
    }
}
