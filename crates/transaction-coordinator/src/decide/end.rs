//! The state transitions that end a transaction: EndTxn, fencing, and completion after all markers
//! are written.
//!
//! Rules: T-30…T-33, T-50.

use std::collections::BTreeSet;

use strandline_coordinator::Producer;
use strandline_types::{NO_PRODUCER_EPOCH, NO_PRODUCER_ID, ProducerId};

use crate::error::TransactionError;
use crate::request::EndTxnRequest;
use crate::state::TransactionState;
use crate::transaction::{LAST_EPOCH, NO_START_MS, Transaction};

/// The outcome of an EndTxn request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum EndDecision {
    /// Write this PrepareCommit or PrepareAbort state.
    Prepare(Transaction),
    /// The transaction already ended as requested. Holds the producer id and epoch to use next.
    Done(Producer),
    /// The last transaction that this coordinator knows has ended as requested. Write that state again.
    ///
    /// Without KIP-890, the request could also end a later transaction, which only a successor knows.
    /// A deposed coordinator cannot commit the write, so it confirms nothing.
    Confirm,
}

/// Decides the outcome of EndTxn. `fresh` is an unused producer id, which replaces the current id
/// if that id has run out of epochs.
pub(crate) fn end(
    current: &Transaction,
    request: &EndTxnRequest,
    fresh: Option<ProducerId>,
    now_ms: i64,
) -> Result<EndDecision, TransactionError> {
    if current.state.is_prepared() && request.producer == current.next_producer() {
        // The client already uses the producer id and epoch for its next transaction, but this
        // transaction has not completed yet.
        return reject_while_prepared(current, request);
    }
    let is_retry = is_end_txn_retry(current, request);
    if current.producer.id != request.producer.id && !is_retry {
        return Err(TransactionError::InvalidProducerIdMapping);
    }
    if current.producer.epoch != request.producer.epoch && !is_retry {
        return Err(TransactionError::ProducerFenced);
    }
    let invalid = Err(TransactionError::InvalidTxnState);
    let bumps = request.client_version.bumps_epoch();
    match current.state {
        TransactionState::Ongoing => prepare(current, request, fresh, now_ms),
        TransactionState::PrepareCommit | TransactionState::PrepareAbort => {
            reject_while_prepared(current, request)
        }
        TransactionState::CompleteCommit | TransactionState::CompleteAbort
            if is_retry || !bumps =>
        {
            let was_committed = current.state == TransactionState::CompleteCommit;
            if was_committed != request.committed {
                invalid
            } else if is_retry {
                Ok(EndDecision::Done(current.producer))
            } else {
                Ok(EndDecision::Confirm)
            }
        }
        // No transaction is open. A KIP-890 client may still abort, which gives it a new epoch.
        TransactionState::Empty
        | TransactionState::CompleteCommit
        | TransactionState::CompleteAbort => {
            if bumps && !request.committed {
                prepare(current, request, fresh, now_ms)
            } else {
                invalid
            }
        }
        TransactionState::Dead | TransactionState::PrepareEpochFence => {
            Err(TransactionError::UnknownServerError)
        }
    }
}

/// Returns true if the request retries an EndTxn that bumped the epoch and whose response was lost
/// (T-33).
fn is_end_txn_retry(current: &Transaction, request: &EndTxnRequest) -> bool {
    let requested = request.producer;
    let bumped = requested.epoch.checked_add(1);
    // The highest epoch is reserved for fencing and is never returned to a client (T-3).
    let is_assignable =
        current.producer.epoch <= LAST_EPOCH || current.next_producer_id != NO_PRODUCER_ID;
    let is_same_id = is_assignable
        && current.producer.id == requested.id
        && bumped == Some(current.producer.epoch);
    let is_after_overflow = current.state.is_complete()
        && current.previous_producer_id == requested.id
        && requested.epoch == LAST_EPOCH
        && current.producer.epoch == 0;
    let has_ended = current.state.is_prepared() || current.state.is_complete();
    let both_bump = current.client_version.bumps_epoch() && request.client_version.bumps_epoch();
    has_ended && both_bump && (is_same_id || is_after_overflow)
}

/// Returns the error for an EndTxn in the state PrepareCommit or PrepareAbort.
fn reject_while_prepared(
    current: &Transaction,
    request: &EndTxnRequest,
) -> Result<EndDecision, TransactionError> {
    let commits = current.state == TransactionState::PrepareCommit;
    let is_next = request.client_version.bumps_epoch()
        && current.client_version.bumps_epoch()
        && request.producer == current.next_producer();
    if commits == request.committed || is_next {
        Err(TransactionError::ConcurrentTransactions)
    } else {
        Err(TransactionError::InvalidTxnState)
    }
}

fn prepare(
    current: &Transaction,
    request: &EndTxnRequest,
    fresh: Option<ProducerId>,
    now_ms: i64,
) -> Result<EndDecision, TransactionError> {
    let mut next = current.clone();
    next.state = if request.committed {
        TransactionState::PrepareCommit
    } else {
        TransactionState::PrepareAbort
    };
    next.client_version = request.client_version;
    next.last_update_ms = now_ms;
    if current.state != TransactionState::Ongoing {
        next.partitions.clear();
        next.start_ms = now_ms;
    }
    if request.client_version.bumps_epoch() {
        if current.is_exhausted() {
            next.next_producer_id = fresh.ok_or(TransactionError::CoordinatorNotAvailable)?;
        }
        next.last_producer_epoch = current.producer.epoch;
        next.producer.epoch = current.producer.epoch.saturating_add(1);
    }
    Ok(EndDecision::Prepare(next))
}

/// Aborts an ongoing transaction and bumps the epoch, which fences its producer (T-50).
///
/// If a KIP-890 client then requests an abort, it receives the new epoch as after any EndTxn
/// (T-33). If it requests a commit, it receives an error.
pub(crate) fn fence(current: &Transaction, now_ms: i64) -> Transaction {
    let mut next = current.clone();
    next.producer.epoch = current.producer.epoch.saturating_add(1);
    next.last_producer_epoch = NO_PRODUCER_EPOCH;
    next.state = TransactionState::PrepareAbort;
    next.last_update_ms = now_ms;
    next
}

/// Returns the completed state of a prepared transaction whose markers are all written.
pub(crate) fn complete(current: &Transaction, now_ms: i64) -> Transaction {
    let mut next = current.clone();
    next.state = if current.state == TransactionState::PrepareCommit {
        TransactionState::CompleteCommit
    } else {
        TransactionState::CompleteAbort
    };
    if current.next_producer_id != NO_PRODUCER_ID {
        next.previous_producer_id = current.producer.id;
        next.producer = current.next_producer();
        next.next_producer_id = NO_PRODUCER_ID;
    }
    next.partitions = BTreeSet::new();
    if next.start_ms == NO_START_MS {
        next.start_ms = now_ms;
    }
    next.last_update_ms = now_ms;
    next
}
