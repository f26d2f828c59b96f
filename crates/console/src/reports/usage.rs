//! Measures the sizes, time spans and fees of the partitions that this broker leads.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_hosting::Partition;
use strandline_hosting::index::reach;
use strandline_hosting::tier_state::lag;
use strandline_types::TopicId;

use crate::backend::Node;
use crate::model::history::Bin;
use crate::model::storage::{Span, Storage};
use crate::model::topics::Offsets;
use crate::reports::extents::{self, Extents, span_of};
use crate::reports::messages::{TopicUsage, Usage};
use crate::reports::meter::Meter;
use crate::reports::{advice, sheet};

pub(crate) fn led(node: &Node, id: TopicId) -> Vec<Arc<Partition>> {
    let count = node
        .metadata
        .image()
        .topics()
        .by_id(id)
        .map_or(0, |topic| topic.partitions().len());
    (0..)
        .take(count)
        .filter_map(|index| node.host.replicas.by_id(id, index).ok())
        .collect()
}

pub(crate) fn measure(node: &Node, meter: &Meter, only: Option<TopicId>) -> Usage {
    let image = node.metadata.image();
    let now_ms = node.host.clock.now_ms();
    let mut usage = Usage::default();
    let mut topics = HashMap::<TopicId, TopicUsage>::new();
    let mut doubled = Vec::new();
    let led = only.map_or_else(|| node.host.replicas.led(), |id| led(node, id));
    for partition in &led {
        let (id, index) = partition.identity();
        let Some(assigned) = image
            .topics()
            .by_id(id)
            .and_then(|topic| topic.partition(index))
        else {
            continue;
        };
        let (offsets, storage) = describe(partition, assigned.replicas.len(), now_ms);
        if let Some(storage) = &storage {
            let topic = topics.entry(id).or_default();
            topic.partitions += 1;
            topic.storage.add(storage);
            let tiered_bytes = lag::tiered_bytes(partition).unwrap_or(0);
            let only_on_disk = storage.bytes.saturating_sub(tiered_bytes);
            let needed = only_on_disk * assigned.replicas.len() as u64;
            doubled.push(storage.disk_bytes.saturating_sub(needed));
        }
        usage
            .partitions
            .extend(only.map(|_| (index, offsets, storage)));
        usage.indexes.extend(only.and_then(|_| reach(partition)));
    }
    if let Some(tier) = node.host.replicas.tier() {
        for (owner, fees) in tier.fees() {
            if let Some(id) = owner.filter(|id| only.is_none_or(|wanted| wanted == *id)) {
                topics.entry(id).or_default().read_fees = fees.reads;
            }
        }
        usage.cache = (
            tier.metrics().cache_hits.get(),
            tier.metrics().cache_misses.get(),
        );
    }
    usage.topics = topics.into_iter().collect();
    let sheet = sheet::measure(node, meter, only, &led, &usage);
    sheet::repeat_for_last_release(&sheet, &mut usage);
    if only.is_none() {
        usage.bill.advice = advice::measure(node, &led, &sheet, &doubled);
    }
    usage.sheet = Some(sheet);
    usage
}

fn describe(partition: &Partition, replicas: usize, now_ms: i64) -> (Offsets, Option<Storage>) {
    let log = partition.log.offsets();
    let extents = Extents::of(partition);
    let offsets = Offsets {
        start: log.log_start,
        disk_start: log.local_log_start.max(log.log_start),
        bucket_end: extents.as_ref().and_then(Extents::bucket_end),
        end: log.high_watermark,
    };
    let tiered_bytes = lag::tiered_bytes(partition);
    let storage = extents.map(|all| Storage {
        records: (offsets.end - offsets.start).max(0),
        bytes: all
            .only_in_bucket()
            .map(|extent| extent.bytes)
            .chain(all.disk.iter().map(|extent| extent.bytes))
            .sum(),
        disk_bytes: partition.log.segments().size_in_bytes() * replicas as u64,
        bucket_bytes: tiered_bytes.map_or(0, |bytes| bytes + lag::index_bytes(partition)),
        disk: span_of(&all.disk),
        bucket: span_of(&all.bucket),
        untiered_age_ms: tiered_bytes.map_or(0, |_| lag::tier_lag(partition, now_ms).age_ms),
    });
    (offsets, storage)
}

pub(crate) fn timeline(node: &Node, id: TopicId, span: Span) -> (usize, Vec<Bin>) {
    let mut count = 0;
    let mut bins = extents::bins(span);
    for extents in led(node, id)
        .iter()
        .filter_map(|partition| Extents::of(partition))
    {
        extents.add_to(&mut bins);
        count += 1;
    }
    (count, bins)
}
