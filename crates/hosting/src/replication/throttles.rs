//! The broker's leader-side and follower-side replication throttles. Rules: R-19.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_config::{LiveConfig, lists_replica};
use strandline_env::Clock;
use strandline_types::{Allowance, BrokerId, Rate};

use crate::partition::Partition;

/// The side of replication that a throttle applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// `leader.replication.throttled.rate`.
    Leader,
    /// `follower.replication.throttled.rate`.
    Follower,
}

/// One quota per side, shared by all throttled partitions of the broker.
#[derive(Debug)]
pub struct Throttles {
    leader: Mutex<Allowance>,
    follower: Mutex<Allowance>,
    config: Arc<LiveConfig>,
    clock: Clock,
}

impl Side {
    /// Returns `true` if this side throttles replication to `follower`. In-sync replicas are never
    /// throttled, because producers wait for them.
    pub fn is_throttled(self, partition: &Partition, follower: BrokerId) -> bool {
        if partition.replica().members().in_sync.contains(&follower) {
            return false;
        }
        let config = partition.config();
        let listed = match self {
            Self::Leader => &config.leader_replication_throttled_replicas,
            Self::Follower => &config.follower_replication_throttled_replicas,
        };
        lists_replica(
            listed,
            partition.id.partition,
            partition.broker_context.node_id,
        )
    }
}

impl Throttles {
    /// How long a throttled fetch waits before it checks the quota again.
    pub const RETRY: Duration = Duration::from_millis(50);

    pub(crate) fn new(config: Arc<LiveConfig>, clock: Clock) -> Self {
        Self {
            leader: Mutex::default(),
            follower: Mutex::default(),
            config,
            clock,
        }
    }

    /// Returns `true` if throttled replicas may copy more records now.
    pub fn has_room(&self, side: Side) -> bool {
        self.spend(side, 0)
    }

    /// Counts bytes that a throttled replica copied. Returns `true` if it may copy more now.
    pub fn spend(&self, side: Side, bytes: usize) -> bool {
        let settings = &self.config.get().settings;
        let (quota, rate) = match side {
            Side::Leader => (&self.leader, settings.leader_replication_throttled_rate),
            Side::Follower => (&self.follower, settings.follower_replication_throttled_rate),
        };
        let now_ms = self.clock.monotonic_ms();
        quota.lock().pace(bytes as u64, copy_rate(rate), now_ms) == 0
    }
}

/// Returns the limit for copies of logs. Its burst lets a caller that wakes up late reach the rate.
pub(crate) fn copy_rate(bytes_per_second: i64) -> Rate {
    Rate::of_bytes(bytes_per_second.try_into().unwrap_or(0), 100)
}
