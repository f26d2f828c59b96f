//! Limits the look-ups for bytes that only look like a schema's id, without I/O.
//!
//! The ids of the subject's own versions are never refused, so such bytes cannot keep its records from their schemas.

use std::collections::BTreeSet;

/// The failed look-ups of a subject per window, each for repeated ids, likely ids and the others.
pub(super) const MAX_MISSES: usize = 10;
const WINDOW_MS: i64 = 60_000;
/// Registries count upwards, so a new id is near a known one or their first. Confluent Cloud starts at 100,001.
const NEAR: u32 = 1000;
const FIRST_IDS: [u32; 2] = [0, 100_000];
const MAX_KNOWN: usize = 10_000;
/// A table keeps its misfits, so it requests this many further unknown ids per period, each once.
const RESERVE: usize = 1000;
const RESERVE_MS: i64 = 3_600_000;
/// Random bytes are rarely below this id, and a registry rarely counts beyond it.
const PLAUSIBLE_END: u32 = 1 << 24;

/// What is known about the ids in one subject's records.
#[derive(Debug, Default)]
pub(super) struct Misses {
    window_end_ms: Option<i64>,
    counts: [usize; 3],
    /// The ids that several of the current records have.
    pub(super) repeated: BTreeSet<u32>,
    known: BTreeSet<u32>,
    /// The unknown ids that have used the reserve, and the end of its period.
    reserve: (BTreeSet<u32>, Option<i64>),
    /// The newest version whose id is known, and the monotonic time of the question.
    pub(super) listed: Option<(i64, i64)>,
}

impl Misses {
    pub(super) fn allows(&self, id: u32, now_ms: i64) -> bool {
        self.is_over(now_ms) || self.counts[self.class(id)] < MAX_MISSES || self.known.contains(&id)
    }

    pub(super) fn has_reserve_for(&mut self, id: u32, now_ms: i64) -> bool {
        if self.reserve.1 <= Some(now_ms) {
            self.reserve = (BTreeSet::new(), Some(now_ms + RESERVE_MS));
        }
        let used = &self.reserve.0;
        (id < PLAUSIBLE_END || self.class(id) > 0) && used.len() < RESERVE && !used.contains(&id)
    }

    pub(super) fn is_over(&self, now_ms: i64) -> bool {
        self.window_end_ms <= Some(now_ms)
    }

    pub(super) fn add_known(&mut self, id: u32) {
        if self.known.len() >= MAX_KNOWN {
            self.known.pop_first();
        }
        self.known.insert(id);
    }

    pub(super) fn add_miss(&mut self, id: u32, now_ms: i64) {
        if self.is_over(now_ms) {
            self.window_end_ms = Some(now_ms + WINDOW_MS);
            self.counts = [0; 3];
        }
        if !self.allows(id, now_ms) && self.has_reserve_for(id, now_ms) {
            self.reserve.0.insert(id);
        }
        self.counts[self.class(id)] += 1;
    }

    fn class(&self, id: u32) -> usize {
        if self.repeated.contains(&id) {
            return 2;
        }
        let near = id.saturating_sub(NEAR)..=id.saturating_add(NEAR);
        usize::from(
            FIRST_IDS.iter().any(|first_id| near.contains(first_id))
                || self.known.range(near).next().is_some(),
        )
    }
}
