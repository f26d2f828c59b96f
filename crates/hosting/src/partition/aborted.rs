//! Lists the aborted transactions in both tiers that a `read_committed` consumer must skip.
//!
//! Rules: F-31, F-33, F-34.

use std::ops::Range;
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

/// The aborted transactions of a range that the local log knows. The bucket may have more.
#[derive(Debug)]
pub struct LocalAborts<'p> {
    partition: &'p Partition,
    offsets: Range<Offset>,
    found: Vec<(Offset, ProducerId)>,
}

impl LocalAborts<'_> {
    /// Returns the whole list. Waits only if the range starts in the bucket.
    pub async fn complete(self) -> Result<Vec<Aborted>, PartitionError> {
        let (Range { start, end }, mut found) = (self.offsets, self.found);
        if start < self.partition.log.local_log_start_offset() {
            found.extend(self.partition.aborted_in_bucket(start, end).await?);
        }
        found.sort_unstable();
        found.dedup(); // some are in both tiers
        let aborted = |(first_offset, producer_id)| Aborted {
            first_offset,
            producer_id,
        };
        Ok(found.into_iter().map(aborted).collect())
    }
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
        self.aborted_locally(io, from, to).await?.complete().await
    }

    /// Runs the local half of [`Partition::aborted`], so that the caller can limit the wait for the
    /// bucket alone (F-60).
    pub async fn aborted_locally(
        self: &Arc<Self>,
        io: &Pool,
        from: Offset,
        to: Offset,
    ) -> Result<LocalAborts<'_>, PartitionError> {
        if self.remote.leadership.epoch().is_none() && to > self.log.offsets().last_stable {
            // The range came from the bucket and extends past this follower's last stable offset.
            // The follower may not know yet which transactions in the range were aborted.
            return Err(PartitionError::NotLeader);
        }
        // Check the local log before the bucket. A segment is uploaded before it is deleted
        // locally, so this order cannot miss a segment that moves between the two checks.
        let found = if self.log.may_have_aborted_from(from) {
            let partition = Arc::clone(self);
            let listed = io.run(move || partition.log.aborted_transactions(from, to));
            let listed = listed.await.map_err(|_| PartitionError::Moved)?;
            let local = listed?.into_iter().map(|a| (a.first_offset, a.producer_id));
            local.collect()
        } else {
            Vec::new()
        };
        Ok(LocalAborts {
            partition: self,
            offsets: from..to,
            found,
        })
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
