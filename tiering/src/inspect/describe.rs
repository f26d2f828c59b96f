//! Describes which offsets and times of a topic are in the bucket, from its manifests and sealed lists.

use std::collections::HashMap;

use futures::{StreamExt, stream};
use serde::Serialize;
use strandline_bucket::Bucket;
use strandline_types::{Offset, TopicId};

use super::discover::{FoundPartition, discover_topics};
use super::finding::{Finding, Findings, InspectError};
use super::snapshot::{Snapshot, newest_manifest};
use crate::manifest::SegmentEntry;

/// Number of topics or partitions that are read concurrently.
const PARALLEL_CHAINS: usize = 16;

/// The topics in each cluster's newest cut, by the cluster's id and their own. A cluster whose cuts
/// cannot be read has none.
pub type CutTopics = HashMap<String, HashMap<TopicId, CutTopic>>;

/// A topic that exists, or that is in its undo window.
#[derive(Debug, Clone)]
pub struct CutTopic {
    /// Its name in the cut.
    pub name: String,
    /// The number of its partitions.
    pub partitions: usize,
}

/// The tiered data of all topics with one name. A recreated topic has a new id.
#[derive(Debug, Default, Serialize)]
pub struct StoredTopic {
    /// The partitions that have a manifest, sorted by cluster, topic id and index. Those of copies come last.
    pub partitions: Vec<StoredPartition>,
    /// Whether the bucket was too large for a listing. Partitions that no newest cut has are then missing.
    pub is_from_cuts: bool,
    /// The problems that may make the description incomplete.
    #[serde(flatten)]
    pub findings: Findings,
}

/// The tiered data of one partition.
#[derive(Debug, Serialize)]
pub struct StoredPartition {
    /// The cluster.
    pub cluster_id: String,
    /// Whether that cluster is marked as a copy.
    pub is_copy: bool,
    /// The topic id, as Kafka's tools print it.
    pub topic_id: String,
    /// The index of the partition.
    pub partition: i32,
    /// Whether the newest manifest is a tombstone.
    pub is_deleted: bool,
    /// The ranges from the log start offset on, oldest first.
    pub ranges: Vec<StoredRange>,
    /// Number of runs of its index.
    pub runs: u64,
    /// Total size of those runs.
    pub index_bytes: u64,
}

/// Consecutive segments, or a recorded gap.
#[derive(Debug, Serialize)]
pub struct StoredRange {
    /// First readable offset (inclusive).
    pub first_offset: Offset,
    /// Last offset (inclusive).
    pub last_offset: Offset,
    /// Smallest base timestamp of the batches, in ms since the Unix epoch.
    pub min_timestamp_ms: Option<i64>,
    /// Greatest timestamp, in ms since the Unix epoch.
    pub max_timestamp_ms: Option<i64>,
    /// Number of segment objects.
    pub segments: u64,
    /// Total size of the segment objects.
    pub bytes: u64,
    /// The key of the object, or the prefix of the objects. `None` for a gap.
    pub location: Option<String>,
}

/// Describes the topics named `topic`. With `is_per_segment`, each segment is a separate range.
///
/// `cuts` takes precedence over the manifests, which keep the old name of a restored topic. Each topic
/// that a listing finds besides them costs three more requests.
pub async fn describe_topic(
    bucket: &Bucket,
    topic: &str,
    is_per_segment: bool,
    cuts: &CutTopics,
) -> Result<StoredTopic, InspectError> {
    let in_cuts = partitions_in(cuts, topic);
    let is_in_cuts = !in_cuts.is_empty();
    match describe_with(bucket, topic, is_per_segment, cuts, in_cuts).await {
        // The name may belong to another topic by now, which only a listing finds.
        Err(InspectError::UnknownTopic(_)) if is_in_cuts => {
            describe_with(bucket, topic, is_per_segment, cuts, Vec::new()).await
        }
        described => described,
    }
}

