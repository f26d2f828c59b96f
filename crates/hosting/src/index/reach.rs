//! Measures how much of a partition its index covers, from memory alone.

use std::sync::Arc;

use strandline_search::Reach;
use strandline_tiering::RemotePartition;
use strandline_types::Offset;

use super::ranges::{self, Ranges};
use super::state::{TermIndex, fields_of};
use crate::led_partition::LedPartition;
use crate::partition::Partition;

/// Returns `None` unless this broker leads the partition, and its topic has `strandline.index`.
pub fn reach(partition: &Arc<Partition>) -> Option<Reach> {
    let config = partition.config();
    let fields = fields_of(partition, &config)?;
    let led = LedPartition::of(partition)?;
    let log = partition.log.offsets();
    let offsets = log.log_start..log.high_watermark.max(log.log_start);
    let mut reach = Reach {
        records: offsets.end - offsets.start,
        ..Reach::default()
    };
    let remote = partition
        .chain()
        .get()
        .filter(|_| config.remote_storage_enable);
    let mut covered = Ranges::new();
    for run in remote.iter().flat_map(|remote| remote.runs().list()) {
        reach.bytes += run.object_bytes;
        covered.extend((run.fields == fields && !run.is_damaged).then_some(run.offsets));
    }
    if !config.remote_storage_enable {
        reach.problem =
            Some("the index needs a tiered topic, and remote.storage.enable is false".to_owned());
    } else if let Some(term) = TermIndex::of(&led) {
        let state = term.lock();
        let recent = remote
            .as_ref()
            .and_then(|remote| state.valid(remote, &fields));
        covered.extend(recent.map(|recent| recent.hashes().offsets()));
        let paused = state
            .failure
            .as_ref()
            .map(|why| format!("the index is paused: {why}"));
        let unreadable = state.unreadable.as_ref().filter(|unreadable| {
            let left_out =
                ranges::subtract(unreadable.ranges.clone(), &ranges::union(covered.clone()));
            left_out.iter().any(|range| range.end > offsets.start)
        });
        let unreadable = unreadable
            .map(|unreadable| format!("the index leaves out some records: {}", unreadable.why));
        reach.problem = paused.or(unreadable);
    }
    let uncovered = ranges::subtract([offsets.clone()], &ranges::union(covered));
    let covered = ranges::subtract([offsets.clone()], &uncovered);
    reach.indexed_records = ranges::count(&covered);
    let start = covered.last().map(|newest| newest.start);
    reach.has_gaps = start.unwrap_or(offsets.end) > offsets.start;
    reach.since_ms = start
        .zip(remote)
        .and_then(|(start, remote)| timestamp_at(partition, &remote, start));
    Some(reach)
}

/// Estimates the timestamp of a record.
fn timestamp_at(partition: &Partition, remote: &RemotePartition, offset: Offset) -> Option<i64> {
    let on_disk = || {
        let segments = partition.log.segments().statuses();
        let segment = segments
            .iter()
            .find(|segment| segment.next_offset > offset)?;
        Some(segment.first_timestamp).filter(|ms| *ms >= 0)
    };
    remote.view().estimate_timestamp(offset).or_else(on_disk)
}
