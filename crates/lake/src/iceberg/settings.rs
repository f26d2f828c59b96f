//! The Iceberg settings of a topic.

/// The Iceberg settings of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IcebergSettings {
    /// 2 or 3. A table is never downgraded.
    pub format_version: u8,
    /// How long a replaced snapshot stays readable.
    pub snapshot_retention_ms: i64,
}
