//! Opens the metadata, the logs and the bucket, and puts the broker together.

use std::sync::Arc;
use std::time::Duration;

use strandline_config::{BrokerConfig, LiveConfig};
use strandline_cut_writer::Participant;
use strandline_env::sockets::ServerSocket;
use strandline_env::{Clock, Parallelism, Pool, PoolOptions, Shutdown, Tasks, open_file_limit};
use strandline_fetch_session::FetchSessions;
use strandline_hosting::{CleanerThreads, Controller, Host, ProducerIds, ReplicaManager};
use strandline_log::TailBudget;
use strandline_metadata::Metadata;
use strandline_net::{BoundListener, Network, NetworkMetrics, OpenListeners, Security};
use strandline_replay::Replay;
use strandline_schemas::schema_registry;
use strandline_security::TlsContexts;
use strandline_telemetry::MetricsRegistry;
use strandline_tiering::RemoteTier;
use strandline_types::{BrokerId, size_or_zero};
use strandline_zones::Zones;
use tokio::sync::{Semaphore, watch};

use crate::broker::Broker;
use crate::clients::ClientRegistry;
use crate::cluster::balancer::Balancer;
use crate::cluster::client_metadata::ClientMetadata;
use crate::cluster::heartbeat;
use crate::cluster::last_contact::LastContact;
use crate::cluster::leaving_brokers::LeavingBrokers;
use crate::cluster::peers::{Peers, RequestOrder};
use crate::coordinators::{
    GroupCoordinators, MarkerWriter, RemoteAdmission, RemoteMarkers, RuntimeContext,
    ShareCoordinators, TransactionCoordinators, settings,
};
use crate::long_requests::LongRequests;
use crate::observability::health::{Health, Phase};
use crate::observability::metrics::BrokerMetrics;
use crate::replication::followed::Followed;
use crate::searches::Searches;
use crate::security::exposure::Exposure;
use crate::security::new_producers::NewProducers;
use crate::security::quotas::Quotas;
use crate::server::damaged_logs::Unloaded;
use crate::server::error::ServerError;
use crate::server::floor::OpenedNode;
use crate::server::formation::Gate;
use crate::server::logs::open_logs;
use crate::server::metadata::{TaskContext, open_metadata};
use crate::server::registration::{Run, begin_run};
use crate::server::sasl::StoredUsers;
use crate::server::security::{NodeSecurity, open_security};
use crate::server::tier::{open_parcels, open_tier};
use crate::server::{bucket_check, first_start, housekeeping};
use crate::share::queues::Queues;
use crate::share::states::ShareStates;

/// A write of transaction state times out if it is not committed within this time.
const TRANSACTION_COMMIT_TIMEOUT: Duration = Duration::from_secs(30);

const RECOVERING: &str = "checking the bucket and recovering the logs";

/// The sockets that are bound before anything is opened.
#[derive(Debug)]
pub(crate) struct Sockets<'a> {
    /// The listeners for clients.
    pub(crate) clients: &'a [BoundListener],
    /// The controller listener, or `None` on a standalone node.
    pub(crate) controller: Option<ServerSocket>,
    /// The certificates of the listeners.
    pub(crate) tls: Arc<TlsContexts>,
}

/// The settings of a broker, and the source if it is a replay broker.
#[derive(Debug)]
pub(crate) struct Setup {
    pub(super) config: BrokerConfig,
    pub(super) replay: Option<Arc<Replay>>,
}

impl From<BrokerConfig> for Setup {
    fn from(config: BrokerConfig) -> Self {
        Self {
            config,
            replay: None,
        }
    }
}

