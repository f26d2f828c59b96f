//! Recognises sequential readers, and prefetches chunks for them.
//!
//! A reader is identified by its partition and the offset at which its last read ended. Its window
//! is the data that is prefetched for it, which may span several segments. The window grows with what
//! the reader consumes, and ends with its connection.
//!
//! The active readers get equal shares of the memory. If a share is less than one read, only as many
//! readers get a window as the memory holds. The others download just what each read returns. A reader
//! that waits for its turn among many partitions then gets its chunks shortly before that turn.
//!
//! A background task sweeps the readers, and exits when none is left.

mod inactive;
mod stream;
mod window;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_types::Offset;

use self::inactive::InactiveReaders;
pub(crate) use self::stream::{ReadEnd, ReadPosition, Stream};
use self::window::{FIRST_GROWTH, WindowSize};
use super::cold_fetch::{ColdFetch, Owner};
use super::expected::Ahead;
use super::fetcher::Fetcher;
use super::segment::SegmentRef;
use crate::key::PartitionKeys;
use crate::manifest::SegmentEntry;

/// Number of consecutive small reads after which read-ahead starts.
const MIN_SEQUENTIAL_READS: u32 = 2;
/// A read of this many chunks is assumed to be sequential, so it starts read-ahead immediately.
/// By default, consumers fetch 1 MiB per partition.
const LARGE_READ_CHUNKS: u64 = 2;
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The readers of a broker.
#[derive(Debug)]
pub(crate) struct ReadAhead {
    fetcher: Fetcher,
    max_window: u64,
    partitions: AtomicU64,
    inactive: Mutex<InactiveReaders>,
    /// Changes only while `inactive` is locked.
    is_sweeping: AtomicBool,
}

impl ReadAhead {
    pub(crate) fn new(fetcher: Fetcher, max_window: u64) -> Arc<Self> {
        Arc::new(Self {
            fetcher,
            max_window,
            partitions: AtomicU64::new(0),
            inactive: Mutex::default(),
            is_sweeping: AtomicBool::new(false),
        })
    }

    pub(crate) fn of_partition(
        self: &Arc<Self>,
        keys: Arc<PartitionKeys>,
    ) -> Arc<PartitionReaders> {
        Arc::new(PartitionReaders {
            all: Arc::clone(self),
            number: self.partitions.fetch_add(1, Ordering::Relaxed),
            keys,
        })
    }

    fn clock(&self) -> &Clock {
        self.fetcher.bucket.clock()
    }

    /// Returns the window that the memory allows now, or `None` if it would not cover a read.
    fn window(&self, stream: &Stream, read: &ReadEnd) -> Option<WindowSize> {
        let fetcher = &self.fetcher;
        let memory = &self.fetcher.memory;
        let chunk_bytes = read.at.segment.layout.chunk_bytes;
        // A read starts inside a chunk.
        let read_bytes = read
            .max_bytes
            .min(fetcher.request_bytes)
            .next_multiple_of(chunk_bytes)
            + chunk_bytes;
        let share = stream.chunks.share(memory);
        let may_be_read_late = stream.was_left_out || stream.reads < MIN_SEQUENTIAL_READS;
        if share < read_bytes && may_be_read_late {
            return None;
        }
        let wanted = stream.window.bytes(fetcher.run_bytes);
        let wanted = wanted.min(share).max(read_bytes).min(self.max_window);
        self.reclaim(wanted.saturating_sub(stream.chunks.kept_bytes()));
        let available = || stream.chunks.kept_bytes() + memory.room();
        if available() < wanted && stream.window.is_busy() {
            self.inactive.lock().evict_for(read.bytes);
        }
        let window = WindowSize {
            bytes: wanted.min(available()),
            read_bytes: read_bytes.min(wanted),
            chunk_bytes,
            run_bytes: fetcher.run_bytes,
        };
        // Reads that wait for memory come first. Their partitions would starve otherwise.
        (window.bytes >= window.read_bytes && !memory.is_exhausted()).then_some(window)
    }

    /// Takes the memory of readers that have left, if less than `bytes` are free.
    fn reclaim(&self, bytes: u64) {
        let memory = &self.fetcher.memory;
        if memory.room() < bytes {
            let now = self.clock().monotonic();
            self.inactive.lock().reclaim(bytes, memory, now);
        }
    }

    fn park(self: &Arc<Self>, partition: u64, stream: Stream) {
        let mut inactive = self.inactive.lock();
        inactive.put(partition, stream, self.clock().monotonic());
        // This may be called from `drop` after the runtime has shut down.
        let has_runtime = tokio::runtime::Handle::try_current().is_ok();
        if has_runtime && !self.is_sweeping.swap(true, Ordering::Relaxed) {
            let sweep = sweep(Arc::downgrade(self), self.clock().clone());
            strandline_env::spawn("release idle readers", sweep);
        }
    }
}

/// The readers of one partition. Dropping it releases their chunks.
#[derive(Debug)]
pub(crate) struct PartitionReaders {
    all: Arc<ReadAhead>,
    number: u64,
    keys: Arc<PartitionKeys>,
}

