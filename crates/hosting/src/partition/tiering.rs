//! A partition's use of the cold tier: reads, offset lookups, uploads and retention.
//!
//! Rules: O-2 … O-9, F-60 … F-66, L-5, S-1, S-5, S-20 … S-23.

mod copy_lag;
mod expiry;
mod full_disk;
pub(crate) mod lookup;
mod outage;
mod savings;
pub(crate) mod setbacks;
mod upkeep;

use strandline_tiering::{RemoteRead, TieringError};
use strandline_types::Offset;

use crate::partition::{Partition, PartitionError};

impl Partition {
    /// Reads whole batches below `upper` from the bucket (F-64).
    pub async fn read_remote(
        &self,
        offset: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
    ) -> Result<RemoteRead, PartitionError> {
        // Later segments may come from another cluster that uses the same prefix by mistake.
        let end = self.log.local_log_start_offset().min(upper);
        let read = self
            .remote
            .read(|remote| async move { remote.read_range(offset..end, max_bytes, min_one).await });
        read.await.map_err(|e| self.remote_error(&e))
    }

    /// Logs a cold tier error and converts it to the error for the reader.
    pub(super) fn remote_error(&self, error: &TieringError) -> PartitionError {
        let partition = &self.id;
        if self.log.is_deleted() {
            // The objects of a deleted topic may disappear during a read.
            return PartitionError::Moved;
        }
        if self.remote.lists_missing_segment(error) {
            tracing::error!(%partition, %error, "an object listed in the manifest is missing from the bucket: its records cannot be read");
            return PartitionError::Storage;
        }
        if let Some(error) = self.remote.unaccounted(error) {
            tracing::error!(%partition, %error, "the cold tier is damaged");
            return PartitionError::Storage;
        }
        if error.is_gone() {
            // Retention deleted the records before they could be read. The client retries and gets
            // the correct response (F-21).
            tracing::debug!(%partition, %error, "records are gone from the cold tier");
            return PartitionError::Moved;
        }
        if error.is_corruption() {
            tracing::error!(%partition, %error, "the cold tier is damaged");
            return PartitionError::Storage;
        }
        tracing::warn!(%partition, %error, "failed to read from the cold tier");
        PartitionError::Storage
    }
}
