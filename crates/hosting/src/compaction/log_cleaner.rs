//! Low-priority threads that compact logs (`log.cleaner.…`, L-40).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use strandline_config::{BrokerSettings, TopicConfig};
use strandline_env::{Clock, Pool, PoolOptions};
use strandline_log::{CleanerOptions, CleanerStatus, Cleaning, Log, LogCleaner};
use strandline_types::{millis_or_zero, size_or_zero};
use tokio::sync::Notify;

use crate::compaction::cleaner_metrics::CleanerMetrics;
use crate::compaction::in_bucket::Compaction;
use crate::host::Host;
use crate::partition::Partition;
use crate::suspicion;

/// Gives compaction a lower priority than client requests.
const NICENESS: i32 = 10;

fn options(settings: &BrokerSettings, clock: &Clock) -> CleanerOptions {
    CleanerOptions {
        threads: threads(settings),
        dedupe_buffer_bytes: usize::try_from(settings.log_cleaner_dedupe_buffer_size)
            .unwrap_or(usize::MAX),
        load_factor: settings.log_cleaner_io_buffer_load_factor,
        io_buffer_bytes: size_or_zero(settings.log_cleaner_io_buffer_size),
        max_bytes_per_second: settings.log_cleaner_io_max_bytes_per_second,
        clock: clock.clone(),
        ..CleanerOptions::default()
    }
}

fn threads(settings: &BrokerSettings) -> usize {
    size_or_zero(settings.log_cleaner_threads)
}

/// The cleaner of this broker's logs, and its threads.
#[derive(Debug)]
pub struct CleanerThreads {
    cleaner: LogCleaner,
    host: Host,
    metrics: Arc<CleanerMetrics>,
    /// The state of compaction in the bucket.
    in_bucket: Arc<Mutex<CleanerStatus>>,
    /// Indexed by thread number. Only the first `log.cleaner.threads` threads are active.
    threads: Mutex<Vec<CleanerThread>>,
    /// Ends their backoff after new settings or a stop.
    changed: Notify,
}

#[derive(Debug)]
struct CleanerThread {
    pool: Pool,
    is_running: Arc<AtomicBool>,
}

impl CleanerThreads {
    /// Creates the cleaner without starting any threads.
    pub fn new(host: Host, metrics: Arc<CleanerMetrics>) -> Arc<Self> {
        Arc::new(Self {
            cleaner: LogCleaner::new(options(&host.config.get().settings, &host.clock)),
            host,
            metrics,
            in_bucket: Arc::default(),
            threads: Mutex::default(),
            changed: Notify::new(),
        })
    }

    /// Starts the configured number of threads. Call it again after the settings change. Surplus
    /// threads stop after their current log. Fails if a thread cannot be spawned.
    pub fn start(self: &Arc<Self>) -> std::io::Result<()> {
        let wanted = self.wanted();
        if wanted == 0 {
            tracing::warn!("log.cleaner.threads=0: compacted topics grow without limit");
        }
        self.cleaner
            .set_options(options(&self.host.config.get().settings, &self.host.clock));
        self.changed.notify_waiters();
        let mut all = self.threads.lock();
        while all.len() < wanted {
            let pool = Pool::start(&PoolOptions {
                name: "log-cleaner",
                threads: 1,
                queue: 0,
                niceness: NICENESS,
            })?;
            all.push(CleanerThread {
                pool,
                is_running: Arc::default(),
            });
        }
        for (number, thread) in all.iter().enumerate().take(wanted) {
            if !thread.is_running.swap(true, Ordering::AcqRel) {
                let pool = thread.pool.clone();
                let is_running = Arc::clone(&thread.is_running);
                let work = Arc::clone(self).supervise(pool, number, is_running);
                self.host.tasks.spawn("clean logs", work);
            }
        }
        Ok(())
    }

    /// Returns the work of compaction in the bucket, which counts in the same metrics.
    pub(crate) fn in_bucket(&self) -> Compaction {
        Compaction {
            host: self.host.clone(),
            metrics: Arc::clone(&self.metrics),
            status: Arc::clone(&self.in_bucket),
        }
    }

    fn wanted(&self) -> usize {
        threads(&self.host.config.get().settings)
    }

    async fn supervise(self: Arc<Self>, pool: Pool, number: usize, is_running: Arc<AtomicBool>) {
        // After a panic, which the pool logs, this loop restarts the work. Other threads are not
        // affected.
        while !self.cleaner.is_stopped() {
            if number >= self.wanted() {
                is_running.store(false, Ordering::Release);
                // Check again, because the thread count may just have been raised. If `start` saw
                // `is_running` still set, it relies on this task to continue.
                if number >= self.wanted() || is_running.swap(true, Ordering::AcqRel) {
                    return;
                }
            }
            let changed = self.changed.notified();
            let on_pool = Arc::clone(&self);
            if pool.run(move || on_pool.clean_one()).await == Ok(false) {
                let backoff_ms = self.host.config.get().settings.log_cleaner_backoff_ms;
                let _ = self
                    .host
                    .clock
                    .timeout(millis_or_zero(backoff_ms), changed)
                    .await;
            }
        }
    }

    /// Cleans the dirtiest log. Returns `false` if none is due.
    fn clean_one(&self) -> bool {
        let clock = &self.host.clock;
        let began_ms = clock.monotonic_ms();
        match self.cleaner.clean_dirtiest(&self.logs(), clock.now_ms()) {
            Cleaning::Done(report) => {
                self.metrics
                    .cleaned(&report, clock.monotonic_ms() - began_ms);
            }
            // Skip the backoff, because another log may be due. The interrupted log causes no
            // busy loop: it is closed, was modified concurrently, or is waiting for a retry.
            Cleaning::Interrupted => {}
            Cleaning::Damaged(id) => {
                for partition in self.partitions().filter(|partition| partition.id == id) {
                    suspicion::suspect_offsets(
                        &partition,
                        0..partition.log.segments().active_base_offset(),
                    );
                }
            }
            Cleaning::NothingDue => return false,
        }
        true
    }

    /// Returns the compacted logs, including follower logs. The cleaner only rolls the tiered ones.
    fn logs(&self) -> Vec<Arc<Log>> {
        self.partitions()
            .map(|partition| Arc::clone(&partition.log))
            .collect()
    }

    fn partitions(&self) -> impl Iterator<Item = Arc<Partition>> {
        let is_compacted = |config: &TopicConfig| config.cleanup_policy.compact;
        let led = self.host.replicas.led_matching(is_compacted);
        let followed = self.host.replicas.followed().into_iter();
        let followed = followed.filter(move |partition| is_compacted(&partition.config()));
        led.into_iter().chain(followed)
    }

    /// Updates the cleaner's gauges.
    pub fn refresh(&self) {
        let mut status = self.cleaner.status(&self.logs(), self.host.clock.now_ms());
        let cold = *self.in_bucket.lock();
        status.max_dirty_ratio = status.max_dirty_ratio.max(cold.max_dirty_ratio);
        status.max_compaction_delay_ms = status
            .max_compaction_delay_ms
            .max(cold.max_compaction_delay_ms);
        status.uncleanable_partitions += cold.uncleanable_partitions;
        status.uncleanable_bytes += cold.uncleanable_bytes;
        self.metrics.set_status(&status);
    }

    /// Stops the threads and blocks until they exit. Call this before closing the logs.
    pub fn stop(&self) {
        self.cleaner.stop();
        self.changed.notify_waiters();
        let threads = std::mem::take(&mut *self.threads.lock());
        for thread in threads {
            thread.pool.stop();
        }
    }
}
