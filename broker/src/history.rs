//! The broker's part in protecting history: the work that needs other brokers, and the log lines that
//! tell where data went. Rules: H-1 to H-7.

pub(crate) mod calls;
pub(crate) mod erasure;
pub(crate) mod lines;
pub(crate) mod listing;
pub(crate) mod repair_table;
mod tasks;
pub(crate) mod upload;
pub(crate) mod waiting;

pub(crate) use tasks::start;
