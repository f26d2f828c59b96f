//! Checks that the bucket works and belongs to this cluster before the cold tier uses it.
//!
//! Startup fails if the check finds a problem. If the store is only unreachable, or the cluster seems
//! to have left it, the broker serves its local records and checks again later. Until then the tier
//! is locked, so nothing is uploaded and no leader deletes a local copy.

mod location_claims;

use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::{BucketErrorKind, Diagnosis, StoreKind};
use strandline_config::BrokerConfig;
use strandline_cut::{CutError, CutStore};
use strandline_env::random_uuid;
use strandline_hosting::completeness;
use strandline_metadata::{KnownCut, Metadata};
use strandline_tiering::{BucketIdentity, LastRun, RemoteTier};
use strandline_types::BrokerId;

use crate::broker::Broker;
use crate::server::error::ServerError;
use crate::server::formation::Gate;
use crate::server::shared_location::Silence;
use crate::server::split_brain::SplitBrainCheck;
use crate::server::{older_metadata, stale_bucket};

/// How long startup waits for a remote store.
pub(super) const START_WAIT: Duration = Duration::from_secs(3);
/// A new node has no records to serve, so it waits for the result of the check even if the store is slow.
const FIRST_START_WAIT: Duration = Duration::from_secs(30);
/// How long startup waits for the newest cut and its metadata, once the store has responded.
const CUT_WAIT: Duration = Duration::from_secs(10);
/// Interval between checks after startup.
const RETRY: Duration = Duration::from_secs(2);

/// The result of a successful check.
pub(super) struct CheckedBucket {
    pub(super) identity: BucketIdentity,
    pub(super) last_run: Option<LastRun>,
    /// Whether the node must wait to be sure that it has no twin.
    pub(super) may_be_copy: bool,
    /// The recorded cut, if the location is known to have it.
    cut: Option<KnownCut>,
}

/// Checks the bucket. Returns `None` if there is no cold tier or its store is unreachable.
pub(super) async fn check_at_start<'t>(
    config: &BrokerConfig,
    metadata: &Metadata,
    tier: Option<&'t RemoteTier>,
    gate: &Gate,
    expects_store: bool,
) -> Result<Option<(&'t RemoteTier, CheckedBucket)>, ServerError> {
    let Some(tier) = tier else { return Ok(None) };
    let node_id = BrokerId(config.settings.node_id);
    let previous_epoch = metadata
        .image()
        .cluster()
        .broker(node_id)
        .map(|broker| broker.epoch);
    let split_brain = SplitBrainCheck {
        config,
        metadata,
        tier,
        previous_epoch,
    };
    older_metadata::note_start(&split_brain);
    if let Some(why) = tier.bucket().objection() {
        tracing::warn!(url = %config.store_url, "a new node would refuse this object store: {why}");
    }
    let wait = if expects_store {
        FIRST_START_WAIT
    } else {
        START_WAIT
    };
    let Some(found) = if_reachable(tier, &config.store_url, wait, check(&split_brain)).await?
    else {
        return Ok(None);
    };
    let waits = async {
        gate.admit_formed(metadata, true).await?;
        if found.may_be_copy {
            split_brain.wait().await?;
        }
        stale_bucket::check_changed_url(&split_brain, Silence::Refuse).await
    };
    match waits.await {
        Err(error) if is_outage(&error) => return Ok(None),
        waited => waited?,
    }
    let compared = older_metadata::compare(&split_brain, found.last_run, found.may_be_copy);
    let Some(changes) = if_reachable(tier, &config.store_url, CUT_WAIT, compared).await? else {
        return Ok(None);
    };
    match older_metadata::correct(&split_brain, &changes).await {
        Err(error) if is_outage(&error) => Ok(None),
        corrected => corrected.map(|()| Some((tier, found))),
    }
}

