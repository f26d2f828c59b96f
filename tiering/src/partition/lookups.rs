//! Looks up timestamps and aborted transactions in a partition's cold tier.

use strandline_log::TimestampedOffset;
use strandline_types::Offset;

use super::RemotePartition;
use crate::error::TieringError;
use crate::read::lookup;
use crate::segment_object::AbortedTransaction;

impl RemotePartition {
    /// Returns the first record at or after offset `from` with a timestamp at or above `timestamp`.
    /// On `None`, the caller must search the local log (O-5, S-16).
    pub async fn offset_for_timestamp(
        &self,
        timestamp: i64,
        from: Offset,
    ) -> Result<Option<TimestampedOffset>, TieringError> {
        let view = self.view();
        let from = from.max(view.log_start_offset());
        lookup::offset_for_timestamp(&self.shared.fetcher, &self.keys, &view, timestamp, from).await
    }

    /// Returns the first record with the greatest timestamp, ignoring offsets below `from` (O-9).
    pub async fn max_timestamp(
        &self,
        from: Offset,
    ) -> Result<Option<TimestampedOffset>, TieringError> {
        let view = self.view();
        let from = from.max(view.log_start_offset());
        lookup::max_timestamp(&self.shared.fetcher, &self.keys, &view, from).await
    }

    /// Returns the aborted transactions that overlap `from..upper`, sorted by first offset. The
    /// flag is `true` if the list is complete without searching the local log (F-31…F-34).
    pub async fn aborted_transactions(
        &self,
        from: Offset,
        upper: Offset,
    ) -> Result<(Vec<AbortedTransaction>, bool), TieringError> {
        let view = self.view();
        // The aborted transactions of expired segments are unknown. A partial list would make their
        // records look committed.
        if from < view.log_start_offset() {
            return Err(TieringError::OutOfRange {
                offset: from,
                log_start_offset: view.log_start_offset(),
                end_offset: view.end_offset().unwrap_or(view.log_start_offset()),
            });
        }
        let mut found = Vec::new();
        let mut complete = false;
        let mut next = from;
        while !complete && let Some(entry) = view.segment_with_aborted(next).await? {
            next = entry.next_offset();
            let segment = self.shared.fetcher.segment(&self.keys, entry);
            let outline = self.shared.fetcher.outline(&segment).await?;
            for transaction in &outline.aborted {
                if transaction.last_offset >= from && transaction.first_offset < upper {
                    found.push(*transaction);
                }
                complete |= transaction.last_stable_offset >= upper;
            }
        }
        found.sort_by_key(|transaction| transaction.first_offset);
        Ok((found, complete))
    }
}
