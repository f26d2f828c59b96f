//! A leader's appends of batches whose offsets another cluster has assigned. Rules: I-1, I-2.

use strandline_records::{Batch, EndTransactionMarker};
use strandline_types::{LeaderEpoch, Offset, ProducerId};

use super::Log;
use super::append::DETACH_BELOW_BYTES;
use crate::error::AppendError;
use crate::producer_state::ProducerEntry;

impl Log {
    /// This bit is set in the producer id of an imported batch.
    pub const IMPORTED_PRODUCER: ProducerId = 1 << 62;

    /// Appends a verified batch at its own offsets, if the log is importing and still ends at `end`.
    pub fn append_imported(
        &self,
        mut batch: Batch,
        end: Offset,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), AppendError> {
        if batch.body().len() < DETACH_BELOW_BYTES {
            batch.detach_body();
        }
        batch.set_offset_and_epoch(batch.header().base_offset, epoch);
        let header = batch.header();
        let marker = header
            .attributes
            .is_control()
            .then(|| EndTransactionMarker::of_batch(&batch));
        let marker = marker.transpose()?.flatten();
        let mut state = self.state.lock();
        let dir = self.dir();
        self.check_open_in(&dir, &state)?;
        if epoch < state.min_leader_epoch
            || !state.config.is_importing
            || self.log_end_offset() != end
        {
            return Err(AppendError::LeadershipOver { epoch });
        }
        // The indexes have 32 bits for an offset.
        if header.last_offset_delta < 0
            || header.base_offset < end
            || !(end..end + i64::from(i32::MAX)).contains(&header.last_offset())
        {
            return Err(AppendError::InvalidBatch(format!(
                "its offsets cannot follow {end}"
            )));
        }
        dir.check_space()?;
        self.append_locked(&dir, &mut state, batch, &header, marker, now_ms);
        drop(state);
        dir.tail.enforce();
        Ok(())
    }

    /// Returns the producers of the open imported transactions.
    pub fn imported_transactions(&self) -> Vec<(ProducerId, ProducerEntry)> {
        self.state
            .lock()
            .producers
            .open_producers()
            .filter(|it| it.0 >= Self::IMPORTED_PRODUCER)
            .collect()
    }

    /// Aborts those transactions if the import has ended, because no coordinator knows them. Returns
    /// their number. On a full disk, the markers wait in the write queue.
    pub fn abort_imported(&self, epoch: LeaderEpoch, now_ms: i64) -> Result<usize, AppendError> {
        let mut state = self.state.lock();
        if state.config.is_importing || epoch < state.min_leader_epoch {
            return Ok(0);
        }
        let open = Vec::from_iter(
            state
                .producers
                .open_producers()
                .filter(|it| it.0 >= Self::IMPORTED_PRODUCER),
        );
        for (id, entry) in &open {
            let dir = self.dir();
            self.check_open_in(&dir, &state)?;
            let marker = EndTransactionMarker {
                committed: false,
                coordinator_epoch: entry.coordinator_epoch.max(0),
            };
            let mut batch = marker.to_batch(*id, entry.epoch, now_ms)?;
            batch.set_offset_and_epoch(self.log_end_offset(), epoch);
            let header = batch.header();
            self.append_locked(&dir, &mut state, batch, &header, Some(marker), now_ms);
        }
        Ok(open.len())
    }
}
