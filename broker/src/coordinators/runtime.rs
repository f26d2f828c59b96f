//! The runtime that connects a coordinator's state machine to its partition, timer and pending
//! requests.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_coordinator::{
    Append, AppendBatch, AppendError, AppendToken, CoordinatorRecord, Effects, Machine, Now,
    Producer, RequestId,
};
use strandline_env::{Clock, Pool, PoolError, Shutdown, Tasks};
use strandline_hosting::suspect_offsets;
use strandline_hosting::{Appender, CommitError, Partition};
use strandline_log::{AppendError as LogAppendError, Appended, LogError, VerificationGuard};
use strandline_records::{Batch, BatchBuilder, Compression};
use strandline_types::{
    CONSUMER_OFFSETS_TOPIC, NO_SEQUENCE, Offset, TimestampType, millis_or_zero, size_or_zero,
};
use tokio::runtime::Handle;
use tokio::sync::{Notify, oneshot, watch};

use crate::coordinators::batches::LoadError;
use crate::coordinators::reserve;

/// Delay between attempts to load a partition.
const LOAD_RETRY: Duration = Duration::from_secs(1);

/// Interval for checking whether the loaded records are committed.
const COMMIT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The services and settings that a coordinator runtime needs.
#[derive(Debug, Clone)]
pub(crate) struct RuntimeContext {
    pub(crate) clock: Clock,
    pub(crate) io: Pool,
    pub(crate) shutdown: Shutdown,
    pub(crate) tasks: Tasks,
    /// How long a request waits for an append to be committed (G-53).
    pub(crate) commit_timeout: Duration,
}

#[derive(Debug)]
struct State<M: Machine> {
    /// The state machine. It rejects requests while the partition is loading.
    machine: M,
    waiting: HashMap<RequestId, oneshot::Sender<M::Reply>>,
    next_request: u64,
    /// The state machine's next deadline, in monotonic time.
    next_deadline_ms: Option<i64>,
    /// Deadlines of the appends that have neither been committed nor timed out.
    in_flight: BTreeMap<AppendToken, Instant>,
    /// Whether a task is checking `in_flight` for timeouts.
    has_timeout_task: bool,
}

type OnAction<M> = Box<dyn Fn(&Arc<Runtime<M>>, <M as Machine>::Action) + Send + Sync>;

/// A running coordinator for one partition.
pub(super) struct Runtime<M: Machine> {
    pub(super) partition: Arc<Partition>,
    context: RuntimeContext,
    /// Needed to spawn tasks, because appends are committed on threads outside Tokio.
    handle: Handle,
    state: Mutex<State<M>>,
    deadline_changed: Notify,
    on_action: OnAction<M>,
    is_unloaded: AtomicBool,
    /// Whether the first attempt to load has finished, successfully or not.
    load_attempted: watch::Sender<bool>,
}

impl<M: Machine> fmt::Debug for Runtime<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Runtime")
            .field("partition", &self.partition.id)
            .finish_non_exhaustive()
    }
}

/// The token and result of an append that is not committed yet.
type InFlight = (AppendToken, Result<Appended, AppendError>);

/// The effects of a call that are carried out after the lock is released.
struct Remaining<M: Machine> {
    /// Waking a request under the lock would keep the lock for a system call.
    replies: Vec<(oneshot::Sender<M::Reply>, M::Reply)>,
    in_flight: Vec<InFlight>,
    actions: Vec<M::Action>,
}

