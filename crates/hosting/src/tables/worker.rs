//! Repeats the steps of one partition's table while this broker leads the partition.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use strandline_env::{Backoff, BackoffOptions, Shutdown};
use strandline_lake::{
    Catalog, IcebergSettings, Lake, LakeError, PartitionTable, Situation, lasting_log_start,
};
use strandline_metadata::Metadata;
use strandline_partition::Periodic;
use strandline_tiering::{RemotePartition, TableState, TieringError, TopicLabel};
use strandline_types::TopicId;
use tokio::sync::{Notify, Semaphore};

use super::registration::{Exchange, Registration};
use super::source::{LoggedTransactions, iceberg_settings, table_settings};
use crate::host::Host;
use crate::led_partition::{LedPartition, StoreSpace};
use crate::tiering::pace::Pace;
use crate::tiering::snapshot;

/// Maximum time between two looks at an idle partition.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Merges and retention also depend on the time, so an unchanged table is planned again after this.
const MAX_IDLE_MS: i64 = 60_000;
/// One step converts as much history as the rate allows in this time.
const HISTORY_SECONDS: u64 = 10;
const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_millis(200),
    max: Duration::from_secs(30),
    jitter: 0.2,
};

/// What the workers of a broker share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) host: Host,
    pub(super) metadata: Metadata,
    pub(super) shutdown: Shutdown,
    pub(super) lake: Lake,
    pub(super) catalog: Option<Arc<Catalog>>,
    /// Limits the steps in progress, and therefore their memory.
    pub(super) turns: Semaphore,
    /// The bytes of history that were converted since the start.
    pub(super) history_bytes: AtomicU64,
    pub(super) pace: Mutex<Pace>,
    /// The partitions whose chains are known to have files of a table.
    pub(super) with_files: Mutex<HashSet<(TopicId, i32)>>,
}

/// The work on one partition's table during one leader epoch.
#[derive(Debug)]
pub(super) struct Worker {
    shared: Arc<Shared>,
    partition: LedPartition,
    label: TopicLabel,
    table: PartitionTable,
    exchange: Arc<Mutex<Exchange>>,
    /// The Iceberg settings at the last step.
    iceberg: Option<IcebergSettings>,
    wake: Arc<Notify>,
    sweeps: Periodic,
    sweep_phase_ms: u32,
    /// The inputs of the last idle step, and its monotonic time.
    idle: Option<((Situation, u64), i64)>,
    /// The topic's lag, and this partition's share of it.
    lag: (Gauge, i64),
}

/// What follows a step.
enum Next {
    Continue,
    Wait,
    End,
}

impl Worker {
    pub(super) fn new(
        shared: &Arc<Shared>,
        partition: LedPartition,
        exchange: &Arc<Mutex<Exchange>>,
        wake: Arc<Notify>,
    ) -> Self {
        let label = TopicLabel::of(partition.id().topic.as_str());
        let lag = shared
            .lake
            .metrics
            .lag_offsets
            .get_or_create(&label)
            .clone();
        Self {
            shared: Arc::clone(shared),
            partition,
            label,
            table: PartitionTable::new(shared.lake.clone()),
            exchange: Arc::clone(exchange),
            iceberg: None,
            wake,
            sweeps: Periodic::default(),
            sweep_phase_ms: strandline_env::random(),
            idle: None,
            lag: (lag, 0),
        }
    }

    pub(super) async fn run(mut self) {
        let (clock, mut backoff) = (self.shared.host.clock.clone(), Backoff::new(BACKOFF));
        while self.is_leader() {
            match self.turn().await {
                Ok(Next::Continue) => {}
                Ok(Next::End) => {
                    self.shared
                        .with_files
                        .lock()
                        .remove(&self.partition.identity());
                    return;
                }
                Ok(Next::Wait) => {
                    backoff = Backoff::new(BACKOFF);
                    let _ = clock.timeout(CHECK_INTERVAL, self.wake.notified()).await;
                }
                Err(error) => {
                    let wait = backoff.next_delay();
                    self.report(&error, backoff.attempts()).await;
                    clock.sleep(wait).await;
                }
            }
        }
    }

    fn is_leader(&self) -> bool {
        self.partition.current_epoch() == Some(self.partition.epoch())
    }

    async fn turn(&mut self) -> Result<Next, LakeError> {
        let (shared, partition) = (Arc::clone(&self.shared), self.partition.clone());
        let (host, clock) = (&shared.host, &shared.host.clock);
        let is_converting = table_settings(&partition.config()).is_converting;
        if partition.log().log_end_offset() == 0 {
            self.table.note_nothing_tiered(is_converting);
            return Ok(Next::Wait);
        }
        if partition.is_contested() {
            return Ok(Next::Wait);
        }
        let remote = partition.chain().open().await?;
        // The first upload may come while this worker waits for its turn.
        if remote.view().end_offset().is_none() {
            self.table.note_nothing_tiered(is_converting);
        }
        if self.is_still_idle(&remote) {
            return Ok(Next::Wait);
        }
        let _turn = shared.turns.acquire().await;
        if !self.is_leader() {
            return Ok(Next::Continue);
        }
        partition.check_chain(&remote).await?;
        let (situation, number) = self.inputs(&remote);
        let log = LoggedTransactions(&partition, &host.io);
        let began_ms = clock.monotonic_ms();
        let step = self.table.step(&remote, &log, &situation, clock.now_ms());
        let progress = step.await;
        let state = remote.table()?;
        self.set_lag(state.as_ref().map_or(0, |s| situation.lag_offsets(s)));
        let is_empty = !state.as_ref().is_some_and(TableState::has_files);
        self.register(&remote, state);
        let progress = progress?;
        let converted = &shared.history_bytes;
        converted.fetch_add(progress.history_bytes, Ordering::Relaxed);
        self.idle = progress.is_idle.then_some(((situation, number), began_ms));
        Ok(match progress.is_idle {
            false => Next::Continue,
            true if is_empty && !situation.settings.is_converting => Next::End,
            true => Next::Wait,
        })
    }

