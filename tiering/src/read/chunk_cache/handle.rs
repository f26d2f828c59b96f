//! Handles to chunks, and the table through which readers share them.
//!
//! A chunk stays in the table while it is being fetched or while any reader holds it. Another reader
//! therefore finds it even if the cache has evicted it.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::SetOnce;

use crate::error::TieringError;
use crate::read::plan::ChunkKey;

/// A chunk that is ready or being fetched. Clones share the fetch.
#[derive(Clone, Debug)]
pub(crate) enum ChunkHandle {
    Ready(Bytes),
    Shared(Arc<Slot>),
}

impl ChunkHandle {
    /// Returns `true` if [`ChunkHandle::get`] would not wait.
    pub(crate) fn is_ready(&self) -> bool {
        match self {
            Self::Ready(_) => true,
            Self::Shared(slot) => slot.result.initialized(),
        }
    }

    /// Returns the chunk if it has arrived.
    pub(crate) fn bytes(&self) -> Option<&Bytes> {
        match self {
            Self::Ready(bytes) => Some(bytes),
            Self::Shared(slot) => slot.result.get()?.as_ref().ok(),
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.is_ready() && self.bytes().is_none()
    }

    pub(crate) async fn get(&self) -> Result<Bytes, TieringError> {
        match self {
            Self::Ready(bytes) => Ok(bytes.clone()),
            Self::Shared(slot) => slot
                .result
                .wait()
                .await
                .clone()
                .map_err(TieringError::Shared),
        }
    }
}

/// The chunks that are being fetched or held. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(super) struct SharedChunks(Arc<Mutex<HashMap<ChunkKey, Weak<Slot>>>>);

impl SharedChunks {
    pub(super) fn find(&self, key: &ChunkKey) -> Option<ChunkHandle> {
        self.0.lock().get(key)?.upgrade().map(ChunkHandle::Shared)
    }

    /// Returns a handle to the chunk. With a promise, the caller must fetch the chunk.
    pub(super) fn claim(&self, key: ChunkKey) -> (ChunkHandle, Option<Promise>) {
        let mut slots = self.0.lock();
        if let Some(slot) = slots.get(&key).and_then(Weak::upgrade) {
            return (ChunkHandle::Shared(slot), None);
        }
        let result = SetOnce::new();
        let table = self.clone();
        let slot = Arc::new(Slot { key, result, table });
        slots.insert(key, Arc::downgrade(&slot));
        (ChunkHandle::Shared(Arc::clone(&slot)), Some(Promise(slot)))
    }
}

/// The result of one fetch of a chunk.
#[derive(Debug)]
pub(crate) struct Slot {
    key: ChunkKey,
    result: SetOnce<Result<Bytes, Arc<TieringError>>>,
    table: SharedChunks,
}

impl Slot {
    fn leave_table(&self) {
        let mut slots = self.table.0.lock();
        let listed = slots.get(&self.key);
        if listed.is_some_and(|slot| std::ptr::eq(slot.as_ptr(), self)) {
            slots.remove(&self.key);
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.leave_table();
    }
}

/// The duty to fetch a chunk. Dropping it without a result fails the chunk's readers.
#[derive(Debug)]
pub(crate) struct Promise(Arc<Slot>);

impl Promise {
    pub(crate) fn key(&self) -> ChunkKey {
        self.0.key
    }

    /// Passes the result to the readers. After an error, a new reader starts a new fetch.
    pub(crate) fn complete(&self, result: Result<Bytes, Arc<TieringError>>) {
        if result.is_err() {
            self.0.leave_table();
        }
        // The first result counts.
        let _ = self.0.result.set(result);
    }
}

impl Drop for Promise {
    fn drop(&mut self) {
        // The task has panicked, or the runtime is shutting down.
        if !self.0.result.initialized() {
            self.complete(Err(Arc::new(TieringError::Cancelled)));
        }
    }
}
