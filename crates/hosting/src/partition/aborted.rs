//! Lists the aborted transactions in both tiers that a `read_committed` consumer must skip.
//!
//! Rules: F-31, F-33, F-34.

use std::sync::Arc;

use strandline_env::Pool;
use strandline_tiering::TieringError;
use strandline_types::{Offset, ProducerId};

use crate::partition::{Partition, PartitionError};

/// An aborted transaction. Consumers skip its records from `first_offset` to its marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aborted {
    /// Offset of the transaction's first record.
    pub first_offset: Offset,
    /// The transaction's producer.
    pub producer_id: ProducerId,
}

impl Partition {
    /// Returns the aborted transactions that overlap `[from, to)`, sorted by first offset.
    ///
    /// `to` must not exceed the last stable offset, because later transactions may still be open.
    /// Fails if retention has deleted part of the range or if a tier cannot be read.
    pub async fn aborted(
        self: &Arc<Self>,
        io: &Pool,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<Aborted>, PartitionError> {
        if self.remote.leadership.epoch().is_none() && to > self.log.offsets().last_stable {
            // The range came from the bucket and extends past this follower's last stable offset.
            // The follower may not know yet which transactions in the range were aborted.
            return Err(PartitionError::NotLeader);
        }
        // Check the local log before the bucket. A segment is uploaded before it is deleted
        // locally, so this order cannot miss a segment that moves between the two checks.
        let mut found = if self.log.may_have_aborted_from(from) {
            let partition = Arc::clone(self);
            let listed = io.run(move || partition.log.aborted_transactions(from, to));
            let listed = listed.await.map_err(|_| PartitionError::Moved)?;
            let local = listed?.into_iter().map(|a| (a.first_offset, a.producer_id));
            local.collect()
        } else {
            Vec::new()
        };
        if from < self.log.local_log_start_offset() {
            found.extend(self.aborted_in_bucket(from, to).await?);
        }
        found.sort_unstable();
        found.dedup(); // some are in both tiers
        let aborted = |(first_offset, producer_id)| Aborted {
            first_offset,
            producer_id,
        };
        Ok(found.into_iter().map(aborted).collect())
    }

    async fn aborted_in_bucket(
        &self,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<(Offset, ProducerId)>, PartitionError> {
        if !self.remote.exists() || from < self.log.log_start_offset() {
            // Retention deleted the range after its records were read. The client retries and gets
            // the correct response (F-21).
            return Err(PartitionError::Moved);
        }
        let offset = self.log.local_log_start_offset();
        let listed = self.remote.read(|remote| async move {
            let view = remote.view();
            let (log_start_offset, end_offset) =
                (view.log_start_offset(), view.end_offset().unwrap_or(0));
            // The cached manifest is stale if it ends before the local log starts. The segments in
            // between may hold an abort marker, so the list could be incomplete.
            if end_offset < offset {
                return Err(TieringError::OutOfRange {
                    offset,
                    log_start_offset,
                    end_offset,
                });
            }
            remote.aborted_transactions(from, to).await
        });
        let (listed, _) = listed.await.map_err(|e| self.remote_error(&e))?;
        let listed = listed.into_iter();
        Ok(listed.map(|a| (a.first_offset, a.producer_id)).collect())
    }
}
