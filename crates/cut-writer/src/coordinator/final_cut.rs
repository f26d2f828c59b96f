//! The cut that the only broker of a cluster takes when it stops cleanly.

use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::Metadata;

use crate::bucket_id;
use crate::coordinator::capture::Brokers;
use crate::coordinator::commit::{Coordinator, CutFailure};
use crate::coordinator::{heartbeats, next_cut};
use crate::messages::Peers;
use crate::participant::Participant;

const MAX_WAIT: Duration = Duration::from_secs(10);
/// The number of topics that a line names.
const MAX_NAMES: usize = 100;

/// Takes a cut, and logs what the bucket still lacks.
pub async fn take_final_cut(
    own: &Arc<Participant>,
    metadata: &Metadata,
    peers: impl Peers + 'static,
) {
    let is_enabled = own.host.config.get().strandline.recovery_interval_ms > 0;
    if own.cut_store.is_none() || !is_enabled {
        return;
    }
    let brokers = Brokers::new(own, metadata, peers);
    let error = match own.host.clock.timeout(MAX_WAIT, take(&brokers)).await {
        Ok(Ok(unexported)) if unexported.is_empty() => {
            return tracing::info!("took a final cut: the bucket has all records");
        }
        Ok(Ok(unexported)) => {
            let topics = unexported.len();
            let first = &unexported[..unexported.len().min(MAX_NAMES)];
            return tracing::info!(
                topics,
                ?first,
                "took a final cut: some records stay out of the bucket"
            );
        }
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("it has not finished within {MAX_WAIT:?}"),
    };
    let since_ms = own.metrics.recovery_point_ms();
    tracing::warn!(
        error,
        since_ms,
        "cannot take a final cut: the records since the last cut are only on this node's disks"
    );
}

async fn take(brokers: &Brokers) -> Result<Vec<(String, String)>, CutFailure> {
    let own = &brokers.own;
    let image = brokers.metadata.image();
    let unusable = || CutFailure::Brokers("the broker cannot use the bucket".to_owned());
    let tier = own.host.replicas.tier().filter(|tier| !tier.is_locked());
    let (tier, cut_store) = tier.zip(own.cut_store.as_ref()).ok_or_else(unusable)?;
    let identity = bucket_id::find_identity(tier, &image, &own.host.config.get().store_url)
        .await
        .map_err(|error| CutFailure::Brokers(error.to_string()))?;
    let identity =
        identity.filter(|identity| image.bucket().is_some_and(|known| known.id == identity.id));
    let coordinator = Coordinator {
        brokers,
        cut_store,
        identity: &identity.ok_or_else(unusable)?,
    };
    let mut newest = None;
    // The cut of an interrupted attempt may still arrive, or a partition may be offline.
    if coordinator.take_cut(&mut newest, false).await.is_err() {
        coordinator.take_cut(&mut newest, true).await?;
    }
    heartbeats::record(brokers, newest.as_ref()).await;
    Ok(newest.map_or_else(Vec::new, |newest| next_cut::unexported(&newest.cut, &image)))
}
