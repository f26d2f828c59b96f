//! Tests of InitProducerId.

use strandline_coordinator::{AppendError, Producer};
use strandline_transaction_coordinator::{
    InitProducerIdRequest, Reply, Request, TransactionError, TransactionState,
};

use crate::harness::{Harness, ID, init, with_epoch};

// T-2
#[test]
fn ids_and_timeouts_are_checked() {
    let mut harness = Harness::new();
    let mut try_init = |transactional_id: &str, timeout_ms| {
        let id = harness.send(Request::InitProducerId(InitProducerIdRequest {
            transactional_id: transactional_id.to_owned(),
            timeout_ms,
            expected: None,
        }));
        let Reply::InitProducerId(result) = harness.reply(id) else {
            panic!("expected an InitProducerId response")
        };
        result.map(drop)
    };
    assert_eq!(try_init("", 1), Err(TransactionError::InvalidRequest));
    let long = "x".repeat(40_000);
    assert_eq!(try_init(&long, 1), Err(TransactionError::InvalidRequest));
    let timeout = Err(TransactionError::InvalidTransactionTimeout);
    assert_eq!(try_init(ID, 0), timeout);
    assert_eq!(try_init(ID, -1), timeout);
    assert_eq!(try_init(ID, 900_001), timeout);
    assert_eq!(try_init(ID, 900_000), Ok(()));
}

// T-3, T-5
#[test]
fn epoch_starts_at_0_and_each_init_bumps_it() {
    let mut harness = Harness::new();
    let first = harness.init().unwrap();
    assert_eq!(first.epoch, 0);
    assert_eq!(harness.init(), Ok(with_epoch(first, 1)));
    harness.add(with_epoch(first, 1), &[0]).unwrap();
    harness.end(with_epoch(first, 1), true).unwrap();
    assert_eq!(harness.init(), Ok(with_epoch(first, 2)));
    assert_eq!(harness.state(), TransactionState::Empty);
}

// T-6
#[test]
fn response_waits_for_the_append_and_concurrent_init_must_retry() {
    let mut harness = Harness::new();
    harness.commits_immediately = false;
    let id = harness.send(init(None));
    assert!(!harness.has_reply(id));
    assert_eq!(
        harness.init(),
        Err(TransactionError::ConcurrentTransactions)
    );
    // An id cannot be used before its first state is written.
    let guess = Producer { id: 1001, epoch: 0 };
    assert_eq!(
        harness.end(guess, true),
        Err(TransactionError::InvalidProducerIdMapping)
    );
    harness.commit_all();
    assert!(matches!(harness.reply(id), Reply::InitProducerId(Ok(_))));
}

// T-6
#[test]
fn failed_append_leaves_no_state() {
    let mut harness = Harness::new();
    harness.commits_immediately = false;
    let id = harness.send(init(None));
    harness.fail_all(AppendError::NotEnoughReplicas);
    let refused = Reply::InitProducerId(Err(TransactionError::CoordinatorNotAvailable));
    assert_eq!(harness.reply(id), refused);
    assert!(harness.shard.describe(ID).is_err());
    harness.commits_immediately = true;
    assert_eq!(harness.init().unwrap().epoch, 0);
}

// T-3
#[test]
fn an_ongoing_transaction_is_fenced_and_aborted_first() {
    let mut harness = Harness::new();
    harness.writes_markers_immediately = false;
    let old = harness.init().unwrap();
    harness.add(old, &[0, 1]).unwrap();
    let retry = Err(TransactionError::ConcurrentTransactions);
    assert_eq!(harness.init(), retry);
    assert_eq!(harness.state(), TransactionState::PrepareAbort);
    let markers = harness.markers[0].clone();
    assert!(!markers.end.committed);
    assert_eq!(markers.end.producer, with_epoch(old, 1));
    assert_eq!(harness.init(), retry, "while markers are written");
    // The zombie is fenced at once.
    assert_eq!(
        harness.end(old, true),
        Err(TransactionError::ProducerFenced)
    );
    assert_eq!(
        harness.add(old, &[2]),
        Err(TransactionError::ProducerFenced)
    );
    harness.write_all_markers();
    assert_eq!(harness.init(), Ok(with_epoch(old, 2)));
}

