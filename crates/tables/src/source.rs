//! Presents a partition's settings and transactions in the form that a table needs.

use std::ops::Range;

use strandline_config::{HistoryOrder, TableFormat, TableKey, TableValue, TopicConfig};
use strandline_env::Pool;
use strandline_hosting::LedPartition;
use strandline_lake::{
    Aborted, Decoding, IcebergSettings, LakeError, TableSettings, Transactions, ValueFormat,
};
use strandline_types::Offset;

/// A merge waits for about this many further uploads at most.
const UPLOADS_PER_MERGE_INTERVAL: i64 = 5;
const MAX_MERGE_INTERVAL_MS: i64 = 600_000;

pub(super) fn table_settings(config: &TopicConfig) -> TableSettings {
    let retention_ms = config.strandline_table_retention_ms;
    TableSettings {
        is_converting: config.strandline_table_format != TableFormat::None
            && config.remote_storage_enable,
        decoding: Decoding {
            value: match config.strandline_table_value {
                TableValue::Bytes => ValueFormat::Bytes,
                TableValue::Json => ValueFormat::Json,
                TableValue::Registry => ValueFormat::Registry,
            },
            has_key_schemas: config.strandline_table_key == TableKey::Registry,
            declared: config.strandline_table_columns.clone(),
        },
        keeps_staged: config.strandline_table_iceberg_enable,
        max_tiny_files: config.strandline_table_max_tiny_files,
        log_retention: config.retention(),
        is_newest_first: config.strandline_table_history_order == HistoryOrder::Newest,
        file_bytes: config.strandline_table_file_bytes,
        merge_delay_ms: config.strandline_table_merge_delay_ms,
        merge_interval_ms: config
            .strandline_tier_max_delay_ms
            .saturating_mul(UPLOADS_PER_MERGE_INTERVAL)
            .min(config.strandline_table_merge_delay_ms)
            .min(MAX_MERGE_INTERVAL_MS),
        retention_ms: (retention_ms != -2).then_some(retention_ms),
    }
}

/// Returns `None` unless the table is registered in the catalogue.
pub(super) fn iceberg_settings(config: &TopicConfig) -> Option<IcebergSettings> {
    let settings = IcebergSettings {
        format_version: u8::try_from(config.strandline_table_iceberg_format_version).unwrap_or(2),
        snapshot_retention_ms: config.strandline_table_iceberg_snapshot_retention_ms,
    };
    config.strandline_table_iceberg_enable.then_some(settings)
}

/// The transactions in both tiers of a partition.
pub(super) struct LoggedTransactions<'a>(pub(super) &'a LedPartition, pub(super) &'a Pool);

impl Transactions for LoggedTransactions<'_> {
    async fn aborted(&self, offsets: Range<Offset>) -> Result<Vec<Aborted>, LakeError> {
        let listed = self.0.aborted(self.1, offsets).await;
        let listed = listed.map_err(|error| LakeError::Transactions(error.to_string()))?;
        let convert = |found: strandline_hosting::Aborted| Aborted {
            first_offset: found.first_offset,
            producer_id: found.producer_id,
        };
        Ok(listed.into_iter().map(convert).collect())
    }
}
