//! Tests of the assignors (N-26).

use std::collections::BTreeSet;

use proptest::prelude::*;
use strandline_types::TopicId;
use uuid::Uuid;

use super::*;
use crate::consumer::assignor::problem::Subscriber;

fn topic(at: usize) -> TopicId {
    TopicId(Uuid::from_u128(at as u128))
}

/// Each member has its subscription and its previous target.
fn problem<'a>(counts: &[i32], members: &'a [(BTreeSet<usize>, Target)]) -> Problem<'a> {
    let subscriptions = Vec::from_iter(BTreeSet::from_iter(
        members.iter().map(|member| member.0.clone()),
    ));
    let members = members.iter().map(|(topics, previous)| Subscriber {
        subscription: subscriptions.binary_search(topics).unwrap(),
        instance_id: None,
        previous,
    });
    Problem {
        topics: counts
            .iter()
            .enumerate()
            .map(|(at, n)| (topic(at), *n))
            .collect(),
        members: members.collect(),
        subscriptions,
    }
}

fn any_member() -> impl Strategy<Value = (BTreeSet<usize>, Target)> {
    let partition = (0..5_usize, 0..12).prop_map(|(at, index)| (topic(at), index));
    let previous = prop::collection::btree_set(partition, 0..20);
    (prop::collection::btree_set(0..4_usize, 0..4), previous)
}

proptest! {
    #[test]
    fn each_partition_goes_to_one_subscriber(
        counts in prop::collection::vec(1..10, 4),
        members in prop::collection::vec(any_member(), 0..8),
    ) {
        for assignor in [Assignor::Uniform, Assignor::Range] {
            let targets = assignor.assign(&problem(&counts, &members));
            let mut expected = 0;
            for (at, count) in counts.iter().enumerate() {
                let subscribers = members.iter().zip(&targets).filter(|member| member.0.0.contains(&at));
                let subscribers: Vec<_> = subscribers.map(|subscriber| subscriber.1).collect();
                let Some(least) = subscribers.iter().map(|target| target.len()).min() else { continue };
                for index in 0..*count {
                    let owners = subscribers.iter().filter(|target| target.contains(&(topic(at), index)));
                    let loads: Vec<_> = owners.map(|target| target.len()).collect();
                    prop_assert_eq!(loads.len(), 1);
                    prop_assert!(assignor == Assignor::Range || loads[0] <= least + 1);
                    expected += 1;
                }
            }
            prop_assert_eq!(targets.iter().map(Target::len).sum::<usize>(), expected);
        }
    }

    #[test]
    fn uniform_moves_only_what_a_join_or_a_leave_requires(
        counts in prop::collection::vec(1..30, 3),
        changes in prop::collection::vec(prop::option::of(0..10_usize), 1..20),
    ) {
        let mut members: Vec<(BTreeSet<usize>, Target)> = Vec::new();
        for leaving in changes {
            let leaving = leaving.filter(|at| *at < members.len());
            match leaving {
                Some(at) => drop(members.remove(at)),
                None => members.push(([0, 1, 2].into(), Target::new())),
            }
            let targets = Assignor::Uniform.assign(&problem(&counts, &members));
            for ((_, previous), target) in members.iter_mut().zip(targets) {
                let (kept, all) = if leaving.is_some() { (&*previous, &target) } else { (&target, &*previous) };
                prop_assert!(previous.is_empty() || kept.is_subset(all));
                *previous = target;
            }
        }
    }
}

#[test]
fn range_gives_equal_topics_the_same_ranges_in_the_order_of_instance_ids() {
    let members = vec![(BTreeSet::from([0, 1]), Target::new()); 3];
    let mut problem = problem(&[4, 4], &members);
    problem.members[1].instance_id = Some("b");
    problem.members[2].instance_id = Some("a");
    let indexes = |target: Target| Vec::from_iter(target.into_iter().map(|partition| partition.1));
    let targets: Vec<_> = Assignor::Range
        .assign(&problem)
        .into_iter()
        .map(indexes)
        .collect();
    assert_eq!(targets, [vec![3, 3], vec![2, 2], vec![0, 1, 0, 1]]);
}
