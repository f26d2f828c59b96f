//! The undo window. Rules: H-1, H-16.
//!
//! Deleting a topic or lowering its retention can remove months of records with one command. Clients see such a
//! change at once, but the bucket keeps the records for the *undo window*, so that an operator can take it back.
//! The controller records the windows. This crate hides the records during a window, and *purges* them at its end.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod empty_holds;
mod hiding;
mod kept_logs;
mod purging;
mod tasks;
mod undeleted;

pub use purging::follow_purged_copies;
pub use tasks::start;
