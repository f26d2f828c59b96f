//! Checks that the bucket works and is the cluster's before the cold tier uses it.
//!
//! A store that refuses the check stops the start. A store that does not answer does not: the broker serves its local records and
//! checks later. Until then the tier is locked, so nothing is uploaded and no leader deletes a local copy.

use std::time::Duration;

use strandline_bucket::StoreKind;
use strandline_env::random_uuid;
use strandline_hosting::vouching;
use strandline_metadata::Metadata;
use strandline_telemetry::Throttle;
use strandline_tiering::{BucketIdentity, LastRun, RemoteTier};

use crate::broker::Broker;
use crate::server::error::ServerError;

/// How long a start waits for a store on the network.
const START_WAIT: Duration = Duration::from_secs(3);
/// Time between two later checks.
const RETRY: Duration = Duration::from_secs(2);
/// Time between two log lines about a check that fails, in ms.
const REPEATED_LINE_INTERVAL_MS: i64 = 60_000;

/// What a check finds in the bucket.
pub(super) struct Found {
    pub(super) identity: BucketIdentity,
    pub(super) last_run: Option<LastRun>,
}

/// Probes the store, and reads which bucket it is and what it knows of this broker.
pub(super) async fn check(
    metadata: &Metadata,
    tier: &RemoteTier,
    url: &str,
) -> Result<Found, ServerError> {
    let probed = tier.bucket().probe().await;
    probed.map_err(|source| ServerError::Bucket {
        url: url.to_owned(),
        source,
    })?;
    Ok(Found {
        identity: identify_bucket(metadata, tier, url).await?,
        last_run: tier.last_run().await?,
    })
}

/// Notes this run in the bucket, and lets the partitions use it.
pub(super) async fn unlock(tier: &RemoteTier, broker_epoch: i64) -> Result<(), ServerError> {
    tier.note_run(LastRun {
        broker_epoch,
        has_ended: false,
    })
    .await?;
    tier.set_locked(false);
    Ok(())
}

/// Runs a step of the start that needs the store. Returns `None` if the store does not answer.
pub(super) async fn if_reachable<T>(
    tier: &RemoteTier,
    url: &str,
    step: impl Future<Output = Result<T, ServerError>>,
) -> Result<Option<T>, ServerError> {
    let bucket = tier.bucket();
    if bucket.kind() == StoreKind::LocalDirectory {
        return step.await.map(Some);
    }
    let error = match bucket.clock().timeout(START_WAIT, step).await {
        Ok(Err(error)) if is_outage(&error) => cause(&error),
        Ok(result) => return result.map(Some),
        Err(_) => format!("no answer within {START_WAIT:?}"),
    };
    tracing::warn!(
        %url, error,
        "starting without the object store: uploads, cold reads and logs that may lack records wait until it answers"
    );
    Ok(None)
}

/// Checks the bucket of a broker that started without it. Returns only if the broker must stop.
pub(super) async fn check_later(broker: &Broker) -> ServerError {
    let lines = Throttle::new(REPEATED_LINE_INTERVAL_MS);
    let url = broker.config.get().store_url.clone();
    let mut must_compare = broker.vouches_without_bucket;
    while let Some(tier) = broker.replicas.tier().filter(|tier| tier.is_locked()) {
        match try_unlock(broker, tier, &url, &mut must_compare).await {
            Ok(()) => tracing::info!(%url, "the object store answers and passed its check"),
            Err(ServerError::RolledBack) => return ServerError::RolledBack,
            Err(error) => {
                if lines.pass(broker.clock.monotonic_ms()).is_some() {
                    let error = cause(&error);
                    tracing::error!(%url, error, "cannot use the object store yet: records stay on the local disks");
                }
                broker.clock.sleep(RETRY).await;
            }
        }
    }
    std::future::pending().await
}

async fn try_unlock(
    broker: &Broker,
    tier: &RemoteTier,
    url: &str,
    must_compare: &mut bool,
) -> Result<(), ServerError> {
    let Found { identity, last_run } = check(&broker.metadata, tier, url).await?;
    let used = broker.metadata.use_bucket(
        broker.node_id,
        identity.id,
        identity.originals,
        url.to_owned(),
    );
    used.await?;
    // Only once: a later attempt may find the note of this run.
    if std::mem::take(must_compare)
        && let Some(run) = last_run
        && !vouching::confirm(&broker.host(), run).await
    {
        return Err(ServerError::RolledBack);
    }
    unlock(tier, broker.broker_epoch).await
}

fn is_outage(error: &ServerError) -> bool {
    match error {
        ServerError::Bucket { source, .. } => source.is_retriable(),
        ServerError::Tier(source) => source.is_retriable(),
        _ => false,
    }
}

fn cause(error: &dyn std::error::Error) -> String {
    error.source().unwrap_or(error).to_string()
}

/// Which bucket the broker has. An empty one becomes the cluster's only if nothing can be in another one: its chain of
/// manifests would begin anew, and what is in the other bucket would be deleted in the end.
async fn identify_bucket(
    metadata: &Metadata,
    tier: &RemoteTier,
    url: &str,
) -> Result<BucketIdentity, ServerError> {
    // Before the bucket is read: what the metadata know was written there before.
    let image = metadata.image();
    if let Some(found) = tier.find_identity().await? {
        return Ok(found);
    }
    match image.bucket() {
        Some(known) if !image.topics().is_empty() => Err(ServerError::EmptyBucket {
            url: url.to_owned(),
            known: known.url.clone(),
            id: known.id,
            key: tier.identity_key(),
        }),
        _ => Ok(tier.identity(random_uuid()).await?),
    }
}
