//! Takes the steps of one partition's table.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_hosting::{LedPartition, StoreSpace};
use strandline_lake::{
    IcebergSettings, LakeError, PartitionTable, PendingUpload, Progress, StepInput, TopicTable,
    lasting_log_start,
};
use strandline_partition::Periodic;
use strandline_tiering::{RemotePartition, TableState};
use strandline_types::Offset;

use crate::exchange::Exchange;
use crate::gauges::Gauges;
use crate::placing::{Placed, Placing, is_in_place};
use crate::registration::Registration;
use crate::shared::Shared;
use crate::source::{LoggedTransactions, iceberg_settings, table_settings};

/// Merges and retention also depend on the time, so an unchanged table is planned again after this.
const MAX_IDLE_MS: i64 = 60_000;

/// The work on one partition's table during one leader epoch.
#[derive(Debug)]
pub(super) struct Worker {
    shared: Arc<Shared>,
    partition: LedPartition,
    table: PartitionTable,
    placing: Placing,
    exchange: Arc<Mutex<Exchange>>,
    /// The Iceberg settings at the last step.
    iceberg: Option<IcebergSettings>,
    sweeps: Periodic,
    sweep_phase_ms: u32,
    /// The inputs of the last idle step, and its monotonic time.
    idle: Option<((StepInput, [u64; 2]), i64)>,
    /// The merge time that the last step has seen, if it has left small files.
    merge_time_ms: Option<i64>,
    /// Whether the last step has left files to publish, or there was no step yet.
    may_be_publishing: bool,
    gauges: Arc<Mutex<Gauges>>,
    /// The last request for a repair that the table has got.
    request_id: Option<u64>,
    /// Whether the Iceberg table may list files that a repair has replaced.
    has_repaired: bool,
    /// Whether history or repairs were left after the last step.
    pub(super) has_backlog: bool,
}

/// What follows a step.
pub(super) enum Next {
    Continue,
    Wait,
    End,
}

impl Worker {
    pub(super) fn new(
        shared: &Arc<Shared>,
        partition: LedPartition,
        exchange: &Arc<Mutex<Exchange>>,
        gauges: &Arc<Mutex<Gauges>>,
    ) -> Self {
        Self {
            shared: Arc::clone(shared),
            partition,
            table: PartitionTable::default(),
            placing: Placing::default(),
            exchange: Arc::clone(exchange),
            iceberg: None,
            sweeps: Periodic::default(),
            sweep_phase_ms: strandline_env::random(),
            idle: None,
            merge_time_ms: None,
            may_be_publishing: true,
            gauges: Arc::clone(gauges),
            request_id: None,
            has_repaired: false,
            has_backlog: false,
        }
    }

    pub(super) fn is_leader(&self) -> bool {
        self.partition.current_epoch() == Some(self.partition.epoch())
    }

    /// Decides without I/O whether a step is needed. Answers a request that needs none.
    pub(super) fn is_due(&mut self) -> bool {
        let is_converting = table_settings(&self.partition.config()).is_converting;
        self.take_request();
        if self.partition.log().log_end_offset() == 0 {
            self.table.note_nothing_tiered(is_converting);
            let index = self.partition.identity().1;
            let mut exchange = self.exchange.lock();
            exchange.repairs.finish_files(index, self.request_id, false);
            return false;
        }
        if self.partition.is_contested() {
            self.fail_request("another cluster writes to the partition's manifests".to_owned());
            return false;
        }
        let Some(remote) = self.partition.chain().get() else {
            return true;
        };
        // The first upload may come while this worker waits for its turn.
        if remote.view().end_offset().is_none() {
            self.table.note_nothing_tiered(is_converting);
        }
        let must_move =
            remote.table().exists() && !is_in_place(&self.shared, &self.partition, &remote);
        must_move || !self.is_still_idle(&remote, &self.topic(&remote))
    }

    fn topic(&self, remote: &RemotePartition) -> Arc<TopicTable> {
        let topic = self
            .exchange
            .lock()
            .table(&self.shared.lake, remote.table().keys());
        topic.schedule_checks(
            self.shared
                .host
                .config
                .get()
                .strandline
                .table_check_interval_ms,
        );
        topic
    }

    /// Converts the batches of an upload that is about to start.
    pub(super) async fn convert_ahead(
        &mut self,
        remote: &RemotePartition,
        offsets: Range<Offset>,
        batches: Bytes,
    ) -> Result<(), LakeError> {
        if !is_in_place(&self.shared, &self.partition, remote) {
            return Ok(());
        }
        let topic = self.topic(remote);
        let host = &self.shared.host;
        let step_input = self.inputs(remote, &topic).0;
        let log = LoggedTransactions(&self.partition, &host.io);
        self.idle = None;
        self.table
            .convert_ahead(
                &topic,
                remote,
                &log,
                &step_input,
                PendingUpload { offsets, batches },
                host.clock.now_ms(),
            )
            .await
    }

