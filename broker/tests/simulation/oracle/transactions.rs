//! The outcome of each transaction. It is fixed by the first client that learns it.

use std::time::Duration;

use crate::world::system;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The producer has not asked for a commit.
    Open,
    InDoubt,
    Committed,
    Aborted,
    /// A power cut may have taken any part of it.
    Torn,
}

/// What a disaster leaves of the time after the last cut that the clients know.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remains {
    /// The state of a later cut, which has each transaction whole or not at all.
    Cut,
    /// Each log keeps a tail of its own length.
    Tails,
}

#[derive(Debug, Clone, Copy)]
struct Transaction {
    transactional_id: &'static str,
    outcome: Outcome,
    known_since: Duration,
    has_asked_for_commit: bool,
}

/// A transaction's number is its position here.
#[derive(Default)]
pub(crate) struct Transactions(Vec<Transaction>);

impl Transactions {
    pub(crate) fn begin(&mut self, transactional_id: &'static str) -> usize {
        self.0.push(Transaction {
            transactional_id,
            outcome: Outcome::Open,
            known_since: system::passed(),
            has_asked_for_commit: false,
        });
        self.0.len() - 1
    }

    pub(crate) fn of(&self, transactional_id: &str) -> Vec<usize> {
        let is_own = |number: &usize| self.0[*number].transactional_id == transactional_id;
        (0..self.0.len()).filter(is_own).collect()
    }

    pub(crate) fn outcome(&self, number: usize) -> Outcome {
        self.0[number].outcome
    }

    /// Notes what a producer or a reader has learned.
    pub(crate) fn decide(&mut self, number: usize, outcome: Outcome, witness: &str) {
        use Outcome::{Aborted, InDoubt, Open, Torn};
        let known = &mut self.0[number];
        match (known.outcome, outcome) {
            (Torn, _) | (Aborted, InDoubt) => {}
            (before, after) if before == after => {}
            (Open, InDoubt | Aborted) | (InDoubt, _) => {
                known.outcome = outcome;
                known.known_since = system::passed();
                known.has_asked_for_commit |= outcome == InDoubt;
            }
            _ => panic!("torn: transaction {number} is {outcome:?} for {witness}, after {known:?}"),
        }
    }

    /// A disaster fences all producers, so it aborts what is open (H-10).
    pub(crate) fn rewind(&mut self, cut_at: Duration, remains: Remains) {
        for transaction in &mut self.0 {
            let is_settled =
                transaction.outcome != Outcome::InDoubt && transaction.known_since < cut_at;
            transaction.outcome = match remains {
                _ if !transaction.has_asked_for_commit => Outcome::Aborted,
                _ if is_settled || transaction.outcome == Outcome::Torn => transaction.outcome,
                Remains::Cut => Outcome::InDoubt,
                Remains::Tails => Outcome::Torn,
            };
        }
    }
}
