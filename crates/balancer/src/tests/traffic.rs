//! Tests the balancing of traffic.

use super::*;

const KB: u64 = 1000;

/// Three brokers hold partitions with these written and read kB/s, and `added` further ones nothing.
fn loaded(rates: &[(u64, u64)], replicas: usize, added: usize) -> Cluster {
    let assignment: Vec<Vec<_>> = (0..)
        .take(rates.len())
        .map(|at| (at..).take(replicas).map(|position| position % 3).collect())
        .collect();
    let mut cluster = cluster(
        &"a".repeat(3 + added),
        &Vec::from_iter(assignment.iter().map(Vec::as_slice)),
    );
    for (partition, (written, read)) in cluster.partitions.iter_mut().zip(rates) {
        let traffic = Traffic {
            written: written * KB,
            read: read * KB,
        };
        partition.size = Some(Size {
            traffic,
            ..untiered(1000)
        });
    }
    cluster
}

/// Returns the largest distance of a broker from the mean, in percent.
fn deviation(plan: &Plan) -> u64 {
    let of = |rate: fn(Share) -> u64| {
        let rates = plan.brokers.iter().map(|broker| rate(broker.before));
        let mean = rates.clone().sum::<u64>() / plan.brokers.len() as u64;
        rates
            .map(|rate| 100 * rate.abs_diff(mean) / mean)
            .max()
            .unwrap()
    };
    of(|share| share.led_bytes_per_second).max(of(|share| share.stored_bytes_per_second))
}

#[test]
fn leaders_move_if_that_is_enough() {
    // Broker 0 leads all busy partitions, although the numbers are even.
    let rates: Vec<_> = (0..18)
        .map(|at| if at % 3 == 0 { (500, 1000) } else { (0, 0) })
        .collect();
    let mut cluster = loaded(&rates, 3, 0);
    let first = plan(&cluster, BALANCE);
    assert!(first.moves.iter().all(|step| !step.changes_replicas()));
    assert_eq!(first.next_moves(32).len(), 4);
    assert_eq!(deviation(&settle(&mut cluster, BALANCE, 32, 32)), 0);
}

#[test]
fn a_partition_that_is_too_large_keeps_no_others_beside_it() {
    let rates = [&[(10_000, 0)], &[(100, 0); 11][..]].concat();
    let settled = settle(&mut loaded(&rates, 1, 1), BALANCE, 32, 32);
    let most = settled
        .brokers
        .iter()
        .map(|broker| broker.before.led_bytes_per_second)
        .max();
    assert_eq!(most, Some(10_000 * KB));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn an_added_broker_gets_its_share_and_then_noise_moves_nothing(
        busy in prop::collection::vec((400..1000_u64, 0..3_u64), 24..40),
        quiet in 0..100_usize,
        replicas in 1..=3_usize,
        limit in 1..40_usize,
        noise in prop::collection::vec(98..=102_u64, 400),
    ) {
        // The busy partitions begin on the same leader.
        let busy = busy.iter().flat_map(|(rate, readers)| [(*rate, rate * readers), (5, 0), (20, 0)]);
        let rates: Vec<_> = busy.chain(vec![(0, 0); quiet]).collect();
        let mut cluster = loaded(&rates, replicas, 1);
        let settled = settle(&mut cluster, BALANCE, limit, limit);
        prop_assert!(deviation(&settled) <= 20, "{:?}", settled.brokers);
        for (size, percent) in cluster.partitions.iter_mut().filter_map(|partition| partition.size.as_mut()).zip(noise) {
            size.traffic = Traffic { written: size.traffic.written * percent / 100, read: size.traffic.read * percent / 100 };
        }
        let later = plan(&cluster, BALANCE);
        prop_assert!(deviation(&settled) > 12 || later.moves.is_empty(), "{:?}", later.moves);
    }
}
