//! Opens the metadata, the logs and the bucket, and registers the broker.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strandline_config::{BrokerConfig, LiveConfig};
use strandline_env::{Clock, Pool, PoolOptions, Shutdown, Tasks, open_file_limit, random_uuid};
use strandline_hosting::disks::doubts::{Doubts, PreviousRun};
use strandline_hosting::disks::vouching;
use strandline_hosting::{CleanerThreads, Controller, Host, LogDirs, ProducerIds, ReplicaManager};
use strandline_metadata::{BrokerRegistration, Listener as RegisteredListener, Metadata};
use strandline_net::{BoundListener, Network, NetworkMetrics, OpenListeners, Security};
use strandline_node::exported_image::own_retention;
use strandline_node::features;
use strandline_security::TlsContexts;
use strandline_telemetry::{MetricsRegistry, Throttle};
use strandline_tiering::RemoteTier;
use strandline_types::{BrokerId, TopicId, size_or_zero};
use tokio::net::TcpListener;
use tokio::sync::watch;
use uuid::Uuid;

use crate::broker::Broker;
use crate::cluster::balancer::Balancer;
use crate::cluster::departures::Departures;
use crate::cluster::heartbeat;
use crate::cluster::peers::{Peers, RequestOrder};
use crate::coordinators::settings;
use crate::coordinators::{
    GroupCoordinators, MarkerWriter, RemoteAdmission, RemoteMarkers, RuntimeContext,
    TransactionCoordinators,
};
use crate::export::Participant;
use crate::fetch_session::FetchSessions;
use crate::observability::health::{Health, Phase};
use crate::observability::metrics::BrokerMetrics;
use crate::replication::followed::Followed;
use crate::security::quotas::Quotas;
use crate::server::bucket_check::{self, CheckedBucket, if_reachable};
use crate::server::error::ServerError;
use crate::server::housekeeping;
use crate::server::logs::open_logs;
use crate::server::metadata::open_metadata;
use crate::server::sasl::scram_users;
use crate::server::security::{NodeSecurity, open_security};
use crate::server::tier::open_tier;

/// A write of transaction state times out if it is not committed within this time.
const TRANSACTION_COMMIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Minimum interval between log lines about the same problem.
const REPEATED_LINE_INTERVAL_MS: i64 = 10_000;

const RECOVERING: &str = "checking the bucket and recovering the logs";

/// The sockets that are bound before anything is opened.
#[derive(Debug)]
pub(crate) struct Sockets<'a> {
    /// The listeners for clients.
    pub(crate) clients: &'a [BoundListener],
    /// The controller listener, or `None` on a standalone node.
    pub(crate) controller: Option<TcpListener>,
    /// The certificates of the listeners.
    pub(crate) tls: Arc<TlsContexts>,
}

/// Opens a broker that hosts its partitions but does not accept connections yet.
pub(crate) async fn open(
    config: BrokerConfig,
    sockets: Sockets<'_>,
    registry: &MetricsRegistry,
    health: &Health,
    clock: Clock,
    tasks: Tasks,
    shutdown: &Shutdown,
) -> Result<Arc<Broker>, ServerError> {
    // Register the metrics first, so that they exist during a slow startup.
    let metrics = BrokerMetrics::register(registry);
    let network_metrics = NetworkMetrics::register(registry);
    let node_id = BrokerId(config.settings.node_id);
    let live = Arc::new(LiveConfig::new(config));
    let background = (&clock, &tasks, shutdown);
    let security = open_security(&live.get(), sockets.tls, registry, background)?;
    let metadata = open_metadata(&live, sockets.controller, &security, background).await?;
    let (config, cluster_id) = (live.get(), metadata.cluster_id().to_owned());
    let (io, cpu) = (pool("io", 4)?, pool("cpu", 2)?);
    let tier = open_tier(&config, &cluster_id, registry, &clock)?;
    health.set(Phase::Starting(RECOVERING));
    let (bucket, (log_dirs, tail, broken)) = tokio::try_join!(
        check_bucket(&metadata, tier.as_deref(), &config.store_url),
        open_logs(&live, &metadata, node_id, &io, &clock)
    )?;
    health.set(Phase::Starting("registering and opening the partitions"));
    let run = begin_run(&metadata, &config, sockets.clients, &log_dirs, bucket).await?;
    let (settings, dirs) = (Arc::clone(&live), Arc::clone(&log_dirs));
    let (controller, applied_sender) = controller(&metadata, node_id, &run, &clock);
    let replicas = ReplicaManager::new(
        node_id,
        settings,
        dirs,
        tier,
        broken,
        run.doubts,
        clock.clone(),
    );
    let host = Host {
        replicas: Arc::new(replicas),
        log_dirs,
        controller,
        config: live,
        clock,
        io,
        tasks,
    };
    let network = network(&host, &metadata, network_metrics, &security);
    let ids = Arc::new(ProducerIds::new(node_id, &host));
    let (groups, markers, transactions) = coordinators(&host, &metadata, &ids, &security, shutdown);
    let broker = Arc::new(Broker {
        started: host.clock.instant(),
        quotas: Quotas::new(registry, &host.clock),
        balancer: Balancer::new(&host, &metadata, &security.tls),
        export: Participant::new(&host, &cluster_id, registry),
        cleaner: CleanerThreads::new(host.clone(), Arc::clone(&metrics.cleaner)),
        node_id,
        broker_epoch: run.broker_epoch,
        vouches_without_bucket: run.doubtful_dirs.is_empty() && !run.has_checked_bucket,
        cluster_id,
        config: host.config,
        clock: host.clock,
        metadata,
        authorization: security.authorization,
        controller: host.controller,
        log_dirs: host.log_dirs,
        tail,
        replicas: host.replicas,
        groups,
        transactions,
        markers,
        producer_ids: ids,
        followed: Followed::default(),
        departures: Departures::default(),
        sessions: fetch_sessions(&config),
        listeners: OpenListeners::new(Arc::clone(&network), host.tasks.clone(), shutdown.clone()),
        network,
        metrics,
        io: host.io,
        tasks: host.tasks,
        cpu,
        slow_bucket: Throttle::new(REPEATED_LINE_INTERVAL_MS),
    });
    // Open the partitions before the first client is served.
    host_partitions(&broker, applied_sender, shutdown).await;
    Ok(broker)
}