// T-3: the last usable epoch is 32766.
#[test]
fn epoch_exhaustion_assigns_a_new_producer_id() {
    let mut harness = Harness::new();
    let first = harness.init().unwrap();
    let mut last = first;
    while last.epoch < i16::MAX - 1 {
        last = harness.init().unwrap();
        assert_eq!(last.id, first.id);
    }
    let next = harness.init().unwrap();
    assert!(next.id != first.id && next.epoch == 0);
    assert_eq!(harness.transaction().previous_producer_id, first.id);
}

// T-3: an ongoing transaction at the last epoch can still be fenced.
#[test]
fn the_last_epoch_can_be_fenced() {
    let mut harness = Harness::new();
    let mut producer = harness.init().unwrap();
    while producer.epoch < i16::MAX - 1 {
        producer = harness.init().unwrap();
    }
    harness.add(producer, &[0]).unwrap();
    let retry = Err(TransactionError::ConcurrentTransactions);
    assert_eq!(harness.init(), retry);
    assert_eq!(harness.transaction().producer.epoch, i16::MAX);
    assert_ne!(harness.init().unwrap().id, producer.id);
}

// T-4
#[test]
fn init_with_the_current_epoch_bumps_it_once() {
    let mut harness = Harness::new();
    let first = harness.init().unwrap();
    let second = harness.init_with(Some(first)).unwrap();
    assert_eq!(second, with_epoch(first, 1));
    // Every retry after a lost response gets the same result.
    assert_eq!(harness.init_with(Some(first)), Ok(second));
    assert_eq!(harness.init_with(Some(first)), Ok(second));
    assert_eq!(harness.init_with(Some(second)), Ok(with_epoch(first, 2)));
    let fenced = Err(TransactionError::ProducerFenced);
    assert_eq!(harness.init_with(Some(first)), fenced);
    let other_producer = Producer {
        id: first.id + 77,
        epoch: 2,
    };
    assert_eq!(harness.init_with(Some(other_producer)), fenced);
}

// T-4: if a failover loses the response, the retry gets the same epoch from the new coordinator.
#[test]
fn retry_after_failover_returns_the_same_epoch() {
    let mut harness = Harness::new();
    let first = harness.init().unwrap();
    let second = harness.init_with(Some(first)).unwrap();
    harness.fail_over();
    assert_eq!(harness.init_with(Some(first)), Ok(second));
    assert_eq!(harness.init_with(Some(second)), Ok(with_epoch(first, 2)));
    harness.fail_over();
    let fenced = Err(TransactionError::ProducerFenced);
    assert_eq!(harness.init_with(Some(first)), fenced);
}

// T-4: after a new producer has started, a request with the previous epoch is fenced instead of
// being treated as a retry.
#[test]
fn init_with_a_fenced_epoch_fails() {
    let mut harness = Harness::new();
    let first = harness.init().unwrap();
    let newer = harness.init().unwrap();
    let fenced = Err(TransactionError::ProducerFenced);
    assert_eq!(harness.init_with(Some(first)), fenced);
    // The fenced producer cannot abort the new producer's transaction either.
    harness.add(newer, &[0]).unwrap();
    assert_eq!(harness.init_with(Some(first)), fenced);
    assert_eq!(harness.state(), TransactionState::Ongoing);
}

// T-4: if InitProducerId assigned a new producer id, a retry with the old id gets the same
// response.
#[test]
fn retry_returns_the_same_new_producer_id() {
    let mut harness = Harness::new();
    let mut producer = harness.init().unwrap();
    while producer.epoch < i16::MAX - 1 {
        producer = harness.init_with(Some(producer)).unwrap();
    }
    let next = harness.init_with(Some(producer)).unwrap();
    assert!(next.id != producer.id && next.epoch == 0);
    assert_eq!(harness.init_with(Some(producer)), Ok(next));
}
