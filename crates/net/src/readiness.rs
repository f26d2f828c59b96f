//! Moves a socket to another runtime, and reads it without a needless system call.

use std::io;
use std::os::fd::AsFd as _;

use tokio::io::Interest;
use tokio::net::TcpStream;

/// Makes the caller's runtime watch the socket. After a failure, the previous runtime still
/// watches it, which works but wakes more threads.
pub(crate) fn watch_here(socket: &mut TcpStream) {
    let copy = socket.as_fd().try_clone_to_owned();
    match copy.and_then(|copy| TcpStream::from_std(copy.into())) {
        Ok(moved) => *socket = moved,
        Err(error) => tracing::debug!(%error, "cannot move a socket to other threads"),
    }
}

/// Runs a `read` of up to `room` bytes, which does not wait.
///
/// A read that leaves room has emptied the socket. Marking the socket as not readable then saves the
/// system call that would find it empty, once per request.
pub(crate) fn read_once(
    socket: &TcpStream,
    room: usize,
    read: impl FnOnce() -> io::Result<usize>,
) -> io::Result<usize> {
    let mut received = None;
    // `try_io` keeps the readiness if more bytes, or the end of the input, arrive during the read.
    let result = socket.try_io(Interest::READABLE, || {
        let bytes = read()?;
        received = Some(bytes);
        match bytes > 0 && bytes < room {
            true => Err(io::ErrorKind::WouldBlock.into()),
            false => Ok(bytes),
        }
    });
    received.map_or(result, Ok)
}
