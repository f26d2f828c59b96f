//! The socket of a client connection, with its TLS session if it has one.

use std::io;
use std::os::fd::AsFd as _;

use bytes::BytesMut;
use tokio::io::Interest;
use tokio::net::TcpStream;

use crate::encrypted::{Encrypted, RECORD_BYTES};

/// A connection that is ready for requests.
pub(crate) struct Transport {
    pub(crate) socket: TcpStream,
    /// `None` on a plain listener.
    pub(crate) tls: Option<Box<Encrypted>>,
}

impl Transport {
    /// Makes the caller's runtime watch the socket. After a failure, the previous runtime still
    /// watches it, which works but wakes more threads.
    pub(crate) fn watch_here(&mut self) {
        let copy = self.socket.as_fd().try_clone_to_owned();
        match copy.and_then(|copy| TcpStream::from_std(copy.into())) {
            Ok(socket) => self.socket = socket,
            Err(error) => tracing::debug!(%error, "cannot move a socket to other threads"),
        }
    }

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
            None => self.try_read_plain(buffer),
            Some(tls) => tls.try_read(&self.socket, buffer),
        }
    }

    /// A read that leaves room in the buffer has emptied the socket. Marking the socket as not
    /// readable then saves the system call that would find it empty, once per request.
    fn try_read_plain(&self, buffer: &mut BytesMut) -> io::Result<usize> {
        let mut received = None;
        // `try_io` keeps the readiness if more bytes, or the end of the input, arrive during the read.
        let result = self.socket.try_io(Interest::READABLE, || {
            let bytes = self.socket.try_read_buf(buffer)?;
            received = Some(bytes);
            match bytes > 0 && buffer.len() < buffer.capacity() {
                true => Err(io::ErrorKind::WouldBlock.into()),
                false => Ok(bytes),
            }
        });
        received.map_or(result, Ok)
    }
}

impl Drop for Transport {
    fn drop(&mut self) {
        if let Some(tls) = &self.tls {
            tls.close(&self.socket);
        }
    }
}
