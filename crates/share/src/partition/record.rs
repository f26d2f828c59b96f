//! The state of a record in flight, and the group's settings that govern it.

use std::sync::Arc;

use crate::progress::Mark;

/// A group's settings for delivery. They can change between any two calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// How long a member holds a record.
    pub lock_ms: i64,
    /// How often a record is delivered at most.
    pub max_deliveries: i16,
    /// No new batch is locked this many offsets after the start offset.
    pub max_locks: i64,
    /// Whether members may renew their locks.
    pub may_renew: bool,
    /// Whether a failed record needs a dead letter.
    pub has_dead_letters: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Lock {
    #[default]
    Free,
    /// The acquisition with this number has the record, and its response is not sent yet.
    Reserved(u64),
    Held {
        member: Arc<str>,
        until_ms: i64,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct InFlight {
    pub(super) mark: Mark,
    pub(super) lock: Lock,
    /// The number of records with which this one was first delivered.
    pub(super) cohort: i64,
    pub(super) was_rejected: bool,
}

impl InFlight {
    pub(super) fn marked(mark: Mark) -> Self {
        Self {
            mark,
            ..Self::default()
        }
    }

    pub(super) fn is_available(&self) -> bool {
        matches!((self.mark, &self.lock), (Mark::Available(_), Lock::Free))
    }

    pub(super) fn is_held_by(&self, member_id: &str) -> bool {
        matches!(&self.lock, Lock::Held { member, .. } if **member == *member_id)
    }

    pub(super) fn deadline_ms(&self) -> Option<i64> {
        match self.lock {
            Lock::Held { until_ms, .. } => Some(until_ms),
            Lock::Free | Lock::Reserved(_) => None,
        }
    }

    /// Returns the number of the current or next delivery, from 1.
    pub(super) fn delivery_count(&self) -> i16 {
        match self.mark {
            Mark::Available(finished) => finished.saturating_add(1),
            Mark::Archiving(_) | Mark::Acknowledged | Mark::Archived => 0,
        }
    }

    /// Returns how many records may be delivered with this one, if that is limited.
    ///
    /// A record that crashes its consumer must not take its neighbours to the delivery limit. So
    /// later deliveries halve in size, and the last one has a single record.
    pub(super) fn max_company(&self, limits: &Limits) -> Option<i64> {
        let count = i32::from(self.delivery_count());
        let max = i32::from(limits.max_deliveries);
        let halvings = count - ((max + 1) / 2).max(2);
        let halved = || (self.cohort >> halvings.min(62)).max(1);
        (halvings > 0).then(|| if count >= max { 1 } else { halved() })
    }

    /// Ends a delivery without a result. Returns `true` if it was the last one.
    pub(super) fn release(&mut self, limits: &Limits) -> bool {
        let is_last = self.delivery_count() >= limits.max_deliveries;
        if is_last {
            self.give_up(limits, false);
        } else {
            self.mark = Mark::Available(self.delivery_count());
            self.lock = Lock::Free;
        }
        is_last
    }

    pub(super) fn give_up(&mut self, limits: &Limits, was_rejected: bool) {
        *self = match limits.has_dead_letters {
            true => Self {
                was_rejected,
                ..Self::marked(Mark::Archiving(self.delivery_count()))
            },
            false => Self::marked(Mark::Archived),
        };
    }
}
