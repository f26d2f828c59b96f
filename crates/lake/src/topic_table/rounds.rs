//! Decides when a table is checked for lost objects.

use std::time::Duration;

use strandline_types::{BackoffOptions, millis_or_zero};

/// After a loss, the pause between two rounds starts with this, and doubles up to the interval.
const FIRST_PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Rounds {
    pub(super) number: u64,
    began_ms: Option<i64>,
    /// Which pause since the last loss this is, from 1.
    pauses: u32,
    /// The rounds up to this one compare the columns of all files.
    last_with_conflicts: u64,
}

impl Default for Rounds {
    fn default() -> Self {
        Self {
            number: 1,
            began_ms: None,
            pauses: u32::MAX,
            last_with_conflicts: 0,
        }
    }
}

impl Rounds {
    pub(super) fn advance(&mut self, now_ms: i64, interval_ms: i64) {
        let backoff = BackoffOptions::doubling(FIRST_PAUSE, millis_or_zero(interval_ms));
        if now_ms - *self.began_ms.get_or_insert(now_ms) >= backoff.delay_ms(self.pauses) {
            self.number += 1;
            self.began_ms = Some(now_ms);
            self.pauses = self.pauses.saturating_add(1);
        }
    }

    pub(super) fn suspect(&mut self) {
        self.pauses = 1;
    }

    /// Conversions in progress may still use the other schema, so one round is not enough.
    pub(super) fn note_conflict(&mut self) {
        self.last_with_conflicts = self.number + 5;
        self.suspect();
    }

    pub(super) fn has_conflicts(&self) -> bool {
        self.number <= self.last_with_conflicts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_are_frequent_after_a_loss_and_return_to_the_interval() {
        let mut rounds = Rounds::default();
        let mut seconds = Vec::new();
        for second in 0..100 {
            let before = rounds.number;
            if second == 25 {
                rounds.suspect();
            }
            rounds.advance(second * 1000, 20_000);
            seconds.extend((rounds.number > before).then_some(second));
        }
        assert_eq!(seconds, [20, 25, 29, 37, 53, 73, 93]);
    }
}
