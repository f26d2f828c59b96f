//! Tests of transaction timeouts and the expiry of transactional ids.

use strandline_coordinator::AppendError;
use strandline_transaction_coordinator::{TransactionConfig, TransactionError, TransactionState};

use crate::harness::{Harness, ID, TIMEOUT_MS, with_epoch};

// T-50
#[test]
fn a_transaction_that_takes_too_long_is_aborted_and_its_producer_fenced() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    harness.run_for(i64::from(TIMEOUT_MS));
    assert_eq!(
        harness.state(),
        TransactionState::Ongoing,
        "the timeout is reached but not exceeded"
    );
    harness.run_for(10_000);
    assert_eq!(harness.state(), TransactionState::CompleteAbort);
    assert_eq!(harness.transaction().producer, with_epoch(producer, 1));
    let fenced = TransactionError::ProducerFenced;
    assert_eq!(harness.add(producer, &[0]), Err(fenced));
    assert_eq!(harness.end(producer, true), Err(fenced));
    assert_eq!(harness.init(), Ok(with_epoch(producer, 2)));
}

// T-50
#[test]
fn failed_abort_is_retried_by_the_next_scan() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    harness.commits_immediately = false;
    harness.run_for(70_001);
    assert_eq!(harness.appends.len(), 1);
    harness.fail_all(AppendError::NotEnoughReplicas);
    assert_eq!(harness.state(), TransactionState::Ongoing);
    harness.run_for(10_000);
    harness.commit_all();
    // The epoch was bumped only once, although the abort took two attempts.
    assert_eq!(harness.transaction().producer, with_epoch(producer, 1));
    assert_eq!(harness.state(), TransactionState::CompleteAbort);
}

// T-50: the timeout scan does not wake an idle coordinator.
#[test]
fn timeout_scan_runs_only_while_a_transaction_is_ongoing() {
    let mut harness = Harness::new();
    let hourly = harness.shard.next_deadline_ms();
    let producer = harness.init().unwrap();
    assert_eq!(harness.shard.next_deadline_ms(), hourly);
    harness.add(producer, &[0]).unwrap();
    assert_eq!(
        harness.shard.next_deadline_ms(),
        Some(harness.now.monotonic_ms + 10_000)
    );
    harness.end(producer, true).unwrap();
    harness.run_for(10_000);
    assert_eq!(harness.shard.next_deadline_ms(), hourly);
}

fn expiring() -> Harness {
    Harness::with(TransactionConfig {
        id_expiration_ms: 50_000,
        expiry_scan_interval_ms: 10_000,
        ..TransactionConfig::default()
    })
}

// T-51
#[test]
fn idle_id_expires() {
    let mut harness = expiring();
    let producer = harness.init().unwrap();
    harness.run_for(49_999);
    assert!(harness.shard.describe(ID).is_ok());
    harness.run_for(10_001);
    assert_eq!(
        harness.shard.describe(ID).map(drop),
        Err(TransactionError::TransactionalIdNotFound)
    );
    assert_eq!(harness.log.last().unwrap().value, None, "a tombstone");
    assert_eq!(
        harness.add(producer, &[0]),
        Err(TransactionError::InvalidProducerIdMapping)
    );
    harness.fail_over();
    assert!(harness.shard.describe(ID).is_err());
    assert_ne!(harness.init().unwrap().id, producer.id);
}

// T-51
#[test]
fn id_with_an_open_transaction_does_not_expire() {
    let mut harness = expiring();
    harness.writes_markers_immediately = false;
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    harness.run_for(60_000);
    assert_eq!(harness.state(), TransactionState::Ongoing);
    harness.run_for(60_000);
    assert_eq!(harness.state(), TransactionState::PrepareAbort);
    harness.write_all_markers();
    harness.run_for(60_001);
    assert!(harness.shard.describe(ID).is_err());
}

// T-51
#[test]
fn failed_tombstone_keeps_the_id() {
    let mut harness = expiring();
    let producer = harness.init().unwrap();
    harness.commits_immediately = false;
    harness.run_for(60_000);
    assert_eq!(harness.appends.len(), 1);
    assert_eq!(
        harness.add(producer, &[0]),
        Err(TransactionError::ConcurrentTransactions),
        "the tombstone is pending"
    );
    harness.fail_all(AppendError::StorageError);
    harness.commits_immediately = true;
    assert_eq!(harness.add(producer, &[0]), Ok(()));
}
