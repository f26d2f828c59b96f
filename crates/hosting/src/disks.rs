//! The broker's log directories, and the settings of their logs.

pub(crate) mod foreign_directories;
pub(crate) mod log_dirs;
pub(crate) mod log_settings;
pub(crate) mod requested_moves;
pub mod tails;
pub mod unsettled_replicas;
