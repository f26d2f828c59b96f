//! Finds the clusters and partitions of a bucket, without listing the objects of large partitions.

use std::collections::{BTreeSet, HashMap};

use futures::future::OptionFuture;
use futures::{StreamExt, stream};
use strandline_bucket::{Bucket, BucketError, Children, ObjectInfo, StoreKind};
use strandline_types::TopicId;

use super::finding::{Finding, FindingKind, Findings, InspectError};
use crate::copy_mark::CopyMark;
use crate::key::{self, ObjectKind, PartitionKeys, TABLES};

const PARALLEL_LISTINGS: usize = 32;
/// A bucket with more objects is not listed whole.
const SMALL_BUCKET_OBJECTS: usize = 10_000;
/// The prefixes above a partition: its hash, its cluster and its topic.
const LEVELS: usize = 3;

/// The prefix of a partition. It may have no objects, because some stores keep empty directories.
#[derive(Debug)]
pub(super) struct FoundPartition {
    pub(super) cluster_id: String,
    pub(super) topic_id: TopicId,
    pub(super) partition: i32,
    pub(super) keys: PartitionKeys,
}

impl FoundPartition {
    /// Returns `None` if the cluster id is invalid.
    pub(super) fn new(cluster_id: &str, topic_id: TopicId, partition: i32) -> Option<Self> {
        Some(Self {
            cluster_id: cluster_id.to_owned(),
            topic_id,
            partition,
            keys: PartitionKeys::new(cluster_id, topic_id, partition).ok()?,
        })
    }
}

/// The contents of a bucket above the partitions.
#[derive(Debug, Default)]
pub(super) struct Discovered {
    /// The clusters that have a bucket id or a last run.
    pub(super) clusters: BTreeSet<String>,
    /// Sorted by cluster, topic id and index.
    pub(super) partitions: Vec<FoundPartition>,
    /// The prefixes that have tables.
    pub(super) table_roots: Vec<String>,
    pub(super) findings: Findings,
    /// Whether the partitions come from cuts, and not from a listing.
    pub(super) is_from_cuts: bool,
}

/// Returns the partitions of a cluster that have a prefix in the bucket.
pub async fn partition_prefixes(
    bucket: &Bucket,
    cluster_id: &str,
) -> Result<Vec<(TopicId, i32)>, BucketError> {
    let found = match discover(bucket).await {
        Err(InspectError::Bucket(error)) => return Err(error),
        found => found.unwrap_or_default().partitions.into_iter(),
    };
    let own = found.filter(|partition| partition.cluster_id == cluster_id);
    Ok(own
        .map(|partition| (partition.topic_id, partition.partition))
        .collect())
}

/// Lists the bucket level by level, down to the prefixes of the partitions.
pub(super) async fn discover(bucket: &Bucket) -> Result<Discovered, InspectError> {
    let mut found = Discovered::default();
    let hashes = found.add(bucket.list_children("").await?);
    let list = |prefix: String| async move { bucket.list_children(&prefix).await };
    found.descend(hashes, list, |_| true).await
}

/// Like [`discover`], but only for the topics that `is_wanted` accepts, by their cluster and id.
///
/// Any hash can have a partition of a wanted topic, so each costs two requests. A small bucket is
/// listed whole instead. A large one is not listed at all if the cuts name some partitions.
pub(super) async fn discover_topics(
    bucket: &Bucket,
    is_wanted: impl Fn(&str, TopicId) -> bool,
    in_cuts: Vec<FoundPartition>,
) -> Result<Discovered, InspectError> {
    let mut found = Discovered::default();
    // A directory has no pages, and its requests are free.
    let is_remote = bucket.kind() != StoreKind::LocalDirectory;
    let tree = &OptionFuture::from(is_remote.then(|| list_whole(bucket)))
        .await
        .flatten();
    if is_remote && tree.is_none() && !in_cuts.is_empty() {
        found.partitions = in_cuts;
        found.is_from_cuts = true;
        return Ok(found.sorted());
    }
    let hashes = found.add(bucket.list_children("").await?);
    let list = |prefix: String| async move {
        match tree {
            Some(tree) => Ok(tree.get(&prefix).cloned().unwrap_or_default()),
            None => bucket.list_children(&prefix).await,
        }
    };
    let may_enter = |prefix: &str| {
        let topic = prefix.split('/').nth(1).zip(key::topic_id(prefix));
        topic.is_none_or(|(cluster_id, topic_id)| is_wanted(cluster_id, topic_id))
    };
    found.descend(hashes, list, may_enter).await
}

