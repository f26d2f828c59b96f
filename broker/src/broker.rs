//! The components of a running broker, shared by all requests.

use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use strandline_calls::{Refusal, unavailable};
use strandline_config::LiveConfig;
use strandline_console::Console;
use strandline_cut_writer::Participant;
use strandline_env::{Clock, Pool, Tasks};
use strandline_fetch_session::FetchSessions;
use strandline_hosting::{CleanerThreads, Controller, Host, LogDirs, ProducerIds, ReplicaManager};
use strandline_import::Importer;
use strandline_log::TailBudget;
use strandline_metadata::{CreateTopics, CreatedTopic, Image, Metadata, NewTopic, RequestError};
use strandline_net::{Network, OpenListeners};
use strandline_replay::Replay;
use strandline_tables::Tables;
use strandline_types::{BrokerId, TopicPartition};
use strandline_zones::{Parcels, Zones};
use tokio::sync::Semaphore;

use crate::clients::ClientRegistry;
use crate::cluster::balancer::Balancer;
use crate::cluster::client_metadata::ClientMetadata;
use crate::cluster::last_contact::LastContact;
use crate::cluster::leaving_brokers::LeavingBrokers;
use crate::cluster::links::{BrokerPeers, Links};
use crate::cluster::peers::Peers;
use crate::coordinators::{
    GroupCoordinators, MarkerWriter, RetryPolicy, TransactionCoordinators, settings,
};
use crate::lag::state::LagState;
use crate::long_requests::LongRequests;
use crate::observability::metrics::BrokerMetrics;
use crate::replication::followed::Followed;
use crate::searches::Searches;
use crate::security::authorization::Authorization;
use crate::security::exposure::Exposure;
use crate::security::new_producers::NewProducers;
use crate::security::quotas::{ConsoleQuotas, Quotas};
use crate::share::queues::Queues;
use crate::share::states::ShareStates;

/// Timeout for topic creation that the broker itself starts. The client retries after a timeout.
const INTERNAL_TIMEOUT: Duration = Duration::from_secs(10);

/// A running broker.
#[derive(Debug)]
pub(crate) struct Broker {
    pub(crate) node_id: BrokerId,
    /// Identifies this run of the broker.
    pub(crate) broker_epoch: i64,
    /// The epoch of the previous run, according to the metadata.
    pub(crate) previous_epoch: Option<i64>,
    /// Whether the log directories appeared complete at startup but could not be checked against
    /// the bucket.
    pub(crate) is_complete_without_bucket: bool,
    pub(crate) cluster_id: String,
    pub(crate) config: Arc<LiveConfig>,
    pub(crate) clock: Clock,
    pub(crate) started: Instant,
    pub(crate) metadata: Metadata,
    pub(crate) client_metadata: ClientMetadata,
    pub(crate) authorization: Arc<Authorization>,
    pub(crate) exposure: Exposure,
    pub(crate) controller: Arc<Controller>,
    pub(crate) log_dirs: Arc<LogDirs>,
    pub(crate) tail: Arc<TailBudget>,
    pub(crate) cleaner: Arc<CleanerThreads>,
    pub(crate) replicas: Arc<ReplicaManager>,
    pub(crate) groups: Arc<GroupCoordinators>,
    pub(crate) transactions: Arc<TransactionCoordinators>,
    pub(crate) share_states: Arc<ShareStates>,
    pub(crate) queues: Arc<Queues>,
    pub(crate) dead_letter_peers: OnceLock<Peers>,
    pub(crate) markers: Arc<MarkerWriter>,
    pub(crate) producer_ids: Arc<ProducerIds>,
    pub(crate) new_producers: NewProducers,
    pub(crate) balancer: Arc<Balancer>,
    pub(crate) cuts: Arc<Participant>,
    pub(crate) followed: Followed,
    pub(crate) zones: Zones,
    /// `None` without a bucket.
    pub(crate) parcels: Option<Arc<Parcels>>,
    pub(crate) last_contact: Arc<LastContact>,
    pub(crate) leaving_brokers: LeavingBrokers,
    pub(crate) sessions: FetchSessions,
    pub(crate) searches: Searches,
    pub(crate) clients: Arc<ClientRegistry>,
    pub(crate) lag: LagState,
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) console_quotas: ConsoleQuotas,
    /// The console and the importer hold the broker.
    pub(crate) console: OnceLock<Weak<Console>>,
    pub(crate) importer: OnceLock<Weak<Importer>>,
    pub(crate) links: OnceLock<Arc<Links>>,
    pub(crate) network: Arc<Network>,
    pub(crate) listeners: OpenListeners,
    pub(crate) metrics: Arc<BrokerMetrics>,
    /// Pool for reads that may block on the disk.
    pub(crate) io: Pool,
    /// Background tasks. If one panics, the broker exits with an error.
    pub(crate) tasks: Tasks,
    /// Pool for decompression.
    pub(crate) cpu: Pool,
    pub(crate) long_requests: LongRequests,
    /// The expressions of groups use only one thread of `cpu`, which Produce requests also need.
    pub(crate) regex_turn: Arc<Semaphore>,
    /// The tables, once tiering has started.
    pub(crate) tables: OnceLock<Tables>,
}

