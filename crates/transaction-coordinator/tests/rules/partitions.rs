//! Tests of adding partitions to a transaction and verifying them.

use strandline_coordinator::{AppendError, Producer};
use strandline_transaction_coordinator::{Reply, TransactionError, TransactionState};

use crate::harness::{Harness, ID, V0, add, topic_partition, with_epoch};

// T-11
#[test]
fn the_first_partition_begins_the_transaction() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    let begun_ms = harness.now.wall_ms;
    assert_eq!(harness.state(), TransactionState::Ongoing);
    harness.run_for(100);
    harness.add(producer, &[0, 1]).unwrap();
    let transaction = harness.transaction();
    assert_eq!(transaction.start_ms, begun_ms);
    assert_eq!(transaction.last_update_ms, begun_ms + 100);
    assert_eq!(transaction.partitions.len(), 2);
}

// T-11
#[test]
fn adding_existing_partitions_writes_nothing() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add(producer, &[0, 1]).unwrap();
    let written = harness.log.len();
    harness.add(producer, &[1]).unwrap();
    harness.add(producer, &[]).unwrap();
    assert_eq!(harness.log.len(), written);
}

// T-11
#[test]
fn unknown_and_fenced_producers_are_rejected() {
    let mut harness = Harness::new();
    let unknown = Producer { id: 5, epoch: 0 };
    let mapping = Err(TransactionError::InvalidProducerIdMapping);
    assert_eq!(harness.add(unknown, &[0]), mapping);
    let producer = harness.init().unwrap();
    assert_eq!(harness.add(unknown, &[0]), mapping);
    let fenced = Err(TransactionError::ProducerFenced);
    assert_eq!(harness.add(with_epoch(producer, 1), &[0]), fenced);
    let newer = harness.init().unwrap();
    assert_eq!(harness.add(producer, &[0]), fenced);
    assert_eq!(harness.add(newer, &[0]), Ok(()));
}

// T-11: a transactional id can have only one change in progress.
#[test]
fn request_during_a_pending_change_returns_concurrent_transactions() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.commits_immediately = false;
    let first = harness.send(add(producer, &[0], V0));
    assert_eq!(
        harness.add(producer, &[1]),
        Err(TransactionError::ConcurrentTransactions)
    );
    assert_eq!(
        harness.end(producer, true),
        Err(TransactionError::ConcurrentTransactions)
    );
    harness.commit_all();
    assert_eq!(harness.reply(first), Reply::AddPartitions(Ok(())));
}

// T-11, T-31
#[test]
fn prepared_transaction_rejects_new_partitions() {
    let mut harness = Harness::new();
    harness.writes_markers_immediately = false;
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    harness.end(producer, true).unwrap();
    assert_eq!(
        harness.add(producer, &[1]),
        Err(TransactionError::ConcurrentTransactions)
    );
    harness.write_all_markers();
    // The next transaction begins without the partitions of the last one.
    harness.add(producer, &[1]).unwrap();
    let partitions = harness.transaction().partitions;
    assert_eq!(
        partitions.into_iter().collect::<Vec<_>>(),
        [topic_partition(1)]
    );
}

#[test]
fn a_failed_append_adds_nothing() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.commits_immediately = false;
    let id = harness.send(add(producer, &[0], V0));
    harness.fail_all(AppendError::NotLeaderOrFollower);
    let refused = Reply::AddPartitions(Err(TransactionError::NotCoordinator));
    assert_eq!(harness.reply(id), refused);
    assert_eq!(harness.state(), TransactionState::Empty);
}

// P-70, T-12
#[test]
fn verification_accepts_only_partitions_in_the_transaction() {
    let mut harness = Harness::new();
    harness.writes_markers_immediately = false;
    let producer = harness.init().unwrap();
    let verify = |harness: &Harness, producer| {
        let partitions = [topic_partition(0), topic_partition(1)];
        harness.shard.verify_partitions(ID, producer, &partitions)
    };
    let no = Err(TransactionError::TransactionAbortable);
    assert_eq!(
        verify(&harness, producer),
        Ok(vec![no, no]),
        "no transaction yet"
    );
    harness.add(producer, &[1]).unwrap();
    assert_eq!(verify(&harness, producer), Ok(vec![no, Ok(())]));
    let old = with_epoch(producer, -1);
    assert_eq!(verify(&harness, old), Err(TransactionError::ProducerFenced));
    let other_producer = Producer { id: 1, epoch: 0 };
    assert_eq!(
        verify(&harness, other_producer),
        Err(TransactionError::InvalidProducerIdMapping)
    );
    harness.end(producer, false).unwrap();
    assert_eq!(
        verify(&harness, producer),
        Err(TransactionError::ConcurrentTransactions)
    );
    harness.write_all_markers();
    assert_eq!(
        verify(&harness, producer),
        Ok(vec![no, no]),
        "the transaction has ended"
    );
    let unknown = harness.shard.verify_partitions("?", producer, &[]);
    assert_eq!(unknown, Err(TransactionError::InvalidProducerIdMapping));
    let empty = harness.shard.verify_partitions("", producer, &[]);
    assert_eq!(empty, Err(TransactionError::InvalidRequest));
}
