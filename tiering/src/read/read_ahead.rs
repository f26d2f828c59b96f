//! Prefetches chunks for the sequential readers of a partition.
//!
//! A reader is identified by the offset at which its last read ended. Its window is the data that
//! is prefetched for it, which may span several segments. The window starts at two chunks and
//! doubles whenever the reader has to wait.
//!
//! Each reader keeps its prefetched chunks in memory, so read-ahead does not depend on the cache.
//! All readers on the broker share one memory budget. A background task releases the chunks of idle
//! readers, and exits when no reader is left.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_types::Offset;
use uuid::Uuid;

use super::budget::{ByteBudget, BytePermit};
use super::chunk_cache::ChunkHandle;
use super::fill::{Fetcher, SegmentRef};
use super::plan::{ChunkKey, Part};
use crate::error::TieringError;
use crate::key::PartitionKeys;
use crate::manifest::ManifestView;

/// Maximum number of readers tracked per partition.
const MAX_STREAMS: usize = 16;
/// Maximum number of prefetched parts per reader. Without this limit, a window of many small
/// segments would cause too many requests at once.
const MAX_PARTS: usize = 64;
/// Number of consecutive small reads after which read-ahead starts.
const MIN_SEQUENTIAL_READS: u32 = 2;
/// Initial window size, in chunks.
const FIRST_CHUNKS: u64 = 2;
const IDLE: Duration = Duration::from_secs(10);

/// One sequential reader.
#[derive(Debug)]
pub(crate) struct Stream {
    next_offset: Offset,
    /// The segment and byte position of `next_offset`, if the last read ended inside a segment.
    at: Option<(Uuid, u64)>,
    reads: u32,
    window: u64,
    held: Vec<Held>,
    used: Instant,
    /// Whether the last read was cancelled because its request timed out.
    was_cancelled: bool,
}

#[derive(Debug)]
struct Held {
    key: ChunkKey,
    sort_key: (Offset, u32),
    handle: ChunkHandle,
    _permit: BytePermit,
}

/// The readers of one partition.
#[derive(Debug)]
pub(crate) struct ReadAhead {
    budget: ByteBudget,
    max_window: u64,
    streams: Mutex<Streams>,
    clock: Clock,
}

#[derive(Debug, Default)]
struct Streams {
    idle: Vec<Stream>,
    reaping: bool,
}

impl Stream {
    fn new(offset: Offset, now: Instant) -> Self {
        Self {
            next_offset: offset,
            at: None,
            reads: 0,
            window: 0,
            held: Vec::new(),
            used: now,
            was_cancelled: false,
        }
    }

    /// Returns the position in `segment` of the reader's next batch, if known.
    pub(crate) fn position_in(&self, segment: &SegmentRef) -> Option<u64> {
        self.at
            .filter(|(uuid, _)| *uuid == segment.entry.uuid)
            .map(|(_, position)| position)
    }

    /// Returns the chunk if the reader holds it.
    pub(crate) fn held(&self, segment: &SegmentRef, part: Part) -> Option<ChunkHandle> {
        let key = segment.layout.key(part);
        let held = self.held.iter().find(|held| held.key == key)?;
        Some(held.handle.clone())
    }

    /// Releases all chunks before `part` of `segment`.
    fn release_before(&mut self, segment: &SegmentRef, part: Part) {
        let here = sort_key(segment, part);
        self.held.retain(|held| held.sort_key >= here);
    }
}

/// Returns a key that sorts parts in log order: by segment, then by chunk.
fn sort_key(segment: &SegmentRef, part: Part) -> (Offset, u32) {
    let number = match part {
        Part::Chunk(number) => number,
        Part::Whole | Part::Tail => 0,
    };
    (segment.entry.base_offset, number)
}

impl ReadAhead {
    pub(crate) fn new(budget: ByteBudget, max_window: u64, clock: Clock) -> Arc<Self> {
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
        ActiveRead {
            stream: stream.unwrap_or_else(|| Stream::new(offset, self.clock.instant())),
            readers: Arc::clone(self),
        }
    }

