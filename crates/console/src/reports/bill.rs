//! Prices what one broker stores and sends, and adds the brokers' parts up to the cluster's bill.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_hosting::health;
use strandline_hosting::tiering::lag;
use strandline_tiering::Prices;

use crate::backend::Node;
use crate::model::bill::{Advice, Bill, Items};
use crate::reports::messages::{BillPart, Usage};

pub(super) const MONTH: Duration = Duration::from_secs(30 * 86_400);
/// Steady fees and traffic count as those of at least this time.
pub(super) const MIN_STEADY_PERIOD: Duration = Duration::from_secs(600);
const MIN_SAVING: f64 = 1.0;

/// What a broker's advice depends on, besides its items.
#[derive(Debug, Clone, Copy)]
struct Choices {
    /// The share of the replication that turning compression on would save.
    compression_saving: Option<f64>,
    selects_replicas: bool,
    /// The fees if the counted replication went through the bucket. `None` if it cannot, or does.
    parcel_fees: Option<f64>,
    /// The price of the disk space of the records that are also in the bucket.
    doubled: f64,
}

/// Returns the items that `Usage` does not have yet. May block on a disk.
pub(super) fn measure(node: &Node, uptime: Duration, doubled_bytes: u64) -> BillPart {
    let host = &node.host;
    let traffic = node.backend.zone_traffic();
    let tier = host.replicas.tier();
    let led = host.replicas.led();
    let prices = tier.map(|tier| tier.prices().clone()).unwrap_or_default();
    let per_month = MONTH.div_duration_f64(uptime.max(MIN_STEADY_PERIOD));
    let crossing = |bytes: u64| bytes as f64 * per_month * prices.zone_byte();
    let verdict = health::verdict(host);
    let dirs = host.log_dirs.all().iter().map(|dir| dir.path());
    let dirs = dirs.filter(|path| {
        !verdict
            .dirs
            .iter()
            .any(|dir| dir.is_hanging && dir.path == *path)
    });
    let table_bytes: u64 = led
        .iter()
        .map(|partition| lag::table_bytes(partition))
        .sum();
    let items = Items {
        tables: table_bytes as f64 * prices.byte_month(),
        disks: strandline_env::provisioned_bytes(dirs) as f64 * prices.disk_byte_month(),
        replication: crossing(traffic.replication),
        consumers: crossing(traffic.consumers),
        estimated_consumers: crossing(traffic.estimated_consumers),
        estimated_queues: crossing(traffic.estimated_queues),
        estimated_producers: crossing(traffic.estimated_producers),
        ..Items::default()
    };
    let has_direct = led.iter().any(|partition| {
        !partition.id.topic.is_internal() && !partition.replicates_through_bucket()
    });
    let choices = Choices {
        compression_saving: (!host.config.get().strandline.replication_compression_enable)
            .then_some(traffic.compression_saving),
        selects_replicas: host.config.selects_replicas(),
        parcel_fees: (tier.is_some() && has_direct)
            .then(|| prices.parcels_month(traffic.replication as f64 * per_month)),
        doubled: doubled_bytes as f64 * prices.disk_byte_month(),
    };
    BillPart {
        advice: advise(&items, choices),
        items,
    }
}

fn advise(items: &Items, choices: Choices) -> Vec<Advice> {
    const SELECTOR: &str =
        "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let all = [
        (
            "strandline.replication.compression.enable=true",
            "the cluster",
            choices
                .compression_saving
                .map(|share| items.replication * share),
        ),
        (
            "strandline.replication.path=bucket",
            "the busiest topics",
            choices.parcel_fees.map(|fees| items.replication - fees),
        ),
        (
            SELECTOR,
            "the brokers, and client.rack on the consumers",
            (!choices.selects_replicas).then_some(items.consumers + items.estimated_consumers),
        ),
        (
            "client.rack",
            "the consumers",
            choices
                .selects_replicas
                .then_some(items.estimated_consumers),
        ),
        (
            "local.retention.ms=600000",
            "the largest topics, and then use smaller disks",
            Some(choices.doubled),
        ),
    ];
    let advice = all.into_iter().filter_map(|(setting, place, saving)| {
        Some(Advice {
            setting: setting.to_owned(),
            place: place.to_owned(),
            saving: saving.filter(|saving| *saving > 0.0)?,
        })
    });
    advice.collect()
}

/// Adds up the reports about all topics.
pub(super) fn sum<'a>(reports: impl Iterator<Item = &'a Usage>, prices: &Prices) -> Bill {
    let mut items = Items::default();
    let mut advice = BTreeMap::<&str, Advice>::new();
    for usage in reports {
        items.add(&usage.bill.items);
        items.requests += usage.shared_fees;
        for (_, topic) in &usage.topics {
            items.bucket += topic.storage.bucket_bytes as f64 * prices.byte_month();
            items.requests += topic.fees;
        }
        for part in &usage.bill.advice {
            let known = advice
                .entry(&part.setting)
                .and_modify(|sum| sum.saving += part.saving);
            known.or_insert_with(|| part.clone());
        }
    }
    let best = advice
        .into_values()
        .max_by(|a, b| a.saving.total_cmp(&b.saving));
    Bill {
        total: items.total(),
        advice: best.filter(|advice| advice.saving >= MIN_SAVING),
        items,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the advice for three equal brokers.
    fn best(replication: f64, estimated_consumers: f64, choices: Choices) -> Option<(String, f64)> {
        let items = Items {
            replication,
            estimated_consumers,
            ..Items::default()
        };
        let usage = Usage {
            bill: BillPart {
                advice: advise(&items, choices),
                items,
            },
            ..Usage::default()
        };
        let bill = sum([&usage; 3].into_iter(), &Prices::default());
        assert_eq!(bill.total, 3.0 * (replication + estimated_consumers));
        let advice = bill.advice?;
        Some((advice.setting.split('=').next()?.to_owned(), advice.saving))
    }

    #[test]
    fn the_advice_is_the_setting_that_saves_the_most() {
        let new = Choices {
            compression_saving: None,
            selects_replicas: true,
            parcel_fees: Some(60.0),
            doubled: 0.25,
        };
        let old = Choices {
            compression_saving: Some(0.75),
            selects_replicas: false,
            ..new
        };
        let named = |setting: &str, saving| Some((setting.to_owned(), saving));
        assert_eq!(best(32.0, 0.0, new), None);
        assert_eq!(best(32.0, 10.0, new), named("client.rack", 30.0));
        assert_eq!(
            best(320.0, 100.0, new),
            named("strandline.replication.path", 780.0)
        );
        assert_eq!(
            best(32.0, 10.0, old),
            named("strandline.replication.compression.enable", 72.0)
        );
        assert_eq!(best(32.0, 30.0, old), named("replica.selector.class", 90.0));
        let large_disks = Choices {
            doubled: 50.0,
            ..new
        };
        assert_eq!(
            best(32.0, 10.0, large_disks),
            named("local.retention.ms", 150.0)
        );
    }
}