impl Broker {
    /// Returns the metadata that clients see.
    pub(crate) fn image(&self) -> Arc<Image> {
        self.client_metadata.image()
    }

    /// Returns the console, which also builds the views of commands.
    pub(crate) fn running_console(&self) -> Result<Arc<Console>, Refusal> {
        let console = self.console.get().and_then(Weak::upgrade);
        console.ok_or_else(|| unavailable("the broker is starting or stopping"))
    }

    /// Returns the source, if this is a replay broker.
    pub(crate) fn replay(&self) -> Option<&Replay> {
        self.client_metadata.replay.as_deref()
    }

    /// Returns the components shared by the tasks that work on this broker's partitions.
    pub(crate) fn host(&self) -> Host {
        Host {
            replicas: Arc::clone(&self.replicas),
            log_dirs: Arc::clone(&self.log_dirs),
            controller: Arc::clone(&self.controller),
            config: Arc::clone(&self.config),
            clock: self.clock.clone(),
            io: self.io.clone(),
            tasks: self.tasks.clone(),
        }
    }

    /// Creates a set of connections to the other brokers.
    pub(crate) fn peers(&self) -> Peers {
        Peers::new(
            &self.config,
            &self.controller,
            &self.metadata,
            &self.network.tls,
            &self.clock,
        )
    }

    /// Returns `None` while this broker must not use its bucket for replication.
    pub(crate) fn usable_parcels(&self) -> Option<&Arc<Parcels>> {
        let is_ours = self.replicas.tier().is_some_and(|tier| !tier.is_locked());
        self.parcels
            .as_ref()
            .filter(|parcels| is_ours && parcels.is_on())
    }

    /// Returns the tests of new connections between the nodes.
    pub(crate) fn links(&self) -> &Arc<Links> {
        self.links.get_or_init(|| {
            let peers = BrokerPeers {
                tests: self.peers(),
                questions: self.peers(),
            };
            Links::start(
                &self.config.get(),
                &self.metadata,
                &self.network.tls,
                Some(peers),
                &self.clock,
            )
        })
    }

    /// Returns `true` if another process has registered with the id of this broker.
    pub(crate) fn is_replaced_in(&self, image: &Image) -> bool {
        let registered = image.cluster().broker(self.node_id);
        registered.is_some_and(|other| other.epoch > self.broker_epoch)
    }

    /// Logs a rate-limited warning that a remote read timed out. Clients only see an empty
    /// response.
    pub(crate) fn warn_slow_bucket(&self, partition: &TopicPartition, wait: Duration) {
        tracing::warn!(%partition, ?wait, suppressed = tracing::field::Empty, "the bucket is slow or unreachable: a fetch returned no records for this partition");
    }

    /// Returns how a request retries while the previous transaction is still completing (P-71).
    pub(crate) fn transaction_retry_policy(&self) -> RetryPolicy {
        settings::add_partitions_to_txn_retry(&self.config.get().settings)
    }

    /// Returns a generator of fetch session ids.
    pub(crate) fn random_id(&self) -> impl FnMut() -> i32 {
        || strandline_env::random::<i32>() & i32::MAX
    }

    /// Returns the number of registered brokers, or the expected number if that is higher.
    pub(crate) fn expected_brokers(&self) -> usize {
        let registered = self.metadata.image().cluster().brokers().count();
        registered.max(self.config.get().expected_brokers())
    }

    /// Returns the replication factor for topics that do not specify one.
    pub(crate) fn default_replication_factor(&self) -> i16 {
        let config = self.config.get();
        config.replication_factor_for(self.expected_brokers())
    }

    /// Creates one topic with the broker's defaults.
    pub(crate) async fn create_topic(&self, topic: NewTopic) -> Result<CreatedTopic, RequestError> {
        let request = CreateTopics {
            topics: vec![topic],
            validate_only: false,
            default_num_partitions: self.config.num_partitions(),
            default_replication_factor: self.default_replication_factor(),
        };
        let mut results = self.create_topics(request, INTERNAL_TIMEOUT).await?;
        results.pop().unwrap_or(Err(RequestError::NotController))
    }

    /// Creates topics. If one takes the name of a deleted topic, it also waits until queries no longer count that topic's rows.
    pub(crate) async fn create_topics(
        &self,
        request: CreateTopics,
        timeout: Duration,
    ) -> Result<Vec<Result<CreatedTopic, RequestError>>, RequestError> {
        let tables = self.tables.get().filter(|_| !request.validate_only);
        let began = self.clock.instant();
        let results = self.controller.create_topics(request, timeout).await?;
        if let Some(tables) = tables {
            // The response must reach the client before it gives up.
            let timeout = timeout.saturating_sub(self.clock.since(began)) / 2;
            let created = Vec::from_iter(results.iter().flatten());
            tables.guard().await_created(&created, timeout).await;
        }
        Ok(results)
    }
}
