//! Downloads the pieces of cuts, and keeps their newest slices in memory.
//!
//! **Consistency**: objects never change, and each download verifies its batches. **Cancellation**: a
//! slice's download continues without its reader, so a fetch that timed out finds it next time.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::FutureExt;
use futures::future::{self, BoxFuture, Shared};
use parking_lot::Mutex;
use strandline_cut::{CutError, CutStore, ObjectId, Piece};
use strandline_env::Background;
use strandline_records::{Batch, BatchHeader};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::error::ReadError;
use crate::read::outline::Outline;

/// The total size of the downloads in progress, and the smallest cache.
const DOWNLOAD_BYTES: u32 = 32 << 20;
/// Roughly the memory of a cached slice besides its batches.
const ENTRY_BYTES: u64 = 512;

/// The object, the position and the size.
pub(super) type Key = (ObjectId, u64, u64);
type Download = Shared<BoxFuture<'static, Result<Bytes, Arc<CutError>>>>;

#[derive(Debug)]
pub(crate) struct Pieces {
    cut_store: CutStore,
    pub(super) background: Background,
    downloads: Semaphore,
    cache: Mutex<Cache>,
}

#[derive(Debug, Default)]
struct Cache {
    slices: HashMap<Key, Download>,
    oldest_first: VecDeque<Key>,
    bytes: u64,
    max_bytes: u64,
    /// The slices that were downloaded in advance, and that no read has asked for.
    unread: HashSet<Key>,
    unread_bytes: u64,
}

impl Pieces {
    pub(crate) fn new(cut_store: CutStore, background: Background, cache_bytes: u64) -> Self {
        let max_bytes = cache_bytes.max(DOWNLOAD_BYTES.into());
        Self {
            cut_store,
            background,
            downloads: Semaphore::new(DOWNLOAD_BYTES as usize),
            cache: Mutex::new(Cache {
                max_bytes,
                ..Cache::default()
            }),
        }
    }

    /// Reads a whole piece, and caches its slices.
    pub(super) async fn outline(&self, piece: &Piece) -> Result<Outline, ReadError> {
        let _memory = self.reserve(piece).await;
        let batches = self.cut_store.get_piece(piece).await.map_err(Arc::new)?;
        let outline = Outline::of(piece, &batches)?;
        let mut rest = &batches[..];
        for slice in &outline.slices {
            let count =
                rest.partition_point(|batch| batch.header().base_offset < slice.piece.next_offset);
            let (own, later) = rest.split_at(count);
            let ready = future::ready(Ok(joined(own))).boxed().shared();
            self.cache.lock().insert(key(&slice.piece), ready);
            rest = later;
        }
        Ok(outline)
    }

    /// Returns the batches of a slice. Its download starts with this call.
    pub(super) fn slice(self: &Arc<Self>, piece: Piece) -> Download {
        let mut cache = self.cache.lock();
        cache.forget_unread(key(&piece));
        let known = cache.slices.get(&key(&piece));
        if let Some(known) = known.filter(|download| download.peek().is_none_or(Result::is_ok)) {
            return known.clone();
        }
        let download = self.download(piece);
        cache.insert(key(&piece), download.clone());
        download
    }

    /// Starts to download a slice for a later read, if the cache can keep it until then.
    pub(super) fn prefetch(self: &Arc<Self>, piece: Piece) {
        let mut cache = self.cache.lock();
        if cache.admit_unread(key(&piece)) {
            cache.insert(key(&piece), self.download(piece));
        }
    }

    fn download(self: &Arc<Self>, piece: Piece) -> Download {
        let own = Arc::clone(self);
        let task = self.background.spawn("read a piece", async move {
            let _memory = own.reserve(&piece).await;
            Ok(joined(&own.cut_store.get_piece(&piece).await?))
        });
        let result = task.join().map(|outcome| {
            outcome
                .and_then(Result::ok)
                .unwrap_or_else(|| Err(Arc::new(CutError::Cancelled)))
        });
        result.boxed().shared()
    }

    async fn reserve(&self, piece: &Piece) -> Option<SemaphorePermit<'_>> {
        let bytes = u32::try_from(piece.bytes).unwrap_or(u32::MAX);
        self.downloads
            .acquire_many(bytes.min(DOWNLOAD_BYTES))
            .await
            .ok()
    }
}

impl Cache {
    fn insert(&mut self, key: Key, download: Download) {
        if self.slices.insert(key, download).is_some() {
            return;
        }
        self.bytes += key.2 + ENTRY_BYTES;
        while self.bytes > self.max_bytes
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.slices.remove(&oldest);
            self.forget_unread(oldest);
            self.bytes -= oldest.2 + ENTRY_BYTES;
        }
        self.oldest_first.push_back(key);
    }

    /// Unread slices get half of the cache. More would evict those that are needed first.
    fn admit_unread(&mut self, key: Key) -> bool {
        let fits = self.unread_bytes + key.2 <= self.max_bytes / 2;
        let is_admitted = fits && !self.slices.contains_key(&key) && self.unread.insert(key);
        if is_admitted {
            self.unread_bytes += key.2;
        }
        is_admitted
    }

    fn forget_unread(&mut self, key: Key) {
        if self.unread.remove(&key) {
            self.unread_bytes -= key.2;
        }
    }
}

pub(super) fn key(piece: &Piece) -> Key {
    (piece.object, piece.position, piece.bytes)
}

/// Returns the header and the position of each batch in a verified slice.
pub(super) fn headers(slice: &[u8]) -> impl Iterator<Item = (BatchHeader, usize)> {
    let at = |position: usize| Some((BatchHeader::parse(slice.get(position..)?).ok()?, position));
    std::iter::successors(at(0), move |(header, position)| {
        at(position + header.size_in_bytes())
    })
}

/// Copies the batches, so that they do not keep a larger download in memory.
fn joined(batches: &[Batch]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(batches.iter().map(Batch::size_in_bytes).sum());
    for batch in batches {
        bytes.extend_from_slice(batch.head());
        bytes.extend_from_slice(batch.body());
    }
    bytes.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn slice_at(position: u64) -> Key {
        (ObjectId::default(), position, MIB)
    }

    fn insert(cache: &mut Cache, key: Key) {
        cache.insert(key, future::ready(Ok(Bytes::new())).boxed().shared());
    }

    /// Returns how many of the slices are admitted.
    fn prefetch(cache: &mut Cache, positions: std::ops::Range<u64>) -> usize {
        let is_admitted = |key: &Key| {
            cache
                .admit_unread(*key)
                .then(|| insert(cache, *key))
                .is_some()
        };
        positions.map(slice_at).filter(is_admitted).count()
    }

    #[test]
    fn prefetched_slices_do_not_evict_each_other() {
        let mut cache = Cache {
            max_bytes: 32 * MIB,
            ..Cache::default()
        };
        assert_eq!(prefetch(&mut cache, 0..100), 16);
        assert!(cache.slices.contains_key(&slice_at(0)));
        cache.forget_unread(slice_at(0));
        assert_eq!(prefetch(&mut cache, 0..100), 1);
        // Reads evict the slices of a consumer that has left.
        (200..232).for_each(|position| insert(&mut cache, slice_at(position)));
        assert_eq!(prefetch(&mut cache, 0..100), 16);
    }
}
