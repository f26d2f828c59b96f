//! The fetch sessions of a broker, and their eviction. Rules: F-40, F-48, F-49.
//!
//! **Locks**: a request holds the lock of the cache only to find or resize its entry. It may take that
//! lock while it holds its session's, but never the other way round.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::Principal;

use crate::context::FetchContext;
use crate::partitions::{ActivePartition, Reported};
use crate::session::{Session, SessionError, SessionRequest};

/// How long a session must be unused before it can be evicted as idle (F-48).
pub(crate) const MIN_EVICTION_AGE_MS: i64 = 120_000;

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
pub struct FetchSessions {
    slots: usize,
    max_bytes: usize,
    entries: Mutex<HashMap<i32, Entry>>,
}

impl FetchSessions {
    /// Creates an empty cache. `slots` is `max.incremental.fetch.session.cache.slots`, and
    /// `max_bytes` limits the estimated memory of all sessions, which outlive their connections.
    /// Above this limit, clients must send full fetch requests.
    pub fn new(slots: usize, max_bytes: usize) -> Self {
        Self {
            slots,
            max_bytes,
            entries: Mutex::default(),
        }
    }

    /// Returns the number of sessions.
    pub fn count(&self) -> usize {
        self.entries.lock().len()
    }

    /// Finds, creates or closes the request's session. Also returns the partitions to read, in the order in
    /// which they use the byte budget (F-4, F-45).
    pub fn begin(
        &self,
        request: SessionRequest,
        now_ms: i64,
        random_id: impl FnMut() -> i32,
    ) -> Result<(FetchContext, Vec<ActivePartition>), SessionError> {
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
        let context = if request.epoch == 0 && !request.partitions.is_empty() {
            self.create(&request, now_ms, random_id)
        } else {
            None
        };
        let listed = request.partitions.into_iter().zip(0..);
        let partitions = listed.map(|(fetch, token)| ActivePartition {
            fetch,
            token,
            reported: Reported::NOTHING,
        });
        Ok((context.unwrap_or_default(), partitions.collect()))
    }

    fn continue_session(
        &self,
        request: SessionRequest,
        now_ms: i64,
    ) -> Result<(FetchContext, Vec<ActivePartition>), SessionError> {
        let session_id = request.session_id;
        let shared = self.find(&request, now_ms).ok_or(SessionError::Unknown)?;
        let mut session = shared.lock();
        session.check(&request)?;
        let size_before = session.partitions.len();
        let bytes_before = session.partitions.bytes();
        let partitions = session.update(request, now_ms);
        let size = session.partitions.len();
        let bytes = session.partitions.bytes();
        if size == 0 {
            // F-48: nothing left to fetch.
            self.entries.lock().remove(&session_id);
            return Ok((FetchContext::default(), partitions));
        }
        if size != size_before || bytes != bytes_before {
            self.resize(session_id, size, bytes, now_ms)?;
        }
        drop(session);
        let context = FetchContext {
            session_id,
            session: Some(shared),
            is_incremental: true,
        };
        Ok((context, partitions))
    }

    fn find(&self, request: &SessionRequest, now_ms: i64) -> Option<Arc<Mutex<Session>>> {
        let mut entries = self.entries.lock();
        let entry = entries
            .get_mut(&request.session_id)
            .filter(|entry| entry.owner == request.principal)?;
        entry.last_used_ms = now_ms;
        Some(Arc::clone(&entry.session))
    }

    /// Records a session's new size. Removes a session that no longer fits, and its client starts over with a full fetch.
    fn resize(&self, id: i32, size: usize, bytes: usize, now_ms: i64) -> Result<(), SessionError> {
        let mut entries = self.entries.lock();
        let entry = entries.get_mut(&id).ok_or(SessionError::Unknown)?;
        let has_grown = bytes > entry.bytes;
        entry.size = size;
        entry.bytes = bytes;
        if has_grown && !evict_to_fit(&mut entries, self.max_bytes, now_ms) {
            entries.remove(&id);
            return Err(SessionError::Unknown);
        }
        Ok(())
    }

    fn create(
        &self,
        request: &SessionRequest,
        now_ms: i64,
        mut random_id: impl FnMut() -> i32,
    ) -> Option<FetchContext> {
        let size = request.partitions.len();
        let make_room = |entries: &mut HashMap<i32, Entry>| {
            entries.len() < self.slots || evict(entries, request.is_follower, size, now_ms)
        };
        // A client that gets no session asks again with each fetch, so find that out first.
        if !make_room(&mut self.entries.lock()) {
            return None;
        }
        let session = Session::new(request);
        let bytes = session.partitions.bytes();
        let session = Arc::new(Mutex::new(session));
        let mut entries = self.entries.lock();
        if !make_room(&mut entries) {
            return None;
        }
        let session_id = loop {
            let id = random_id();
            if id > 0 && !entries.contains_key(&id) {
                break id;
            }
        };
        let entry = Entry {
            session: Arc::clone(&session),
            owner: request.principal.clone(),
            is_follower: request.is_follower,
            size,
            bytes,
            created_ms: now_ms,
            last_used_ms: now_ms,
        };
        entries.insert(session_id, entry);
        if !evict_to_fit(&mut entries, self.max_bytes, now_ms) {
            entries.remove(&session_id);
            return None;
        }
        Some(FetchContext {
            session_id,
            session: Some(session),
            is_incremental: false,
        })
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
