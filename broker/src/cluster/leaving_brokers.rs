//! Controls what clients see about brokers that are leaving the cluster. Rules: A-20.
//!
//! When a leader is killed, clients request metadata immediately, often before the controller has
//! elected a new leader. If the response still has the old leader, librdkafka waits a second before
//! it retries. So when this broker cannot fetch from a leader, it briefly delays Metadata and
//! FindCoordinator responses to give the controller time to elect a new one.
//!
//! Metadata responses also keep listing a broker for a while after it has left. Otherwise
//! librdkafka would drop the broker while still moving partitions away from it, and lose track of
//! them. Writes to those partitions would stall until the next refresh, a second later. Listing the
//! broker for longer is harmless, because it leads no partitions.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_metadata::{BrokerImage, ClusterImage, Metadata};
use strandline_types::BrokerId;

/// How long a broker stays listed after it left.
const LISTING_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// How long responses wait for the controller to fence an unreachable leader.
const DECISION_WAIT: Duration = Duration::from_millis(250);

/// Brokers that left or are about to.
#[derive(Debug, Default)]
pub(crate) struct LeavingBrokers {
    /// The time at which each broker left, or `None` while it is active. Only contains brokers that
    /// this process has seen active.
    left: Mutex<HashMap<BrokerId, Option<Instant>>>,
    /// When local followers lost contact with each leader.
    unreachable: Mutex<HashMap<BrokerId, Instant>>,
}

impl LeavingBrokers {
    /// Records which brokers are active.
    pub(crate) fn update(&self, cluster: &ClusterImage, now: Instant) {
        for broker in cluster.brokers() {
            let _ = self.is_listed(broker, now);
        }
    }

    /// Records that a leader has stopped responding.
    pub(crate) fn mark_unreachable(&self, leader: BrokerId, now: Instant) {
        self.unreachable.lock().insert(leader, now);
    }

    /// Waits briefly for the controller to fence leaders that have just stopped responding.
    pub(crate) async fn wait_for_decision(&self, metadata: &Metadata, clock: &Clock) {
        let unreachable = {
            let mut unreachable = self.unreachable.lock();
            unreachable.retain(|_, since| clock.since(*since) < DECISION_WAIT);
            unreachable.clone()
        };
        let Some(last) = unreachable.values().max() else {
            return;
        };
        let mut images = metadata.subscribe();
        let are_gone = images.wait_for(|image| {
            let mut unreachable = unreachable.keys();
            unreachable.all(|leader| !image.cluster().is_alive(*leader))
        });
        let _ = clock.timeout_at(*last + DECISION_WAIT, are_gone).await;
    }

    /// Returns whether Metadata responses should list the broker. Also records whether it is
    /// active.
    pub(crate) fn is_listed(&self, broker: &BrokerImage, now: Instant) -> bool {
        let mut left = self.left.lock();
        if !broker.fenced {
            left.insert(broker.id, None);
            return true;
        }
        let Some(left) = left.get_mut(&broker.id) else {
            return false;
        };
        let left = *left.get_or_insert(now);
        now.saturating_duration_since(left) < LISTING_GRACE_PERIOD
    }
}

#[cfg(test)]
mod tests {
    use strandline_env::Clock;
    use strandline_types::BrokerId;
    use uuid::Uuid;

    use super::*;

    //
    #[test]
    fn broker_stays_listed_for_a_while_after_it_left() {
        let leaving_brokers = LeavingBrokers::default();
        let (clock, manual_clock) = Clock::manual(0);
        let broker = |fenced| BrokerImage {
            retention: None,
            defaults: Vec::new(),
            health: strandline_metadata::BrokerHealth::default(),
            id: BrokerId(1),
            epoch: 1,
            incarnation_id: Uuid::nil(),
            listeners: Vec::new(),
            rack: None,
            fenced,
            in_controlled_shutdown: false,
            is_draining: false,
            log_dirs: Vec::new(),
            features: Vec::new(),
        };
        let is_listed = |fenced| leaving_brokers.is_listed(&broker(fenced), clock.instant());
        assert!(!is_listed(true), "it was never part of the cluster");
        for _ in 0..2 {
            assert!(is_listed(false));
            manual_clock.advance(Duration::from_secs(60));
            assert!(is_listed(true));
            manual_clock.advance(Duration::from_secs(9));
            assert!(is_listed(true));
            manual_clock.advance(Duration::from_secs(2));
            assert!(!is_listed(true));
        }
    }
}
