use super::*;
use crate::controller::cluster::tests::registration;
use crate::controller::reassignments::{NewReplicas, Reassign, reassign};
use crate::record::{BalanceRecord, UnregisterBrokerRecord};
use crate::tests::fixtures::{CLUSTER, Validator, apply, brokers, new_topic, with_topic};

/// Returns an image with exactly the live brokers `0..count`.
fn only(count: i32) -> Image {
    let fenced = UnregisterBrokerRecord {
        broker_id: BrokerId(100),
        broker_epoch: 0,
    };
    apply(&brokers(count), &[Record::UnregisterBroker(fenced)])
}

fn at_floor(image: &Image) -> Image {
    let mut level = Vec::new();
    floor::lift(&mut level);
    apply(image, &level)
}

fn draining(image: &Image, id: i32) -> Image {
    apply(image, &set(image, BrokerId(id), true).unwrap().0)
}

fn fenced(image: &Image, id: i32) -> Image {
    let epoch = image.cluster().broker(BrokerId(id)).unwrap().epoch;
    let (records, ()) = cluster::fence(image, BrokerId(id), epoch, &Validator).unwrap();
    apply(image, &records)
}

/// Restarts a broker that has lost its records.
fn restarted(image: &Image, id: i32) -> Image {
    let (records, _) = cluster::register(image, &registration(id, 77), &Validator).unwrap();
    apply(image, &records)
}

fn cordoned(image: &Image, id: i32) -> Image {
    let record = ConfigRecord {
        resource: ConfigResource::broker(BrokerId(id)),
        name: CORDONED.to_owned(),
        value: Some("*".to_owned()),
    };
    apply(image, &[Record::Config(record)])
}

fn refusal(image: &Image, id: i32) -> String {
    let removed = remove(image, BrokerId(id), &Validator);
    removed.unwrap_err().to_string()
}

#[test]
fn a_drain_is_refused_if_too_few_brokers_would_remain() {
    let image = draining(&with_topic(&only(3), new_topic("a", 1, 2)), 0);
    assert_eq!(
        set(&image, BrokerId(1), true).unwrap_err().to_string(),
        "cannot drain broker 1: topic 'a' needs 2 brokers, but only 1 would remain: add a broker, or undrain broker 0"
    );
    assert_eq!(set(&image, BrokerId(0), true), Ok((Vec::new(), ())));
    assert!(set(&only(1), BrokerId(0), true).is_err());
}

#[test]
fn a_drain_outlasts_restarts_and_snapshots() {
    let request = Record::Balance(BalanceRecord { request: Some(7) });
    let image = apply(&restarted(&draining(&only(2), 0), 0), &[request]);
    let mut records = Vec::new();
    image.for_each_record(|record| records.push(record));
    let loaded = apply(&Image::empty(CLUSTER), &records);
    assert!(loaded.cluster().is_draining(BrokerId(0)) && loaded.balance_request() == Some(7));
}

#[test]
fn cordoned_and_draining_brokers_get_no_new_replicas() {
    let image = cordoned(&draining(&only(4), 0), 1);
    let image = with_topic(&image, new_topic("a", 8, 2));
    assert!(
        partitions(&image).all(|(.., partition)| partition.replicas.iter().all(|id| id.0 >= 2))
    );
    for id in [0, 1] {
        let request = Reassign {
            partitions: vec![NewReplicas {
                topic: "a".to_owned(),
                partition: 0,
                target: Some(vec![BrokerId(id), BrokerId(2)]),
            }],
            may_change_factor: false,
        };
        let (records, results) = reassign(&image, &request).unwrap();
        assert!(records.is_empty() && results[0].is_err());
    }
}

#[test]
fn a_removed_broker_leaves_no_drain_or_cordon() {
    let image = cordoned(&draining(&only(2), 0), 0);
    let (records, ()) = remove(&image, BrokerId(0), &Validator).unwrap();
    assert!(!restarted(&apply(&image, &records), 0).is_cordoned(BrokerId(0)));
}

#[test]
fn a_broker_with_replicas_is_not_removed() {
    let image = fenced(&with_topic(&only(2), new_topic("a", 2, 2)), 0);
    assert!(refusal(&image, 0).ends_with("start it, or an empty node with node.id=0"));
    assert_eq!(
        refusal(&at_floor(&image), 0),
        "cannot unregister broker 0: it still holds 2 replicas, such as a-0: run 'strandline drain 0' first"
    );
    let single = fenced(&with_topic(&only(1), new_topic("a", 1, 1)), 0);
    assert_eq!(
        refusal(&at_floor(&single), 0),
        "cannot unregister broker 0: it has the last in-sync replica of a-0: run 'strandline drain 0' while the broker is running"
    );
}

#[test]
fn a_lost_broker_is_removed_if_an_election_waits_for_it() {
    let mut image = with_topic(&only(3), new_topic("a", 1, 3));
    for id in [0, 1, 2] {
        image = fenced(&image, id);
    }
    // Broker 1 is now the only one with all committed records.
    let image = restarted(&image, 2);
    assert!(remove(&image, BrokerId(1), &Validator).is_err());
    assert!(remove(&image, BrokerId(0), &Validator).is_ok());
}

#[test]
fn an_unregistered_broker_does_not_count_as_a_complete_replica() {
    let image = fenced(&fenced(&with_topic(&only(2), new_topic("a", 1, 2)), 0), 1);
    let (records, ()) = cluster::unregister(&image, BrokerId(1), &Validator).unwrap();
    assert_eq!(
        refusal(&at_floor(&apply(&image, &records)), 0),
        "cannot unregister broker 0: it has the last in-sync replica of a-0: run 'strandline drain 0' while the broker is running"
    );
}

#[test]
fn coordinator_topics_use_a_draining_broker_if_they_must() {
    let image = with_topic(
        &draining(&only(3), 0),
        new_topic("__consumer_offsets", 1, 3),
    );
    assert_eq!(partitions(&image).count(), 1);
}
