//! The state transitions of InitProducerId with a transactional id.
//!
//! Rules: T-3, T-4.

use std::collections::BTreeSet;

use strandline_coordinator::Producer;
use strandline_types::{NO_PRODUCER_EPOCH, ProducerId};

use super::fence;
use crate::error::TransactionError;
use crate::request::InitProducerIdRequest;
use crate::state::TransactionState;
use crate::transaction::{LAST_EPOCH, NO_START_MS, Transaction, TransactionVersion};

/// The outcome of an InitProducerId request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum InitDecision {
    /// Write this state, which has the producer id and epoch for the client.
    Update(Transaction),
    /// Abort the ongoing transaction with a bumped epoch. The client does not receive that epoch
    /// and must retry (T-3).
    Fence(Transaction),
}

/// Returns true if the request needs an unused producer id.
pub(crate) fn needs_producer_id(
    current: Option<&Transaction>,
    request: &InitProducerIdRequest,
) -> bool {
    let Some(current) = current else { return true };
    must_rotate_producer_id(current, request)
}

/// Returns true if the producer id must be replaced because it has run out of epochs. A retried
/// request does not replace the id (T-3).
fn must_rotate_producer_id(current: &Transaction, request: &InitProducerIdRequest) -> bool {
    let is_settled = current.state == TransactionState::Empty || current.state.is_complete();
    let is_current = |expected: Producer| expected.epoch == current.producer.epoch;
    is_settled && current.is_exhausted() && request.expected.is_none_or(is_current)
}

/// Decides the outcome of InitProducerId. `fresh` is an unused producer id.
pub(crate) fn init_producer_id(
    current: &Transaction,
    request: &InitProducerIdRequest,
    fresh: Option<ProducerId>,
    now_ms: i64,
) -> Result<InitDecision, TransactionError> {
    if !request
        .expected
        .is_none_or(|p| is_known_producer(current, p))
    {
        return Err(TransactionError::ProducerFenced);
    }
    match current.state {
        TransactionState::PrepareCommit | TransactionState::PrepareAbort => {
            Err(TransactionError::ConcurrentTransactions)
        }
        TransactionState::Ongoing => {
            // A zombie producer with an old epoch must not abort the transaction.
            if request.expected.is_some_and(|p| p != current.producer) {
                return Err(TransactionError::ProducerFenced);
            }
            Ok(InitDecision::Fence(fence(current, now_ms)))
        }
        TransactionState::Empty
        | TransactionState::CompleteCommit
        | TransactionState::CompleteAbort => {
            if must_rotate_producer_id(current, request) {
                let fresh = fresh.ok_or(TransactionError::CoordinatorNotAvailable)?;
                return Ok(InitDecision::Update(rotate_producer_id(
                    current, request, fresh, now_ms,
                )));
            }
            bump_epoch(current, request, now_ms).map(InitDecision::Update)
        }
        TransactionState::Dead | TransactionState::PrepareEpochFence => {
            Err(TransactionError::UnknownServerError)
        }
    }
}

/// Returns true if `expected` has the current producer id. Also accepts the previous id, which was
/// replaced when it ran out of epochs (T-4).
fn is_known_producer(current: &Transaction, expected: Producer) -> bool {
    current.producer.epoch == NO_PRODUCER_EPOCH
        || expected.id == current.producer.id
        || (expected.id == current.previous_producer_id && expected.epoch >= LAST_EPOCH)
}

fn initialised(current: &Transaction, request: &InitProducerIdRequest, now_ms: i64) -> Transaction {
    Transaction {
        timeout_ms: request.timeout_ms,
        state: TransactionState::Empty,
        partitions: BTreeSet::new(),
        start_ms: NO_START_MS,
        last_update_ms: now_ms,
        client_version: TransactionVersion::V0,
        ..current.clone()
    }
}

fn bump_epoch(
    current: &Transaction,
    request: &InitProducerIdRequest,
    now_ms: i64,
) -> Result<Transaction, TransactionError> {
    let epoch = current.producer.epoch;
    let mut next = initialised(current, request, now_ms);
    match request.expected {
        // A retry after a lost response gets the same epoch again (T-4).
        Some(expected)
            if epoch != NO_PRODUCER_EPOCH
                && expected.epoch != epoch
                && expected.epoch == current.last_producer_epoch =>
        {
            return Ok(next);
        }
        Some(expected) if epoch == NO_PRODUCER_EPOCH || expected.epoch == epoch => {
            next.last_producer_epoch = epoch;
        }
        Some(_) => return Err(TransactionError::ProducerFenced),
        // A new producer instance fences the previous one.
        None => next.last_producer_epoch = NO_PRODUCER_EPOCH,
    }
    next.producer.epoch = epoch
        .checked_add(1)
        .filter(|bumped| *bumped <= LAST_EPOCH)
        .ok_or(TransactionError::ProducerFenced)?;
    Ok(next)
}

fn rotate_producer_id(
    current: &Transaction,
    request: &InitProducerIdRequest,
    fresh: ProducerId,
    now_ms: i64,
) -> Transaction {
    let old = current.producer;
    Transaction {
        producer: Producer {
            id: fresh,
            epoch: 0,
        },
        last_producer_epoch: match request.expected {
            Some(_) => old.epoch,
            None => NO_PRODUCER_EPOCH,
        },
        previous_producer_id: old.id,
        ..initialised(current, request, now_ms)
    }
}
