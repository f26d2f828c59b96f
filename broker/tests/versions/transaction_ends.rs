//! Tests of transactions with deleted topics or externally written markers, and of sequence number
//! edge cases.

use bytes::Bytes;
use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;
use strandline_wire::messages as m;

use crate::client::{Broker, topic_name};
use crate::transactions::{
    Pid, add, end, produce_as, produce_on, producer, transactional, transactional_id, with_retry,
};
use crate::{create_topic, fetch, produce};

/// Disables retention, because the test records have old timestamps.
const SETTINGS: [&str; 1] = ["log.retention.ms=-1"];

fn start(id: &str) -> Broker {
    let broker = Broker::start(&SETTINGS);
    create_topic(&broker, 5, "t", 2);
    broker.wait_for_transaction_coordinator(id);
    broker
}

fn delete_topic(broker: &Broker, name: &str) {
    let request = m::DeleteTopicsRequest::default()
        .with_topic_names(vec![topic_name(name)])
        .with_timeout_ms(10_000);
    let response: m::DeleteTopicsResponse = broker.call(1, &request);
    assert_eq!(response.responses[0].error_code, 0);
}

fn state_of(broker: &Broker, id: &str) -> String {
    let request = m::DescribeTransactionsRequest::default()
        .with_transactional_ids(vec![transactional_id(id)]);
    let response: m::DescribeTransactionsResponse = broker.call(0, &request);
    let state = &response.transaction_states[0];
    assert_eq!(state.error_code, 0);
    state.transaction_state.to_string()
}

fn last_stable(broker: &Broker, name: &str) -> (i64, i64) {
    let response = fetch(broker, 11, name, 0);
    let partition = &response.responses[0].partitions[0];
    assert_eq!(partition.error_code, 0, "{name}: {partition:?}");
    (partition.last_stable_offset, partition.high_watermark)
}

/// Writes abort markers to partition 0 of each topic as an operator would, and returns the error
/// codes.
fn write_abort_markers(
    broker: &Broker,
    pid: Pid,
    coordinator_epoch: i32,
    topics: &[&str],
) -> Vec<i16> {
    let topics = topics.iter().map(|name| {
        m::write_txn_markers_request::WritableTxnMarkerTopic::default()
            .with_name(topic_name(name))
            .with_partition_indexes(vec![0])
    });
    let marker = m::write_txn_markers_request::WritableTxnMarker::default()
        .with_producer_id(pid.0.into())
        .with_producer_epoch(pid.1)
        .with_transaction_result(false)
        .with_coordinator_epoch(coordinator_epoch)
        .with_topics(topics.collect());
    let request = m::WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let response: m::WriteTxnMarkersResponse = broker.call(1, &request);
    let topics = response.markers[0].topics.iter();
    topics.map(|t| t.partitions[0].error_code).collect()
}

// T-40: covers commit, abort and fencing with transaction versions 1 and 2.
#[test]
fn deleted_topic_does_not_block_transaction_completion() {
    let broker = start("a");
    for version in [3, 5] {
        for way in ["commit", "abort", "fence"] {
            let id = format!("{way}-{version}");
            let gone = format!("gone-{way}-{version}");
            create_topic(&broker, 5, &gone, 1);
            create_topic(&broker, 5, &id, 1);
            let pid = producer(&broker, &id);
            let produce_version = if version == 5 { 12 } else { 9 };
            for name in [&gone, &id] {
                if version < 5 {
                    assert_eq!(add(&broker, 0, &id, pid, &[(name, 0)]), [0]);
                }
                let records = transactional(pid, 0, "x");
                let sent = produce_as(&broker, produce_version, Some(&id), name, records);
                assert_eq!(sent, (0, 0));
            }
            delete_topic(&broker, &gone);
            if way != "fence" {
                let ended = end(&broker, version, &id, pid, way == "commit");
                assert_eq!(ended.0, 0, "{id}");
            }
            let next = producer_with_retry(&broker, &id);
            assert!(next.1 > pid.1);
            assert_eq!(state_of(&broker, &id), "Empty");
            assert_eq!(last_stable(&broker, &id), (2, 2), "{id}");
            // A new topic with the same name is not affected.
            create_topic(&broker, 5, &gone, 1);
            assert_eq!(last_stable(&broker, &gone), (0, 0));
        }
    }
}

