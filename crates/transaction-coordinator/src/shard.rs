//! The transaction coordinator for one partition of `__transaction_state`, and its entry points.
//!
//! Rules: T-2, T-6, T-11, T-31, T-32. Each transactional id has at most one pending change.

mod apply;
mod query;
mod rewind;
mod scan;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_coordinator::{AppendError, AppendToken, Machine, Now, Producer, RequestId, Timers};
use strandline_types::{ProducerId, TopicPartition};

use crate::config::TransactionConfig;
use crate::decide::{self, EndDecision, InitDecision};
use crate::error::TransactionError;
use crate::load::Loader;
use crate::marker::Action;
use crate::reply::{Effects, Reply};
use crate::request::{AddPartitionsRequest, EndTxnRequest, InitProducerIdRequest, Request};
use crate::rewinds::Rewinds;
use crate::transaction::Transaction;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Loading,
    Active,
    NotCoordinator,
}

/// Identifies a timer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerKey {
    /// The next scan for timed-out transactions (T-50).
    AbortScan,
    /// The next scan for idle transactional ids (T-51).
    ExpiryScan,
    /// The retry of a failed CompleteCommit or CompleteAbort append.
    Complete(Arc<str>),
    /// The retry of the aborts that a rewind demands, after one has failed (H-10).
    AbortRewound,
}

/// The state of a transactional id and its work in progress.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) transaction: Transaction,
    /// The append in progress. No other change is allowed until it finishes.
    pub(crate) pending: Option<AppendToken>,
    /// The partitions of a prepared transaction that have no marker yet.
    pub(crate) missing_markers: BTreeSet<TopicPartition>,
}

impl Entry {
    /// Returns true if a change would now fail with CONCURRENT_TRANSACTIONS.
    fn is_busy(&self) -> bool {
        self.pending.is_some() || self.transaction.state.is_prepared()
    }
}

/// The change to apply when an append completes.
#[derive(Debug)]
enum Change {
    /// Sets the state of the transactional id to `next` and sends `response`.
    Update {
        id: Arc<str>,
        next: Box<Transaction>,
        response: Option<(RequestId, Reply)>,
    },
    /// Removes expired ids (T-51).
    Expire { ids: Vec<Arc<str>> },
}

/// The coordinator of the transactional ids of one partition.
///
/// Every `&mut` call returns [`Effects`] that the caller must carry out completely. The caller must
/// then call [`Self::take_actions`]. The shard never reads a clock, so each call receives the time.
/// Deadlines use monotonic time, and variables named `now_ms` hold wall-clock time.
#[derive(Debug)]
pub struct TransactionShard {
    phase: Phase,
    config: TransactionConfig,
    coordinator_epoch: i32,
    entries: BTreeMap<Arc<str>, Entry>,
    timers: Timers<TimerKey>,
    staged: BTreeMap<AppendToken, Change>,
    last_token: u64,
    actions: Vec<Action>,
    rewinds: Arc<Rewinds>,
    /// The shard's partition, once there are rewinds.
    own: Option<TopicPartition>,
    /// The last stamp and the partitions of the transactions that rewinds have aborted.
    fenced: BTreeMap<Arc<str>, (i64, BTreeSet<TopicPartition>)>,
}

impl TransactionShard {
    /// Creates a shard in the loading phase. It rejects requests with COORDINATOR_LOAD_IN_PROGRESS
    /// until [`Self::start`].
    pub fn new(config: TransactionConfig) -> Self {
        Self {
            phase: Phase::Loading,
            config,
            coordinator_epoch: -1,
            entries: BTreeMap::new(),
            timers: Timers::default(),
            staged: BTreeMap::new(),
            last_token: 0,
            actions: Vec::new(),
            rewinds: Arc::default(),
            own: None,
            fenced: BTreeMap::new(),
        }
    }

