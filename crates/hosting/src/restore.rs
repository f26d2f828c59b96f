//! Brings a leader's log up to what the bucket has, if the log was lost or may lack records.
//! Rules: H-3, H-9, H-10, S-31.
//!
//! The [`task`] takes the partitions that the replica manager has queued. A restore first compares
//! the log with the manifest chain, and then with the newest cut. A log
//! that may still lack records then rewinds.

pub(crate) mod chain_log;
mod cut_log;
mod late_answers;
pub(crate) mod open_transactions;
mod partition;
pub(crate) mod producers;
pub(crate) mod rewind;
pub mod task;
