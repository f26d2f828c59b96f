//! Decides which runs a new one absorbs, and which offsets lack a run. It does no I/O. Rules: SE-15.

use std::ops::Range;

use strandline_types::Offset;

use super::candidates::{push_range, subtract};
use super::page::Coding;
use crate::manifest::runs::{MAX_SLICES, RunEntry, RunTimes};

const MAX_RUN_BYTES: u64 = 256 << 20;
/// A merge buffers a request of each run.
const MAX_ABSORBED: usize = 16;
/// A run outlives its first records by at most the retention divided by this.
const RETENTION_DIVISOR: u64 = 4;

/// The retention of a topic, of which a run covers at most a quarter. `None` is unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RunLimits {
    /// The topic's `retention.ms`.
    pub retention_ms: Option<i64>,
    /// The topic's `retention.bytes`.
    pub retention_bytes: Option<u64>,
}

impl RunLimits {
    pub(crate) fn allow(&self, log_bytes: u64, times: RunTimes, now_ms: i64) -> bool {
        let allows_times = |retention_ms: i64| {
            // Otherwise years of backfilled or future timestamps would make thousands of runs.
            let first_ms = times.first_ms.max(now_ms.saturating_sub(retention_ms));
            let span_ms = times.max_ms.min(now_ms).saturating_sub(first_ms);
            retention_ms < 0 || span_ms <= retention_ms / RETENTION_DIVISOR as i64
        };
        let allows_bytes = |retention_bytes| log_bytes <= retention_bytes / RETENTION_DIVISOR;
        self.retention_ms.is_none_or(allows_times) && self.retention_bytes.is_none_or(allows_bytes)
    }
}

/// A new run together with the neighbours that it absorbs.
#[derive(Debug)]
pub(crate) struct MergePlan {
    /// The result, without its shape.
    pub(crate) merged: RunEntry,
    /// The absorbed runs, oldest first.
    pub(crate) absorbed: Vec<RunEntry>,
}

impl MergePlan {
    /// Absorbs neighbours from `runs` that are at most twice as large as the result so far, so that the
    /// number of runs and the rewrites of an entry both grow with the logarithm of the size.
    pub(crate) fn new(new: RunEntry, runs: &[RunEntry], limits: RunLimits, now_ms: i64) -> Self {
        let mut merged = new;
        let mut absorbed = Vec::new();
        while absorbed.len() < MAX_ABSORBED {
            let small = runs.iter().filter(|run| weight(run) <= 2 * weight(&merged));
            let choices = small.filter_map(|run| Some((run, joined(&merged, run)?)));
            let allowed = choices.filter(|(_, both)| {
                both.slices <= MAX_SLICES
                    && estimate_bytes(both) <= MAX_RUN_BYTES
                    && limits.allow(both.log_bytes, both.times, now_ms)
            });
            let Some((run, both)) = allowed.min_by_key(|(run, _)| weight(run)) else {
                break;
            };
            absorbed.push(run.clone());
            merged = both;
        }
        absorbed.sort_by_key(|run| run.offsets.start);
        Self { merged, absorbed }
    }
}

/// Returns the `offsets` that none of the `runs` covers. They must be sorted by their first offsets.
pub(crate) fn uncovered<'a>(
    offsets: Range<Offset>,
    runs: impl Iterator<Item = &'a RunEntry>,
) -> Vec<Range<Offset>> {
    let mut covered = Vec::new();
    runs.for_each(|run| push_range(&mut covered, run.offsets.clone()));
    subtract(&[offsets], &covered)
}

/// Slices count too, because a run can have no entries.
fn weight(run: &RunEntry) -> u64 {
    run.entries + u64::from(run.slices)
}

fn estimate_bytes(run: &RunEntry) -> u64 {
    let entry_bytes = run.entries * Coding::new(run.entries, run.slices).entry_bits() / 8;
    let bytes = entry_bytes + u64::from(run.slices) * 8;
    // The heads and checksums of the pages, their padding, and the directory.
    bytes + bytes / 64
}

/// Returns `new` with the records of `other`, if that is its neighbour.
fn joined(new: &RunEntry, other: &RunEntry) -> Option<RunEntry> {
    let (first, second) = match other.offsets.start < new.offsets.start {
        true => (other, new),
        false => (new, other),
    };
    let touches = first.offsets.end == second.offsets.start && first.fields == second.fields;
    touches.then(|| RunEntry {
        offsets: first.offsets.start..second.offsets.end,
        entries: first.entries + second.entries,
        slices: first.slices + second.slices,
        log_bytes: first.log_bytes.saturating_add(second.log_bytes),
        times: first.times.join(second.times),
        ..new.clone()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::runs::tests::run;

    /// Publishes runs of one offset each. Returns the runs that remain, and the entries that were written.
    fn publish_all(
        offsets: impl Iterator<Item = Offset>,
        entries: u64,
        limits: RunLimits,
    ) -> (Vec<RunEntry>, u64) {
        let mut runs = Vec::new();
        let mut written = 0;
        for offset in offsets {
            let new = RunEntry {
                log_bytes: 1,
                times: RunTimes::at(offset),
                ..run(offset..offset + 1, entries)
            };
            let plan = MergePlan::new(new, &runs, limits, 1000);
            runs.retain(|run| !plan.absorbed.contains(run));
            written += plan.merged.entries;
            runs.push(plan.merged);
        }
        (runs, written)
    }

    // SE-15
    #[test]
    fn runs_and_rewrites_grow_with_the_logarithm_in_both_directions() {
        let forwards = publish_all(0..1000, 100, RunLimits::default());
        let backwards = publish_all((0..1000).rev(), 100, RunLimits::default());
        for (runs, written) in [forwards, backwards] {
            assert!(runs.len() <= 8, "{} runs", runs.len());
            assert!(written <= 8 * 100 * 1000, "{written} entries");
        }
    }

    #[test]
    fn no_run_exceeds_its_size_or_a_quarter_of_the_retention() {
        let longest = |entries, limits| {
            let (runs, _) = publish_all(0..1000, entries, limits);
            let lengths = runs.iter().map(|run| run.offsets.end - run.offsets.start);
            lengths.max().unwrap()
        };
        let by_time = |retention_ms| RunLimits {
            retention_ms: Some(retention_ms),
            retention_bytes: None,
        };
        let by_size = RunLimits {
            retention_ms: None,
            retention_bytes: Some(400),
        };
        assert!((100..=251).contains(&longest(1, by_time(1000))));
        assert!((40..=100).contains(&longest(1, by_size)));
        // 256 MiB hold about 110 million entries of these runs.
        assert!((40..=115).contains(&longest(1_000_000, RunLimits::default())));
        // Records that are older than the retention expire together.
        assert!(longest(1, by_time(8)) > 500);
    }
}