/// Starts heartbeats, opens the partitions assigned to this broker and starts applying metadata
/// changes.
async fn host_partitions(broker: &Arc<Broker>, applied: watch::Sender<i64>, shutdown: &Shutdown) {
    // Start heartbeats first, because opening the partitions may outlast the session timeout.
    heartbeat::start(broker, shutdown);
    housekeeping::apply_image(broker, broker.metadata.image(), &applied).await;
    if !broker.replicas.to_restore().is_empty() {
        broker.producer_ids.skip_lost();
    }
    housekeeping::follow(broker, applied, shutdown);
}

/// The registration and startup state of this run of the broker.
struct Run {
    broker_epoch: i64,
    /// The token from the broker's registration.
    token: Uuid,
    /// The log directories that may lack records.
    doubtful_dirs: Vec<PathBuf>,
    doubts: Doubts,
    has_checked_bucket: bool,
}

/// Creates the controller client, and the channel that tells it which metadata offset this broker
/// has applied.
fn controller(
    metadata: &Metadata,
    node_id: BrokerId,
    run: &Run,
    clock: &Clock,
) -> (Arc<Controller>, watch::Sender<i64>) {
    let (applied_sender, applied) = watch::channel(-1);
    let (metadata, clock) = (metadata.clone(), clock.clone());
    let registered = (run.broker_epoch, run.token);
    let controller = Controller::new(metadata, node_id, registered, applied, clock);
    (Arc::new(controller), applied_sender)
}

/// Registers the broker and records the new run in the log directories and the bucket. The new
/// broker epoch is higher than any found in the metadata, the log directories or the bucket.
async fn begin_run(
    metadata: &Metadata,
    config: &BrokerConfig,
    sockets: &[BoundListener],
    log_dirs: &LogDirs,
    bucket: Option<(&RemoteTier, CheckedBucket)>,
) -> Result<Run, ServerError> {
    let node_id = BrokerId(config.settings.node_id);
    let registered = metadata.image().cluster().broker(node_id).map(|b| b.epoch);
    let in_bucket = bucket.as_ref().and_then(|(_, found)| found.last_run);
    let bucket_epoch = in_bucket.map(|run| run.broker_epoch);
    let last_epoch = registered.max(bucket_epoch);
    let has_ended = in_bucket.is_some_and(|run| run.has_ended && last_epoch == bucket_epoch);
    let seen_epoch = log_dirs.last_broker_epoch().max(bucket_epoch.unwrap_or(-1));
    let previous = PreviousRun {
        epoch: last_epoch,
        has_ended,
    };
    let has_instance_disks = config.strandline.instance_disks_enable;
    let doubts = Doubts::assess(
        log_dirs,
        (&metadata.image(), node_id),
        previous,
        has_instance_disks,
    );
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
        vouches_for: vouching::vouched(log_dirs, last_epoch, has_ended),
        retention: Some(own_retention(config)),
    };
    let broker_epoch = metadata.register_broker(registration).await?;
    vouching::raise_epochs_above_logs(metadata, log_dirs, node_id, broker_epoch).await?;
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
        vouching::skip_lost_epochs(metadata, node_id, broker_epoch).await?;
    }
    let doubtful_dirs = vouching::begin_run(log_dirs, last_epoch, has_ended, broker_epoch);
    if let Some((tier, _)) = &bucket {
        if_reachable(tier, url, bucket_check::unlock(tier, broker_epoch)).await?;
    }
    Ok(Run {
        broker_epoch,
        token,
        doubtful_dirs,
        doubts,
        has_checked_bucket: bucket.is_some(),
    })
}