/// Probes the store unless it is stale, then reads the bucket's identity and its record of this broker's last run.
async fn check(split_brain: &SplitBrainCheck<'_>) -> Result<CheckedBucket, ServerError> {
    let tier = split_brain.tier;
    let url = &split_brain.config.store_url;
    let unusable = |source| ServerError::Bucket {
        url: url.clone(),
        source,
    };
    let cut = match stale_bucket::reject_older_copy(split_brain).await {
        Err(ServerError::CutStore(CutError::Bucket(source))) => Err(unusable(source)),
        checked => checked,
    }?;
    tier.bucket().probe().await.map_err(unusable)?;
    let identity = identify_bucket(split_brain.metadata, tier, url).await?;
    let last_run = tier.last_run().await?;
    if cut.is_none() {
        stale_bucket::note_lost_bucket(split_brain, last_run.is_some()).await?;
    }
    Ok(CheckedBucket {
        identity,
        last_run,
        may_be_copy: split_brain.is_needed(last_run).await?,
        cut,
    })
}

/// Records this run in the bucket and unlocks the tier.
pub(super) async fn unlock(
    split_brain: &SplitBrainCheck<'_>,
    broker_epoch: i64,
    found: &CheckedBucket,
) -> Result<(), ServerError> {
    // The image is current after the registration, and other brokers may have taken a cut since the check.
    if split_brain.metadata.image().cuts().cut != found.cut {
        stale_bucket::require_cut(split_brain).await?;
    }
    location_claims::yield_to_others(split_brain).await?;
    split_brain
        .tier
        .note_run(LastRun {
            broker_epoch,
            has_ended: false,
        })
        .await?;
    location_claims::claim(split_brain).await?;
    split_brain.settle(broker_epoch, found.may_be_copy).await?;
    split_brain.tier.set_locked(false);
    Ok(())
}

/// Runs a startup step that needs the store. Returns `None` if the store is unreachable, or may be stale.
pub(super) async fn if_reachable<T>(
    tier: &RemoteTier,
    url: &str,
    wait: Duration,
    step: impl Future<Output = Result<T, ServerError>>,
) -> Result<Option<T>, ServerError> {
    let bucket = tier.bucket();
    let is_remote = bucket.kind() != StoreKind::LocalDirectory;
    let result = match is_remote {
        true => bucket.clock().timeout(wait, step).await,
        false => Ok(step.await),
    };
    let error = match result {
        // `check_later` logs these.
        Ok(Err(ServerError::LacksCut { .. } | ServerError::OtherLocation(_))) => return Ok(None),
        Ok(Err(error)) if is_remote && is_outage(&error) => cause(&error),
        // An unsuitable store's error has its own advice.
        Ok(Err(ServerError::Bucket { url, source }))
            if source.kind() != BucketErrorKind::Unsuitable =>
        {
            let why = Diagnosis::of(&source, bucket.kind()).to_string();
            return Err(ServerError::HopelessStore { url, why });
        }
        Ok(result) => return result.map(Some),
        Err(_) => format!("no response within {wait:?}"),
    };
    tracing::warn!(
        %url, error,
        "starting without the object store: uploads, cold reads and partitions that may lack records must wait until it is reachable"
    );
    Ok(None)
}

