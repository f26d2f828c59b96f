//! Chooses the partitions that a follower's fetch reads, so that idle partitions cost it nothing.
//!
//! A partition is active if the request lists it, if it has changed, or if the follower is not
//! caught up. The fetches also take turns at the idle partitions. That shows the leader that the
//! follower is alive, and finds the changes that wake no fetch, such as an upload.

use std::collections::BTreeSet;
use std::sync::Arc;

use strandline_hosting::Watch;

use crate::fetch_session::partitions::{Order, PartitionFetch, Partitions};
use crate::replication::rotation::Rotation;

/// The active partitions of a follower's session.
#[derive(Debug, Default)]
pub(super) struct Active {
    /// A fetch registers each partition here before it reads it, with its order as the token.
    pub(super) watch: Arc<Watch>,
    orders: BTreeSet<Order>,
    idle: Rotation<Order>,
}

impl Active {
    pub(super) fn add(&mut self, order: Order) {
        self.orders.insert(order);
    }

    pub(super) fn remove(&mut self, order: Order) {
        self.orders.remove(&order);
    }

    /// Adds the idle partitions whose turn has come. Each has a turn at least every `max_idle_ms`.
    pub(super) fn add_due(&mut self, partitions: &Partitions, now_ms: i64, max_idle_ms: i64) {
        let due = self
            .idle
            .take_due(now_ms, max_idle_ms, || partitions.orders());
        self.orders.extend(due);
    }

    /// Adds the partitions that have changed, and returns all active ones in reading order.
    pub(super) fn fetches(&mut self, partitions: &Partitions) -> Vec<PartitionFetch> {
        self.orders.extend(self.watch.take_changed());
        let mut fetches = Vec::with_capacity(self.orders.len());
        // An unknown order belongs to a partition that has moved or was forgotten.
        self.orders.retain(|order| {
            let cached = partitions.at(*order);
            fetches.extend(cached.map(|cached| cached.fetch.clone()));
            cached.is_some()
        });
        fetches
    }
}
