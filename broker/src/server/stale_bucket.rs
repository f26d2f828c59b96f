//! Keeps a starting node from using a location that lacks what the cluster has written. Rules: H-6, H-14.
//!
//! A copy that the cloud's own tool has made keeps the bucket's id, and so does the original after a move. So the
//! checks compare the location with the newest cut that the metadata knows. A node with a changed
//! `strandline.store.url`, account or endpoint refuses a stale location. Any other serves, and waits for the cut.

use strandline_cut::{BrokerRun, CutError, CutStore, find_short_chain};
use strandline_metadata::{Image, KnownCut, location};
use strandline_tiering::AcceptedLoss;

use crate::server::error::{ServerError, StaleBucket};
use crate::server::shared_location::{self, Former, Others, Silence};
use crate::server::split_brain::SplitBrainCheck;

/// Fails unless the location has the recorded cut or a newer one, or may continue without it. Returns
/// that cut. Writes nothing.
pub(super) async fn require_cut(
    node: &SplitBrainCheck<'_>,
) -> Result<Option<KnownCut>, ServerError> {
    let image = node.metadata.image();
    let Some(cut) = image.cuts().cut else {
        return Ok(None);
    };
    let cut_store = node.cut_store();
    let consent = AcceptedLoss(node.tier);
    if cut_store.has_reached(cut.number, cut.taken_ms).await?
        || consent.covers(cut.number).await?
        // A cluster without topics may begin in a new bucket.
        || image.topics().is_empty() && cut_store.numbers().await?.is_empty()
    {
        return Ok(Some(cut));
    }
    Err(match former(node, &image) {
        Some(former) => stale(node, former, cut.number, lacks(cut)),
        None => ServerError::LacksCut {
            url: node.config.store_url.clone(),
            cut: cut.number,
            key: consent.key(),
        },
    })
}

/// Like [`require_cut`], but leaves an empty or foreign bucket to the checks that name these causes.
pub(super) async fn reject_older_copy(
    node: &SplitBrainCheck<'_>,
) -> Result<Option<KnownCut>, ServerError> {
    let checked = require_cut(node).await;
    let is_stale = matches!(
        checked,
        Err(ServerError::StaleBucket(_) | ServerError::LacksCut { .. })
    );
    if is_stale && !has_held_cluster(node).await? {
        return Ok(None);
    }
    checked
}

/// Returns `true` if the location has the cluster's id, and no operator has written that into an empty bucket.
async fn has_held_cluster(node: &SplitBrainCheck<'_>) -> Result<bool, ServerError> {
    let known = node.metadata.image().bucket().map(|known| known.id);
    let ids = node.tier.find_identity().await?.zip(known);
    if !ids.is_some_and(|(found, id)| found.id == id || found.originals.contains(&id)) {
        return Ok(false);
    }
    let cut_store = node.cut_store();
    if !cut_store.numbers().await?.is_empty() {
        return Ok(true);
    }
    // A cluster that has moved before its first cut has left only runs, which are newer than its id.
    let id = node.tier.bucket().head(&node.tier.identity_key()).await;
    let id_ms = id.map_err(CutError::from)?.last_modified_ms;
    let runs = recorded_runs(node, &cut_store).await?;
    Ok(runs.iter().any(|run| run.modified_ms > id_ms)
        || !cut_store.discover().await?.partitions.is_empty())
}

/// Fails if the node's URL differs from the cluster's, or its endpoint from that of its last run, and its location
/// is stale or would become so.
pub(super) async fn check_changed_url(
    node: &SplitBrainCheck<'_>,
    silence: Silence,
) -> Result<(), ServerError> {
    let image = node.metadata.image();
    if let Some(former) = former(node, &image) {
        check_new_location(node, former, silence).await?;
    }
    if let Some(endpoint) = node.tier.bucket().endpoint()
        && let Err(error) = location::settle_endpoint(node.config, endpoint)
    {
        tracing::debug!(%error, "cannot record the store's endpoint: the next start checks again");
    }
    Ok(())
}

/// Returns where the cluster's topics were, if the node's settings name another location.
fn former<'i>(node: &SplitBrainCheck<'_>, image: &'i Image) -> Option<Former<'i>> {
    let known = image.bucket().filter(|_| !image.topics().is_empty())?;
    if known.url != node.config.store_url {
        return Some(Former::Url(&known.url));
    }
    let endpoint = node.tier.bucket().endpoint()?;
    location::has_other_endpoint(node.config, endpoint).then_some(Former::Endpoint)
}

async fn check_new_location(
    node: &SplitBrainCheck<'_>,
    former: Former<'_>,
    silence: Silence,
) -> Result<(), ServerError> {
    let image = node.metadata.image();
    let cut_store = node.cut_store();
    let mut is_accepted = false;
    if let Some(cut) = image.cuts().cut
        && !cut_store.has_reached(cut.number, cut.taken_ms).await?
    {
        require_consent(node, former, cut.number, lacks(cut)).await?;
        is_accepted = true;
    }
    let silence = if is_accepted {
        Silence::Accept
    } else {
        silence
    };
    if shared_location::check(node, &cut_store, former, silence).await? == Others::UseIt {
        return Ok(());
    }
    // The others may have taken a cut before they stopped.
    let newest = node.metadata.image().cuts().cut;
    if let Some(cut) = newest.filter(|_| newest != image.cuts().cut)
        && !cut_store.has_reached(cut.number, cut.taken_ms).await?
    {
        return require_consent(node, former, cut.number, lacks(cut)).await;
    }
    // A tool that copies a live bucket reaches the cuts last.
    if !is_accepted
        && let Some(cut) = cut_store.newest_readable().await?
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
    Err(stale(node, former, cut, why))
}

fn stale(node: &SplitBrainCheck<'_>, former: Former<'_>, cut: u64, why: String) -> ServerError {
    ServerError::StaleBucket(Box::new(StaleBucket {
        url: node.config.store_url.clone(),
        known: former.to_string(),
        why,
        cut,
        key: AcceptedLoss(node.tier).key(),
    }))
}

fn lacks(cut: KnownCut) -> String {
    format!("it lacks cut {}", cut.number)
}

/// Records the consent to the loss of a whole bucket, which an operator gives by writing its id.
pub(super) async fn note_lost_bucket(
    node: &SplitBrainCheck<'_>,
    has_run: bool,
) -> Result<(), ServerError> {
    let image = node.metadata.image();
    let Some(known) = image.bucket().filter(|_| !image.topics().is_empty()) else {
        return Ok(());
    };
    let is_same_url = known.url == node.config.store_url;
    let cut = image.cuts().cut.map_or(0, |cut| cut.number);
    let cut_store = node.cut_store();
    // A copy, even an unfinished one, has partitions. Before the first cut, only the runs tell the
    // bucket of a young cluster from a lost one.
    if (is_same_url && cut > 0 || !has_run)
        && cut_store.newest_from(cut).await?.is_none()
        && cut_store.numbers().await?.is_empty()
        && (cut > 0 || recorded_runs(node, &cut_store).await?.is_empty())
        && cut_store.discover().await?.partitions.is_empty()
    {
        AcceptedLoss(node.tier).assume(cut).await?;
    }
    Ok(())
}

async fn recorded_runs(
    node: &SplitBrainCheck<'_>,
    cut_store: &CutStore,
) -> Result<Vec<BrokerRun>, ServerError> {
    let image = node.metadata.image();
    let brokers = image.cluster().brokers();
    let keys = brokers.map(|broker| node.tier.last_run_key_of(broker.id));
    Ok(cut_store.runs(keys.collect()).await?)
}
