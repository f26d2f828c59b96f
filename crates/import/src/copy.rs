//! Fetches the source's batches into the partitions that this broker leads.
//!
//! **Crash safety**: the log end is the only checkpoint. **Consistency**: after any fault or leader
//! change on either side, a partition compares its last batch with the source before it appends.

pub(crate) mod batches;
mod bounds;
mod check;
pub(crate) mod copier;
mod expiry;
mod fetch;
mod missed_tombstones;
mod own_log;
mod pace;
mod partition;
pub(crate) mod producer_ids;
mod recheck;
pub(crate) mod rules;
