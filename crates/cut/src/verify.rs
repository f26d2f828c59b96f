//! Checks the newest cut of each cluster, its objects and its fit with the chains, for `strandline verify`.
//!
//! **Consistency**: brokers may write and sweep at the same time. A missing object counts only if
//! the newest cut still names it.

use std::sync::Arc;

use futures::StreamExt;
use futures::stream::{self, BoxStream};
use strandline_bucket::Bucket;
use strandline_tiering::{
    Finding, FindingKind, Findings, PartitionKeys, RemotePartitionId, RemoteTier, TieringError,
};

use crate::cut::{Cut, CutLog};
use crate::error::CutError;
use crate::layout::{ChainRange, Layout};
use crate::store::{CutStore, PARALLEL_REQUESTS};

const PARALLEL_OBJECTS: usize = 8;

/// Adds a finding for each chain that lacks records which it had at the cluster's newest cut.
pub async fn verify_chains(tier: &RemoteTier, findings: &mut Findings) {
    // Unreadable cuts and manifests have their own findings.
    let Ok(cut) = CutStore::new(Arc::clone(tier.bucket()), tier.cluster_id())
        .newest()
        .await
    else {
        return;
    };
    let mut checks = short_chains(tier, &cut, |log| is_tiered(log) || log.has_hole());
    while let Some(checked) = checks.next().await {
        if let Ok(Some(finding)) = checked {
            findings.add(finding);
        }
    }
}

/// Describes the first chain that lacks records which it had at `cut`.
pub async fn find_short_chain(
    tier: &RemoteTier,
    cut: &Cut,
) -> Result<Option<String>, TieringError> {
    let mut checks = short_chains(tier, cut, is_tiered);
    while let Some(checked) = checks.next().await {
        match checked {
            Ok(Some(finding)) => return Ok(Some(finding.detail)),
            // Damage does not show that the bucket is stale.
            Err(error) if !error.is_corruption() => return Err(error),
            _ => {}
        }
    }
    Ok(None)
}

fn is_tiered(log: &CutLog) -> bool {
    log.tiered_end > log.log_start_offset
}

fn short_chains<'a>(
    tier: &'a RemoteTier,
    cut: &'a Cut,
    is_wanted: fn(&CutLog) -> bool,
) -> BoxStream<'a, Result<Option<Finding>, TieringError>> {
    let mut checks = Vec::new();
    for (topic_id, topic) in &cut.topics {
        for (partition, log) in (0..).zip(&topic.partitions) {
            if is_wanted(log) {
                let id = RemotePartitionId {
                    topic_id: *topic_id,
                    topic: topic.name.to_string(),
                    partition,
                };
                checks.push(check_chain(tier, id, log, cut.number));
            }
        }
    }
    stream::iter(checks).buffered(PARALLEL_REQUESTS).boxed()
}

async fn check_chain(
    tier: &RemoteTier,
    id: RemotePartitionId,
    log: &CutLog,
    cut: u64,
) -> Result<Option<Finding>, TieringError> {
    let keys = PartitionKeys::new(tier.cluster_id(), id.topic_id, id.partition)?;
    let name = format!("{}-{}", id.topic, id.partition);
    let view = tier.peek(id).await?.view();
    // A deletion or the end of the topic's tiering may have emptied the chain since.
    let is_emptied =
        view.manifest().deleted || view.manifest().number > 0 && view.end_offset().is_none();
    let gap = Layout::of(log, ChainRange::of(&view, log), |_| false).missing_in_chain;
    let gap = gap.filter(|gap| !is_emptied && (gap.start < log.tiered_end || log.has_hole()));
    Ok(gap.map(|gap| {
        let why = format!(
            "the chain of {name} lacks the offsets {} to {}, which cut {cut} needs",
            gap.start,
            gap.end - 1,
        );
        Finding::new(FindingKind::Missing, keys.prefix(), why)
    }))
}

/// Adds a finding for each problem that would affect a rebuild.
pub async fn verify_cuts(bucket: &Arc<Bucket>, findings: &mut Findings) {
    let errors = match CutStore::clusters(bucket).await {
        Ok(ids) => {
            let mut errors = Vec::new();
            for id in ids {
                let checked = CutStore::new(Arc::clone(bucket), &id).verify().await;
                errors.extend(checked.unwrap_or_else(|error| vec![error]));
            }
            errors
        }
        Err(error) => vec![error],
    };
    for error in errors {
        let (kind, key) = match &error {
            CutError::Missing { key } => (FindingKind::Missing, key.as_str()),
            CutError::Damaged { key, .. } => (FindingKind::Corrupt, key.as_str()),
            CutError::Newer { key, .. } => (FindingKind::NewerVersion, key.as_str()),
            CutError::Bucket(error) => (FindingKind::Unreadable, error.key()),
            CutError::Outpaced(_) | CutError::Cancelled | CutError::Violated(_) => continue,
        };
        findings.add(Finding::new(kind, key, format!("in a cut: {error}")));
    }
}

impl CutStore {
    async fn verify(&self) -> Result<Vec<CutError>, CutError> {
        let cut = self.newest().await?;
        let checks = stream::iter(cut.all_objects())
            .map(|object| async move { Some((object.id, self.get(object).await.err()?)) })
            .buffer_unordered(PARALLEL_OBJECTS);
        let mut failed: Vec<_> = checks.filter_map(std::future::ready).collect().await;
        if !failed.is_empty() {
            let newest = self.newest().await?;
            failed.retain(|(id, _)| newest.all_objects().any(|object| object.id == *id));
        }
        Ok(failed.into_iter().map(|(_, error)| error).collect())
    }

    async fn newest(&self) -> Result<Cut, CutError> {
        let mut missing = None;
        loop {
            let number = self.numbers().await?.last().copied().unwrap_or(0);
            match self.read(number).await {
                Err(CutError::Missing { .. }) if missing != Some(number) => missing = Some(number),
                read => return read,
            }
        }
    }
}
