//! The `strandline rebuild` command, which fills an empty node from the bucket.
//!
//! **Crash safety**: a marker keeps brokers from using the node's directories until the last step.
//! Every change to the bucket can be repeated. See `docs/formats/recovery-catalogue.md`.

mod command;
mod error;
mod groups;
mod logs;
mod metadata;
mod options;
mod plan;
mod report;
mod source;
mod steps;
mod summary;
mod target;
mod transactions;

pub use command::rebuild_at_start;
pub(crate) use command::run;
pub(crate) use options::RebuildOptions;
