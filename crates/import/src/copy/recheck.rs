//! Tracks whether a copy may have missed a tombstone or a marker. It does no I/O. Rules: I-4.
//!
//! Nothing shows which `delete.retention.ms` the source had during an outage. So a gap after one
//! makes the copy compare its earlier records with the source. The metadata keeps that duty
//! for the next leader.

use std::time::Duration;

use strandline_types::{BackoffOptions, Offset};

use crate::copy::rules::Fault;

const BACKOFF: BackoffOptions =
    BackoffOptions::doubling(Duration::from_secs(1), Duration::from_secs(600));

/// What one partition knows. Times are on the monotonic clock.
#[derive(Debug, Default)]
pub(super) struct Recheck {
    /// The copy's end at its last outage, until it has caught up.
    pub(super) outage_end: Option<Offset>,
    /// The records below this offset need a comparison, and so do the open transactions.
    end: Option<Offset>,
    /// The source's last stable offset, and a later high watermark that the copy must reach first.
    pub(super) goal: Option<(Offset, Offset)>,
    /// The first record that only the copy had in the last comparison, unless it has met a gap since.
    extra: Option<Offset>,
    fault: Option<Fault>,
    failures: u32,
    retry_ms: i64,
}

impl Recheck {
    /// After an outage, a gap makes the earlier records need a recheck.
    pub(super) fn note_gap(&mut self) {
        // The gap may have had the extra record's successor, which a still later one has replaced.
        self.extra = None;
        if let Some(end) = self.outage_end.take() {
            self.raise(end);
        }
    }

    pub(super) fn raise(&mut self, end: Offset) {
        self.end = self.end.max(Some(end));
        self.goal = None;
    }

    /// Returns the end of the records to compare now.
    pub(super) fn due(&self, high_watermark: Offset, now_ms: i64) -> Option<Offset> {
        let has_caught_up = self.goal.is_none_or(|goal| goal.1 <= high_watermark);
        self.end
            .filter(|_| has_caught_up && now_ms >= self.retry_ms && self.check().is_ok())
    }

    /// Takes the first extra record that a comparison up to `end` has found.
    pub(super) fn note(&mut self, end: Offset, found: Result<Option<Offset>, Fault>, now_ms: i64) {
        self.goal = None;
        self.fault = None;
        match found {
            // The first time, the source may have replaced it with a record that the copy still lacked.
            Ok(Some(offset)) if self.extra == Some(offset) => {
                self.fault = Some(missed("tombstone or marker of the record", offset));
            }
            Ok(extra) => {
                self.extra = extra;
                self.failures = 0;
                self.end.take_if(|stored| *stored == end && extra.is_none());
            }
            Err(fault) => {
                self.failures = self.failures.saturating_add(1);
                self.fault = Some(fault);
                self.retry_ms = now_ms + BACKOFF.delay_ms(self.failures);
            }
        }
    }

    /// Fails if the copy must stop.
    pub(super) fn check(&self) -> Result<(), Fault> {
        match &self.fault {
            Some(stop @ Fault::Stop(_)) => Err(stop.clone()),
            _ => Ok(()),
        }
    }

    /// Returns why a promotion must wait.
    pub(super) fn obstacle(&self) -> Option<String> {
        self.end.map(|_| match &self.fault {
            Some(Fault::Stop(why)) => why.clone(),
            Some(Fault::Wait(why)) => format!("cannot check it for missed tombstones: {why}"),
            None => "its check for missed tombstones is still running".to_owned(),
        })
    }
}

pub(super) fn missed(what: &str, offset: Offset) -> Fault {
    Fault::Stop(format!(
        "the copy has missed the {what} at offset {offset}: it lagged by more than the source's delete.retention.ms at that time"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    // I-4
    #[test]
    fn only_a_record_that_is_extra_twice_without_a_gap_stops_the_copy() {
        let mut recheck = Recheck::default();
        recheck.note_gap();
        assert_eq!(recheck.due(0, 0), None);
        recheck.outage_end = Some(20);
        recheck.note_gap();
        for (end, extra) in [(10, None), (20, Some(3)), (20, Some(7))] {
            recheck.note(end, Ok(extra), 0);
            assert_eq!(recheck.due(0, 0), Some(20));
        }
        recheck.note_gap();
        recheck.note(20, Ok(Some(7)), 0);
        assert!(recheck.check().is_ok());
        recheck.note(20, Ok(Some(7)), 0);
        assert!(recheck.check().is_err() && recheck.obstacle().is_some());
    }
}
