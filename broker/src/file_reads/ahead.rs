//! Keeps a connection's early reads, and decides whether it gets more of them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_hosting::LocalRead;
use strandline_log::{EarlyRead, Log, LogRead};
use strandline_net::Share;

/// An older read is discarded. Its pages may have left the page cache, and its memory is needed.
pub(super) const MAX_AGE: Duration = Duration::from_millis(500);
/// A reader counts as catching up after this many large fetches from the files.
const FIRST_PAUSE: u32 = 4;
/// A discarded read pauses the early reads for a number of fetches within these bounds.
const MIN_PAUSE: u32 = 16;
const MAX_PAUSE: u32 = 1024;

/// An early read that waits for its fetch.
#[derive(Debug)]
pub(super) struct Checked {
    pub(super) read: EarlyRead,
    pub(super) memory: Option<Share>,
    pub(super) began: Instant,
}

/// The early reads of one connection, at most one per log.
#[derive(Debug, Default)]
pub(super) struct Ahead {
    reads: Vec<Checked>,
    pace: Pace,
    has_expiry_task: bool,
}

impl Ahead {
    /// Returns the early read that serves `wanted`, and its memory. May block.
    pub(super) fn take(
        &mut self,
        log: &Arc<Log>,
        wanted: LocalRead,
        now: Instant,
    ) -> Option<(LogRead, Option<Share>)> {
        // A read that does not fit into this response may fit into the next one.
        let at = self.reads.iter().position(|checked| {
            checked.read.is_of(log) && checked.read.size_in_bytes() <= wanted.max_bytes
        })?;
        let checked = self.reads.swap_remove(at);
        let is_fresh = checked.is_fresh(now);
        let read = checked.read.into_read(wanted.offset, wanted.upper);
        let read = read.filter(|_| is_fresh);
        match read {
            Some(_) => self.pace.note_used(),
            None => self.pace.note_discarded(),
        }
        Some((read?, checked.memory))
    }

    /// Counts a fetch of a reader that catches up. Returns `true` if it may add reads.
    pub(super) fn begin_round(&mut self) -> bool {
        self.pace.begin_round()
    }

    pub(super) fn add(&mut self, log: &Arc<Log>, checked: Checked) {
        self.discard(|old| old.read.is_of(log));
        self.reads.push(checked);
    }

    /// Returns `true` if the next round may add reads, and the caller must call [`Ahead::expire`] from now on.
    pub(super) fn start_expiry(&mut self) -> bool {
        self.pace.pause == 0 && !std::mem::replace(&mut self.has_expiry_task, true)
    }

    /// Discards the old reads. Returns `true` if the caller must call this again later.
    pub(super) fn expire(&mut self, now: Instant) -> bool {
        self.discard(|checked| !checked.is_fresh(now));
        self.has_expiry_task = !self.reads.is_empty();
        self.has_expiry_task
    }

    fn discard(&mut self, is_useless: impl Fn(&Checked) -> bool) {
        let before = self.reads.len();
        self.reads.retain(|checked| !is_useless(checked));
        if self.reads.len() < before {
            self.pace.note_discarded();
        }
    }
}

impl Checked {
    fn is_fresh(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.began) < MAX_AGE
    }
}

/// Limits the bytes that are read twice for a reader that is slow or seeks.
#[derive(Debug)]
struct Pace {
    /// The number of rounds without early reads that are left.
    pause: u32,
    next_pause: u32,
}

impl Default for Pace {
    fn default() -> Self {
        Self {
            pause: FIRST_PAUSE,
            next_pause: MIN_PAUSE,
        }
    }
}

impl Pace {
    fn begin_round(&mut self) -> bool {
        let is_due = self.pause == 0;
        self.pause = self.pause.saturating_sub(1);
        is_due
    }

    fn note_used(&mut self) {
        self.next_pause = (self.next_pause - 1).max(MIN_PAUSE);
    }

    fn note_discarded(&mut self) {
        if self.pause == 0 {
            self.pause = self.next_pause;
            self.next_pause = (2 * self.next_pause).min(MAX_PAUSE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reader_that_uses_no_early_reads_gets_ever_fewer() {
        let mut pace = Pace::default();
        let mut rounds = Vec::new();
        for round in 0..200 {
            if pace.begin_round() {
                rounds.push(round);
                // Each of its partitions reports the same round.
                pace.note_discarded();
                pace.note_discarded();
            }
        }
        assert_eq!(rounds, [4, 21, 54, 119]);
    }
}
