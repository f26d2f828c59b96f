//! Keeps a share partition's last reads, so that the log sees one sequential reader instead of many
//! small reads. The cold tier's read-ahead depends on that.

use std::sync::Arc;

use prometheus_client::metrics::gauge::Gauge;
use strandline_types::{IsolationLevel, Offset};

use crate::share::run::Run;

/// The new records and those that come back.
pub(super) const MAX_RUNS: usize = 3;
/// A run keeps deleted files open, and does not see compaction.
const MAX_AGE_MS: i64 = 60_000;

/// The memory that all buffers share.
#[derive(Debug, Clone)]
pub(super) struct Budget {
    pub(super) used: Gauge,
    pub(super) max_bytes: i64,
}

#[derive(Debug)]
struct Kept {
    run: Arc<Run>,
    read_ms: i64,
    bytes: i64,
    used: Gauge,
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.used.dec_by(self.bytes);
    }
}

/// The runs of one share partition, least recently used first.
#[derive(Debug)]
pub(crate) struct Buffer {
    runs: Vec<Kept>,
    budget: Budget,
}

impl Buffer {
    pub(super) fn new(budget: Budget) -> Self {
        Self {
            runs: Vec::new(),
            budget,
        }
    }

    /// Returns the run that has `offset`.
    pub(crate) fn find(&mut self, offset: Offset, isolation: IsolationLevel) -> Option<Arc<Run>> {
        let fits =
            |kept: &Kept| kept.run.offsets.contains(&offset) && kept.run.isolation == isolation;
        let index = self.runs.iter().rposition(fits)?;
        self.runs[index..].rotate_left(1);
        self.runs.last().map(|kept| Arc::clone(&kept.run))
    }

    /// Keeps a run if the budget allows it.
    pub(crate) fn keep(&mut self, run: &Arc<Run>, read_ms: i64) {
        if self.runs.len() == MAX_RUNS {
            self.runs.remove(0);
        }
        let bytes = run.memory() as i64;
        let used = self.budget.used.clone();
        let kept = Kept {
            run: Arc::clone(run),
            read_ms,
            bytes,
            used,
        };
        if kept.used.inc_by(bytes) + bytes <= self.budget.max_bytes {
            self.runs.push(kept);
        }
    }

    /// Drops the runs that are complete or old.
    pub(super) fn trim(&mut self, start_offset: Offset, now_ms: i64) {
        self.runs.retain(|kept| {
            kept.run.offsets.end > start_offset && now_ms - kept.read_ms < MAX_AGE_MS
        });
    }
}
