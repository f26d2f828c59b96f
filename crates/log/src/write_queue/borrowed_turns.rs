//! Decides whether the event loop may write a directory's logs itself, without any I/O.
//!
//! A slow write delays the loop until its standby takes over. After a few of them, the directory's
//! writers therefore take all turns for a while.

use std::time::{Duration, Instant};

use super::writer_pool::LONG_TURN;

/// What a long turn adds to the score. A short one takes 1 away. A single long turn proves nothing,
/// because the thread may only have waited for a processor.
const LONG_TURN_SCORE: u32 = 4;
/// The score at which the loop stops writing.
const MAX_SCORE: u32 = 10;
/// How long it stops. If its next write is slow again, a slow disk costs it one delay per pause.
const PAUSE: Duration = Duration::from_secs(2);

/// The turns that the event loop takes in place of a writer.
#[derive(Debug, Default)]
pub(super) struct BorrowedTurns {
    pub(super) running: usize,
    score: u32,
    paused_until: Option<Instant>,
}

impl BorrowedTurns {
    /// Starts a turn, unless the disk has been slow.
    pub(super) fn try_begin(&mut self, now: Instant) -> bool {
        let may_begin = self.paused_until.is_none_or(|until| now >= until);
        self.running += usize::from(may_begin);
        may_begin
    }

    pub(super) fn end(&mut self, took: Duration, now: Instant) {
        self.running -= 1;
        if took < LONG_TURN {
            self.score = self.score.saturating_sub(1);
            return;
        }
        self.score = (self.score + LONG_TURN_SCORE).min(MAX_SCORE);
        if self.score == MAX_SCORE {
            self.paused_until = Some(now + PAUSE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Offers a write every 10 ms for ten seconds. Returns the number of long turns and of all turns.
    fn turns_taken(is_long: impl Fn(u32) -> bool) -> (usize, usize) {
        let start = Instant::now();
        let mut turns = BorrowedTurns::default();
        let mut taken = Vec::new();
        for write in 0..1_000 {
            let now = start + write * Duration::from_millis(10);
            if turns.try_begin(now) {
                turns.end(u32::from(is_long(write)) * LONG_TURN, now);
                taken.push(is_long(write));
            }
        }
        (
            taken.iter().filter(|is_long| **is_long).count(),
            taken.len(),
        )
    }

    #[test]
    fn a_slow_disk_delays_the_loop_once_per_pause() {
        assert_eq!(turns_taken(|_| true), (7, 7));
        assert!(turns_taken(|write| write % 2 == 0).0 <= 10);
    }

    #[test]
    fn rare_long_turns_cause_no_pause() {
        assert_eq!(turns_taken(|write| write % 20 == 0), (50, 1_000));
    }
}
