//! The readers of a broker between their reads, and the rules for taking their chunks away.
//!
//! Every chunk that a reader loses is downloaded twice, unless the reader has left.
//!
//! | reader | loses its chunks |
//! |---|---|
//! | it has probably left: see [`Entry::is_abandoned`] | as far as another reader needs the memory |
//! | its connection has closed | the same, and all of them once it is idle. A successor can continue until then |
//! | it is idle, and may be a slow consumer | to busy readers that lack memory, at a small fraction of the bytes that those read |
//!
//! This module does no I/O. Times are monotonic.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use strandline_types::Offset;

use super::stream::Stream;
use super::window::IDLE;
use crate::read::cold_fetch::Owner;
use crate::read::memory::ReadMemory;

/// Maximum number of readers of one connection in one partition.
const MAX_PER_CONNECTION: usize = 8;
/// Maximum number of readers without a connection in one partition.
const MAX_WITHOUT_CONNECTION: usize = 64;
/// Maximum number of idle readers of the broker.
const MAX_IDLE: usize = 16_384;
/// A reader is forgotten after this time, three times the default of `max.poll.interval.ms`.
const EXPIRY: Duration = Duration::from_mins(15);
/// A client that is not busy repeats a fetch that has timed out within this time.
const RETRY_TIME: Duration = Duration::from_secs(1);
/// The interval of the sweeps while readers lack memory.
const URGENT_SWEEP_INTERVAL: Duration = Duration::from_millis(100);
/// A reader that lacks memory takes one byte from idle readers for this many bytes that it reads.
const READ_PER_EVICTED: u64 = 16;

/// The partition's number, the reader's next offset, and a serial number.
type Key = (u64, Offset, u64);
/// The partition's number, the id of the connection, and the serial number.
type OwnerKey = (u64, Option<usize>, u64);

/// The readers that have no read in progress.
#[derive(Debug, Default)]
pub(super) struct InactiveReaders {
    streams: BTreeMap<Key, Entry>,
    by_owner: BTreeMap<OwnerKey, Key>,
    serial: u64,
    /// The readers that were idle at the last sweep, the oldest last.
    idle: Vec<Key>,
    /// The readers that have probably left, and may have chunks.
    abandoned: Vec<Key>,
    /// Bytes that were evicted in advance, because a chunk is evicted whole.
    debt_bytes: u64,
    last_sweep: Duration,
}

#[derive(Debug)]
struct Entry {
    stream: Stream,
    since: Duration,
    /// Another reader has reached this one, as the new owner of a partition does after a rebalance.
    is_overtaken: bool,
    /// The number of other readers that the connection has had in this partition since.
    successors: usize,
}

impl Entry {
    /// After one seek, a reader stays until it is idle. The consumer may have gone back a little,
    /// to fetch again what a pause has made it discard.
    fn is_abandoned(&self, now: Duration) -> bool {
        let is_idle = now.saturating_sub(self.since) >= IDLE;
        self.stream.owner.is_closed()
            || self.successors > 1
            || is_idle && (self.is_overtaken || self.successors > 0)
    }
}

impl InactiveReaders {
    pub(super) fn is_empty(&self) -> bool {
        self.streams.is_empty()
    }

    /// Returns the reader that [`InactiveReaders::take`] would remove.
    pub(super) fn get(&self, partition: u64, offset: Offset, owner: &Owner) -> Option<&Stream> {
        let key = self.find(partition, offset, owner)?;
        self.streams.get(&key).map(|entry| &entry.stream)
    }

    /// Removes a reader that stopped at `offset`.
    pub(super) fn take(&mut self, partition: u64, offset: Offset, owner: &Owner) -> Option<Stream> {
        self.remove(self.find(partition, offset, owner)?)
    }

    /// Prefers the owner's reader. Any other will do, because a client may use several connections.
    fn find(&self, partition: u64, offset: Offset, owner: &Owner) -> Option<Key> {
        let own = self.keys_of(partition, owner).rfind(|key| key.1 == offset);
        own.or_else(|| {
            let mut others = self.streams.range(keys(partition, offset..=offset));
            others.next_back().map(|(key, _)| *key)
        })
    }

    /// Returns the keys of a connection's readers in a partition, the oldest first.
    fn keys_of(&self, partition: u64, owner: &Owner) -> impl DoubleEndedIterator<Item = Key> {
        let all = (partition, owner.id(), 0)..=(partition, owner.id(), u64::MAX);
        self.by_owner.range(all).map(|(_, key)| *key)
    }

    fn remove(&mut self, key: Key) -> Option<Stream> {
        let stream = self.streams.remove(&key)?.stream;
        self.by_owner.remove(&(key.0, stream.owner.id(), key.2));
        Some(stream)
    }

