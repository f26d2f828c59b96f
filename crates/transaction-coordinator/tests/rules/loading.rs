//! Tests of loading, unloading and failover of the transaction coordinator.

use strandline_coordinator::{Machine, Now, RequestId};
use strandline_transaction_coordinator::{
    Loader, RecordKey, Reply, TransactionConfig, TransactionError, TransactionShard,
    TransactionState, encode_key,
};

use crate::harness::{Harness, ID, V0, V2, add, end, init, with_epoch};

/// An arbitrary time for calls whose result does not depend on the time.
const ANY_TIME: Now = Now {
    wall_ms: 0,
    monotonic_ms: 0,
};

#[test]
fn loading_or_unloaded_shard_rejects_requests() {
    let mut shard = TransactionShard::new(TransactionConfig::default());
    let try_init = |shard: &mut TransactionShard| {
        let id = RequestId(1);
        let mut effects = shard.handle(id, init(None), Some(1), ANY_TIME);
        match effects.replies.pop() {
            Some((_, Reply::InitProducerId(result))) => result.map(drop),
            other => panic!("{other:?}"),
        }
    };
    let loading = Err(TransactionError::CoordinatorLoadInProgress);
    assert_eq!(try_init(&mut shard), loading);
    assert_eq!(shard.describe(ID).map(drop), loading);
    shard.start(Loader::new(), 0, ANY_TIME);
    shard.unload();
    assert_eq!(try_init(&mut shard), Err(TransactionError::NotCoordinator));
    assert!(!shard.is_active());
}

// T-32
#[test]
fn new_coordinator_completes_a_prepared_transaction() {
    for (committed, client_version) in [(true, V0), (false, V0), (true, V2), (false, V2)] {
        let mut harness = Harness::new();
        harness.writes_markers_immediately = false;
        let producer = harness.init().unwrap();
        harness.add_as(producer, &[0, 1], client_version).unwrap();
        harness.end_as(producer, committed, client_version).unwrap();
        let before = harness.markers.pop_front().unwrap();
        harness.write_marker(&before, &before.partitions[0]);
        harness.fail_over();
        let after = harness.markers[0].clone();
        assert_eq!(
            after.partitions, before.partitions,
            "all markers are resent"
        );
        assert_eq!(after.end.committed, committed);
        assert_eq!(after.end.raises_epoch, before.end.raises_epoch);
        assert_eq!(after.end.producer, before.end.producer);
        assert_eq!(
            after.end.coordinator_epoch,
            before.end.coordinator_epoch + 1
        );
        harness.write_all_markers();
        assert!(harness.state().is_complete());
    }
}

// T-32: the decision to commit or abort survives a failover only if it reached the log.
#[test]
fn failover_discards_an_unwritten_decision() {
    let mut harness = Harness::new();
    harness.writes_markers_immediately = false;
    let producer = harness.init().unwrap();
    harness.add(producer, &[0]).unwrap();
    harness.commits_immediately = false;
    let id = harness.send(end(producer, true, V0));
    harness.commits_immediately = true;
    harness.fail_over();
    let refused = Reply::EndTxn(Err(TransactionError::NotCoordinator));
    assert_eq!(harness.reply(id), refused);
    assert_eq!(harness.state(), TransactionState::Ongoing);
    assert_eq!(harness.end(producer, false), Ok(None));
}

#[test]
fn stored_state_survives_failover() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.add_as(producer, &[3, 1], V2).unwrap();
    let before = harness.transaction();
    harness.fail_over();
    assert_eq!(harness.transaction(), before);
    // The transaction timeout continues to run.
    harness.run_for(80_000);
    assert_eq!(harness.state(), TransactionState::CompleteAbort);
}

// T-50
#[test]
fn a_fenced_producer_stays_fenced() {
    let mut harness = Harness::new();
    let old = harness.init().unwrap();
    let new = harness.init().unwrap();
    harness.fail_over();
    assert_eq!(
        harness.add(old, &[0]),
        Err(TransactionError::ProducerFenced)
    );
    assert_eq!(harness.add(new, &[0]), Ok(()));
}

#[test]
fn unknown_keys_are_skipped_and_corrupt_records_fail() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    let record = harness.log[0].clone();
    let value = record.value.clone().unwrap();
    let mut loader = Loader::new();
    loader.feed(&[0, 1, 9], Some(b"whatever")).unwrap();
    assert_eq!(loader.ignored_count(), 1);
    loader.feed(&record.key, Some(&value)).unwrap();
    for len in 0..value.len() {
        assert!(loader.feed(&record.key, Some(&value[..len])).is_err());
    }
    assert!(loader.feed(&[0], None).is_err());
    let mut shard = TransactionShard::new(TransactionConfig::default());
    shard.start(loader, 0, ANY_TIME);
    assert_eq!(shard.describe(ID).unwrap().producer, producer);
    assert_eq!(
        RecordKey::decode(&encode_key(ID).unwrap()),
        Ok(RecordKey::TransactionalId(ID.to_owned()))
    );
}

#[test]
fn unloading_fails_all_pending_requests() {
    let mut harness = Harness::new();
    let producer = harness.init().unwrap();
    harness.commits_immediately = false;
    let id = harness.send(add(producer, &[0], V0));
    harness.fail_over();
    let refused = Reply::AddPartitions(Err(TransactionError::NotCoordinator));
    assert_eq!(harness.reply(id), refused);
    let _ = with_epoch(producer, 0);
}
