//! What all requests share: the parts of a running broker.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_config::LiveConfig;
use strandline_env::{Clock, Pool, Tasks};
use strandline_hosting::{CleanerThreads, Controller, Host, LogDirs, ProducerIds, ReplicaManager};
use strandline_log::TailBudget;
use strandline_metadata::{CreateTopics, CreatedTopic, Metadata, NewTopic, RequestError};
use strandline_net::{Network, OpenListeners};
use strandline_telemetry::Throttle;
use strandline_types::{BrokerId, TopicPartition};

use crate::coordinators::{GroupCoordinators, MarkerWriter, Patience, TransactionCoordinators};
use crate::departures::Departures;
use crate::fetch_session::FetchSessions;
use crate::followed::Followed;
use crate::metrics::BrokerMetrics;
use crate::settings;

/// A topic that the broker itself creates exists after this time, or the client asks again.
const INTERNAL_TIMEOUT: Duration = Duration::from_secs(10);

/// A running broker.
#[derive(Debug)]
pub(crate) struct Broker {
    pub(crate) node_id: BrokerId,
    /// Number of this run of the broker.
    pub(crate) broker_epoch: i64,
    /// The log directories vouched for their records at the start, and the bucket could not be asked about them.
    pub(crate) vouches_without_bucket: bool,
    pub(crate) cluster_id: String,
    pub(crate) config: Arc<LiveConfig>,
    pub(crate) clock: Clock,
    pub(crate) started: Instant,
    pub(crate) metadata: Metadata,
    pub(crate) controller: Arc<Controller>,
    pub(crate) log_dirs: Arc<LogDirs>,
    pub(crate) tail: Arc<TailBudget>,
    pub(crate) cleaner: Arc<CleanerThreads>,
    pub(crate) replicas: Arc<ReplicaManager>,
    pub(crate) groups: Arc<GroupCoordinators>,
    pub(crate) transactions: Arc<TransactionCoordinators>,
    pub(crate) markers: Arc<MarkerWriter>,
    pub(crate) producer_ids: Arc<ProducerIds>,
    pub(crate) followed: Followed,
    pub(crate) departures: Departures,
    pub(crate) sessions: FetchSessions,
    pub(crate) network: Arc<Network>,
    pub(crate) listeners: OpenListeners,
    pub(crate) metrics: Arc<BrokerMetrics>,
    /// Files: reads that may touch the disk.
    pub(crate) io: Pool,
    /// Background tasks. If one panics, the broker ends with an error.
    pub(crate) tasks: Tasks,
    /// Computation: decompression.
    pub(crate) cpu: Pool,
    /// Bounds the log lines about cold reads that take long.
    pub(crate) slow_bucket: Throttle,
}

impl Broker {
    /// What works on the partitions of this broker has this in common.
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

    /// A cold read was not done in time: said now and then, since clients only see nothing.
    pub(crate) fn note_slow_bucket(&self, partition: &TopicPartition, wait: Duration) {
        if let Some(unsaid) = self.slow_bucket.pass(self.clock.monotonic_ms()) {
            tracing::warn!(%partition, ?wait, unsaid, "the bucket is slow, or does not answer: a fetch got nothing");
        }
    }

    /// For how long a request asks again while the last end of its transaction is under way (P-71).
    pub(crate) fn transaction_patience(&self) -> Patience {
        settings::add_partitions_to_txn_patience(&self.config.get().settings)
    }

    /// Where fetch sessions get their ids from.
    pub(crate) fn random_id(&self) -> impl FnMut() -> i32 {
        || strandline_env::random::<i32>() & i32::MAX
    }

    /// Brokers that the cluster has, or will have when it is complete.
    pub(crate) fn expected_brokers(&self) -> usize {
        let registered = self.metadata.image().cluster().brokers().count();
        registered.max(self.config.get().expected_brokers())
    }

    /// Replicas of a topic that is created without a number.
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
        let mut results = self
            .controller
            .create_topics(request, INTERNAL_TIMEOUT)
            .await?;
        results.pop().unwrap_or(Err(RequestError::NotController))
    }
}
