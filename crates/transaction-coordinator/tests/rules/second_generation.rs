//! Tests of clients that get a new epoch with each commit or abort (KIP-890).

use strandline_coordinator::Producer;
use strandline_transaction_coordinator::{TransactionError, TransactionState};

use crate::harness::{Harness, V0, V2, with_epoch};

const INVALID: Result<Option<Producer>, TransactionError> = Err(TransactionError::InvalidTxnState);
const RETRY: Result<Option<Producer>, TransactionError> =
    Err(TransactionError::ConcurrentTransactions);
const FENCED: Result<Option<Producer>, TransactionError> = Err(TransactionError::ProducerFenced);

fn ongoing() -> (Harness, Producer) {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add_as(producer, &[0], V2).unwrap();
    (harness, producer)
}

// T-33, T-42
#[test]
fn end_txn_bumps_the_epoch_and_markers_carry_the_new_epoch() {
    let (mut harness, first) = ongoing();
    harness.writes_markers_immediately = false;
    let second = harness.end_as(first, true, V2).unwrap().unwrap();
    assert_eq!(second, with_epoch(first, 1));
    let markers = harness.markers[0].clone();
    assert_eq!(markers.end.producer, second);
    assert!(markers.end.raises_epoch);
    harness.write_all_markers();
    assert_eq!(
        harness.add_as(first, &[0], V2),
        Err(TransactionError::ProducerFenced)
    );
    harness.add_as(second, &[1], V2).unwrap();
    let third = harness.end_as(second, false, V2).unwrap().unwrap();
    assert_eq!(third, with_epoch(first, 2));
}

// T-33: a client retries EndTxn with its old epoch, both before and after the markers are written.
#[test]
fn end_txn_retry_returns_the_same_epoch() {
    let (mut harness, first) = ongoing();
    harness.writes_markers_immediately = false;
    let second = harness.end_as(first, true, V2).unwrap();
    assert_eq!(harness.end_as(first, true, V2), RETRY);
    assert_eq!(harness.end_as(first, false, V2), INVALID);
    harness.write_all_markers();
    assert_eq!(harness.end_as(first, true, V2), Ok(second));
    assert_eq!(harness.end_as(first, false, V2), INVALID);
    let other = Producer { id: 1, ..first };
    assert_eq!(
        harness.end_as(other, true, V2),
        Err(TransactionError::InvalidProducerIdMapping)
    );
    assert_eq!(harness.end_as(with_epoch(first, 7), true, V2), FENCED);
}

// T-33: the client has written nothing since its last EndTxn.
#[test]
fn an_empty_transaction_can_be_aborted_and_not_committed() {
    let mut harness = Harness::new();
    let first = harness.init().unwrap();
    assert_eq!(harness.end_as(first, true, V2), INVALID);
    let second = harness.end_as(first, false, V2).unwrap().unwrap();
    assert_eq!(second, with_epoch(first, 1));
    assert_eq!(harness.state(), TransactionState::CompleteAbort);
    assert_eq!(
        harness.end_as(first, false, V2),
        Ok(Some(second)),
        "a retry"
    );
    assert_eq!(harness.end_as(second, true, V2), INVALID);
    let third = harness.end_as(second, false, V2).unwrap().unwrap();
    assert_eq!(third, with_epoch(first, 2));
    harness.add_as(third, &[0], V2).unwrap();
    let fourth = harness.end_as(third, true, V2).unwrap().unwrap();
    assert_eq!(harness.end_as(fourth, true, V2), INVALID);
    assert!(harness.end_as(fourth, false, V2).is_ok());
}

// T-33: a client gets the EndTxn response before the markers are written, so its next transaction
// must wait for them.
#[test]
fn the_next_transaction_waits_for_the_markers_of_the_last_one() {
    let (mut harness, first) = ongoing();
    harness.writes_markers_immediately = false;
    let second = harness.end_as(first, true, V2).unwrap().unwrap();
    let retry = Err(TransactionError::ConcurrentTransactions);
    assert_eq!(harness.add_as(second, &[0], V2), retry);
    assert_eq!(harness.end_as(second, false, V2), RETRY);
    harness.write_all_markers();
    assert_eq!(harness.add_as(second, &[0], V2), Ok(()));
}

fn at_last_epoch() -> (Harness, Producer) {
    let mut harness = Harness::new();
    let mut producer = harness.init().unwrap();
    while producer.epoch < i16::MAX - 1 {
        producer = harness.init().unwrap();
    }
    (harness, producer)
}