impl<M: Machine> Runtime<M> {
    /// Starts a task that loads the partition and then runs the coordinator. `start` receives the
    /// result of `load`.
    pub(super) fn start<L: Send + 'static>(
        partition: Arc<Partition>,
        machine: M,
        context: RuntimeContext,
        on_action: OnAction<M>,
        load: fn(&Partition) -> Result<L, LoadError>,
        start: impl FnOnce(&Arc<Self>, L) + Send + 'static,
    ) -> Arc<Self> {
        let state = State {
            machine,
            waiting: HashMap::new(),
            next_request: 0,
            next_deadline_ms: None,
            in_flight: BTreeMap::new(),
            has_timeout_task: false,
        };
        let shutdown = context.shutdown.clone();
        let runtime = Arc::new(Self {
            partition,
            context,
            handle: Handle::current(),
            state: Mutex::new(state),
            deadline_changed: Notify::new(),
            on_action,
            is_unloaded: AtomicBool::new(false),
            load_attempted: watch::Sender::new(false),
        });
        let task = Arc::clone(&runtime);
        runtime.context.tasks.spawn("coordinate", async move {
            tokio::select! {
                () = shutdown.cancelled() => {}
                () = task.run(load, start) => {}
            }
            task.load_attempted.send_replace(true);
        });
        runtime
    }

    async fn run<L: Send + 'static>(
        self: &Arc<Self>,
        load: fn(&Partition) -> Result<L, LoadError>,
        start: impl FnOnce(&Arc<Self>, L),
    ) {
        loop {
            let partition = Arc::clone(&self.partition);
            let end = partition.log.log_end_offset();
            let loaded = self.context.io.run(move || load(&partition)).await;
            // The other replicas may lack the newest records. Do not serve clients from records
            // that could still be lost.
            Appender::of(&self.partition)
                .wait_until_committed(end)
                .await;
            if matches!(loaded, Ok(Ok(_))) {
                self.await_commit(end).await;
            }
            // The coordinator was unloaded or its partition was deleted during the load.
            if self.is_unloaded.load(Ordering::Acquire) || self.partition.log.is_deleted() {
                return;
            }
            let error = match loaded {
                Ok(Ok(loaded)) => {
                    start(self, loaded);
                    self.load_attempted.send_replace(true);
                    break;
                }
                Ok(Err(e)) => {
                    if e.is_damage() {
                        suspect_offsets(&self.partition, 0..Offset::MAX);
                    }
                    e.to_string()
                }
                Err(e @ PoolError::Panicked { .. }) => e.to_string(),
                Err(PoolError::Stopped(_)) => return,
            };
            let partition = &self.partition.id;
            tracing::error!(%partition, error, "cannot load a coordinator: it stays unavailable until a retry succeeds");
            self.load_attempted.send_replace(true);
            self.clock().sleep(LOAD_RETRY).await;
        }
        // The coordinator may have been unloaded just before it started.
        if self.is_unloaded.load(Ordering::Acquire) {
            self.call(|machine, _| machine.unload());
            return;
        }
        self.tick().await;
    }

    /// Waits until the loaded state is committed, because other partitions act on that
    /// state. The wait continues even while too few replicas are in sync.
    ///
    /// Group coordinators need not wait. An offset commit that could still be lost was never
    /// acknowledged.
    async fn await_commit(&self, end: Offset) {
        let is_late = || {
            self.partition.id.topic.as_str() != CONSUMER_OFFSETS_TOPIC
                && self.partition.log.high_watermark() < end
                && !self.is_unloaded.load(Ordering::Acquire)
        };
        while is_late() {
            // This wait depends on other brokers, so it must not delay this broker's readiness.
            self.load_attempted.send_replace(true);
            self.clock().sleep(COMMIT_POLL_INTERVAL).await;
        }
    }

    /// Calls the state machine at each of its deadlines.
    async fn tick(self: &Arc<Self>) {
        loop {
            let deadline = {
                let state = self.state.lock();
                if !state.machine.is_active() {
                    return;
                }
                state.next_deadline_ms
            };
            let Some(deadline) = deadline else {
                self.deadline_changed.notified().await;
                continue;
            };
            let left = millis_or_zero(deadline - self.clock().monotonic_ms());
            if !left.is_zero() {
                tokio::select! {
                    () = self.clock().sleep(left) => {}
                    () = self.deadline_changed.notified() => {}
                }
                continue;
            }
            self.call(M::on_tick);
        }
    }

    /// Waits until the first attempt to load has finished.
    pub(super) async fn wait_for_load(&self) {
        // This cannot fail, because `self` owns the sender.
        let _ = self
            .load_attempted
            .subscribe()
            .wait_for(|load_attempted| *load_attempted)
            .await;
    }

    /// Spawns a task that ends at shutdown. Can be called from any thread.
    pub(super) fn spawn(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let _runtime = self.handle.enter();
        let context = &self.context;
        context.tasks.spawn_until(name, &context.shutdown, task);
    }

    pub(super) fn clock(&self) -> &Clock {
        &self.context.clock
    }

    fn now(&self) -> Now {
        let clock = self.clock();
        Now {
            wall_ms: clock.now_ms(),
            monotonic_ms: clock.monotonic_ms(),
        }
    }

    /// Calls `f` with read access to the state machine.
    pub(super) fn read<T>(&self, f: impl FnOnce(&M) -> T) -> T {
        f(&self.state.lock().machine)
    }

    /// Calls the state machine and applies its effects.
    pub(super) fn call(self: &Arc<Self>, call: impl FnOnce(&mut M, Now) -> Effects<M::Reply>) {
        self.step(None, |state, now| call(&mut state.machine, now));
    }

    /// Submits a request and waits for the reply. `guard` is used if the request appends a
    /// transactional batch. Returns `None` if the coordinator is gone.
    pub(super) async fn submit(
        self: &Arc<Self>,
        guard: Option<VerificationGuard>,
        call: impl FnOnce(&mut M, RequestId, Now) -> Effects<M::Reply>,
    ) -> Option<M::Reply> {
        let (sender, receiver) = oneshot::channel();
        self.step(guard, |state, now| {
            let id = RequestId(state.next_request);
            state.next_request += 1;
            state.waiting.insert(id, sender);
            call(&mut state.machine, id, now)
        });
        receiver.await.ok()
    }

    /// Stops the coordinator and fails all pending requests.
    pub(super) fn unload(self: &Arc<Self>) {
        self.is_unloaded.store(true, Ordering::Release);
        self.call(|machine, _| machine.unload());
        self.deadline_changed.notify_one();
    }

    /// Runs `change` under the lock, and carries out its effects.
    fn step(
        self: &Arc<Self>,
        guard: Option<VerificationGuard>,
        change: impl FnOnce(&mut State<M>, Now) -> Effects<M::Reply>,
    ) {
        let now = self.now();
        let mut state = self.state.lock();
        let effects = change(&mut state, now);
        let remaining = self.apply_effects(&mut state, effects, guard);
        drop(state);
        self.track_effects(remaining);
    }

    /// Appends records. Appends happen under the lock, in token order.
    fn apply_effects(
        &self,
        state: &mut State<M>,
        effects: Effects<M::Reply>,
        guard: Option<VerificationGuard>,
    ) -> Remaining<M> {
        let mut replies = Vec::with_capacity(effects.replies.len());
        for (id, reply) in effects.replies {
            replies.extend(state.waiting.remove(&id).map(|waiting| (waiting, reply)));
        }
        // Most requests postpone a session timeout. The timer task need not wake up for that: it
        // finds the later deadline when the earlier one has passed.
        let or_never = |deadline_ms: Option<i64>| deadline_ms.unwrap_or(i64::MAX);
        if or_never(effects.next_deadline_ms) < or_never(state.next_deadline_ms) {
            self.deadline_changed.notify_one();
        }
        state.next_deadline_ms = effects.next_deadline_ms;
        let appends = effects.appends.into_iter();
        let in_flight = appends.map(|a| (a.token, self.append(&a, guard)));
        let in_flight: Vec<InFlight> = in_flight.collect();
        if !in_flight.is_empty() {
            let until = self.clock().after(self.context.commit_timeout);
            state
                .in_flight
                .extend(in_flight.iter().map(|(token, _)| (*token, until)));
        }
        Remaining {
            replies,
            in_flight,
            actions: state.machine.take_actions(),
        }
    }

    fn append(
        &self,
        append: &Append,
        guard: Option<VerificationGuard>,
    ) -> Result<Appended, AppendError> {
        if !self.partition.has_enough_in_sync() {
            return Err(AppendError::NotEnoughReplicas);
        }
        let now_ms = self.clock().now_ms();
        let appended = match &append.batch {
            AppendBatch::Records(records) if reserve::must_wait(&self.partition, records) => {
                return Err(AppendError::StorageError);
            }
            AppendBatch::Records(records) => {
                let batch = self.build(records, None, now_ms)?;
                Appender::of(&self.partition).append(batch, now_ms)
            }
            AppendBatch::Transactional(producer, records) => {
                let batch = self.build(records, Some(*producer), now_ms)?;
                Appender::of(&self.partition).append_transactional(batch, guard, now_ms)
            }
            AppendBatch::Marker(end) => Appender::of(&self.partition).append_marker(*end, now_ms),
        };
        appended.map_err(append_error)
    }

    fn build(
        &self,
        records: &[CoordinatorRecord],
        producer: Option<Producer>,
        now_ms: i64,
    ) -> Result<Batch, AppendError> {
        let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        if let Some(Producer { id, epoch }) = producer {
            batch = batch.with_producer(id, epoch, NO_SEQUENCE).transactional();
        }
        for record in records {
            batch
                .append(now_ms, Some(&record.key), record.value.as_deref(), &[])
                .map_err(|_| AppendError::MessageTooLarge)?;
        }
        let batch = batch.build().map_err(|_| AppendError::Unknown)?;
        let limit = size_or_zero(self.partition.config().max_message_bytes);
        if batch.size_in_bytes() > limit {
            return Err(AppendError::MessageTooLarge);
        }
        Ok(batch)
    }

    /// Sends the replies. Reports each append to the state machine once it is committed, in log
    /// order. Passes the actions, which request work, to the `on_action` callback.
    ///
    /// The thread that commits an append also reports it, so a chain of dependent appends needs no
    /// task wake-ups.
    fn track_effects(self: &Arc<Self>, remaining: Remaining<M>) {
        for (waiting, reply) in remaining.replies {
            // The client may have disconnected.
            let _ = waiting.send(reply);
        }
        if !remaining.in_flight.is_empty() {
            self.watch();
        }
        for (token, appended) in remaining.in_flight {
            let runtime = Arc::clone(self);
            match appended {
                Ok(appended) => {
                    Appender::of(&self.partition).on_committed(&appended, move |committed| {
                        runtime.report(token, committed.map_err(commit_error));
                    })
                }
                Err(error) => runtime.report(token, Err(error)),
            }
        }
        for action in remaining.actions {
            (self.on_action)(self, action);
        }
    }

    /// Reports the result of an append, even after a timeout, so that the in-memory state matches
    /// the log (G-53, G-61). An unloaded state machine ignores the result.
    fn report(self: &Arc<Self>, token: AppendToken, result: Result<(), AppendError>) {
        self.step(None, |state, now| {
            state.in_flight.remove(&token);
            state.machine.on_append_result(token, result, now)
        });
    }

    /// Starts the task that checks for append timeouts, unless it is already running.
    fn watch(self: &Arc<Self>) {
        if std::mem::replace(&mut self.state.lock().has_timeout_task, true) {
            return;
        }
        let runtime = Arc::clone(self);
        self.spawn("look for late appends", async move {
            runtime.time_out_appends().await;
        });
    }

    /// Reports append timeouts to the state machine until no append is in flight.
    async fn time_out_appends(self: &Arc<Self>) {
        let clock = self.clock();
        loop {
            clock.sleep(self.context.commit_timeout).await;
            let late: Vec<AppendToken> = {
                let mut state = self.state.lock();
                if state.in_flight.is_empty() {
                    state.has_timeout_task = false;
                    return;
                }
                let now = clock.instant();
                let late = state.in_flight.iter().filter(|(_, until)| **until <= now);
                late.map(|(token, _)| *token).collect()
            };
            for token in late {
                // The append may have been committed just now.
                if self.state.lock().in_flight.remove(&token).is_some() {
                    self.call(|machine, now| machine.on_append_timeout(token, now));
                }
            }
        }
    }
}

