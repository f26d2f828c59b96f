//! Tests of DescribeTransactions and ListTransactions.

use strandline_transaction_coordinator::{TransactionError, TransactionFilter, TransactionState};

use crate::harness::{Harness, ID, topic_partition};

#[test]
fn a_transaction_is_described() {
    let mut harness = Harness::new();
    assert_eq!(
        harness.shard.describe(ID).map(drop),
        Err(TransactionError::TransactionalIdNotFound)
    );
    assert_eq!(
        harness.shard.describe("").map(drop),
        Err(TransactionError::InvalidRequest)
    );
    let producer = harness.init().unwrap();
    harness.add(producer, &[4]).unwrap();
    let transaction = harness.transaction();
    assert_eq!(transaction.producer, producer);
    assert_eq!(transaction.state, TransactionState::Ongoing);
    assert_eq!(transaction.timeout_ms, 60_000);
    assert_eq!(transaction.start_ms, harness.now.wall_ms);
    assert!(transaction.partitions.contains(&topic_partition(4)));
}

#[test]
fn lists_are_filtered() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    harness.run_for(5_000);
    let count = |harness: &Harness, filter: TransactionFilter| {
        harness
            .shard
            .list(&filter, harness.now.wall_ms)
            .unwrap()
            .len()
    };
    let all = TransactionFilter::default;
    assert_eq!(count(&harness, all()), 1);
    let states = |states: &[TransactionState]| TransactionFilter {
        states: states.to_vec(),
        ..all()
    };
    assert_eq!(count(&harness, states(&[TransactionState::Ongoing])), 1);
    assert_eq!(count(&harness, states(&[TransactionState::Empty])), 0);
    let nothing = TransactionFilter {
        matches_nothing: true,
        ..all()
    };
    assert_eq!(count(&harness, nothing), 0);
    let producers = |id| TransactionFilter {
        producer_ids: [id].into(),
        ..all()
    };
    assert_eq!(count(&harness, producers(producer.id)), 1);
    assert_eq!(count(&harness, producers(producer.id + 1)), 0);
    let longer = |ms| TransactionFilter {
        longer_than_ms: Some(ms),
        ..all()
    };
    assert_eq!(count(&harness, longer(4_999)), 1);
    assert_eq!(count(&harness, longer(5_000)), 0);
    assert_eq!(harness.shard.state_counts()[&TransactionState::Ongoing], 1);
    assert_eq!(
        harness.shard.oldest_open_start_ms(),
        Some(harness.now.wall_ms - 5_000)
    );
}