// T-33: a producer id that runs out of epochs is replaced.
#[test]
fn end_txn_at_the_last_epoch_returns_a_new_producer_id() {
    let (mut harness, last) = at_last_epoch();
    harness.writes_markers_immediately = false;
    harness.add_as(last, &[0], V2).unwrap();
    let next = harness.end_as(last, true, V2).unwrap().unwrap();
    assert!(next.id != last.id && next.epoch == 0);
    let markers = harness.markers[0].clone();
    assert_eq!(markers.end.producer, with_epoch(last, i16::MAX));
    // Until the markers are written, both the old and the new producer id are recognised.
    assert_eq!(harness.end_as(last, true, V2), RETRY);
    let retry = Err(TransactionError::ConcurrentTransactions);
    assert_eq!(harness.add_as(next, &[0], V2), retry);
    harness.write_all_markers();
    assert_eq!(harness.transaction().producer, next);
    assert_eq!(harness.transaction().previous_producer_id, last.id);
    assert_eq!(harness.end_as(last, true, V2), Ok(Some(next)), "a retry");
    assert_eq!(harness.end_as(last, false, V2), INVALID);
    harness.add_as(next, &[0], V2).unwrap();
    let mapping = Err(TransactionError::InvalidProducerIdMapping);
    assert_eq!(harness.end_as(last, true, V2), mapping);
}

// T-33: a failover during the prepare phase preserves the new producer id.
#[test]
fn new_producer_id_survives_failover() {
    let (mut harness, last) = at_last_epoch();
    harness.writes_markers_immediately = false;
    harness.add_as(last, &[0], V2).unwrap();
    let next = harness.end_as(last, false, V2).unwrap().unwrap();
    harness.fail_over();
    assert_eq!(harness.markers.len(), 1);
    harness.write_all_markers();
    assert_eq!(harness.transaction().producer, next);
    assert_eq!(harness.end_as(last, false, V2), Ok(Some(next)));
}

// T-50, T-33: as in Kafka, the coordinator bumps the epoch when it aborts a timed-out transaction.
// The producer can then neither write nor commit. If it sends an abort, it receives the new epoch
// and can continue.
#[test]
fn timed_out_client_may_abort_and_continue() {
    let (mut harness, producer) = ongoing();
    harness.writes_markers_immediately = false;
    harness.run_for(80_000);
    let invalid = Err(TransactionError::InvalidTxnState);
    let later = Err(TransactionError::ConcurrentTransactions);
    assert_eq!(harness.state(), TransactionState::PrepareAbort);
    assert_eq!(
        harness.add_as(producer, &[0], V2),
        Err(TransactionError::ProducerFenced)
    );
    assert_eq!(harness.end_as(producer, false, V2), later);
    assert_eq!(harness.end_as(producer, true, V2), invalid);
    harness.write_all_markers();
    assert_eq!(harness.state(), TransactionState::CompleteAbort);
    assert_eq!(
        harness.add_as(producer, &[0], V2),
        Err(TransactionError::ProducerFenced)
    );
    assert_eq!(harness.end_as(producer, true, V2), invalid);
    let next = with_epoch(producer, producer.epoch + 1);
    assert_eq!(harness.end_as(producer, false, V2), Ok(Some(next)));
    harness.fail_over();
    assert_eq!(harness.end_as(producer, false, V2), Ok(Some(next)));
    harness.add_as(next, &[0], V2).unwrap();
    // Without KIP-890, the old epoch does not count as a retry.
    assert_eq!(harness.end(producer, false), FENCED);
}

// T-3: the highest epoch is reserved for fencing.
#[test]
fn a_timed_out_client_at_the_last_epoch_is_fenced() {
    let (mut harness, last) = at_last_epoch();
    harness.add_as(last, &[0], V2).unwrap();
    harness.run_for(80_000);
    assert_eq!(harness.state(), TransactionState::CompleteAbort);
    assert_eq!(harness.end_as(last, false, V2), FENCED);
}

// A client may change its transaction version between transactions.
#[test]
fn client_may_switch_transaction_versions() {
    let mut harness = Harness::new();
    let first = harness.init().unwrap();
    harness.add(first, &[0]).unwrap();
    harness.end(first, true).unwrap();
    harness.add_as(first, &[0], V2).unwrap();
    let second = harness.end_as(first, true, V2).unwrap().unwrap();
    assert_eq!(second.epoch, 1);
    harness.add_as(second, &[0], V0).unwrap();
    assert_eq!(harness.end(second, true), Ok(None));
    assert_eq!(
        harness.end(second, true),
        Ok(None),
        "a retry keeps the epoch"
    );
    assert_eq!(harness.end(first, true), FENCED);
}
