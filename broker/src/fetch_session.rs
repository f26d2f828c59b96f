//! Incremental fetch sessions (KIP-227). This module does no I/O and takes the time as a parameter.
//!
//! Rules: F-40 … F-49.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::Principal;
use uuid::Uuid;

/// How long a session must be unused before it can be evicted as idle (F-48).
const MIN_EVICTION_AGE_MS: i64 = 120_000;
/// Memory limit for all sessions together. Sessions outlive their connections, and limiting their
/// number does not limit their size. Above this limit, clients must send full fetch requests.
const MAX_BYTES: usize = 256 << 20;
/// Estimated memory per partition, excluding the two copies of its topic name.
const PARTITION_BYTES: usize = 256;

/// Identifies a partition in a fetch request, by topic name up to version 12 and by topic id since
/// 13.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct PartitionKey {
    pub(crate) topic: String,
    pub(crate) topic_id: Uuid,
    pub(crate) partition: i32,
}

/// The fetch parameters of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PartitionFetch {
    pub(crate) key: PartitionKey,
    pub(crate) fetch_offset: i64,
    pub(crate) max_bytes: i32,
    pub(crate) current_leader_epoch: i32,
    pub(crate) last_fetched_epoch: i32,
    pub(crate) log_start_offset: i64,
}

/// The parts of a partition's result that decide whether an incremental response includes it
/// (F-43).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PartitionOutcome {
    pub(crate) has_records: bool,
    pub(crate) high_watermark: i64,
    pub(crate) log_start_offset: i64,
    /// End offset of the tiered records. Only sent to followers, so they can delete local copies.
    pub(crate) tiered_end: Option<i64>,
    pub(crate) has_error: bool,
    pub(crate) has_divergence_or_replica: bool,
}

/// The session fields of a fetch request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SessionRequest {
    pub(crate) principal: Principal,
    pub(crate) session_id: i32,
    pub(crate) epoch: i32,
    pub(crate) uses_topic_ids: bool,
    pub(crate) is_follower: bool,
    pub(crate) partitions: Vec<PartitionFetch>,
    pub(crate) forgotten: Vec<PartitionKey>,
}

/// Why a session cannot continue (F-40). The client starts a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SessionError {
    /// No session has this id.
    Unknown,
    /// The request does not have the session's next epoch.
    WrongEpoch,
    /// The client opened the session with topic names and now sends topic ids, or the other way round.
    TopicIdMismatch,
}

#[derive(Debug)]
struct CachedPartition {
    fetch: PartitionFetch,
    high_watermark: i64,
    log_start_offset: i64,
    tiered_end: Option<i64>,
}

#[derive(Debug, Default)]
struct Partitions {
    by_order: BTreeMap<u64, CachedPartition>,
    orders: HashMap<PartitionKey, u64>,
    next_order: u64,
}

impl Partitions {
    fn put(&mut self, fetch: PartitionFetch) {
        if let Some(cached) = self
            .orders
            .get(&fetch.key)
            .and_then(|o| self.by_order.get_mut(o))
        {
            cached.fetch = fetch;
            return;
        }
        let order = self.next_order;
        self.next_order += 1;
        self.orders.insert(fetch.key.clone(), order);
        // These initial values make the first response include the partition.
        let cached = CachedPartition {
            fetch,
            high_watermark: -1,
            log_start_offset: -1,
            tiered_end: None,
        };
        self.by_order.insert(order, cached);
    }

    /// Returns the additional memory needed to add these partitions.
    fn cost_of(&self, fetches: &[PartitionFetch]) -> usize {
        let new = fetches.iter().filter(|f| !self.orders.contains_key(&f.key));
        new.map(|f| cost(&f.key)).sum()
    }

    fn forget(&mut self, key: &PartitionKey) {
        if let Some(order) = self.orders.remove(key) {
            self.by_order.remove(&order);
        }
    }

    fn move_to_end(&mut self, key: &PartitionKey) {
        let Some(order) = self.orders.get_mut(key) else {
            return;
        };
        let Some(cached) = self.by_order.remove(order) else {
            return;
        };
        *order = self.next_order;
        self.by_order.insert(self.next_order, cached);
        self.next_order += 1;
    }

    fn fetches(&self) -> Vec<PartitionFetch> {
        self.by_order.values().map(|c| c.fetch.clone()).collect()
    }
}

#[derive(Debug)]
struct Session {
    id: i32,
    uses_topic_ids: bool,
    next_epoch: i32,
    partitions: Partitions,
}

#[derive(Debug)]
struct Entry {
    session: Arc<Mutex<Session>>,
    /// Other principals cannot use or close the session, because it reveals topic names.
    owner: Principal,
    is_follower: bool,
    size: usize,
    bytes: usize,
    created_ms: i64,
    last_used_ms: i64,
}

