//! The readers of a broker between their reads, and the rules for taking their chunks away.
//!
//! A slow consumer looks like one that has left, and every chunk that it loses is downloaded twice.
//! An idle reader therefore keeps its chunks for long, unless busy readers lack memory. Those may
//! take a small fraction of the bytes that they read, which bounds the repeated downloads.
//!
//! This module does no I/O. Times are monotonic.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use strandline_types::Offset;

use super::stream::Stream;
use super::window::IDLE;
use crate::read::memory::ReadMemory;
use crate::read::reader_chunks::ReaderChunks;

/// Maximum number of readers per partition.
const MAX_PER_PARTITION: usize = 64;
/// Maximum number of idle readers of the broker.
const MAX_IDLE: usize = 16_384;
/// A reader is forgotten after this time, three times the default of `max.poll.interval.ms`.
const EXPIRY: Duration = Duration::from_mins(15);
/// A client that is not busy repeats a fetch that has timed out within this time.
const RETRY_TIME: Duration = Duration::from_secs(1);
/// A reader that lacks memory takes one byte from idle readers for this many bytes that it reads.
const READ_PER_EVICTED: u64 = 16;

/// The partition's number, the reader's next offset, and a serial number.
type Key = (u64, Offset, u64);

/// The readers that have no read in progress.
#[derive(Debug, Default)]
pub(super) struct InactiveReaders {
    streams: BTreeMap<Key, Entry>,
    serial: u64,
    /// The readers that were idle at the last sweep, the oldest last.
    idle: Vec<Key>,
    /// Bytes that were evicted in advance, because a chunk is evicted whole.
    debt_bytes: u64,
}

#[derive(Debug)]
struct Entry {
    stream: Stream,
    since: Duration,
    /// Another reader has reached this one. It is usually the same consumer, which has gone back
    /// after a rebalance or a throttled fetch, so this reader will not continue.
    is_overtaken: bool,
}

impl InactiveReaders {
    pub(super) fn is_empty(&self) -> bool {
        self.streams.is_empty()
    }

    /// Removes a reader that stopped at `offset`.
    pub(super) fn take(&mut self, partition: u64, offset: Offset) -> Option<Stream> {
        let (&key, _) = self
            .streams
            .range(keys(partition, offset..=offset))
            .next_back()?;
        self.streams.remove(&key).map(|entry| entry.stream)
    }

    /// Adds a reader whose last read started at `from`.
    pub(super) fn put(&mut self, partition: u64, stream: Stream, from: Offset, now: Duration) {
        if from < stream.next_offset {
            let passed = self
                .streams
                .range_mut(keys(partition, from + 1..=stream.next_offset));
            passed.for_each(|(_, entry)| entry.is_overtaken = true);
        }
        let others = self.streams.range(all_keys(partition)).map(|(key, _)| *key);
        if others.clone().count() >= MAX_PER_PARTITION
            && let Some(oldest) = others.min_by_key(|key| key.2)
        {
            self.streams.remove(&oldest);
        }
        self.serial += 1;
        let key = (partition, stream.next_offset, self.serial);
        let entry = Entry {
            stream,
            since: now,
            is_overtaken: false,
        };
        self.streams.insert(key, entry);
    }

    pub(super) fn remove_partition(&mut self, partition: u64) {
        while let Some((&key, _)) = self.streams.range(all_keys(partition)).next() {
            self.streams.remove(&key);
        }
    }

    /// Frees memory of idle readers for a reader that has just read `read_bytes`.
    pub(super) fn evict_for(&mut self, read_bytes: u64) {
        let allowed = read_bytes / READ_PER_EVICTED;
        while self.debt_bytes < allowed
            && let Some(key) = self.idle.last()
        {
            let oldest = self.streams.get_mut(key);
            match oldest.and_then(|entry| entry.stream.chunks.release_last()) {
                Some(bytes) => self.debt_bytes += bytes,
                None => drop(self.idle.pop()),
            }
        }
        self.debt_bytes = self.debt_bytes.saturating_sub(allowed);
    }

    /// Finds the idle readers, forgets the expired ones, and frees the fill budget of reads that
    /// have timed out and were not repeated.
    pub(super) fn sweep(&mut self, memory: &ReadMemory, now: Duration) {
        self.idle.clear();
        self.streams.retain(|key, entry| {
            let stream = &mut entry.stream;
            let age = now.saturating_sub(entry.since);
            if age >= RETRY_TIME {
                stream.chunks.keep_borrowed(memory);
            }
            if age >= IDLE {
                stream.membership = None;
                self.idle.push(*key);
                if entry.is_overtaken {
                    stream.chunks = ReaderChunks::default();
                } else if memory.is_exhausted() {
                    stream.chunks.release_borrowed();
                }
            }
            age < EXPIRY
        });
        self.idle
            .sort_unstable_by_key(|key| std::cmp::Reverse(key.2));
        for key in self.idle.drain(MAX_IDLE.min(self.idle.len())..) {
            self.streams.remove(&key);
        }
    }
}

fn keys(partition: u64, offsets: RangeInclusive<Offset>) -> RangeInclusive<Key> {
    (partition, *offsets.start(), 0)..=(partition, *offsets.end(), u64::MAX)
}

fn all_keys(partition: u64) -> RangeInclusive<Key> {
    keys(partition, Offset::MIN..=Offset::MAX)
}
