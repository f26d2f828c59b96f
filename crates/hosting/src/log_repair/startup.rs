//! Repairs the files of a log that cannot be loaded, before the broker registers. Rules: H-14.

use std::sync::Arc;
use std::time::Duration;

use strandline_cut::NewestCut;
use strandline_env::Pool;
use strandline_log::{CorruptRange, Fit, LogDir, Patch};
use strandline_metadata::TopicImage;
use strandline_tiering::{RemotePartitionId, RemoteTier};
use strandline_types::{TopicId, TopicPartition};

use crate::log_repair::in_bucket;

/// The bucket has this long for one corrupt range.
const STORE_WAIT: Duration = Duration::from_secs(10);

/// Repairs what the batches' neighbours and the bucket can. `is_dense` is `false` for a compacted
/// topic. Returns `false` if the bucket may have a copy, but has not responded.
pub async fn repair_unloaded(
    dir: &Arc<LogDir>,
    id: &TopicPartition,
    topic: &TopicImage,
    is_dense: bool,
    tier: Option<&RemoteTier>,
    io: &Pool,
) -> bool {
    let topic_id = topic.id();
    let newest_epoch = topic
        .partition(id.partition)
        .map(|state| state.leader_epoch);
    let of = Arc::clone(dir);
    let own = id.clone();
    // The next load reports a file that cannot be read.
    let corrupt_ranges = io
        .run(move || of.corruption_of_unloaded(&own, is_dense))
        .await;
    let cut = tier.map(NewestCut::new);
    let mut has_answers = true;
    let corrupt_ranges: Vec<_> = corrupt_ranges.into_iter().flatten().flatten().collect();
    let is_one_epoch = corrupt_ranges
        .iter()
        .filter(|corrupt| corrupt.is_about_epoch())
        .count()
        == 1;
    for corrupt in corrupt_ranges {
        let own = corrupt.clone();
        let own = io.run(move || {
            // Neither the history nor the metadata knows such an epoch, and no leader would accept the replica.
            let is_unassigned = || newest_epoch.is_some() && own.stored_epoch() > newest_epoch;
            let has_wrong_epoch =
                || is_one_epoch && (own.is_epoch_out_of_order() || is_unassigned());
            (own.own_copy(), !own.is_about_epoch() || has_wrong_epoch())
        });
        let (own, is_batch_wrong) = own.await.unwrap_or_default();
        let mut found = None;
        if let Some((tier, cut)) = tier
            .zip(cut.as_ref())
            .filter(|_| has_answers && (own.is_none() || corrupt.is_about_epoch()))
        {
            let search = find_copy(tier, cut, id, topic_id, &corrupt, io);
            let answer = tier
                .bucket()
                .clock()
                .timeout(STORE_WAIT, search)
                .await
                .ok()
                .flatten();
            has_answers = answer.is_some();
            found = answer.flatten();
        }
        match (found, own) {
            (Some(Fit::Exact(patch)), _) => write(id, corrupt, patch, io).await,
            // If the epoch history is wrong, the next load rebuilds it from the batches.
            (None, Some(patch)) if is_batch_wrong => write(id, corrupt, patch, io).await,
            _ => {}
        }
    }
    has_answers
}

/// Returns `None` if the store has failed.
async fn find_copy(
    tier: &RemoteTier,
    cut: &NewestCut,
    id: &TopicPartition,
    topic_id: TopicId,
    corrupt: &CorruptRange,
    io: &Pool,
) -> Option<Option<Fit>> {
    let has_bytes = |fit: &Fit| matches!(fit, Fit::Exact(_) | Fit::Same);
    let in_cut = in_bucket::of_cut(cut, (topic_id, id.partition), corrupt)
        .await
        .ok()?;
    if let Some(fit) = in_bucket::fit(io, corrupt, in_cut).await.filter(has_bytes) {
        return Some(Some(fit));
    }
    let id = RemotePartitionId {
        topic_id,
        topic: id.topic.to_string(),
        partition: id.partition,
    };
    let in_chain = in_bucket::of_chain(&tier.peek(id).await.ok()?, corrupt)
        .await
        .ok()?;
    Some(
        in_bucket::fit(io, corrupt, in_chain)
            .await
            .filter(has_bytes),
    )
}

async fn write(partition: &TopicPartition, corrupt: CorruptRange, patch: Patch, io: &Pool) {
    let offsets = corrupt.offsets();
    let path = corrupt.path.clone();
    let reason = corrupt.damage.reason.clone();
    if let Ok(Ok(())) = io.run(move || corrupt.write(&patch)).await {
        tracing::warn!(%partition, ?offsets, path = %path.display(), reason, "repaired records that were damaged on this disk");
    }
}