/// All fetch sessions of the broker. They are kept only in memory (F-49).
#[derive(Debug)]
pub(crate) struct FetchSessions {
    slots: usize,
    max_bytes: usize,
    entries: Mutex<HashMap<i32, Entry>>,
}

/// The offsets that the session last reported for a partition, or -1 before the first response.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reported {
    pub(crate) high_watermark: i64,
    pub(crate) log_start_offset: i64,
}

/// The session state for one fetch request.
#[derive(Debug)]
pub(crate) struct FetchContext {
    /// The partitions to read, in the order in which they use the byte budget (F-4, F-45).
    pub(crate) partitions: Vec<PartitionFetch>,
    session: Option<Arc<Mutex<Session>>>,
    is_incremental: bool,
}

impl FetchSessions {
    /// Creates an empty cache. `slots` is `max.incremental.fetch.session.cache.slots`.
    pub(crate) fn new(slots: usize) -> Self {
        Self {
            slots,
            max_bytes: MAX_BYTES,
            entries: Mutex::default(),
        }
    }

    /// Returns the number of sessions.
    pub(crate) fn len(&self) -> usize {
        self.entries.lock().len()
    }

    /// Finds, creates or closes the request's session.
    pub(crate) fn begin(
        &self,
        request: SessionRequest,
        now_ms: i64,
        random_id: impl FnMut() -> i32,
    ) -> Result<FetchContext, SessionError> {
        if request.epoch > 0 {
            return self.continue_session(request, now_ms);
        }
        if request.session_id != 0 {
            let mut entries = self.entries.lock();
            let closed = entries.get(&request.session_id);
            if closed.is_some_and(|entry| entry.owner == request.principal) {
                entries.remove(&request.session_id);
            }
        }
        let session = if request.epoch == 0 && !request.partitions.is_empty() {
            self.create(&request, now_ms, random_id)
        } else {
            None
        };
        Ok(FetchContext {
            partitions: request.partitions,
            session,
            is_incremental: false,
        })
    }

    fn continue_session(
        &self,
        request: SessionRequest,
        now_ms: i64,
    ) -> Result<FetchContext, SessionError> {
        let mut entries = self.entries.lock();
        let entry = entries
            .get_mut(&request.session_id)
            .filter(|entry| entry.owner == request.principal)
            .ok_or(SessionError::Unknown)?;
        let shared = Arc::clone(&entry.session);
        let mut session = shared.lock();
        if session.next_epoch != request.epoch {
            return Err(SessionError::WrongEpoch);
        }
        if session.uses_topic_ids != request.uses_topic_ids {
            return Err(SessionError::TopicIdMismatch);
        }
        let more = session.partitions.cost_of(&request.partitions);
        entry.bytes += more;
        entry.last_used_ms = now_ms;
        if more > 0 && !evict_to_fit(&mut entries, self.max_bytes, now_ms) {
            // The client starts over with a full fetch.
            entries.remove(&request.session_id);
            return Err(SessionError::Unknown);
        }
        for fetch in request.partitions {
            session.partitions.put(fetch);
        }
        for key in &request.forgotten {
            session.partitions.forget(key);
        }
        let partitions = session.partitions.fetches();
        if partitions.is_empty() {
            // F-48: nothing left to fetch.
            entries.remove(&request.session_id);
            return Ok(FetchContext {
                partitions,
                session: None,
                is_incremental: false,
            });
        }
        session.next_epoch = next_epoch(session.next_epoch);
        if let Some(entry) = entries.get_mut(&request.session_id) {
            entry.size = partitions.len();
            if !request.forgotten.is_empty() {
                entry.bytes = partitions.iter().map(|p| cost(&p.key)).sum();
            }
        }
        drop(session);
        Ok(FetchContext {
            partitions,
            session: Some(shared),
            is_incremental: true,
        })
    }

    fn create(
        &self,
        request: &SessionRequest,
        now_ms: i64,
        mut random_id: impl FnMut() -> i32,
    ) -> Option<Arc<Mutex<Session>>> {
        let mut entries = self.entries.lock();
        let size = request.partitions.len();
        if entries.len() >= self.slots && !evict(&mut entries, request.is_follower, size, now_ms) {
            return None;
        }
        let id = loop {
            let id = random_id();
            if id > 0 && !entries.contains_key(&id) {
                break id;
            }
        };
        let mut partitions = Partitions::default();
        for fetch in &request.partitions {
            partitions.put(fetch.clone());
        }
        let bytes = partitions.orders.keys().map(cost).sum();
        let uses_topic_ids = request.uses_topic_ids;
        let session = Arc::new(Mutex::new(Session {
            id,
            uses_topic_ids,
            next_epoch: 1,
            partitions,
        }));
        let entry = Entry {
            session: Arc::clone(&session),
            owner: request.principal.clone(),
            is_follower: request.is_follower,
            size,
            bytes,
            created_ms: now_ms,
            last_used_ms: now_ms,
        };
        entries.insert(id, entry);
        if !evict_to_fit(&mut entries, self.max_bytes, now_ms) {
            entries.remove(&id);
            return None;
        }
        Some(session)
    }
}

