//! The rules for what a group and a queue remember.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_types::Offset;

use super::ledger::Number;
use super::topics::EVENTS;
use crate::world::system;

/// The commits of one group in one partition.
#[derive(Debug, Default)]
pub(crate) struct Commits {
    /// It is `None` if any offset is right, as before the first commit and after a disaster.
    acknowledged: Option<Offset>,
    /// The group may lose that offset from this wall time on, if it is empty. It keeps it as long as its topic keeps records.
    expiry: Duration,
    last_sent_at: Duration,
    /// These may still arrive, also after later ones.
    unanswered: Vec<Offset>,
}

impl Commits {
    pub(crate) fn send(&mut self, offset: Offset) {
        self.unanswered.push(offset);
        self.last_sent_at = system::wall_time();
    }

    pub(crate) fn acknowledge_last(&mut self) {
        self.acknowledged = self.unanswered.pop();
        self.expiry = self.last_sent_at + EVENTS.retention.unwrap();
    }

    pub(crate) fn check(&self, found: Offset) {
        assert!(
            self.acknowledged.is_none_or(|offset| offset == found)
                || self.unanswered.contains(&found)
                || found == -1 && system::may_seem_past(self.expiry),
            "offset lost: the group is at {found}, after {self:?}"
        );
    }

    pub(crate) fn rewind(&mut self) {
        self.acknowledged = None;
    }
}

/// The deliveries of one share group.
#[derive(Debug, Default)]
pub(crate) struct Deliveries {
    pub(crate) delivered: BTreeSet<Number>,
    accepted_at: BTreeMap<(Offset, Number), Duration>,
}

impl Deliveries {
    pub(crate) fn deliver(&mut self, offset: Offset, number: Number) {
        let accepted_at = self.accepted_at.get(&(offset, number));
        assert!(
            accepted_at.is_none(),
            "redelivered: write {number} was accepted at {accepted_at:?}"
        );
        self.delivered.insert(number);
    }

    pub(crate) fn accept(&mut self, offset: Offset, number: Number) {
        self.accepted_at.insert((offset, number), system::passed());
    }

    pub(crate) fn rewind(&mut self, cut_at: Duration) {
        self.accepted_at.retain(|_, at| *at < cut_at);
    }
}
