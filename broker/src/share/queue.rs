//! A running share partition: its state machine, and the requests that wait for it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use parking_lot::Mutex;
use strandline_fetch_session::{Interest, Watch, Watchers};
use strandline_hosting::{Partition, PartitionError};
use strandline_share::{ShareKey, SharePartition, StateError, Ticket};
use strandline_types::{LeaderEpoch, Offset};
use tokio::sync::{Notify, watch};

use crate::share::buffer::Buffer;

/// Why a queue has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Closed {
    #[error(transparent)]
    Partition(#[from] PartitionError),
    #[error(transparent)]
    State(#[from] StateError),
    #[error("the share partition was idle")]
    Idle,
}

/// A share partition during one leadership.
#[derive(Debug)]
pub(crate) struct Queue {
    pub(crate) key: ShareKey,
    pub(crate) partition: Arc<Partition>,
    pub(crate) buffer: Mutex<Buffer>,
    /// Held during a read, which the other members can then use.
    pub(crate) reading: tokio::sync::Mutex<()>,
    pub(super) leader_epoch: LeaderEpoch,
    /// When a request last used the queue, in monotonic time.
    pub(super) used_ms: AtomicI64,
    pub(super) has_changes: Notify,
    pub(super) has_dead_letters: Notify,
    pub(super) are_dead_letters_failing: AtomicBool,
    /// `None` before the load and after the end.
    machine: Mutex<Option<SharePartition>>,
    saved: watch::Sender<Result<Ticket, Closed>>,
    /// Fetches wait until this change is saved.
    ready_at: AtomicU64,
    fetches: Watchers,
}

impl Queue {
    pub(super) fn new(
        key: ShareKey,
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        buffer: Buffer,
    ) -> Self {
        Self {
            key,
            partition,
            buffer: Mutex::new(buffer),
            reading: tokio::sync::Mutex::default(),
            leader_epoch,
            used_ms: AtomicI64::new(0),
            has_changes: Notify::new(),
            has_dead_letters: Notify::new(),
            are_dead_letters_failing: AtomicBool::new(false),
            machine: Mutex::default(),
            saved: watch::Sender::new(Ok(0)),
            ready_at: AtomicU64::new(1),
            fetches: Watchers::default(),
        }
    }

    /// Calls the state machine if it is loaded. Has its changes saved, and wakes the fetches if
    /// records have become available.
    pub(crate) fn with<T>(&self, call: impl FnOnce(&mut SharePartition) -> T) -> Option<T> {
        let mut guard = self.machine.lock();
        let machine = guard.as_mut()?;
        let state = |partition: &SharePartition| {
            (
                partition.ticket(),
                partition.next_offset().unwrap_or(i64::MAX),
            )
        };
        let before = state(machine);
        let result = call(machine);
        let after = state(machine);
        drop(guard);
        if after.0 != before.0 {
            self.has_changes.notify_one();
        }
        if after.1 < before.1 {
            self.fetches.wake();
        }
        Some(result)
    }

    /// Returns the last saved change.
    pub(crate) fn saved(&self) -> Result<Ticket, Closed> {
        if !self.partition.has_led_since(self.leader_epoch) {
            return Err(self
                .partition
                .unless_deleted(PartitionError::NotLeader)
                .into());
        }
        *self.saved.borrow()
    }

    /// Returns `false` while the state is being loaded or verified.
    pub(crate) fn is_ready(&self) -> Result<bool, Closed> {
        Ok(self.saved()? >= self.ready_at.load(Ordering::SeqCst))
    }

    /// Makes fetches wait for a proof that the group's offset has not been reset or deleted.
    pub(crate) fn verify(&self) {
        self.with(|machine| self.ready_at.store(machine.touch(), Ordering::SeqCst));
    }

    /// Waits until a change is stored.
    pub(crate) async fn until_saved(&self, ticket: Ticket) -> Result<(), Closed> {
        let mut saved = self.saved.subscribe();
        let is_decided =
            |saved: &Result<Ticket, _>| !saved.is_ok_and(|saved_ticket| saved_ticket < ticket);
        let decided = saved.wait_for(is_decided).await;
        // The wait cannot fail, because `self` owns the sender.
        decided.map_or(Err(Closed::Idle), |saved| saved.map(drop))
    }

    /// Wakes `watch` once, when a fetch may have more to do.
    pub(crate) fn watch(&self, watch: &Arc<Watch>) {
        self.fetches.add(watch, 0, Interest::All);
        self.partition.watch(watch, 0, Interest::Committed);
    }

    pub(super) fn start(&self, machine: SharePartition) {
        *self.machine.lock() = Some(machine);
    }

    pub(super) fn on_saved(&self, ticket: Ticket) {
        let before = self.saved.send_replace(Ok(ticket));
        if before.is_ok_and(|previous| previous < self.ready_at.load(Ordering::SeqCst)) {
            self.fetches.wake();
        }
    }

    pub(super) fn close(&self, why: Closed) -> Option<SharePartition> {
        self.saved.send_modify(|saved| *saved = Err(why));
        self.fetches.wake();
        self.machine.lock().take()
    }

    /// Returns the offset below which the records will not return, so that the group skips them.
    pub(crate) fn retained_start(&self) -> Offset {
        let log = &self.partition.log;
        let config = self.partition.config();
        match config.remote_log_delete_on_disable {
            true => log.log_start_offset(),
            false => log.start().retained_offset(),
        }
    }

    /// Returns the offsets below [`Self::retained_start`] that an undo may bring back (H-13).
    pub(crate) fn hidden(&self) -> std::ops::Range<Offset> {
        let stored = self.partition.log.start().stored_offset();
        let start = self.retained_start();
        stored.min(start)..start
    }
}
