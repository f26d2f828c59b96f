//! Sources and sinks for scanning records. A source supplies bytes from a slice or a streaming
//! decoder, and a sink receives the bytes that were read.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use crate::compression::{Buffer, Decoder};
use crate::error::BatchError;
use crate::walk::raw_head::RawHead;

/// Receives the bytes that a walk reads.
pub(crate) trait Sink {
    /// False if the sink ignores its input, which enables the fast path.
    const NEEDS_INPUT: bool = true;
    /// Receives the head of a new record: its length, attributes, timestamp delta and offset delta.
    /// The head is not passed to [`Sink::bytes`].
    fn head(&mut self, index: i32, head: &RawHead) -> Result<(), BatchError>;
    /// Receives the bytes after the head, in pieces.
    fn bytes(&mut self, bytes: &[u8]) -> Result<(), BatchError>;
}

/// A sink that discards its input.
pub(crate) struct NoSink;

impl Sink for NoSink {
    const NEEDS_INPUT: bool = false;

    #[inline]
    fn head(&mut self, _index: i32, _head: &RawHead) -> Result<(), BatchError> {
        Ok(())
    }

    #[inline]
    fn bytes(&mut self, _bytes: &[u8]) -> Result<(), BatchError> {
        Ok(())
    }
}

/// A source of uncompressed record bytes.
pub(super) trait Source {
    /// Returns the bytes that are available without decoding more.
    fn buffered(&self) -> &[u8];
    /// Returns at least `want` bytes without consuming them, or fewer at the end of the data.
    fn peek(&mut self, want: usize) -> Result<&[u8], BatchError>;
    /// Consumes `count` bytes that are already buffered.
    fn advance(&mut self, count: usize);
    /// Consumes `count` bytes and passes them to `sink`. Returns false if the data ends first.
    fn skip(&mut self, count: usize, sink: &mut impl Sink) -> Result<bool, BatchError>;
}

pub(super) struct SliceSource<'a>(pub(super) &'a [u8]);

impl Source for SliceSource<'_> {
    #[inline]
    fn buffered(&self) -> &[u8] {
        self.0
    }

    #[inline]
    fn peek(&mut self, _want: usize) -> Result<&[u8], BatchError> {
        Ok(self.0)
    }

    #[inline]
    fn advance(&mut self, count: usize) {
        self.0 = self.0.get(count..).unwrap_or_default();
    }

    #[inline]
    fn skip(&mut self, count: usize, sink: &mut impl Sink) -> Result<bool, BatchError> {
        let Some((now, rest)) = self.0.split_at_checked(count) else {
            return Ok(false);
        };
        sink.bytes(now)?;
        self.0 = rest;
        Ok(true)
    }
}

pub(super) struct DecoderSource<'a> {
    decoder: Decoder<'a>,
    window: Buffer,
}

impl<'a> DecoderSource<'a> {
    pub(super) fn new(decoder: Decoder<'a>) -> Self {
        Self {
            decoder,
            window: Buffer::new(),
        }
    }

    fn refill(&mut self) -> Result<bool, BatchError> {
        self.decoder.read_more(&mut self.window)
    }
}

impl Source for DecoderSource<'_> {
    #[inline]
    fn buffered(&self) -> &[u8] {
        self.window.unread()
    }

    fn peek(&mut self, want: usize) -> Result<&[u8], BatchError> {
        while self.window.unread().len() < want && self.refill()? {}
        Ok(self.window.unread())
    }

    #[inline]
    fn advance(&mut self, count: usize) {
        self.window.advance(count);
    }

    fn skip(&mut self, mut count: usize, sink: &mut impl Sink) -> Result<bool, BatchError> {
        loop {
            let unread = self.window.unread();
            let now = unread.get(..count).unwrap_or(unread);
            let passed = now.len();
            sink.bytes(now)?;
            self.advance(passed);
            count -= passed;
            if count == 0 {
                return Ok(true);
            }
            if !self.refill()? {
                return Ok(false);
            }
        }
    }
}