/// Retries the bucket check if it has not passed at startup. Returns only if the broker
/// must stop.
pub(super) async fn check_later(broker: &Broker) -> ServerError {
    let url = broker.config.get().store_url.clone();
    let mut must_compare = broker.is_complete_without_bucket;
    if broker.replicas.tier().is_some_and(|tier| tier.is_locked()) {
        let config = broker.config.get();
        let epoch = broker.broker_epoch;
        let _ = broker
            .io
            .run(move || older_metadata::note_run(&config, epoch))
            .await;
    }
    while let Some(tier) = broker.replicas.tier().filter(|tier| tier.is_locked()) {
        match try_unlock(broker, tier, &url, &mut must_compare).await {
            Ok(()) => tracing::info!(%url, "the object store is reachable and passed its check"),
            Err(
                fatal @ (ServerError::RolledBack | ServerError::Rebuilt | ServerError::Twin(_)),
            ) => return fatal,
            Err(error) => {
                tier.set_failed_check(needs_operator(&error));
                let error = cause(&error);
                tracing::error!(%url, error, "cannot use the object store yet: records stay on the local disks");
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
    let config = broker.config.get();
    let metadata = &broker.metadata;
    // A failed `unlock` may have recorded this run already.
    let recorded = tier
        .last_run()
        .await?
        .map(|run| run.broker_epoch)
        .filter(|epoch| *epoch == broker.broker_epoch);
    let split_brain = SplitBrainCheck {
        config: &config,
        metadata,
        tier,
        previous_epoch: recorded.or(broker.previous_epoch),
    };
    // This spares the other copy a probe at each attempt.
    location_claims::yield_to_others(&split_brain).await?;
    let found = check(&split_brain).await?;
    let CheckedBucket {
        ref identity,
        last_run,
        may_be_copy,
        ..
    } = found;
    Gate::new(Arc::clone(&config), &broker.clock)
        .admit_formed(metadata, false)
        .await?;
    if may_be_copy {
        split_brain.wait().await?;
    }
    stale_bucket::check_changed_url(&split_brain, Silence::Accept).await?;
    let used = broker.metadata.use_bucket(
        broker.node_id,
        identity.id,
        identity.originals.clone(),
        url.to_owned(),
    );
    used.await?;
    let changes = older_metadata::compare(&split_brain, last_run, may_be_copy).await?;
    older_metadata::correct(&split_brain, &changes).await?;
    // The partitions must have these settings before they can change the bucket.
    while !changes.is_empty()
        && !broker
            .controller
            .has_applied(metadata.image().offset())
            .await
    {
        broker.clock.sleep(RETRY).await;
    }
    // Compare the log directories with the bucket's record of the last run. Do so only once,
    // because a failed `unlock` may already have replaced that record with the current run.
    if std::mem::take(must_compare)
        && let Some(run) = last_run
        && !completeness::confirm(&broker.host(), run).await
    {
        return Err(ServerError::RolledBack);
    }
    unlock(&split_brain, broker.broker_epoch, &found).await
}

fn is_outage(error: &ServerError) -> bool {
    match error {
        ServerError::Bucket { source, .. } => source.is_retriable(),
        ServerError::Tier(source) => source.is_retriable(),
        ServerError::CutStore(CutError::Bucket(source)) => source.is_retriable(),
        _ => false,
    }
}

/// Returns `true` if the store refuses this broker, or the bucket is unsuitable.
fn needs_operator(error: &ServerError) -> bool {
    match error {
        ServerError::Bucket { source, .. } => !source.is_outage(),
        ServerError::Tier(source) => !source.is_outage(),
        ServerError::CutStore(CutError::Bucket(source)) => !source.is_outage(),
        _ => true,
    }
}

fn cause(error: &dyn std::error::Error) -> String {
    error.source().unwrap_or(error).to_string()
}

/// Returns the bucket's identity, and creates one for an empty bucket.
///
/// An empty bucket is accepted only if the cluster cannot have data in another bucket. Otherwise
/// the manifest chains would start over, and the data in the other bucket would eventually be
/// deleted.
async fn identify_bucket(
    metadata: &Metadata,
    tier: &RemoteTier,
    url: &str,
) -> Result<BucketIdentity, ServerError> {
    // Read the metadata before the bucket. An identity is stored in the bucket before it appears in
    // the metadata, so a concurrent initialization cannot cause a false `EmptyBucket` error.
    let image = metadata.image();
    if let Some(found) = strandline_cut_writer::bucket_id::find_identity(tier, &image, url).await? {
        check_cuts(metadata, tier, url, &found).await?;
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

/// Fails if this node's metadata must not continue the cuts in the bucket.
async fn check_cuts(
    metadata: &Metadata,
    tier: &RemoteTier,
    url: &str,
    found: &BucketIdentity,
) -> Result<(), ServerError> {
    let cut_store = CutStore::new(Arc::clone(tier.bucket()), metadata.cluster_id());
    if let Some(known) = metadata.image().bucket() {
        if found.is_damaged_form_of(known.id) {
            return Err(ServerError::DamagedBucketId {
                id: known.id,
                key: tier.identity_key(),
            });
        }
        return match known.url == url
            && strandline_cut_writer::was_rebuilt(&cut_store, known, found).await
        {
            true => Err(ServerError::Rebuilt),
            false => Ok(()),
        };
    }
    // A new cluster with the old id would replace the cuts with its own empty state.
    if cut_store.numbers().await?.is_empty() || metadata.image().bucket().is_some() {
        return Ok(());
    }
    Err(ServerError::NeedsRebuild(metadata.cluster_id().to_owned()))
}
