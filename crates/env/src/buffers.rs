//! A pool of reusable buffers for downloads, uploads and responses.
//!
//! Getting fresh pages from the kernel costs more than copying data into them. A buffer therefore
//! returns to the pool when its last reader drops it. The pool is bounded, and it frees the buffers
//! that the broker's traffic no longer needs.

use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::clock::Clock;
use crate::tasks::spawn;
use crate::{freed_memory, huge_pages};

/// Buffers below this size bypass the pool.
const MIN_POOLED_BYTES: usize = 256 << 10;
/// Buffer sizes are rounded up to a multiple of this, so that similar reads can reuse a buffer.
const STEP_BYTES: usize = 256 << 10;
const PAGE_BYTES: usize = 4096;
/// From this pool size, the broker has memory to spare for the unused parts of huge pages.
const HUGE_PAGES_FROM_BYTES: usize = 32 << 20;
/// The time between two checks of the idle buffers.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A busy broker keeps an unused buffer for this many checks, because its uploads come with the cuts.
const MAX_UNUSED_CHECKS: u64 = 30;

/// A bounded pool of buffers. Clones share the buffers.
#[derive(Debug, Clone)]
pub struct BufferPool {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    idle: Mutex<Idle>,
    max_idle_bytes: usize,
    clock: Clock,
    /// Runs the cleanup task if a buffer returns on a thread without a runtime.
    runtime: Option<Handle>,
}

#[derive(Debug, Default)]
struct Idle {
    /// In the order of their return.
    buffers: Vec<IdleBuffer>,
    bytes: usize,
    has_cleanup_task: bool,
}

#[derive(Debug)]
struct IdleBuffer {
    bytes: Vec<u8>,
    unused_checks: u64,
}

/// A buffer that its owner fills.
#[derive(Debug, Default)]
pub struct Buffer {
    allocation: Vec<u8>,
    used: Range<usize>,
    pool: Weak<Shared>,
}

impl BufferPool {
    /// [`BufferPool::take_unaligned`] fills the smallest pooled buffer with this many bytes.
    pub const UNALIGNED_PIECE_BYTES: usize = STEP_BYTES - PAGE_BYTES;

    /// Creates a pool that keeps at most `max_idle_bytes` of unused buffers.
    pub fn new(max_idle_bytes: usize, clock: Clock) -> Self {
        let shared = Arc::new(Shared {
            idle: Mutex::default(),
            max_idle_bytes,
            clock,
            runtime: Handle::try_current().ok(),
        });
        Self { shared }
    }

    /// Returns a buffer of `len` bytes with arbitrary content.
    pub fn take(&self, len: usize) -> Buffer {
        if len < MIN_POOLED_BYTES {
            return Buffer::unpooled(len);
        }
        let size = len.next_multiple_of(STEP_BYTES);
        let reused = self.shared.idle.lock().take(size);
        Buffer {
            allocation: reused.unwrap_or_else(|| match self.shared.max_idle_bytes {
                HUGE_PAGES_FROM_BYTES.. => huge_pages::allocate(size),
                _ => vec![0; size],
            }),
            used: 0..len,
            pool: Arc::downgrade(&self.shared),
        }
    }

    /// Like [`BufferPool::take`], but the bytes start in the middle of a page.
    ///
    /// TLS copies each record to five bytes after the start of a page. From the start of another page,
    /// that copy takes five times as long on AMD processors.
    pub fn take_unaligned(&self, len: usize) -> Buffer {
        let mut buffer = self.take(len + PAGE_BYTES);
        buffer.used = PAGE_BYTES / 2..PAGE_BYTES / 2 + len;
        buffer
    }

    /// Returns the size of the unused buffers.
    pub fn idle_bytes(&self) -> usize {
        self.shared.idle.lock().bytes
    }
}

impl Shared {
    fn put(self: &Arc<Self>, buffer: Vec<u8>) {
        let mut idle = self.idle.lock();
        if !idle.put(buffer, self.max_idle_bytes) || idle.has_cleanup_task {
            return;
        }
        // Without any runtime, a later buffer starts the task.
        if let Some(runtime) = Handle::try_current().ok().or_else(|| self.runtime.clone()) {
            idle.has_cleanup_task = true;
            drop(idle);
            let _entered = runtime.enter();
            let work = clean_up(Arc::downgrade(self), self.clock.clone());
            spawn("free idle buffers", work);
        }
    }
}

/// Frees unused buffers until the pool has none.
async fn clean_up(pool: Weak<Shared>, clock: Clock) {
    loop {
        let moved_before = huge_pages::moved_bytes();
        clock.sleep(CHECK_INTERVAL).await;
        let Some(shared) = pool.upgrade() else {
            return;
        };
        let mut idle = shared.idle.lock();
        let expired = idle.check(huge_pages::moved_bytes().wrapping_sub(moved_before));
        let is_empty = idle.buffers.is_empty();
        idle.has_cleanup_task = !is_empty;
        drop(idle);
        if !expired.is_empty() {
            drop(expired);
            freed_memory::note_freed();
        }
        if is_empty {
            return;
        }
    }
}

impl Idle {
    fn take(&mut self, size: usize) -> Option<Vec<u8>> {
        // Accept a buffer that is up to 25% larger than requested. Not every memory budget counts
        // the excess, so it must stay small.
        let fits = |buffer: &IdleBuffer| (size..=size + size / 4).contains(&buffer.bytes.len());
        let at = self.buffers.iter().rposition(fits)?;
        let buffer = self.buffers.remove(at).bytes;
        self.bytes -= buffer.len();
        Some(buffer)
    }

