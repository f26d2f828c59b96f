use strandline_types::BrokerList;

use super::*;
use crate::controller::cluster::tests::registration;
use crate::controller::cluster::{begin_stop, fence, register, unfence, unregister};
use crate::controller::configs::{
    AlterConfigs, ConfigAlteration, ConfigChange, ConfigOp, alter_configs,
};
use crate::record::ConfigResource;
use crate::tests::fixtures::{Validator, apply, brokers, new_topic, with_topic};

fn ids(ids: &[i32]) -> BrokerList {
    ids.iter().copied().map(BrokerId).collect()
}

/// Returns an image with three brokers and one partition that is replicated on all of them.
fn image() -> Image {
    with_topic(&brokers(3), new_topic("a", 1, 3))
}

fn partition(image: &Image) -> &PartitionImage {
    &image.topics().by_name("a").unwrap().partitions()[0]
}

fn epoch(image: &Image, id: BrokerId) -> i64 {
    image.cluster().broker(id).unwrap().epoch
}

/// Returns the image after fencing the broker.
fn fenced(image: &Image, id: BrokerId) -> Image {
    let (records, ()) = fence(image, id, epoch(image, id), &Validator).unwrap();
    apply(image, &records)
}

//
#[test]
fn the_next_replica_leads_when_a_broker_is_gone_or_stops() {
    let before = image();
    let leader = partition(&before).leader.unwrap();
    let after = fenced(&before, leader);
    let next = partition(&after);
    assert!(next.leader.is_some_and(|next| next != leader));
    assert_eq!(
        (next.isr.len(), next.leader_epoch, next.partition_epoch),
        (2, 1, 1)
    );
    let (records, ()) = begin_stop(&before, leader, epoch(&before, leader), &Validator).unwrap();
    assert_eq!(partition(&apply(&before, &records)), next);
    // The second leader leaves. It has all committed records, so it stays eligible.
    let second = next.leader.unwrap();
    let last = fenced(&after, second);
    assert_eq!(partition(&last).eligible(), [second]);
}

#[test]
fn a_broker_that_may_lack_records_is_not_in_sync() {
    let before = image();
    let leader = partition(&before).leader.unwrap();
    let mut request = registration(leader.0, 99);
    let (records, _) = register(&before, &request, &Validator).unwrap();
    let after = apply(&before, &records);
    assert!(!partition(&after).isr.contains(&leader));
    // A broker that lost no records remains leader with a new leader epoch.
    let topic_id = before.topics().by_name("a").unwrap().id();
    request.vouches_for = vec![(topic_id, vec![0])];
    let (records, _) = register(&before, &request, &Validator).unwrap();
    let after = apply(&before, &records);
    let partition = partition(&after);
    assert_eq!(
        (partition.leader, partition.leader_epoch),
        (Some(leader), 1)
    );
}

#[test]
fn replica_on_a_failed_disk_loses_leadership() {
    let before = image();
    let leader = partition(&before).leader.unwrap();
    let topic_id = before.topics().by_name("a").unwrap().id();
    let (records, ()) = give_up(
        &before,
        leader,
        epoch(&before, leader),
        &[(topic_id, 0)],
        &[],
    )
    .unwrap();
    let after = apply(&before, &records);
    let next = partition(&after);
    assert!(next.leader.is_some_and(|next| next != leader) && !next.isr.contains(&leader));
    // Reporting the failure again bumps the leader epoch. This invalidates any pending proposal to
    // add the failed replica back to the ISR.
    let (records, ()) = give_up(
        &after,
        leader,
        epoch(&before, leader),
        &[(topic_id, 0)],
        &[],
    )
    .unwrap();
    let again = apply(&after, &records);
    assert_eq!(partition(&again).state(), next.state());
    assert_eq!(partition(&again).leader_epoch, next.leader_epoch + 1);
}

#[test]
fn an_unregistered_broker_is_no_longer_eligible() {
    let now = fenced(&fenced(&image(), BrokerId(0)), BrokerId(1));
    assert_eq!(partition(&now).eligible(), [BrokerId(1)]);
    let (records, ()) = unregister(&now, BrokerId(1), &Validator).unwrap();
    assert_eq!(partition(&apply(&now, &records)).eligible(), []);
}

