//! The partitions of one fetch session, in the order in which a fetch reads them. Rules: F-43 to
//! F-45.

use std::collections::{BTreeMap, HashMap};

use uuid::Uuid;

use crate::watch::Token;

/// Estimated memory per partition, excluding the two copies of its topic name.
const PARTITION_BYTES: usize = 256;

/// A partition's place in the reading order, which is also its token. A session never uses a value twice.
pub(crate) type Order = Token;

/// Identifies a partition in a fetch request.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PartitionKey {
    /// The topic's name up to version 12, and empty since then.
    pub topic: String,
    /// The topic's id since version 13, and zero before.
    pub topic_id: Uuid,
    /// The partition's index.
    pub partition: i32,
}

/// The fetch parameters of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionFetch {
    /// The partition.
    pub key: PartitionKey,
    /// The first offset to read.
    pub fetch_offset: i64,
    /// The limit for the partition's records.
    pub max_bytes: i32,
    /// The leader epoch that the client knows, or -1.
    pub current_leader_epoch: i32,
    /// The epoch of the last record that the client fetched, or -1.
    pub last_fetched_epoch: i32,
    /// A follower's log start offset.
    pub log_start_offset: i64,
    /// Whether a follower needs each new high watermark at once, because consumers read from it.
    pub awaits_high_watermark: bool,
}

/// A partition that a fetch must read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActivePartition {
    /// What the client asks for.
    pub fetch: PartitionFetch,
    /// Identifies the partition to the watch and to the session.
    pub token: Token,
    /// What the client already knows.
    pub reported: Reported,
}

/// The parts of a partition's result that decide whether an incremental response includes it
/// (F-43).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionOutcome {
    /// Whether the result has records.
    pub has_records: bool,
    /// End of the records that the client may read.
    pub readable_end: i64,
    /// The high watermark, or -1.
    pub high_watermark: i64,
    /// The log start offset, or -1.
    pub log_start_offset: i64,
    /// End offset of the tiered records. Only sent to followers, so they can delete local copies.
    pub tiered_end: Option<i64>,
    /// Whether the result has an error code.
    pub has_error: bool,
    /// Whether the result has a diverging epoch or a preferred read replica.
    pub has_divergence_or_replica: bool,
}

impl PartitionOutcome {
    /// Returns `true` if a client at `fetch_offset` has all records, and has nothing to repair.
    pub fn is_at_end(&self, fetch_offset: i64) -> bool {
        fetch_offset >= self.readable_end && !self.has_error && !self.has_divergence_or_replica
    }
}

/// The offsets that the session last reported for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reported {
    /// The high watermark, or -1.
    pub high_watermark: i64,
    /// The log start offset, or -1.
    pub log_start_offset: i64,
}

impl Reported {
    /// The values before the first response. They make that response include the partition.
    pub const NOTHING: Self = Self {
        high_watermark: -1,
        log_start_offset: -1,
    };
}

#[derive(Debug)]
pub(crate) struct CachedPartition {
    pub(crate) fetch: PartitionFetch,
    pub(crate) reported: Reported,
    tiered_end: Option<i64>,
}

impl CachedPartition {
    /// Returns `true` if an incremental response must include this result (F-43).
    pub(crate) fn is_news(&self, outcome: &PartitionOutcome) -> bool {
        outcome.has_records
            || outcome.has_error
            || outcome.has_divergence_or_replica
            || self.reported.high_watermark != outcome.high_watermark
            || self.reported.log_start_offset != outcome.log_start_offset
            || self.tiered_end != outcome.tiered_end
    }

    /// Records that the client gets this result.
    pub(crate) fn report(&mut self, outcome: &PartitionOutcome) {
        // After an error, the next successful result must be sent even if nothing changed (F-43).
        self.reported.high_watermark = if outcome.has_error {
            -1
        } else {
            outcome.high_watermark
        };
        self.reported.log_start_offset = outcome.log_start_offset;
        self.tiered_end = outcome.tiered_end;
    }
}

#[derive(Debug, Default)]
pub(crate) struct Partitions {
    by_order: BTreeMap<Order, CachedPartition>,
    orders: HashMap<PartitionKey, Order>,
    next_order: Order,
    bytes: usize,
}

impl Partitions {
    /// Gives each partition its first position in `fetches` as its order.
    pub(crate) fn of(fetches: &[PartitionFetch]) -> Self {
        let mut partitions = Self::default();
        for (fetch, next_position) in fetches.iter().zip(1..) {
            partitions.put(fetch.clone());
            partitions.next_order = next_position;
        }
        partitions
    }

    /// Adds a partition at the end, or updates it in its place.
    pub(crate) fn put(&mut self, fetch: PartitionFetch) -> Order {
        if let Some(order) = self.orders.get(&fetch.key)
            && let Some(cached) = self.by_order.get_mut(order)
        {
            cached.fetch = fetch;
            return *order;
        }
        let order = self.next_order;
        self.next_order += 1;
        self.bytes += cost(&fetch.key);
        self.orders.insert(fetch.key.clone(), order);
        let cached = CachedPartition {
            fetch,
            reported: Reported::NOTHING,
            tiered_end: None,
        };
        self.by_order.insert(order, cached);
        order
    }

    pub(crate) fn forget(&mut self, key: &PartitionKey) {
        if let Some(order) = self.orders.remove(key) {
            self.by_order.remove(&order);
            self.bytes -= cost(key);
        }
    }

    /// Moves a partition that has returned records to the end (F-45). Returns its new order.
    pub(crate) fn move_to_end(&mut self, order: Order) -> Order {
        let last = self.next_order;
        self.next_order += 1;
        if let Some(cached) = self.by_order.remove(&order)
            && let Some(known) = self.orders.get_mut(&cached.fetch.key)
        {
            *known = last;
            self.by_order.insert(last, cached);
        }
        last
    }

    pub(crate) fn at(&self, order: Order) -> Option<&CachedPartition> {
        self.by_order.get(&order)
    }

    pub(crate) fn at_mut(&mut self, order: Order) -> Option<&mut CachedPartition> {
        self.by_order.get_mut(&order)
    }

    pub(crate) fn len(&self) -> usize {
        self.by_order.len()
    }

    pub(crate) fn orders(&self) -> impl Iterator<Item = Order> {
        self.by_order.keys().copied()
    }

    /// Returns the estimated memory of all partitions.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

pub(crate) fn cost(key: &PartitionKey) -> usize {
    PARTITION_BYTES + 2 * key.topic.len()
}
