//! A fixed-size map from each key in a dirty range to its latest offset (L-41).
//!
//! Keys are stored as 128 bits from two keyed hashes, so clients cannot craft collisions. Offsets
//! take 32 bits and are relative to the start of the range. That makes 20 bytes per slot, or 22.2
//! per key in a full map.

use std::hash::{BuildHasher, RandomState};

use strandline_types::Offset;

/// A 128-bit hash, followed by the relative offset plus one. An empty slot is all zeros, so the OS
/// can allocate the map's pages lazily. A large map then uses memory only for the pages that are
/// written.
type Slot = [u32; 5];

/// Size of a slot in bytes.
pub(crate) const SLOT_BYTES: usize = size_of::<Slot>();

/// Largest relative offset that a map can store.
const MAX_SPAN: i64 = u32::MAX as i64 - 1;

#[derive(Debug)]
pub(crate) struct OffsetMap {
    slots: Vec<Slot>,
    /// Maximum number of keys.
    capacity: usize,
    len: usize,
    base: Offset,
    /// Last offset that was scanned (inclusive).
    latest: Offset,
    hashers: [RandomState; 2],
}

impl OffsetMap {
    /// Creates a map for the range starting at `base`. It is sized for `keys` keys, up to
    /// `max_bytes`.
    pub(crate) fn new(base: Offset, keys: u64, max_bytes: usize, load_factor: f64) -> Self {
        let load_factor = load_factor.clamp(0.1, 0.99);
        let wanted = (keys as f64 / load_factor).ceil() + 1.0;
        let slots = (wanted as usize).min(max_bytes / SLOT_BYTES).max(2);
        // At least one slot stays empty so that probing terminates.
        let capacity = ((slots as f64 * load_factor) as usize).clamp(1, slots - 1);
        Self {
            slots: vec![[0; 5]; slots],
            capacity,
            len: 0,
            base,
            latest: base - 1,
            hashers: [RandomState::new(), RandomState::new()],
        }
    }

    /// Returns the last scanned offset (inclusive), initially `base - 1`.
    pub(crate) fn latest(&self) -> Offset {
        self.latest
    }

    /// Marks all offsets up to `offset` as scanned.
    pub(crate) fn mark_scanned(&mut self, offset: Offset) {
        self.latest = self.latest.max(offset);
    }

    /// Returns the used fraction of the capacity.
    pub(crate) fn utilization(&self) -> f64 {
        self.len as f64 / self.capacity as f64
    }

    /// Records the offset of a key. Offsets must be ascending and not below the base.
    ///
    /// Returns false if the map is full or the offset is too far from the base. The caller must
    /// then end the range before `offset`.
    pub(crate) fn put(&mut self, key: &[u8], offset: Offset) -> bool {
        let relative = offset - self.base;
        if !(0..=MAX_SPAN).contains(&relative) {
            return false;
        }
        let hash = self.hash(key);
        let at = self.find(&hash);
        let Some(slot) = self.slots.get_mut(at) else {
            return false;
        };
        if slot[4] == 0 {
            if self.len == self.capacity {
                return false;
            }
            self.len += 1;
            slot[..4].copy_from_slice(&hash);
        }
        slot[4] = relative as u32 + 1;
        self.latest = self.latest.max(offset);
        true
    }

    /// Returns the latest offset of `key` in the range.
    pub(crate) fn get(&self, key: &[u8]) -> Option<Offset> {
        let slot = self.slots.get(self.find(&self.hash(key)))?;
        (slot[4] > 0).then(|| self.base + i64::from(slot[4]) - 1)
    }

    fn hash(&self, key: &[u8]) -> [u32; 4] {
        let [a, b] = [0, 1].map(|i| self.hashers[i].hash_one(key));
        [a as u32, (a >> 32) as u32, b as u32, (b >> 32) as u32]
    }

    /// Returns the slot that holds `hash`, or the empty slot in which to insert it.
    fn find(&self, hash: &[u32; 4]) -> usize {
        let count = self.slots.len();
        let spread = u64::from(hash[0]) << 32 | u64::from(hash[1]);
        let mut at = ((u128::from(spread) * count as u128) >> 64) as usize;
        while let Some(slot) = self.slots.get(at) {
            if slot[4] == 0 || slot[..4] == *hash {
                return at;
            }
            at = if at + 1 == count { 0 } else { at + 1 };
        }
        at
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn behaves_like_a_hash_map_up_to_its_capacity(
            keys in prop::collection::vec(0..40_u8, 0..200),
            room in 0..1000_usize,
            base in 0..i64::MAX / 2,
        ) {
            let mut map = OffsetMap::new(base, keys.len() as u64, room, 0.9);
            prop_assert!(map.slots.len() * SLOT_BYTES <= room.max(2 * SLOT_BYTES));
            let mut model: HashMap<u8, Offset> = HashMap::new();
            for (key, offset) in keys.iter().zip(base..) {
                let had_room = model.contains_key(key) || model.len() < map.capacity;
                prop_assert_eq!(map.put(&[*key], offset), had_room);
                if !had_room {
                    break;
                }
                model.insert(*key, offset);
                prop_assert_eq!(map.latest(), offset);
            }
            prop_assert_eq!(map.len, model.len());
            for key in 0..41_u8 {
                prop_assert_eq!(map.get(&[key]), model.get(&key).copied());
            }
        }
    }

    #[test]
    fn a_full_map_takes_at_most_24_bytes_a_key() {
        let bytes = 1 << 20;
        let mut map = OffsetMap::new(0, u64::MAX, bytes, 0.9);
        let mut keys = 0_i64;
        while map.put(&keys.to_be_bytes(), keys) {
            keys += 1;
        }
        let per_key = bytes as f64 / keys as f64;
        assert!(per_key <= 24.0, "{per_key}");
        assert!((0..keys).all(|k| map.get(&k.to_be_bytes()) == Some(k)));
        assert!((keys..keys + 1000).all(|k| map.get(&k.to_be_bytes()).is_none()));
        assert!(map.utilization() > 0.999);
        // A full map can still update a known key, unless the offset exceeds `MAX_SPAN`.
        assert!(map.put(&0_i64.to_be_bytes(), keys));
        assert!(!map.put(&0_i64.to_be_bytes(), 1 << 33));
    }
}
