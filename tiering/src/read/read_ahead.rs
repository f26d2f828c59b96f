//! Prefetches chunks for the sequential readers of a partition.
//!
//! A reader is identified by the offset at which its last read ended. Its window is the data that
//! is prefetched for it, which may span several segments. `window.rs` chooses its size.
//!
//! Each reader keeps its prefetched chunks in memory, so read-ahead does not depend on the cache.
//! All readers on the broker get equal shares of one memory budget. A background task releases the
//! chunks of idle readers, and exits when no reader is left.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_types::Offset;

use super::budget::ByteBudget;
use super::stream::{ReadEnd, Stream};

/// Maximum number of readers tracked per partition.
const MAX_STREAMS: usize = 16;
/// Maximum number of segments in a window. Many small segments would cause too many requests.
const MAX_SEGMENTS: usize = 64;
/// The readers share this number of segments, but each gets at least two.
const SHARED_SEGMENTS: usize = 512;
/// Number of consecutive small reads after which read-ahead starts.
const MIN_SEQUENTIAL_READS: u32 = 2;
/// A read of at least this size is assumed to be sequential, so it starts read-ahead immediately.
/// By default, consumers fetch 1 MiB per partition.
const LARGE_READ_BYTES: u64 = 512 << 10;
const IDLE: Duration = Duration::from_secs(10);

/// The read-ahead memory of a broker.
#[derive(Debug, Clone)]
pub(crate) struct ReadAheadBudget(Arc<Memory>);

#[derive(Debug)]
struct Memory {
    bytes: u64,
    free: ByteBudget,
    /// Each reader holds a clone.
    readers: Arc<()>,
}

impl ReadAheadBudget {
    pub(crate) fn new(bytes: u64) -> Self {
        let (free, readers) = (ByteBudget::new(bytes), Arc::default());
        Self(Arc::new(Memory {
            bytes,
            free,
            readers,
        }))
    }

    fn readers(&self) -> usize {
        (Arc::strong_count(&self.0.readers) - 1).max(1)
    }

    /// Returns the bytes for one reader. One share stays free, so that a new reader need not wait.
    fn share(&self) -> u64 {
        self.0.bytes / (self.readers() as u64 + 1)
    }
}

/// The readers of one partition.
#[derive(Debug)]
pub(crate) struct ReadAhead {
    budget: ReadAheadBudget,
    max_window: u64,
    streams: Mutex<Streams>,
    clock: Clock,
}

#[derive(Debug, Default)]
struct Streams {
    idle: Vec<Stream>,
    reaping: bool,
}

impl ReadAhead {
    pub(crate) fn new(budget: ReadAheadBudget, max_window: u64, clock: Clock) -> Arc<Self> {
        Arc::new(Self {
            budget,
            max_window,
            streams: Mutex::default(),
            clock,
        })
    }

    /// Starts a read with the reader that stopped at `offset`, or with a new reader.
    pub(crate) fn begin(self: &Arc<Self>, offset: Offset) -> ActiveRead {
        let mut streams = self.streams.lock();
        let known = streams.idle.iter();
        let known = known.clone().position(|s| s.next_offset == offset);
        let stream = known.map(|at| streams.idle.swap_remove(at));
        let mut stream = stream.unwrap_or_else(|| Stream::new(offset, self.clock.instant()));
        stream
            .membership
            .get_or_insert_with(|| Arc::clone(&self.budget.0.readers));
        ActiveRead {
            stream,
            readers: Arc::clone(self),
        }
    }

