//! Finds the source cluster in a bucket, and the topics of a cluster whose cuts are unavailable.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_bucket::Bucket;
use strandline_cut::{Content, Cut, CutLog, CutStore, CutTopic, without_drills};
use strandline_tiering::{Leadership, RemotePartitionId, RemoteTier, cluster_ids};
use strandline_types::{TopicId, TopicName};

use crate::error::ReplayError;

const PARALLEL_REQUESTS: usize = 32;

/// Returns the id of the cluster to replay. `known` is the source of the node's earlier runs.
pub(crate) async fn choose_cluster(
    bucket: &Arc<Bucket>,
    wanted: Option<&str>,
    known: Option<&str>,
) -> Result<String, ReplayError> {
    let id = wanted.or(known);
    let mut found = match CutStore::clusters(bucket).await.map_err(ReplayError::from) {
        Err(error) if error.is_denied() => Vec::new(),
        found => found?,
    };
    let has = |found: &[String]| {
        found
            .iter()
            .any(|candidate| id.is_none_or(|id| candidate == id))
    };
    if !has(&found) {
        found = Vec::from_iter(cluster_ids(bucket).await?);
    }
    if id.is_none() {
        match without_drills(bucket, found.clone())
            .await
            .map_err(ReplayError::from)
        {
            Err(error) if error.is_denied() => {}
            originals => found = originals?,
        }
    }
    let url = bucket.url();
    let list = found.join(", ");
    Err(ReplayError::Refused(match (known, id, found.as_slice()) {
        (.., []) => format!("{url} holds no cluster: check the URL"),
        (Some(known), ..) if id != Some(known) || !has(&found) => format!(
            "the data directory has group offsets for cluster {known}, and {url} holds {list}: to replay another cluster, choose an empty directory"
        ),
        (_, Some(id), _) if has(&found) => return Ok(id.to_owned()),
        (_, Some(id), _) => format!("{url} does not hold cluster {id}, only {list}"),
        (_, None, [id]) => return Ok(id.clone()),
        (_, None, _) => format!("{url} holds the clusters {list}: choose one with --cluster"),
    }))
}

/// Describes the manifest chains as a cut with the number 0, in which all partitions are stale.
pub(super) async fn survey(cut_store: &CutStore, tier: &RemoteTier) -> Result<Cut, ReplayError> {
    let chains =
        stream::iter(cut_store.discover().await?.partitions).map(|(topic_id, partition)| {
            let id = RemotePartitionId {
                topic_id,
                topic: topic_id.to_string(),
                partition,
            };
            tier.open_partition(id, Leadership::default())
        });
    let mut chains = chains.buffer_unordered(PARALLEL_REQUESTS);
    let mut counts = BTreeMap::<TopicId, usize>::new();
    // A deleted topic keeps its chains in the undo window, so the last writer gets the name.
    // The move of its table also writes to them.
    let mut newest = BTreeMap::<TopicName, (i64, TopicId)>::new();
    while let Some(chain) = chains.try_next().await? {
        let view = chain.view();
        let manifest = view.manifest();
        if manifest.number > 0
            && !manifest.deleted
            && let Ok(name) = TopicName::new(&manifest.topic)
        {
            let count = counts.entry(manifest.topic_id).or_default();
            *count = (*count).max(manifest.partition.unsigned_abs() as usize + 1);
            let written_ms = match manifest.is_table_leaving() {
                true => i64::MIN,
                false => manifest.created_ms,
            };
            let written = (written_ms, manifest.topic_id);
            let best = newest.entry(name).or_insert(written);
            *best = written.max(*best);
        }
    }
    let log = CutLog {
        content: Content::OnlyTiered,
        stale_since_ms: Some(0),
        ..CutLog::default()
    };
    let topics = newest.into_iter().filter_map(|(name, (_, id))| {
        let partitions = vec![log.clone(); *counts.get(&id)?];
        Some((id, CutTopic { name, partitions }))
    });
    Ok(Cut {
        topics: topics.collect(),
        ..Cut::default()
    })
}
