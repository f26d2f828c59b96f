//! The request of `strandline topics repair-table`, and its reply.

use serde::{Deserialize, Serialize};
use strandline_types::Offset;

/// A request for the leader of some partitions.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct RepairTable {
    /// The topic's name.
    pub topic: String,
    /// The broker must lead them all.
    pub partitions: Vec<i32>,
    /// A repeated request has the same id.
    pub id: u64,
    /// Whether to read the files. Otherwise only the Iceberg table is updated.
    pub has_files: bool,
    /// Whether to convert the files again whose records are all in the log.
    pub must_rewrite: bool,
    /// Whether to replace the table in the catalogue.
    pub must_recreate: bool,
    /// Whether to forget the lost files.
    pub accepts_loss: bool,
}

/// The progress of one partition.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Repairing {
    /// The partition's index.
    pub partition: i32,
    /// Whether its table is enabled, or has files.
    pub has_table: bool,
    /// Whether this leader has accepted the request.
    pub is_accepted: bool,
    /// Whether nothing is left to do.
    pub is_done: bool,
    /// The files in the table.
    pub files: u64,
    /// The files that await their check or repair.
    pub open_files: u64,
    /// The files that were written again.
    pub repaired_files: u64,
    /// The rows that cannot return.
    pub lost_rows: u64,
    /// The first files of these rows.
    pub lost: Vec<LostFile>,
    /// A repeated failure.
    pub error: Option<String>,
}

/// A lost file whose records have left the log.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LostFile {
    /// The partition's index.
    pub partition: i32,
    /// The offset of its first row.
    pub first_offset: Offset,
    /// The offset of its last row.
    pub last_offset: Offset,
    /// The number of rows.
    pub rows: u64,
    /// Where a restored file must be. `None` if other files have its later rows by now.
    pub key: Option<String>,
}
