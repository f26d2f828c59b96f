//! What the partitions of this broker know of the other brokers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32};

use arc_swap::ArcSwap;
use strandline_config::LiveConfig;
use strandline_metadata::ClusterImage;
use strandline_types::BrokerId;
use tokio::sync::Notify;

/// The cluster, as of the metadata that the partitions here follow.
#[derive(Debug)]
pub(crate) struct Neighbours {
    /// This broker.
    pub(crate) node_id: BrokerId,
    cluster: ArcSwap<ClusterImage>,
    config: Arc<LiveConfig>,
    /// Told when a leader here may want another ISR.
    pub(crate) isr_may_change: Notify,
    /// A leader here lost records that other replicas have.
    pub(crate) has_damage: AtomicBool,
    /// By how much the leader epochs must rise to be above those in the logs of new leaders.
    pub(crate) missing_epochs: AtomicU32,
}

impl Neighbours {
    pub(crate) fn new(node_id: BrokerId, config: Arc<LiveConfig>) -> Self {
        Self {
            node_id,
            cluster: ArcSwap::default(),
            config,
            isr_may_change: Notify::new(),
            has_damage: AtomicBool::new(false),
            missing_epochs: AtomicU32::new(0),
        }
    }

    pub(crate) fn set_cluster(&self, cluster: &ClusterImage) {
        self.cluster.store(Arc::new(cluster.clone()));
    }

    /// True if a broker with this epoch is part of the cluster, and is not about to stop.
    pub(crate) fn may_join(&self, id: BrokerId, epoch: i64) -> bool {
        let cluster = self.cluster.load();
        let broker = cluster.broker(id);
        broker.is_some_and(|broker| broker.is_alive() && broker.epoch == epoch)
    }

    pub(crate) fn is_alive(&self, id: BrokerId) -> bool {
        self.cluster.load().is_alive(id)
    }

    /// True if a broker is part of the cluster and in this rack.
    pub(crate) fn is_in_rack(&self, id: BrokerId, rack: &str) -> bool {
        let cluster = self.cluster.load();
        let broker = cluster.broker(id);
        broker.is_some_and(|broker| broker.is_alive() && broker.rack.as_deref() == Some(rack))
    }

    /// `replica.lag.time.max.ms`.
    pub(crate) fn max_lag_ms(&self) -> i64 {
        self.config.replica_lag_time_max_ms()
    }
}