pub(super) fn commit_error(error: CommitError) -> AppendError {
    match error {
        CommitError::TimedOut => AppendError::RequestTimedOut,
        CommitError::Storage => AppendError::StorageError,
        CommitError::NotLeader => AppendError::NotLeaderOrFollower,
        CommitError::NotEnoughReplicas => AppendError::NotEnoughReplicasAfterAppend,
        CommitError::Deleted => AppendError::UnknownTopicOrPartition,
    }
}

pub(super) fn append_error(error: LogAppendError) -> AppendError {
    match error {
        LogAppendError::BatchLargerThanSegment { .. } => AppendError::RecordListTooLarge,
        LogAppendError::InvalidProducerEpoch { .. } => AppendError::InvalidProducerEpoch,
        LogAppendError::NotVerified { .. } | LogAppendError::InvalidTransactionState { .. } => {
            AppendError::InvalidTransactionState
        }
        LogAppendError::CoordinatorFenced { .. } => AppendError::CoordinatorFenced,
        LogAppendError::LeadershipOver { .. } | LogAppendError::Importing => {
            AppendError::NotLeaderOrFollower
        }
        LogAppendError::Log(LogError::Deleted(_)) => AppendError::UnknownTopicOrPartition,
        LogAppendError::Log(_) => AppendError::StorageError,
        LogAppendError::OutOfOrderSequence { .. }
        | LogAppendError::InvalidBatch(_)
        | LogAppendError::Batch(_) => AppendError::Unknown,
    }
}
