//! Encodes and decodes a page of a run's entries.
//!
//! The hashes are sorted and uniform, so a Rice code stores the difference to the previous one in few bits.

use bytes::BufMut;

use super::terms::HASH_BITS;
use crate::manifest::runs::MAX_SLICES;
use crate::wire::{DecodeError, Reader};

/// The size of a full page without its checksum.
pub(crate) const PAGE_BYTES: usize = 4096;
/// The number of entries, and the first hash.
const HEAD_BYTES: usize = 10;
const SLICE_BITS: u32 = MAX_SLICES.ilog2();
/// The most bits that one step reads or writes.
const STEP_BITS: u32 = 56;

/// A hash and the number of a slice that has it. Entries sort by their hash first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry(u64);

impl Entry {
    pub(crate) fn new(hash: u64, slice: u32) -> Self {
        Self(hash << SLICE_BITS | u64::from(slice))
    }

    pub(crate) fn hash(self) -> u64 {
        self.0 >> SLICE_BITS
    }

    pub(crate) fn slice(self) -> u32 {
        self.0 as u32 % MAX_SLICES
    }

    /// Returns the entry of a run that has `slices` more before this one's.
    pub(crate) fn after_slices(self, slices: u32) -> Self {
        Self(self.0 + u64::from(slices))
    }
}

/// The code of one run. It follows from the numbers of its entries and slices.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Coding {
    rest_bits: u32,
    slice_bits: u32,
    slices: u32,
}

impl Coding {
    pub(crate) fn new(entries: u64, slices: u32) -> Self {
        let mean_difference = (1_u64 << HASH_BITS) / entries.max(1);
        Self {
            rest_bits: mean_difference.max(1).ilog2(),
            slice_bits: slices.next_power_of_two().ilog2(),
            slices,
        }
    }

    /// Returns an upper bound of the mean size of an entry. The mean quotient is below 2.
    pub(crate) fn entry_bits(self) -> u64 {
        u64::from(3 + self.rest_bits + self.slice_bits)
    }

    /// Appends the entries of a page to `entries`, which they must continue.
    pub(crate) fn decode(self, page: &[u8], entries: &mut Vec<Entry>) -> Result<(), DecodeError> {
        let mut r = Reader::new(page);
        let count = r.u16("a page")?;
        let mut hash = r.u64("a page")?;
        let mut bits = BitReader {
            bytes: r.rest(),
            position: 0,
        };
        let invalid = || DecodeError::Invalid("a page has an impossible entry".into());
        for at in 0..count {
            let quotient = bits.unary().ok_or_else(invalid)?;
            let difference = quotient << self.rest_bits | bits.take(self.rest_bits);
            hash = hash.saturating_add(difference);
            let slice = bits.take(self.slice_bits) as u32;
            let entry = Entry::new(hash, slice);
            let is_valid = hash >> HASH_BITS == 0
                && slice < self.slices
                && (at > 0 || difference == 0)
                && entries.last().is_none_or(|last| *last < entry);
            if !is_valid {
                return Err(invalid());
            }
            entries.push(entry);
        }
        if count == 0 || bits.position > bits.bytes.len() * 8 {
            return Err(invalid());
        }
        Ok(())
    }
}

/// Returns the hash of a page's first entry.
pub(crate) fn first_hash(page: &[u8]) -> Result<u64, DecodeError> {
    let mut r = Reader::new(page);
    r.u16("a page")?;
    r.u64("a page")
}

/// A page with at least one entry.
#[derive(Debug)]
pub(crate) struct PageEncoder {
    coding: Coding,
    count: u16,
    last_hash: u64,
    bytes: Vec<u8>,
    /// Its lowest `pending_bits` follow `bytes`.
    pending: u64,
    pending_bits: u32,
}

impl PageEncoder {
    pub(crate) fn new(coding: Coding, first: Entry) -> Self {
        let mut bytes = Vec::with_capacity(PAGE_BYTES);
        bytes.put_u16(0);
        bytes.put_u64(first.hash());
        debug_assert_eq!(bytes.len(), HEAD_BYTES);
        let mut page = Self {
            coding,
            count: 0,
            last_hash: first.hash(),
            bytes,
            pending: 0,
            pending_bits: 0,
        };
        page.push(first);
        page
    }

