//! Tests how a partition remembers the replicas that it has lost with their brokers.

use strandline_types::TopicId;

use super::*;
use crate::controller::reassignments::{NewReplicas, Reassign, reassign};
use crate::controller::topics::{NewPartitions, create_partitions};
use crate::record::{PartitionRecord, TopicRecord};
use crate::tests::fixtures::{CLUSTER, apply, brokers, register};
use crate::{decode_records, encode_records};

const TOPIC: TopicId = TopicId(uuid::Uuid::from_bytes([7; 16]));

fn ids(ids: &[i32]) -> BrokerList {
    ids.iter().copied().map(BrokerId).collect()
}

/// Returns a cluster of two that has given up broker 100, which had the only complete replica of three.
fn restored() -> Image {
    let records = [
        Record::Topic(TopicRecord {
            name: strandline_types::TopicName::new("t").unwrap(),
            topic_id: TOPIC,
        }),
        Record::Partition(PartitionRecord::new(
            TOPIC,
            0,
            ids(&[0, 1, 100]),
            ids(&[100]),
        )),
    ];
    let image = apply(&brokers(2), &records);
    let (records, ()) = abandon(&image, &Abandon(vec![BrokerId(100)])).unwrap();
    apply(&image, &records)
}

/// Returns the actual and the intended number of replicas.
fn counts(image: &Image, index: i32) -> (usize, usize) {
    let partition = image
        .topics()
        .by_id(TOPIC)
        .unwrap()
        .partition(index)
        .unwrap();
    let counts = (
        partition.replication_factor(),
        partition.intended_replicas(),
    );
    assert_eq!(partition.lacks_replicas(), counts.0 < counts.1);
    counts
}

fn moved(image: &Image, target: &[i32]) -> Image {
    let image = apply(image, &[register(2, false)]);
    let request = Reassign {
        partitions: vec![NewReplicas {
            topic: "t".to_owned(),
            partition: 0,
            target: Some(ids(target).to_vec()),
        }],
        may_change_factor: true,
    };
    let image = apply(&image, &reassign(&image, &request).unwrap().0);
    let partition = image.topics().by_id(TOPIC).unwrap().partition(0).unwrap();
    let in_sync = PartitionState {
        isr: partition.replicas.clone(),
        leader: Some(BrokerId(0)),
        ..partition.state()
    };
    apply(&image, &[partitions::record(TOPIC, 0, partition, in_sync)])
}

#[test]
fn the_lack_survives_a_snapshot_and_applies_to_new_partitions() {
    let image = Image::empty(CLUSTER).after(&restored().records()).unwrap();
    assert_eq!(counts(&image, 0), (2, 3));
    let more = NewPartitions {
        name: "t".to_owned(),
        count: 2,
        assignments: None,
    };
    let image = apply(
        &image,
        &create_partitions(&image, &[more], false).unwrap().0,
    );
    assert_eq!(counts(&image, 1), (2, 3));
}

#[test]
fn the_lack_ends_with_the_replica_or_by_the_choice_of_another_number() {
    for (target, expected) in [
        (&[0, 1, 2][..], (3, 3)),
        (&[0, 2], (2, 3)),
        (&[0, 1], (2, 2)),
        (&[0], (1, 1)),
    ] {
        assert_eq!(counts(&moved(&restored(), target), 0), expected);
    }
    let lowered = moved(&moved(&restored(), &[0, 1, 2]), &[0, 1]);
    assert_eq!(counts(&lowered, 0), (2, 2));
}

#[test]
fn the_stored_record_stays_readable() {
    let sample = [&[0xfd, 0x07, 0, 18][..], &[7; 16], &[2, 6]].concat();
    let records = [Record::IntendedReplicas(TOPIC, 1, 3)];
    assert_eq!(decode_records(&sample).unwrap(), records);
    assert_eq!(encode_records(&records), sample);
}
