//! Begins a run of the broker: in the metadata, in the log directories and in the bucket.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_cut::CutStore;
use strandline_cut::stored_image::own_retention;
use strandline_env::random_uuid;
use strandline_hosting::disks::unsettled_replicas::{PreviousRun, UnsettledReplicas};
use strandline_hosting::{LogDirs, completeness};
use strandline_metadata::{BrokerRegistration, Listener as RegisteredListener, Metadata, features};
use strandline_net::BoundListener;
use strandline_tiering::RemoteTier;
use strandline_types::{BrokerId, TopicId};
use uuid::Uuid;

use crate::security::authorization::registered_settings;
use crate::server::bucket_check::{self, CheckedBucket, if_reachable};
use crate::server::error::ServerError;
use crate::server::joining_access;
use crate::server::split_brain::SplitBrainCheck;

const CUT_WAIT: Duration = Duration::from_secs(3);

/// The registration and startup state of this run of the broker.
pub(super) struct Run {
    pub(super) broker_epoch: i64,
    /// The epoch of the previous run, according to the metadata.
    pub(super) previous_epoch: Option<i64>,
    /// The token from the broker's registration.
    pub(super) token: Uuid,
    /// The log directories that may lack records.
    pub(super) incomplete_dirs: Vec<PathBuf>,
    pub(super) has_checked_bucket: bool,
}

/// Registers the broker and records the new run in the log directories and the bucket. The new
/// broker epoch is higher than any found in the metadata, the log directories or the bucket.
pub(super) async fn begin_run(
    metadata: &Metadata,
    config: &BrokerConfig,
    sockets: &[BoundListener],
    log_dirs: &LogDirs,
    has_damaged_log: bool,
    bucket: Option<(&RemoteTier, CheckedBucket)>,
) -> Result<(Run, UnsettledReplicas), ServerError> {
    let node_id = BrokerId(config.settings.node_id);
    joining_access::check_broker(&metadata.image(), config, log_dirs)?;
    let registered = metadata.image().cluster().broker(node_id).map(|b| b.epoch);
    let previous = previous_run(metadata, node_id, registered, log_dirs, bucket.as_ref()).await;
    let last_epoch = previous.epoch;
    let has_ended = previous.has_ended;
    let in_bucket = bucket.as_ref().and_then(|(_, found)| found.last_run);
    let seen_epoch = log_dirs
        .last_broker_epoch()
        .max(in_bucket.map_or(-1, |run| run.broker_epoch));
    let has_instance_disks = config.strandline.instance_disks_enable;
    let unsettled_replicas = UnsettledReplicas::assess(
        log_dirs,
        &metadata.image(),
        node_id,
        previous,
        has_instance_disks,
    );
    if has_damaged_log {
        unsettled_replicas.await_consent(log_dirs);
    }
    let token = random_uuid();
    let registration = BrokerRegistration {
        broker_id: node_id,
        incarnation_id: token,
        listeners: registered_listeners(config, sockets),
        rack: config.settings.broker_rack.clone(),
        log_dirs: directory_ids(log_dirs),
        features: features::registered(),
        fenced: false,
        last_epoch: seen_epoch,
        vouches_for: completeness::complete_replicas(log_dirs, last_epoch, has_ended),
        retention: Some(own_retention(config)),
        defaults: registered_settings(config),
    };
    let broker_epoch = metadata.register_broker(registration).await?;
    completeness::raise_epochs_above_logs(metadata, log_dirs, node_id, broker_epoch).await?;
    let url = &config.store_url;
    if let Some((_, CheckedBucket { identity, .. })) = &bucket {
        // If two registered brokers have different buckets, the second one is rejected.
        let used = metadata.use_bucket(
            node_id,
            identity.id,
            identity.originals.clone(),
            url.clone(),
        );
        used.await?;
    } else if config.settings.remote_log_storage_system_enable && config.voters.len() < 2 {
        completeness::skip_lost_epochs(metadata, node_id, broker_epoch).await?;
    }
    let incomplete_dirs = completeness::begin_run(log_dirs, last_epoch, has_ended, broker_epoch);
    if let Some((tier, found)) = &bucket {
        let split_brain = SplitBrainCheck {
            config,
            metadata,
            tier,
            previous_epoch: registered,
        };
        let unlock = bucket_check::unlock(&split_brain, broker_epoch, found);
        if_reachable(tier, url, bucket_check::START_WAIT, unlock).await?;
    }
    let run = Run {
        broker_epoch,
        previous_epoch: registered,
        token,
        incomplete_dirs,
        has_checked_bucket: bucket.is_some(),
    };
    Ok((run, unsettled_replicas))
}