    /// Passes a published state to the topic's registration, and starts that if needed.
    fn register(&mut self, remote: &RemotePartition, state: Option<TableState>) {
        self.iceberg = iceberg_settings(&self.partition.config());
        let (shared, index) = (&self.shared, remote.id().partition);
        let mut exchange = self.exchange.lock();
        let (Some(settings), Some(catalog)) = (self.iceberg, shared.catalog.clone()) else {
            exchange.states.remove(&index);
            return;
        };
        let Some(state) = state.filter(|state| !state.is_publishing) else {
            return;
        };
        exchange.states.insert(index, Arc::new(state));
        exchange.settings = Some(settings);
        if std::mem::replace(&mut exchange.is_served, true) {
            return;
        }
        let registration = Registration {
            host: shared.host.clone(),
            metadata: shared.metadata.clone(),
            lake: shared.lake.clone(),
            keys: remote.table_keys(),
            exchange: Arc::clone(&self.exchange),
        };
        let shutdown = shared.shutdown.clone();
        let task = shared.lake.cpu.spawn("register a table", async move {
            tokio::select! {
                () = shutdown.cancelled() => {}
                () = registration.run(catalog) => {}
            }
        });
        // A panic is logged, and must not stop the broker.
        let ended = async move { drop(task.join().await) };
        shared.host.tasks.spawn("an Iceberg table", ended);
    }

    /// Returns the version up to which no snapshot needs the retired files.
    fn released_version(&self) -> u64 {
        if iceberg_settings(&self.partition.config()).is_none() {
            return u64::MAX;
        }
        let (exchange, (_, index)) = (self.exchange.lock(), self.partition.identity());
        exchange.released_versions.get(&index).map_or(0, |at| *at)
    }

    fn is_still_idle(&mut self, remote: &RemotePartition) -> bool {
        let (host, clock) = (&self.shared.host, &self.shared.host.clock);
        let interval_ms = host.config.sweep_interval_ms();
        let now = snapshot::now(clock);
        self.sweeps.start(now.wall_ms);
        if self.sweeps.is_due(interval_ms, self.sweep_phase_ms, now) {
            self.sweeps.ended(now.wall_ms, false);
            self.table.request_sweep();
            return false;
        }
        self.idle.is_some_and(|(inputs, since_ms)| {
            let settings = inputs.0.settings;
            let keep_ms = settings.retention_ms.filter(|ms| *ms >= 0);
            let wait_ms = settings.merge_delay_ms.min(keep_ms.unwrap_or(i64::MAX));
            let idle_ms = clock.monotonic_ms() - since_ms;
            inputs == self.inputs(remote)
                && self.iceberg == iceberg_settings(&self.partition.config())
                && idle_ms < wait_ms.min(MAX_IDLE_MS)
        })
    }

    /// Returns the situation and the number of the manifest.
    fn inputs(&self, remote: &RemotePartition) -> (Situation, u64) {
        let (partition, view) = (&self.partition, remote.view());
        let offsets = partition.log().offsets();
        let tiered_end = view.end_offset().unwrap_or(0);
        let config = self.shared.host.config.get();
        let rate = config.strandline.table_history_bytes_per_second;
        let now_ms = self.shared.host.clock.monotonic_ms();
        let converted = self.shared.history_bytes.load(Ordering::Relaxed);
        let may_convert_history = self.shared.pace.lock().allows(converted, rate, now_ms);
        let history_bytes = rate.saturating_mul(HISTORY_SECONDS);
        let tiered = view.log_start_offset()..tiered_end;
        let situation = Situation {
            settings: table_settings(&partition.config()),
            epoch: self.partition.epoch(),
            log_start_offset: lasting_log_start(partition.log().stored_start_offset(), tiered),
            // A new leader may not know yet how the tiered transactions have ended.
            stable_end: tiered_end.min(offsets.high_watermark.min(offsets.last_stable)),
            history_bytes: history_bytes * u64::from(may_convert_history),
            released_version: self.released_version(),
            is_store_full: partition.store_space() == StoreSpace::Full,
        };
        (situation, view.manifest().number)
    }

    fn set_lag(&mut self, offsets: u64) {
        let (gauge, share) = &mut self.lag;
        let offsets = i64::try_from(offsets).unwrap_or(0);
        gauge.inc_by(offsets - std::mem::replace(share, offsets));
    }

    async fn report(&self, error: &LakeError, attempts: u32) {
        use TieringError::{Fenced, LeadershipOver, Locked};
        // The tier scheduler handles these.
        if let LakeError::Tiering(Fenced { .. } | LeadershipOver { .. } | Locked) = error {
            return;
        }
        // A first failure is often a race with retention, a leader change or the topic's deletion.
        let partition = self.partition.id();
        if attempts == 1 {
            return tracing::debug!(%partition, %error, "a step of the table failed");
        }
        self.shared.host.controller.has_newest_metadata().await;
        if self.is_leader() {
            let errors = &self.shared.lake.metrics.errors;
            errors.get_or_create(&self.label).inc();
            if attempts.is_power_of_two() {
                tracing::warn!(%partition, %error, attempts, "the table cannot be updated, will try again");
            }
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.set_lag(0);
        let (_, index) = self.partition.identity();
        self.exchange.lock().states.remove(&index);
    }
}