/// Retries InitProducerId until the previous transaction is complete.
fn producer_with_retry(broker: &Broker, id: &str) -> Pid {
    let mut pid = (-1, -1);
    let code = with_retry(|| {
        let (code, given) = crate::transactions::init(broker, 1, id, (-1, -1));
        pid = given;
        code
    });
    assert_eq!(code, 0);
    pid
}

// T-40: a write with a newer epoch has already ended the transaction on that partition.
#[test]
fn transaction_completes_although_its_marker_has_a_stale_epoch() {
    let broker = start("a");
    create_topic(&broker, 5, "u", 1);
    let pid = producer(&broker, "late");
    for name in ["t", "u"] {
        assert_eq!(add(&broker, 0, "late", pid, &[(name, 0)]), [0]);
        let sent = produce_as(&broker, 9, Some("late"), name, transactional(pid, 0, "x"));
        assert_eq!(sent, (0, 0));
    }
    assert_eq!(
        write_abort_markers(&broker, (pid.0, pid.1 + 1), 0, &["t"]),
        [0]
    );
    assert_eq!(end(&broker, 3, "late", pid, true).0, 0);
    let again = with_retry(|| end(&broker, 3, "late", pid, true).0);
    assert_eq!(
        (again, state_of(&broker, "late").as_str()),
        (0, "CompleteCommit")
    );
    assert_eq!(
        last_stable(&broker, "t"),
        (2, 2),
        "only the operator's marker"
    );
    assert_eq!(last_stable(&broker, "u"), (2, 2));
}

// T-40: if a partition rejects a marker because it has seen a newer coordinator epoch, the
// coordinator leaves the transaction to its successor.
#[test]
fn fenced_coordinator_leaves_the_transaction_prepared() {
    const NEWER: i32 = 1000;
    let broker = start("a");
    create_topic(&broker, 5, "u", 1);
    let other = producer(&broker, "other");
    let pid = producer(&broker, "deposed");
    assert_eq!(
        add(&broker, 0, "deposed", pid, &[("t", 0), ("u", 0)]),
        [0, 0]
    );
    for name in ["t", "u"] {
        let records = transactional(pid, 0, "x");
        let sent = produce_as(&broker, 9, Some("deposed"), name, records);
        assert_eq!(sent, (0, 0));
    }
    assert_eq!(write_abort_markers(&broker, pid, NEWER, &["t"]), [0]);
    assert_eq!(write_abort_markers(&broker, pid, NEWER - 1, &["t"]), [52]);
    assert_eq!(end(&broker, 3, "deposed", pid, true).0, 0);
    // Wait for the marker on `u`, which shows that the coordinator has also tried `t`.
    while last_stable(&broker, "u") != (2, 2) {
        std::thread::yield_now();
    }
    for _ in 0..20 {
        assert_eq!(end(&broker, 3, "deposed", pid, true).0, 51);
        assert_eq!(add(&broker, 0, "deposed", pid, &[("u", 0)]), [51]);
    }
    assert_eq!(state_of(&broker, "deposed"), "PrepareCommit");
    assert_eq!(last_stable(&broker, "t"), (2, 2));
    // Other transactions are not affected.
    assert_eq!(add(&broker, 0, "other", other, &[("t", 0)]), [0]);
    let sent = produce_as(&broker, 9, Some("other"), "t", transactional(other, 0, "y"));
    assert_eq!(sent, (0, 2));
    assert_eq!(end(&broker, 3, "other", other, true).0, 0);
    assert_eq!(with_retry(|| end(&broker, 3, "other", other, true).0), 0);
    assert_eq!(last_stable(&broker, "t"), (4, 4));
}

