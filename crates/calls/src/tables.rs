//! The commands' requests about tables, and their replies.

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
    /// Whether to delete all files, and convert the log again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub must_start_over: bool,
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
    /// After a rewrite, the files whose records have left the log or were compacted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unchanged_files: Option<u64>,
    /// The files that a rewrite has kept, because their records can no longer be decoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undecodable_files: Option<u64>,
    /// The rows that cannot return.
    pub lost_rows: u64,
    /// The first files of these rows.
    pub lost: Vec<LostFile>,
    /// Whether the catalogue has given the table a location that lacks its files.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_misplaced: bool,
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

/// Asks the leader of some partitions for the query of their topic's current state.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct StateRequest {
    /// The topic's name.
    pub topic: String,
    /// The broker must lead them all.
    pub partitions: Vec<i32>,
    /// Whether the engine is Spark. Otherwise it is DuckDB.
    pub is_spark: bool,
    /// The engine's name for the Iceberg catalogue. Without it, the query reads the files.
    pub catalog: Option<String>,
    /// Whether a database's row may lack values.
    pub allows_misfits: bool,
    /// Whether any partition has reported [`StateQuery::lacks_compacted`].
    pub lacks_compacted: bool,
}

/// What one partition contributes to the current state.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StateQuery {
    /// The greatest timestamp of its rows, or with a query that of the value whose columns it has.
    pub newest_ms: Option<i64>,
    /// The query. Only the partitions with a leader's newest rows have one.
    pub sql: Option<String>,
    /// The rows of lost files.
    pub lost_rows: u64,
    /// The offsets of the history that await their conversion.
    pub history_offsets: u64,
    /// Whether the first records have left both the log and the table.
    pub has_expired: bool,
    /// Whether the retention will remove rows.
    pub may_expire: bool,
    /// Whether compaction may have removed records before the table converted its history.
    pub lacks_compacted: bool,
}

/// The monthly fees for a table's requests, if each partition gets a few records all the time.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TableCost {
    /// In the currency of the broker's price list.
    pub fees: f64,
    /// The number of partitions.
    pub partitions: usize,
    /// The time between a partition's uploads, in ms.
    pub delay_ms: i64,
    /// Says whose prices these are.
    pub prices: String,
}

impl std::fmt::Display for TableCost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "the table's requests cost about ${:.2} a month (${:.2} per partition) if each partition gets records all the time. A larger strandline.tier.max.delay.ms than {} lowers that, and delays the rows. The estimate uses {}",
            self.fees,
            self.fees / self.partitions.max(1) as f64,
            self.delay_ms,
            self.prices
        )
    }
}
