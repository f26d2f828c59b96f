//! The output buffer of a decoder. Each thread reuses one buffer to avoid allocating and zeroing
//! memory for every batch.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use std::cell::Cell;

/// A thread keeps its buffer for reuse only up to this capacity. The limit leaves room for the 64
/// KiB blocks that Kafka's clients write, plus a large record that spans blocks.
const MAX_CACHED_BYTES: usize = 256 * 1024;

thread_local! {
    static CACHED: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Holds decoder output. The unread part is `bytes[begin..end]`.
pub(crate) struct Buffer {
    /// The initialised storage. It may contain stale data from another batch.
    bytes: Vec<u8>,
    begin: usize,
    end: usize,
}

impl Buffer {
    /// Creates an empty buffer that reuses this thread's allocation.
    pub(crate) fn new() -> Self {
        Self {
            bytes: CACHED.take(),
            begin: 0,
            end: 0,
        }
    }

    /// Returns the unread output.
    #[inline]
    pub(crate) fn unread(&self) -> &[u8] {
        self.bytes.get(self.begin..self.end).unwrap_or_default()
    }

    /// Consumes up to `count` bytes.
    #[inline]
    pub(crate) fn advance(&mut self, count: usize) {
        self.begin = self.end.min(self.begin.saturating_add(count));
    }

    /// Returns `size` writable bytes after the output. Call [`Self::grow`] with the number of bytes
    /// written.
    pub(super) fn room(&mut self, size: usize) -> &mut [u8] {
        self.bytes.copy_within(self.begin..self.end, 0);
        self.end -= self.begin;
        self.begin = 0;
        let all = self.end + size;
        if self.bytes.len() < all {
            self.bytes.resize(all, 0);
        }
        self.bytes.get_mut(self.end..all).unwrap_or_default()
    }

    /// Marks `count` more bytes as output, up to the end of the storage.
    pub(super) fn grow(&mut self, count: usize) {
        self.end = self.bytes.len().min(self.end + count);
    }

    /// Appends bytes.
    pub(super) fn extend(&mut self, bytes: &[u8]) {
        self.room(bytes.len()).copy_from_slice(bytes);
        self.grow(bytes.len());
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if self.bytes.capacity() <= MAX_CACHED_BYTES {
            CACHED.set(std::mem::take(&mut self.bytes));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Buffer {
        /// Creates an empty buffer without reusing an allocation.
        pub(crate) fn fresh() -> Self {
            Self {
                bytes: Vec::new(),
                begin: 0,
                end: 0,
            }
        }

        pub(crate) fn capacity(&self) -> usize {
            self.bytes.capacity()
        }
    }

    #[test]
    fn buffer_returns_exactly_the_unread_output() {
        let mut buffer = Buffer::fresh();
        buffer.extend(b"abcdef");
        buffer.advance(4);
        buffer.extend(b"gh");
        assert_eq!(buffer.unread(), b"efgh");
        buffer.advance(9);
        assert_eq!(buffer.unread(), b"");
        buffer.room(4).copy_from_slice(b"ijkl");
        assert_eq!(buffer.unread(), b"", "reserved bytes are not output yet");
        buffer.grow(2);
        assert_eq!(buffer.unread(), b"ij");
        buffer.grow(100);
        assert!(
            buffer.unread().starts_with(b"ij"),
            "growth stops at the end of the storage"
        );
    }

    #[test]
    fn thread_reuses_only_small_buffers() {
        CACHED.set(Vec::new());
        Buffer::fresh().room(MAX_CACHED_BYTES + 1);
        assert_eq!(Buffer::new().capacity(), 0);
        let mut buffer = Buffer::fresh();
        buffer.extend(&[1; 1000]);
        drop(buffer);
        let mut buffer = Buffer::new();
        assert!(buffer.unread().is_empty());
        assert_eq!(buffer.room(1000), [1; 1000]);
    }
}