fn cost(key: &PartitionKey) -> usize {
    PARTITION_BYTES + 2 * key.topic.len()
}

/// Evicts idle sessions until the rest fit into `max_bytes`. Returns `false` if they still do not
/// fit.
fn evict_to_fit(entries: &mut HashMap<i32, Entry>, max_bytes: usize, now_ms: i64) -> bool {
    let mut bytes: usize = entries.values().map(|e| e.bytes).sum();
    while bytes > max_bytes {
        let idle = entries
            .iter()
            .filter(|(_, e)| now_ms - e.last_used_ms > MIN_EVICTION_AGE_MS)
            .min_by_key(|(id, e)| (e.last_used_ms, **id))
            .map(|(id, _)| *id);
        match idle.and_then(|id| entries.remove(&id)) {
            Some(gone) => bytes -= gone.bytes,
            None => return false,
        }
    }
    true
}

/// Evicts one session to make room. Returns `false` if none can be evicted (F-48).
fn evict(entries: &mut HashMap<i32, Entry>, is_follower: bool, size: usize, now_ms: i64) -> bool {
    let idle = |e: &Entry| now_ms - e.last_used_ms > MIN_EVICTION_AGE_MS;
    let settled = |e: &Entry| now_ms - e.created_ms > MIN_EVICTION_AGE_MS;
    let victim = entries
        .iter()
        .filter(|(_, e)| {
            idle(e)
                || (is_follower && !e.is_follower)
                || (is_follower == e.is_follower && e.size < size && settled(e))
        })
        .min_by_key(|(id, e)| (!idle(e), e.is_follower, e.size, e.last_used_ms, **id))
        .map(|(id, _)| *id);
    victim.is_some_and(|id| entries.remove(&id).is_some())
}

/// Returns the next session epoch, which wraps around to 1 (F-41).
fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

impl FetchContext {
    /// Returns the session id for the response, or 0 without a session.
    pub(crate) fn session_id(&self) -> i32 {
        self.session.as_ref().map_or(0, |s| s.lock().id)
    }

    /// Returns the offsets last reported to the client, in the order of `partitions`. Empty without
    /// a session.
    pub(crate) fn reported(&self) -> Vec<Reported> {
        let Some(session) = &self.session else {
            return Vec::new();
        };
        let reported = |cached: &CachedPartition| Reported {
            high_watermark: cached.high_watermark,
            log_start_offset: cached.log_start_offset,
        };
        let session = session.lock();
        session.partitions.by_order.values().map(reported).collect()
    }

    /// Records the results and returns for each partition whether the response must include it
    /// (F-43, F-44). `outcomes` must be in the order of `partitions`.
    pub(crate) fn finish(&self, outcomes: &[PartitionOutcome]) -> Vec<bool> {
        let Some(session) = &self.session else {
            return vec![true; outcomes.len()];
        };
        let mut session = session.lock();
        let included = self
            .partitions
            .iter()
            .zip(outcomes)
            .map(|(fetch, outcome)| {
                let is_included = session.record(&fetch.key, outcome);
                is_included || !self.is_incremental
            });
        included.collect()
    }
}

impl Session {
    fn record(&mut self, key: &PartitionKey, outcome: &PartitionOutcome) -> bool {
        let order = self.partitions.orders.get(key);
        let Some(cached) = order.and_then(|o| self.partitions.by_order.get_mut(o)) else {
            return true;
        };
        let is_included = outcome.has_records
            || outcome.has_error
            || outcome.has_divergence_or_replica
            || cached.high_watermark != outcome.high_watermark
            || cached.log_start_offset != outcome.log_start_offset
            || cached.tiered_end != outcome.tiered_end;
        // After an error, the next successful result must be sent even if nothing changed (F-43).
        cached.high_watermark = if outcome.has_error {
            -1
        } else {
            outcome.high_watermark
        };
        cached.log_start_offset = outcome.log_start_offset;
        cached.tiered_end = outcome.tiered_end;
        if outcome.has_records {
            self.partitions.move_to_end(key);
        }
        is_included
    }
}

#[cfg(test)]
mod tests;
