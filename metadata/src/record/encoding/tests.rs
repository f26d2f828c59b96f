use proptest::prelude::*;
use strandline_types::{BrokerList, Retention, UndoKey};

use super::*;
use crate::record::{
    BrokerRetentionRecord, HideRecordsRecord, KeptTopicRecord, PartitionRecord,
    RetentionHoldRecord, UndoWindow,
};
use crate::tests::fixtures::{any_record, brokers};

proptest! {
    #[test]
    fn records_round_trip(records in prop::collection::vec(any_record(), 0..20)) {
        let bytes = encode_records(&records);
        prop_assert_eq!(decode_records(&bytes), Ok(records));
    }

    #[test]
    fn malformed_bytes_do_not_panic(
        records in prop::collection::vec(any_record(), 1..3),
        noise in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..4),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut bytes = encode_records(&records);
        for (at, byte) in noise {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        bytes.truncate(cut.index(bytes.len()) + 1);
        drop(decode_records(&bytes));
    }
}

#[test]
fn records_from_newer_versions_return_specific_errors() {
    let unknown = decode_records(&[99, 0, 0]);
    assert_eq!(unknown, Err(DecodeError::UnknownRecord { kind: 99 }));
    let newer = decode_records(&[9, 1, 0]);
    let expected = DecodeError::NewerRecord {
        record: "RemoveTopicRecord",
        version: 1,
        newest: 0,
    };
    assert_eq!(newer, Err(expected));
    let mut longer = vec![9, 0, 17];
    longer.extend([0; 17]);
    assert_eq!(
        decode_records(&longer),
        Err(DecodeError::Trailing { count: 1 })
    );
}

// Do not update these golden bytes. A format change requires a new record version.
#[test]
fn bytes_of_version_0_stay_as_they_are() {
    let id = TopicId(uuid::Uuid::from_u128(
        0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10,
    ));
    let id_bytes: Vec<u8> = (1..=16).collect();
    let topic = Record::Topic(TopicRecord {
        name: TopicName::new("ab").unwrap(),
        topic_id: id,
    });
    assert_eq!(
        encode_records(&[topic]),
        [&[2, 0, 19, 2, b'a', b'b'][..], &id_bytes].concat()
    );
    let list = BrokerList::from(vec![BrokerId(1), BrokerId(2)]);
    let partition = Record::Partition(PartitionRecord {
        topic_id: id,
        partition: 3,
        replicas: list.clone(),
        isr: list,
        leader: None,
        leader_epoch: 4,
        partition_epoch: 5,
        eligible: BrokerList::default(),
        reassignment: None,
        former: BrokerList::default(),
        unclean_epoch: None,
    });
    let tail = [6, 2, 2, 4, 2, 2, 4, 1, 8, 10];
    assert_eq!(
        encode_records(&[partition]),
        [&[3, 0, 26][..], &id_bytes, &tail].concat()
    );
    let ids = Record::ProducerIds(ProducerIdsRecord {
        broker_id: BrokerId(1),
        broker_epoch: -1,
        next_producer_id: 1000,
    });
    assert_eq!(encode_records(&[ids]), [15, 0, 4, 2, 1, 0xd0, 0x0f]);
    let leaderships = Record::BrokerLeaderships(BrokerLeadershipsRecord {
        broker_id: BrokerId(1),
    });
    assert_eq!(encode_records(&[leaderships]), [0xe8, 0x07, 0, 1, 2]);
    let acl = crate::tests::fixtures::acl("t… a * -Alter");
    let fields = [0, 10, 2, 4, 1, b't', 1, b'a', 1, b'*', 7, 2];
    let records = [
        Record::AccessControlEntry(acl.clone()),
        Record::RemoveAccessControlEntry(acl),
    ];
    let bytes = [&[18][..], &fields, &[19], &fields].concat();
    assert_eq!(encode_records(&records), bytes);
    assert_eq!(decode_records(&bytes).unwrap(), records);
}

/// The records 1005 to 1009 as level 2 stores them. Do not update these bytes either.
fn level_2_sample() -> Vec<u8> {
    let kept = [1; 16];
    let held = [2; 16];
    let copied = [3; 16];
    let records: [&[&[u8]]; 6] = [
        &[&[0xed, 0x07, 0, 4], &[2, 0xd0, 0x0f, 1]],
        &[
            &[0xee, 0x07, 0, 47],
            &kept,
            &[2, b'a', b'b'],
            &copied,
            &[10, 12, 1, 1, 1, b'k', 1, b'v', 6, 2, 8, 0],
        ],
        &[&[0xef, 0x07, 0, 21], &held, &[1, 14, 10, 12, 0]],
        &[&[0xf0, 0x07, 0, 18], &held, &[6, 18]],
        &[&[0xf1, 0x07, 0, 17], &kept, &[0]],
        &[&[0xf1, 0x07, 0, 17], &held, &[1]],
    ];
    records.concat().concat()
}

