//! The fetcher's side of a fetch session (KIP-227), without I/O. After the first request, only changes
//! are sent. Rules: F-40 to F-43.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use strandline_wire::messages::{FetchRequest, FetchResponse};

/// The fetcher's copy of the positions `P` that the leader keeps for the partitions `K`.
#[derive(Debug)]
pub struct Session<K, P> {
    id: i32,
    /// Epoch of the next request. 0 requests a new session.
    epoch: i32,
    /// The positions that the leader has after the next request.
    positions: HashMap<K, P>,
    /// The partitions that the next request must list or forget.
    changed: HashSet<K>,
}

impl<K, P> Default for Session<K, P> {
    fn default() -> Self {
        Self {
            id: 0,
            epoch: 0,
            positions: HashMap::new(),
            changed: HashSet::new(),
        }
    }
}

impl<K: Clone + Eq + Hash, P: Copy + PartialEq> Session<K, P> {
    /// Starts a new session, because the leader may have missed the last request. The next request
    /// carries the old session id, which closes that session.
    pub fn reset(&mut self) {
        self.epoch = 0;
    }

    /// Returns `true` if the next request lists all partitions. The caller must then set the position
    /// of each, because this forgets the old positions.
    pub fn begin_request(&mut self) -> bool {
        if self.epoch == 0 {
            self.positions.clear();
            self.changed.clear();
        }
        self.epoch == 0
    }

    /// Sets the position to fetch a partition from. `None` removes it from the session.
    pub fn set(&mut self, key: K, position: Option<P>) {
        if self.positions.get(&key) == position.as_ref() {
            return;
        }
        match position {
            Some(position) => self.positions.insert(key.clone(), position),
            None => self.positions.remove(&key),
        };
        self.changed.insert(key);
    }

    /// Returns the positions that the leader has after the next request.
    pub fn positions(&self) -> &HashMap<K, P> {
        &self.positions
    }

    /// Returns a request of this session, and what it must list or, without a position, forget.
    pub fn take_changes(&mut self) -> (FetchRequest, Vec<(K, Option<P>)>) {
        let changes = self.changed.drain().map(|key| {
            let position = self.positions.get(&key).copied();
            (key, position)
        });
        let request = FetchRequest::default()
            .with_session_id(self.id)
            .with_session_epoch(self.epoch);
        (request, changes.collect())
    }

    /// Updates the session from a response. Returns `false` if the leader rejected the session, in
    /// which case the response has no data.
    pub fn handle_response(&mut self, response: &FetchResponse) -> bool {
        if response.error_code != 0 {
            self.reset();
            return false;
        }
        if self.epoch == 0 {
            self.id = response.session_id;
        }
        // Without a session, each request lists all partitions.
        self.epoch = match self.id {
            0 => 0,
            _ if self.epoch == i32::MAX => 1,
            _ => self.epoch + 1,
        };
        true
    }
}
