//! The rules for a query of a table's files: it fails, or it has each earlier row once, and no other topic's (T-20).

use std::collections::BTreeMap;

use strandline_types::Offset;

use super::ledger::{Ledger, Number};
use super::topics::ROWS;
use super::transactions::Outcome;

/// The operator may restore the table's topic under this name.
pub(crate) const OTHER_NAME: &str = "restored";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) offset: Offset,
    pub(crate) number: Number,
}

/// Where queries find the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Whereabouts {
    /// In the folder of this name, and in no other.
    In(&'static str),
    /// Nowhere, because an empty topic has taken the name.
    Hidden,
    /// The operator's request has not returned yet.
    Unknown,
}

pub(crate) struct Table {
    pub(crate) whereabouts: Whereabouts,
    /// The rows that any query has returned.
    seen: BTreeMap<Offset, Number>,
}

impl Table {
    pub(crate) fn new() -> Self {
        Self {
            whereabouts: Whereabouts::In(ROWS.name),
            seen: BTreeMap::new(),
        }
    }

    /// Returns what is wrong with a query of this folder, whose rows are sorted.
    pub(crate) fn fault_of(
        &self,
        ledger: &Ledger,
        whereabouts: Whereabouts,
        folder: &str,
        rows: &[Row],
    ) -> Option<String> {
        if let Some(pair) = rows.windows(2).find(|it| it[0].offset == it[1].offset) {
            return Some(format!("has {:?} twice", pair[0]));
        }
        match whereabouts {
            Whereabouts::Unknown => None,
            Whereabouts::In(home) if home == folder => {
                let lacks = |offset| rows.binary_search_by_key(offset, |row| row.offset).is_err();
                // A power cut may have torn its transaction.
                let mut lacking = self.seen.iter().filter(|(offset, _)| lacks(*offset));
                let lost =
                    lacking.find(|(_, number)| ledger.is_committed(&ledger.writes[**number]));
                lost.map(|(offset, _)| format!("lacks the offset {offset}"))
            }
            _ => (rows.first()).map(|row| format!("has {row:?} of another topic")),
        }
    }

    pub(crate) fn check_query(&mut self, ledger: &mut Ledger, folder: &str, rows: &[Row]) {
        if let Some(fault) = self.fault_of(ledger, self.whereabouts, folder, rows) {
            panic!("wrong query: the table {folder} {fault}");
        }
        for row in rows {
            if self.seen.insert(row.offset, row.number) != Some(row.number) {
                confirm(ledger, *row);
            }
        }
    }

    /// Tells the ledger again of all rows, which the loss of the log disks must not take.
    pub(crate) fn confirm_rows(&self, ledger: &mut Ledger) {
        for (&offset, &number) in &self.seen {
            confirm(ledger, Row { offset, number });
        }
    }
}

fn confirm(ledger: &mut Ledger, row: Row) {
    ledger.locate(row.number, ROWS.place(0), row.offset);
    if let Some(transaction) = ledger.writes[row.number].transaction {
        (ledger.transactions).decide(transaction, Outcome::Committed, "a query");
    }
}