#[test]
fn bytes_of_level_2_stay_as_they_are() {
    let [kept, held, copied] = [1, 2, 3].map(|byte| TopicId(uuid::Uuid::from_bytes([byte; 16])));
    let window = |is_purging| UndoWindow {
        since_ms: 5,
        until_ms: 6,
        is_purging,
    };
    let retention = |ms, bytes| Retention { ms, bytes };
    let records = [
        Record::BrokerRetention(BrokerRetentionRecord {
            broker_id: BrokerId(1),
            retention: retention(1000, -1),
        }),
        Record::KeptTopic(Box::new(KeptTopicRecord {
            topic_id: kept,
            name: TopicName::new("ab").unwrap(),
            source: Some(copied),
            window: window(true),
            configs: vec![("k".to_owned(), "v".to_owned())],
            replication_factor: 3,
            leader_epochs: vec![4, 0],
            holders: Vec::new(),
            deleted_by: String::new(),
            import: None,
            had_acls: false,
        })),
        Record::RetentionHold(RetentionHoldRecord {
            topic_id: held,
            previous: retention(-1, 7),
            window: window(false),
            delays_compaction: false,
        }),
        Record::HideRecords(HideRecordsRecord {
            topic_id: held,
            partition: 3,
            offset: 9,
        }),
        Record::EndUndo(UndoKey::Topic(kept)),
        Record::EndUndo(UndoKey::Retention(held)),
    ];
    assert_eq!(decode_records(&level_2_sample()).unwrap(), records);
    assert_eq!(encode_records(&records), level_2_sample());
}

#[test]
fn the_level_2_sample_opens() {
    let records = decode_records(&level_2_sample()).unwrap();
    let (entries, ends) = records.split_at(4);
    let image = brokers(2).after(entries).unwrap();
    assert_eq!(
        image.default_retention().map(|retention| retention.ms),
        Some(1000)
    );
    assert_eq!(image.undo().topics().next().unwrap().name.as_str(), "ab");
    assert_eq!(image.undo().holds().next().unwrap().hidden[&3], 9);
    assert_eq!(image.after(ends).unwrap().undo().windows().count(), 0);
}

#[test]
fn the_level_3_sample_opens() {
    let id = [1; 16];
    let window = [2, 4, 0];
    let records: [&[&[u8]]; 7] = [
        &[&[0xf5, 0x07, 0, 6], &[2, 1, 1, b'k', 1, b'v']],
        &[
            &[0xee, 0x07, 1, 46],
            &id,
            &[1, b't'],
            &[0; 16],
            &window,
            &[0, 2, 1, 8, 1, 1, 2, 1, b'p'],
        ],
        &[&[0xef, 0x07, 1, 22], &id, &[1, 1], &window, &[1]],
        &[
            &[0xf6, 0x07, 0, 37],
            &id,
            &[
                0, 10, 20, 30, 1, 0, 2, 22, 1, 1, b'g', 24, 1, 1, b'a', 1, 1, b'b', 1, 4, 0,
            ],
        ],
        &[&[0xf7, 0x07, 0, 20], &id, &[0, 14, 2, 1]],
        &[&[0xf8, 0x07, 0, 22], &id, &[1, b's', 2, 6, 1, 10]],
        &[&[0xf9, 0x07, 0, 17], &id, &[0]],
    ];
    let sample = records.concat().concat();
    let records = decode_records(&sample).unwrap();
    assert_eq!(encode_records(&records), sample);
    let image = brokers(2).after(&records[..6]).unwrap();
    let id = TopicId(uuid::Uuid::from_bytes(id));
    assert!(image.broker_defaults()["k"].contains("v"));
    assert_eq!(image.undo().topic(id).unwrap().holders, [[BrokerId(1)]]);
    assert!(image.undo().hold(id).unwrap().record.delays_compaction);
    let rewind = image.rewind_history().last_rewind(id, 0).unwrap();
    assert_eq!((rewind.end_offset, rewind.stamp), (10, 15));
    assert_eq!(
        rewind.report.as_ref().unwrap().lowered,
        [("g".to_owned(), 12)]
    );
    assert!(image.rewind_history().outcome(id, 0, 7).unwrap().is_commit);
    assert_eq!(
        image
            .rewind_history()
            .restored(id)
            .unwrap()
            .former_name
            .as_str(),
        "s"
    );
}

#[test]
fn the_samples_of_a_deleted_copy_keep_their_bytes() {
    let topic = [
        &[1; 16][..],
        &[1, b't'],
        &[0; 16],
        &[2, 4, 0, 0, 2, 1, 8, 1, 1, 2, 1, b'p'],
    ]
    .concat();
    let copy = [&[1, 1, b'c'][..], &[2; 16], &[10, 1, 14, 0, 0, 1]].concat();
    // The nested import has version 0 or 1.
    for (size, version, rest) in [(72, 0, &[][..]), (76, 1, &[1, 1, 4, 10])] {
        let sample = [&[0xee, 0x07, 2, size][..], &topic, &[version], &copy, rest].concat();
        let records = decode_records(&sample).unwrap();
        let [Record::KeptTopic(kept)] = &records[..] else {
            panic!("{records:?}");
        };
        let import = kept.import.as_ref().unwrap();
        assert_eq!((&*kept.deleted_by, &*import.cluster_id), ("p", "c"));
        assert_eq!((import.since_ms, &import.starts[..]), (5, &[7][..]));
        assert_eq!((import.is_cancelled, import.is_exact), (true, version == 1));
        assert_eq!(import.skipped.get(&2), (version == 1).then_some(&5));
        assert_eq!(encode_records(&records), sample);
    }
    // Version 3 stands for a topic that had ACLs, and says whether an import follows.
    for (size, rest) in [(47, vec![0]), (73, [&[1, 0][..], &copy].concat())] {
        let sample = [&[0xee, 0x07, 3, size][..], &topic, &rest].concat();
        let records = decode_records(&sample).unwrap();
        let [Record::KeptTopic(kept)] = &records[..] else {
            panic!("{records:?}");
        };
        assert_eq!((kept.had_acls, kept.import.is_some()), (true, rest[0] == 1));
        assert_eq!(encode_records(&records), sample);
    }
}
