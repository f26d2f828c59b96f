//! A socket that follows its task to another runtime.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::runtime::{Handle, Id};

use crate::readiness::watch_here;

/// A socket that is watched by the runtime that polls it. Only one task may use it, because a move drops its wakers.
#[derive(Debug)]
pub(super) struct MovableSocket {
    socket: TcpStream,
    runtime: Id,
}

impl MovableSocket {
    /// Wraps a socket of the caller's runtime.
    pub(super) fn new(socket: TcpStream) -> Self {
        Self {
            socket,
            runtime: Handle::current().id(),
        }
    }

    fn here(&mut self) -> Pin<&mut TcpStream> {
        let runtime = Handle::current().id();
        if std::mem::replace(&mut self.runtime, runtime) != runtime {
            watch_here(&mut self.socket);
        }
        Pin::new(&mut self.socket)
    }
}

impl AsyncRead for MovableSocket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.get_mut().here().poll_read(context, buffer)
    }
}

impl AsyncWrite for MovableSocket {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.get_mut().here().poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.get_mut().here().poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().socket).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().socket).poll_shutdown(context)
    }
}
