//! Groups this broker's follower partitions by leader, for the tasks that fetch them.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use strandline_hosting::{Follower, Partition, ReplicaManager};
use strandline_types::{BrokerId, LeaderEpoch};
use tokio::sync::Notify;

type Partitions = Vec<(Arc<Partition>, LeaderEpoch)>;

/// The partitions that other brokers lead, by leader.
#[derive(Debug, Default)]
pub(crate) struct Followed {
    leaders: Mutex<HashMap<BrokerId, Arc<LeaderPartitions>>>,
    has_new: Notify,
}

/// The local partitions that one other broker leads.
#[derive(Debug, Default)]
pub(crate) struct LeaderPartitions {
    partitions: Mutex<Partitions>,
    changed: Notify,
}

impl LeaderPartitions {
    fn set(&self, next: Partitions) {
        let mut partitions = self.partitions.lock();
        let is_same = partitions.len() == next.len()
            && partitions
                .iter()
                .zip(&next)
                .all(|(old, new)| Arc::ptr_eq(&old.0, &new.0) && old.1 == new.1);
        if !is_same {
            *partitions = next;
            self.changed.notify_one();
        }
    }

    pub(crate) fn partitions(&self) -> MutexGuard<'_, Partitions> {
        self.partitions.lock()
    }

    /// Waits until the partitions or their leader epochs change.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }
}

impl Followed {
    /// Regroups the partitions by their current leaders.
    pub(crate) fn update(&self, replicas: &ReplicaManager) {
        // Take the lock first, so that an older list never replaces a newer one.
        let mut leaders = self.leaders.lock();
        let mut led: HashMap<BrokerId, Partitions> = HashMap::new();
        let mut followed = replicas.followed();
        // A different order would count as a change and reset the fetch session.
        followed.sort_unstable_by_key(Arc::as_ptr);
        for partition in followed {
            if let Some((leader, epoch)) = Follower::of(&partition).leader_to_follow() {
                led.entry(leader).or_default().push((partition, epoch));
            }
        }
        for (id, known) in &*leaders {
            known.set(led.remove(id).unwrap_or_default());
        }
        for (id, partitions) in led {
            let new = Arc::new(LeaderPartitions::default());
            new.set(partitions);
            leaders.insert(id, new);
            self.has_new.notify_one();
        }
    }

    pub(crate) fn leaders(&self) -> Vec<(BrokerId, Arc<LeaderPartitions>)> {
        let leaders = self.leaders.lock();
        leaders
            .iter()
            .map(|(id, led)| (*id, Arc::clone(led)))
            .collect()
    }

    /// Waits until there is a leader that this broker has not followed before.
    pub(crate) async fn new_leader(&self) {
        self.has_new.notified().await;
    }
}
