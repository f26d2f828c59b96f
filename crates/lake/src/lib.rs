//! Writes the tiered records of a topic as a table of Parquet files, and registers it with Iceberg.
//!
//! Each partition's leader has a [`PartitionTable`], and calls [`PartitionTable::step`] until it is
//! idle. `plan.rs` decides what a step does: convert records, merge small files, or remove expired
//! ones. Other steps find and repair lost files.
//! The manifest chain holds all progress, so any leader can continue. `docs/formats/table.md`
//! describes the files and the protocol.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod columns;
mod committed;
mod convert;
mod cost;
mod current_state;
mod error;
mod footer;
mod iceberg;
mod lake;
mod metrics;
mod partition_table;
mod placement;
mod plan;
mod schema;
#[cfg(feature = "testing")]
pub mod testing;
mod topic_table;

pub use columns::record::{Decoding, ValueFormat};
pub use committed::{Aborted, Transactions};
pub use cost::monthly_requests;
pub use current_state::{Dialect, Origin, Query, current_state};
pub use error::LakeError;
pub use iceberg::{
    Catalog, CatalogLogin, CatalogOptions, CatalogServer, CurrentCatalog, IcebergSettings,
    IcebergTable, Registered, SharedSigner, iceberg_name,
};
pub use lake::Lake;
pub use metrics::LakeMetrics;
pub use partition_table::{PartitionTable, PendingUpload, Progress, RepairOptions};
pub use plan::{StepInput, TableSettings, lasting_log_start};
pub use topic_table::TopicTable;
