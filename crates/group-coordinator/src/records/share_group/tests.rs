//! Compares the records of share groups with the bytes that Kafka 4.4's classes encode for them.

use super::*;
use crate::records::consumer_group::tests::{TOPIC, check};
use crate::records::{Epoch, RecordKey};

#[test]
fn values_match_kafka_encoding() {
    check(&ShareEpoch(5), "000000000005000000000000000000");
    check(
        &Epoch { epoch: 5, stamp: 9 },
        "0000000000050100080000000000000009",
    );
    let details = ShareDetails {
        rack_id: Some("r".into()),
        client_id: "c".into(),
        client_host: "/h".into(),
        topics: Arc::new(["t".to_owned()].into()),
    };
    check(&details, "000002720263032f6802027400");
    let assigned = Target::from([(TOPIC, 0), (TOPIC, 1)]);
    check(
        &assigned,
        "000002000000000000000000000000000000070300000000000000010000",
    );
    let current = ShareCurrent {
        epoch: 5,
        previous_epoch: 4,
        assigned,
    };
    check(
        &current,
        "000000000005000000040002000000000000000000000000000000070300000000000000010000",
    );
    let topics = |first_count, is_deleting| {
        let topic = ShareTopic {
            name: "t".into(),
            count: 2,
            first_count,
            is_deleting,
        };
        ShareTopics::from([(TOPIC, topic)])
    };
    check(
        &topics(2, false),
        "00000200000000000000000000000000000007027403000000000000000100010100",
    );
    check(
        &topics(1, true),
        "00000200000000000000000000000000000007027403000000000000000101904e040000000101020000000000000000000000000000000702740000",
    );
}

#[test]
fn keys_match_kafka_encoding() {
    let keys: [(_, &[u8]); 6] = [
        (ShareGroupKey::Member("m".into()), b"\0\x0a\0\x01g\0\x01m"),
        (ShareGroupKey::Epoch, b"\0\x0b\0\x01g"),
        (ShareGroupKey::TargetEpoch, b"\0\x0c\0\x01g"),
        (ShareGroupKey::Target("m".into()), b"\0\x0d\0\x01g\0\x01m"),
        (ShareGroupKey::Current("m".into()), b"\0\x0e\0\x01g\0\x01m"),
        (ShareGroupKey::Topics, b"\0\x0f\0\x01g"),
    ];
    for (key, golden) in keys {
        assert_eq!(key.encode("g").unwrap(), golden);
        let group_id = "g".to_owned();
        assert_eq!(
            RecordKey::decode(golden),
            Ok(RecordKey::Share { group_id, key })
        );
    }
}