/// Opens a broker that hosts its partitions but does not accept connections yet.
pub(crate) async fn open(
    setup: impl Into<Setup>,
    sockets: Sockets<'_>,
    registry: &MetricsRegistry,
    health: &Health,
    clock: Clock,
    tasks: Tasks,
    shutdown: &Shutdown,
) -> Result<Arc<Broker>, ServerError> {
    let Setup { config, replay } = setup.into();
    // Register the metrics first, so that they exist during a slow startup.
    let metrics = BrokerMetrics::register(registry);
    let network_metrics = NetworkMetrics::register(registry);
    let live = Arc::new(LiveConfig::new(config));
    let security = open_security(&live.get(), sockets.tls, registry, &clock, &tasks, shutdown)?;
    let expects_store = first_start::check_store(&live.get(), &clock).await?;
    let gate = &Gate::new(live.get(), &clock);
    let context = TaskContext {
        clock: &clock,
        tasks: &tasks,
        shutdown,
    };
    let metadata =
        open_metadata(&live, sockets.controller, &security, gate, health, context).await?;
    let is_replay = replay.is_some();
    let client_metadata = ClientMetadata::new(&metadata, replay);
    let io = pool("io", Parallelism::get().io_threads, 64)?;
    let network = network(
        &live,
        &client_metadata,
        network_metrics,
        &security,
        &clock,
        &io,
    );
    let node = OpenedNode::new(&live, &metadata, health, &clock);
    node.await_floor_as_broker(sockets.clients, &network, &security)
        .await?;
    let config = live.get();
    let cluster_id = metadata.cluster_id().to_owned();
    let own_tier = || open_tier(&config, &cluster_id, registry, &clock);
    let tier = if is_replay { None } else { own_tier()? };
    let storage = Storage::new(live, &metadata, tier, gate, expects_store);
    let opened = storage.open(sockets.clients, health, io, clock, tasks);
    let (host, tail, run, applied) = opened.await?;
    let (ids, share_states, groups, markers, transactions) =
        coordinators(&host, &client_metadata, &security, shutdown);
    let broker = Arc::new(Broker {
        share_states,
        queues: Queues::new(registry, config.pool_sizes().share_buffer_bytes, shutdown),
        dead_letter_peers: Default::default(),
        tables: Default::default(),
        last_contact: last_contact(&host),
        zones: Zones::new(config.settings.broker_rack.clone(), registry),
        parcels: open_parcels(&host, registry),
        searches: Searches::new(
            schema_registry(&host.config, &host.clock),
            registry,
            &host.clock,
        ),
        started: host.clock.instant(),
        clients: ClientRegistry::new(BrokerId(config.settings.node_id), &host.clock),
        quotas: Quotas::new(registry, &host.clock),
        console_quotas: Default::default(),
        console: Default::default(),
        importer: Default::default(),
        lag: Default::default(),
        links: Default::default(),
        balancer: Balancer::new(&host, &metadata, &security.tls),
        cuts: Participant::new(&host, &cluster_id, registry),
        cleaner: CleanerThreads::new(host.clone(), Arc::clone(&metrics.cleaner)),
        node_id: BrokerId(config.settings.node_id),
        broker_epoch: run.broker_epoch,
        previous_epoch: run.previous_epoch,
        is_complete_without_bucket: run.incomplete_dirs.is_empty() && !run.has_checked_bucket,
        cluster_id,
        config: host.config,
        clock: host.clock,
        metadata,
        client_metadata,
        authorization: security.authorization,
        controller: host.controller,
        log_dirs: host.log_dirs,
        tail,
        replicas: host.replicas,
        groups,
        transactions,
        markers,
        producer_ids: ids,
        exposure: Exposure::default(),
        new_producers: NewProducers::default(),
        followed: Followed::default(),
        leaving_brokers: LeavingBrokers::default(),
        sessions: fetch_sessions(&config),
        listeners: OpenListeners::new(Arc::clone(&network), host.tasks.clone(), shutdown),
        network,
        metrics,
        io: host.io,
        tasks: host.tasks,
        cpu: pool("cpu", Parallelism::get().cpu_threads, 0)?,
        regex_turn: Arc::new(Semaphore::new(1)),
        long_requests: LongRequests {
            admin: pool("admin", Parallelism::get().request_threads, 0)?,
            large: pool("large", Parallelism::get().request_threads, 0)?,
        },
    });
    // Open the partitions before the first client is served.
    host_partitions(&broker, applied, shutdown).await;
    Ok(broker)
}

/// What the broker needs to open its logs and its bucket.
struct Storage<'a> {
    live: Arc<LiveConfig>,
    metadata: &'a Metadata,
    tier: Option<Arc<RemoteTier>>,
    gate: &'a Gate,
    /// Whether the node is new, and the store has just responded.
    expects_store: bool,
}

impl<'a> Storage<'a> {
    fn new(
        live: Arc<LiveConfig>,
        metadata: &'a Metadata,
        tier: Option<Arc<RemoteTier>>,
        gate: &'a Gate,
        expects_store: bool,
    ) -> Self {
        Self {
            live,
            metadata,
            tier,
            gate,
            expects_store,
        }
    }

