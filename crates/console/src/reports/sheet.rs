//! Prices what this broker stores, and completes its part of the bill. Rules: OC-40.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_hosting::tier_state::lag;
use strandline_hosting::{Partition, health};
use strandline_reports::cost::{Items, Payer, Sheet};
use strandline_types::TopicId;

use crate::backend::Node;
use crate::model::storage;
use crate::reports::messages::Usage;
use crate::reports::meter::Meter;

/// Returns the charges of one topic or of all. `usage` has the sizes of the `led` partitions. May block on a disk.
pub(super) fn measure(
    node: &Node,
    meter: &Meter,
    only: Option<TopicId>,
    led: &[Arc<Partition>],
    usage: &Usage,
) -> Sheet {
    let prices = node.prices();
    let (mut tally, ages) = meter.per_month();
    for (id, topic) in &usage.topics {
        let bytes = topic.storage.bucket_bytes;
        tally.of(Payer::Topic(*id)).items.bucket = bytes as f64 * prices.byte_month();
    }
    let payer = |partition: &Partition| Payer::Topic(partition.log.topic_id());
    for partition in led {
        let bytes = lag::table_bytes(partition);
        tally.of(payer(partition)).items.tables += bytes as f64 * prices.byte_month();
    }
    let mut used_bytes = 0;
    for partition in led.iter().chain(&followed(node, only)) {
        let bytes = partition.log.segments().size_in_bytes();
        tally.of(payer(partition)).items.disks += bytes as f64 * prices.disk_byte_month();
        used_bytes += bytes;
    }
    match only {
        Some(id) => tally = tally.narrowed(id),
        None => {
            let spare_bytes = provisioned_bytes(node).saturating_sub(used_bytes);
            tally.of(Payer::Shared).items.disks = spare_bytes as f64 * prices.disk_byte_month();
        }
    }
    Sheet {
        charges: tally.into_charges(),
        ages,
        prices: storage::prices(&prices),
    }
}

/// Repeats the sheet in the fields that the console of release 0.6.0 reads.
pub(super) fn repeat_for_last_release(sheet: &Sheet, usage: &mut Usage) {
    let all: Items = sheet.charges.iter().map(|(_, charge)| charge.items).sum();
    let fees = sheet
        .charges
        .iter()
        .map(|(payer, charge)| (*payer, charge.items.requests));
    let mut fees = HashMap::<_, _>::from_iter(fees);
    for (id, topic) in &mut usage.topics {
        topic.fees = fees.remove(&Payer::Topic(*id)).unwrap_or_default();
    }
    usage.shared_fees = fees.values().sum();
    usage.bill.knows_cloud = true;
    usage.bill.items = Items {
        bucket: 0.0,
        requests: 0.0,
        producers: 0.0,
        estimated_producers: all.estimated_producers + all.producers,
        ..all
    };
}

fn followed(node: &Node, only: Option<TopicId>) -> Vec<Arc<Partition>> {
    let replicas = &node.host.replicas;
    let Some(id) = only else {
        return replicas.followed();
    };
    let image = node.metadata.image();
    let Some(topic) = image.topics().by_id(id) else {
        return Vec::new();
    };
    let indexes = (0..).take(topic.partitions().len());
    let found = indexes.filter_map(|index| replicas.follower(topic.name(), id, index));
    found.collect()
}

fn provisioned_bytes(node: &Node) -> u64 {
    let verdict = health::verdict(&node.host);
    let paths = node.host.log_dirs.all().iter().map(|dir| dir.path());
    let responding = paths.filter(|path| {
        let mut dirs = verdict.dirs.iter();
        !dirs.any(|dir| dir.is_hanging && dir.path == *path)
    });
    strandline_env::provisioned_bytes(responding)
}
