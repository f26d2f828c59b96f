//! Rewinds of partitions. Rules: H-10.

use std::sync::Arc;

use strandline_transaction_coordinator::{Rewinds, TransactionError, TransactionState};

use crate::harness::{Harness, topic_partition};

const OWN: i32 = 99;

fn rewind(harness: &mut Harness, partition: i32, stamp: i64) {
    let rewinds = Rewinds {
        last_stamp: stamp,
        stamps: [(topic_partition(partition), stamp)].into(),
        ..Rewinds::default()
    };
    let effects = harness
        .shard
        .follow(Arc::new(rewinds), &topic_partition(OWN), harness.now);
    harness.carry_out(effects);
}

#[test]
fn a_rewind_aborts_only_the_earlier_transactions_of_its_partition() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    rewind(&mut harness, 1, 5);
    assert_eq!(harness.state(), TransactionState::Ongoing);
    harness.fail_over();
    rewind(&mut harness, 0, 6);
    assert_eq!(harness.state(), TransactionState::CompleteAbort);
    assert_eq!(
        harness.end(producer, true),
        Err(TransactionError::ProducerFenced)
    );
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    harness.fail_over();
    rewind(&mut harness, 0, 6);
    assert_eq!(harness.end(producer, true), Ok(None));
}

#[test]
fn a_rewound_coordinator_confirms_a_commit_and_then_replaces_the_producer_id() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    harness.end(producer, true).unwrap();
    rewind(&mut harness, OWN, 5);
    assert_eq!(harness.end(producer, true), Ok(None));
    assert_eq!(harness.shard.live_producers().count(), 0);
    assert!(harness.add(producer, &[0]).is_err());
    assert_ne!(harness.init().unwrap().id, producer.id);
    assert_eq!(harness.shard.live_producers().count(), 1);
}
