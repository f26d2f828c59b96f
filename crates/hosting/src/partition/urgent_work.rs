//! Signals that background work or a cut should not wait for its schedule.

use std::collections::HashSet;

use parking_lot::Mutex;
use strandline_partition::work::{Key, Kind};
use tokio::sync::Notify;

/// The demands on this broker.
#[derive(Debug, Default)]
pub(crate) struct UrgentWork {
    /// The partitions that have asked for each kind of work.
    jobs: [(Mutex<HashSet<Key>>, Notify); Kind::ALL.len()],
    /// Notified when a disk needs an upload that waits for the next cut.
    pub(crate) needs_cut: Notify,
    /// Notified on the cut coordinator when any broker needs a cut.
    pub(crate) take_cut: Notify,
    /// Notified when a partition of a topic without tiering gets a new role or new settings.
    pub(crate) tiering_may_end: Notify,
}

impl UrgentWork {
    /// Asks for a partition's next job.
    pub(crate) fn add(&self, kind: Kind, partition: Key) {
        let (partitions, added) = &self.jobs[kind as usize];
        partitions.lock().insert(partition);
        added.notify_one();
    }

    /// Waits for partitions that need a job. Cancellation loses none.
    pub(crate) async fn next(&self, kind: Kind) -> HashSet<Key> {
        let (partitions, added) = &self.jobs[kind as usize];
        added.notified().await;
        std::mem::take(&mut *partitions.lock())
    }
}
