//! Reads the body of a response from the store into pooled buffers.

use std::fs::File;
use std::ops::Range;

use bytes::Bytes;
use futures::StreamExt;
use object_store::{Error, GetResult, GetResultPayload};
use strandline_env::{Buffer, BufferPool};

use crate::file_reads;

/// One read of a file fills pieces until it has this size, or `MAX_FILE_PIECES`.
const FILE_READ_BYTES: usize = 4 << 20;
const MAX_FILE_PIECES: usize = 64;

/// Reads all of `result`. Fails if the store fails or the body does not have the announced length.
pub(crate) async fn collect(result: GetResult, pool: &BufferPool) -> Result<Bytes, Error> {
    let mut whole = Bytes::new();
    collect_pieces(result, pool, &[], |bytes| whole = bytes).await?;
    Ok(whole)
}

/// Reads all of `result` and calls `deliver` as soon as each piece has arrived. The last of the
/// `sizes` repeats, and the last piece may be shorter. Without sizes, there is one piece. Fails like
/// [`collect`], possibly after some pieces were delivered.
pub(crate) async fn collect_pieces(
    result: GetResult,
    pool: &BufferPool,
    sizes: &[u64],
    deliver: impl FnMut(Bytes),
) -> Result<(), Error> {
    let range = result.range;
    let pieces = Pieces::new(&range, pool, sizes, deliver);
    match result.payload {
        GetResultPayload::File(file, _) => pieces.read_file(file, range.start).await,
        GetResultPayload::Stream(body) => pieces.read_stream(body).await,
    }
}

/// Splits a body into pieces.
struct Pieces<'a, F> {
    pool: &'a BufferPool,
    sizes: &'a [u64],
    /// Number of delivered pieces.
    count: usize,
    /// Number of body bytes that follow the current piece.
    remaining: usize,
    /// Size of the current piece.
    size: usize,
    /// Buffer of the current piece. It is allocated only when bytes must be copied into it.
    current: Option<Buffer>,
    filled: usize,
    /// Whether the requested range is empty. An empty range yields one empty piece.
    is_empty: bool,
    deliver: F,
}

impl<'a, F: FnMut(Bytes)> Pieces<'a, F> {
    fn new(range: &Range<u64>, pool: &'a BufferPool, sizes: &'a [u64], deliver: F) -> Self {
        let all = saturated(range.end.saturating_sub(range.start));
        let first = all.min(piece_size(sizes, 0));
        Self {
            pool,
            sizes,
            count: 0,
            remaining: all - first,
            size: first,
            current: None,
            filled: 0,
            is_empty: all == 0,
            deliver,
        }
    }

    /// Delivers the current piece. Returns `false` if it was the last.
    fn next(&mut self, piece: Bytes) -> bool {
        (self.deliver)(piece);
        self.count += 1;
        self.size = self.remaining.min(piece_size(self.sizes, self.count));
        self.remaining -= self.size;
        self.filled = 0;
        self.size > 0
    }

    fn next_copied(&mut self) -> bool {
        let piece = self.current.take().map_or_else(Bytes::new, Buffer::freeze);
        self.next(piece)
    }

    async fn read_file(mut self, file: File, mut at: u64) -> Result<(), Error> {
        let file = std::sync::Arc::new(file);
        loop {
            let file = file.clone();
            let mut buffers = self.next_buffers();
            let read = move || read_exact(&file, at, &mut buffers).map(|()| buffers);
            for buffer in strandline_env::spawn_blocking(read).await?? {
                at += self.size as u64;
                if !self.next(buffer.freeze()) {
                    return Ok(());
                }
            }
        }
    }

    /// Returns buffers for the current piece, and for the later ones that share its read.
    fn next_buffers(&self) -> Vec<Buffer> {
        let mut buffers = vec![self.pool.take(self.size)];
        let mut bytes = self.size;
        let all = self.size + self.remaining;
        while bytes < all.min(FILE_READ_BYTES) && buffers.len() < MAX_FILE_PIECES {
            let size = piece_size(self.sizes, self.count + buffers.len()).min(all - bytes);
            buffers.push(self.pool.take(size));
            bytes += size;
        }
        buffers
    }

    async fn read_stream(
        mut self,
        mut body: impl futures::Stream<Item = Result<Bytes, Error>> + Unpin,
    ) -> Result<(), Error> {
        let mut has_more = self.size > 0;
        while let Some(part) = body.next().await {
            let mut part = part?;
            while !part.is_empty() {
                if !has_more {
                    return Err(wrong_length("longer"));
                }
                let size = part.len().min(self.size - self.filled);
                let here = part.split_to(size);
                // A body that arrives at once needs no copy. A piece does, because it may be cached,
                // and would keep the connection's larger buffer in memory.
                has_more = if size == self.size && self.sizes.is_empty() {
                    self.next(here)
                } else {
                    self.copy(&here)
                };
            }
        }
        if has_more {
            return Err(wrong_length("shorter"));
        }
        if self.is_empty {
            self.next(Bytes::new());
        }
        Ok(())
    }