    /// Recovers the logs, checks the bucket, and registers the broker.
    async fn open(
        self,
        clients: &[BoundListener],
        health: &Health,
        io: Pool,
        clock: Clock,
        tasks: Tasks,
    ) -> Result<(Host, Arc<TailBudget>, Run, watch::Sender<i64>), ServerError> {
        let Self {
            live,
            metadata,
            tier,
            gate,
            expects_store,
        } = self;
        let config = live.get();
        let node_id = BrokerId(config.settings.node_id);
        health.set(Phase::Starting(RECOVERING));
        let (bucket, (log_dirs, tail, failed)) = tokio::try_join!(
            bucket_check::check_at_start(&config, metadata, tier.as_deref(), gate, expects_store),
            open_logs(&live, metadata, node_id, &io, &clock)
        )?;
        let unloaded = Unloaded::after_repairs(
            &log_dirs,
            failed,
            metadata.image(),
            &live,
            tier.as_deref(),
            &io,
        )
        .await;
        health.set(Phase::Starting("registering and opening the partitions"));

        let (run, unsettled_replicas) = begin_run(
            metadata,
            &config,
            clients,
            &log_dirs,
            unloaded.has_hopeless(),
            bucket,
        )
        .await?;
        let broken = unloaded.set_aside(&log_dirs);
        let settings = Arc::clone(&live);
        let dirs = Arc::clone(&log_dirs);
        let (controller, applied_sender) = controller(metadata, node_id, &run, &clock);
        let replicas = ReplicaManager::new(
            node_id,
            settings,
            dirs,
            tier,
            broken,
            unsettled_replicas,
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
        Ok((host, tail, run, applied_sender))
    }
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

/// Creates the controller client, and the channel that tells it which metadata offset this broker
/// has applied.
fn controller(
    metadata: &Metadata,
    node_id: BrokerId,
    run: &Run,
    clock: &Clock,
) -> (Arc<Controller>, watch::Sender<i64>) {
    let (applied_sender, applied) = watch::channel(-1);
    let metadata = metadata.clone();
    let clock = clock.clone();
    let controller = Controller::new(
        metadata,
        node_id,
        run.broker_epoch,
        run.token,
        applied,
        clock,
    );
    (Arc::new(controller), applied_sender)
}

fn fetch_sessions(config: &BrokerConfig) -> FetchSessions {
    let slots = config.settings.max_incremental_fetch_session_cache_slots;
    let bytes = usize::try_from(config.pool_sizes().fetch_session_bytes).unwrap_or(usize::MAX);
    FetchSessions::new(size_or_zero(slots), bytes)
}

fn network(
    live: &Arc<LiveConfig>,
    client_metadata: &ClientMetadata,
    metrics: NetworkMetrics,
    security: &NodeSecurity,
    clock: &Clock,
    io: &Pool,
) -> Arc<Network> {
    let security = Security {
        tls: Arc::clone(&security.tls),
        scram: Arc::new(StoredUsers {
            metadata: client_metadata.clone(),
            clock: clock.clone(),
        }),
        sasl_metrics: security.sasl_metrics.clone(),
        audit: security.authorization.audit.clone(),
    };
    Arc::new(Network::new(
        Arc::clone(live),
        clock.clone(),
        metrics,
        open_file_limit(),
        security,
        io.clone(),
    ))
}

fn runtime_context(host: &Host, shutdown: &Shutdown) -> RuntimeContext {
    RuntimeContext {
        clock: host.clock.clone(),
        io: host.io.clone(),
        shutdown: shutdown.clone(),
        tasks: host.tasks.clone(),
        commit_timeout: host.config.offsets_commit_timeout(),
    }
}

fn share_states(
    host: &Host,
    metadata: &Metadata,
    security: &NodeSecurity,
    shutdown: &Shutdown,
) -> Arc<ShareStates> {
    Arc::new(ShareStates::new(
        ShareCoordinators::new(runtime_context(host, shutdown)),
        BrokerId(host.config.get().settings.node_id),
        metadata.clone(),
        host.clock.clone(),
        peers(host, metadata, &security.tls),
    ))
}

type Coordinators = (
    Arc<ProducerIds>,
    Arc<ShareStates>,
    Arc<GroupCoordinators>,
    Arc<MarkerWriter>,
    Arc<TransactionCoordinators>,
);

fn coordinators(
    host: &Host,
    client_metadata: &ClientMetadata,
    security @ NodeSecurity { tls, .. }: &NodeSecurity,
    shutdown: &Shutdown,
) -> Coordinators {
    let context = runtime_context(host, shutdown);
    let config = host.config.get();
    let metadata = &client_metadata.own;
    let node_id = BrokerId(config.settings.node_id);
    let producer_ids = Arc::new(ProducerIds::new(node_id, host));
    let share_states = share_states(host, metadata, security, shutdown);
    let groups = Arc::new(GroupCoordinators::new(
        node_id,
        settings::group_config(&config),
        Arc::clone(&host.config),
        context.clone(),
        client_metadata.clone(),
        Arc::clone(&share_states),
    ));
    let markers = Arc::new(MarkerWriter {
        replicas: Arc::clone(&host.replicas),
        groups: Arc::clone(&groups),
        metadata: metadata.clone(),
        clock: host.clock.clone(),
        io: host.io.clone(),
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
        Arc::clone(&producer_ids),
        Arc::clone(&markers),
        RemoteAdmission::new(
            node_id,
            host.clock.clone(),
            metadata.clone(),
            peers(host, metadata, tls),
        ),
    ));
    (producer_ids, share_states, groups, markers, transactions)
}

/// Creates a set of connections to the other brokers. WriteTxnMarkers and AddPartitionsToTxn use
/// separate sets, so that a slow marker write cannot block a producer.
fn peers(host: &Host, metadata: &Metadata, tls: &Arc<TlsContexts>) -> Peers {
    Peers::new(&host.config, &host.controller, metadata, tls, &host.clock)
}

fn last_contact(host: &Host) -> Arc<LastContact> {
    let settings = &host.config.get().settings;
    Arc::new(LastContact::new(
        BrokerId(settings.node_id),
        settings.broker_session_timeout_ms.into(),
        settings.replica_fetch_wait_max_ms.into(),
        host.clock.clone(),
    ))
}

fn pool(name: &'static str, threads: usize, max_threads: usize) -> Result<Pool, ServerError> {
    let options = PoolOptions {
        name,
        threads,
        queue: 1024,
        niceness: 0,
    };
    Pool::start_growing(&options, max_threads).map_err(ServerError::Runtime)
}