impl PartitionReaders {
    /// Starts a read with the reader that stopped at `offset`, or with a new reader.
    pub(crate) fn begin(self: &Arc<Self>, offset: Offset, fetch: &ColdFetch) -> ActiveRead {
        let known = self
            .all
            .inactive
            .lock()
            .take(self.number, offset, &fetch.owner);
        let mut stream = known.unwrap_or_default();
        stream.next_offset = offset;
        stream.owner = fetch.owner.clone();
        stream.chunks.fetched_partitions = fetch.partitions;
        stream.membership = Some(self.all.fetcher.memory.join());
        ActiveRead {
            stream,
            readers: Arc::clone(self),
        }
    }

    /// Returns what the reader at `offset` knows of its next read, with its position in `entry`.
    pub(crate) fn ahead(
        &self,
        offset: Offset,
        entry: Option<&SegmentEntry>,
        owner: &Owner,
    ) -> Option<(Ahead, Option<u64>)> {
        let inactive = self.all.inactive.lock();
        let stream = inactive.get(self.number, offset, owner)?;
        let position = entry.and_then(|entry| stream.position_in(entry));
        Some((stream.ahead(), position))
    }
}

impl Drop for PartitionReaders {
    fn drop(&mut self) {
        self.all.inactive.lock().remove_partition(self.number);
    }
}

/// A read in progress. If it is dropped, the reader keeps its position and its chunks for the next
/// attempt.
#[derive(Debug)]
pub(crate) struct ActiveRead {
    pub(crate) stream: Stream,
    readers: Arc<PartitionReaders>,
}

impl ActiveRead {
    /// Returns the size of the window to open beside a first read of `bytes`, if it is large and the memory is ample.
    pub(crate) fn first_window(&self, bytes: u64) -> Option<WindowSize> {
        let all = &self.readers.all;
        let fetcher = &all.fetcher;
        let chunk_bytes = fetcher.chunk_bytes;
        // The read's own chunks count too.
        let window_bytes = bytes
            .saturating_mul(1 + FIRST_GROWTH)
            .saturating_add(chunk_bytes);
        let share = self.stream.chunks.share(&fetcher.memory);
        let is_large = (LARGE_READ_CHUNKS * chunk_bytes..=fetcher.request_bytes).contains(&bytes);
        let fits = window_bytes <= share.min(fetcher.memory.room()).min(all.max_window);
        (self.stream.reads == 0 && is_large && fits).then_some(WindowSize {
            bytes: window_bytes,
            read_bytes: window_bytes,
            chunk_bytes,
            run_bytes: fetcher.run_bytes,
        })
    }

    /// Fills the first window while the read waits for its own chunks, which saves the next read a round trip.
    pub(crate) fn open_window(&mut self, start: &ReadPosition, window: WindowSize) {
        let readers = &self.readers;
        self.stream
            .prefetch(&readers.all.fetcher, &readers.keys, start, window);
    }

    /// Starts the downloads for a read of `bytes` that a later fetch will make.
    pub(crate) fn leave_out(mut self, segment: &SegmentRef, bytes: u64) {
        let all = &self.readers.all;
        self.stream.was_left_out = true;
        if all.max_window > 0 && !all.fetcher.memory.is_exhausted() {
            all.reclaim(bytes.saturating_sub(self.stream.chunks.kept_bytes()));
            self.stream.request_next_read(&all.fetcher, segment, bytes);
        }
    }

    /// Records where the read ended, and prefetches if the reader is sequential.
    pub(crate) fn end(mut self, read: &ReadEnd) {
        let stream = &mut self.stream;
        let all = &self.readers.all;
        stream.owner.count_consumed(read.bytes);
        let has_moved = stream.next_offset < read.next_offset;
        if has_moved {
            let passed = stream.next_offset + 1..=read.next_offset;
            let continued =
                all.inactive
                    .lock()
                    .overtake(self.readers.number, passed, &stream.owner);
            for earlier in continued {
                stream.chunks.adopt(earlier.chunks);
            }
        }
        if read.next_offset >= read.at.end_offset {
            // The reader continues in the local log, and leaves its share to other readers.
            *stream = Stream::default();
            return;
        }
        let fetcher = &all.fetcher;
        stream.advance(read, &fetcher.memory);
        if !has_moved {
            return;
        }
        stream.reads = stream.reads.saturating_add(1);
        stream.window.record(
            read.bytes,
            all.clock().monotonic(),
            fetcher.bucket.latency(),
        );
        let is_sequential = stream.reads >= MIN_SEQUENTIAL_READS
            || read.bytes >= LARGE_READ_CHUNKS * fetcher.chunk_bytes;
        if is_sequential
            && read.may_read_ahead
            && let Some(window) = all.window(stream, read)
        {
            stream.prefetch(fetcher, &self.readers.keys, &read.at, window);
        }
        stream.was_left_out = false;
    }
}

impl Drop for ActiveRead {
    fn drop(&mut self) {
        let mut stream = std::mem::take(&mut self.stream);
        stream.chunks.release_uncounted();
        if stream.is_worth_keeping() {
            self.readers.all.park(self.readers.number, stream);
        }
    }
}

/// Sweeps the readers periodically, until none is left or the tier is dropped.
async fn sweep(readers: Weak<ReadAhead>, clock: Clock) {
    loop {
        clock.sleep(SWEEP_INTERVAL).await;
        let Some(readers) = readers.upgrade() else {
            return;
        };
        let mut inactive = readers.inactive.lock();
        inactive.sweep(&readers.fetcher.memory, clock.monotonic());
        if inactive.is_empty() {
            readers.is_sweeping.store(false, Ordering::Relaxed);
            return;
        }
    }
}
