//! Compares copies with the source's first and last offsets, and skips expired records. Rules: I-3, I-4, I-11.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use strandline_client::To;
use strandline_client::partitions::{EARLIEST, LATEST, PartitionRoute, Route};
use strandline_metadata::{ChangeImport, ConfigResourceType};
use strandline_types::Offset;
use strandline_wire::messages::ListOffsetsRequest;

use crate::backend::Node;
use crate::copy::partition::{PartitionCopy, Stage};
use crate::copy::rules::{self, TOMBSTONE_KEYS};
use crate::source::connections::Source;
use crate::source::{configs, topics};

/// From this version on, a new leader reports no end before it has the old one's (KIP-207).
const STEADY_ENDS: i16 = 5;

pub(super) type Routed = (Arc<PartitionCopy>, Route);

pub(super) fn place_of(routed: &Routed) -> PartitionRoute<'_> {
    let (copy, route) = routed;
    (
        copy.partition.id.topic.as_str(),
        copy.partition.id.partition,
        *route,
    )
}

/// Does what is due for the partitions of one broker of the source.
pub(super) async fn check(node: &Node, source: &Source, copies: &[Routed]) {
    let new = Vec::from_iter(
        copies
            .iter()
            .filter(|routed| routed.0.state.lock().stage == Stage::Bounds),
    );
    let places = Vec::from_iter(new.iter().map(|routed| place_of(routed)));
    let (starts, ends) = tokio::join!(
        topics::offsets(source, &places, EARLIEST),
        topics::offsets(source, &places, LATEST)
    );
    let mut known = Vec::new();
    for (routed, (start, end)) in new.into_iter().zip(starts.into_iter().zip(ends)) {
        match start.and_then(|start| Ok(start..end?)) {
            Ok(bounds) => {
                routed.0.state.lock().source_end = bounds.end;
                known.push((routed, bounds));
            }
            Err(why) => routed.0.state.lock().fail(why.into()),
        }
    }
    let overtaken = Vec::from_iter(
        known
            .iter()
            .filter(|(routed, bounds)| bounds.start > routed.0.next()),
    );
    let now_ms = node.host.clock.now_ms();
    let is_due = |(copy, _): &&Routed| {
        let is_lagging = copy.state.lock().source_end > copy.next();
        is_lagging
            && copy
                .state
                .lock()
                .expiry
                .take_turn(copy.limits(node), now_ms)
    };
    let due = Vec::from_iter(
        copies
            .iter()
            .filter(is_due)
            .chain(overtaken.iter().map(|entry| entry.0)),
    );
    ask_ages(node, source, &due).await;
    skip_expired(node, &overtaken).await;
    ask_tombstones(node, source, &known).await;
    let Some(broker) = known.first().map(|entry| entry.0.1.broker) else {
        return;
    };
    let version = source
        .router
        .version::<ListOffsetsRequest>(To::Broker(broker))
        .await;
    let is_steady = version.is_ok_and(|version| version >= STEADY_ENDS);
    for ((copy, _), bounds) in known {
        if copy.state.lock().route.is_some() {
            copy.note(copy.take_bounds(bounds, is_steady, node.host.clock.monotonic_ms()));
        }
    }
}

/// The source may have changed its compaction during an outage, and the metadata learns that only in the next round.
async fn ask_tombstones(node: &Node, source: &Source, known: &[(&Routed, Range<Offset>)]) {
    let lagging = known.iter().filter(|(routed, bounds)| {
        (1..bounds.end).contains(&routed.0.partition.log.log_end_offset())
    });
    let lagging = Vec::from_iter(lagging.map(|(routed, _)| &routed.0));
    let mut names = Vec::from_iter(
        lagging
            .iter()
            .map(|copy| copy.partition.id.topic.to_string()),
    );
    names.dedup();
    let found = configs::describe(
        source,
        ConfigResourceType::Topic,
        &names,
        Some(&TOMBSTONE_KEYS),
    )
    .await;
    for copy in lagging {
        match found
            .as_ref()
            .map(|settings| settings.get(copy.partition.id.topic.as_str()))
        {
            Ok(Some(Ok(all))) => {
                let limit_ms = rules::tombstone_ms(|name| {
                    all.iter()
                        .find(|setting| &*setting.name == name)?
                        .value
                        .as_deref()
                });
                copy.note_tombstone_ms(node, limit_ms);
            }
            // The rounds report a missing right, and the records need not wait for it.
            Ok(_) => {}
            Err(why) => copy.state.lock().fail(why.clone().into()),
        }
    }
}

async fn ask_ages(node: &Node, source: &Source, copies: &[&Routed]) {
    let now_ms = node.host.clock.now_ms();
    let mut by_time = BTreeMap::<_, BTreeMap<_, _>>::new();
    for routed in copies.iter().copied() {
        if let Some(time) = routed.0.limits(node).expired_before(now_ms) {
            by_time
                .entry(time)
                .or_default()
                .insert(routed.0.partition.identity(), routed);
        }
    }
    for (time, copies) in by_time {
        let places = Vec::from_iter(copies.values().map(|routed| place_of(routed)));
        let firsts = topics::offsets(source, &places, time).await;
        let starts = topics::offsets(source, &places, EARLIEST).await;
        for ((copy, _), (first, start)) in copies.into_values().zip(firsts.into_iter().zip(starts))
        {
            let next = copy.next();
            let mut state = copy.state.lock();
            match (first, start) {
                (Ok(first), Ok(start)) => {
                    let bounds = start..state.source_end;
                    state.expiry.note_answer(first, bounds);
                }
                (Err(_), Ok(start)) if start <= next => {}
                // A stop is final, so it needs the answer.
                (Err(why), _) | (_, Err(why)) => state.fail(why.into()),
            }
        }
    }
}

async fn skip_expired(node: &Node, overtaken: &[&(&Routed, Range<Offset>)]) {
    let mut by_topic = BTreeMap::<_, Vec<_>>::new();
    for ((copy, _), bounds) in overtaken {
        let limits = copy.limits(node);
        let now_ms = node.host.clock.now_ms();
        if let Err(why) = copy.load_sample(node).await {
            copy.state.lock().fail(why.into());
        } else if copy.state.lock().expiry.explains(limits, bounds, now_ms) {
            by_topic
                .entry(copy.partition.log.topic_id())
                .or_default()
                .push((copy, copy.next()..bounds.start));
        }
    }
    for (id, all) in by_topic {
        let gaps = all
            .iter()
            .map(|(copy, gap)| (copy.partition.id.partition, gap.clone()));
        let stored = node
            .metadata
            .change_import(ChangeImport::Skip(id, gaps.collect()))
            .await;
        for (copy, offsets) in all {
            match &stored {
                Ok(_) => {
                    tracing::info!(partition = %copy.partition.id, ?offsets, "the import skips records that have expired at the source");
                    copy.raise_start(offsets.end);
                }
                Err(error) => copy
                    .state
                    .lock()
                    .fail(format!("cannot skip expired records: {error}").into()),
            }
        }
    }
}
