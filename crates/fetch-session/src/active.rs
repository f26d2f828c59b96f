//! Chooses the partitions that a fetch reads, so that idle partitions cost it nothing.
//!
//! A partition is active if the request lists it, if it has changed, or if the client is not caught
//! up. The fetches also take turns at the idle partitions, at a low rate. That shows the leader that a
//! follower is alive, and finds the changes that no watch reports.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::partitions::{ActivePartition, Order, Partitions};
use crate::rotation::Rotation;
use crate::watch::Watch;

/// The active partitions of a session.
#[derive(Debug, Default)]
pub(crate) struct Active {
    /// A fetch registers each partition here before it reads it, with its order as the token.
    pub(crate) watch: Arc<Watch>,
    orders: BTreeSet<Order>,
    idle: Rotation<Order>,
}

impl Active {
    pub(crate) fn add(&mut self, order: Order) {
        self.orders.insert(order);
    }

    pub(crate) fn add_all(&mut self, partitions: &Partitions) {
        self.orders = partitions.orders().collect();
    }

    pub(crate) fn remove(&mut self, order: Order) {
        self.orders.remove(&order);
    }

    /// Adds the idle partitions whose turn has come. Each has a turn at least every `max_idle_ms`.
    pub(crate) fn add_due(&mut self, partitions: &Partitions, now_ms: i64, max_idle_ms: i64) {
        let all = || partitions.orders().collect();
        let due = self.idle.take_due(now_ms, max_idle_ms, all);
        self.orders.extend(due);
    }

    /// Adds the partitions that have changed, and returns all active ones in reading order.
    pub(crate) fn partitions(&mut self, partitions: &Partitions) -> Vec<ActivePartition> {
        self.orders.extend(self.watch.take_changed());
        let mut active = Vec::with_capacity(self.orders.len());
        // An unknown order belongs to a partition that has moved or was forgotten.
        self.orders.retain(|order| {
            let Some(cached) = partitions.at(*order) else {
                return false;
            };
            active.push(ActivePartition {
                fetch: cached.fetch.clone(),
                token: *order,
                reported: cached.reported,
            });
            true
        });
        active
    }
}
