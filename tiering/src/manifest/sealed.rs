//! Encodes, fetches and caches sealed lists: immutable objects that list up to a thousand segments
//! each.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use parking_lot::Mutex;
use strandline_bucket::Bucket;
use strandline_types::Offset;
use tokio::sync::OnceCell;
use uuid::Uuid;

use super::entry::Unwritten;
use super::windows::{Window, Windows};
use super::{Manifest, SealedPointer, SegmentEntry};
use crate::error::{TieringError, retry_corrupt};
use crate::invariants;
use crate::key::PartitionKeys;
use crate::wire::{DecodeError, Reader, TaggedFields, VERSION, append_checksum};

const MAGIC: &[u8; 8] = b"SLSEALED";
/// Estimated memory per segment entry, in bytes.
const SEGMENT_BYTES: usize = 344;
/// Minimum capacity of the cache, in segments.
const MIN_CACHED_SEGMENTS: usize = 32_000;
const MAX_GUESSED_SEGMENTS: usize = 100_000;

/// Encodes segments of a manifest's chain as a sealed list, and returns its pointer and bytes. `uuid`
/// must be new. Returns `None` if there are no segments.
pub(crate) fn encode_sealed(
    manifest: &Manifest,
    entries: &[SegmentEntry],
    uuid: Uuid,
) -> Option<(SealedPointer, Bytes)> {
    let first = entries.first()?;
    let last = entries.last()?;
    let mut out = BytesMut::with_capacity(64 + entries.len() * 120);
    out.put_slice(MAGIC);
    out.put_u16(VERSION.max(manifest.oldest_reader));
    out.put_u16(manifest.oldest_reader);
    out.put_u16(0);
    out.put_slice(manifest.topic_id.0.as_bytes());
    out.put_i32(manifest.partition);
    out.put_u32(entries.len() as u32);
    entries.iter().for_each(|entry| entry.encode(&mut out));
    TaggedFields::default().encode(&mut out);
    let bytes = append_checksum(out);
    let base_offset = first.base_offset;
    let last_offset = last.last_offset;
    let times = entries.iter().filter(|entry| entry.max_timestamp >= 0);
    let min_timestamp = times.clone().map(|e| e.min_timestamp).min().unwrap_or(-1);
    let max_timestamp = times.map(|e| e.max_timestamp).max().unwrap_or(-1);
    let relative = format!(
        "sealed/{base_offset:020}-{last_offset:020}-{:020}-{:020}-{uuid}",
        min_timestamp.max(0),
        max_timestamp.max(0),
    );
    let pointer = SealedPointer {
        base_offset,
        last_offset,
        min_timestamp,
        max_timestamp,
        count: entries.len() as u32,
        removed: 0,
        log_bytes: entries.iter().map(|entry| entry.log_bytes).sum(),
        has_aborted: entries.iter().any(|entry| entry.has_aborted),
        object_bytes: bytes.len() as u64,
        crc: crc32c::crc32c(&bytes),
        uuid,
        relative,
        tagged: TaggedFields::default(),
        unwritten: None,
    };
    Some((pointer.with_times_of(entries).with_first(first), bytes))
}

/// Decodes a sealed list, and checks that it is the list that `pointer` describes.
pub(crate) fn decode_sealed(
    pointer: &SealedPointer,
    bytes: &[u8],
) -> Result<Vec<SegmentEntry>, DecodeError> {
    let mismatch =
        || DecodeError::Invalid("the sealed list does not match its manifest entry".into());
    // A damaged version must not pass for a newer format.
    if crc32c::crc32c(bytes) != pointer.crc {
        return Err(mismatch());
    }
    let (mut r, version) = Reader::open(bytes, MAGIC, "a list of segments")?;
    r.take(2 + 16 + 4, "the head")?;
    let entries = r.list(SegmentEntry::MIN_BYTES, "the segments", |r| {
        SegmentEntry::decode(r, version)
    })?;
    // These fields describe only this list, so a replacement does not keep them.
    if !r.is_at_end() {
        TaggedFields::decode(&mut r)?;
    }
    r.end()?;
    invariants::check_entries(&entries).map_err(|v| DecodeError::Invalid(v.to_string()))?;
    let last = entries.last().map(|entry| entry.last_offset);
    let first_live = entries.get(pointer.removed as usize);
    if entries.len() as u64 != u64::from(pointer.count)
        || last != Some(pointer.last_offset)
        || first_live.map(|entry| entry.base_offset) != Some(pointer.base_offset)
    {
        return Err(mismatch());
    }
    Ok(entries)
}