    /// Appends to the current piece. Returns `false` once the last piece is full.
    fn copy(&mut self, bytes: &[u8]) -> bool {
        let pool = self.pool;
        let size = self.size;
        let piece = self.current.get_or_insert_with(|| pool.take(size));
        let end = self.filled + bytes.len();
        if let Some(room) = piece.bytes_mut().get_mut(self.filled..end) {
            room.copy_from_slice(bytes);
        }
        self.filled = end;
        end < self.size || self.next_copied()
    }
}

fn saturated(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

fn piece_size(sizes: &[u64], number: usize) -> usize {
    let size = sizes.get(number).or(sizes.last());
    size.map_or(usize::MAX, |size| saturated(*size).max(1))
}

fn read_exact(file: &File, at: u64, buffers: &mut [Buffer]) -> Result<(), Error> {
    let mut into: Vec<_> = buffers.iter_mut().map(Buffer::bytes_mut).collect();
    file_reads::read_exact(file, at, &mut into).map_err(|source| Error::Generic {
        store: "LocalFileSystem",
        source: Box::new(source),
    })
}

/// Creates the error for a body of the wrong length. The request must be retried, so this is not an
/// `io::Error`, which would be classified as a local disk failure.
fn wrong_length(how: &str) -> Error {
    Error::Generic {
        store: "the store",
        source: format!("the response is {how} than its announced length").into(),
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use futures::stream;
    use strandline_env::Clock;

    use super::*;

    async fn pieces(len: u64, piece: u64, body: &[&'static str]) -> Result<Vec<Bytes>, Error> {
        let pool = BufferPool::new(0, Clock::system());
        let mut found = Vec::new();
        let body = stream::iter(body.iter().map(|part| Ok(Bytes::from(*part))));
        let pieces = Pieces::new(
            &(10..10 + len),
            &pool,
            std::slice::from_ref(&piece),
            |bytes| found.push(bytes),
        );
        pieces.read_stream(body).await.map(|()| found)
    }

    #[tokio::test]
    async fn parts_are_joined_and_a_wrong_length_is_an_error() {
        assert_eq!(pieces(5, 9, &["ab", "", "cde"]).await.unwrap(), ["abcde"]);
        assert_eq!(pieces(0, 9, &[]).await.unwrap(), [""]);
        let long = pieces(4, 9, &["ab", "cde"]).await.unwrap_err();
        assert!(long.to_string().contains("longer"), "{long}");
        let longer = pieces(4, 9, &["abcd", "e"]).await.unwrap_err();
        assert!(longer.to_string().contains("longer"), "{longer}");
        let short = pieces(6, 9, &["ab", "cde"]).await.unwrap_err();
        assert!(short.to_string().contains("shorter"), "{short}");
    }

    #[tokio::test]
    async fn piece_boundaries_do_not_depend_on_how_the_body_arrives() {
        let want = ["abc", "def", "gh"];
        let arrivals: [&[&str]; 4] = [
            &["abcdefgh"],
            &["abc", "def", "gh"],
            &["a", "b", "cdefg", "h"],
            &["abcd", "efgh"],
        ];
        for body in arrivals {
            assert_eq!(pieces(8, 3, body).await.unwrap(), want, "{body:?}");
            assert!(pieces(9, 3, body).await.is_err(), "{body:?}");
        }
        assert_eq!(pieces(6, 3, &["abcdef"]).await.unwrap(), ["abc", "def"]);
    }

    #[tokio::test]
    async fn file_is_read_in_pieces_and_a_truncated_file_is_an_error() {
        use std::io::Write;
        let pool = BufferPool::new(0, Clock::system());
        let read = async |range: Range<u64>, piece| {
            let mut file = tempfile::tempfile().unwrap();
            file.write_all(b"0123456789").unwrap();
            let mut found = Vec::new();
            let pieces = Pieces::new(&range, &pool, std::slice::from_ref(&piece), |bytes| {
                found.push(bytes)
            });
            pieces.read_file(file, range.start).await.map(|()| found)
        };
        assert_eq!(read(2..6, 100).await.unwrap(), ["2345"]);
        assert_eq!(read(2..9, 3).await.unwrap(), ["234", "567", "8"]);
        let Error::Generic { source, .. } = read(8..12, 100).await.unwrap_err() else {
            panic!("unexpected kind of error");
        };
        let source = source.downcast_ref::<io::Error>().unwrap();
        assert_eq!(source.kind(), io::ErrorKind::UnexpectedEof);
    }
}
