//! Tests of the way from the brokers' counts to the rows.

use std::time::Duration;

use proptest::prelude::*;
use strandline_calls::Payload;
use strandline_types::{BrokerId, TopicId};

use super::*;

const HOUR: Duration = Duration::from_secs(3600);
const NAMES: [&str; 6] = ["a.x", "a.y", "b-x", "__consumer_offsets", "_c", "ab"];

fn id(number: usize) -> TopicId {
    TopicId(format!("{:032x}", number + 1).parse().unwrap())
}

fn topic(number: usize) -> Payer {
    Payer::Topic(id(number))
}

fn traffic(replication: f64) -> Charge {
    let mut charge = Charge::default();
    charge.items.replication = replication;
    charge
}

fn tally(charges: &[(Payer, Charge)]) -> Tally {
    let mut tally = Tally::default();
    for (payer, charge) in charges {
        *tally.of(*payer) += *charge;
    }
    tally
}

fn is_close(a: f64, b: f64) -> bool {
    (a - b).abs() <= 1e-9 * a.abs().max(1.0)
}

fn parts(separators: &[&str], depth: usize) -> Prefixes {
    let separators = separators.iter().map(ToString::to_string).collect();
    Prefixes::Parts { separators, depth }
}

fn any_charges() -> impl Strategy<Value = Vec<(Payer, Charge)>> {
    let payer = prop_oneof![
        5 => (0..8_usize).prop_map(topic),
        1 => Just(Payer::Removed),
        1 => Just(Payer::Parcels),
        1 => Just(Payer::Shared),
    ];
    let amount = || prop_oneof![Just(0.0), 0.0..1e4];
    let charge = (prop::collection::vec(amount(), 10), amount());
    let charge = charge.prop_map(|(amounts, parcel_bytes)| Charge {
        items: Items::from_amounts(amounts),
        parcel_bytes,
    });
    prop::collection::vec((payer, charge), 0..30)
}

proptest! {
    // OC-40
    #[test]
    fn the_rows_add_up_to_each_item_of_the_bill(
        charges in any_charges(),
        flags in prop::collection::vec(any::<(bool, bool)>(), 6),
        depth in 1..3_usize,
    ) {
        let listed = flags.iter().enumerate().map(|(number, (is_visible, is_deleted))| ListedTopic {
            id: id(number),
            name: is_visible.then_some(NAMES[number]),
            is_deleted: *is_deleted,
            is_complete: true,
        });
        let by_topic = Shares::of(&charges).rows(listed, true);
        for (name, (is_visible, _)) in NAMES.iter().zip(&flags) {
            prop_assert_eq!(by_topic.iter().any(|row| row.name == *name), *is_visible);
        }
        let bill: Items = charges.iter().map(|(_, charge)| charge.items).sum();
        let given = Prefixes::Given(vec!["a".to_owned(), "a.".to_owned(), "z".to_owned()]);
        for rows in [given.join(&by_topic), parts(&[".", "-"], depth).join(&by_topic), by_topic] {
            let sum: Items = rows.iter().map(|row| row.items).sum();
            prop_assert!(sum.amounts().iter().zip(bill.amounts()).all(|(a, b)| is_close(*a, b)));
            prop_assert!(is_close(rows.iter().map(|row| row.total).sum(), bill.total()));
            prop_assert_eq!(rows.iter().map(|row| row.topics).sum::<usize>(), NAMES.len());
            prop_assert_eq!(rows.last().map(|row| row.kind), Some(RowKind::Shared));
        }
    }

    #[test]
    fn the_report_about_one_topic_gives_it_the_same_share(first in any_charges(), second in any_charges()) {
        let brokers = [tally(&first), tally(&second)];
        let narrow = brokers.clone().map(|tally| tally.narrowed(id(0)).into_charges()).concat();
        let whole = brokers.map(Tally::into_charges).concat();
        let share = |charges| Shares::of(charges).topic(id(0)).total();
        prop_assert!(is_close(share(&narrow), share(&whole)));
    }
}

#[test]
fn a_sheet_survives_its_encoding() {
    let charge = Charge {
        items: Items::from_amounts((1..).map(f64::from)),
        parcel_bytes: 0.5,
    };
    let sheet = Sheet {
        charges: vec![(topic(0), charge), (Payer::Shared, Charge::default())],
        ..Sheet::default()
    };
    assert_eq!(
        Sheet::decode(sheet.encode()).unwrap().charges,
        sheet.charges
    );
    let fields = String::from_utf8(charge.items.encode().to_vec()).unwrap();
    for (name, amount) in Items::NAMES.iter().zip(charge.items.amounts()) {
        assert!(
            fields.contains(&format!("\"{name}\":{amount:.1}")),
            "{name}"
        );
    }
}

