//! A non-blocking socket for the benchmarks that buffers partly sent and partly received frames.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};

use bytes::{Buf, Bytes, BytesMut};
use rustix::event::PollFlags;

use crate::Outcome;

const READ_BYTES: usize = 64 << 10;
/// Upper bound for the size of any frame in these benchmarks.
const MAX_FRAME_BYTES: usize = 2 << 20;

/// A non-blocking connection, used by the benchmark clients and by `bench-latency floor`.
#[derive(Debug)]
pub struct Connection {
    socket: TcpStream,
    unsent: BytesMut,
    received: BytesMut,
}

impl Connection {
    /// Connects to a broker, blocking until the connection is established.
    pub fn open(broker: SocketAddr) -> Outcome<Self> {
        Self::new(TcpStream::connect(broker)?)
    }

    /// Wraps a connected socket.
    pub fn new(socket: TcpStream) -> Outcome<Self> {
        socket.set_nodelay(true)?;
        socket.set_nonblocking(true)?;
        Ok(Self {
            socket,
            unsent: BytesMut::new(),
            received: BytesMut::new(),
        })
    }

    /// Sends a frame, and buffers the bytes that the socket does not accept yet.
    pub fn send(&mut self, mut frame: Bytes) -> Outcome<()> {
        if self.unsent.is_empty() {
            let sent = self.write(&frame)?;
            frame.advance(sent);
        }
        self.unsent.extend_from_slice(&frame);
        Ok(())
    }

    /// Sends as many buffered bytes as the socket accepts.
    pub fn flush(&mut self) -> Outcome<()> {
        let bytes = std::mem::take(&mut self.unsent);
        let sent = self.write(&bytes)?;
        self.unsent = bytes;
        self.unsent.advance(sent);
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> Outcome<usize> {
        let mut sent = 0;
        while let Some(rest) = bytes.get(sent..).filter(|rest| !rest.is_empty()) {
            match self.socket.write(rest) {
                Ok(0) => return Err("the socket accepts no more bytes".into()),
                Ok(n) => sent += n,
                Err(e) if e.kind() == ErrorKind::WouldBlock => break,
                Err(e) if e.kind() == ErrorKind::Interrupted => {}
                Err(e) => return Err(e.into()),
            }
        }
        Ok(sent)
    }

    /// Reads from the socket once. The next poll reports any remaining data.
    pub fn receive(&mut self, read_buffer: &mut [u8]) -> Outcome<()> {
        match self.socket.read(read_buffer) {
            Ok(0) => Err("the other side closed the connection".into()),
            Ok(n) => {
                self.received
                    .extend_from_slice(read_buffer.get(..n).unwrap_or_default());
                Ok(())
            }
            Err(e) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(()),
            Err(e) => Err(e.into()),
        }
    }

    /// Returns the next complete frame, without its length prefix.
    pub fn next_frame(&mut self) -> Outcome<Option<Bytes>> {
        let Some(length) = self.received.first_chunk::<4>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes(*length) as usize;
        if length > MAX_FRAME_BYTES {
            return Err(format!("frame of {length} bytes is too large").into());
        }
        if self.received.len() < 4 + length {
            return Ok(None);
        }
        self.received.advance(4);
        Ok(Some(self.received.split_to(length).freeze()))
    }

    /// Returns the events to poll for.
    pub fn interest(&self) -> PollFlags {
        if self.unsent.is_empty() {
            PollFlags::IN
        } else {
            PollFlags::IN | PollFlags::OUT
        }
    }

    /// Allocates a buffer for [`Connection::receive`]. All connections can share it.
    pub fn read_buffer() -> Vec<u8> {
        vec![0; READ_BYTES]
    }
}

impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
