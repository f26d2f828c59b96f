//! Appends verified transactional batches and transaction markers (P-70…P-74, T-41, T-42).

use strandline_coordinator::{Producer, TransactionEnd};
use strandline_log::{AppendChecks, AppendError, Appended, VerificationGuard, VerificationRequest};
use strandline_records::{Batch, EndTransactionMarker};
use strandline_types::LeaderEpoch;

use crate::partition::Partition;

impl Partition {
    /// Appends a transactional batch. The transaction must be open on this partition, or the
    /// coordinator must have verified it after `guard` was issued.
    pub fn append_transactional(
        &self,
        batch: Batch,
        guard: Option<VerificationGuard>,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let checks = AppendChecks {
            must_be_verified: true,
            guard,
            ..AppendChecks::default()
        };
        self.append_checked(batch, self.leader_epoch(), checks, now_ms)
    }

    /// Appends a commit or abort marker, even if no transaction is open on this partition.
    pub fn append_marker(&self, end: TransactionEnd, now_ms: i64) -> Result<Appended, AppendError> {
        self.append_marker_in(self.leader_epoch(), end, now_ms)
    }

    /// Like [`Partition::append_marker`], but fails if the leader epoch is no longer `epoch`.
    pub fn append_marker_in(
        &self,
        epoch: LeaderEpoch,
        end: TransactionEnd,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let marker = EndTransactionMarker {
            committed: end.committed,
            coordinator_epoch: end.coordinator_epoch,
        };
        let batch = marker.to_batch(end.producer.id, end.producer.epoch, now_ms)?;
        let checks = AppendChecks {
            marker_epoch_must_rise: end.raises_epoch,
            ..AppendChecks::default()
        };
        self.append_checked(batch, epoch, checks, now_ms)
    }

    /// Starts verifying a transaction with its coordinator. Returns a guard, which lets the append
    /// detect that the transaction ended in the meantime. Returns `None` if the transaction is
    /// already open on this partition.
    pub fn begin_verification(
        &self,
        producer: Producer,
        base_sequence: i32,
        epoch_rises: bool,
        now_ms: i64,
    ) -> Option<VerificationGuard> {
        let request = VerificationRequest {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            base_sequence,
            epoch_rises,
        };
        self.log.begin_verification(&request, now_ms)
    }

    /// Returns `true` if no marker was appended since `guard` was issued.
    pub fn holds_guard(&self, producer: Producer, guard: VerificationGuard) -> bool {
        self.log.holds_guard(producer.id, producer.epoch, guard)
    }
}
