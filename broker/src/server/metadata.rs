//! Opens the metadata of a standalone node or a cluster member.

use std::path::PathBuf;
use std::sync::Arc;

use strandline_config::{BrokerConfig, LiveConfig};
use strandline_env::sockets::ServerSocket;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_log::DiskReserve;
use strandline_metadata::{
    ClusterOptions, ClusterSecret, Metadata, MetadataOptions, OpenError, PeerEncryption,
    clear_unused, features, has_no_metadata, has_unfinished_rebuild, stored_cluster_id,
};
use strandline_types::{BrokerId, millis_or_zero};

use crate::cluster::configs::{self, Validator};
use crate::observability::health::Health;
use crate::server::controller_listener::ControllerListener;
use crate::server::error::ServerError;
use crate::server::formation::Gate;
use crate::server::logs::{reject_foreign_metadata, reject_orphaned_logs};
use crate::server::sasl::check_sasl;
use crate::server::security::NodeSecurity;
use crate::server::split_brain;
use crate::server::tls::Admission;

/// What the background work of the metadata runs with.
#[derive(Clone, Copy)]
pub(super) struct TaskContext<'a> {
    pub(super) clock: &'a Clock,
    pub(super) tasks: &'a Tasks,
    pub(super) shutdown: &'a Shutdown,
}

/// Opens the metadata and applies its dynamic settings.
pub(super) async fn open_metadata(
    live: &Arc<LiveConfig>,
    controller: Option<ServerSocket>,
    security: &NodeSecurity,
    gate: &Arc<Gate>,
    health: &Health,
    context: TaskContext<'_>,
) -> Result<Metadata, ServerError> {
    let TaskContext {
        clock,
        tasks,
        shutdown,
    } = context;
    let config = live.get();
    check_directory(&config)?;
    check_sasl(&config, &security.sasl_metrics)?;
    let node_id = BrokerId(config.settings.node_id);
    let is_in_cluster = config.is_in_cluster();
    let validator = Arc::new(Validator::for_controller(Arc::clone(live), clock.clone()));
    let mut options = MetadataOptions::new(config.metadata_log_dir.clone(), node_id, validator);
    options.cluster_id.clone_from(&config.strandline.cluster_id);
    options.bootstrap_features = features::bootstrap();
    options.refuses_older_cluster = !config.older_cluster_objections.is_empty();
    options.clock = clock.clone();
    reject_foreign_metadata(&config)?;
    // A cluster member can recover its metadata from the other nodes.
    if !is_in_cluster {
        reject_orphaned_logs(&config)?;
        gate.admit_standalone().await?;
    }
    for dir in &config.log_dirs {
        DiskReserve::make_room(dir);
    }
    let metadata = if is_in_cluster {
        let listener = ControllerListener::open(&config, security, health, clock)?;
        let encryption = listener
            .clone()
            .map(|listener| listener as Arc<dyn PeerEncryption>);
        let cluster = cluster_options(&config, controller, encryption, tasks, shutdown);
        options.gate = Some(Arc::clone(gate) as _);
        let metadata = match Metadata::open_in_cluster(options, cluster).await {
            Err(OpenError::NotFormed) => return Err(gate.abort_error().await),
            Err(OpenError::OlderCluster) => return Err(ServerError::OlderCluster),
            Err(OpenError::NoAuthorizer) => return Err(ServerError::NoAuthorizer),
            opened => opened?,
        };
        if let Some(listener) = listener {
            listener.use_acls(&metadata);
        }
        metadata
    } else {
        match Metadata::open(options).await {
            Err(OpenError::OlderCluster) => return Err(ServerError::OlderCluster),
            opened => opened?,
        }
    };
    let follower = metadata.clone();
    tasks.spawn_until("follow the reading of the settings", shutdown, async move {
        if let Err(error) = follower.follow_reading().await {
            tracing::warn!(%error, "cannot mark the metadata directory: the next start still refuses the settings that the cluster used to ignore");
        }
    });
    security.tls.check_principals(Admission {
        authorization: Arc::clone(&security.authorization),
        images: metadata.subscribe(),
    });
    configs::follow(live, &metadata.image(), node_id);
    Ok(metadata)
}

fn check_directory(config: &BrokerConfig) -> Result<(), ServerError> {
    let dir = &config.metadata_log_dir;
    let real = |path: &PathBuf| path.canonicalize().unwrap_or_else(|_| path.clone());
    if config.settings.is_broker()
        && config
            .log_dirs
            .iter()
            .any(|log_dir| real(log_dir) == real(dir))
    {
        return Err(ServerError::SharedDirectory(real(dir)));
    }
    if has_unfinished_rebuild(dir) {
        return Err(match config.strandline.instance_disks_enable {
            true => ServerError::MustRebuild(None),
            false => ServerError::UnfinishedRebuild(dir.clone()),
        });
    }
    // A node that has only waited for a cluster may be given another id.
    let ids = stored_cluster_id(dir).zip(config.strandline.cluster_id.as_ref());
    if ids.is_some_and(|(stored, wanted)| stored != *wanted) && has_no_metadata(dir) {
        clear_unused(dir).map_err(ServerError::MetadataDir)?;
    }
    split_brain::refuse_if_known(config)
}

/// Returns the options for connecting to the other voters.
pub(super) fn cluster_options(
    config: &BrokerConfig,
    listener: Option<ServerSocket>,
    encryption: Option<Arc<dyn PeerEncryption>>,
    tasks: &Tasks,
    shutdown: &Shutdown,
) -> ClusterOptions {
    let secret = config.strandline.cluster_secret.as_ref();
    ClusterOptions {
        voters: config.voters.clone(),
        listener,
        secret: secret.map(|secret| ClusterSecret::new(secret.expose())),
        encryption,
        session_timeout: millis_or_zero(config.settings.broker_session_timeout_ms),
        tasks: tasks.clone(),
        shutdown: shutdown.clone(),
    }
}
