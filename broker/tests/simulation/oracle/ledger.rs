//! Every write, and the rules for what a reader may see of them.
//!
//! A record's offset is fixed by its acknowledgement, or by the first reader that sees it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use strandline_types::Offset;

use super::topics::Place;
use super::transactions::{Outcome, Remains, Transactions};
use crate::world::{DAY, system};

/// The default of `delete.retention.ms`.
const TOMBSTONE_LIFE: Duration = DAY;
/// The default of `producer.id.expiration.ms`.
pub(crate) const PRODUCER_LIFE: Duration = DAY;

/// The position of a write in the ledger. Its record has it as a header.
pub(crate) type Number = usize;

#[derive(Debug, Clone)]
pub(crate) struct Write {
    pub(crate) place: Place,
    pub(crate) key: String,
    pub(crate) is_tombstone: bool,
    /// The record's timestamp.
    pub(crate) time: Duration,
    pub(crate) transaction: Option<usize>,
    pub(crate) position: Option<Position>,
    pub(crate) delivery: Delivery,
}

/// Whether a partition must recognise the retries of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delivery {
    Ongoing,
    InTime,
    /// A leap came while a retry was on its way. As in Kafka, that of an expired producer is stored again (P-59).
    Overdue,
}

impl Write {
    /// Notes that the producer has an acknowledgement, or has given up.
    pub(crate) fn end_delivery(&mut self) {
        self.delivery = match self.may_be_stored_again() {
            true => Delivery::Overdue,
            false => Delivery::InTime,
        };
    }