type Slot = Arc<OnceCell<Arc<Vec<SegmentEntry>>>>;

/// A cache of sealed lists. Concurrent readers of a list share one fetch.
#[derive(Debug)]
pub(crate) struct SealedLists {
    bucket: Arc<Bucket>,
    slots: Mutex<Slots>,
    windows: Mutex<Windows>,
}

/// The most recently used lists.
#[derive(Debug, Default)]
struct Slots {
    by_uuid: HashMap<Uuid, CachedList>,
    segments: usize,
    max_segments: usize,
    clock: u64,
}

#[derive(Debug, Default)]
struct CachedList {
    slot: Slot,
    segments: usize,
    used: u64,
}

impl Slots {
    fn new(max_bytes: usize) -> Self {
        Self {
            max_segments: MIN_CACHED_SEGMENTS.max(max_bytes / SEGMENT_BYTES),
            ..Self::default()
        }
    }

    fn slot(&mut self, uuid: Uuid, segments: usize) -> Slot {
        self.clock += 1;
        if !self.by_uuid.contains_key(&uuid) {
            while self.segments + segments > self.max_segments && self.evict_oldest() {}
            self.segments += segments;
        }
        let cached = self.by_uuid.entry(uuid).or_insert_with(|| CachedList {
            segments,
            ..CachedList::default()
        });
        cached.used = self.clock;
        Arc::clone(&cached.slot)
    }

    /// Returns how many segments may be cached that no reader has asked for.
    fn room_for_guesses(&self) -> usize {
        self.max_segments
            .min(MAX_GUESSED_SEGMENTS)
            .saturating_sub(self.segments)
    }

    /// Evicts the least recently used list. Returns `false` if the cache is empty.
    fn evict_oldest(&mut self) -> bool {
        let oldest = self.by_uuid.iter().min_by_key(|(_, cached)| cached.used);
        let oldest = oldest.map(|(uuid, _)| *uuid);
        let cached = oldest.and_then(|uuid| self.by_uuid.remove(&uuid));
        self.segments -= cached.as_ref().map_or(0, |cached| cached.segments);
        cached.is_some()
    }
}

impl SealedLists {
    /// Creates a cache with `max_bytes` for whole lists, and as much for windows.
    pub(crate) fn new(bucket: Arc<Bucket>, max_bytes: usize) -> Self {
        let slots = Slots::new(max_bytes);
        Self {
            bucket,
            windows: Mutex::new(Windows::new(slots.max_segments)),
            slots: Mutex::new(slots),
        }
    }

    /// Returns the segments around `offset`, which must be among the list's live offsets.
    pub(crate) async fn window(
        self: &Arc<Self>,
        keys: &Arc<PartitionKeys>,
        pointer: &SealedPointer,
        offset: Offset,
    ) -> Result<Arc<Window>, TieringError> {
        if let Some(window) = self.windows.lock().get(pointer.uuid, offset) {
            return Ok(window);
        }
        let all = self.get(keys, pointer).await?;
        Ok(self.windows.lock().add(pointer.uuid, &all, offset))
    }

    /// Returns the segments around `offset` if a reader has recently used them.
    pub(super) fn cached_window(
        &self,
        pointer: &SealedPointer,
        offset: Offset,
    ) -> Option<Arc<Window>> {
        self.windows.lock().get(pointer.uuid, offset)
    }

