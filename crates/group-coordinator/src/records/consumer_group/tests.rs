//! Compares the records of consumer groups with the bytes that Kafka 4.4 writes for them.

use std::fmt::Debug;

use super::*;
use crate::records::RecordKey;

pub(crate) const TOPIC: TopicId = TopicId(Uuid::from_u128(7));

pub(crate) fn check<T: Value + PartialEq + Debug>(value: &T, hex: &str) {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    let golden: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
    assert_eq!(value.encode().unwrap(), golden);
    assert_eq!(T::decode(&golden).as_ref(), Ok(value));
    assert!((0..golden.len()).all(|len| T::decode(&golden[..len]).is_err()));
}

#[test]
fn values_match_kafka_encoding() {
    check(
        &Epoch { epoch: 5, stamp: 9 },
        "0000000000050100080000000000000009",
    );
    let names = BTreeSet::from(["t".to_owned()]);
    let matches = Matches {
        topics: names.clone(),
        names_version: 1,
        timestamp_ms: 2,
    };
    check(&matches, "00000202740000000000000001000000000000000200");
    let details = Details {
        instance_id: Some("i".into()),
        rack_id: None,
        client_id: "c".into(),
        client_host: "/h".into(),
        subscription: Arc::new(Subscription {
            names,
            regex: "r".into(),
            viewer: String::new(),
        }),
        rebalance_timeout_ms: 3,
        assignor: Some("range".into()),
        classic: Some(ClassicDetails {
            session_timeout_ms: 4,
            protocols: vec![("p".into(), "m".into())],
        }),
    };
    check(
        &details,
        "00000269000263032f680202740272000000030672616e676501000c0100000004020270026d0000",
    );
    check(
        &Target::from([(TOPIC, 0), (TOPIC, 1)]),
        "000002000000000000000000000000000000070300000000000000010000",
    );
    let current = Current {
        epoch: 5,
        previous_epoch: 4,
        state: MemberState::Unrevoked,
        assigned: [((TOPIC, 0), 2)].into(),
        revoking: [((TOPIC, 1), 3)].into(),
    };
    check(
        &current,
        "000000000005000000040102000000000000000000000000000000070200000000010005020000000202\
         000000000000000000000000000000070200000001010005020000000300",
    );
}

#[test]
fn keys_match_kafka_encoding() {
    for (key, golden) in [
        (ConsumerKey::Epoch, "\0\x03\0\x01g"),
        (ConsumerKey::Member("m".into()), "\0\x05\0\x01g\0\x01m"),
        (ConsumerKey::TargetEpoch, "\0\x06\0\x01g"),
        (ConsumerKey::Target("m".into()), "\0\x07\0\x01g\0\x01m"),
        (ConsumerKey::Current("m".into()), "\0\x08\0\x01g\0\x01m"),
        (ConsumerKey::Regex("r".into()), "\0\x10\0\x01g\0\x01r"),
    ] {
        assert_eq!(key.encode("g").unwrap(), golden);
        let group_id = "g".to_owned();
        let decoded = RecordKey::decode(golden.as_bytes());
        assert_eq!(decoded, Ok(RecordKey::Consumer { group_id, key }));
    }
}
