//! A pool of reusable buffers for downloads and uploads.
//!
//! Getting fresh pages from the kernel costs more than copying data into them, and a consumer of
//! tiered data needs many large buffers. A buffer therefore returns to the pool when its last
//! reader drops it. The pool is bounded, and it is emptied when reads stop.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_env::Clock;

/// Reads below this size bypass the pool.
const MIN_POOLED_BYTES: usize = 256 << 10;
/// Buffer sizes are rounded up to a multiple of this, so that similar reads can reuse a buffer.
const STEP_BYTES: usize = 256 << 10;
const PAGE_BYTES: usize = 4096;
/// A piece of an upload with this size in bytes uses one pooled buffer.
pub const UPLOAD_PIECE_BYTES: usize = STEP_BYTES - PAGE_BYTES;
/// From this pool size, the broker has memory to spare for the unused parts of huge pages.
const HUGE_PAGES_FROM_BYTES: usize = 32 << 20;
/// How long an unused pool keeps its buffers.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// A bounded pool of read buffers.
#[derive(Debug, Clone)]
pub(crate) struct BufferPool {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    idle: Mutex<Idle>,
    max_idle_bytes: usize,
    clock: Clock,
}

#[derive(Debug, Default)]
struct Idle {
    buffers: Vec<Vec<u8>>,
    bytes: usize,
    /// Whether the pool has been unused since the cleanup task last checked it.
    untouched: bool,
    has_cleanup_task: bool,
}

/// A buffer being filled.
#[derive(Debug, Default)]
pub(crate) struct ReadBuffer {
    /// The allocation. Only its first `len` bytes are used.
    bytes: Vec<u8>,
    len: usize,
    pool: Weak<Shared>,
}

impl BufferPool {
    pub(crate) fn new(max_idle_bytes: usize, clock: Clock) -> Self {
        let idle = Mutex::default();
        let shared = Arc::new(Shared {
            idle,
            max_idle_bytes,
            clock,
        });
        Self { shared }
    }

    /// Returns a buffer of `len` bytes with arbitrary content. Must be called within a tokio
    /// runtime.
    pub(crate) fn take(&self, len: usize) -> ReadBuffer {
        if len < MIN_POOLED_BYTES {
            return ReadBuffer {
                bytes: vec![0; len],
                len,
                pool: Weak::new(),
            };
        }
        let size = len.next_multiple_of(STEP_BYTES);
        let bytes = self.shared.idle.lock().take(size);
        ReadBuffer {
            bytes: bytes.unwrap_or_else(|| match self.shared.max_idle_bytes {
                HUGE_PAGES_FROM_BYTES.. => strandline_env::huge_pages::allocate(size),
                _ => vec![0; size],
            }),
            len,
            pool: Arc::downgrade(&self.shared),
        }
    }

    /// Returns the `len` bytes that `fill` writes. They start in the middle of a page.
    ///
    /// TLS copies each record to five bytes after the start of a page. From the start of another page,
    /// that copy takes five times as long on AMD processors.
    pub(crate) fn fill_for_upload<E>(
        &self,
        len: usize,
        fill: impl FnOnce(&mut [u8]) -> Result<(), E>,
    ) -> Result<Bytes, E> {
        let mut buffer = self.take(len + PAGE_BYTES);
        let used = PAGE_BYTES / 2..PAGE_BYTES / 2 + len;
        fill(&mut buffer.bytes_mut()[used.clone()])?;
        Ok(buffer.freeze().slice(used))
    }

    /// Spawns a task that frees the idle buffers once the pool is unused, and then exits.
    fn spawn_cleanup(shared: &Arc<Shared>) {
        let clock = shared.clock.clone();
        let shared = Arc::downgrade(shared);
        strandline_env::spawn("free idle buffers", async move {
            loop {
                clock.sleep(IDLE_TIMEOUT).await;
                let Some(shared) = shared.upgrade() else {
                    return;
                };
                if !shared.idle.lock().retain_if_used() {
                    return;
                }
            }
        });
    }
}

impl Idle {
    fn take(&mut self, size: usize) -> Option<Vec<u8>> {
        self.untouched = false;
        // Accept a buffer that is up to 25% larger than requested. No memory budget counts the
        // excess, so it must stay small.
        let fits = |have: usize| have >= size && have - size <= size / 4;
        let at = self.buffers.iter().rposition(|buffer| fits(buffer.len()))?;
        let buffer = self.buffers.swap_remove(at);
        self.bytes -= buffer.len();
        Some(buffer)
    }