    /// Returns all segments of a list, including segments that are no longer in the log.
    ///
    /// The fetch continues even if the request that started it times out, so that a retry finds the
    /// list cached. Otherwise a client with a short timeout might never succeed.
    pub(crate) async fn get(
        self: &Arc<Self>,
        keys: &Arc<PartitionKeys>,
        pointer: &SealedPointer,
    ) -> Result<Arc<Vec<SegmentEntry>>, TieringError> {
        let segments = usize::try_from(pointer.count).unwrap_or(usize::MAX);
        let slot = self.slots.lock().slot(pointer.uuid, segments);
        if let Some(list) = slot.get() {
            return Ok(Arc::clone(list));
        }
        let this = Arc::clone(self);
        let keys = Arc::clone(keys);
        let pointer = pointer.clone();
        let fetch = strandline_env::spawn("fetch a sealed list", async move {
            let list = slot.get_or_try_init(|| this.fetch(&keys, &pointer)).await?;
            Ok(Arc::clone(list))
        });
        match fetch.join().await {
            Some(Ok(fetched)) => fetched,
            // The task panicked (already logged), or the runtime is shutting down.
            Some(Err(_)) | None => Err(TieringError::Cancelled),
        }
    }

    /// Fetches the uncached lists in the background, newest first. It evicts no other list.
    pub(crate) fn preload(self: &Arc<Self>, keys: &Arc<PartitionKeys>, lists: &[SealedPointer]) {
        let mut slots = self.slots.lock();
        let mut absent = Vec::new();
        for pointer in lists.iter().rev() {
            let segments = usize::try_from(pointer.count).unwrap_or(usize::MAX);
            let fits = segments <= slots.room_for_guesses();
            if fits && !slots.by_uuid.contains_key(&pointer.uuid) {
                absent.push((slots.slot(pointer.uuid, segments), pointer.clone()));
            }
        }
        if absent.is_empty() {
            return;
        }
        let this = Arc::clone(self);
        let keys = Arc::clone(keys);
        strandline_env::spawn("preload sealed lists", async move {
            for (slot, pointer) in absent {
                // The next call tries again. A reader that needs the list reports the error.
                if slot
                    .get_or_try_init(|| this.fetch(&keys, &pointer))
                    .await
                    .is_err()
                {
                    this.forget(&pointer);
                }
            }
        });
    }

    /// Caches a list whose segments are at hand, unless that would evict another one.
    pub(crate) fn offer(&self, pointer: &SealedPointer, entries: Vec<SegmentEntry>) {
        let mut slots = self.slots.lock();
        if entries.len() <= slots.room_for_guesses() {
            // A reader may have fetched the same list.
            let _ = slots
                .slot(pointer.uuid, entries.len())
                .set(Arc::new(entries));
        }
    }

    /// Returns a list without a request to the bucket.
    pub(crate) fn cached(&self, pointer: &SealedPointer) -> Option<Arc<Vec<SegmentEntry>>> {
        let slots = self.slots.lock();
        slots.by_uuid.get(&pointer.uuid)?.slot.get().cloned()
    }

    /// Removes a list from the cache.
    pub(crate) fn forget(&self, pointer: &SealedPointer) {
        let mut slots = self.slots.lock();
        let cached = slots.by_uuid.remove(&pointer.uuid);
        slots.segments -= cached.map_or(0, |cached| cached.segments);
    }

    /// Reads a list from the bucket, and leaves the cache as it is.
    pub(crate) async fn fetch(
        &self,
        keys: &PartitionKeys,
        pointer: &SealedPointer,
    ) -> Result<Arc<Vec<SegmentEntry>>, TieringError> {
        if let Some(Unwritten { manifest, .. }) = pointer.unwritten {
            let found = retry_corrupt(|| self.fetch_unwritten(keys, pointer, manifest)).await;
            return match found {
                // The previous manifest usually lists the same segments.
                Err(error) if error.damaged_key().is_some() && manifest > 1 => self
                    .fetch_unwritten(keys, pointer, manifest - 1)
                    .await
                    .or(Err(error)),
                found => found,
            };
        }
        let key = keys.absolute(&pointer.relative);
        // Try twice, in case the data was corrupted in transit.
        let mut last = None;
        for _ in 0..2 {
            let bytes = match self.bucket.get(&key).await {
                Err(error) if error.is_not_found() => {
                    let last_offset = pointer.last_offset;
                    return Err(TieringError::Missing { key, last_offset });
                }
                response => response?,
            };
            match decode_sealed(pointer, &bytes) {
                Ok(entries) => return Ok(Arc::new(entries)),
                Err(error @ DecodeError::Version(_)) => {
                    return Err(TieringError::undecodable(&key, error));
                }
                Err(error) => last = Some(error),
            }
        }
        let why = last.map(|error| error.to_string()).unwrap_or_default();
        Err(TieringError::corrupt(&key, why))
    }

