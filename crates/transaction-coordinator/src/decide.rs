//! Pure functions that compute a transaction's next state from a request.
//!
//! The caller must write the next state to the log before applying it, and must allow only one
//! change at a time for each transactional id.
//!
//! Rules: T-3, T-4, T-10…T-12, T-30…T-33, T-50.

mod end;
mod init;
mod partitions;

pub(crate) use end::{EndDecision, complete, end, fence};
pub(crate) use init::{InitDecision, init_producer_id, needs_producer_id};
pub(crate) use partitions::{add_partitions, verify_partitions};
