//! Decides which replicas of a partition are throttled. Rules: R-19.

use strandline_config::lists_replica;
use strandline_types::BrokerId;

use crate::partition::Partition;
use crate::throttles::Side;

impl Partition {
    /// Returns `true` if this broker throttles replication to `follower`. In-sync replicas are
    /// never throttled, because producers wait for them.
    pub fn is_throttled(&self, side: Side, follower: BrokerId) -> bool {
        if self.is_in_sync(follower) {
            return false;
        }
        let config = self.config.load();
        let listed = match side {
            Side::Leader => &config.leader_replication_throttled_replicas,
            Side::Follower => &config.follower_replication_throttled_replicas,
        };
        lists_replica(listed, self.id.partition, self.neighbours.node_id)
    }
}
