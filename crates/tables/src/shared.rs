//! What the workers of all tables share.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::AtomicI64;

use parking_lot::Mutex;
use strandline_env::Shutdown;
use strandline_hosting::{Host, LedPartition};
use strandline_lake::{CurrentCatalog, Lake};
use strandline_metadata::Metadata;
use strandline_partition::work::Key;
use strandline_tiering::TopicLabel;
use strandline_types::{Allowance, Rate, TopicId};

use crate::exchange::Exchange;
use crate::folders::Folders;
use crate::guard::FolderGuard;

/// One step converts as much history as the rate allows in this time.
const HISTORY_SECONDS: u64 = 10;

/// What the workers of a broker share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) host: Host,
    pub(super) metadata: Metadata,
    pub(super) shutdown: Shutdown,
    pub(super) lake: Lake,
    pub(super) catalog: Arc<CurrentCatalog>,
    pub(super) folders: Arc<Folders>,
    pub(super) guard: FolderGuard,
    /// Limits the rate at which history is converted.
    pub(super) history: Mutex<Allowance>,
    /// Until this monotonic time, uploads wait for no conversion.
    pub(super) slow_until_ms: AtomicI64,
    /// A step that may have blockers in the bucket holds this for reading.
    pub(super) publishing: tokio::sync::RwLock<()>,
    pub(super) topics: Mutex<HashMap<TopicId, Topic>>,
}

/// A topic with open tables.
#[derive(Debug)]
pub(super) struct Topic {
    label: TopicLabel,
    exchange: Arc<Mutex<Exchange>>,
    partitions: HashSet<i32>,
}

/// While this exists, a partition has an open table, and its topic has metrics.
pub(super) struct Membership(Arc<Shared>, Key);

impl Shared {
    /// Returns `None` if the partition has an open table already.
    pub(super) fn join(
        self: &Arc<Self>,
        partition: &LedPartition,
    ) -> Option<(Membership, Arc<Mutex<Exchange>>)> {
        let key = partition.identity();
        let mut topics = self.topics.lock();
        let topic = topics.entry(key.0).or_insert_with(|| {
            let label = TopicLabel::of(partition.id().topic.as_str());
            self.lake.metrics.add_topic(&label);
            Topic {
                label,
                exchange: Arc::default(),
                partitions: HashSet::new(),
            }
        });
        let is_new = topic.partitions.insert(key.1);
        is_new.then(|| {
            (
                Membership(Arc::clone(self), key),
                Arc::clone(&topic.exchange),
            )
        })
    }

    /// Returns the partitions with open tables.
    pub(super) fn open(&self) -> Vec<Key> {
        let topics = self.topics.lock();
        let all = topics
            .iter()
            .flat_map(|(id, topic)| topic.partitions.iter().map(|index| (*id, *index)));
        all.collect()
    }

    /// Counts converted history, and returns the bytes that a step may convert now.
    pub(super) fn pace_history(&self, bytes: u64) -> u64 {
        let rate = self
            .host
            .config
            .get()
            .strandline
            .table_history_bytes_per_second;
        let now_ms = self.host.clock.monotonic_ms();
        let wait_ms = self
            .history
            .lock()
            .pace(bytes, Rate::of_bytes(rate, 1000), now_ms);
        rate.saturating_mul(HISTORY_SECONDS) * u64::from(wait_ms == 0)
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        let Self(shared, (topic_id, index)) = &*self;
        let mut topics = self.0.topics.lock();
        let Some(mut topic) = topics.remove(topic_id) else {
            return;
        };
        topic.partitions.remove(index);
        if !topic.partitions.is_empty() {
            topics.insert(*topic_id, topic);
        } else if topics.values().all(|other| other.label != topic.label) {
            // A recreated topic continues the series.
            shared.lake.metrics.remove_topic(&topic.label);
        }
    }
}
