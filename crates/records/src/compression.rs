//! A common interface to all compression codecs, with a size limit on every decompression (P-32,
//! P-33, P-42).
//!
//! A decoder produces its output in pieces, so a reader does not need the whole batch in memory.
//! Memory use depends on the actual output and never on an unchecked size in a header.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

mod buffer;
mod decoding;
mod gzip;
mod lz4;
mod snappy;
mod zstd;

use crate::codec::Compression;
use crate::compression::decoding::CodecError;
use crate::error::BatchError;
pub(crate) use buffer::Buffer;
pub(crate) use lz4::with_right_checksum as with_right_lz4_checksum;

/// Decompresses `data`. Fails if the output would exceed `max` bytes, or if the input is corrupt or
/// has trailing bytes.
pub fn decompress(codec: Compression, data: &[u8], max: usize) -> Result<Vec<u8>, BatchError> {
    let mut decoder = Decoder::new(codec, data, max)?;
    let mut buffer = Buffer::new();
    let mut out = Vec::new();
    while decoder.read_more(&mut buffer)? {
        let piece = buffer.unread();
        let consumed = piece.len();
        out.extend_from_slice(piece);
        buffer.advance(consumed);
    }
    Ok(out)
}

/// Compresses `data`. `level` is clamped to the codec's range, and `None` selects its default.
/// Snappy and LZ4 have only one level.
pub fn compress(
    codec: Compression,
    level: Option<i32>,
    data: &[u8],
) -> Result<Vec<u8>, BatchError> {
    let mut encoder = Encoder::new(codec, level, Some(data.len()))?;
    encoder.write(data)?;
    encoder.finish()
}

/// A streaming decoder with a limit on its total output.
pub(crate) struct Decoder<'a> {
    codec: Compression,
    inner: Inner<'a>,
    left: usize,
    max: usize,
}

enum Inner<'a> {
    Plain(&'a [u8]),
    Gzip(gzip::Decoder<'a>),
    Snappy(snappy::Decoder<'a>),
    Lz4(lz4::Decoder<'a>),
    Zstd(zstd::Decoder<'a>),
}

impl<'a> Decoder<'a> {
    /// Creates a decoder that produces at most `max` bytes.
    pub(crate) fn new(codec: Compression, data: &'a [u8], max: usize) -> Result<Self, BatchError> {
        let inner = match codec {
            Compression::None => Ok(Inner::Plain(data)),
            Compression::Gzip => Ok(Inner::Gzip(gzip::Decoder::new(data))),
            Compression::Snappy => Ok(Inner::Snappy(snappy::Decoder::new(data))),
            Compression::Lz4 => lz4::Decoder::new(data).map(Inner::Lz4),
            Compression::Zstd => zstd::Decoder::new(data).map(Inner::Zstd),
        };
        match inner {
            Ok(inner) => Ok(Self {
                codec,
                inner,
                left: max,
                max,
            }),
            Err(error) => Err(batch_error(codec, max, error)),
        }
    }

    /// Appends the next piece to `out`. At the end of the data, it appends nothing and returns
    /// false.
    pub(crate) fn read_more(&mut self, out: &mut Buffer) -> Result<bool, BatchError> {
        let before = out.unread().len();
        let more = match &mut self.inner {
            Inner::Plain(data) => {
                let more = !data.is_empty();
                if data.len() > self.left {
                    Err(CodecError::TooLarge)
                } else {
                    out.extend(data);
                    *data = &[];
                    Ok(more)
                }
            }
            Inner::Gzip(decoder) => decoder.read_more(out, self.left),
            Inner::Snappy(decoder) => decoder.read_more(out, self.left),
            Inner::Lz4(decoder) => decoder.read_more(out),
            Inner::Zstd(decoder) => decoder.read_more(out, self.left),
        };
        let more = more.map_err(|error| batch_error(self.codec, self.max, error))?;
        match self.left.checked_sub(out.unread().len() - before) {
            Some(left) => self.left = left,
            None => return Err(BatchError::DecompressedTooLarge { max: self.max }),
        }
        Ok(more)
    }
}

fn batch_error(codec: Compression, max: usize, error: CodecError) -> BatchError {
    match error {
        CodecError::TooLarge => BatchError::DecompressedTooLarge { max },
        CodecError::Corrupt(reason) => BatchError::Decompress { codec, reason },
    }
}

/// A streaming encoder.
pub(crate) struct Encoder {
    codec: Compression,
    inner: EncoderInner,
}

enum EncoderInner {
    Plain(Vec<u8>),
    Gzip(gzip::Encoder),
    Snappy(Box<snappy::Encoder>),
    Lz4(lz4::Encoder),
    Zstd(zstd::Encoder),
}

impl Encoder {
    /// Creates an encoder. `size` is the exact input size, if known.
    pub(crate) fn new(
        codec: Compression,
        level: Option<i32>,
        size: Option<usize>,
    ) -> Result<Self, BatchError> {
        let inner = match codec {
            Compression::None => EncoderInner::Plain(Vec::with_capacity(size.unwrap_or(0))),
            Compression::Gzip => EncoderInner::Gzip(gzip::encoder(level)),
            Compression::Snappy => EncoderInner::Snappy(Box::default()),
            Compression::Lz4 => EncoderInner::Lz4(lz4::encoder()),
            Compression::Zstd => {
                EncoderInner::Zstd(zstd::encoder(level, size).map_err(|e| failed(codec, &e))?)
            }
        };
        Ok(Self { codec, inner })
    }

    /// Compresses more bytes.
    pub(crate) fn write(&mut self, data: &[u8]) -> Result<(), BatchError> {
        use std::io::Write;
        match &mut self.inner {
            EncoderInner::Plain(out) => {
                out.extend_from_slice(data);
                Ok(())
            }
            EncoderInner::Gzip(encoder) => encoder.write_all(data),
            EncoderInner::Snappy(encoder) => encoder.write(data),
            EncoderInner::Lz4(encoder) => encoder.write_all(data),
            EncoderInner::Zstd(encoder) => encoder.write_all(data),
        }
        .map_err(|error| failed(self.codec, &error))
    }

    /// Returns the size of the output so far. The codec may have buffered more.
    pub(crate) fn output_len(&self) -> usize {
        match &self.inner {
            EncoderInner::Plain(out) => out.len(),
            EncoderInner::Gzip(encoder) => encoder.get_ref().len(),
            EncoderInner::Snappy(encoder) => encoder.output_len(),
            EncoderInner::Lz4(encoder) => encoder.get_ref().len(),
            EncoderInner::Zstd(encoder) => encoder.get_ref().len(),
        }
    }

    /// Finishes the stream and returns all output.
    pub(crate) fn finish(self) -> Result<Vec<u8>, BatchError> {
        match self.inner {
            EncoderInner::Plain(out) => Ok(out),
            EncoderInner::Gzip(encoder) => encoder.finish(),
            EncoderInner::Snappy(encoder) => encoder.finish(),
            EncoderInner::Lz4(encoder) => encoder.finish().map_err(std::io::Error::other),
            EncoderInner::Zstd(encoder) => encoder.finish(),
        }
        .map_err(|error| failed(self.codec, &error))
    }
}

fn failed(codec: Compression, error: &std::io::Error) -> BatchError {
    BatchError::Compress {
        codec,
        reason: error.to_string(),
    }
}

#[cfg(test)]
mod tests;
