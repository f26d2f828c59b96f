//! The part of a share partition's state that survives its leader. It has no locks.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use strandline_types::Offset;

/// The stored state of a record. The numbers count its finished deliveries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mark {
    /// It must be delivered.
    Available(i16),
    /// It waits for its dead letter.
    Archiving(i16),
    /// A member has accepted it.
    Acknowledged,
    /// It was rejected, has reached the delivery limit, or is not for consumers.
    Archived,
}

impl Default for Mark {
    fn default() -> Self {
        Self::Available(0)
    }
}

impl Mark {
    pub(crate) fn is_complete(self) -> bool {
        matches!(self, Self::Acknowledged | Self::Archived)
    }
}

/// How far a group has come in a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// All earlier records are complete.
    pub start_offset: Offset,
    /// Ascending ranges from the start offset on. Other records have no finished delivery.
    pub marks: Vec<(Range<Offset>, Mark)>,
    /// Ascending ranges below the start offset that were not complete when an undo window hid them (H-13).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<Range<Offset>>,
}

impl Progress {
    /// Returns the progress of a group that starts at `start_offset`.
    pub fn at(start_offset: Offset) -> Self {
        Self {
            start_offset,
            marks: Vec::new(),
            skipped: Vec::new(),
        }
    }

    /// Forgets everything from `end` on, because the log has other records there now.
    pub fn truncate(&mut self, end: Offset) {
        self.start_offset = self.start_offset.min(end);
        self.skipped.retain_mut(|range| {
            range.end = range.end.min(end);
            range.start < range.end
        });
        self.marks.retain_mut(|(range, _)| {
            range.end = range.end.min(end);
            range.start < range.end
        });
    }

    pub(crate) fn push(&mut self, range: Range<Offset>, mark: Mark) {
        match self.marks.last_mut() {
            Some((last, same)) if *same == mark && last.end == range.start => last.end = range.end,
            _ if mark == Mark::default() => {}
            _ => self.marks.push((range, mark)),
        }
    }

    /// Returns the number of complete offsets after the start offset.
    pub(crate) fn complete_count(&self) -> i64 {
        let complete = self.marks.iter().filter(|(_, mark)| mark.is_complete());
        complete.map(|(range, _)| range.end - range.start).sum()
    }

    pub(crate) fn is_valid(&self) -> bool {
        let end = self
            .marks
            .iter()
            .try_fold(self.start_offset, |end, (range, _)| {
                (end <= range.start && range.start < range.end).then_some(range.end)
            });
        let skipped_end = self.skipped.iter().try_fold(0, |end, range| {
            (end <= range.start && range.start < range.end).then_some(range.end)
        });
        end.is_some() && skipped_end.is_some_and(|end| end <= self.start_offset)
    }
}
