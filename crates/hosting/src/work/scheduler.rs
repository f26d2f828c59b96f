//! The scheduler, which finds the partitions with due work and runs their jobs.
//!
//! A kind of [`Work`] says when a partition needs it, and does the I/O. The scheduler applies the
//! bound, the order and the backoff of its [`Lane`]. Each job has its own task, so a failing or
//! hanging request blocks no other partition.
//!
//! **Cancellation**: a job stops at shutdown, so it must commit atomically. It outlives its role, and
//! must then end by itself. A panic is logged, and counts as a failure.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use strandline_env::Shutdown;
use strandline_env::thread_cpu_time;
use strandline_partition::work::{Key, Kind, Lane, Need, Outcome, Room, scan_pause};
use strandline_types::TopicPartition;

use crate::host::Host;
use crate::partition::Partition;

/// How often a lane checks whether a pause has ended.
const PAUSE_CHECK: Duration = Duration::from_millis(20);

/// One kind of background work.
pub trait Work: Send + 'static {
    /// Its kind.
    const KIND: Kind;
    /// The warning after a failed job.
    const FAILURE: &'static str;

    /// Returns how many jobs may run now.
    fn room(&mut self) -> Room;

    /// Returns the shortest time between scans, or `None` if only [`Partition::ask_for`] starts jobs.
    fn interval(&self) -> Option<Duration> {
        None
    }

    /// Finds the partitions that need a job.
    fn scan(&mut self) -> impl Future<Output = Scan> + Send {
        std::future::ready(Scan::default())
    }

    /// Decides on a partition that has asked for a job, or whose last job has left work.
    fn need(&mut self, _: &Arc<Partition>) -> Option<Need> {
        Some(Need::default())
    }

    /// Returns the work of a job.
    fn start(&mut self, job: Job) -> BoxFuture<'static, Outcome>;
}

/// The result of [`Work::scan`].
#[derive(Debug, Default)]
pub struct Scan {
    /// The partitions that need a job.
    pub due: Vec<(Arc<Partition>, Need)>,
    /// The number of checked partitions.
    pub checked: usize,
}

/// A job that starts.
#[derive(Debug)]
pub struct Job {
    /// Its partition.
    pub partition: Arc<Partition>,
    /// See [`Need::is_heavy`].
    pub is_heavy: bool,
    /// The running jobs of its kind, including this one.
    pub running: usize,
}

/// Runs one kind of work on this broker's partitions until shutdown.
pub fn schedule<W: Work>(host: &Host, work: W, shutdown: &Shutdown) {
    let scheduler = Scheduler {
        host: host.clone(),
        shutdown: shutdown.clone(),
        lane: Lane::new(W::KIND),
        running: FuturesUnordered::new(),
        work,
    };
    host.tasks
        .spawn_until(W::KIND.name(), shutdown, scheduler.run());
}

/// Logs that a partition's work has stopped, because it would have broken an invariant.
pub fn log_violation(partition: &TopicPartition, work: &str, why: &dyn std::fmt::Display) {
    tracing::error!(
        %partition, work, %why,
        "refused a change that breaks an invariant: this work stops for the partition until a restart or a leader change. \
         See docs/operations/alerts.md#strandlineworkhalted"
    );
}

struct Scheduler<W> {
    host: Host,
    shutdown: Shutdown,
    lane: Lane,
    running: FuturesUnordered<BoxFuture<'static, (Arc<Partition>, Outcome)>>,
    work: W,
}

impl<W: Work> Scheduler<W> {
    async fn run(mut self) {
        let host = self.host.clone();
        let interval = self.work.interval();
        let clock = &host.clock;
        let urgent_work = &host.replicas.broker_context().urgent_work;
        let mut next_scan = clock.next_tick(interval.unwrap_or_default());
        loop {
            let room = self.start_jobs();
            let recoveries = self.lane.recoveries();
            tokio::select! {
                keys = urgent_work.next(W::KIND) => keys.into_iter().for_each(|key| self.look_at(key)),
                () = clock.sleep_until(next_scan), if interval.is_some() => {
                    next_scan = self.scan().await;
                }
                () = clock.sleep(PAUSE_CHECK), if room.is_pausing => {}
                Some((partition, outcome)) = self.running.next() => self.end(&partition, &outcome),
            }
            // The partitions whose backoffs have ended get in line before the next job starts.
            if recoveries != self.lane.recoveries() && interval.is_some() {
                next_scan = self.scan().await;
            }
        }
    }