#[test]
fn the_followers_fees_for_parcels_go_to_the_topics_in_them() {
    let fees = |requests| Charge {
        items: Items {
            requests,
            ..Items::default()
        },
        parcel_bytes: 0.0,
    };
    let bytes = |parcel_bytes| Charge {
        parcel_bytes,
        ..Charge::default()
    };
    let leader = [
        (Payer::Parcels, fees(6.0)),
        (topic(0), bytes(300.0)),
        (topic(1), bytes(100.0)),
    ];
    let follower = [(Payer::Parcels, fees(2.0))];
    let shares = Shares::of(&[&leader[..], &follower].concat());
    assert_eq!(
        [0, 1].map(|number| shares.topic(id(number)).requests),
        [6.0, 2.0]
    );
    assert_eq!(shares.shared.total(), 0.0);
    assert_eq!(Shares::of(&follower).shared.requests, 2.0);
}

// OC-43
#[test]
fn a_partition_that_moved_to_a_restarted_broker_counts_once() {
    // The topic costs 1 an hour. The first broker has led it for 99 hours, and the second for the last one.
    let former = tally(&[(topic(0), traffic(99.0))]);
    let ages = |uptime| Ages {
        uptime,
        settled: HOUR,
    };
    let sheets = [
        former.per_month(&former, ages(100 * HOUR)),
        tally(&[(topic(0), traffic(1.0))]).per_month(&Tally::default(), ages(HOUR)),
    ];
    let shares = Shares::of(&sheets.map(Tally::into_charges).concat());
    assert_eq!(shares.topic(id(0)).replication, 720.0);
}

// OC-43
#[test]
fn a_topic_does_not_pay_for_a_load_of_six_weeks_ago() {
    let mut baselines = Baselines::default();
    let mut counts = Tally::default();
    // The first topic is busy for 100 days, and then the second.
    for day in 1..=142 {
        *counts.of(topic(usize::from(day > 100))) += traffic(1.0);
        baselines.advance(&counts, 24 * day * HOUR);
    }
    let (mut month, ages) = baselines.per_month(&counts, 24 * 142 * HOUR);
    assert_eq!(ages.settled, 24 * 30 * HOUR);
    assert_eq!(
        [0, 1].map(|number| month.of(topic(number)).items.total()),
        [0.0, 30.0]
    );
}

#[test]
fn a_removed_topic_pays_only_for_the_period() {
    let settled = tally(&[(topic(0), traffic(50.0))]);
    let ages = Ages {
        uptime: 100 * HOUR,
        settled: HOUR,
    };
    let month = tally(&[(Payer::Removed, traffic(51.0))]).per_month(&settled, ages);
    assert_eq!(month.into_charges(), [(Payer::Removed, traffic(720.0))]);
}

#[test]
fn a_short_period_counts_as_ten_minutes_and_as_a_day_for_a_topics_requests() {
    let mut charge = traffic(1.0);
    charge.items.requests = 1.0;
    let counts = tally(&[(topic(0), charge), (Payer::Shared, charge)]);
    let mut month = counts.per_month(&counts, Ages::default());
    let own = month.of(topic(0)).items;
    assert_eq!((own.replication, own.requests), (4320.0, 30.0));
    assert_eq!(month.of(Payer::Shared).items.requests, 4320.0);
}

#[test]
fn names_join_by_their_first_parts_or_the_longest_given_prefix() {
    let joined = |rule: &Prefixes, name| {
        let row = Row {
            topics: 1,
            ..Row::empty(RowKind::Topic, name)
        };
        let rows = rule.join(&[row]);
        rows.into_iter().find(|row| row.topics == 1).unwrap().name
    };
    let usual = parts(&[".", "-", "_"], 1);
    for (name, prefix) in [
        ("shop.orders-v2", "shop"),
        ("shop", "shop"),
        ("_confluent-metrics", "_confluent"),
        ("--", "--"),
        ("__consumer_offsets", "(internal topics)"),
    ] {
        assert_eq!(joined(&usual, name), prefix);
    }
    assert_eq!(
        joined(&parts(&["."], 2), "prod.my-shop.orders"),
        "prod.my-shop"
    );
    assert_eq!(joined(&parts(&["__"], 2), "a_b___c__d"), "a_b___c");
    let given = Prefixes::Given(vec!["shop.eu".to_owned(), "shop".to_owned()]);
    assert_eq!(joined(&given, "shop.eu.orders"), "shop.eu");
    assert_eq!(joined(&given, "shop.us.orders"), "shop");
    assert_eq!(joined(&given, "sho"), "(other topics)");
}

// OC-44
#[test]
fn a_bill_names_its_gaps_and_a_short_period() {
    let ages = |settled| Ages {
        uptime: 100 * HOUR,
        settled,
    };
    let mut coverage = Coverage {
        ages: vec![ages(50 * HOUR)],
        ..Coverage::default()
    };
    let items = Items::default();
    assert!(coverage.is_complete() && coverage.notes(&items).is_empty());
    assert!(!coverage.period(0).is_provisional);
    coverage.ages.push(ages(HOUR));
    coverage.silent = vec![BrokerId(2), BrokerId(3)];
    let [silent, short] = &coverage.notes(&items)[..] else {
        panic!("not two notes");
    };
    assert!(silent.contains("brokers 2, 3.") && short.contains("1 hour ago"));
    assert!(!coverage.is_complete());
    let period = coverage.period(3_600_000);
    assert_eq!((period.from_ms, period.is_provisional), (0, true));
}
