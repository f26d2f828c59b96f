//! Decides which offsets of one partition a search reads next. It does no I/O.
//!
//! A fetch only reads forwards, so a backward search reads windows, each from its start. If an index serves
//! the search, one window leaps over all unread offsets. The walk gives that up once it proves expensive,
//! because the value may be frequent, or the index unfinished.

use std::ops::{Range, RangeInclusive};

use strandline_client::cursor::Cursor;
use strandline_types::Offset;

use crate::scan::matches::{Match, Matches};
use crate::scan::merge::Step;
use crate::scan::range::Part;
use crate::scan::turn::Passed;

/// Windows grow to about this size, and then to a quarter of all that the walk has read.
const WINDOW_BYTES: u64 = 4 << 20;

pub(crate) struct Walk {
    is_backward: bool,
    /// The number of offsets in the next window, unless that leaps. It is `None` before the first step.
    width: Option<i64>,
    leap: Leap,
    total_bytes: u64,
    open: Option<Window>,
}

/// One fetch forwards, or all fetches of a window backwards.
pub(crate) struct Window {
    pub(crate) index: i32,
    pub(crate) cursor: Cursor,
    pub(crate) found: Matches,
    /// The partition's unread offsets, which include this window's.
    unread: Range<Offset>,
    first_offset: Offset,
    /// The offsets that the window had to read at its start.
    offsets: u64,
    bytes: u64,
    reached_ms: Option<i64>,
}

/// What a fetch has achieved.
pub(crate) enum Outcome {
    Step(Step),
    /// The window needs another fetch.
    Unfinished,
    /// The walk will read this many offsets again, in smaller windows.
    Discarded(u64),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Leap {
    NoIndex,
    Next,
    GivenUp,
}

impl Walk {
    pub(crate) fn new(is_backward: bool) -> Self {
        Self {
            is_backward,
            width: None,
            leap: Leap::NoIndex,
            total_bytes: 0,
            open: None,
        }
    }

    pub(crate) fn is_new(&self) -> bool {
        self.width.is_none()
    }

    /// Returns the unfinished window, or else a new one that keeps `limit` matches.
    pub(crate) fn take_window(
        &mut self,
        part: Part,
        times: &RangeInclusive<i64>,
        limit: usize,
    ) -> Window {
        if let Some(open) = self.open.take() {
            return open;
        }
        let width = *self.width.get_or_insert(limit as i64);
        let mut unread = part.offsets;
        let mut first_offset = unread.start;
        if self.is_backward {
            unread.end = part.skips.end_below(unread.end).max(unread.start);
            if self.leap != Leap::Next {
                first_offset = unread.start.max(unread.end - width);
            }
        }
        let cursor = Cursor::within(first_offset..unread.end, times.clone(), part.skips);
        Window {
            index: part.index,
            offsets: cursor.remaining(),
            found: Matches {
                limit,
                keeps_last: self.is_backward,
                disk_start: part.disk_start,
                ..Matches::default()
            },
            cursor,
            unread,
            first_offset,
            bytes: 0,
            reached_ms: None,
        }
    }

    /// Takes the window back, with what a fetch has passed in it, which may be nothing.
    pub(crate) fn advance(&mut self, mut window: Window, passed: &Passed) -> Outcome {
        if !self.is_backward {
            return Outcome::Step(Step {
                unread: window.cursor.next..window.unread.end,
                undecodable: window.found.undecodable,
                matches: window.found.kept.into(),
                reached_ms: passed.last_ms,
            });
        }
        if passed.gap.is_some() {
            window.unread.start = window.cursor.next;
        }
        window.bytes += passed.cost_bytes();
        window.reached_ms = window.reached_ms.or(passed.first_ms);
        let is_expensive = window.bytes > WINDOW_BYTES || window.found.omitted > 0;
        let remaining = window.cursor.remaining();
        if remaining > 0 && self.leap == Leap::Next && is_expensive {
            self.leap = Leap::GivenUp;
            return Outcome::Discarded(window.offsets - remaining);
        }
        if remaining > 0 {
            self.open = Some(window);
            return Outcome::Unfinished;
        }
        let has_index = passed.report.is_some_and(|report| report.has_index);
        self.leap = match self.leap {
            Leap::NoIndex if !has_index => Leap::NoIndex,
            Leap::NoIndex if !is_expensive => Leap::Next,
            _ => Leap::GivenUp,
        };
        self.resize(&window);
        Outcome::Step(window.into_backward_step())
    }

    fn resize(&mut self, window: &Window) {
        self.total_bytes += window.bytes;
        let may_grow =
            window.bytes < WINDOW_BYTES.max(self.total_bytes / 4) && window.found.omitted == 0;
        self.width = self.width.map(|width| match may_grow {
            true => width.saturating_mul(4),
            false => width / 2 + 1,
        });
    }
}

impl Window {
    fn into_backward_step(self) -> Step {
        let total = self.found.undecodable;
        let mut step = Step {
            unread: self.unread.start..self.first_offset,
            matches: Vec::new(),
            undecodable: total,
            reached_ms: self.reached_ms,
        };
        if let Some(oldest) = self.found.kept.front().filter(|_| self.found.omitted > 0) {
            step.unread.end = oldest.message.offset;
            step.undecodable -= oldest.undecodable_before;
            step.reached_ms = None;
        }
        let reversed = self.found.kept.into_iter().rev().map(|found| Match {
            undecodable_before: total - found.undecodable_before,
            ..found
        });
        step.matches.extend(reversed);
        step
    }
}

#[cfg(test)]
mod tests;