    pub(super) async fn step(&mut self) -> Result<Next, LakeError> {
        let shared = Arc::clone(&self.shared);
        let partition = self.partition.clone();
        let host = &shared.host;
        let clock = &shared.host.clock;
        if !self.is_due() {
            return Ok(Next::Wait);
        }
        let Some(remote) = partition.chain().get() else {
            partition.chain().open().await?;
            return Ok(Next::Continue);
        };
        let topic = self.topic(&remote);
        self.idle = None;
        partition.check_chain(&remote).await?;
        if let Some(next) = self.place(&remote, &topic).await? {
            return Ok(next);
        }
        let (step_input, numbers) = self.inputs(&remote, &topic);
        let log = LoggedTransactions(&partition, &host.io);
        let publishing = match self.may_be_publishing {
            true => Some(shared.publishing.read().await),
            false => None,
        };
        let began_ms = clock.monotonic_ms();
        let now_ms = clock.now_ms();
        let progress = self
            .table
            .step(&topic, &remote, &log, &step_input, now_ms)
            .await;
        drop(publishing);
        if topic.take_seen_move_blockers() {
            shared.folders.check_blockers(remote.table().keys());
        }
        let state = remote.table().state()?.map(Arc::new);
        self.register(&remote, state.clone());
        let state = state.unwrap_or_default();
        partition.with_progress(|progress| progress.has_table_files = state.has_files());
        self.may_be_publishing = state.is_publishing;
        self.merge_time_ms = step_input
            .settings
            .merge_time_ms(now_ms)
            .filter(|_| state.files.iter().any(|file| file.is_small));
        self.has_backlog = self.table.open_files() != Some(0)
            || (state.has_mixed_days() && !state.is_publishing)
            || !state
                .missing(step_input.log_start_offset..state.history_end)
                .is_empty();
        self.measure(&remote, &state, &step_input).await;
        let progress = progress?;
        let is_over = !state.has_files() && !step_input.settings.is_converting;
        self.follow_repairs(&remote, &state, progress);
        shared.pace_history(progress.history_bytes);
        self.idle = progress
            .is_idle
            .then_some(((step_input, numbers), began_ms));
        Ok(match progress.is_idle {
            false if progress.is_waiting => Next::Wait,
            false => Next::Continue,
            true if is_over => Next::End,
            true => Next::Wait,
        })
    }

    /// Returns `None` if the table is in its folder.
    async fn place(
        &mut self,
        remote: &RemotePartition,
        topic: &TopicTable,
    ) -> Result<Option<Next>, LakeError> {
        let shared = &self.shared;
        let had_table = remote.table().exists();
        let step = self
            .placing
            .step(shared, &self.exchange, &self.partition, remote);
        match step.await? {
            Placed::Yes => return Ok(None),
            Placed::Waiting => return Ok(Some(Next::Wait)),
            Placed::Partly => {}
        }
        if had_table {
            self.exchange.lock().withdraw(remote.id().partition);
            // The findings of the checks name the former files.
            self.table = PartitionTable::default();
            self.request_id = None;
            self.has_backlog = true;
            topic.request_check();
        }
        Ok(Some(Next::Continue))
    }

    async fn measure(&self, remote: &RemotePartition, state: &TableState, step_input: &StepInput) {
        self.gauges
            .lock()
            .set_state(state, step_input.log_start_offset);
        let unmarked = self.gauges.lock().unmarked();
        // A new leader knows only the time of the upload.
        if let Some(offset) = unmarked
            && let Ok(Some(segment)) = remote.view().segment_for_offset(offset).await
        {
            self.gauges.lock().mark_first(offset, segment.created_ms);
        }
        self.gauges.lock().update(self.shared.host.clock.now_ms());
    }

    fn take_request(&mut self) {
        let request = self
            .exchange
            .lock()
            .repairs
            .open(self.partition.identity().1)
            .map(|job| job.request);
        if let Some(request) = request {
            self.idle = None;
            if self.request_id.replace(request.id) != Some(request.id)
                && let Some(options) = request.files
            {
                self.table.request_repair(options);
            }
        }
    }

    pub(super) fn fail_request(&self, why: String) {
        if let Some(job) = self
            .exchange
            .lock()
            .repairs
            .open(self.partition.identity().1)
        {
            job.status.error = Some(why);
        }
    }

    /// Reports the progress of a request, and makes the Iceberg table follow any repair at once.
    fn follow_repairs(&mut self, remote: &RemotePartition, state: &TableState, progress: Progress) {
        let index = remote.id().partition;
        let mut exchange = self.exchange.lock();
        let is_registered = exchange.states.contains_key(&index);
        let open_files = self.table.open_files();
        self.has_repaired |= progress.repaired_files > 0;
        if let Some(job) = exchange.repairs.open(index) {
            let status = &mut job.status;
            status.files = state.files.iter().filter(|file| !file.is_lost).count();
            status.open_files = open_files.unwrap_or(state.files.len());
            status.repaired_files += progress.repaired_files;
            if open_files == Some(0) && !state.is_publishing {
                let start = remote
                    .view()
                    .log_start_offset()
                    .max(remote.view().manifest().cleaned_end());
                status.final_files = state
                    .files
                    .iter()
                    .filter(|file| !file.is_lost && file.first_offset < start)
                    .count();
                status.undecodable_files = self.table.undecodable_files();
                let lost = state.files.iter().filter(|file| file.is_lost);
                status.lost = lost
                    .map(|file| (remote.table().keys().data(index, file), file.clone()))
                    .collect();
                exchange
                    .repairs
                    .finish_files(index, self.request_id, is_registered);
                self.has_repaired = true;
            } else if progress.is_idle {
                status.error = Some("the store is full, or a transaction is open".to_owned());
            }
        }
        if !state.is_publishing && open_files == Some(0) && std::mem::take(&mut self.has_repaired) {
            exchange.wake.notify_one();
        }
    }

