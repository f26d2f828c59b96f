use std::collections::BTreeSet;

use super::*;
use crate::controller::cluster::tests::registration;
use crate::controller::partitions::{AlterPartition, Election};
use crate::controller::topics::CreateTopics;
use crate::record::{BrokerHealth, decode_records, encode_records};
use crate::requests::{AlterPartitions, ElectLeaders, FenceBroker, Request};
use crate::tests::fixtures::{Validator, apply, brokers, new_topic, with_topic};

const FULL: BrokerHealth = BrokerHealth {
    is_disk_full: true,
    is_disk_hanging: false,
    has_no_bucket: false,
    is_unreachable: false,
    on_bad_disks: None,
};
const NO_BUCKET: BrokerHealth = BrokerHealth {
    is_disk_full: false,
    is_disk_hanging: false,
    has_no_bucket: true,
    is_unreachable: false,
    on_bad_disks: None,
};

/// Returns three brokers, and the topic `a` with a partition that broker 0, 1 and 2 leads.
fn three_brokers() -> Image {
    with_topic(&brokers(3), new_topic("a", 3, 3))
}

fn after(image: &Image, request: impl Request) -> Image {
    let (records, _) = request.into_any().decide(image, &Validator).unwrap();
    apply(image, &records)
}

fn epoch(image: &Image, id: i32) -> i64 {
    image.cluster().broker(BrokerId(id)).unwrap().epoch
}

fn report_of(image: &Image, id: i32, health: BrokerHealth) -> BrokerHealthRecord {
    BrokerHealthRecord {
        broker_id: BrokerId(id),
        broker_epoch: epoch(image, id),
        health,
    }
}

fn reported(image: &Image, id: i32, health: BrokerHealth) -> Image {
    after(image, report_of(image, id, health))
}

/// Returns how many partitions of a topic a broker leads, and in how many it is in sync.
fn work(image: &Image, topic: &str, id: i32) -> (usize, usize) {
    let all = || image.topics().by_name(topic).unwrap().partitions().iter();
    (
        all()
            .filter(|partition| partition.leader == Some(BrokerId(id)))
            .count(),
        all()
            .filter(|partition| partition.isr.contains(&BrokerId(id)))
            .count(),
    )
}

fn preferred() -> ElectLeaders {
    ElectLeaders {
        known: Vec::new(),
        election: Election::Preferred,
        partitions: None,
    }
}

/// Lets each leader propose all replicas as its ISR.
fn expanded(image: &Image) -> Image {
    let topic = image.topics().by_name("a").unwrap();
    (0..)
        .zip(topic.partitions())
        .fold(image.clone(), |image, (index, partition)| {
            let proposal = AlterPartition {
                topic_id: topic.id(),
                partition: index,
                leader_epoch: partition.leader_epoch,
                partition_epoch: partition.partition_epoch,
                members: (0..3).map(|id| (BrokerId(id), epoch(&image, id))).collect(),
                commits: true,
            };
            let id = partition.leader.unwrap();
            let epoch = epoch(&image, id.0);
            let partitions = vec![proposal];
            after(
                &image,
                AlterPartitions {
                    id,
                    epoch,
                    partitions,
                },
            )
        })
}

//
#[test]
fn a_full_broker_gets_its_work_back_only_after_it_has_healed() {
    let full = reported(&three_brokers(), 0, FULL);
    assert_eq!(work(&full, "a", 0), (0, 0));
    assert_eq!(full.cluster().cut_coordinator(), Some(BrokerId(1)));
    assert_eq!(work(&after(&expanded(&full), preferred()), "a", 0), (0, 0));

    let healed = expanded(&reported(&full, 0, BrokerHealth::default()));
    assert_eq!(work(&after(&healed, preferred()), "a", 0), (1, 3));
    assert_eq!(healed.cluster().cut_coordinator(), Some(BrokerId(0)));
}

#[test]
fn no_election_chooses_a_broker_without_the_bucket_over_a_healthy_one() {
    let image = reported(&three_brokers(), 0, NO_BUCKET);
    assert_eq!(work(&image, "a", 0), (0, 3));
    let (records, _) = preferred().into_any().decide(&image, &Validator).unwrap();
    assert_eq!(records, []);

    let fence = |image: &Image, id| {
        let epoch = epoch(image, id);
        let id = BrokerId(id);
        after(image, FenceBroker { id, epoch })
    };
    for id in [1, 2] {
        assert_eq!(work(&fence(&image, id), "a", 0).0, 0);
    }
    assert_eq!(work(&fence(&fence(&image, 1), 2), "a", 0).0, 3);
}

#[test]
fn new_topics_avoid_an_unhealthy_broker() {
    let topics = [("one", 1), ("three", 3)].map(|(name, factor)| new_topic(name, 6, factor));
    let request = CreateTopics {
        topics: topics.into(),
        validate_only: false,
        default_num_partitions: 1,
        default_replication_factor: 1,
    };
    let image = after(&reported(&three_brokers(), 1, FULL), request);
    assert_eq!(work(&image, "one", 1), (0, 0));
    assert_eq!(work(&image, "three", 1), (0, 0));
}

#[test]
fn only_the_partitions_on_a_bad_disk_move() {
    let image = three_brokers();
    let topic = image.topics().by_name("a").unwrap();
    let leader = topic.partitions()[0].leader.unwrap().0;
    let on_bad_disks = Some(BTreeSet::from([(topic.id(), 1)]));
    let image = reported(
        &image,
        leader,
        BrokerHealth {
            on_bad_disks,
            ..FULL
        },
    );
    assert_eq!(work(&image, "a", leader), (1, 2));
}

#[test]
fn health_survives_a_snapshot_but_not_a_restart() {
    let image = reported(&three_brokers(), 0, FULL);
    let mut records = Vec::new();
    image.for_each_record(|record| records.push(record));
    let loaded = Image::empty("cluster").after(&records).unwrap();
    assert_eq!(loaded.cluster(), image.cluster());

    let request = registration(0, 77);
    let (records, _) = cluster::register(&image, &request, &Validator).unwrap();
    let restarted = apply(&image, &records);
    assert_eq!(restarted.cluster().unhealthy().count(), 0);
    assert!(report(&restarted, &report_of(&image, 0, FULL)).is_err());
}

#[test]
fn a_repeated_hand_over_moves_nothing() {
    let image = three_brokers();
    let topic = image.topics().by_name("a").unwrap();
    let partition = &topic.partitions()[0];
    let request = |successor: usize| HandOver {
        partition: (topic.id(), 0),
        leader_epoch: partition.leader_epoch,
        successor: partition.replicas[successor],
    };
    let moved = after(&image, request(2));
    assert_eq!(work(&moved, "a", partition.replicas[2].0).0, 2);
    assert_eq!(hand_over(&moved, &request(1)).unwrap(), (Vec::new(), true));
}

#[test]
fn the_stored_bytes_of_a_report_stay_as_they_are() {
    let topic_id = TopicId(uuid::Uuid::from_bytes([9; 16]));
    let records = [Record::BrokerHealth(Box::new(BrokerHealthRecord {
        broker_id: BrokerId(1),
        broker_epoch: 5,
        health: BrokerHealth {
            on_bad_disks: Some(BTreeSet::from([(topic_id, 3)])),
            ..FULL
        },
    }))];
    let sample = [
        &[0xf2, 7, 0, 25, 2, 10, 1, 0, 0, 0, 1, 1][..],
        &[9; 16],
        &[6],
    ]
    .concat();
    assert_eq!(encode_records(&records), sample);
    assert_eq!(decode_records(&sample).unwrap(), records);
}