    /// Adds a buffer to the pool. If the pool is full, frees the buffer and returns `false`.
    fn put(&mut self, bytes: Vec<u8>, max_bytes: usize) -> bool {
        let fits = self.bytes + bytes.len() <= max_bytes;
        if fits {
            self.bytes += bytes.len();
            self.buffers.push(IdleBuffer {
                bytes,
                unused_checks: 0,
            });
        }
        fits
    }

    /// Removes the buffers that were not used since the last check, except as many as the traffic
    /// would fill before they expire. The broker has moved `moved_bytes` since that check.
    fn check(&mut self, moved_bytes: u64) -> Vec<IdleBuffer> {
        let needed_bytes = moved_bytes.saturating_mul(MAX_UNUSED_CHECKS);
        let mut count = 0;
        for buffer in &mut self.buffers {
            let is_spare = buffer.unused_checks > 0 && self.bytes as u64 > needed_bytes;
            if is_spare || buffer.unused_checks >= MAX_UNUSED_CHECKS {
                self.bytes -= buffer.bytes.len();
                count += 1;
            }
            buffer.unused_checks += 1;
        }
        self.buffers.drain(..count).collect()
    }
}

impl Buffer {
    /// Returns `len` zeros that belong to no pool.
    pub fn unpooled(len: usize) -> Self {
        Self {
            allocation: vec![0; len],
            used: 0..len,
            pool: Weak::new(),
        }
    }

    /// Returns the bytes to fill.
    pub fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.allocation[self.used.clone()]
    }

    /// Returns the memory that the buffer takes.
    pub fn allocated_bytes(&self) -> usize {
        self.allocation.len()
    }

    /// Converts the buffer to `Bytes`. It returns to the pool when the last reference is dropped.
    pub fn freeze(mut self) -> Bytes {
        if self.pool.strong_count() == 0 {
            return Bytes::from(std::mem::take(&mut self.allocation)).slice(self.used.clone());
        }
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.allocation[self.used.clone()]
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if let Some(shared) = self.pool.upgrade() {
            shared.put(std::mem::take(&mut self.allocation));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;
    const MAX_IDLE_BYTES: usize = 24 * MIB;
    /// Other tests move bytes, so only this time frees all buffers for certain.
    const LONG: Duration = CHECK_INTERVAL.saturating_mul(MAX_UNUSED_CHECKS as u32 + 2);

    #[tokio::test(start_paused = true)]
    async fn buffer_is_pooled_after_the_last_drop_and_freed_when_idle() {
        let pool = BufferPool::new(MAX_IDLE_BYTES, Clock::system());
        let mut buffer = pool.take(4 * MIB - 5);
        buffer.bytes_mut().fill(7);
        let place = buffer.as_ref().as_ptr();
        let bytes = buffer.freeze();
        let part = bytes.slice(10..20);
        drop(bytes);
        assert_eq!((pool.idle_bytes(), &part[..2]), (0, &[7, 7][..]));
        drop(part);
        assert_eq!(pool.idle_bytes(), 4 * MIB);

        // A much smaller read does not reuse the buffer, but a read of similar size does.
        drop(pool.take(2 * MIB));
        assert_eq!(pool.idle_bytes(), 6 * MIB);
        let again = pool.take(4 * MIB - 300_000);
        assert_eq!(again.as_ref().as_ptr(), place);
        assert_eq!(again.as_ref().len(), 4 * MIB - 300_000);
        drop(again);

        tokio::time::sleep(LONG).await;
        assert_eq!(pool.idle_bytes(), 0);
        // The cleanup task starts again, also from a thread without a runtime.
        let buffer = pool.take(MIB);
        std::thread::spawn(|| drop(buffer)).join().unwrap();
        assert_eq!(pool.idle_bytes(), MIB);
        tokio::time::sleep(LONG).await;
        assert_eq!(pool.idle_bytes(), 0);
    }

    #[test]
    fn unused_buffers_stay_only_while_the_traffic_needs_them() {
        let mut idle = Idle::default();
        for _ in 0..10 {
            idle.put(vec![0; 300], usize::MAX);
        }
        let mut after = |moved_bytes| {
            idle.check(moved_bytes);
            // A small upload uses one buffer between any two checks.
            let used = idle.take(300).unwrap();
            idle.put(used, usize::MAX);
            idle.bytes
        };
        assert_eq!([0, 100, 100, 40].map(&mut after), [3000, 3000, 3000, 1200]);
        assert_eq!([100; 26].map(&mut after), [1200; 26]);
        assert_eq!(after(100), 300);
        assert_eq!([0, 0].map(|moved| idle.check(moved).len()), [0, 1]);
    }

    #[tokio::test]
    async fn pool_size_is_bounded() {
        let pool = BufferPool::new(MAX_IDLE_BYTES, Clock::system());
        let many: Vec<_> = (0..20).map(|_| pool.take(8 * MIB)).collect();
        drop(many);
        assert_eq!(pool.idle_bytes(), MAX_IDLE_BYTES);
    }

    #[tokio::test]
    async fn small_buffers_and_buffers_of_a_dropped_pool_are_not_pooled() {
        let pool = BufferPool::new(MAX_IDLE_BYTES, Clock::system());
        let mut small = pool.take_unaligned(100);
        small.bytes_mut().fill(7);
        assert_eq!(small.freeze()[..], [7; 100]);
        assert_eq!(pool.idle_bytes(), 0);
        let buffer = pool.take(MIB + 1);
        drop(pool);
        assert_eq!(buffer.freeze().len(), MIB + 1);
    }
}