    async fn fetch_unwritten(
        &self,
        keys: &PartitionKeys,
        pointer: &SealedPointer,
        number: u64,
    ) -> Result<Arc<Vec<SegmentEntry>>, TieringError> {
        let key = keys.manifest(number);
        let last_offset = pointer.last_offset;
        let bytes = match self.bucket.get(&key).await {
            Err(error) if error.is_not_found() => {
                return Err(TieringError::Missing { key, last_offset });
            }
            response => response?,
        };
        let mut manifest = Manifest::decode(&key, &bytes)?;
        // An older manifest may also have segments that have expired since.
        manifest
            .inline
            .retain(|entry| entry.last_offset <= last_offset);
        manifest
            .inline
            .drain(..manifest.inline.len().saturating_sub(pointer.count as usize));
        // A deposed leader may have written the number again.
        match encode_sealed(&manifest, &manifest.inline, pointer.uuid) {
            Some((found, _)) if found.crc == pointer.crc && found.last_offset == last_offset => {
                Ok(Arc::new(manifest.inline))
            }
            _ => Err(TieringError::Missing { key, last_offset }),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::manifest::tests_support::{entry, manifest};

    fn list(entries: &[SegmentEntry]) -> Option<(SealedPointer, Bytes)> {
        encode_sealed(&manifest(), entries, Uuid::from_u128(1))
    }

    #[test]
    fn r6_cache_evicts_the_least_recently_used_list() {
        let mut slots = Slots::new(0);
        let uuid = |n: usize| Uuid::from_u128(n as u128);
        let room = MIN_CACHED_SEGMENTS / 1000;
        let all: Vec<Slot> = (0..room).map(|n| slots.slot(uuid(n), 1000)).collect();
        let is_cached =
            |slots: &mut Slots, n: usize| Arc::ptr_eq(&all[n], &slots.slot(uuid(n), 1000));
        assert!((0..room).all(|n| is_cached(&mut slots, n)));
        assert!(is_cached(&mut slots, 0));
        slots.slot(uuid(room), 1000);
        assert!(is_cached(&mut slots, 0) && is_cached(&mut slots, 2));
        assert!(!is_cached(&mut slots, 1));
        assert!(slots.segments <= MIN_CACHED_SEGMENTS);
        // A list larger than the cache evicts all other lists.
        slots.slot(uuid(room + 1), usize::MAX / 2);
        assert_eq!(slots.by_uuid.len(), 1);
        slots.slot(uuid(room + 2), 1);
        assert_eq!((slots.by_uuid.len(), slots.segments), (1, 1));
    }

    #[test]
    fn sealed_list_round_trips() {
        let entries = [entry(0, 9), entry(10, 19)];
        let (pointer, bytes) = list(&entries).unwrap();
        assert_eq!(decode_sealed(&pointer, &bytes).unwrap(), entries);
        assert_eq!(
            (pointer.base_offset, pointer.last_offset, pointer.count),
            (0, 19, 2)
        );
        assert_eq!((pointer.min_timestamp, pointer.max_timestamp), (0, 19));
        let (other, _) = list(&entries[..1]).unwrap();
        assert!(decode_sealed(&other, &bytes).is_err());
        assert!(list(&[]).is_none());
    }

    proptest! {
        #[test]
        fn corruption_is_detected(at in any::<prop::sample::Index>(), bit in 0_u8..8, cut in any::<prop::sample::Index>()) {
            let entries = [entry(0, 9), entry(10, 19)];
            let (pointer, good) = list(&entries).unwrap();
            let mut bad = good.to_vec();
            let at = at.index(bad.len());
            bad[at] ^= 1 << bit;
            prop_assert!(decode_sealed(&pointer, &bad).is_err());
            prop_assert!(decode_sealed(&pointer, &good[..cut.index(good.len())]).is_err());
        }
    }
}
