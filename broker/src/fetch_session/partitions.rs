//! The partitions of one fetch session, in the order in which a fetch reads them. Rules: F-43 to
//! F-45.

use std::collections::{BTreeMap, HashMap};

use uuid::Uuid;

/// Estimated memory per partition, excluding the two copies of its topic name.
const PARTITION_BYTES: usize = 256;

/// A partition's place in the reading order. A session never uses a value twice.
pub(super) type Order = u64;

/// Identifies a partition in a fetch request, by topic name up to version 12 and by topic id since
/// 13.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct PartitionKey {
    pub(crate) topic: String,
    pub(crate) topic_id: Uuid,
    pub(crate) partition: i32,
}

/// The fetch parameters of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PartitionFetch {
    pub(crate) key: PartitionKey,
    pub(crate) fetch_offset: i64,
    pub(crate) max_bytes: i32,
    pub(crate) current_leader_epoch: i32,
    pub(crate) last_fetched_epoch: i32,
    pub(crate) log_start_offset: i64,
}

/// The parts of a partition's result that decide whether an incremental response includes it
/// (F-43).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PartitionOutcome {
    pub(crate) has_records: bool,
    /// End of the records that the client may read.
    pub(crate) readable_end: i64,
    pub(crate) high_watermark: i64,
    pub(crate) log_start_offset: i64,
    /// End offset of the tiered records. Only sent to followers, so they can delete local copies.
    pub(crate) tiered_end: Option<i64>,
    pub(crate) has_error: bool,
    pub(crate) has_divergence_or_replica: bool,
}

/// The offsets that the session last reported for a partition, or -1 before the first response.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reported {
    pub(crate) high_watermark: i64,
    pub(crate) log_start_offset: i64,
}

impl Reported {
    /// The values before the first response. They make that response include the partition.
    pub(super) const NOTHING: Self = Self {
        high_watermark: -1,
        log_start_offset: -1,
    };
}

#[derive(Debug)]
pub(super) struct CachedPartition {
    pub(super) fetch: PartitionFetch,
    pub(super) reported: Reported,
    tiered_end: Option<i64>,
}

impl CachedPartition {
    /// Returns `true` if an incremental response must include this result (F-43).
    pub(super) fn is_news(&self, outcome: &PartitionOutcome) -> bool {
        outcome.has_records
            || outcome.has_error
            || outcome.has_divergence_or_replica
            || self.reported.high_watermark != outcome.high_watermark
            || self.reported.log_start_offset != outcome.log_start_offset
            || self.tiered_end != outcome.tiered_end
    }

    /// Returns `true` if the client has all records and has nothing to repair.
    pub(super) fn is_caught_up(&self, outcome: &PartitionOutcome) -> bool {
        self.fetch.fetch_offset >= outcome.readable_end
            && !outcome.has_error
            && !outcome.has_divergence_or_replica
    }
}

#[derive(Debug, Default)]
pub(super) struct Partitions {
    by_order: BTreeMap<Order, CachedPartition>,
    orders: HashMap<PartitionKey, Order>,
    next_order: Order,
}

impl Partitions {
    /// Adds a partition at the end, or updates it in its place.
    pub(super) fn put(&mut self, fetch: PartitionFetch) -> Order {
        if let Some(order) = self.orders.get(&fetch.key)
            && let Some(cached) = self.by_order.get_mut(order)
        {
            cached.fetch = fetch;
            return *order;
        }
        self.push(CachedPartition {
            fetch,
            reported: Reported::NOTHING,
            tiered_end: None,
        })
    }

    fn push(&mut self, cached: CachedPartition) -> Order {
        let order = self.next_order;
        self.next_order += 1;
        self.orders.insert(cached.fetch.key.clone(), order);
        self.by_order.insert(order, cached);
        order
    }

    pub(super) fn forget(&mut self, key: &PartitionKey) {
        if let Some(order) = self.orders.remove(key) {
            self.by_order.remove(&order);
        }
    }

    /// Records a result. Returns `true` if an incremental response must include it. A partition
    /// that returned records moves to the end (F-45).
    pub(super) fn record(&mut self, key: &PartitionKey, outcome: &PartitionOutcome) -> bool {
        let Some(order) = self.orders.get_mut(key) else {
            return true;
        };
        let Some(cached) = self.by_order.get_mut(order) else {
            return true;
        };
        let is_news = cached.is_news(outcome);
        // After an error, the next successful result must be sent even if nothing changed (F-43).
        cached.reported.high_watermark = if outcome.has_error {
            -1
        } else {
            outcome.high_watermark
        };
        cached.reported.log_start_offset = outcome.log_start_offset;
        cached.tiered_end = outcome.tiered_end;
        if outcome.has_records
            && let Some(cached) = self.by_order.remove(order)
        {
            *order = self.next_order;
            self.by_order.insert(self.next_order, cached);
            self.next_order += 1;
        }
        is_news
    }

    pub(super) fn find(&self, key: &PartitionKey) -> Option<(Order, &CachedPartition)> {
        let order = *self.orders.get(key)?;
        Some((order, self.by_order.get(&order)?))
    }

    pub(super) fn at(&self, order: Order) -> Option<&CachedPartition> {
        self.by_order.get(&order)
    }

    pub(super) fn len(&self) -> usize {
        self.by_order.len()
    }

    pub(super) fn orders(&self) -> Vec<Order> {
        self.by_order.keys().copied().collect()
    }

    pub(super) fn fetches(&self) -> Vec<PartitionFetch> {
        self.by_order.values().map(|c| c.fetch.clone()).collect()
    }

    /// Returns the estimated memory of all partitions.
    pub(super) fn bytes(&self) -> usize {
        self.orders.keys().map(cost).sum()
    }

    /// Returns the additional memory needed to add these partitions.
    pub(super) fn cost_of(&self, fetches: &[PartitionFetch]) -> usize {
        let new = fetches.iter().filter(|f| !self.orders.contains_key(&f.key));
        new.map(|f| cost(&f.key)).sum()
    }
}

pub(super) fn cost(key: &PartitionKey) -> usize {
    PARTITION_BYTES + 2 * key.topic.len()
}