    /// Records where a read ended, and prefetches if the reader is sequential.
    pub(crate) async fn end(
        self: &Arc<Self>,
        mut reading: ActiveRead,
        fetcher: &Fetcher,
        keys: &PartitionKeys,
        view: &ManifestView,
        read: ReadEnd<'_>,
    ) -> Result<(), TieringError> {
        let mut stream = reading.take();
        stream.next_offset = read.next_offset;
        stream.at = None;
        stream.reads = stream.reads.saturating_add(1);
        stream.used = self.clock.instant();
        let chunk = read.segment.layout.chunk_bytes;
        let is_sequential = stream.reads >= MIN_SEQUENTIAL_READS || read.is_large;
        if is_sequential {
            let grown = if read.waited || std::mem::take(&mut stream.was_cancelled) {
                stream.window.saturating_mul(2)
            } else {
                stream.window
            };
            let widest = self.max_window.max(chunk);
            stream.window = grown.clamp(widest.min(chunk * FIRST_CHUNKS), widest);
        }
        if read.position < read.segment.layout.log_bytes {
            stream.at = Some((read.segment.entry.uuid, read.position));
            let (part, _) = read.segment.layout.part_at(read.position);
            stream.release_before(read.segment, part);
            // Hold the current chunk, or every small read would fetch it again. Also hold the
            // chunks that this read requested but did not need.
            let here = sort_key(read.segment, part);
            for (part, handle) in &read.handles {
                if sort_key(read.segment, *part) >= here {
                    self.hold(&mut stream, read.segment, *part, || handle.clone());
                }
            }
        } else {
            let done = read.segment.entry.base_offset;
            stream.held.retain(|held| held.sort_key.0 > done);
        }
        if is_sequential && self.max_window > 0 {
            self.fetch_ahead(&mut stream, fetcher, keys, view, &read)
                .await?;
        }
        self.keep(stream);
        Ok(())
    }

