//! Writes the bucket's id again after a lifecycle rule or a person has removed it. Rules: H-6.
//!
//! **Consistency**: the id is written with put-if-absent, so it never replaces that of a rebuild.

use std::sync::Arc;

use strandline_cut::{CutError, CutStore};
use strandline_metadata::{BucketRecord, Image};
use strandline_tiering::{
    AcceptedLoss, BucketIdentity, RemotePartitionId, RemoteTier, TieringError, partition_prefixes,
};

/// Why the id is unknown.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The id or a manifest cannot be read or written.
    #[error(transparent)]
    Tier(#[from] TieringError),
    /// The cuts cannot be read.
    #[error(transparent)]
    CutStore(#[from] CutError),
}

/// Returns the identity of the location at `url`. A missing id is restored if the location proves to be the cluster's.
pub async fn find_identity(
    tier: &RemoteTier,
    image: &Image,
    url: &str,
) -> Result<Option<BucketIdentity>, IdentityError> {
    let found = tier.find_identity().await?;
    let Some(known) = image.bucket().filter(|_| found.is_none()) else {
        return Ok(found);
    };
    if !holds_cluster(tier, image, known, url).await? {
        return Ok(None);
    }
    let restored = tier.identity(known.id).await?;
    tracing::warn!(
        key = tier.identity_key(),
        "the bucket's id was missing, and is written again: check for a lifecycle rule, which can also delete records"
    );
    Ok(Some(restored))
}

async fn holds_cluster(
    tier: &RemoteTier,
    image: &Image,
    known: &BucketRecord,
    url: &str,
) -> Result<bool, IdentityError> {
    let cut_store = CutStore::new(Arc::clone(tier.bucket()), tier.cluster_id());
    let is_same_url = known.url == url;
    let Some(newest) = cut_store.newest_readable().await? else {
        let is_proven = is_same_url && has_manifest(tier, image).await?;
        // An id without cuts would otherwise count as an operator's consent to the loss of the bucket.
        if is_proven && image.cuts().cut.is_some() {
            AcceptedLoss(tier).withhold().await?;
        }
        return Ok(is_proven);
    };
    if newest.bucket_id != known.id {
        return Ok(false);
    }
    Ok(match image.cuts().cut {
        Some(cut) => cut_store.has_reached(cut.number, cut.taken_ms).await?,
        None => is_same_url,
    })
}

/// Returns `true` if one of the cluster's partitions has a chain.
async fn has_manifest(tier: &RemoteTier, image: &Image) -> Result<bool, TieringError> {
    for (topic_id, partition) in partition_prefixes(tier.bucket(), tier.cluster_id()).await? {
        let Some(topic) = image.topics().by_id(topic_id) else {
            continue;
        };
        let id = RemotePartitionId {
            topic_id,
            topic: topic.name().to_string(),
            partition,
        };
        match tier.peek(id).await {
            Ok(chain) if chain.view().manifest().number > 0 => return Ok(true),
            Err(error) if !error.is_corruption() => return Err(error),
            _ => {}
        }
    }
    Ok(false)
}
