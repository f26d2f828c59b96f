//! Keeps the tables of the partitions that this broker leads up to date.
//!
//! A topic's *table* is its tiered records as Parquet files, which query engines read without a broker.
//! `strandline_lake` writes the files and the Iceberg snapshots. This crate decides when, for each leadership.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod convert_ahead;
mod exchange;
mod folders;
mod gauges;
mod guard;
mod placing;
mod registration;
mod repairs;
mod shared;
mod source;
mod table;
mod tables;
mod worker;

pub use guard::FolderGuard;
pub use repairs::{RepairRequest, RepairStatus};
pub use tables::Tables;
