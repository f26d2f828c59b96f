//! The broker's log directories, and the background work on their logs: moves and compaction.

pub(crate) mod cleaner_metrics;
pub mod completeness;
pub(crate) mod log_cleaner;
pub(crate) mod log_dirs;
pub mod log_moves;
pub(crate) mod log_settings;
pub(crate) mod requested_moves;
pub(crate) mod tails;
pub mod unsettled_replicas;
