//! Schedules uploads, retention and deletions in the bucket, and limits their concurrency.
//!
//! The scheduler scans all partitions every `remote.log.manager.task.interval.ms`, but at least
//! once per second. With very many partitions it scans less often to save CPU. Each partition is
//! tiered in its own task, so a failing or hanging request does not block other partitions.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use parking_lot::Mutex;
use strandline_env::{Backoff, BackoffOptions, Shutdown};
use strandline_tiering::TieringError;
use strandline_types::{LeaderEpoch, TopicId};
use tokio::sync::Semaphore;

use crate::host::Host;
use crate::partition::Partition;
use crate::replica_manager::Stopped;

/// Upper limit of the configured scan interval. Checking a partition is very cheap.
const MAX_INTERVAL: Duration = Duration::from_secs(1);
/// Ratio of pause time to scan time. It limits scanning to 0.1% of a CPU.
const PAUSE_TO_SCAN_RATIO: u32 = 1000;
/// Maximum pause between scans, equal to Kafka's default interval. Scanning 10,000 partitions takes
/// 2 ms, or 40 ms if a hypervisor has paged out their memory.
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// Caps the pause at this duration times the number of partitions. With few partitions, a slow scan
/// means that the thread was stalled, which should not delay the next scan.
const MAX_PAUSE_PER_PARTITION: Duration = Duration::from_millis(3);
/// Backoff after a partition fails (S-5, `remote.log.manager.task.retry.backoff.*`).
const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_millis(500),
    max: Duration::from_secs(30),
    jitter: 0.2,
};

/// Number of deleted partitions whose objects are removed concurrently.
const DELETIONS: usize = 16;

/// Identifies a partition. A recreated topic has different keys.
type Key = (TopicId, i32);

/// Partitions that are being tiered or are backing off after a failure.
#[derive(Debug, Default)]
struct Jobs {
    busy: Mutex<HashSet<Key>>,
    /// The backoff of each failed partition and the monotonic time of its next attempt, in ms.
    failures: Mutex<HashMap<Key, (Backoff, i64)>>,
}

/// Marks a partition as busy until dropped.
struct JobGuard {
    jobs: Arc<Jobs>,
    key: Key,
}

impl Drop for JobGuard {
    fn drop(&mut self) {
        self.jobs.busy.lock().remove(&self.key);
    }
}

/// Starts the scheduler if the cold tier is enabled.
pub fn start(host: &Host, shutdown: &Shutdown) {
    let config = host.config.get();
    if !config.settings.remote_log_storage_system_enable {
        return;
    }
    let interval = u64::try_from(config.settings.remote_log_manager_task_interval_ms);
    let interval = Duration::from_millis(interval.unwrap_or(1)).min(MAX_INTERVAL);
    let permits = Arc::new(Semaphore::new(0));
    let (host, shutdown) = (host.clone(), shutdown.clone());
    host.tasks.clone().spawn("tiering", async move {
        let jobs = Arc::new(Jobs::default());
        let (mut wait, mut copiers) = (interval, 0);
        loop {
            resize(&permits, &mut copiers, host.config.copiers());
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = host.clock.sleep(wait) => {}
            }
            let began = thread_cpu_time();
            let now_ms = host.clock.now_ms();
            let all = host.replicas.led();
            let partitions = all.len();
            jobs.keep_only(&all);
            let due: Vec<_> = all
                .into_iter()
                .filter(|p| p.needs_tiering(now_ms))
                .collect();
            let took = thread_cpu_time().saturating_sub(began);
            for partition in due {
                start_work(&host, partition, &jobs, &permits, &shutdown);
            }
            wait = pause(interval, took, partitions);
        }
    });
}

/// Sets the upload concurrency to `wanted`. A reduction takes effect as running uploads finish.
fn resize(permits: &Semaphore, now: &mut usize, wanted: usize) {
    if let Some(more) = wanted.checked_sub(*now) {
        permits.add_permits(more);
        *now = wanted;
    } else {
        *now -= permits.forget_permits(*now - wanted);
    }
}

/// Returns the CPU time that this thread has used.
fn thread_cpu_time() -> Duration {
    let used = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::try_from(used).unwrap_or_default()
}

/// Returns how long to pause after a scan, given its CPU time and the number of partitions.
fn pause(interval: Duration, took: Duration, partitions: usize) -> Duration {
    let most =
        MAX_PAUSE_PER_PARTITION.saturating_mul(u32::try_from(partitions).unwrap_or(u32::MAX));
    (took * PAUSE_TO_SCAN_RATIO)
        .min(most)
        .min(MAX_PAUSE)
        .max(interval)
}

