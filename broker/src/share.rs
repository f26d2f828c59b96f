//! The I/O of share partitions. `strandline_share` makes their decisions.

pub(crate) mod buffer;
pub(crate) mod dead_letters;
mod metrics;
pub(crate) mod queue;
pub(crate) mod queues;
pub(crate) mod run;
pub(crate) mod settings;
pub(crate) mod states;
pub(crate) mod task;