    /// Adds a buffer to the pool. If the pool is full, frees the buffer and returns `false`.
    fn put(&mut self, buffer: Vec<u8>, max_bytes: usize) -> bool {
        self.untouched = false;
        let fits = self.bytes + buffer.len() <= max_bytes;
        if fits {
            self.bytes += buffer.len();
            self.buffers.push(buffer);
        }
        fits
    }

    fn retain_if_used(&mut self) -> bool {
        if self.untouched {
            *self = Self::default();
            return false;
        }
        self.untouched = true;
        true
    }
}

impl ReadBuffer {
    /// Returns the bytes to fill.
    pub(crate) fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.bytes[..self.len]
    }

    /// Converts the buffer to `Bytes`. It returns to the pool when the last reference is dropped.
    pub(crate) fn freeze(self) -> Bytes {
        if self.pool.strong_count() == 0 {
            let mut this = self;
            this.bytes.truncate(this.len);
            return std::mem::take(&mut this.bytes).into();
        }
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for ReadBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

impl Drop for ReadBuffer {
    fn drop(&mut self) {
        let Some(shared) = self.pool.upgrade() else {
            return;
        };
        let mut idle = shared.idle.lock();
        let kept = idle.put(std::mem::take(&mut self.bytes), shared.max_idle_bytes);
        // This may run outside a runtime. In that case a later drop starts the cleanup task.
        if kept && !idle.has_cleanup_task && tokio::runtime::Handle::try_current().is_ok() {
            idle.has_cleanup_task = true;
            drop(idle);
            BufferPool::spawn_cleanup(&shared);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;
    const MAX_IDLE_BYTES: usize = 64 * MIB;

    fn idle_bytes(pool: &BufferPool) -> usize {
        pool.shared.idle.lock().bytes
    }

    #[tokio::test(start_paused = true)]
    async fn buffer_is_pooled_after_the_last_drop_and_freed_when_idle() {
        let pool = BufferPool::new(MAX_IDLE_BYTES, Clock::system());
        let mut buffer = pool.take(4 * MIB - 5);
        buffer.bytes_mut().fill(7);
        let place = buffer.as_ref().as_ptr();
        let bytes = buffer.freeze();
        let part = bytes.slice(10..20);
        drop(bytes);
        assert_eq!((idle_bytes(&pool), &part[..2]), (0, &[7, 7][..]));
        drop(part);
        assert_eq!(idle_bytes(&pool), 4 * MIB);

        // A much smaller read does not reuse the buffer, but a read of similar size does.
        drop(pool.take(2 * MIB));
        assert_eq!(idle_bytes(&pool), 6 * MIB);
        let again = pool.take(4 * MIB - 300_000);
        assert_eq!(again.as_ref().as_ptr(), place);
        assert_eq!(again.as_ref().len(), 4 * MIB - 300_000);
        drop(again);

        tokio::time::sleep(IDLE_TIMEOUT * 3).await;
        assert_eq!(idle_bytes(&pool), 0);
        // The cleanup task starts again.
        drop(pool.take(MIB));
        assert_eq!(idle_bytes(&pool), MIB);
        tokio::time::sleep(IDLE_TIMEOUT * 3).await;
        assert_eq!(idle_bytes(&pool), 0);
    }

    #[tokio::test]
    async fn pool_size_is_bounded() {
        let pool = BufferPool::new(MAX_IDLE_BYTES, Clock::system());
        let many: Vec<_> = (0..20).map(|_| pool.take(8 * MIB)).collect();
        drop(many);
        assert_eq!(idle_bytes(&pool), MAX_IDLE_BYTES);
    }

    #[tokio::test]
    async fn small_buffers_and_buffers_of_a_dropped_pool_are_not_pooled() {
        let pool = BufferPool::new(MAX_IDLE_BYTES, Clock::system());
        let small = pool.take(100);
        drop(small.freeze());
        assert_eq!(idle_bytes(&pool), 0);
        let buffer = pool.take(MIB + 1);
        drop(pool);
        assert_eq!(buffer.freeze().len(), MIB + 1);
    }
}
