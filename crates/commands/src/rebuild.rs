//! The `strandline rebuild` command, which fills an empty node from the bucket.
//!
//! **Crash safety**: a marker keeps brokers from using the node's directories until the last step.
//! Every change to the bucket can be repeated. See `docs/formats/cut.md`.

mod access;
mod command;
mod error;
mod groups;
mod logs;
mod metadata;
mod older_cluster;
mod options;
mod plan;
mod report;
mod schemas;
mod source;
mod steps;
mod summary;
mod target;
mod transactions;

pub(crate) use command::run;
pub use command::{NotRebuilt, rebuild_at_start};
pub(crate) use error::RebuildError;
pub use older_cluster::has_lost_older_cluster;
pub(crate) use options::RebuildOptions;