/// Checks the bucket. Returns `None` if there is no cold tier or its store is unreachable.
async fn check_bucket<'t>(
    metadata: &Metadata,
    tier: Option<&'t RemoteTier>,
    url: &str,
) -> Result<Option<(&'t RemoteTier, CheckedBucket)>, ServerError> {
    let Some(tier) = tier else { return Ok(None) };
    let found = if_reachable(tier, url, bucket_check::check(metadata, tier, url)).await?;
    Ok(found.map(|found| (tier, found)))
}

fn directory_ids(log_dirs: &LogDirs) -> Vec<uuid::Uuid> {
    let ids = log_dirs.all().iter().map(|dir| dir.directory_id());
    // Kafka formats directory ids like topic ids.
    let ids = ids.filter_map(|id| id.parse::<TopicId>().ok());
    ids.map(|id| id.0).collect()
}

fn fetch_sessions(config: &BrokerConfig) -> FetchSessions {
    let slots = config.settings.max_incremental_fetch_session_cache_slots;
    FetchSessions::new(size_or_zero(slots))
}

fn network(
    host: &Host,
    metadata: &Metadata,
    metrics: NetworkMetrics,
    security: &NodeSecurity,
) -> Arc<Network> {
    let security = Security {
        tls: Arc::clone(&security.tls),
        scram: scram_users(metadata),
        sasl_metrics: security.sasl_metrics.clone(),
        audit: security.authorization.audit.clone(),
    };
    Arc::new(Network::new(
        Arc::clone(&host.config),
        host.clock.clone(),
        metrics,
        open_file_limit(),
        security,
        host.io.clone(),
    ))
}

type Coordinators = (
    Arc<GroupCoordinators>,
    Arc<MarkerWriter>,
    Arc<TransactionCoordinators>,
);

fn coordinators(
    host: &Host,
    metadata: &Metadata,
    producer_ids: &Arc<ProducerIds>,
    NodeSecurity { tls, .. }: &NodeSecurity,
    shutdown: &Shutdown,
) -> Coordinators {
    let context = RuntimeContext {
        clock: host.clock.clone(),
        io: host.io.clone(),
        shutdown: shutdown.clone(),
        tasks: host.tasks.clone(),
        commit_timeout: host.config.offsets_commit_timeout(),
    };
    let config = host.config.get();
    let node_id = BrokerId(config.settings.node_id);
    let groups = Arc::new(GroupCoordinators::new(
        node_id,
        settings::group_config(&config),
        Arc::clone(&host.config),
        context.clone(),
        metadata.clone(),
    ));
    let markers = Arc::new(MarkerWriter {
        replicas: Arc::clone(&host.replicas),
        groups: Arc::clone(&groups),
        metadata: metadata.clone(),
        clock: host.clock.clone(),
        late: Arc::default(),
        node_id,
        remote: RemoteMarkers::new(peers(host, metadata, tls)),
        requests: RequestOrder::default(),
    });
    let transactions = Arc::new(TransactionCoordinators::new(
        settings::transaction_config(&config.settings),
        RuntimeContext {
            commit_timeout: TRANSACTION_COMMIT_TIMEOUT,
            ..context
        },
        metadata.clone(),
        Arc::clone(producer_ids),
        Arc::clone(&markers),
        RemoteAdmission::new(
            node_id,
            host.clock.clone(),
            metadata.clone(),
            peers(host, metadata, tls),
        ),
    ));
    (groups, markers, transactions)
}

/// Creates a set of connections to the other brokers. WriteTxnMarkers and AddPartitionsToTxn use
/// separate sets, so that a slow marker write cannot block a producer.
fn peers(host: &Host, metadata: &Metadata, tls: &Arc<TlsContexts>) -> Peers {
    Peers::new(&host.config, &host.controller, metadata, tls, &host.clock)
}

fn pool(name: &'static str, threads: usize) -> Result<Pool, ServerError> {
    let options = PoolOptions {
        name,
        threads,
        queue: 1024,
        niceness: 0,
    };
    Pool::start(&options).map_err(ServerError::Runtime)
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
        let (open, not_yet) = (listener("A", 9092), listener("B", 0));
        let registered = with_ports(vec![not_yet.clone(), open.clone()]);
        assert_eq!(registered, [open]);
        assert_eq!(with_ports(vec![not_yet]).len(), 1);
    }
}
