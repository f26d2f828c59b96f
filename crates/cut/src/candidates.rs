//! Tells the originals in a bucket from the copies that drills have left. It only reads. Rules: H-6.

use std::sync::Arc;

use strandline_bucket::Bucket;
use strandline_tiering::CopyMark;

use crate::error::CutError;
use crate::heartbeat::has_outlived;
use crate::store::CutStore;

/// Removes the marked copies from `cluster_ids`, unless no cluster would remain. A copy stays if it has
/// outlived an original, because it may have taken over production.
pub async fn without_drills(
    bucket: &Arc<Bucket>,
    cluster_ids: Vec<String>,
) -> Result<Vec<String>, CutError> {
    if cluster_ids.len() < 2 {
        return Ok(cluster_ids);
    }
    let mut originals = Vec::new();
    let mut copies = Vec::new();
    for id in &cluster_ids {
        let heartbeat = CutStore::new(Arc::clone(bucket), id).heartbeat().await?;
        match CopyMark::is_on(bucket, id).await? {
            true => copies.push((id, heartbeat)),
            false => originals.push((id, heartbeat)),
        }
    }
    if !originals.is_empty() {
        copies.retain(|(_, copy)| {
            originals
                .iter()
                .any(|(_, original)| has_outlived(*copy, *original))
        });
    }
    let kept = originals.into_iter().chain(copies);
    Ok(kept.map(|(id, _)| id.clone()).collect())
}
