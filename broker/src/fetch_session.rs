//! Incremental fetch sessions (KIP-227). This module does no I/O and takes the time as a parameter.
//!
//! Rules: F-40 … F-49.

mod active;
mod partitions;

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_hosting::Watch;
use strandline_types::Principal;

use crate::fetch_session::active::Active;
use crate::fetch_session::partitions::Partitions;

pub(crate) use partitions::{PartitionFetch, PartitionKey, PartitionOutcome, Reported};

/// How long a session must be unused before it can be evicted as idle (F-48).
const MIN_EVICTION_AGE_MS: i64 = 120_000;

/// The session fields of a fetch request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SessionRequest {
    pub(crate) principal: Principal,
    pub(crate) session_id: i32,
    pub(crate) epoch: i32,
    pub(crate) uses_topic_ids: bool,
    pub(crate) is_follower: bool,
    /// The longest interval at which a follower's fetches read a partition that has not changed.
    pub(crate) max_idle_ms: i64,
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
struct Session {
    id: i32,
    uses_topic_ids: bool,
    next_epoch: i32,
    partitions: Partitions,
    /// Only a follower's session has this. A consumer's fetch reads all partitions.
    active: Option<Active>,
}

impl Session {
    /// Applies an incremental request, and returns the partitions to read.
    fn update(&mut self, request: SessionRequest, now_ms: i64) -> Vec<PartitionFetch> {
        if !request.is_follower {
            self.active = None;
        }
        for fetch in request.partitions {
            let order = self.partitions.put(fetch);
            if let Some(active) = &mut self.active {
                active.add(order);
            }
        }
        for key in &request.forgotten {
            self.partitions.forget(key);
        }
        let Some(active) = &mut self.active else {
            return self.partitions.fetches();
        };
        active.add_due(&self.partitions, now_ms, request.max_idle_ms);
        active.fetches(&self.partitions)
    }

    /// Records a result. Returns `true` if an incremental response must include it.
    fn record(&mut self, key: &PartitionKey, outcome: &PartitionOutcome) -> bool {
        let is_news = self.partitions.record(key, outcome);
        if let Some(active) = &mut self.active
            && let Some((order, cached)) = self.partitions.find(key)
        {
            match cached.is_caught_up(outcome) {
                true => active.remove(order),
                false => active.add(order),
            }
        }
        is_news
    }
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

/// The session state for one fetch request.
#[derive(Debug)]
pub(crate) struct FetchContext {
    /// The partitions to read, in the order in which they use the byte budget (F-4, F-45).
    pub(crate) partitions: Vec<PartitionFetch>,
    session: Option<Arc<Mutex<Session>>>,
    is_incremental: bool,
}

impl FetchSessions {
    /// Creates an empty cache. `slots` is `max.incremental.fetch.session.cache.slots`, and
    /// `max_bytes` limits the estimated memory of all sessions, which outlive their connections.
    /// Above this limit, clients must send full fetch requests.
    pub(crate) fn new(slots: usize, max_bytes: usize) -> Self {
        Self {
            slots,
            max_bytes,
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
        let id = request.session_id;
        let has_forgotten = !request.forgotten.is_empty();
        let partitions = session.update(request, now_ms);
        if session.partitions.len() == 0 {
            // F-48: nothing left to fetch.
            entries.remove(&id);
            return Ok(FetchContext {
                partitions,
                session: None,
                is_incremental: false,
            });
        }
        session.next_epoch = next_epoch(session.next_epoch);
        if let Some(entry) = entries.get_mut(&id) {
            entry.size = session.partitions.len();
            if has_forgotten {
                entry.bytes = session.partitions.bytes();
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
        let bytes = partitions.bytes();
        let uses_topic_ids = request.uses_topic_ids;
        let session = Arc::new(Mutex::new(Session {
            id,
            uses_topic_ids,
            next_epoch: 1,
            partitions,
            active: request.is_follower.then(Active::default),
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

    /// Returns the watch of a follower's session. The caller must register each partition with it
    /// before the read, or the session misses the partition's next change.
    pub(crate) fn watch(&self) -> Option<Arc<Watch>> {
        let session = self.session.as_ref()?.lock();
        Some(Arc::clone(&session.active.as_ref()?.watch))
    }

    /// Returns each partition's token for the watch and the offsets last reported to the client, in
    /// the order of `partitions`. Empty without a session.
    pub(crate) fn tokens_and_reported(&self) -> (Vec<u64>, Vec<Reported>) {
        let Some(session) = &self.session else {
            return Default::default();
        };
        let session = session.lock();
        let of = |fetch: &PartitionFetch| match session.partitions.find(&fetch.key) {
            Some((order, cached)) => (order, cached.reported),
            None => (u64::MAX, Reported::NOTHING),
        };
        self.partitions.iter().map(of).unzip()
    }

    /// Prepares another read after a wait. Leaves out the partitions whose `outcomes` show that they
    /// are idle, and adds those that have changed.
    pub(crate) fn refresh(&mut self, outcomes: &[PartitionOutcome]) {
        let Some(session) = self.session.as_ref().filter(|_| self.is_incremental) else {
            return;
        };
        let session = &mut *session.lock();
        let Some(active) = &mut session.active else {
            return;
        };
        for (fetch, outcome) in self.partitions.iter().zip(outcomes) {
            if let Some((order, cached)) = session.partitions.find(&fetch.key)
                && cached.is_caught_up(outcome)
                && !cached.is_news(outcome)
            {
                active.remove(order);
            }
        }
        self.partitions = active.fetches(&session.partitions);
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

#[cfg(test)]
mod tests;