/// Starts tiering a partition, unless it is busy or backing off.
fn start_work(
    host: &Host,
    partition: Arc<Partition>,
    jobs: &Arc<Jobs>,
    permits: &Arc<Semaphore>,
    shutdown: &Shutdown,
) {
    let key = partition.remote.identity();
    let Some(guard) = jobs.take(key, host.clock.monotonic_ms()) else {
        return;
    };
    let host = host.clone();
    let (permits, shutdown) = (Arc::clone(permits), shutdown.clone());
    // A panic is logged, and the partition is scheduled again.
    strandline_env::spawn("tier a partition", async move {
        // Cancelling an upload at shutdown is safe, because uploads commit atomically.
        tokio::select! {
            () = shutdown.cancelled() => {}
            () = work(&host, &partition, &guard, &permits) => {}
        }
    });
}

async fn work(host: &Host, partition: &Arc<Partition>, guard: &JobGuard, permits: &Semaphore) {
    let tiered = in_turns(permits, async || {
        partition.tier(&host.io, &host.clock).await
    })
    .await;
    if tiered.as_ref().is_err_and(TieringError::is_gone) {
        // Another broker may have learned of the topic's deletion first.
        host.controller.has_newest_metadata().await;
    }
    match tiered {
        Ok(()) => {
            guard.jobs.failures.lock().remove(&guard.key);
        }
        // The topic was deleted, or another broker leads: there is nothing left to do here.
        Err(TieringError::LeadershipOver { .. }) => {}
        Err(_) if partition.log.is_deleted() => {}
        Err(TieringError::Fenced { by_epoch, .. }) if !partition.remote.is_contested() => {
            on_fenced(host, partition, by_epoch).await;
        }
        Err(error) => {
            let now_ms = host.clock.monotonic_ms();
            let (attempts, wait) = guard.jobs.failed(guard.key, now_ms);
            let partition = &partition.id;
            if attempts.is_power_of_two() {
                tracing::warn!(%partition, %error, attempts, ?wait, "tiering failed, will try again");
            }
        }
    }
}

/// Handles an upload that was fenced by a manifest with the same or a higher epoch. Apart from a
/// leader change, there are two causes:
///
/// - The metadata is older than the bucket, for example after restoring a backup. The broker raises
///   its leader epochs.
/// - Another cluster writes to the same location. The broker stops uploading, so that the records
///   of the two clusters are not mixed.
pub async fn on_fenced(host: &Host, partition: &Arc<Partition>, by_epoch: LeaderEpoch) {
    let (id, epoch) = (&partition.id, partition.leader_epoch());
    let has_written = partition.remote.get().is_some_and(|r| r.has_written());
    // First rule out that another broker of this cluster has become leader.
    let is_newest = host.controller.has_newest_metadata().await;
    if !is_newest || partition.remote.leadership.epoch() != Some(epoch) {
        return;
    }
    if has_written && by_epoch >= epoch {
        tracing::error!(
            partition = %id, epoch, by_epoch,
            "another cluster uses the same bucket and cluster id: uploads of this partition stop until a restart. \
             Give each cluster a bucket or prefix of its own"
        );
        partition.remote.mark_contested();
        return;
    }
    let by = by_epoch.saturating_sub(epoch).saturating_add(1);
    let Ok(by @ 1..) = u32::try_from(by) else {
        return; // a newer leadership has begun in the meantime
    };
    tracing::warn!(partition = %id, by, "the metadata is older than the bucket (a restored backup?): raising the leader epochs");
    if let Err(error) = host.controller.raise_leader_epochs(by).await {
        tracing::warn!(partition = %id, %error, "failed to raise the leader epochs, will try again");
    }
}

/// Runs `step` until it returns `false`. Queues for a new permit before each step, so a partition
/// with a large backlog does not block other partitions.
async fn in_turns<E, F: Future<Output = Result<bool, E>>>(
    permits: &Semaphore,
    mut step: impl FnMut() -> F,
) -> Result<(), E> {
    loop {
        let Ok(_permit) = permits.acquire().await else {
            return Ok(());
        };
        if !step().await? {
            return Ok(());
        }
    }
}