    async fn fetch_ahead(
        &self,
        stream: &mut Stream,
        fetcher: &Fetcher,
        keys: &PartitionKeys,
        view: &ManifestView,
        read: &ReadEnd<'_>,
    ) -> Result<(), TieringError> {
        let chunk = read.segment.layout.chunk_bytes;
        // A run is a group of chunks fetched in one request. Limit it to half the window, so that
        // two runs can be in flight.
        let run = fetcher.run_bytes.min(stream.window / 2).max(chunk);
        let reach = stream.window + run - chunk;
        let (missing, has_more) = missing(stream, fetcher, keys, view, read, reach).await?;
        let bytes: u64 = missing.iter().map(|missing| missing.bytes).sum();
        let is_urgent = missing.first().is_some_and(|m| m.ahead < stream.window / 2);
        // Wait until enough chunks are missing to fill a run. Fetch now if the reader needs them
        // soon or no more tiered data follows.
        if run > chunk && bytes < run && has_more && !is_urgent {
            return Ok(());
        }
        for some in runs(&missing, run) {
            if !self.hold_run(stream, fetcher, some) {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Fetches and holds a run of parts. Returns `false` if the budget is exhausted.
    fn hold_run(&self, stream: &mut Stream, fetcher: &Fetcher, run: &[Missing]) -> bool {
        let sizes: Vec<u64> = run.iter().map(|missing| missing.bytes).collect();
        let Some(first) = run.first() else {
            return true;
        };
        let Some(permits) = self.budget.try_acquire_each(&sizes) else {
            // If the reader is about to wait, try to fetch at least one chunk.
            if run.len() > 1 && first.ahead < first.bytes {
                self.hold_run(stream, fetcher, &run[..1]);
            }
            return false;
        };
        let segment = &first.segment;
        let parts: Vec<Part> = run.iter().map(|missing| missing.part).collect();
        let handles = fetcher.parts(segment, &parts);
        for ((part, handle), permit) in parts.into_iter().zip(handles).zip(permits) {
            stream.held.push(Held {
                key: segment.layout.key(part),
                sort_key: sort_key(segment, part),
                handle,
                _permit: permit,
            });
        }
        true
    }

    /// Holds one part. Returns `false` if the budget is exhausted.
    fn hold(
        &self,
        stream: &mut Stream,
        segment: &SegmentRef,
        part: Part,
        handle: impl FnOnce() -> ChunkHandle,
    ) -> bool {
        let key = segment.layout.key(part);
        if stream.held.iter().any(|held| held.key == key) {
            return true;
        }
        let range = segment.layout.range(part);
        let Some(permit) = self.budget.try_acquire(range.end - range.start) else {
            return false;
        };
        let handle = handle();
        let sort_key = sort_key(segment, part);
        stream.held.push(Held {
            key,
            sort_key,
            handle,
            _permit: permit,
        });
        true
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
            stream.was_cancelled = true;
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

/// A part that the window covers and the reader does not hold.
#[derive(Debug)]
struct Missing {
    segment: SegmentRef,
    part: Part,
    bytes: u64,
    /// Bytes between the reader and the part.
    ahead: u64,
}

/// Returns the missing parts within the next `reach` bytes, and whether more data may follow them.
async fn missing(
    stream: &Stream,
    fetcher: &Fetcher,
    keys: &PartitionKeys,
    view: &ManifestView,
    read: &ReadEnd<'_>,
    reach: u64,
) -> Result<(Vec<Missing>, bool), TieringError> {
    let mut found = Vec::new();
    let mut segment = read.segment.clone();
    let (mut position, mut ahead) = (read.position, 0);
    loop {
        for part in segment.layout.parts(position, reach - ahead) {
            let key = segment.layout.key(part);
            if stream.held.iter().all(|held| held.key != key) {
                if stream.held.len() + found.len() >= MAX_PARTS {
                    return Ok((found, true));
                }
                let range = segment.layout.range(part);
                found.push(Missing {
                    segment: segment.clone(),
                    part,
                    bytes: range.end - range.start,
                    ahead: ahead + range.start.saturating_sub(position),
                });
            }
        }
        ahead += segment.layout.log_bytes.saturating_sub(position);
        if ahead >= reach {
            return Ok((found, true));
        }
        let next = view.segment_for_offset(segment.entry.next_offset()).await?;
        let Some(next) = next else {
            return Ok((found, false));
        };
        segment = fetcher.segment(keys, next);
        position = 0;
    }
}

/// Groups parts into runs that one request can fetch: consecutive chunks of one segment, up to
/// `run_bytes` in total.
fn runs(missing: &[Missing], run_bytes: u64) -> impl Iterator<Item = &[Missing]> {
    let mut bytes = 0;
    missing.chunk_by(move |a, b| {
        bytes = bytes.max(a.bytes) + b.bytes;
        let follow = match (a.part, b.part) {
            (Part::Chunk(a), Part::Chunk(b)) => a + 1 == b,
            _ => false,
        };
        let joined = follow && a.segment.entry.uuid == b.segment.entry.uuid && bytes <= run_bytes;
        if !joined {
            bytes = 0;
        }
        joined
    })
}

/// How a read ended.
#[derive(Debug)]
pub(crate) struct ReadEnd<'a> {
    pub(crate) next_offset: Offset,
    pub(crate) segment: &'a SegmentRef,
    pub(crate) position: u64,
    /// Whether the read was large enough to start read-ahead immediately.
    pub(crate) is_large: bool,
    /// Whether the read had to wait for a chunk.
    pub(crate) waited: bool,
    /// The last chunk read, followed by the segment's later chunks that were already requested.
    pub(crate) handles: Vec<(Part, ChunkHandle)>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::tests_support::entry;
    use crate::read::plan::ChunkLayout;

    fn missing(base_offset: Offset, parts: &[Part]) -> Vec<Missing> {
        let entry = entry(base_offset, base_offset + 9);
        let layout = ChunkLayout::of(&entry, 64);
        let segment = SegmentRef {
            entry: Arc::new(entry),
            key: "key".into(),
            layout,
        };
        let missing = |part: &Part| Missing {
            segment: segment.clone(),
            part: *part,
            bytes: 10,
            ahead: 0,
        };
        parts.iter().map(missing).collect()
    }

    // A request that times out drops its read.
    #[test]
    fn reader_keeps_its_window_when_a_read_is_cancelled() {
        let readers = ReadAhead::new(ByteBudget::new(1000), 100, Clock::system());
        let mut reading = readers.begin(7);
        (reading.stream.reads, reading.stream.window) = (3, 64);
        drop(reading);
        let again = readers.begin(7);
        assert_eq!(
            (again.reads, again.window, again.was_cancelled),
            (3, 64, true)
        );
        assert_eq!(readers.begin(7).reads, 0, "the reader is already in use");
    }

    #[test]
    fn runs_end_at_segment_boundaries_gaps_and_the_size_limit() {
        use Part::{Chunk, Whole};
        let mut all = missing(0, &[Chunk(1), Chunk(2), Chunk(3), Chunk(4), Chunk(6)]);
        all.extend(missing(10, &[Chunk(7), Chunk(8)]));
        all.extend(missing(20, &[Whole]));
        all.extend(missing(30, &[Whole]));
        let lengths = |run_bytes| runs(&all, run_bytes).map(<[_]>::len).collect::<Vec<_>>();
        assert_eq!(lengths(1000), [4, 1, 2, 1, 1]);
        assert_eq!(lengths(30), [3, 1, 1, 2, 1, 1]);
        assert_eq!(lengths(20), [2, 2, 1, 2, 1, 1]);
        assert_eq!(lengths(0), [1; 9]);
    }
}
