//! The socket of a client connection, with its TLS session if it has one.

use std::io;

use bytes::BytesMut;
use tokio::net::TcpStream;

use crate::encrypted::{Encrypted, RECORD_BYTES};
use crate::readiness::read_once;

/// A connection that is ready for requests.
pub(crate) struct Transport {
    pub(crate) socket: TcpStream,
    /// `None` on a plain listener.
    pub(crate) tls: Option<Box<Encrypted>>,
}

impl Transport {
    /// Returns `true` if the caller must read without waiting for the socket.
    pub(crate) fn has_input(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.has_input())
    }

    /// Returns the room that a buffer needs after the end of a frame. A read over TLS returns whole
    /// records, and the last one may contain the start of the next frame.
    pub(crate) fn extra_room(&self) -> usize {
        self.tls.as_ref().map_or(0, |_| 2 * RECORD_BYTES)
    }

    /// Appends input to `buffer` without waiting. Returns the number of bytes received, which is 0
    /// at the end of the input.
    pub(crate) fn try_read(&self, buffer: &mut BytesMut) -> io::Result<usize> {
        match &self.tls {
            None => read_once(&self.socket, buffer.capacity() - buffer.len(), || {
                self.socket.try_read_buf(buffer)
            }),
            Some(tls) => tls.try_read(&self.socket, buffer),
        }
    }
}

impl Drop for Transport {
    fn drop(&mut self) {
        if let Some(tls) = &self.tls {
            tls.close(&self.socket);
        }
    }
}