/// Deletes the objects of deleted topics from the bucket, retrying until it succeeds. If the broker
/// stops first, unreferenced objects remain.
pub fn delete_remote(host: &Host, partitions: Vec<Stopped>) {
    let host = host.clone();
    host.tasks
        .clone()
        .spawn("delete from the bucket", async move {
            let mut left = partitions;
            let mut backoff = Backoff::new(BACKOFF);
            loop {
                // Try every partition in each round, so one failure does not block the rest.
                left = stream::iter(left)
                    .map(|stopped| delete_one(&host, stopped))
                    .buffer_unordered(DELETIONS)
                    .filter_map(std::future::ready)
                    .collect()
                    .await;
                if left.is_empty() {
                    return;
                }
                host.clock.sleep(backoff.next_delay()).await;
            }
        });
}

/// Returns the partition if its deletion failed.
async fn delete_one(host: &Host, stopped: Stopped) -> Option<Stopped> {
    let (remote, epoch) = (&stopped.remote, stopped.leader_epoch);
    let error = remote.delete_all(epoch, &host.clock).await.err()?;
    let partition = &stopped.id;
    tracing::warn!(%partition, %error, "a deleted partition is still in the bucket, will retry the deletion");
    Some(stopped)
}

impl Jobs {
    /// Marks a partition as busy. Returns `None` if it is already busy or backing off.
    fn take(self: &Arc<Self>, key: Key, now_ms: i64) -> Option<JobGuard> {
        let is_waiting = |(_, until): &(Backoff, i64)| now_ms < *until;
        if self.failures.lock().get(&key).is_some_and(is_waiting) {
            return None;
        }
        let is_free = self.busy.lock().insert(key);
        is_free.then(|| JobGuard {
            jobs: Arc::clone(self),
            key,
        })
    }

    fn failed(&self, key: Key, now_ms: i64) -> (u32, Duration) {
        let mut failures = self.failures.lock();
        let (backoff, until) = failures
            .entry(key)
            .or_insert_with(|| (Backoff::new(BACKOFF), 0));
        let wait = backoff.next_delay();
        *until = now_ms + i64::try_from(wait.as_millis()).unwrap_or(i64::MAX);
        (backoff.attempts(), wait)
    }

    /// Drops the failure state of partitions that this broker no longer leads.
    fn keep_only(&self, partitions: &[Arc<Partition>]) {
        let mut failures = self.failures.lock();
        if !failures.is_empty() {
            let here: HashSet<Key> = partitions.iter().map(|p| p.remote.identity()).collect();
            failures.retain(|key, _| here.contains(key));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn long_jobs_take_turns_with_other_jobs() {
        let permits = Semaphore::new(1);
        let order = Mutex::new(Vec::new());
        let job = |name: char, steps: usize| {
            let (order, mut left) = (&order, steps);
            in_turns(&permits, move || {
                left -= 1;
                async move {
                    tokio::task::yield_now().await;
                    order.lock().push(name);
                    Ok::<_, ()>(left > 0)
                }
            })
        };
        let all = futures::join!(job('a', 5), job('b', 1), job('c', 2));
        assert_eq!(all, (Ok(()), Ok(()), Ok(())));
        assert_eq!(order.lock().iter().collect::<String>(), "abcacaaa");
    }

    #[test]
    fn backoff_only_delays_the_partition_that_failed() {
        let jobs = Arc::new(Jobs::default());
        let key = |id: u128| (TopicId(uuid::Uuid::from_u128(id)), 0);
        let guard = jobs.take(key(1), 0).unwrap();
        assert!(jobs.take(key(1), 0).is_none());
        jobs.failed(key(1), 0);
        drop(guard);
        assert!(jobs.take(key(1), 1).is_none());
        assert!(jobs.take(key(2), 1).is_some());
        assert!(jobs.take(key(1), 60_000).is_some());
        jobs.keep_only(&[]);
        assert!(jobs.take(key(1), 1).is_some());
    }

    #[test]
    fn pause_grows_with_scan_time_up_to_a_limit() {
        let ms = Duration::from_millis;
        assert_eq!(pause(ms(30), Duration::from_micros(20), 100), ms(30));
        assert_eq!(pause(ms(1000), ms(2), 10_000), ms(2000));
        assert_eq!(pause(ms(1000), ms(300), 20_000), ms(30_000));
        assert_eq!(
            pause(ms(100), ms(300), 2),
            ms(100),
            "a stalled thread must not lengthen the pause"
        );
    }
}
