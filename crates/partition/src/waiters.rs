//! The requests that wait until their appends are written or committed.

use std::collections::VecDeque;

use strandline_types::Offset;

/// The state that an append must reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Goal {
    /// The append is written locally.
    Written,
    /// The append is below the high watermark.
    Committed,
}

/// Waiters, sorted by offset. The caller notifies those that it takes out.
#[derive(Debug)]
pub struct Waiters<W> {
    writes: VecDeque<(Offset, W)>,
    commits: VecDeque<(Offset, W)>,
}

impl<W> Waiters<W> {
    pub(crate) fn new() -> Self {
        Self {
            writes: VecDeque::new(),
            commits: VecDeque::new(),
        }
    }

    /// Adds a waiter for the records below `end_offset`.
    pub fn add(&mut self, goal: Goal, end_offset: Offset, waiter: W) {
        let queue = match goal {
            Goal::Written => &mut self.writes,
            Goal::Committed => &mut self.commits,
        };
        // Appends arrive in order, so the place is usually at the end.
        let before = queue.iter().rposition(|(end, _)| *end <= end_offset);
        queue.insert(before.map_or(0, |at| at + 1), (end_offset, waiter));
    }

    /// Removes the waiters that have reached their goal.
    pub fn take_reached(&mut self, written_end: Offset, high_watermark: Offset) -> Vec<W> {
        let mut reached = Vec::new();
        for (queue, limit) in [
            (&mut self.writes, written_end),
            (&mut self.commits, high_watermark),
        ] {
            while let Some((_, waiter)) = queue.pop_front_if(|(end, _)| *end <= limit) {
                reached.push(waiter);
            }
        }
        reached
    }

    /// Removes the waiters that `is_wanted` selects.
    pub fn take(&mut self, is_wanted: impl Fn(&W) -> bool) -> Vec<W> {
        let mut wanted = Vec::new();
        for queue in [&mut self.writes, &mut self.commits] {
            for (end, waiter) in std::mem::take(queue) {
                match is_wanted(&waiter) {
                    true => wanted.push(waiter),
                    false => queue.push_back((end, waiter)),
                }
            }
        }
        wanted
    }

    pub(crate) fn awaits_commit(&self) -> bool {
        !self.commits.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiters_complete_in_order_of_offsets_and_only_when_reached() {
        let mut waiters = Waiters::new();
        waiters.add(Goal::Committed, 20, "late");
        waiters.add(Goal::Committed, 10, "early");
        waiters.add(Goal::Committed, 10, "second");
        waiters.add(Goal::Written, 20, "write");
        assert!(waiters.take_reached(19, 9).is_empty());
        assert_eq!(waiters.take_reached(20, 9), ["write"]);
        assert_eq!(waiters.take_reached(20, 19), ["early", "second"]);
        assert_eq!(waiters.take(|_| true), ["late"]);
    }

    #[test]
    fn waiters_that_are_not_taken_still_complete() {
        let mut waiters = Waiters::new();
        waiters.add(Goal::Committed, 10, "request");
        waiters.add(Goal::Committed, 10, "callback");
        assert_eq!(waiters.take(|waiter| *waiter == "request"), ["request"]);
        assert_eq!(waiters.take_reached(20, 10), ["callback"]);
    }
}