/// Returns the children of each prefix above the partitions, if the bucket is small.
async fn list_whole(bucket: &Bucket) -> Option<HashMap<String, Children>> {
    let mut listing = bucket.listing("");
    let mut tree = HashMap::new();
    let mut objects = 0;
    while objects <= SMALL_BUCKET_OBJECTS {
        // After a failure, the listings of the prefixes show what it affects.
        let Some(page) = listing.next_page().await.ok()? else {
            return Some(tree);
        };
        objects += page.len();
        for object in page {
            add_to_tree(&mut tree, object);
        }
    }
    None
}

fn add_to_tree(tree: &mut HashMap<String, Children>, object: ObjectInfo) {
    let key = object.key.clone();
    let mut prefixes = key.match_indices('/').map(|(end, _)| &key[..end]);
    let Some(mut parent) = prefixes.next().filter(|first| key::is_hash(first)) else {
        return;
    };
    for _ in 0..LEVELS {
        let children = tree.entry(parent.to_owned()).or_default();
        let Some(child) = prefixes.next() else {
            return children.objects.push(object);
        };
        if !children.prefixes.iter().any(|known| known == child) {
            children.prefixes.push(child.to_owned());
        }
        parent = child;
    }
}

impl Discovered {
    /// Returns the clusters that are marked as copies. A reader without access to the marks sees none.
    pub(super) async fn copies(&self, bucket: &Bucket) -> Result<BTreeSet<String>, InspectError> {
        let with_partitions = self.partitions.iter().map(|found| &found.cluster_id);
        let ids: BTreeSet<_> = self.clusters.iter().chain(with_partitions).collect();
        let mut copies = BTreeSet::new();
        for id in ids {
            match CopyMark::is_on(bucket, id).await {
                Ok(is_copy) => copies.extend(is_copy.then(|| id.clone())),
                Err(error) if error.is_outage() => return Err(error.into()),
                Err(_) => {}
            }
        }
        Ok(copies)
    }

    /// Lists each prefix that `may_enter` accepts, starting with those of `level`.
    async fn descend<F: Future<Output = Result<Children, BucketError>>>(
        mut self,
        mut level: Vec<String>,
        list: impl Fn(String) -> F,
        may_enter: impl Fn(&str) -> bool,
    ) -> Result<Self, InspectError> {
        let list = &list;
        while !level.is_empty() {
            let mut listings = stream::iter(std::mem::take(&mut level))
                .map(|prefix| async move { (list(prefix.clone()).await, prefix) })
                .buffer_unordered(PARALLEL_LISTINGS);
            while let Some((listed, prefix)) = listings.next().await {
                match listed {
                    Ok(children) => level.extend(self.add(children)),
                    Err(error) => self
                        .findings
                        .add(Finding::from_error(&prefix, error.into())?),
                }
            }
            level.retain(|prefix| may_enter(prefix));
        }
        Ok(self.sorted())
    }

    fn sorted(mut self) -> Self {
        let order = |p: &FoundPartition| (p.cluster_id.clone(), p.topic_id.0, p.partition);
        self.partitions.sort_by_cached_key(order);
        self
    }

    /// Records a listing, and returns the prefixes to list next.
    fn add(&mut self, children: Children) -> Vec<String> {
        for object in children.objects {
            match key::parse(&object.key) {
                Some((cluster_id, ObjectKind::BucketId | ObjectKind::LastRun)) => {
                    self.clusters.insert(cluster_id.to_owned());
                }
                _ => self.add_unrelated(&object.key),
            }
        }
        let mut next = Vec::new();
        for prefix in children.prefixes {
            match prefix.split('/').collect::<Vec<_>>()[..] {
                // Brokers test the store here when they start.
                ["probe"] => {}
                // No parcel is needed after its round of replication.
                [strandline_bucket::PARCELS_PREFIX] => {}
                // Another crate checks the cuts.
                [key::RECOVERY_PREFIX] => {}
                // The chains say which of these objects are needed.
                [key::MOVED_TABLES] => {}
                [root] if root == TABLES || root.starts_with(key::TABLES_OF) => {
                    self.table_roots.push(prefix)
                }
                [hash] | [hash, _] | [hash, _, _] if key::is_hash(hash) => next.push(prefix),
                _ => match parse_partition(&prefix) {
                    Some(partition) => self.partitions.push(partition),
                    None => self.add_unrelated(&format!("{prefix}/")),
                },
            }
        }
        next
    }

    fn add_unrelated(&mut self, key: &str) {
        let detail = "it belongs to no partition, and was not checked";
        self.findings
            .add(Finding::new(FindingKind::Unrelated, key, detail));
    }
}

fn parse_partition(prefix: &str) -> Option<FoundPartition> {
    let mut parts = prefix.split('/').skip(1);
    let cluster_id = parts.next()?;
    let topic_id = parts.next()?.parse().ok()?;
    let partition = parts.next()?.parse().ok()?;
    FoundPartition::new(cluster_id, topic_id, partition).filter(|it| it.keys.prefix() == prefix)
}