//
#[test]
fn the_last_replica_leads_again_when_it_returns() {
    let mut now = image();
    for id in [0, 1, 2] {
        now = fenced(&now, BrokerId(id));
    }
    let last = BrokerId(2);
    assert_eq!(partition(&now).leader, Some(last));
    // An eligible replica returns first.
    let first = partition(&now).eligible()[0];
    let (records, ()) = unfence(&now, first, epoch(&now, first), &Validator).unwrap();
    let now = apply(&now, &records);
    let partition = partition(&now);
    assert_eq!(
        (partition.leader, &partition.isr),
        (Some(first), &ids(&[first.0]))
    );
    assert!(partition.eligible().contains(&last));
}

//
#[test]
fn an_unclean_election_takes_place_when_it_is_allowed() {
    let mut now = image();
    for id in [0, 1, 2] {
        now = fenced(&now, BrokerId(id));
    }
    // Broker 0 returns without its records.
    let (records, _) = register(&now, &registration(0, 99), &Validator).unwrap();
    let now = apply(&now, &records);
    assert_eq!(partition(&now).leader, Some(BrokerId(2)));
    let change = ConfigChange {
        name: UNCLEAN.to_owned(),
        op: ConfigOp::Set,
        value: Some("true".to_owned()),
    };
    let change = ConfigAlteration::Incremental(vec![change]);
    let request = AlterConfigs {
        resources: vec![(ConfigResource::topic("a"), change)],
        validate_only: false,
    };
    let (records, _) = alter_configs(&now, &request, &Validator).unwrap();
    assert_eq!(partition(&apply(&now, &records)).leader, Some(BrokerId(0)));
}

//
#[test]
fn isr_change_requires_the_leader_and_current_epochs() {
    let before = image();
    let leader = partition(&before).leader.unwrap();
    let other = BrokerId((leader.0 + 1) % 3);
    let proposal = AlterPartition {
        topic_id: before.topics().by_name("a").unwrap().id(),
        partition: 0,
        leader_epoch: 0,
        partition_epoch: 0,
        members: vec![(leader, -1), (other, epoch(&before, other))],
        commits: true,
    };
    let propose = |image: &Image, from: BrokerId, proposal: &AlterPartition| {
        alter(
            image,
            from,
            epoch(image, from),
            std::slice::from_ref(proposal),
        )
        .unwrap()
    };
    let (records, accepted) = propose(&before, leader, &proposal);
    let after = apply(&before, &records);
    assert_eq!((accepted, partition(&after).isr.len()), (vec![true], 2));
    // A repeated proposal is rejected, and so is a proposal from a follower.
    assert_eq!(propose(&after, leader, &proposal), (vec![], vec![false]));
    assert_eq!(propose(&before, other, &proposal), (vec![], vec![false]));
}

#[test]
fn longest_log_is_elected_when_all_replicas_may_have_lost_records() {
    let mut now = image();
    // All brokers lose power at the same time.
    for id in [0, 1, 2] {
        now = fenced(&now, BrokerId(id));
    }
    for id in [0, 1, 2] {
        let request = registration(id, 90 + id as u128);
        let (records, _) = register(&now, &request, &Validator).unwrap();
        now = apply(&now, &records);
    }
    assert_eq!(partition(&now).leader, None);
    let topic_id = now.topics().by_name("a").unwrap().id();
    let end = |id: i32, offset: i64| {
        let end = ReplicaEnd {
            is_emptied: false,
            repeats: 0,
            topic_id,
            partition: 0,
            partition_epoch: partition(&now).partition_epoch,
            epoch: 1,
            offset,
        };
        (BrokerId(id), epoch(&now, BrokerId(id)), end)
    };
    let ends = [end(0, 5), end(1, 9), end(2, 7)];
    let waits_for = |ends: &[(BrokerId, i64, ReplicaEnd)]| {
        let (records, awaited) = elect_longest(&now, ends, &Validator).unwrap();
        assert!(records.is_empty());
        awaited.into_iter().map(|id| id.0).collect::<Vec<_>>()
    };
    assert_eq!(waits_for(&ends[..2]), [2]);
    // Reports with an old broker epoch or partition epoch are ignored.
    let mut old = ends.clone();
    old[2].1 -= 1;
    old[1].2.partition_epoch -= 1;
    assert_eq!(waits_for(&old), [1, 2]);
    let after = apply(&now, &elect_longest(&now, &ends, &Validator).unwrap().0);
    assert_eq!(partition(&after).leader, Some(BrokerId(1)));
}
