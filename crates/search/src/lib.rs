//! Decides which records a search selects, and under which hashes an index finds them, without I/O.
//!
//! Commands, the console and brokers all test records with a [`Selector`]. An [`Indexer`] gives a record its
//! terms, and [`Indexer::query`] gives the terms that a selected record must have.
#![forbid(unsafe_code)]

mod condition;
mod criteria;
mod document;
mod key_encoding;
mod key_form;
mod reach;
mod scalar;
mod scan;
mod selector;
mod terms;

pub use criteria::{Criteria, Header, MAX_KEY_BYTES, MAX_KEYS, SelectorError};
pub use key_encoding::KeyEncoding;
pub use key_form::{KeyForm, has_padded_key};
pub use reach::Reach;
pub use scan::{BatchFilter, BatchRead, FilterStep, Matches, ReadPart, ScanPlan};
pub use selector::{Selector, Verdict};
pub use terms::{Indexer, TERMS_VERSION, Term, TermQuery};

#[cfg(test)]
mod tests;
