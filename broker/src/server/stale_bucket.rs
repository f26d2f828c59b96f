//! Refuses a changed `strandline.store.url`, account or endpoint unless its location has all that the cluster has written. Rules: H-6, H-14.
//!
//! A copy that the cloud's own tool has made keeps the bucket's id. So the check compares the location with the
//! newest cut that the metadata knows. At the same URL and endpoint, only the affected partitions stop.

use std::sync::Arc;

use strandline_metadata::{HEARTBEAT_LEVEL, KnownCut, METADATA_VERSION};
use strandline_node::location;
use strandline_recovery::{Catalogue, find_short_chain};
use strandline_tiering::AcceptedLoss;

use crate::server::error::{ServerError, StaleBucket};
use crate::server::shared_location::{self, Former, Others, Silence};
use crate::server::split_brain::SplitBrainCheck;

/// Fails if the node's URL differs from the cluster's, or its endpoint from that of its last run, and its location
/// is stale or would become so.
pub(super) async fn check_changed_url(
    node: &SplitBrainCheck<'_>,
    silence: Silence,
) -> Result<(), ServerError> {
    let image = node.metadata.image();
    if let Some(known) = image.bucket().filter(|_| !image.topics().is_empty()) {
        if known.url != node.config.store_url {
            check_new_location(node, Former::Url(&known.url), silence).await?;
        } else if has_other_endpoint(node) {
            check_new_location(node, Former::Endpoint, silence).await?;
        } else if let Some(cut) = image.export().cut.filter(|_| node.config.is_in_cluster()) {
            // The other brokers may have moved to another endpoint without this one.
            let catalogue =
                Catalogue::new(Arc::clone(node.tier.bucket()), node.metadata.cluster_id());
            if catalogue.newest_from(cut.number).await?.is_none() {
                shared_location::check(node, &catalogue, Former::Unknown, Silence::Accept).await?;
            }
        }
    }
    if let Some(endpoint) = node.tier.bucket().endpoint()
        && let Err(error) = location::settle_endpoint(node.config, endpoint)
    {
        tracing::debug!(%error, "cannot record the store's endpoint: the next start checks again");
    }
    Ok(())
}

fn has_other_endpoint(node: &SplitBrainCheck<'_>) -> bool {
    let endpoint = node.tier.bucket().endpoint();
    endpoint.is_some_and(|endpoint| location::has_other_endpoint(node.config, endpoint))
}

async fn check_new_location(
    node: &SplitBrainCheck<'_>,
    former: Former<'_>,
    silence: Silence,
) -> Result<(), ServerError> {
    let image = node.metadata.image();
    let catalogue = Catalogue::new(Arc::clone(node.tier.bucket()), node.metadata.cluster_id());
    let lacks_cut = |cut: KnownCut| format!("it lacks cut {}", cut.number);
    let mut is_accepted = false;
    if let Some(cut) = image.export().cut
        && !catalogue.has_reached(cut.number, cut.taken_ms).await?
    {
        require_consent(node, former, cut.number, lacks_cut(cut)).await?;
        is_accepted = true;
    }
    let silence = if is_accepted {
        Silence::Accept
    } else {
        silence
    };
    if shared_location::check(node, &catalogue, former, silence).await? == Others::UseIt {
        return Ok(());
    }
    // The others may have taken a cut before they stopped.
    let newest = node.metadata.image().export().cut;
    if let Some(cut) = newest.filter(|_| newest != image.export().cut)
        && !catalogue.has_reached(cut.number, cut.taken_ms).await?
    {
        return require_consent(node, former, cut.number, lacks_cut(cut)).await;
    }
    // A tool that copies a live bucket reaches the cuts last.
    if !is_accepted
        && let Some(cut) = catalogue.newest_readable().await?
        && let Some(why) = find_short_chain(node.tier, &cut).await?
    {
        return require_consent(node, former, cut.number, why).await;
    }
    Ok(())
}

async fn require_consent(
    node: &SplitBrainCheck<'_>,
    former: Former<'_>,
    cut: u64,
    why: String,
) -> Result<(), ServerError> {
    let consent = AcceptedLoss(node.tier);
    let url = &node.config.store_url;
    if consent.claim().await? == Some(cut) {
        tracing::warn!(%url, why, "continuing on a stale bucket, whose loss an operator has accepted: consumers will skip the missing records");
        return Ok(());
    }
    Err(ServerError::StaleBucket(Box::new(StaleBucket {
        url: url.clone(),
        known: former.to_string(),
        why,
        cut,
        key: consent.key(),
    })))
}

/// Decides what a location without the newest cut means, if the node starts on it at all.
pub(super) async fn note_missing_cuts(
    node: &SplitBrainCheck<'_>,
    has_run: bool,
) -> Result<(), ServerError> {
    let image = node.metadata.image();
    let Some(known) = image.bucket().filter(|_| !image.topics().is_empty()) else {
        return Ok(());
    };
    let is_same_url = known.url == node.config.store_url;
    let cut = image.export().cut.map_or(0, |cut| cut.number);
    // Below this level, the metadata does not know whether the cluster has a cut.
    let expects_cuts = cut > 0
        || image.features().level(METADATA_VERSION) < HEARTBEAT_LEVEL
            && node.config.strandline.recovery_interval_ms > 0;
    let catalogue = Catalogue::new(Arc::clone(node.tier.bucket()), node.metadata.cluster_id());
    if has_run && !expects_cuts || catalogue.newest_from(cut).await?.is_some() {
        return Ok(());
    }
    let consent = AcceptedLoss(node.tier);
    // An operator accepts the loss of a whole bucket by writing its id. A copy, even an unfinished one, has partitions.
    if catalogue.numbers().await?.is_empty()
        && (is_same_url && expects_cuts || !has_run)
        && (cut > 0 || !has_recorded_runs(node, &catalogue).await?)
        && catalogue.discover().await?.partitions.is_empty()
    {
        consent.assume(cut).await?;
    }
    if is_same_url && cut > 0 && consent.withhold().await? {
        tracing::warn!(
            cut,
            key = consent.key(),
            "the bucket lacks the cluster's newest cut, and may be a stale copy: partitions that miss tiered records stop their uploads. Copy the newer objects back and delete this key, or write the cut's number to it to accept the loss"
        );
    }
    Ok(())
}

/// Before the first cut, only these records tell the bucket of a young cluster from a lost one.
async fn has_recorded_runs(
    node: &SplitBrainCheck<'_>,
    catalogue: &Catalogue,
) -> Result<bool, ServerError> {
    let image = node.metadata.image();
    let brokers = image.cluster().brokers();
    let keys = brokers.map(|broker| node.tier.last_run_key_of(broker.id));
    Ok(!catalogue.runs(keys.collect()).await?.is_empty())
}
