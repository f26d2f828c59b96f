//! Tests of the index's runs, and their shared setup. The model covers concurrent writers and faults.

#![allow(
    clippy::single_range_in_vec_init,
    reason = "results are lists of ranges"
)]

mod costs;
mod damage;
mod lifetime;
mod results;

use std::ops::Range;
use std::sync::Arc;

use strandline_bucket::{Bucket, Op};
use strandline_tiering::{
    Candidates, PartitionKeys, RemotePartition, RunBuilder, RunFields, RunLimits, TermGroups,
    TieringError,
};
use strandline_types::Offset;

use crate::support::{Leader, Log, id, lead, small, tier};

pub(crate) const SLICE_BYTES: u64 = 256 << 10;

pub(crate) fn fields() -> RunFields {
    RunFields {
        terms_version: 1,
        text: "key".into(),
    }
}

/// Returns a uniform hash of a value. The sample depends on it.
pub(crate) fn term(value: i64) -> u64 {
    let mix = |bits: u64| (bits ^ bits >> 31).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    mix(mix(mix(value as u64 + 1)))
}

/// Indexes records whose term is that of their offset, with `per_slice` of them in a slice.
fn builder_with(offsets: Range<Offset>, per_slice: u64) -> RunBuilder {
    let mut builder = RunBuilder::new(fields(), offsets.start);
    for offset in offsets {
        builder.add(term(offset));
        builder.advance(offset + 1, SLICE_BYTES / per_slice, offset);
    }
    builder
}

/// The same with a slice for each record.
pub(crate) fn builder(offsets: Range<Offset>) -> RunBuilder {
    builder_with(offsets, 1)
}

pub(crate) async fn publish(
    partition: &RemotePartition,
    builder: RunBuilder,
    epoch: i32,
) -> Result<(), TieringError> {
    let runs = partition.runs();
    runs.publish(
        builder,
        runs.records_version(),
        RunLimits::default(),
        epoch,
        0,
    )
    .await
}

pub(crate) async fn find(
    partition: &RemotePartition,
    offsets: Range<Offset>,
    groups: &[Vec<u64>],
) -> Candidates {
    let groups = TermGroups::new(groups);
    let query = |of: &RunFields| (*of == fields()).then(|| groups.clone());
    partition.runs().candidates(offsets, query).await
}

/// Returns the tiered offsets that can have the term of `value`.
async fn find_value(partition: &RemotePartition, value: i64) -> Vec<Range<Offset>> {
    let view = partition.view();
    let offsets = view.log_start_offset()..view.end_offset().unwrap();
    find(partition, offsets, &[vec![term(value)]]).await.ranges
}

/// Opens partition 0 on a new broker, which has empty caches.
async fn open(bucket: &Arc<Bucket>, epoch: i32) -> Leader {
    lead(&tier(small(bucket)), id(0), epoch).await
}

/// Returns the leader of a chain that ends at `end`. Runs do not depend on its records.
async fn chain_up_to(bucket: &Arc<Bucket>, end: Offset) -> Leader {
    let leader = open(bucket, 0).await;
    let mut source = Log::regular(1, 1).source(0);
    source.next = end;
    leader.upload(Arc::new(source), end, 0).await.unwrap();
    leader
}

fn covered(partition: &RemotePartition) -> Vec<Range<Offset>> {
    let runs = partition.runs().list().into_iter();
    runs.map(|run| run.offsets).collect()
}

fn keys() -> PartitionKeys {
    PartitionKeys::new("cluster", id(0).topic_id, 0).unwrap()
}

fn listed_keys(partition: &RemotePartition) -> Vec<String> {
    let runs = partition.runs().list().into_iter();
    runs.map(|run| keys().absolute(&run.name)).collect()
}

async fn stored_runs(bucket: &Bucket) -> usize {
    let listed = bucket.list(&keys().absolute("runs"), None).await;
    listed.unwrap().len()
}

fn gets(bucket: &Bucket) -> u64 {
    bucket.metrics().requests(Op::Get, "ok")
}
