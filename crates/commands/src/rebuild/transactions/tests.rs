//! Tests of how a rebuild ends transactions.

use strandline_coordinator::Producer;
use strandline_transaction_coordinator::{TransactionVersion, encode_key, encode_value};
use strandline_types::TopicName;

use super::*;

const PRODUCER: ProducerId = 7;

fn partition(name: &str) -> TopicPartition {
    TopicPartition::new(TopicName::new(name).unwrap(), 0)
}

/// Returns the state after one record at 5 s, about a transaction in the partitions `a` and `b`.
fn replayed(state: TransactionState, incomplete: &[(&str, i64)]) -> Transactions {
    replayed_with(state, incomplete, false, TransactionVersion::V0)
}

fn replayed_with(
    state: TransactionState,
    incomplete: &[(&str, i64)],
    is_cut: bool,
    client_version: TransactionVersion,
) -> Transactions {
    let transaction = Transaction {
        seen_rewind: 0,
        producer: Producer {
            id: PRODUCER,
            epoch: 1,
        },
        last_producer_epoch: -1,
        previous_producer_id: -1,
        next_producer_id: -1,
        timeout_ms: 1,
        state,
        partitions: ["a", "b"].map(partition).into(),
        start_ms: 0,
        last_update_ms: 5000,
        client_version,
    };
    let incomplete = incomplete
        .iter()
        .map(|(name, ms)| (partition(name), Point { ms: *ms, is_cut }));
    let mut all = Transactions::new(10_000, incomplete.collect());
    let key = encode_key("id").unwrap();
    let value = encode_value(&transaction, 1).unwrap();
    assert_eq!(
        all.replay(&partition("shard"), key.clone(), Some(value)),
        Some(key)
    );
    all
}

#[test]
fn only_a_decided_transaction_with_all_its_records_is_committed() {
    let outcome = |all: &Transactions, name, first, end| {
        let id = &partition(name);
        all.outcome(
            &Rebuilt {
                id,
                cut_end: 10,
                end,
                is_short: end < 10,
            },
            PRODUCER,
            1,
            first,
        )
    };
    let decided = replayed(TransactionState::PrepareCommit, &[]);
    assert_eq!(outcome(&decided, "a", 5, 10), TransactionOutcome::Committed); // T-32
    assert_eq!(outcome(&decided, "a", 5, 12), TransactionOutcome::Committed);
    assert_eq!(outcome(&decided, "a", 11, 12), TransactionOutcome::LostPart);
    assert_eq!(outcome(&decided, "a", 5, 8), TransactionOutcome::LostPart);
    assert_eq!(outcome(&decided, "c", 5, 10), TransactionOutcome::Aborted);
    let outdated = replayed(TransactionState::PrepareCommit, &[("shard", 0)]);
    assert_eq!(outcome(&outdated, "a", 5, 10), TransactionOutcome::LostPart);
    for state in [TransactionState::Ongoing, TransactionState::PrepareAbort] {
        assert_eq!(
            outcome(&replayed(state, &[]), "a", 5, 10),
            TransactionOutcome::Aborted
        );
    }
}

#[test]
fn a_commit_after_the_recovery_point_of_one_of_its_partitions_is_listed() {
    let listed = |ms| replayed(TransactionState::PrepareCommit, &[("b", ms)]).outcomes;
    assert_eq!(
        listed(4000),
        [(
            (TransactionOutcome::LostPart, PRODUCER),
            [partition("b")].into()
        )]
        .into()
    );
    assert!(listed(9000).is_empty());
}

#[test]
fn a_commit_survives_stale_partitions_if_it_is_surely_that_of_the_open_transaction() {
    let shared_epoch = TransactionVersion::V0;
    let own_epoch = TransactionVersion::V2;
    let commits = |stale: &[(&str, i64)], is_cut, version, epoch| {
        let rebuilt = Rebuilt {
            id: &partition("a"),
            cut_end: 10,
            end: 10,
            is_short: stale.iter().any(|entry| entry.0 == "a"),
        };
        let all = replayed_with(TransactionState::PrepareCommit, stale, is_cut, version);
        all.outcome(&rebuilt, PRODUCER, epoch, 5) == TransactionOutcome::Committed
    };
    let same_cut = [("shard", 5100), ("a", 5100)];
    assert!(commits(&same_cut, true, shared_epoch, 1));
    assert!(!commits(&same_cut, false, shared_epoch, 1));
    let older_shard = [("shard", 5100)];
    assert!(commits(&older_shard, true, own_epoch, 0));
    assert!(!commits(&older_shard, true, own_epoch, 1));
    assert!(!commits(&older_shard, true, shared_epoch, 1));
    // These times may come from different clocks.
    assert!(!commits(&[("a", 9000)], true, own_epoch, 0));
    assert!(!commits(
        &[("shard", 5100), ("a", 9000)],
        true,
        own_epoch,
        0
    ));
}

#[test]
fn a_tiered_marker_after_the_cut_of_a_stale_partition_is_listed() {
    let all = replayed(TransactionState::Ongoing, &[("a", 5000)]);
    let rebuilt = Rebuilt {
        id: &partition("a"),
        cut_end: 10,
        end: 12,
        is_short: true,
    };
    assert!(all.may_be_after_cut(&rebuilt, 6000));
    assert!(!all.may_be_after_cut(&rebuilt, 3000));
}
