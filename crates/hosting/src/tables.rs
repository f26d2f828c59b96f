//! Runs one worker for each led partition that has a table, and limits their concurrency.
//!
//! The tier scheduler offers the partitions. Without a table, there is no task and no timer. Tiering
//! never waits for a worker.

mod exchange;
mod gauges;
mod registration;
mod repairs;
mod shared;
mod source;
mod worker;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use strandline_config::TableFormat;
use strandline_env::Shutdown;
use strandline_lake::{Catalog, Lake};
use strandline_metadata::Metadata;
use strandline_tiering::{RemotePartition, TopicLabel};
use strandline_types::TopicId;
use tokio::sync::{Notify, Semaphore};

use crate::host::Host;
use crate::led_partition::LedPartition;
use exchange::Exchange;
pub use repairs::{RepairRequest, RepairStatus};
use shared::Shared;
use worker::Worker;

/// The tables of a broker. Cheap to clone.
#[derive(Debug, Clone)]
pub struct TableScheduler {
    shared: Arc<Shared>,
    topics: Arc<Mutex<HashMap<TopicId, Topic>>>,
}

/// A topic that has workers.
#[derive(Debug)]
struct Topic {
    label: TopicLabel,
    exchange: Arc<Mutex<Exchange>>,
    /// Wakes the worker of each partition.
    workers: HashMap<i32, Arc<Notify>>,
}

impl TableScheduler {
    /// Creates the scheduler.
    pub fn new(
        host: &Host,
        metadata: &Metadata,
        lake: Lake,
        catalog: Option<Catalog>,
        shutdown: &Shutdown,
    ) -> Self {
        let shared = Shared {
            host: host.clone(),
            metadata: metadata.clone(),
            shutdown: shutdown.clone(),
            lake,
            catalog: catalog.map(Arc::new),
            turns: Semaphore::new(host.config.get().strandline.table_workers),
            history_bytes: AtomicU64::new(0),
            pace: Mutex::default(),
            with_files: Mutex::default(),
        };
        Self {
            shared: Arc::new(shared),
            topics: Arc::default(),
        }
    }

    /// Records whether a chain has files of a table. They need retention even if it is disabled.
    pub(crate) fn note_files(&self, remote: &RemotePartition) {
        let has_files =
            remote.has_table() && matches!(remote.table(), Ok(Some(state)) if state.has_files());
        let key = (remote.id().topic_id, remote.id().partition);
        match has_files {
            true => self.shared.with_files.lock().insert(key),
            false => self.shared.with_files.lock().remove(&key),
        };
    }

    /// Forgets the files of deleted topics.
    pub(crate) fn forget_removed(&self) {
        let mut with_files = self.shared.with_files.lock();
        let image = self.shared.metadata.image();
        with_files.retain(|(topic_id, _)| image.topics().by_id(*topic_id).is_some());
    }

    /// Starts or wakes the partition's worker, if the partition has a table.
    pub(crate) fn offer(&self, partition: LedPartition) {
        let (topic_id, index) = partition.identity();
        if !self.has_table(&partition) {
            return;
        }
        let mut topics = self.topics.lock();
        let topic = topics.entry(topic_id).or_insert_with(|| {
            let label = TopicLabel::of(partition.id().topic.as_str());
            self.shared.lake.metrics.add_topic(&label);
            Topic {
                label,
                exchange: Arc::default(),
                workers: HashMap::new(),
            }
        });
        if let Some(wake) = topic.workers.get(&index) {
            return wake.notify_one();
        }
        let wake = Arc::clone(topic.workers.entry(index).or_default());
        let worker = Worker::new(&self.shared, partition, &topic.exchange, wake);
        let (scheduler, shutdown) = (self.clone(), self.shared.shutdown.clone());
        self.shared.host.tasks.spawn("a table", async move {
            // A panic is logged, and must not stop the broker. The next scan starts a new worker.
            let task = strandline_env::spawn("work on a table", async move {
                shutdown.run_until(worker.run()).await;
            });
            task.join().await;
            scheduler.ended(topic_id, index);
        });
    }

    /// Starts the repair of some partitions of one topic. A partition that is busy with another request ignores it.
    pub fn start_repair(&self, partitions: &[LedPartition], request: RepairRequest) {
        partitions.iter().for_each(|it| self.offer(it.clone()));
        let topics = self.topics.lock();
        let Some(topic) = partitions
            .first()
            .and_then(|it| topics.get(&it.identity().0))
        else {
            return;
        };
        let (mut exchange, mut is_new) = (topic.exchange.lock(), false);
        for (_, index) in partitions.iter().map(LedPartition::identity) {
            if let Some(wake) = topic.workers.get(&index)
                && exchange.repairs.start(index, request)
            {
                is_new = true;
                wake.notify_one();
            }
        }
        if is_new {
            exchange.tables.values().for_each(|it| it.request_check());
            self.shared.lake.registry.iter().for_each(|it| it.forget());
        }
    }

    /// Returns `None` unless the partition has accepted the request with this id. One without a table is done.
    pub fn repair_status(&self, partition: &LedPartition, id: u64) -> Option<RepairStatus> {
        let (topic_id, index) = partition.identity();
        if !self.has_table(partition) {
            return Some(RepairStatus {
                is_done: true,
                ..RepairStatus::default()
            });
        }
        self.topics
            .lock()
            .get(&topic_id)?
            .exchange
            .lock()
            .repairs
            .status(index, id)
    }

    /// Returns `true` if the partition's table is enabled, or has files.
    pub fn has_table(&self, partition: &LedPartition) -> bool {
        partition.config().strandline_table_format != TableFormat::None
            || self
                .shared
                .with_files
                .lock()
                .contains(&partition.identity())
    }

    fn ended(&self, topic_id: TopicId, index: i32) {
        let mut topics = self.topics.lock();
        let Some(mut topic) = topics.remove(&topic_id) else {
            return;
        };
        topic.workers.remove(&index);
        if !topic.workers.is_empty() {
            topics.insert(topic_id, topic);
        } else if topics.values().all(|other| other.label != topic.label) {
            // A recreated topic continues the series.
            self.shared.lake.metrics.remove_topic(&topic.label);
        }
    }
}
