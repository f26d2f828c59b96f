//! Which aborted transactions a committed reader must leave out, over both tiers.
//!
//! Rules: F-31, F-33, F-34, 5.8.

use std::sync::Arc;

use strandline_env::Pool;
use strandline_tiering::TieringError;
use strandline_types::{Offset, ProducerId};

use crate::partition::{Partition, PartitionError};

/// A transaction whose records must be left out from `first_offset` on, until its marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aborted {
    /// Its first record.
    pub first_offset: Offset,
    /// Its producer.
    pub producer_id: ProducerId,
}

impl Partition {
    /// The aborted transactions that overlap `[from, to)`, by first offset. `to` must not be above
    /// the last stable offset: what is below it is decided, and noted. Errors: retention took a part
    /// of the range away meanwhile, or one of the tiers cannot be read.
    pub async fn aborted(
        self: &Arc<Self>,
        io: &Pool,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<Aborted>, PartitionError> {
        if self.remote.leadership.epoch().is_none() && to > self.log.offsets().last_stable {
            // The bucket is ahead of this follower, and only the leader may know how the transactions there ended.
            return Err(PartitionError::NotLeader);
        }
        // This tier first: what leaves it is in the other one before.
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
            // It was read, and then expired: the client asks again and gets the right answer (F-21).
            return Err(PartitionError::Moved);
        }
        let offset = self.log.local_log_start_offset();
        let listed = self.remote.read(|remote| async move {
            let view = remote.view();
            let (log_start_offset, end_offset) =
                (view.log_start_offset(), view.end_offset().unwrap_or(0));
            // An old manifest may lack the segment with the marker that aborted a transaction of the range.
            if end_offset < offset {
                return Err(TieringError::OutOfRange {
                    offset,
                    log_start_offset,
                    end_offset,
                });
            }
            remote.aborted_transactions(from, to).await
        });
        let (listed, _) = listed.await.map_err(|e| self.fault(&e))?;
        let listed = listed.into_iter();
        Ok(listed.map(|a| (a.first_offset, a.producer_id)).collect())
    }
}