    /// Activates the shard with the loaded state and resumes prepared transactions (T-32).
    /// `coordinator_epoch` is the partition's leader epoch. Every marker carries this epoch, so
    /// that partitions can reject markers from earlier coordinators.
    pub fn start(&mut self, loader: Loader, coordinator_epoch: i32, now: Now) -> Effects {
        let now_ms = self.begin(now);
        let mut effects = self.unload();
        self.phase = Phase::Active;
        self.coordinator_epoch = coordinator_epoch;
        for (id, transaction) in loader.finish() {
            let entry = Entry {
                transaction,
                pending: None,
                missing_markers: BTreeSet::new(),
            };
            self.entries.insert(id.into(), entry);
        }
        self.timers
            .set(TimerKey::ExpiryScan, self.config.expiry_scan_interval_ms);
        let prepared = self
            .entries
            .iter()
            .filter(|(_, e)| e.transaction.state.is_prepared());
        let prepared: Vec<_> = prepared.map(|(id, _)| Arc::clone(id)).collect();
        for id in prepared {
            self.send_markers(&id, now_ms, &mut effects);
        }
        self.abort_rewound(now_ms, &mut effects);
        self.arm_abort_scan_if_needed();
        self.finish(effects)
    }

    /// Returns true if the shard is active and has no pending appends or prepared transactions.
    pub fn is_settled(&self) -> bool {
        self.is_active() && !self.entries.values().any(Entry::is_busy)
    }

    /// Returns true if this transactional id has no pending append and no prepared transaction.
    pub fn is_free(&self, transactional_id: &str) -> bool {
        let entry = self.entries.get(transactional_id);
        !entry.is_some_and(Entry::is_busy)
    }

    /// Returns the next deadline, as in [`Effects::next_deadline_ms`].
    pub fn next_deadline_ms(&self) -> Option<i64> {
        self.timers.next_deadline_ms()
    }

    /// Returns true if [`Self::handle`] needs an unused producer id for this request.
    pub fn wants_producer_id(&self, request: &Request) -> bool {
        if self.phase != Phase::Active || self.config.validate_request(request).is_err() {
            return false;
        }
        let current = self.entries.get(request.transactional_id());
        let current = current.map(|entry| &entry.transaction);
        match request {
            Request::InitProducerId(request) => {
                let current = current.filter(|current| !self.is_outdated(current));
                decide::needs_producer_id(current, request)
            }
            Request::AddPartitions(_) => false,
            Request::EndTxn(request) => {
                request.client_version.bumps_epoch()
                    && current.is_some_and(Transaction::is_exhausted)
            }
        }
    }

    /// Handles a request. Its response appears exactly once, in the effects of this call or a later
    /// one.
    ///
    /// Pass an unused producer id as `fresh` if [`Self::wants_producer_id`] returned true. If the
    /// request needs that id but `fresh` is `None`, it fails with a retriable error.
    pub fn handle(
        &mut self,
        id: RequestId,
        request: Request,
        fresh: Option<ProducerId>,
        now: Now,
    ) -> Effects {
        let now_ms = self.begin(now);
        let mut effects = Effects::default();
        let result = match self.precheck(&request) {
            Ok(()) => self.dispatch(id, &request, fresh, now_ms, &mut effects),
            Err(error) => Err(error),
        };
        if let Err(error) = result {
            effects.reply(id, request.refusal(error));
        }
        self.finish(effects)
    }

    /// Advances the timers at the start of a call. Returns the wall-clock time.
    fn begin(&mut self, now: Now) -> i64 {
        self.timers.advance_to(now.monotonic_ms);
        now.wall_ms
    }

    /// Checks that the request is well-formed and that the shard is active.
    fn precheck(&self, request: &Request) -> Result<(), TransactionError> {
        self.config.validate_request(request)?;
        self.check_active()
    }

    fn check_active(&self) -> Result<(), TransactionError> {
        match self.phase {
            Phase::Active => Ok(()),
            Phase::Loading => Err(TransactionError::CoordinatorLoadInProgress),
            Phase::NotCoordinator => Err(TransactionError::NotCoordinator),
        }
    }

