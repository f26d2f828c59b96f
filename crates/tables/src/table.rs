//! One partition's table during one term. The term keeps it, so it ends with the leadership.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use strandline_hosting::{LedPartition, Partition};
use strandline_lake::LakeError;
use strandline_partition::work::{Kind, Outcome};
use strandline_tiering::{TieringError, TopicLabel};

use crate::exchange::Exchange;
use crate::gauges::Gauges;
use crate::shared::{Membership, Shared};
use crate::worker::{Next, Worker};

pub(super) struct Table {
    pub(super) partition: LedPartition,
    pub(super) exchange: Arc<Mutex<Exchange>>,
    pub(super) shared: Arc<Shared>,
    gauges: Arc<Mutex<Gauges>>,
    /// Locked during a step. Each leader epoch has its own worker.
    pub(super) worker: Arc<tokio::sync::Mutex<Worker>>,
    /// Stays set if a step panics, which can leave the worker half changed.
    is_in_step: AtomicBool,
    /// Ends last, so that the next table of this partition finds no state of this one.
    _membership: Membership,
}

impl Table {
    /// Returns `None` without a table, and while a job of an earlier term still has its table.
    pub(super) fn of(partition: &LedPartition, shared: &Arc<Shared>) -> Option<Arc<Self>> {
        partition.memory(Kind::Table, || {
            let (membership, exchange) =
                partition.has_table().then(|| shared.join(partition))??;
            let label = TopicLabel::of(partition.id().topic.as_str());
            let gauges = Gauges::new(
                &shared.lake.metrics,
                &label,
                partition.clone(),
                Arc::clone(&exchange),
            );
            let gauges = Arc::new(Mutex::new(gauges));
            Some(Self {
                worker: Arc::new(Worker::new(shared, partition.clone(), &exchange, &gauges).into()),
                partition: partition.clone(),
                shared: Arc::clone(shared),
                exchange,
                gauges,
                is_in_step: AtomicBool::new(false),
                _membership: membership,
            })
        })
    }

    /// Updates the gauges, and returns `true` if a step is needed and none is running.
    pub(super) fn is_due(&self) -> bool {
        let check = || {
            self.gauges.lock().update(self.shared.host.clock.now_ms());
            let worker = self.worker.try_lock();
            worker.is_ok_and(|mut worker| !worker.is_leader() || worker.is_due())
        };
        // This runs in the scheduler's task, where a panic would end the broker.
        catch_unwind(AssertUnwindSafe(check)).unwrap_or(true)
    }

    /// Returns `true` if the next steps may convert history or repair files.
    pub(super) fn has_backlog(&self) -> bool {
        self.worker
            .try_lock()
            .is_ok_and(|worker| worker.has_backlog)
    }

    pub(super) async fn step(&self, partition: &Arc<Partition>) -> Outcome {
        let mut worker = self.worker.lock().await;
        if self.is_in_step.swap(true, Relaxed) || !worker.is_leader() {
            let Some(led) =
                LedPartition::of(partition).filter(|_| self.partition.current_epoch().is_some())
            else {
                return Outcome::SKIPPED;
            };
            *worker = Worker::new(&self.shared, led, &self.exchange, &self.gauges);
        }
        let next = worker.step().await;
        self.is_in_step.store(false, Relaxed);
        let error = match next {
            // Some steps may succeed between the failures of another.
            Ok(Next::Continue) => return Outcome::Inconclusive { has_more: true },
            Ok(Next::Wait) => return Outcome::DONE,
            Ok(Next::End) => {
                self.partition
                    .with_progress(|progress| progress.has_table_files = false);
                partition.remember(Kind::Table, None);
                return Outcome::DONE;
            }
            Err(error) => error,
        };
        // Tiering handles these.
        use TieringError::{Fenced, LeadershipOver, Locked};
        if let LakeError::Tiering(Fenced { .. } | LeadershipOver { .. } | Locked) = error {
            return Outcome::failed("", false);
        }
        // A first failure is often a race with retention, a leader change or the topic's deletion.
        if partition.failure(Kind::Table).is_some() {
            self.shared.host.controller.has_newest_metadata().await;
            if !worker.is_leader() {
                return Outcome::SKIPPED;
            }
            worker.fail_request(error.to_string());
            let label = TopicLabel::of(partition.id.topic.as_str());
            self.shared.lake.metrics.errors.get_or_create(&label).inc();
        }
        Outcome::failed(error, false)
    }
}