async fn describe_with(
    bucket: &Bucket,
    topic: &str,
    is_per_segment: bool,
    cuts: &CutTopics,
    in_cuts: Vec<FoundPartition>,
) -> Result<StoredTopic, InspectError> {
    let name_of = |cluster_id: &str, topic_id| Some(&cuts.get(cluster_id)?.get(&topic_id)?.name);
    let is_named = |found: &FoundPartition| name_of(&found.cluster_id, found.topic_id).is_some();
    let may_match =
        |cluster_id: &str, topic_id| name_of(cluster_id, topic_id).is_none_or(|name| name == topic);
    let found = discover_topics(bucket, may_match, in_cuts).await?;
    let copies = found.copies(bucket).await?;
    let mut stored = StoredTopic {
        is_from_cuts: found.is_from_cuts,
        ..StoredTopic::default()
    };
    for finding in found.findings.listed {
        if finding.kind.is_problem() {
            stored.findings.add(finding);
        }
    }
    let is_same_topic = |a: &FoundPartition, b: &FoundPartition| {
        a.cluster_id == b.cluster_id && a.topic_id == b.topic_id
    };
    let candidates = stream::iter(found.partitions.chunk_by(is_same_topic))
        .map(|partitions| async move {
            match partitions.iter().any(is_named) {
                true => partitions,
                false => candidates(bucket, partitions, topic).await,
            }
        })
        .buffered(PARALLEL_CHAINS);
    let candidates: Vec<_> = candidates.collect().await;
    let mut snapshots = stream::iter(candidates.into_iter().flatten())
        .map(|found| async move { (Snapshot::load(bucket, &found.keys).await, found) })
        .buffered(PARALLEL_CHAINS);
    while let Some((snapshot, found)) = snapshots.next().await {
        let findings = match snapshot {
            Ok(Some(snapshot)) if is_named(found) || snapshot.manifest.topic == topic => {
                stored.partitions.push(StoredPartition {
                    is_copy: copies.contains(&found.cluster_id),
                    ..describe(found, &snapshot, is_per_segment)
                });
                snapshot.into_findings(&found.keys)?
            }
            Ok(_) => continue,
            Err(error) => vec![Finding::from_error(&found.keys.manifests(), error)?],
        };
        for finding in findings {
            stored.findings.add(finding);
        }
    }
    stored.partitions.sort_by_key(|partition| partition.is_copy);
    if !stored.partitions.is_empty() || stored.findings.problems > 0 {
        Ok(stored)
    } else if found.clusters.is_empty() && found.partitions.is_empty() && cuts.is_empty() {
        Err(InspectError::Empty)
    } else {
        Err(InspectError::UnknownTopic(topic.to_owned()))
    }
}

/// Returns the partitions of the topics with this name, or none if a cluster's topics are unknown.
fn partitions_in(cuts: &CutTopics, name: &str) -> Vec<FoundPartition> {
    let mut found = Vec::new();
    for (cluster_id, topics) in cuts {
        if topics.is_empty() {
            return Vec::new();
        }
        for (topic_id, topic) in topics.iter().filter(|(_, topic)| topic.name == name) {
            let indexes = (0..).take(topic.partitions);
            found.extend(
                indexes.filter_map(|index| FoundPartition::new(cluster_id, *topic_id, index)),
            );
        }
    }
    found
}

/// Returns the partitions of one topic id, or none if a manifest shows that it has another name.
async fn candidates<'a>(
    bucket: &Bucket,
    partitions: &'a [FoundPartition],
    topic: &str,
) -> &'a [FoundPartition] {
    for found in partitions {
        match newest_manifest(bucket, &found.keys).await {
            Ok(Some(manifest)) if manifest.topic == topic => break,
            Ok(Some(_)) => return &[],
            Ok(None) | Err(_) => {}
        }
    }
    partitions
}

fn describe(found: &FoundPartition, snapshot: &Snapshot, is_per_segment: bool) -> StoredPartition {
    let start = snapshot.manifest.log_start_offset;
    let mut ranges: Vec<StoredRange> = Vec::new();
    for entry in snapshot.segments.iter().filter(|e| e.last_offset >= start) {
        let location = if is_per_segment {
            found.keys.object(entry)
        } else {
            found.keys.absolute("")
        };
        let range = StoredRange::new(entry, start, location);
        match ranges.last_mut() {
            Some(last)
                if last.location == range.location
                    && last.last_offset + 1 == range.first_offset =>
            {
                last.extend(&range)
            }
            _ => ranges.push(range),
        }
    }
    StoredPartition {
        cluster_id: found.cluster_id.clone(),
        is_copy: false,
        topic_id: found.topic_id.to_string(),
        partition: found.partition,
        is_deleted: snapshot.manifest.deleted,
        ranges,
        runs: snapshot.manifest.runs().len() as u64,
        index_bytes: snapshot.manifest.index_bytes(),
    }
}

impl StoredRange {
    fn new(entry: &SegmentEntry, log_start_offset: Offset, location: String) -> Self {
        let known = |timestamp: i64| (timestamp >= 0).then_some(timestamp);
        Self {
            first_offset: entry.base_offset.max(log_start_offset),
            last_offset: entry.last_offset,
            min_timestamp_ms: known(entry.min_timestamp),
            max_timestamp_ms: known(entry.max_timestamp),
            segments: u64::from(!entry.is_gap()),
            bytes: entry.object_bytes,
            location: (!entry.is_gap()).then_some(location),
        }
    }

    fn extend(&mut self, next: &Self) {
        self.last_offset = next.last_offset;
        let minima = [self.min_timestamp_ms, next.min_timestamp_ms];
        self.min_timestamp_ms = minima.into_iter().flatten().min();
        self.max_timestamp_ms = self.max_timestamp_ms.max(next.max_timestamp_ms);
        self.segments += next.segments;
        self.bytes = self.bytes.saturating_add(next.bytes);
    }
}
