//! The requests to move logs between the log directories of this broker.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_log::{Log, LogDir, MoveProgress};
use strandline_types::TopicPartition;
use tokio::sync::Notify;

/// A move that waits or runs.
#[derive(Debug, Clone)]
pub struct RequestedMove {
    /// The log.
    pub log: Arc<Log>,
    /// Its future directory.
    pub target: Arc<LogDir>,
    /// The state of the copy.
    pub progress: MoveProgress,
}

impl RequestedMove {
    fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.log, &other.log) && Arc::ptr_eq(&self.target, &other.target)
    }
}

/// The requested moves.
#[derive(Debug, Default)]
pub struct RequestedMoves {
    requested: Mutex<BTreeMap<TopicPartition, RequestedMove>>,
    has_new: Notify,
}

impl RequestedMoves {
    /// Requests that a log end up in `target`. This replaces an earlier request for the log.
    pub(crate) fn request(&self, log: Arc<Log>, target: Arc<LogDir>) {
        let progress = MoveProgress {
            offset_lag: log.log_end_offset() - log.local_log_start_offset(),
            ..MoveProgress::default()
        };
        let new = RequestedMove {
            log,
            target,
            progress,
        };
        let mut requested = self.requested.lock();
        // A request for the current directory is queued too, because a move may be about to finish.
        let known = requested.entry(new.log.partition().clone());
        let known = known.or_insert_with(|| new.clone());
        if !known.is_same(&new) {
            *known = new;
        }
        self.has_new.notify_one();
    }

    /// Returns the unfinished moves into a directory.
    pub fn towards(&self, dir: &Path) -> Vec<RequestedMove> {
        let requested = self.requested.lock();
        let moves = requested.values();
        let moves =
            moves.filter(|requested| requested.target.path() == dir && !requested.log.is_in(dir));
        moves.cloned().collect()
    }

    /// Records the progress. Returns `false` if another request has replaced this one.
    pub(crate) fn report(&self, running: &RequestedMove, progress: MoveProgress) -> bool {
        let mut requested = self.requested.lock();
        let known = requested.get_mut(running.log.partition());
        let known = known.filter(|known| known.is_same(running));
        known.map(|known| known.progress = progress).is_some()
    }

    /// Waits for a request and returns it.
    pub(crate) async fn next(&self) -> RequestedMove {
        loop {
            if let Some(next) = self.requested.lock().values().next() {
                return next.clone();
            }
            self.has_new.notified().await;
        }
    }

    pub(crate) fn remove(&self, done: &RequestedMove) {
        let mut requested = self.requested.lock();
        let partition = done.log.partition();
        if requested
            .get(partition)
            .is_some_and(|requested| requested.is_same(done))
        {
            requested.remove(partition);
        }
    }
}