    /// Queues the partitions that are due, and returns the time of the next scan.
    async fn scan(&mut self) -> Instant {
        let mut took = Duration::ZERO;
        let Scan { due, checked } = {
            let mut scan = std::pin::pin!(self.work.scan());
            let timed = std::future::poll_fn(|context| {
                let began = thread_cpu_time();
                let poll = scan.as_mut().poll(context);
                took += thread_cpu_time().saturating_sub(began);
                poll
            });
            timed.await
        };
        for (partition, need) in due {
            self.offer(&partition, need);
        }
        let interval = self.work.interval().unwrap_or_default();
        match scan_pause(interval, took, checked) {
            pause if pause > interval => self.host.clock.after(pause),
            _ => self.host.clock.next_tick(interval),
        }
    }

    fn look_at(&mut self, key: Key) {
        if !self.lane.repeat(key)
            && let Some(partition) = self.host.replicas.hosted_by_id(key)
            && let Some(need) = self.work.need(&partition)
        {
            self.offer(&partition, need);
        }
    }

    fn offer(&mut self, partition: &Partition, need: Need) {
        let key = partition.identity();
        let now_ms = self.host.clock.monotonic_ms();
        partition.with_jobs(W::KIND, |jobs| self.lane.offer(key, jobs, need, now_ms));
    }

    /// Starts as many jobs as have room, and returns the last room.
    fn start_jobs(&mut self) -> Room {
        loop {
            let room = self.work.room();
            let now_ms = self.host.clock.monotonic_ms();
            let Some((key, is_heavy)) = self.lane.pop(room) else {
                return room;
            };
            let Some(partition) = self.host.replicas.hosted_by_id(key) else {
                continue;
            };
            if partition.with_jobs(W::KIND, |jobs| self.lane.begin(key, is_heavy, jobs, now_ms))
                != Some(true)
            {
                continue;
            }
            let job = self.work.start(Job {
                partition: Arc::clone(&partition),
                is_heavy,
                running: self.lane.running(),
            });
            let shutdown = self.shutdown.clone();
            let task =
                strandline_env::spawn(W::KIND.name(), async move { shutdown.run_until(job).await });
            let outcome = task.join().map(|joined| match joined {
                Some(Ok(Some(outcome))) => outcome,
                Some(Err(panic)) => Outcome::failed(panic, false),
                Some(Ok(None)) | None => Outcome::SKIPPED,
            });
            self.running
                .push(outcome.map(|outcome| (partition, outcome)).boxed());
        }
    }

    fn end(&mut self, partition: &Partition, outcome: &Outcome) {
        let key = partition.identity();
        let kind = W::KIND;
        let now_ms = self.host.clock.monotonic_ms();
        let random = strandline_env::random();
        let mut replica = partition.replica();
        let has_more = self
            .lane
            .end(key, replica.jobs(kind), outcome, now_ms, random);
        let failure = replica.jobs(kind).and_then(|jobs| jobs.failure(kind));
        drop(replica);
        // A job of any kind may have changed the log or the chain.
        partition.note_change();
        let partition = &partition.id;
        let work = kind.name();
        match (outcome, failure) {
            (Outcome::Violated(why), _) => log_violation(partition, work, why),
            (Outcome::Failed { why, .. }, Some(failure))
                if kind.must_warn(failure.attempts) && !why.is_empty() =>
            {
                let attempts = failure.attempts;
                let wait_ms = failure.retry_ms - now_ms;
                tracing::warn!(%partition, work, error = %why, attempts, wait_ms, "{}", W::FAILURE);
            }
            (Outcome::Failed { why, .. }, _) => {
                tracing::debug!(%partition, work, error = %why, "a job has failed")
            }
            _ => {}
        }
        if has_more {
            self.look_at(key);
        }
    }
}