    fn may_be_stored_again(&self) -> bool {
        match self.delivery {
            Delivery::Ongoing => system::may_seem_past(self.time + PRODUCER_LIFE),
            Delivery::InTime => false,
            Delivery::Overdue => true,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Position {
    pub(crate) offset: Offset,
    known_since: Duration,
}

/// A trim that was acknowledged.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Trim {
    pub(crate) place: Place,
    pub(crate) end: Offset,
    pub(crate) at: Duration,
}

/// What one fetch with `read_committed` has returned.
pub(crate) struct Reading {
    pub(crate) place: Place,
    /// The offsets that the reader has passed.
    pub(crate) offsets: Range<Offset>,
    pub(crate) records: BTreeMap<Offset, Number>,
    /// A search returns only this key.
    pub(crate) key: Option<String>,
}

#[derive(Default)]
pub(crate) struct Ledger {
    pub(crate) writes: Vec<Write>,
    logs: BTreeMap<Place, BTreeMap<Offset, Number>>,
    pub(crate) transactions: Transactions,
    /// The operator has asked to delete the records before these offsets.
    pub(crate) requested_trims: BTreeMap<Place, Offset>,
    pub(crate) trims: Vec<Trim>,
}

impl Ledger {
    pub(crate) fn add(&mut self, write: Write) -> Number {
        self.writes.push(write);
        self.writes.len() - 1
    }

    /// Returns the writes whose offset is known.
    pub(crate) fn log(&self, place: Place) -> impl DoubleEndedIterator<Item = (Offset, Number)> {
        let log = self.logs.get(&place).into_iter().flatten();
        log.map(|(offset, number)| (*offset, *number))
    }

    pub(crate) fn known_end(&self, place: Place) -> Offset {
        self.log(place)
            .next_back()
            .map_or(0, |(offset, _)| offset + 1)
    }

    /// Notes that an acknowledgement or a reader has shown a write at this offset.
    pub(crate) fn locate(&mut self, number: Number, place: Place, offset: Offset) {
        let write = &mut self.writes[number];
        let known_since = system::passed();
        let position = *write.position.get_or_insert(Position {
            offset,
            known_since,
        });
        assert!(
            write.place == place && (position.offset == offset || write.may_be_stored_again()),
            "moved or duplicated: {place:?} has write {number} at {offset}: {write:?}"
        );
        let log = self.logs.entry(place).or_default();
        if !log.contains_key(&offset) {
            write.position = Some(Position {
                offset: offset.max(position.offset),
                known_since,
            });
        }
        let holder = *log.entry(offset).or_insert(number);
        assert!(
            holder == number,
            "overwritten: {place:?} has write {number} at {offset}, in place of {:?}",
            self.writes[holder]
        );
    }

    /// Returns `true` if every reader of its offset must get the write, unless it was compacted.
    pub(crate) fn is_committed(&self, write: &Write) -> bool {
        (write.transaction).is_none_or(|of| self.transactions.outcome(of) == Outcome::Committed)
    }

    fn may_be_compacted(&self, offset: Offset, write: &Write) -> bool {
        let replaces = |other: &Write| {
            let outcome = other.transaction.map(|of| self.transactions.outcome(of));
            (other.place == write.place && other.key == write.key)
                && other
                    .position
                    .is_none_or(|position| position.offset > offset)
                && !matches!(outcome, Some(Outcome::Open | Outcome::Aborted))
        };
        let has_served = write.is_tombstone && system::may_seem_past(write.time + TOMBSTONE_LIFE);
        write.place.topic.is_compacted && (has_served || self.writes.iter().any(replaces))
    }

    pub(crate) fn check_reading(&mut self, reading: &Reading) {
        let place = reading.place;
        for (offset, number) in &reading.records {
            self.locate(*number, place, *offset);
        }
        let passed = self
            .log(place)
            .filter(|(offset, _)| reading.offsets.contains(offset));
        for (offset, number) in Vec::from_iter(passed) {
            let write = &self.writes[number];
            let is_seen = reading.records.contains_key(&offset);
            let is_wanted = reading.key.as_ref().is_none_or(|key| *key == write.key);
            if !is_seen && (!is_wanted || self.may_be_compacted(offset, write)) {
                continue;
            }
            let reader = format!(
                "a reader of {:?} in {place:?}, at {offset}",
                reading.offsets
            );
            match write.transaction {
                Some(of) if is_seen => self.transactions.decide(of, Outcome::Committed, &reader),
                Some(of) => self.transactions.decide(of, Outcome::Aborted, &reader),
                None => assert!(is_seen, "lost: {reader}, lacks {write:?}"),
            }
        }
    }

    /// Returns `true` if retention or the operator may have removed the write.
    pub(crate) fn may_be_removed(&self, offset: Offset, write: &Write) -> bool {
        let retention = write.place.topic.retention;
        retention.is_some_and(|retention| system::may_seem_past(write.time + retention))
            || self
                .requested_trims
                .get(&write.place)
                .is_some_and(|end| offset < *end)
    }

    pub(crate) fn check_log_start(&self, place: Place, start: Offset) {
        for (offset, number) in self.log(place).take_while(|(offset, _)| *offset < start) {
            let write = &self.writes[number];
            assert!(
                self.may_be_removed(offset, write)
                    || !self.is_committed(write)
                    || self.may_be_compacted(offset, write),
                "removed early: {place:?} starts at {start}, after {write:?}"
            );
        }
    }

    /// Forgets what a disaster may take: all that became known after `cut_at`, when a cut was asked for.
    pub(crate) fn rewind(&mut self, cut_at: Duration, remains: Remains) {
        for write in &mut self.writes {
            write.position.take_if(|at| at.known_since >= cut_at);
        }
        for log in self.logs.values_mut() {
            log.retain(|_, number| self.writes[*number].position.is_some());
        }
        self.transactions.rewind(cut_at, remains);
    }

    /// Call this after all partitions were read.
    pub(crate) fn check_transactions_are_whole(&self) {
        for write in self
            .writes
            .iter()
            .filter(|write| write.transaction.is_some())
        {
            let is_excused = self.may_be_removed(-1, write) || self.may_be_compacted(-1, write);
            assert!(
                write.position.is_some() || !self.is_committed(write) || is_excused,
                "torn: a committed transaction lacks {write:?}"
            );
        }
    }
}