    fn iceberg_settings(&self) -> Option<IcebergSettings> {
        iceberg_settings(&self.partition.config())
    }

    /// Passes a published state to the topic's registration, and starts that if needed.
    fn register(&mut self, remote: &RemotePartition, state: Option<Arc<TableState>>) {
        self.iceberg = self.iceberg_settings();
        let shared = &self.shared;
        let index = remote.id().partition;
        let mut exchange = self.exchange.lock();
        let keys = remote.table().keys();
        let catalog = shared.catalog.get();
        let catalog = catalog.filter(|_| remote.table_mover().is_settled_at(&keys));
        let (Some(settings), Some(catalog)) = (self.iceberg, catalog) else {
            return exchange.withdraw(index);
        };
        let Some(state) = state.filter(|state| !state.is_publishing) else {
            return;
        };
        if exchange.keys.as_ref() != Some(&keys) {
            // Until the files of a renamed topic have moved, they can be in two folders. The new one wins.
            if !exchange.states.is_empty() && keys.topic != self.partition.id().topic.as_str() {
                return;
            }
            exchange.states.clear();
            exchange.keys = Some(keys.clone());
        }
        exchange.states.insert(index, state);
        exchange.settings = Some(settings);
        if std::mem::replace(&mut exchange.is_served, true) {
            return;
        }
        let registration = Registration {
            host: shared.host.clone(),
            metadata: shared.metadata.clone(),
            lake: shared.lake.clone(),
            catalogs: Arc::clone(&shared.catalog),
            topic: exchange.table(&shared.lake, keys.clone()),
            keys,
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
        if self.iceberg_settings().is_none() {
            return u64::MAX;
        }
        let exchange = self.exchange.lock();
        let (_, index) = self.partition.identity();
        exchange.released_versions.get(&index).map_or(0, |at| *at)
    }

    fn is_still_idle(&mut self, remote: &RemotePartition, topic: &TopicTable) -> bool {
        let host = &self.shared.host;
        let clock = &self.shared.host.clock;
        let interval_ms = host.config.sweep_interval_ms();
        let now = self.shared.host.now();
        self.sweeps.start(now.wall_ms);
        if self.sweeps.is_due(interval_ms, self.sweep_phase_ms, now) {
            self.sweeps.ended(now.wall_ms, false);
            self.table.request_sweep();
            self.idle = None;
        }
        self.idle.as_ref().is_some_and(|(inputs, since_ms)| {
            let settings = &inputs.0.settings;
            let keep_ms = settings.retention_ms.filter(|ms| *ms >= 0);
            let wait_ms = settings.merge_delay_ms.min(keep_ms.unwrap_or(i64::MAX));
            let idle_ms = clock.monotonic_ms() - since_ms;
            let is_merge_time = self.merge_time_ms.is_some()
                && self.merge_time_ms != settings.merge_time_ms(clock.now_ms());
            *inputs == self.inputs(remote, topic)
                && !is_merge_time
                && self.iceberg == self.iceberg_settings()
                && idle_ms < wait_ms.min(MAX_IDLE_MS)
        })
    }

    /// Returns the situation, and the numbers of the manifest and of the round of checks.
    fn inputs(&self, remote: &RemotePartition, topic: &TopicTable) -> (StepInput, [u64; 2]) {
        let partition = &self.partition;
        let view = remote.view();
        let offsets = partition.log().offsets();
        let tiered_end = view.end_offset().unwrap_or(0);
        let tiered = view.log_start_offset()..tiered_end;
        let step_input = StepInput {
            settings: table_settings(&partition.config()),
            epoch: self.partition.epoch(),
            log_start_offset: lasting_log_start(partition.log().start().stored_offset(), tiered),
            // A new leader may not know yet how the tiered transactions have ended.
            stable_end: tiered_end.min(offsets.high_watermark.min(offsets.last_stable)),
            history_bytes: self.shared.pace_history(0),
            released_version: self.released_version(),
            is_store_full: partition.store_space() == StoreSpace::Full,
        };
        (step_input, [view.manifest().number, topic.round()])
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        let (_, index) = self.partition.identity();
        let mut exchange = self.exchange.lock();
        exchange.withdraw(index);
        exchange.repairs.forget(index);
    }
}
