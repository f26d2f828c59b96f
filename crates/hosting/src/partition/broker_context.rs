//! State that all partitions of this broker share: a view of the cluster, the broker's pressures, and
//! signals to its tasks.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_config::LiveConfig;
use strandline_metadata::{ClusterImage, RewindHistory};
use strandline_partition::tiering::budget::Budget;
use strandline_partition::work::{Memory, Pressures};
use strandline_tiering::{JoinedRange, RemotePartition};
use strandline_types::{BrokerId, TopicId};
use tokio::sync::Notify;

use crate::disks::unsettled_replicas::UnsettledReplicas;
use crate::partition::changed::Changed;
use crate::partition::client_load::ClientLoad;
use crate::partition::copies::Copies;
use crate::partition::health_state::HealthState;
use crate::partition::index_resources::IndexResources;
use crate::partition::produce_throttle::ProduceThrottle;
use crate::partition::suspected_damage::SuspectedDamage;
use crate::partition::urgent_work::UrgentWork;
use crate::second_clock::SecondClock;

/// Gets the memory of a partition's table, and the records of an upload. The result lives until that upload has ended.
pub type ConvertAhead = for<'a> fn(
    Memory,
    &'a RemotePartition,
    &'a JoinedRange,
) -> BoxFuture<'a, Option<Box<dyn Send>>>;

/// The brokers of the cluster, as of the last applied metadata, and what the partitions here share.
#[derive(Debug)]
pub(crate) struct BrokerContext {
    /// This broker.
    pub(crate) node_id: BrokerId,
    cluster: ArcSwap<ClusterImage>,
    pub(crate) config: Arc<LiveConfig>,
    /// Path of the bucket, if it is a local directory.
    pub(crate) store_folder: Option<PathBuf>,
    pub(crate) isr: IsrSignals,
    pub(crate) client_load: ClientLoad,
    pub(crate) urgent_work: UrgentWork,
    pub(crate) changed: Changed,
    pub(crate) produce_throttle: ProduceThrottle,
    /// The tasks that measure a pressure write it here. Take no other lock while holding this one.
    pub(crate) pressures: Mutex<Pressures>,
    /// Take no other lock while holding this one.
    pub(crate) budget: Mutex<Budget>,
    pub(crate) second_clock: SecondClock,
    pub(crate) unsettled_replicas: UnsettledReplicas,
    /// The rewinds in the applied image. Take no other lock while holding this one.
    pub(crate) rewind_history: Mutex<RewindHistory>,
    pub(crate) health: HealthState,
    pub(crate) suspected_damage: SuspectedDamage,
    pub(crate) copies: Copies,
    /// Set once the search indexes have their lane.
    pub(crate) index_resources: OnceLock<Arc<IndexResources>>,
    /// Set once the tables have their lane.
    pub(crate) convert_ahead: OnceLock<ConvertAhead>,
}

/// What the partitions tell the ISR task.
#[derive(Debug, Default)]
pub(crate) struct IsrSignals {
    /// Notified when a local leader may need an ISR change.
    pub(crate) may_change: Notify,
    /// When each follower last sent a fetch for any partition, in monotonic ms. Take no other lock while holding this one.
    pub(crate) last_fetches: Mutex<HashMap<BrokerId, i64>>,
    /// Whether a local replica has lost records that other replicas have.
    pub(crate) has_damage: AtomicBool,
    /// How much the leader epochs must be raised to exceed the epochs in the local logs, or 0.
    pub(crate) missing_epochs: AtomicU32,
    /// Whether records were set aside since the strays were last counted.
    pub(crate) has_new_strays: AtomicBool,
}

impl BrokerContext {
    pub(crate) fn new(
        node_id: BrokerId,
        config: Arc<LiveConfig>,
        unsettled_replicas: UnsettledReplicas,
    ) -> Self {
        Self {
            node_id,
            cluster: ArcSwap::default(),
            rewind_history: Mutex::default(),
            store_folder: config
                .get()
                .store_url
                .strip_prefix("file://")
                .map(Into::into),
            config,
            isr: IsrSignals::default(),
            client_load: ClientLoad::default(),
            urgent_work: UrgentWork::default(),
            changed: Changed::default(),
            produce_throttle: ProduceThrottle::default(),
            pressures: Mutex::default(),
            budget: Mutex::default(),
            second_clock: SecondClock::default(),
            unsettled_replicas,
            health: HealthState::default(),
            suspected_damage: SuspectedDamage::default(),
            copies: Copies::default(),
            index_resources: OnceLock::new(),
            convert_ahead: OnceLock::new(),
        }
    }

    /// Returns a snapshot of the pressures.
    pub(crate) fn pressures(&self) -> Pressures {
        *self.pressures.lock()
    }

    pub(crate) fn set_cluster(&self, cluster: &ClusterImage) {
        self.cluster.store(Arc::new(cluster.clone()));
    }

    /// Returns `true` if the broker is alive with this epoch, and can write the partition.
    pub(crate) fn may_join(&self, id: BrokerId, epoch: i64, partition: (TopicId, i32)) -> bool {
        let cluster = self.cluster.load();
        let broker = cluster.broker(id);
        broker.is_some_and(|broker| broker.may_join(epoch, partition))
    }

    /// Returns the other live brokers.
    pub(crate) fn others(&self) -> Vec<BrokerId> {
        let mut alive = self.cluster.load().alive_ids();
        alive.retain(|id| *id != self.node_id);
        alive
    }

    /// Returns the broker that takes the cuts.
    pub(crate) fn cut_coordinator(&self) -> Option<BrokerId> {
        self.cluster.load().cut_coordinator()
    }

    pub(crate) fn is_alive(&self, id: BrokerId) -> bool {
        self.cluster.load().is_alive(id)
    }

    /// Returns `true` if the broker is alive, in this rack, and able to read the bucket.
    pub(crate) fn is_in_rack(&self, id: BrokerId, rack: &str) -> bool {
        let cluster = self.cluster.load();
        let broker = cluster
            .broker(id)
            .filter(|broker| !broker.health.has_no_bucket);
        broker.is_some_and(|broker| broker.is_alive() && broker.rack.as_deref() == Some(rack))
    }

    /// Returns `replica.lag.time.max.ms`.
    pub(crate) fn max_lag_ms(&self) -> i64 {
        self.config.replica_lag_time_max_ms()
    }
}
