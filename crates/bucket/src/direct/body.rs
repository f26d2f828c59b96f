//! A response body that is read from the socket directly into pooled buffers.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use http_body::{Body, Frame, SizeHint};
use object_store::client::{HttpError, HttpErrorKind};

use super::connection::{Connection, Connections};
use crate::buffers::{BufferPool, ReadBuffer};

/// The body is yielded in pieces of this size. The cold tier reads chunks of the same size, so it
/// can use each piece without copying.
const PIECE_BYTES: u64 = 4 << 20;
/// Maximum size of one read from the socket. Other threads can run between two reads.
const READ_BYTES: usize = 64 << 10;

/// An HTTP body that yields pooled buffers.
#[derive(Debug)]
pub(super) struct DirectBody {
    /// `None` once the body has ended or failed.
    connection: Option<Connection>,
    /// Number of body bytes that follow the current piece.
    left: u64,
    piece: Option<ReadBuffer>,
    filled: usize,
    pool: BufferPool,
    /// The pool to return the connection to, if it can be reused.
    return_to: Option<Arc<Connections>>,
}

impl DirectBody {
    pub(super) fn new(
        connection: Connection,
        bytes: u64,
        pool: &BufferPool,
        return_to: Option<Arc<Connections>>,
    ) -> Self {
        Self {
            connection: Some(connection),
            left: bytes,
            piece: None,
            filled: 0,
            pool: pool.clone(),
            return_to,
        }
    }

    /// Fills the current piece.
    fn poll_fill(
        connection: &mut Connection,
        piece: &mut [u8],
        filled: &mut usize,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        while let Some(room) = piece.get_mut(*filled..).filter(|room| !room.is_empty()) {
            if !connection.rest.is_empty() {
                let size = room.len().min(connection.rest.len());
                room[..size].copy_from_slice(&connection.rest[..size]);
                connection.rest.advance(size);
                *filled += size;
                continue;
            }
            let size = room.len().min(READ_BYTES);
            match connection.socket.try_read(&mut room[..size]) {
                Ok(0) => return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into())),
                Ok(size) => {
                    *filled += size;
                    strandline_env::yield_processor();
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                    ready!(connection.socket.poll_read_ready(cx))?;
                }
                Err(e) => return Poll::Ready(Err(e)),
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Returns the connection to the pool, unless the store sent more than it announced.
    fn end(&mut self) {
        if let (Some(connection), Some(return_to)) = (self.connection.take(), self.return_to.take())
            && connection.rest.is_empty()
        {
            return_to.keep(connection);
        }
    }
}

impl Body for DirectBody {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        let this = self.get_mut();
        let Some(connection) = &mut this.connection else {
            return Poll::Ready(None);
        };
        if this.piece.is_none() && this.left == 0 {
            this.end();
            return Poll::Ready(None);
        }
        let piece = this.piece.get_or_insert_with(|| {
            let size = this.left.min(PIECE_BYTES);
            this.left -= size;
            this.pool.take(usize::try_from(size).unwrap_or(usize::MAX))
        });
        let filled = Self::poll_fill(connection, piece.bytes_mut(), &mut this.filled, cx);
        if let Err(error) = ready!(filled) {
            this.connection = None;
            let error = HttpError::new(HttpErrorKind::Interrupted, error);
            return Poll::Ready(Some(Err(error)));
        }
        this.filled = 0;
        let bytes = this.piece.take().map(ReadBuffer::freeze);
        if this.left == 0 {
            this.end();
        }
        Poll::Ready(bytes.map(|bytes| Ok(Frame::data(bytes))))
    }

    fn size_hint(&self) -> SizeHint {
        let begun = self.piece.as_ref().map_or(0, |piece| piece.as_ref().len());
        SizeHint::with_exact(self.left + begun as u64)
    }
}