    fn dispatch(
        &mut self,
        id: RequestId,
        request: &Request,
        fresh: Option<ProducerId>,
        now_ms: i64,
        effects: &mut Effects,
    ) -> Result<(), TransactionError> {
        if self.rewinds.last_stamp > 0 {
            self.apply_rewinds_to(request, now_ms, effects)?;
        }
        match request {
            Request::InitProducerId(r) => self.init_producer_id(id, r, fresh, now_ms, effects),
            Request::AddPartitions(r) => self.add_partitions(id, r, now_ms, effects),
            Request::EndTxn(r) => self.end_txn(id, r, fresh, now_ms, effects),
        }
    }

    fn init_producer_id(
        &mut self,
        request_id: RequestId,
        request: &InitProducerIdRequest,
        fresh: Option<ProducerId>,
        now_ms: i64,
        effects: &mut Effects,
    ) -> Result<(), TransactionError> {
        let id = &*request.transactional_id;
        let unused;
        let current = match self.entries.get(id) {
            Some(entry) if entry.pending.is_some() => {
                return Err(TransactionError::ConcurrentTransactions);
            }
            Some(entry) if entry.is_busy() || !self.is_outdated(&entry.transaction) => {
                &entry.transaction
            }
            // H-10: any later epoch of an outdated producer id may be in use.
            Some(_) | None => {
                let fresh = fresh.ok_or(TransactionError::CoordinatorNotAvailable)?;
                unused = Transaction::unused(fresh, request.timeout_ms, now_ms);
                &unused
            }
        };
        let (next, reply) = match decide::init_producer_id(current, request, fresh, now_ms)? {
            InitDecision::Update(next) => {
                let reply = Reply::InitProducerId(Ok(next.producer));
                (next, reply)
            }
            // T-3: after the abort is written, the client gets a retriable error.
            InitDecision::Fence(next) => {
                let retry = TransactionError::ConcurrentTransactions;
                (next, Reply::InitProducerId(Err(retry)))
            }
        };
        self.stage(id, next, Some((request_id, reply)), effects)
    }

    fn add_partitions(
        &mut self,
        request_id: RequestId,
        request: &AddPartitionsRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) -> Result<(), TransactionError> {
        let id = &*request.transactional_id;
        let entry = self.entry(id)?;
        let next = decide::add_partitions(&entry.transaction, request, now_ms)?;
        if entry.pending.is_some() {
            return Err(TransactionError::ConcurrentTransactions);
        }
        let reply = Reply::AddPartitions(Ok(()));
        match next {
            Some(next) => self.stage(id, next, Some((request_id, reply)), effects),
            None => {
                effects.reply(request_id, reply);
                Ok(())
            }
        }
    }

    fn end_txn(
        &mut self,
        request_id: RequestId,
        request: &EndTxnRequest,
        fresh: Option<ProducerId>,
        now_ms: i64,
        effects: &mut Effects,
    ) -> Result<(), TransactionError> {
        let id = &*request.transactional_id;
        let entry = self.entry(id)?;
        let decision = match decide::end(&entry.transaction, request, fresh, now_ms) {
            // A wrong producer id or epoch takes precedence over CONCURRENT_TRANSACTIONS.
            Err(
                error @ (TransactionError::InvalidProducerIdMapping
                | TransactionError::ProducerFenced),
            ) => return Err(error),
            _ if entry.pending.is_some() => return Err(TransactionError::ConcurrentTransactions),
            decided => decided?,
        };
        let response = |producer: Producer| {
            Reply::EndTxn(Ok(request.client_version.bumps_epoch().then_some(producer)))
        };
        match decision {
            EndDecision::Done(producer) => {
                effects.reply(request_id, response(producer));
                Ok(())
            }
            EndDecision::Confirm => {
                let same = entry.transaction.clone();
                let reply = response(same.producer);
                self.stage(id, same, Some((request_id, reply)), effects)
            }
            EndDecision::Prepare(next) => {
                let reply = response(next.next_producer());
                self.stage(id, next, Some((request_id, reply)), effects)
            }
        }
    }

