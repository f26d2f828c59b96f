//! Rack-aware, round-robin placement of new replicas.

use std::collections::BTreeMap;

use strandline_types::{BrokerId, BrokerList};

/// A broker that can receive replicas, with its `broker.rack`. All brokers without a rack count as
/// one rack.
pub(crate) type Candidate<'a> = (BrokerId, Option<&'a str>);

/// Assigns replicas for `count` partitions. Returns `None` if there are too few brokers.
///
/// `brokers` must be sorted and distinct. Leaders are assigned round-robin, starting at index
/// `first`. The followers shift in each round, so partitions with the same leader get different
/// followers.
pub(crate) fn place(
    brokers: &[Candidate<'_>],
    count: usize,
    replication_factor: usize,
    first: usize,
) -> Option<Vec<BrokerList>> {
    let total = brokers.len();
    if replication_factor == 0 || replication_factor > total {
        return None;
    }
    let brokers = alternate_racks(brokers);
    let replicas = |partition: usize| {
        let leader = first % total + partition;
        let shift = partition / total;
        let others = (0..total - 1).map(|at| leader + 1 + (shift + at) % (total - 1));
        let in_order = [leader].into_iter().chain(others);
        let mut left: Vec<_> = in_order.map(|at| brokers[at % total]).collect();
        let mut chosen = Vec::new();
        let mut racks = Vec::new();
        while chosen.len() < replication_factor {
            let elsewhere = left.iter().position(|(_, rack)| !racks.contains(rack));
            let (id, rack) = left.remove(elsewhere.unwrap_or(0));
            chosen.push(id);
            racks.push(rack);
        }
        BrokerList::from(chosen)
    };
    Some((0..count).map(replicas).collect())
}

/// Orders brokers so that racks alternate: the first broker of each rack, then the second, and so
/// on.
fn alternate_racks<'a>(brokers: &[Candidate<'a>]) -> Vec<Candidate<'a>> {
    let mut seen: BTreeMap<Option<&str>, usize> = BTreeMap::new();
    let mut ordered: Vec<_> = brokers
        .iter()
        .map(|(id, rack)| {
            let turn = seen.entry(*rack).or_default();
            *turn += 1;
            (*turn, (*id, *rack))
        })
        .collect();
    ordered.sort_by_key(|(turn, (id, rack))| (*turn, *rack, *id));
    ordered.into_iter().map(|(_, broker)| broker).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn replicas_are_distinct_and_leaders_are_even(
            total in 1_usize..12, factor in 1_usize..6, count in 0_usize..60, first in 0_usize..1000, racks in 1_usize..5,
        ) {
            let names = ["a", "b", "c", "d"];
            let brokers: Vec<_> = (0..i32::try_from(total).unwrap())
                .map(|id| (BrokerId(id * 3), (racks > 1).then(|| names[id as usize % racks])))
                .collect();
            let Some(placed) = place(&brokers, count, factor, first) else {
                prop_assert!(factor > total);
                return Ok(());
            };
            prop_assert_eq!(placed.len(), count);
            let position_of = |id: BrokerId| brokers.iter().position(|(other, _)| *other == id).unwrap();
            let mut leads = vec![0_usize; total];
            for replicas in &placed {
                prop_assert_eq!(replicas.len(), factor);
                prop_assert!(replicas.is_distinct());
                leads[position_of(replicas[0])] += 1;
                let mut used: Vec<_> = replicas.iter().map(|id| brokers[position_of(*id)].1).collect();
                used.sort_unstable();
                used.dedup();
                prop_assert_eq!(used.len(), factor.min(racks).min(total));
            }
            let least = leads.iter().min().unwrap();
            let most = leads.iter().max().unwrap();
            prop_assert!(most - least <= 1);
        }
    }

    #[test]
    fn the_brokers_of_a_rack_share_its_replicas() {
        let brokers = [(1, "a"), (2, "a"), (3, "b"), (4, "b"), (5, "c"), (6, "c")];
        let brokers = brokers.map(|(id, rack)| (BrokerId(id), Some(rack)));
        let mut counts = BTreeMap::new();
        for replicas in place(&brokers, 60, 3, 0).unwrap() {
            for id in replicas.iter() {
                *counts.entry(id.0).or_insert(0) += 1;
            }
        }
        assert!(
            counts.values().all(|count| (24..=36).contains(count)),
            "{counts:?}"
        );
    }
}