    /// Records where a read ended, and prefetches if the reader is sequential.
    pub(crate) fn end(self: &Arc<Self>, mut reading: ActiveRead, read: &ReadEnd<'_>) {
        if read.view.end_offset() == Some(read.next_offset) {
            // The reader continues in the local log, and leaves its share to other readers.
            reading.take();
            return;
        }
        let (mut stream, fetcher, memory) = (reading.take(), read.fetcher, &self.budget.0.free);
        stream.used = self.clock.instant();
        stream.advance(read, memory);
        stream
            .window
            .record(read.bytes, self.clock.monotonic(), fetcher.bucket.latency());
        if stream.reads >= MIN_SEQUENTIAL_READS || read.bytes >= LARGE_READ_BYTES {
            let wanted = stream
                .window
                .bytes(read.segment.layout.chunk_bytes, fetcher.run_bytes);
            let window = wanted.min(self.max_window).min(self.budget.share());
            let segments = (SHARED_SEGMENTS / self.budget.readers()).clamp(2, MAX_SEGMENTS);
            stream.prefetch(read, memory, window, segments);
        }
        self.keep(stream);
    }

    fn keep(self: &Arc<Self>, stream: Stream) {
        let mut streams = self.streams.lock();
        if streams.idle.len() >= MAX_STREAMS
            && let Some(oldest) = streams
                .idle
                .iter()
                .enumerate()
                .min_by_key(|(_, s)| s.used)
                .map(|(at, _)| at)
        {
            streams.idle.swap_remove(oldest);
        }
        streams.idle.push(stream);
        if !streams.reaping {
            // This may be called from `drop` after the runtime has shut down.
            if tokio::runtime::Handle::try_current().is_ok() {
                streams.reaping = true;
                let reap = reap(Arc::downgrade(self), self.clock.clone());
                strandline_env::spawn("release idle readers", reap);
            }
        }
    }

    fn release_idle(&self) -> bool {
        let mut streams = self.streams.lock();
        let is_used = |stream: &Stream| self.clock.since(stream.used) < IDLE;
        streams.idle.retain(is_used);
        streams.reaping = !streams.idle.is_empty();
        streams.reaping
    }
}

/// A read in progress. If its request times out, the reader keeps its position and window for the
/// next request. Otherwise read-ahead would never take effect on a slow store.
#[derive(Debug)]
pub(crate) struct ActiveRead {
    stream: Stream,
    readers: Arc<ReadAhead>,
}

impl ActiveRead {
    /// Adapts the chunk size to the reader's memory. `part_bytes` is the usual size in its segment.
    pub(crate) fn choose_chunks(&mut self, part_bytes: u64) {
        self.stream
            .choose_chunks(self.readers.budget.share(), part_bytes);
    }

    /// Moves the reader's state out and leaves a placeholder.
    fn take(&mut self) -> Stream {
        let offset = self.stream.next_offset;
        let fresh = Stream::new(offset, self.stream.used);
        std::mem::replace(&mut self.stream, fresh)
    }
}

impl std::ops::Deref for ActiveRead {
    type Target = Stream;

    fn deref(&self) -> &Stream {
        &self.stream
    }
}

impl Drop for ActiveRead {
    fn drop(&mut self) {
        let mut stream = self.take();
        // A completed read leaves a placeholder with zero reads. Any other count means that this
        // read did not complete.
        if stream.reads > 0 {
            stream.used = self.readers.clock.instant();
            self.readers.keep(stream);
        }
    }
}

/// Releases idle readers periodically, until none is left or the partition is dropped.
async fn reap(readers: Weak<ReadAhead>, clock: Clock) {
    loop {
        clock.sleep(IDLE / 2).await;
        match readers.upgrade() {
            Some(readers) if readers.release_idle() => {}
            _ => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A request that times out drops its read.
    #[test]
    fn reader_keeps_its_state_and_share_when_a_read_is_cancelled() {
        let readers = ReadAhead::new(ReadAheadBudget::new(1200), 100, Clock::system());
        let mut reading = readers.begin(7);
        reading.stream.reads = 3;
        drop(reading);
        let (again, other) = (readers.begin(7), readers.begin(7));
        assert_eq!(
            (again.reads, other.reads, readers.budget.share()),
            (3, 0, 400)
        );
        drop(other);
        assert_eq!(readers.budget.share(), 600);
    }
}