    fn entry(&self, id: &str) -> Result<&Entry, TransactionError> {
        let entry = self.entries.get(id);
        // A negative epoch means that the id's first record is still being written. Treat such an
        // id as unknown.
        entry
            .filter(|entry| entry.transaction.producer.epoch >= 0)
            .ok_or(TransactionError::InvalidProducerIdMapping)
    }

    fn finish(&self, mut effects: Effects) -> Effects {
        effects.next_deadline_ms = self.timers.next_deadline_ms();
        effects
    }

    /// Exposes the state to the checks in `invariants.rs`.
    pub(crate) fn parts(&self) -> (&BTreeMap<Arc<str>, Entry>, &Timers<TimerKey>) {
        (&self.entries, &self.timers)
    }

    pub(crate) fn is_staged(&self, token: AppendToken) -> bool {
        self.staged.contains_key(&token)
    }
}

impl Machine for TransactionShard {
    type Reply = Reply;
    type Action = Action;

    fn is_active(&self) -> bool {
        self.phase == Phase::Active
    }

    /// Drops all state after leadership has moved. Pending and later requests fail with
    /// NOT_COORDINATOR. The results of appends and markers that are still in progress are ignored.
    fn unload(&mut self) -> Effects {
        let mut effects = Effects::default();
        for change in std::mem::take(&mut self.staged).into_values() {
            if let Change::Update {
                response: Some((request, reply)),
                ..
            } = change
            {
                let refused = error_reply(&reply, TransactionError::NotCoordinator);
                effects.reply(request, refused);
            }
        }
        self.entries.clear();
        self.timers.clear();
        self.actions.clear();
        self.phase = Phase::NotCoordinator;
        self.finish(effects)
    }

    fn on_tick(&mut self, now: Now) -> Effects {
        let now_ms = self.begin(now);
        let mut effects = Effects::default();
        while let Some(key) = self.timers.pop_due() {
            match key {
                TimerKey::AbortScan => self.abort_timed_out(now_ms, &mut effects),
                TimerKey::ExpiryScan => self.expire(now_ms, &mut effects),
                TimerKey::Complete(id) => self.complete(&id, now_ms, &mut effects),
                TimerKey::AbortRewound => self.abort_rewound(now_ms, &mut effects),
            }
        }
        self.finish(effects)
    }

    /// Handles the result of an append. The caller reports each token once, in any order.
    fn on_append_result(
        &mut self,
        token: AppendToken,
        result: Result<(), AppendError>,
        now: Now,
    ) -> Effects {
        let now_ms = self.begin(now);
        let mut effects = Effects::default();
        // Unknown tokens are ignored, for example those from before the shard was unloaded.
        match self.staged.remove(&token) {
            None => {}
            Some(Change::Update { id, next, response }) => {
                self.apply(&id, *next, response, result, now_ms, &mut effects);
            }
            Some(Change::Expire { ids }) => self.finish_expiry(&ids, result),
        }
        self.finish(effects)
    }

    fn on_append_timeout(&mut self, token: AppendToken, now: Now) -> Effects {
        self.on_append_result(token, Err(AppendError::RequestTimedOut), now)
    }

    fn take_actions(&mut self) -> Vec<Action> {
        std::mem::take(&mut self.actions)
    }
}

/// Returns an error response of the same type as `reply`.
fn error_reply(reply: &Reply, error: TransactionError) -> Reply {
    match reply {
        Reply::InitProducerId(_) => Reply::InitProducerId(Err(error)),
        Reply::AddPartitions(_) => Reply::AddPartitions(Err(error)),
        Reply::EndTxn(_) => Reply::EndTxn(Err(error)),
    }
}