    /// Adds a greater entry. Returns `false` if it does not fit.
    pub(crate) fn push(&mut self, entry: Entry) -> bool {
        let Coding {
            rest_bits,
            slice_bits,
            ..
        } = self.coding;
        let difference = entry.hash() - self.last_hash;
        let mut quotient = difference >> rest_bits;
        let bits = quotient + u64::from(self.pending_bits + 1 + rest_bits + slice_bits);
        if bits > (PAGE_BYTES - self.bytes.len()) as u64 * 8 {
            return false;
        }
        while quotient >= u64::from(STEP_BITS) {
            self.put(0, STEP_BITS);
            quotient -= u64::from(STEP_BITS);
        }
        self.put(1, quotient as u32 + 1);
        self.put(difference & ((1 << rest_bits) - 1), rest_bits);
        self.put(u64::from(entry.slice()), slice_bits);
        self.last_hash = entry.hash();
        self.count += 1;
        true
    }

    /// Returns the page without its padding.
    pub(crate) fn finish(mut self) -> Vec<u8> {
        self.put(0, (8 - self.pending_bits) % 8);
        self.bytes[..2].copy_from_slice(&self.count.to_be_bytes());
        self.bytes
    }

    fn put(&mut self, value: u64, bits: u32) {
        self.pending = self.pending << bits | value;
        self.pending_bits += bits;
        while self.pending_bits >= 8 {
            self.pending_bits -= 8;
            self.bytes.push((self.pending >> self.pending_bits) as u8);
        }
    }
}

/// Reads the highest bit of each byte first, and zeros after the end.
struct BitReader<'a> {
    bytes: &'a [u8],
    position: usize,
}

impl BitReader<'_> {
    /// Returns the next [`STEP_BITS`] or more as the highest bits.
    fn peek(&self) -> u64 {
        let rest = self.bytes.get(self.position / 8..).unwrap_or_default();
        let word = rest.first_chunk().copied().unwrap_or_else(|| {
            let mut word = [0; 8];
            word[..rest.len()].copy_from_slice(rest);
            word
        });
        u64::from_be_bytes(word) << (self.position % 8)
    }

    fn take(&mut self, bits: u32) -> u64 {
        let value = self.peek().unbounded_shr(u64::BITS - bits);
        self.position += bits as usize;
        value
    }

    /// Returns the number of zeros before the next one.
    fn unary(&mut self) -> Option<u64> {
        let start = self.position;
        while self.position < self.bytes.len() * 8 {
            let zeros = self.peek().leading_zeros().min(STEP_BITS);
            self.position += zeros as usize;
            if zeros < STEP_BITS {
                self.position += 1;
                return Some((self.position - 1 - start) as u64);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;

    proptest! {
        // The run's other entries can make the code suit these ones badly.
        #[test]
        fn entries_round_trip_with_any_code(
            pairs in btree_set((0_u64..1 << 12, 0..MAX_SLICES), 1..200),
            shift in 0_u32..=28,
            entry_bits in 0_u32..=32,
            slices in 1..=MAX_SLICES,
        ) {
            let entry = |(hash, slice): &(u64, u32)| Entry::new(hash << shift, slice % slices);
            let mut entries = Vec::from_iter(pairs.iter().map(entry));
            entries.sort();
            entries.dedup();
            let coding = Coding::new(1 << entry_bits, slices);
            let mut decoded = Vec::new();
            while let Some((first, rest)) = entries[decoded.len()..].split_first() {
                let mut page = PageEncoder::new(coding, *first);
                rest.iter().all(|entry| page.push(*entry));
                let page = page.finish();
                prop_assert!(page.len() <= PAGE_BYTES);
                coding.decode(&page, &mut decoded).unwrap();
            }
            prop_assert_eq!(decoded, entries);
        }

        #[test]
        fn random_bits_give_an_error_or_sorted_entries(count in 0_u16..40, bits in vec(any::<u8>(), 0..200)) {
            let page = [&count.to_be_bytes()[..], &[0; 8], &[128, 0], &bits].concat();
            let mut entries = Vec::new();
            if Coding::new(1 << 30, 5).decode(&page, &mut entries).is_ok() {
                prop_assert_eq!(entries.len(), usize::from(count));
                prop_assert!(entries.is_sorted() && entries.iter().all(|entry| entry.slice() < 5));
            }
        }
    }
}
