//! Tests of EndTxn and markers for clients without KIP-890.

use strandline_coordinator::{AppendError, Producer};
use strandline_transaction_coordinator::{Reply, TransactionError, TransactionState};

use crate::harness::{Harness, V0, end, with_epoch};

const INVALID: Result<Option<Producer>, TransactionError> = Err(TransactionError::InvalidTxnState);
const RETRY: Result<Option<Producer>, TransactionError> =
    Err(TransactionError::ConcurrentTransactions);

/// Returns a harness whose transaction is in `state`, and its producer.
fn harness_in(state: TransactionState) -> (Harness, Producer) {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    let is_commit = matches!(
        state,
        TransactionState::PrepareCommit | TransactionState::CompleteCommit
    );
    harness.writes_markers_immediately = state.is_complete();
    if state != TransactionState::Empty {
        harness.add(producer, &[0, 1]).unwrap();
    }
    if state.is_prepared() || state.is_complete() {
        harness.end(producer, is_commit).unwrap();
    }
    assert_eq!(harness.state(), state);
    (harness, producer)
}

// The result of EndTxn in each state, for clients without KIP-890.
#[test]
fn end_txn_response_depends_on_the_state() {
    use TransactionState::{
        CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareAbort, PrepareCommit,
    };
    let table = [
        (Ongoing, Ok(None), Ok(None)),
        (Empty, INVALID, INVALID),
        (CompleteCommit, Ok(None), INVALID),
        (CompleteAbort, INVALID, Ok(None)),
        (PrepareCommit, RETRY, INVALID),
        (PrepareAbort, INVALID, RETRY),
    ];
    for (state, on_commit, on_abort) in table {
        let (mut harness, producer) = harness_in(state);
        assert_eq!(harness.end(producer, true), on_commit, "{state:?} commit");
        let (mut harness, producer) = harness_in(state);
        assert_eq!(harness.end(producer, false), on_abort, "{state:?} abort");
    }
}

// T-30
#[test]
fn only_the_current_producer_may_end_the_transaction() {
    for state in [TransactionState::Ongoing, TransactionState::CompleteCommit] {
        let (mut harness, producer) = harness_in(state);
        let fenced = Err(TransactionError::ProducerFenced);
        let older = with_epoch(producer, producer.epoch - 1);
        let newer = with_epoch(producer, producer.epoch + 1);
        assert_eq!(harness.end(older, true), fenced);
        assert_eq!(harness.end(newer, true), fenced);
        let other_producer = Producer { id: 1, ..producer };
        assert_eq!(
            harness.end(other_producer, true),
            Err(TransactionError::InvalidProducerIdMapping)
        );
    }
}

// T-31
#[test]
fn response_follows_the_prepare_append_and_precedes_the_markers() {
    let (mut harness, producer) = harness_in(TransactionState::Ongoing);
    harness.commits_immediately = false;
    let id = harness.send(end(producer, true, V0));
    assert!(!harness.has_reply(id) && harness.markers.is_empty());
    harness.commit_one();
    assert_eq!(harness.reply(id), Reply::EndTxn(Ok(None)));
    let markers = harness.markers.pop_front().unwrap();
    assert_eq!(markers.partitions.len(), 2);
    assert!(markers.end.committed && !markers.end.raises_epoch);
    assert_eq!(markers.end.producer, producer);
    assert_eq!(markers.end.coordinator_epoch, 3);
    harness.write_marker(&markers, &markers.partitions[0]);
    harness.write_marker(&markers, &markers.partitions[0]); // a duplicate is ignored
    assert!(
        harness.appends.is_empty(),
        "one partition has no marker yet"
    );
    harness.write_marker(&markers, &markers.partitions[1]);
    assert_eq!(harness.appends.len(), 1);
    assert_eq!(harness.state(), TransactionState::PrepareCommit);
    harness.commit_all();
    assert_eq!(harness.state(), TransactionState::CompleteCommit);
}

#[test]
fn failed_prepare_append_keeps_the_transaction_ongoing() {
    let (mut harness, producer) = harness_in(TransactionState::Ongoing);
    harness.commits_immediately = false;
    let id = harness.send(end(producer, true, V0));
    harness.fail_all(AppendError::RequestTimedOut);
    let refused = Reply::EndTxn(Err(TransactionError::CoordinatorNotAvailable));
    assert_eq!(harness.reply(id), refused);
    assert_eq!(harness.state(), TransactionState::Ongoing);
    assert!(harness.markers.is_empty());
    harness.commits_immediately = true;
    assert_eq!(harness.end(producer, false), Ok(None));
}

// T-31: the request may be for a transaction that only the successor knows.
#[test]
fn a_deposed_coordinator_confirms_no_end() {
    for state in [
        TransactionState::CompleteCommit,
        TransactionState::CompleteAbort,
    ] {
        let (mut harness, producer) = harness_in(state);
        harness.commits_immediately = false;
        let is_commit = state == TransactionState::CompleteCommit;
        let id = harness.send(end(producer, is_commit, V0));
        harness.fail_all(AppendError::RequestTimedOut);
        let refused = Reply::EndTxn(Err(TransactionError::CoordinatorNotAvailable));
        assert_eq!(harness.reply(id), refused);
        assert_eq!(harness.state(), state);
    }
}

// T-32
#[test]
fn completion_is_retried_until_it_is_written() {
    let (mut harness, producer) = harness_in(TransactionState::Ongoing);
    harness.end(producer, true).unwrap();
    harness.commits_immediately = false;
    harness.write_all_markers();
    for _ in 0..3 {
        assert_eq!(harness.appends.len(), 1);
        harness.fail_all(AppendError::NotEnoughReplicas);
        assert_eq!(harness.state(), TransactionState::PrepareCommit);
        harness.run_for(5_000);
    }
    harness.commit_all();
    assert_eq!(harness.state(), TransactionState::CompleteCommit);
}

// T-42: a marker result from the previous transaction does not affect the next one.
#[test]
fn results_of_older_markers_are_ignored() {
    let (mut harness, producer) = harness_in(TransactionState::Ongoing);
    harness.end(producer, false).unwrap();
    let old = harness.markers[0].clone();
    harness.write_all_markers();
    let newer = harness.init().unwrap();
    harness.add(newer, &[0]).unwrap();
    harness.end(newer, true).unwrap();
    harness.write_marker(&old, &old.partitions[0]);
    assert_eq!(harness.state(), TransactionState::PrepareCommit);
}
