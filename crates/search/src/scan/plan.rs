//! Decides which offsets of a partition a fetch reads next, and joins the results in order. Rules: SE-1, SE-5.
//!
//! An index leaves short ranges, each of which costs a round trip to the bucket. So several are read at once. A
//! fetch may end inside a long range, and then wastes the later reads. Their number therefore starts at
//! one, and grows with each range that is complete.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use strandline_types::Offset;

use crate::scan::matches::Matches;

const MAX_WINDOW: usize = 16;
const WINDOW_GROWTH: usize = 4;

/// The state of one partition's scan.
#[derive(Debug)]
pub struct ScanPlan {
    /// The results without a hole, from the first offset on.
    matches: Matches,
    end_offset: Offset,
    /// The ranges that reach beyond `matches`.
    candidates: VecDeque<Range<Offset>>,
    /// The results that wait for earlier ones, by their first offset.
    early: BTreeMap<Offset, Matches>,
    /// The number of ranges that are read at once.
    window: usize,
}

impl ScanPlan {
    /// Starts a scan of `offsets`. Only the `candidates` among them can have a wanted record. They must
    /// ascend, and must not overlap.
    pub fn new(offsets: Range<Offset>, candidates: Vec<Range<Offset>>) -> Self {
        let mut plan = Self {
            matches: Matches::starting_at(offsets.start),
            end_offset: offsets.end,
            candidates: candidates.into(),
            early: BTreeMap::new(),
            window: 1,
        };
        plan.advance();
        plan
    }

    /// Returns the first offset that is neither tested nor excluded.
    pub fn position(&self) -> Offset {
        self.matches.offsets().end
    }

    /// Returns the ranges to read now, or none at the end. The first starts at [`ScanPlan::position`]. A read
    /// may end before its range does.
    pub fn next_reads(&self) -> Vec<Range<Offset>> {
        let window = self.candidates.iter().take(self.window);
        window
            .map(|range| range.start.max(self.position())..range.end)
            .filter(|range| !self.early.contains_key(&range.start))
            .collect()
    }

    /// Adds the result of a read.
    pub fn add(&mut self, matches: Matches) {
        self.early.insert(matches.offsets().start, matches);
        self.advance();
    }

    /// Returns the results up to [`ScanPlan::position`].
    pub fn finish(self) -> Matches {
        self.matches
    }

    fn advance(&mut self) {
        loop {
            let position = self.position();
            let is_passed = |range: &mut Range<Offset>| range.end <= position;
            while self.candidates.pop_front_if(is_passed).is_some() {
                self.window = (self.window * WINDOW_GROWTH).min(MAX_WINDOW);
            }
            let next = self.candidates.front();
            self.matches
                .skip_to(next.map_or(self.end_offset, |range| range.start));
            let position = self.position();
            match self.early.first_entry() {
                Some(first) if *first.key() <= position => self.matches.append(first.remove()),
                _ => return,
            }
        }
    }
}