fn idempotent_batch(pid: Pid, sequence: i32, count: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0)
        .with_producer(pid.0, pid.1, sequence);
    for _ in 0..count {
        builder.append(1_000_000, None, Some(b"v"), &[]).unwrap();
    }
    builder.build().unwrap().to_bytes()
}

// P-50, P-51, P-53, P-54, P-60
#[test]
fn sequences_wrap_and_duplicates_older_than_five_batches_are_rejected() {
    let broker = Broker::start(&SETTINGS);
    create_topic(&broker, 5, "t", 1);
    let response: m::InitProducerIdResponse = broker.call(
        1,
        &m::InitProducerIdRequest::default().with_transactional_id(None),
    );
    let pid = (response.producer_id.0, response.producer_epoch);
    let send = |broker: &Broker, pid, sequence| {
        produce(broker, 9, "t", idempotent_batch(pid, sequence, 3))
    };
    // An empty log would reject the first attempt.
    assert_eq!(send(&broker, (pid.0 + 1, 0), 0), (0, 0));
    // The first batch has the sequence numbers i32::MAX - 1, i32::MAX and 0.
    let first = i32::MAX - 1;
    assert_eq!(send(&broker, pid, first), (0, 3), "P-55");
    assert_eq!(send(&broker, pid, first), (0, 3), "P-50");
    assert_eq!(send(&broker, pid, 0).0, 45);
    assert_eq!(send(&broker, pid, first + 1).0, 45);
    for (n, sequence) in [1, 4, 7, 10].into_iter().enumerate() {
        assert_eq!(send(&broker, pid, sequence), (0, 3 * (n as i64 + 2)));
    }
    assert_eq!(send(&broker, pid, first), (0, 3), "the fifth from the end");
    assert_eq!(send(&broker, pid, 13), (0, 18));
    assert_eq!(send(&broker, pid, first).0, 45, "P-54");
    assert_eq!(send(&broker, pid, 1), (0, 6));
    let broker = broker.kill_and_restart(&SETTINGS);
    assert_eq!(send(&broker, pid, 13), (0, 18), "P-60");
    assert_eq!(send(&broker, pid, 19).0, 45, "P-53");
    assert_eq!(send(&broker, pid, 16), (0, 21));
    // P-51, P-52
    let next = (pid.0, pid.1 + 1);
    assert_eq!(send(&broker, next, 19).0, 45);
    assert_eq!(send(&broker, next, 0), (0, 24));
    assert_eq!(send(&broker, pid, 19).0, 47);
}

// P-55: each request has its own connection.
#[test]
fn second_batch_cannot_overtake_the_first_on_a_new_partition() {
    let broker = Broker::start(&SETTINGS);
    let send = |sequence| produce(&broker, 9, "t", idempotent_batch((7, 0), sequence, 3));
    assert_eq!(send(0).0, 3);
    create_topic(&broker, 5, "t", 1);
    assert_eq!([send(3), send(0), send(3)], [(19, -1), (0, 0), (0, 3)]);
}

// P-53, P-55
#[test]
fn batches_in_flight_get_the_retriable_error_of_their_predecessor() {
    let broker = Broker::start(&SETTINGS);
    let mut connection = broker.connect();
    let mut send = |id, sequence| {
        let batch = idempotent_batch((id, 0), sequence, 3);
        produce_on(&mut connection, &broker, 9, None, "t", batch)
    };
    assert_eq!([send(7, 0).0, send(8, 0).0], [3, 3]);
    create_topic(&broker, 5, "t", 1);
    assert_eq!([send(7, 3).0, send(7, 6).0], [3, 3]);
    for sequence in [0, 3, 6, 9] {
        assert_eq!(send(7, sequence), (0, sequence.into()));
    }
    assert_eq!(send(7, 15).0, 45);
    // This producer gave up its first batch. Its second batch fails only once.
    assert_eq!([send(8, 3).0, send(8, 3).0], [3, 0]);
}