/// Combines the broker's last registration with the bucket's record of its last run.
async fn previous_run(
    metadata: &Metadata,
    node_id: BrokerId,
    registered: Option<i64>,
    dirs: &LogDirs,
    bucket: Option<&(&RemoteTier, CheckedBucket)>,
) -> PreviousRun {
    let Some((tier, run)) = bucket.and_then(|(tier, found)| Some((tier, found.last_run?))) else {
        return PreviousRun {
            epoch: registered,
            has_ended: false,
        };
    };
    let epoch = registered.max(Some(run.broker_epoch));
    // A directory that lacks the end of its run counts as a snapshot of it.
    let has_ended = run.has_ended && epoch == Some(run.broker_epoch)
        || is_rolled_back(metadata, tier, dirs, node_id).await;
    PreviousRun { epoch, has_ended }
}

/// Compares the logs with the newest cut after a kill. A slow store does not hold up the start.
async fn is_rolled_back(
    metadata: &Metadata,
    tier: &RemoteTier,
    dirs: &LogDirs,
    node_id: BrokerId,
) -> bool {
    let cut_store = CutStore::new(Arc::clone(tier.bucket()), metadata.cluster_id());
    let read = async {
        let number = cut_store.numbers().await.ok()?.pop()?;
        cut_store.read(number).await.ok()
    };
    let cut = tier
        .bucket()
        .clock()
        .timeout(CUT_WAIT, read)
        .await
        .ok()
        .flatten();
    cut.is_some_and(|cut| completeness::is_before_cut(dirs, &metadata.image(), node_id, &cut))
}

fn directory_ids(log_dirs: &LogDirs) -> Vec<uuid::Uuid> {
    let ids = log_dirs.all().iter().map(|dir| dir.directory_id());
    // Kafka formats directory ids like topic ids.
    let ids = ids.filter_map(|id| id.parse::<TopicId>().ok());
    ids.map(|id| id.0).collect()
}

/// Returns the addresses at which clients and other brokers reach this broker.
fn registered_listeners(
    config: &BrokerConfig,
    sockets: &[BoundListener],
) -> Vec<RegisteredListener> {
    let listeners = config.advertised_listeners.iter().map(|l| {
        let bound = sockets
            .iter()
            .find(|s| *s.name == *l.name)
            .map(|s| s.bound.port());
        RegisteredListener {
            name: l.name.clone(),
            host: l.address.host.clone(),
            // Port 0 stands for the port that the operating system assigned.
            port: if l.address.port == 0 {
                bound.unwrap_or(0)
            } else {
                l.address.port
            },
            security_protocol: l.security_protocol,
        }
    });
    with_ports(listeners.collect())
}

/// Removes listeners with an unknown port, unless none would remain.
///
/// Such listeners were added since the last start and are not open yet. Their clients get the port
/// directly from this broker.
fn with_ports(mut listeners: Vec<RegisteredListener>) -> Vec<RegisteredListener> {
    if listeners.iter().any(|l| l.port != 0) {
        listeners.retain(|l| l.port != 0);
    }
    listeners
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_never_sent_to_port_0() {
        let listener = |name: &str, port| RegisteredListener {
            name: name.to_owned(),
            host: "here".to_owned(),
            port,
            security_protocol: strandline_types::SecurityProtocol::Plaintext,
        };
        let open = listener("A", 9092);
        let not_yet = listener("B", 0);
        let registered = with_ports(vec![not_yet.clone(), open.clone()]);
        assert_eq!(registered, [open]);
        assert_eq!(with_ports(vec![not_yet]).len(), 1);
    }
}