    /// Notes that a read of `owner` has reached the readers at `offsets`. Removes and returns those
    /// that it continues: the earlier readers of its connection, and those of closed connections.
    pub(super) fn overtake(
        &mut self,
        partition: u64,
        offsets: RangeInclusive<Offset>,
        owner: &Owner,
    ) -> Vec<Stream> {
        let mut continued = Vec::new();
        for (key, entry) in self.streams.range_mut(keys(partition, offsets)) {
            entry.is_overtaken = true;
            let other = &entry.stream.owner;
            if other.is_closed() || other.id().is_some() && other.id() == owner.id() {
                continued.push(*key);
            }
        }
        let streams = continued.into_iter().filter_map(|key| self.remove(key));
        streams.collect()
    }

    /// Adds a reader after its read.
    pub(super) fn put(&mut self, partition: u64, stream: Stream, now: Duration) {
        let earlier: Vec<Key> = self.keys_of(partition, &stream.owner).collect();
        let max_readers = match stream.owner.id() {
            Some(_) => {
                self.count_successors(&earlier, now);
                MAX_PER_CONNECTION
            }
            None => MAX_WITHOUT_CONNECTION,
        };
        if earlier.len() >= max_readers {
            self.remove(earlier[0]);
        }
        self.serial += 1;
        let key = (partition, stream.next_offset, self.serial);
        self.by_owner
            .insert((partition, stream.owner.id(), self.serial), key);
        let entry = Entry {
            stream,
            since: now,
            is_overtaken: false,
            successors: 0,
        };
        self.streams.insert(key, entry);
    }

    fn count_successors(&mut self, oldest_first: &[Key], now: Duration) {
        for (between, key) in oldest_first.iter().rev().enumerate() {
            let Some(entry) = self.streams.get_mut(key) else {
                continue;
            };
            let was_abandoned = entry.is_abandoned(now);
            entry.successors = entry.successors.max(between + 1);
            if entry.is_abandoned(now) && !was_abandoned {
                entry.stream.membership = None;
                self.abandoned.push(*key);
            }
        }
    }

    pub(super) fn remove_partition(&mut self, partition: u64) {
        let all = keys(partition, Offset::MIN..=Offset::MAX);
        while let Some((&key, _)) = self.streams.range(all.clone()).next() {
            self.remove(key);
        }
    }

    /// Frees the memory of readers that have left, until `bytes` are free for new downloads.
    pub(super) fn reclaim(&mut self, bytes: u64, memory: &ReadMemory, now: Duration) {
        if now.saturating_sub(self.last_sweep) >= URGENT_SWEEP_INTERVAL {
            self.sweep(memory, now);
        }
        while memory.room() < bytes
            && let Some(key) = self.abandoned.last()
        {
            let entry = self.streams.get_mut(key);
            if entry
                .and_then(|entry| entry.stream.chunks.release_last())
                .is_none()
            {
                self.abandoned.pop();
            }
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

    /// Finds the idle and the abandoned readers, and forgets those that will not return.
    /// Frees the fill budget of reads that have timed out and were not repeated.
    pub(super) fn sweep(&mut self, memory: &ReadMemory, now: Duration) {
        self.last_sweep = now;
        self.idle.clear();
        self.abandoned.clear();
        let mut forgotten = Vec::new();
        for (key, entry) in &mut self.streams {
            let age = now.saturating_sub(entry.since);
            if age >= EXPIRY || age >= IDLE && entry.stream.owner.is_closed() {
                forgotten.push(*key);
                continue;
            }
            if entry.is_abandoned(now) {
                entry.stream.membership = None;
                entry.stream.chunks.release_borrowed();
                self.abandoned.push(*key);
            }
            let stream = &mut entry.stream;
            if age >= RETRY_TIME {
                stream.chunks.keep_borrowed(memory);
            }
            if age >= IDLE {
                stream.membership = None;
                self.idle.push(*key);
                if memory.is_exhausted() {
                    stream.chunks.release_borrowed();
                }
            }
        }
        for oldest_last in [&mut self.idle, &mut self.abandoned] {
            oldest_last.sort_unstable_by_key(|key| std::cmp::Reverse(key.2));
        }
        forgotten.extend(self.idle.drain(MAX_IDLE.min(self.idle.len())..));
        for key in forgotten {
            self.remove(key);
        }
    }
}

fn keys(partition: u64, offsets: RangeInclusive<Offset>) -> RangeInclusive<Key> {
    (partition, *offsets.start(), 0)..=(partition, *offsets.end(), u64::MAX)
}
