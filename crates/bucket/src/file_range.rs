//! The bytes of a request's body that stay in their file, and that each attempt reads again.
//!
//! The stores need a body's checksum before its first byte, so the caller has read the bytes once already.

use std::ops::Range;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use crc_fast::CrcAlgorithm;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use strandline_env::{BufferPool, yield_processor};

const PIECE_BYTES: u64 = BufferPool::UNALIGNED_PIECE_BYTES as u64;
/// A blocking thread reads this many pieces at a time.
const PIECES_PER_READ: usize = 4;

/// Fills a buffer from a position. It may block.
type ReadAt = dyn Fn(u64, &mut [u8]) -> io::Result<()> + Send + Sync;

/// A range of a file, and the checksum that it had at the first read.
#[derive(Clone)]
pub struct FileRange {
    /// Reads the file.
    pub read_at: Arc<ReadAt>,
    /// The positions of the bytes.
    pub positions: Range<u64>,
    /// Their CRC-32C.
    pub crc32c: u32,
}

impl FileRange {
    pub(crate) fn len(&self) -> u64 {
        self.positions.end - self.positions.start
    }

    /// Reads the bytes into small buffers. If they have changed, the stream fails before its last
    /// piece, so even a store that ignores checksums does not get the object.
    pub(crate) fn stream(&self, buffers: &BufferPool) -> BoxStream<'static, io::Result<Bytes>> {
        let reader = Reader {
            unread: self.clone(),
            buffers: buffers.clone(),
            crc: crc_fast::Digest::new(CrcAlgorithm::Crc32Iscsi),
        };
        let reads = stream::try_unfold(reader, async |mut reader| {
            if reader.unread.positions.is_empty() {
                return Ok(None);
            }
            let read = move || io::Result::Ok(Some((reader.next_pieces()?, reader)));
            strandline_env::spawn_blocking(read).await?
        });
        let pieces = reads.map_ok(|pieces| stream::iter(pieces).map(Ok));
        pieces.try_flatten().boxed()
    }
}

struct Reader {
    unread: FileRange,
    buffers: BufferPool,
    crc: crc_fast::Digest,
}

impl Reader {
    fn next_pieces(&mut self) -> io::Result<Vec<Bytes>> {
        let unread = &mut self.unread;
        let mut pieces = Vec::new();
        while pieces.len() < PIECES_PER_READ && !unread.positions.is_empty() {
            let len = unread.len().min(PIECE_BYTES);
            let mut buffer = self.buffers.take_unaligned(len as usize);
            (unread.read_at)(unread.positions.start, buffer.bytes_mut())?;
            self.crc.update(buffer.bytes_mut());
            unread.positions.start += len;
            pieces.push(buffer.freeze());
            yield_processor();
        }
        if unread.positions.is_empty() && self.crc.finalize() != u64::from(unread.crc32c) {
            return Err(io::Error::other("the bytes have changed on the disk"));
        }
        Ok(pieces)
    }
}

impl fmt::Debug for FileRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("FileRange").field(&self.positions).finish()
    }
}
