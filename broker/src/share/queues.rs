//! The share partitions and the share sessions of this broker.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use strandline_env::Shutdown;
use strandline_hosting::{Partition, PartitionError};
use strandline_share::{Member, PartitionId, Sessions, ShareKey, StateError};
use strandline_telemetry::MetricsRegistry;
use strandline_types::size_or_zero;

use crate::share::buffer::{Budget, Buffer, MAX_RUNS};
use crate::share::metrics::ShareMetrics;
use crate::share::queue::{Closed, Queue};

/// Each share partition needs a few KiB. Further ones wait until others are idle.
const MAX_QUEUES: i64 = 50_000;
const READ_BYTES: (usize, usize) = (16 << 10, 1 << 20);

type OfGroup = HashMap<PartitionId, Arc<Queue>>;

#[derive(Debug)]
pub(crate) struct Queues {
    pub(super) metrics: ShareMetrics,
    pub(super) shutdown: Shutdown,
    by_group: Mutex<HashMap<Arc<str>, OfGroup>>,
    sessions: Mutex<Sessions>,
    connections: AtomicU64,
    budget: Budget,
}

impl Queues {
    pub(crate) fn new(
        registry: &MetricsRegistry,
        buffer_bytes: u64,
        shutdown: &Shutdown,
    ) -> Arc<Self> {
        let metrics = ShareMetrics::register(registry);
        // The series start at 0, so that their first increase is visible.
        metrics.count(strandline_share::Tally::default());
        Arc::new(Self {
            budget: Budget {
                used: metrics.buffer_bytes.clone(),
                max_bytes: buffer_bytes as i64,
            },
            metrics,
            shutdown: shutdown.clone(),
            by_group: Mutex::default(),
            sessions: Mutex::default(),
            connections: AtomicU64::new(0),
        })
    }

    /// Returns a group's queue, unless it has ended.
    pub(crate) fn get(&self, group_id: &str, id: PartitionId) -> Option<Arc<Queue>> {
        let queue = self.by_group.lock().get(group_id)?.get(&id).cloned();
        queue.filter(|queue| queue.saved().is_ok())
    }

    /// Returns a group's queue, and whether this call has created it.
    pub(super) fn get_or_create(
        &self,
        group_id: &Arc<str>,
        partition: Arc<Partition>,
    ) -> Result<(Arc<Queue>, bool), Closed> {
        let id = partition.identity();
        let mut all = self.by_group.lock();
        let known = all.get(group_id).and_then(|group| group.get(&id));
        if let Some(queue) = known.filter(|queue| queue.saved().is_ok()) {
            return Ok((Arc::clone(queue), false));
        }
        let epoch = partition.term_epoch().ok_or(PartitionError::NotLeader)?;
        if self.metrics.partitions.get() >= MAX_QUEUES {
            return Err(StateError::Unavailable.into());
        }
        self.metrics.partitions.inc();
        let key = ShareKey {
            group_id: Arc::clone(group_id),
            topic_id: id.0,
            partition: id.1,
        };
        let queue = Arc::new(Queue::new(
            key,
            partition,
            epoch,
            Buffer::new(self.budget.clone()),
        ));
        all.entry(Arc::clone(group_id))
            .or_default()
            .insert(id, Arc::clone(&queue));
        Ok((queue, true))
    }

    /// Forgets a queue that has ended. It may have a successor already.
    pub(super) fn remove(&self, queue: &Arc<Queue>) {
        self.metrics.partitions.dec();
        let mut all = self.by_group.lock();
        let id = queue.partition.identity();
        let Some(group) = all.get_mut(&queue.key.group_id) else {
            return;
        };
        if group
            .get(&id)
            .is_some_and(|known| Arc::ptr_eq(known, queue))
        {
            group.remove(&id);
        }
        if group.is_empty() {
            all.remove(&queue.key.group_id);
        }
    }

    pub(crate) fn are_dead_letters_failing(&self) -> bool {
        let all = self.by_group.lock();
        all.values().flat_map(OfGroup::values).any(|queue| {
            // Retention may have removed the records since the last attempt.
            queue.are_dead_letters_failing.load(Ordering::Relaxed)
                && queue
                    .with(|partition| partition.dead_letters().next())
                    .flatten()
                    .is_some()
        })
    }

    /// Returns the size of a read with which the buffers of all queues fit their budget.
    pub(crate) fn read_bytes(&self) -> usize {
        let each = size_or_zero(self.budget.max_bytes / self.metrics.partitions.get().max(1));
        (each / MAX_RUNS).clamp(READ_BYTES.0, READ_BYTES.1)
    }

    /// Returns `true` if a buffer may keep records that it could also send from the files.
    pub(crate) fn has_spare_memory(&self) -> bool {
        self.budget.used.get() < self.budget.max_bytes / 4 * 3
    }

    pub(crate) fn with_sessions<T>(&self, call: impl FnOnce(&mut Sessions) -> T) -> T {
        let mut sessions = self.sessions.lock();
        let result = call(&mut sessions);
        self.metrics.sessions.set(sessions.count() as i64);
        result
    }

    /// Ends a member's session, and releases its records.
    pub(crate) fn close_session(&self, member: &Member) {
        self.with_sessions(|sessions| {
            sessions.close(member);
            self.release(member);
        });
    }

    /// The caller holds the sessions, so that the member's next session cannot lose its locks.
    fn release(&self, member: &Member) {
        let group = self.by_group.lock().get(&member.group_id).cloned();
        for queue in group.unwrap_or_default().values() {
            queue.with(|machine| machine.release_member(&member.member_id));
        }
    }
}

/// Ends the sessions of a connection when it is dropped.
#[derive(Debug)]
pub(crate) struct SessionOwner {
    pub(crate) connection: u64,
    queues: Arc<Queues>,
}

impl SessionOwner {
    pub(crate) fn new(queues: &Arc<Queues>) -> Self {
        Self {
            connection: queues.connections.fetch_add(1, Ordering::Relaxed),
            queues: Arc::clone(queues),
        }
    }
}

impl Drop for SessionOwner {
    fn drop(&mut self) {
        // The broker's own stop must not use up a delivery.
        if self.queues.shutdown.is_cancelled() {
            return;
        }
        self.queues.with_sessions(|sessions| {
            for member in sessions.disconnect(self.connection) {
                self.queues.release(&member);
            }
        });
    }
}
