//! A partition's background work. The scheduler runs it by the rules of `crates/partition/src/work.rs`.

pub(crate) mod scheduler;
pub(crate) mod visits;

pub use scheduler::{Job, Scan, Work, log_violation, schedule};
pub use strandline_partition::work::{Kind, Need, Outcome, Room};
