//! The `simple` assignor.
//!
//! Topics with the same subscribers form a pool. All partitions of a pool get the same number of
//! members: the lowest that leaves no member idle. The members' counts in a pool differ by at most
//! one, and a member keeps its partitions as far as that allows.
//!
//! Rules: SG-5.

use std::collections::BTreeMap;
use std::iter::repeat_n;

use crate::records::{PartitionId, Target};

pub(super) const NAME: &str = "simple";

/// Partitions by their subscribers, which are indexes of members.
pub(super) type Pools = BTreeMap<Vec<usize>, Vec<PartitionId>>;

/// Returns the new target of each member.
pub(super) fn assign(pools: Pools, previous: &[&Target]) -> Vec<Target> {
    let mut targets = vec![Target::new(); previous.len()];
    for (mut members, partitions) in pools {
        // Spare partitions go to the first members, which have the fewest from other pools.
        members.sort_by_key(|member| targets[*member].len());
        let previous: Vec<_> = members.iter().map(|member| previous[*member]).collect();
        for (member, share) in members.iter().zip(assign_pool(&partitions, &previous)) {
            targets[*member].extend(share);
        }
    }
    targets
}

fn assign_pool(partitions: &[PartitionId], previous: &[&Target]) -> Vec<Target> {
    let members = previous.len();
    let mut shares = vec![Target::new(); members];
    if members == 0 || partitions.is_empty() {
        return shares;
    }
    let readers = members.div_ceil(partitions.len());
    let places = readers * partitions.len();
    let quota = places / members;
    let mut spare = places % members;
    let mut free: BTreeMap<_, _> = partitions
        .iter()
        .map(|partition| (*partition, readers))
        .collect();
    let mut keep = |share: &mut Target, previous: &Target, limit: usize| {
        for partition in previous {
            if share.len() < limit
                && let Some(count @ 1..) = free.get_mut(partition)
                && share.insert(*partition)
            {
                *count -= 1;
            }
        }
    };
    for (share, previous) in shares.iter_mut().zip(previous) {
        keep(share, previous, quota);
    }
    for (share, previous) in shares.iter_mut().zip(previous) {
        keep(share, previous, quota + spare.min(1));
        spare -= usize::from(share.len() > quota);
    }
    // Dealing in turns spreads each topic over the members. If partitions are shared, the quota is
    // 1, so no member gets a partition twice.
    let mut free = free
        .into_iter()
        .flat_map(|(partition, count)| repeat_n(partition, count));
    for size in 0..quota {
        for share in shares.iter_mut().filter(|share| share.len() == size) {
            share.extend(free.next());
        }
    }
    for partition in free {
        let has_room = |share: &&mut Target| share.len() == quota && !share.contains(&partition);
        if let Some(share) = shares.iter_mut().find(has_room) {
            share.insert(partition);
        }
    }
    shares
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;
    use strandline_types::TopicId;

    use super::*;

    fn partition(index: i32) -> PartitionId {
        (TopicId(uuid::Uuid::nil()), index)
    }

    proptest! {
        // SG-5
        #[test]
        fn any_start_gives_a_balanced_and_sticky_result(
            count in 1..14,
            previous in vec(btree_set((0..16).prop_map(partition), 0..6), 1..14),
        ) {
            let partitions: Vec<_> = (0..count).map(partition).collect();
            let run = |previous: &[Target]| assign_pool(&partitions, &Vec::from_iter(previous));
            let mut shares = run(&previous);
            for partition in &partitions {
                let readers = shares.iter().filter(|share| share.contains(partition)).count();
                prop_assert_eq!(readers, shares.len().div_ceil(partitions.len()));
            }
            let least = shares.iter().map(Target::len).min().unwrap();
            prop_assert!(least > 0 && shares.iter().all(|share| share.len() <= least + 1));
            shares.reverse();
            prop_assert_eq!(run(&shares), shares);
        }
    }

    #[test]
    fn a_spare_partition_goes_to_the_member_with_less_work() {
        let pools = [
            (vec![0], vec![partition(9)]),
            (vec![0, 1], (0..3).map(partition).collect()),
        ];
        let targets = assign(pools.into(), &[&Target::new(); 2]);
        assert_eq!((targets[0].len(), targets[1].len()), (2, 2));
    }
}
