//! Adds partitions to a transaction and verifies that they belong to it.
//!
//! Rules: T-10…T-12, P-70, P-71.

use strandline_coordinator::Producer;
use strandline_types::TopicPartition;

use crate::error::TransactionError;
use crate::request::AddPartitionsRequest;
use crate::state::TransactionState;
use crate::transaction::Transaction;

/// Checks that the producer may use the transaction now (T-11).
fn check(current: &Transaction, producer: Producer) -> Result<(), TransactionError> {
    if current.state.is_prepared() && producer == current.next_producer() {
        return Err(TransactionError::ConcurrentTransactions);
    }
    if current.producer.id != producer.id {
        return Err(TransactionError::InvalidProducerIdMapping);
    }
    if current.producer.epoch != producer.epoch {
        return Err(TransactionError::ProducerFenced);
    }
    if current.state.is_prepared() {
        return Err(TransactionError::ConcurrentTransactions);
    }
    Ok(())
}

/// Returns the transaction with the partitions added, or `None` if it already has all of them.
pub(crate) fn add_partitions(
    current: &Transaction,
    request: &AddPartitionsRequest,
    now_ms: i64,
) -> Result<Option<Transaction>, TransactionError> {
    check(current, request.producer)?;
    let is_ongoing = current.state == TransactionState::Ongoing;
    let has_all = || {
        let mut requested = request.partitions.iter();
        requested.all(|partition| current.partitions.contains(partition))
    };
    if is_ongoing && has_all() {
        return Ok(None);
    }
    let mut next = current.clone();
    if !is_ongoing {
        next.partitions.clear();
        next.start_ms = now_ms;
    }
    next.state = TransactionState::Ongoing;
    next.partitions.extend(request.partitions.iter().cloned());
    next.last_update_ms = now_ms;
    next.client_version = request.client_version;
    Ok(Some(next))
}

/// Checks whether each partition is in the ongoing transaction. Results are in input order (P-70).
pub(crate) fn verify_partitions(
    current: &Transaction,
    producer: Producer,
    partitions: &[TopicPartition],
) -> Result<Vec<Result<(), TransactionError>>, TransactionError> {
    check(current, producer)?;
    let is_ongoing = current.state == TransactionState::Ongoing;
    let verdict = |partition| {
        if is_ongoing && current.partitions.contains(partition) {
            Ok(())
        } else {
            Err(TransactionError::TransactionAbortable)
        }
    };
    Ok(partitions.iter().map(verdict).collect())
}
