//! A segment in memory for tests, and decoders that the fuzzer can use without a bucket.
//!
//! Each function also decodes its input with corrected checksums. Otherwise almost no mutation would
//! reach the parser. The result is `None` if the input is invalid.

use std::io;

use bytes::{Bytes, BytesMut};
use strandline_types::Offset;

use crate::chain_copy::ChainCopy;
use crate::manifest::{Manifest, decode_sealed};
use crate::producers::layer::Layer;
use crate::runs::object::{RunLayout, STORED_PAGE_BYTES};
use crate::segment_object::SegmentTail;
use crate::segment_object::footer::{Footer, TRAILER_BYTES};
use crate::wire::append_checksum;
use crate::{AbortedTransaction, EpochStart, SegmentSource};

/// A sealed segment in memory.
#[derive(Debug, Clone, Default)]
pub struct MemorySegment {
    /// Offset of its first record.
    pub base: Offset,
    /// Offset after its last record.
    pub next: Offset,
    /// Its batches.
    pub bytes: Bytes,
    /// The leader epochs.
    pub epochs: Vec<EpochStart>,
    /// The aborted transactions.
    pub aborted: Vec<AbortedTransaction>,
    /// The producer snapshot.
    pub snapshot: Bytes,
}

impl SegmentSource for MemorySegment {
    fn base_offset(&self) -> Offset {
        self.base
    }
    fn next_offset(&self) -> Offset {
        self.next
    }
    fn size_in_bytes(&self) -> u64 {
        self.bytes.len() as u64
    }
    fn leader_epochs(&self) -> Vec<EpochStart> {
        self.epochs.clone()
    }
    fn aborted_transactions(&self) -> io::Result<Vec<AbortedTransaction>> {
        Ok(self.aborted.clone())
    }
    fn producer_snapshot(&self) -> io::Result<Bytes> {
        Ok(self.snapshot.clone())
    }
    fn read_at(&self, position: u64, into: &mut [u8]) -> io::Result<()> {
        let mut rest = self.bytes.get(position as usize..).unwrap_or_default();
        io::Read::read_exact(&mut rest, into)
    }
}

/// Decodes a manifest. Panics if a valid manifest changes in a round trip.
pub fn read_manifest(data: &[u8]) -> Option<()> {
    let _ = Manifest::decode("", data);
    let manifest = Manifest::decode("", &with_checksum(data)).ok()?;
    let _ = (manifest.log_bytes(), manifest.segment_count());
    assert_eq!(
        Manifest::decode("", &manifest.encode()).ok(),
        Some(manifest)
    );
    Some(())
}

/// Decodes a sealed list. The input is a uint16 length, a manifest of that length, and the
/// manifest's first list. Panics if an accepted list does not cover the offsets of its pointer.
pub fn read_sealed_list(data: &[u8]) -> Option<()> {
    let (length, rest) = data.split_first_chunk()?;
    let (manifest, list) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
    let manifest = Manifest::decode("", &with_checksum(manifest)).ok()?;
    let mut pointer = manifest.sealed.into_iter().next()?;
    let _ = decode_sealed(&pointer, list);
    let list = with_checksum(list);
    pointer.crc = crc32c::crc32c(&list);
    let mut next = pointer.base_offset;
    let entries = decode_sealed(&pointer, &list).ok()?;
    for entry in entries.iter().skip(pointer.removed as usize) {
        assert_eq!(entry.base_offset, next);
        next = entry.next_offset();
    }
    assert_eq!(next, pointer.last_offset + 1);
    Some(())
}

/// Decodes a segment object, searches its indexes and checks its blocks. Panics if a valid footer
/// changes in a round trip.
pub fn read_segment_object(data: &[u8]) -> Option<()> {
    let _ = SegmentTail::parse(&Bytes::copy_from_slice(data));
    let (front, trailer) = data.split_last_chunk::<TRAILER_BYTES>()?;
    let length = u32::from_be_bytes(*trailer.first_chunk()?) as usize;
    let (body, footer) = front.split_at(front.len().checked_sub(length)?);
    let end = [&with_checksum(footer)[..], trailer].concat();
    let (mut footer, _) = Footer::decode(&end).ok()?;
    let mut batches = body;
    for section in footer.sections.iter_mut().rev() {
        let (rest, bytes) = batches.split_at(batches.len().saturating_sub(section.length as usize));
        section.crc = crc32c::crc32c(bytes);
        batches = rest;
    }
    let tail = SegmentTail::parse(&[body, &footer.encode()].concat().into()).ok()?;
    assert_eq!(tail.footer, footer);
    for value in [i64::MIN, footer.last_offset, footer.max_timestamp, i64::MAX] {
        tail.position_for_offset(value);
        tail.position_for_timestamp(value);
    }
    tail.verify(0, batches).ok()
}

/// Decodes a layer of the producers' state, and applies it. Panics if a valid layer changes in a round trip.
pub fn read_producer_layer(data: &[u8]) -> Option<()> {
    let mut layer = Layer::decode(&Bytes::copy_from_slice(data)).ok()?;
    assert_eq!(Layer::decode(&layer.encode()).ok().as_ref(), Some(&layer));
    let _ = Layer::flatten(std::slice::from_ref(&layer));
    // A snapshot starts with its version and the checksum of the rest.
    let (head, rest) = layer.snapshot.split_at_checked(6)?;
    layer.snapshot = [&head[..2], &crc32c::crc32c(rest).to_be_bytes(), rest]
        .concat()
        .into();
    Layer::flatten(&[layer]).map(drop)
}

/// Decodes the entries of a run. The input is a uint16 length, a manifest of that length, and the object of
/// its first run. Panics if accepted entries are out of order, or name a slice that the run lacks.
pub fn read_run(data: &[u8]) -> Option<()> {
    let (length, rest) = data.split_first_chunk()?;
    let (manifest, object) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
    let manifest = Manifest::decode("", &with_checksum(manifest)).ok()?;
    let run = manifest.runs().into_iter().next()?;
    let layout = RunLayout::new(manifest.topic_id, manifest.partition, &run);
    let range = layout.hashes.bytes_of(&(0..layout.hashes.pages()));
    let pages = object.get(range.start as usize..range.end as usize)?;
    let _ = layout.split(range.start, &Bytes::copy_from_slice(pages));
    let mut entries = Vec::new();
    for stored in pages.chunks(STORED_PAGE_BYTES as usize) {
        let (page, _) = stored.split_last_chunk::<4>()?;
        layout.coding.decode(page, &mut entries).ok()?;
    }
    assert!(entries.is_sorted() && entries.iter().all(|entry| entry.slice() < run.slices));
    Some(())
}

/// Decodes the saved copy of a chain.
pub fn read_chain_copy(data: &[u8]) -> Option<()> {
    ChainCopy::decode("".as_ref(), &with_checksum(data))
        .ok()
        .map(drop)
}

/// Replaces the last four bytes with the checksum of the others.
fn with_checksum(data: &[u8]) -> Bytes {
    let body = data.split_last_chunk::<4>().map_or(data, |(body, _)| body);
    append_checksum(BytesMut::from(body))
}
