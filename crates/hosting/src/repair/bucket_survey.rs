//! Lists the whole bucket, by default once a day. That finds partitions that no broker leads, and missing objects.
//!
//! The cut coordinator does this for the cluster. It deletes a partition only if the
//! metadata lists its topic as deleted, and its undo window is over. It only reports the others, because the metadata may come
//! from an old backup. Two brokers can safely do this at the same time.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_env::Shutdown;
use strandline_metadata::{Image, Metadata};
use strandline_partition::Periodic;
use strandline_partition::work::Key;
use strandline_tiering::{RemoteTier, TieringError};

use crate::host::Host;
use crate::peers::Question;
use crate::repair::peer_requests;
use crate::tier_state::snapshot;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const PARTITIONS_PER_CALL: usize = 50;

/// Starts the periodic survey if the cold tier is enabled.
pub fn start(host: &Host, metadata: &Metadata, shutdown: &Shutdown) {
    let Some(tier) = host.replicas.tier().cloned() else {
        return;
    };
    let of = host.clone();
    let metadata = metadata.clone();
    let work = async move { run(&of, &metadata, &tier).await };
    host.tasks.spawn_until("survey the bucket", shutdown, work);
}

async fn run(host: &Host, metadata: &Metadata, tier: &RemoteTier) {
    let mut surveys = Periodic::default();
    let clock = &host.clock;
    loop {
        clock.tick(CHECK_INTERVAL).await;
        let interval_ms = host.config.survey_interval_ms();
        let now = snapshot::now(clock);
        surveys.start(now.wall_ms);
        if !surveys.is_due(interval_ms, 0, now) || tier.is_locked() {
            continue;
        }
        let cut_coordinator = metadata.image().cluster().cut_coordinator();
        let result = if cut_coordinator == Some(host.replicas.broker_context().node_id) {
            survey(host, metadata, tier).await
        } else {
            tier.metrics().unknown_partitions.set(0);
            Ok(())
        };
        if let Err(error) = &result {
            tracing::warn!(%error, "the sweep of the bucket failed, will try again");
        }
        surveys.ended(
            clock.now_ms(),
            result.is_err_and(|error| error.is_retriable()),
        );
    }
}

/// Lets each leader compare its chains with the listing. A leader that misses it gets the next one.
async fn share_listing(host: &Host, image: &Image, mut listed: BTreeMap<Key, Vec<u32>>) {
    let broker_context = host.replicas.broker_context();
    let mut by_leader = BTreeMap::<_, Vec<_>>::new();
    for topic in image.topics().iter() {
        for (index, leader) in (0..)
            .zip(topic.partitions())
            .filter_map(|entry| Some((entry.0, entry.1.leader?)))
        {
            let key = (topic.id(), index);
            by_leader
                .entry(leader)
                .or_default()
                .push((key, listed.remove(&key).unwrap_or_default()));
        }
    }
    for (leader, all) in by_leader {
        let Some(peer_brokers) = broker_context
            .health
            .peer_brokers
            .get()
            .filter(|_| leader != broker_context.node_id)
        else {
            peer_requests::listed(host, all);
            continue;
        };
        for some in all.chunks(PARTITIONS_PER_CALL) {
            if peer_brokers
                .ask(leader, Question::Listed(some.to_vec()))
                .await
                .is_err()
            {
                break;
            }
        }
    }
}

async fn survey(host: &Host, metadata: &Metadata, tier: &RemoteTier) -> Result<(), TieringError> {
    let found = tier.survey().await?;
    // The metadata must be newer than the listing, or a new topic would count as unknown.
    if !host.controller.has_newest_metadata().await {
        return Ok(());
    }
    let image = metadata.image();
    if host.config.get().strandline.tier_scrub_interval_ms != 0 {
        share_listing(host, &image, found.fingerprints).await;
    }
    let mut unknown = Vec::new();
    let mut result = Ok(());
    for stored in found.partitions {
        if image.undo().topic(stored.topic_id).is_some() {
            continue;
        }
        let topic = image.topics().by_id(stored.topic_id);
        if topic.is_none() && image.topics().was_removed(stored.topic_id) {
            tracing::info!(
                prefix = stored.keys.prefix(),
                "deleting the remaining objects of a deleted topic"
            );
            let deleted = tier.finish_deletion(&stored, host.clock.now_ms()).await;
            // The last leader is still writing. It deletes the objects when it learns of the deletion.
            if !matches!(deleted, Err(TieringError::Fenced { .. })) {
                result = result.and(deleted);
            }
        } else if topic.is_none_or(|topic| topic.partition(stored.partition).is_none()) {
            unknown.push(stored);
        }
    }
    for table in found.tables {
        let topics = image.topics();
        let is_kept = image.undo().topic(table.topic_id).is_some();
        if topics.by_id(table.topic_id).is_none() && topics.was_removed(table.topic_id) && !is_kept
        {
            result = result.and(table.delete_own_objects(tier.bucket()).await);
        }
    }
    if !unknown.is_empty() {
        let bytes: u64 = unknown.iter().map(|stored| stored.bytes).sum();
        let examples: Vec<_> = unknown
            .iter()
            .take(10)
            .map(|stored| stored.keys.prefix())
            .collect();
        tracing::warn!(
            count = unknown.len(),
            bytes,
            ?examples,
            "the bucket has partitions that the metadata does not know (a restored backup?): they stay until you delete them"
        );
    }
    tier.metrics().unknown_partitions.set(unknown.len() as i64);
    result
}
