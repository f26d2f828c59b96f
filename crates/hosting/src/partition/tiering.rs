//! Reads from the bucket, lookups and uploads, and retention over both tiers.
//!
//! Rules: O-2 … O-9, F-60 … F-66, L-5, S-1, S-5, S-20 … S-23.

mod full_disk;
pub(crate) mod lookup;
mod upkeep;

use strandline_tiering::{RemoteRead, TieringError};
use strandline_types::Offset;

use crate::partition::{Partition, PartitionError};

impl Partition {
    /// Reads whole batches from the bucket (F-64).
    pub async fn read_remote(
        &self,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
    ) -> Result<RemoteRead, PartitionError> {
        let read = self
            .remote
            .read(|remote| async move { remote.read(offset, max_bytes, min_one).await });
        read.await.map_err(|e| self.fault(&e))
    }

    /// Says what an error of the cold tier means for a reader, and logs what an operator must know.
    pub(super) fn fault(&self, error: &TieringError) -> PartitionError {
        let partition = &self.id;
        if self.remote.lists_what_is_missing(error) {
            tracing::error!(%partition, %error, "an object that the cold tier lists was taken away");
            return PartitionError::Storage;
        }
        if error.is_gone() {
            // Retention was faster; the client asks again and gets the right answer (F-21).
            tracing::debug!(%partition, %error, "gone from the cold tier");
            return PartitionError::Moved;
        }
        if error.is_corruption() {
            tracing::error!(%partition, %error, "the cold tier is damaged");
            return PartitionError::Corrupt;
        }
        tracing::warn!(%partition, %error, "read from the cold tier");
        PartitionError::Storage
    }
}
