//! The `strandline rebuild` command, which fills an empty node from the bucket.
//!
//! **Crash safety**: a marker keeps brokers from using the node's directories until the last step.
//! Every change to the bucket can be repeated. See `docs/formats/recovery-catalogue.md`.

mod command;
mod error;
mod groups;
mod liveness;
mod logs;
mod metadata;
mod plan;
mod report;
mod source;
mod steps;
mod summary;
mod target;
mod transactions;

pub(crate) use command::{RebuildOptions, run};
