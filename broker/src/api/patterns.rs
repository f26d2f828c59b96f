//! Limits the CPU time of a client's regular expression. Rules: N-3.

use std::time::Duration;

use strandline_env::thread_cpu_time;

/// A usual expression needs about a tenth of this for a million names.
const MAX_CPU_TIME: Duration = Duration::from_secs(2);
/// The time of a match grows with the length of the name.
const BYTES_PER_CLOCK_READING: usize = 512;

/// A search has used up its time. It names what was searched.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the regular expression needs more than {MAX_CPU_TIME:?} to search {0}: simplify it")]
pub(super) struct TooSlow(&'static str);

/// The time that is left for one search. The search must stay on its thread, which is no async worker.
pub(super) struct SearchTime {
    subject: &'static str,
    deadline: Duration,
    unchecked_bytes: usize,
}

impl SearchTime {
    /// Call this before the expression is compiled.
    pub(super) fn start(subject: &'static str) -> Self {
        Self {
            subject,
            deadline: thread_cpu_time() + MAX_CPU_TIME,
            unchecked_bytes: 0,
        }
    }

    /// Fails if no time is left to match this name.
    pub(super) fn admit(&mut self, name: &str) -> Result<(), TooSlow> {
        self.unchecked_bytes += name.len();
        if self.unchecked_bytes < BYTES_PER_CLOCK_READING {
            return Ok(());
        }
        self.unchecked_bytes = 0;
        (thread_cpu_time() <= self.deadline)
            .then_some(())
            .ok_or(TooSlow(self.subject))
    }
}
