use super::*;
use crate::controller::drains;
use crate::controller::partitions::{AlterPartition, alter};
use crate::tests::fixtures::{apply, brokers, new_topic, with_topic};

/// Returns an image with four brokers, and one partition on brokers 0 and 1.
fn image() -> Image {
    with_topic(&brokers(4), new_topic("a", 1, 2))
}

fn partition(image: &Image) -> &PartitionImage {
    &image.topics().by_name("a").unwrap().partitions()[0]
}

fn request(image: &Image, target: &[i32]) -> BalancerStep {
    BalancerStep {
        id: BrokerId(0),
        epoch: 10,
        moves: vec![PlannedMove {
            topic_id: image.topics().by_name("a").unwrap().id(),
            partition: 0,
            partition_epoch: partition(image).partition_epoch,
            target: target.iter().copied().map(BrokerId).collect(),
        }],
        settled_request: None,
    }
}

//
#[test]
fn a_move_is_throttled_until_it_ends() {
    let before = image();
    let request = request(&before, &[0, 2]);
    let moving = apply(&before, &step(&before, &request).unwrap().0);
    let lists = moving.configs().topic("a").unwrap();
    assert!(lists.values().eq(["0:2", "0:0,0:1"]));
    let proposal = AlterPartition {
        topic_id: request.moves[0].topic_id,
        partition: 0,
        leader_epoch: 0,
        partition_epoch: 1,
        members: (0..3)
            .map(|id| (BrokerId(id), i64::from(id) + 10))
            .collect(),
        commits: true,
    };
    let altered = alter(&moving, BrokerId(0), 10, &[proposal]);
    let after = apply(&moving, &throttles::lift(&moving, altered).unwrap().0);
    assert_eq!(*partition(&after).replicas, request.moves[0].target);
    assert_eq!(after.configs().topic("a"), None);
}

#[test]
fn a_new_order_elects_its_first_replica() {
    let before = image();
    let after = apply(
        &before,
        &step(&before, &request(&before, &[1, 0])).unwrap().0,
    );
    assert_eq!(partition(&after).leader, Some(BrokerId(1)));
    assert!(partition(&after).reassignment().is_none() && after.configs().topic("a").is_none());
}

#[test]
fn outdated_moves_change_nothing() {
    let before = image();
    let nothing = Ok((Vec::new(), vec![false]));
    let late = request(&before, &[0, 3]);
    let moving = apply(
        &before,
        &step(&before, &request(&before, &[0, 2])).unwrap().0,
    );
    assert_eq!(step(&moving, &late), nothing);
    let draining = apply(&before, &drains::set(&before, BrokerId(3), true).unwrap().0);
    assert_eq!(step(&draining, &late), nothing);
    assert_eq!(step(&before, &request(&before, &[0, 100])), nothing);
    let other = BalancerStep {
        id: BrokerId(1),
        epoch: 11,
        ..late
    };
    assert!(step(&before, &other).is_err());
}

#[test]
fn an_old_plan_does_not_end_a_newer_request() {
    let first = apply(&image(), &set(&image(), true).unwrap().0);
    let settled = BalancerStep {
        moves: Vec::new(),
        settled_request: first.balance_request(),
        ..request(&first, &[])
    };
    assert_eq!(
        apply(&first, &step(&first, &settled).unwrap().0).balance_request(),
        None
    );
    let second = apply(&first, &set(&first, true).unwrap().0);
    assert_eq!(step(&second, &settled).unwrap().0, []);
}

//
#[test]
fn a_move_keeps_its_throttle_if_another_ends_in_the_same_step() {
    let before = with_topic(&brokers(4), new_topic("a", 2, 1));
    let moving = apply(&before, &step(&before, &request(&before, &[2])).unwrap().0);
    let mut both = request(&moving, &[0]);
    both.moves.push(PlannedMove {
        partition: 1,
        ..request(&before, &[3]).moves.remove(0)
    });
    let (records, _) = throttles::lift(&moving, step(&moving, &both)).unwrap();
    let after = apply(&moving, &records);
    assert!(
        after
            .configs()
            .topic("a")
            .unwrap()
            .values()
            .eq(["1:3", "1:1"])
    );
}
