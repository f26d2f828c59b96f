//! What a partition's table needs from the partition: its settings, its transactions, and whether
//! it may write.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_config::{HistoryOrder, TableFormat, TableValue};
use strandline_env::Pool;
use strandline_lake::{Aborted, IcebergSettings, LakeError, TableSettings, Transactions};
use strandline_tiering::{RemotePartition, TieringError};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;

impl Partition {
    /// Returns `true` if the topic is converted to a table, or may have files from earlier.
    pub(crate) fn has_table(&self) -> bool {
        self.config.load().strandline_table_format != TableFormat::None
            || self.remote.has_table.load(Ordering::Relaxed)
    }

    /// Records whether the chain has files of a table. They need retention even if it is disabled.
    pub(super) fn note_table(&self, remote: &RemotePartition) {
        let has_table =
            remote.has_table() && matches!(remote.table(), Ok(Some(state)) if state.has_files());
        self.remote.has_table.store(has_table, Ordering::Relaxed);
    }

    /// Records that the table is disabled and has no files.
    pub(crate) fn forget_table(&self) {
        self.remote.has_table.store(false, Ordering::Relaxed);
    }

    pub(crate) fn table_settings(&self) -> TableSettings {
        let config = self.config.load();
        let retention_ms = config.strandline_table_retention_ms;
        TableSettings {
            is_converting: config.strandline_table_format != TableFormat::None
                && config.remote_storage_enable,
            is_json: config.strandline_table_value == TableValue::Json,
            is_newest_first: config.strandline_table_history_order == HistoryOrder::Newest,
            file_bytes: config.strandline_table_file_bytes,
            merge_delay_ms: config.strandline_table_merge_delay_ms,
            retention_ms: (retention_ms != -2).then_some(retention_ms),
        }
    }

    /// Returns `None` unless the table is registered in the catalogue.
    pub(crate) fn iceberg_settings(&self) -> Option<IcebergSettings> {
        let config = self.config.load();
        let settings = IcebergSettings {
            format_version: u8::try_from(config.strandline_table_iceberg_format_version)
                .unwrap_or(2),
            snapshot_retention_ms: config.strandline_table_iceberg_snapshot_retention_ms,
        };
        config.strandline_table_iceberg_enable.then_some(settings)
    }

    /// Returns `false` while another cluster writes to the chain, or before the first record.
    pub(crate) fn may_write_table(&self) -> bool {
        !self.remote.is_contested() && self.log.log_end_offset() > 0
    }

    /// Fails if the chain does not belong to this log, or has lost manifests that a commit would
    /// replace.
    pub(crate) async fn check_chain(
        &self,
        remote: &RemotePartition,
        epoch: LeaderEpoch,
    ) -> Result<(), TieringError> {
        self.remote.check_matches_log(remote, &self.log)?;
        self.dropped_offsets(remote, epoch).await.map(drop)
    }
}

/// The transactions in both tiers of a partition.
pub(crate) struct LoggedTransactions<'a>(pub(crate) &'a Arc<Partition>, pub(crate) &'a Pool);

impl Transactions for LoggedTransactions<'_> {
    async fn aborted(&self, offsets: Range<Offset>) -> Result<Vec<Aborted>, LakeError> {
        let listed = self.0.aborted(self.1, offsets.start, offsets.end).await;
        let listed = listed.map_err(|error| LakeError::Transactions(error.to_string()))?;
        let convert = |found: crate::partition::aborted::Aborted| Aborted {
            first_offset: found.first_offset,
            producer_id: found.producer_id,
        };
        Ok(listed.into_iter().map(convert).collect())
    }
}
