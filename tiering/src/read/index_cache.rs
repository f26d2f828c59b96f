//! An LRU cache for the parsed indexes of segment objects, bounded in bytes.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use uuid::Uuid;

/// Holds one value per segment object. The newest value stays even if it exceeds the limit.
#[derive(Debug)]
pub(crate) struct IndexCache<T> {
    limit_bytes: usize,
    state: Mutex<State<T>>,
}

#[derive(Debug)]
struct State<T> {
    entries: HashMap<Uuid, Entry<T>>,
    by_use: BTreeMap<u64, Uuid>,
    bytes: usize,
    uses: u64,
}

#[derive(Debug)]
struct Entry<T> {
    value: Arc<T>,
    bytes: usize,
    used: u64,
}

impl<T> IndexCache<T> {
    pub(crate) fn new(limit_bytes: usize) -> Self {
        let state = Mutex::new(State {
            entries: HashMap::new(),
            by_use: BTreeMap::new(),
            bytes: 0,
            uses: 0,
        });
        Self { limit_bytes, state }
    }

    pub(crate) fn get(&self, uuid: Uuid) -> Option<Arc<T>> {
        let state = &mut *self.state.lock();
        let entry = state.entries.get_mut(&uuid)?;
        state.by_use.remove(&entry.used);
        state.uses += 1;
        entry.used = state.uses;
        state.by_use.insert(entry.used, uuid);
        Some(Arc::clone(&entry.value))
    }

    pub(crate) fn put(&self, uuid: Uuid, value: &Arc<T>, bytes: usize) {
        let state = &mut *self.state.lock();
        if state.entries.contains_key(&uuid) {
            return;
        }
        state.bytes += bytes;
        while state.bytes > self.limit_bytes
            && let Some((_, oldest)) = state.by_use.pop_first()
        {
            state.bytes -= state.entries.remove(&oldest).map_or(0, |entry| entry.bytes);
        }
        state.uses += 1;
        let value = Arc::clone(value);
        let used = state.uses;
        state.by_use.insert(used, uuid);
        state.entries.insert(uuid, Entry { value, bytes, used });
    }
}
