//! Backpressure for producers: limits the bytes per partition that are accepted but not yet
//! written.
//!
//! Without a limit, a slow disk makes all in-flight batches pile up in memory. One librdkafka
//! producer reached 123 MiB, and with acks=0 the growth is unbounded.
//!
//! Each log directory has a limit, which its partitions share equally. A light producer therefore
//! never waits for a heavy producer on another partition. Connections queue for a partition in
//! arrival order, with one batch each.

use std::sync::atomic::{AtomicUsize, Ordering};

use strandline_log::Log;
use tokio::sync::{Mutex, Notify};

/// Approximate limit of pending bytes per log directory. Writing this much takes about 30 ms.
///
/// Pending batches take space in the cache of recent batches (`strandline.tail.memory.bytes`), so a
/// smaller cache lowers the limit.
const DIRECTORY_BYTES: usize = 32 << 20;
/// Limit of pending bytes per partition: a few ms of writing. This keeps the writer busy but adds
/// little latency for the next batch.
const PARTITION_BYTES: usize = 8 << 20;

/// The queue of requests that wait to append to a partition.
#[derive(Debug, Default)]
pub(crate) struct AppendRoom {
    queue: Mutex<()>,
    /// Number of queued requests, including the request that holds the `queue` lock.
    waiting: AtomicUsize,
    progress: Notify,
}

impl AppendRoom {
    /// Waits until the log has room for another batch or goes offline, or until `is_over`.
    pub(crate) async fn wait(&self, log: &Log, is_over: impl Fn() -> bool) {
        if self.waiting.load(Ordering::Relaxed) == 0 && has_room(log) {
            return;
        }
        let _counted = WaitingGuard::new(&self.waiting);
        let _first = self.queue.lock().await;
        loop {
            // Register before checking, so that a write in between is not missed.
            let mut progress = std::pin::pin!(self.progress.notified());
            progress.as_mut().enable();
            if has_room(log) || log.is_offline() || is_over() {
                return;
            }
            progress.await;
        }
    }

    /// Wakes the waiting requests. Call this after a write completes or fails, or a role ends.
    pub(crate) fn notify_progress(&self) {
        self.progress.notify_waiters();
    }
}

/// Returns `true` if the log can accept another batch. A log without room always has a pending
/// write, which later triggers [`AppendRoom::notify_progress`].
fn has_room(log: &Log) -> bool {
    log.disk().backlog_bytes() <= PARTITION_BYTES || {
        let limit = log
            .disk()
            .tail_capacity_bytes()
            .clamp(2 * PARTITION_BYTES, DIRECTORY_BYTES);
        let share = limit / log.disk().pending_logs().max(1);
        log.writer().pending_bytes() <= share.min(PARTITION_BYTES)
    }
}

/// Counts a waiting request until it is dropped.
struct WaitingGuard<'c>(&'c AtomicUsize);

impl<'c> WaitingGuard<'c> {
    fn new(count: &'c AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for WaitingGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use futures::FutureExt;
    use strandline_log::{LogConfig, LogDir, LogDirOptions, TailBudget};
    use strandline_records::{Batch, BatchBuilder, Compression};
    use strandline_types::{BrokerId, TimestampType, TopicId, TopicName, TopicPartition};

    use super::*;

    fn megabyte() -> Batch {
        let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        batch.append(0, None, Some(&vec![0; 1 << 20]), &[]).unwrap();
        batch.build().unwrap()
    }

    #[tokio::test]
    async fn only_the_partition_with_a_backlog_waits_for_the_writer() {
        let folder = tempfile::tempdir().unwrap();
        let options = LogDirOptions::new("a-cluster", BrokerId(1), TailBudget::new(0));
        let dir = LogDir::open(folder.path(), options).unwrap();
        let create = |index| {
            let id = TopicPartition::new(TopicName::new("t").unwrap(), index);
            dir.create_log(id, TopicId::random(), LogConfig::default())
                .unwrap()
        };
        let large = create(0);
        let small = create(1);
        let rooms = [(); 2].map(|()| Arc::new(AppendRoom::default()));
        // Block the writer after the first batch.
        let (resume, wait) = mpsc::channel::<()>();
        let wait = parking_lot::Mutex::new(wait);
        let room = Arc::clone(&rooms[0]);
        large.writer().set_on_written(Box::new(move |_| {
            let _ = wait.lock().recv();
            room.notify_progress();
        }));
        for _ in 0..40 {
            large.appender().append_as_leader(megabyte(), 0, 0).unwrap();
        }
        let mut first = std::pin::pin!(rooms[0].wait(&large, || false));
        let mut second = std::pin::pin!(rooms[0].wait(&large, || false));
        assert!(first.as_mut().now_or_never().is_none());
        assert!(second.as_mut().now_or_never().is_none());
        assert!(rooms[1].wait(&small, || false).now_or_never().is_some());
        drop(resume);
        let both = async { tokio::join!(first, second) };
        let timeout = std::time::Duration::from_secs(30);
        assert!(tokio::time::timeout(timeout, both).await.is_ok());
        assert!(large.writer().pending_bytes() <= PARTITION_BYTES);
    }
}
