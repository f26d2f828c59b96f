//! Encrypts and decrypts the bytes of a client connection after its TLS handshake.
//!
//! Each read decrypts all complete records, so the session holds at most one partial record. The
//! socket's readiness therefore says whether there is more input, as on a plain connection.

use std::cell::RefCell;
use std::io::{self, BufRead as _, IoSlice, IoSliceMut, Write as _};
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use bytes::BytesMut;
use parking_lot::Mutex;
use rustix::io::{ReadWriteFlags, preadv2};
use rustls::ServerConnection;
use strandline_env::Pool;
use tokio::net::TcpStream;

use crate::readiness::read_once;
use crate::response::FileRange;

/// Maximum number of bytes that are read, decrypted or encrypted in one step.
pub(crate) const PIECE_BYTES: usize = 256 << 10;
/// Maximum plaintext size of a TLS record.
pub(crate) const RECORD_BYTES: usize = 16 << 10;
/// Where file data starts in [`PIECE`]. `rustls` copies it to five bytes after the start of a page. If
/// it came from the start of a page, that copy would take 17 times as long on AMD processors.
const FILE_DATA_START: usize = 2048;

thread_local! {
    /// Holds one piece during a step, so that an idle connection needs no buffer of its own.
    static PIECE: RefCell<Vec<u8>> = RefCell::new(vec![0; FILE_DATA_START + PIECE_BYTES]);
}

/// The TLS session of a connection.
pub(crate) struct Encrypted {
    /// The reader and the writer run in one task, so the lock is never contended.
    session: Mutex<ServerConnection>,
    /// Reads file ranges that are not in the page cache.
    io: Pool,
}

impl Encrypted {
    pub(crate) fn new(mut session: ServerConnection, io: Pool) -> Self {
        // The writer limits itself to one piece.
        session.set_buffer_limit(None);
        Self {
            session: Mutex::new(session),
            io,
        }
    }

    /// Returns `true` if a read would succeed without the socket. A request may have arrived with
    /// the end of the handshake, or the client may have ended the session.
    pub(crate) fn has_input(&self) -> bool {
        !self.session.lock().wants_read()
    }

    /// Appends decrypted bytes to `buffer`, possibly none. Returns 0 at the end of the input.
    ///
    /// Otherwise returns the number of bytes received, not decrypted. The caller yields based on
    /// this number, and a client can pad its records so that they contain almost nothing.
    pub(crate) fn try_read(&self, socket: &TcpStream, buffer: &mut BytesMut) -> io::Result<usize> {
        let session = &mut *self.session.lock();
        let before = buffer.len();
        if !session.wants_read() {
            take_plaintext(session, buffer);
            return Ok(buffer.len() - before);
        }
        // Leave room for the partial record of the previous read, or the buffer would grow.
        let room = (buffer.capacity() - before).saturating_sub(RECORD_BYTES);
        PIECE.with_borrow_mut(|piece| {
            let room = room.clamp(RECORD_BYTES, PIECE_BYTES);
            let received = read_once(socket, room, || socket.try_read(&mut piece[..room]))?;
            let decrypted = decrypt(session, &piece[..received], buffer);
            // Send any alert now. If the socket is full, the alert precedes the next response.
            let _ = send_records(session, socket);
            decrypted.map(|()| received)
        })
    }

    /// Encrypts at most `limit` bytes from the start of `slices`, and returns their number.
    pub(crate) fn encrypt(&self, slices: &[IoSlice<'_>], mut limit: usize) -> io::Result<usize> {
        let within = slices.iter().map_while(|slice| {
            let len = (limit > 0).then(|| slice.len().min(limit))?;
            limit -= len;
            Some(IoSlice::new(&slice[..len]))
        });
        let within: Vec<_> = within.collect();
        self.session.lock().writer().write_vectored(&within)
    }

    /// Encrypts the start of a file range, at most one piece, and returns the number of bytes.
    /// Fails if the file is shorter than the range.
    pub(crate) async fn encrypt_file(&self, range: &FileRange) -> io::Result<usize> {
        let position = range.position;
        let len = range.len.min(PIECE_BYTES);
        let cached = PIECE.with_borrow_mut(|piece| {
            let piece = &mut piece[FILE_DATA_START..];
            let into = &mut [IoSliceMut::new(&mut piece[..len])];
            // This fails instead of waiting for the disk. Some file systems always reject it.
            let read = preadv2(&*range.file, into, position, ReadWriteFlags::NOWAIT);
            let read = read.ok().filter(|read| *read > 0)?;
            Some(self.session.lock().writer().write(&piece[..read]))
        });
        if let Some(encrypted) = cached {
            return encrypted;
        }
        let file = Arc::clone(&range.file);
        let read = self.io.run(move || {
            let mut piece = vec![0; FILE_DATA_START + len];
            let read = file.read_exact_at(&mut piece[FILE_DATA_START..], position);
            read.map(|()| piece)
        });
        let piece = read.await.map_err(io::Error::other)??;
        self.session
            .lock()
            .writer()
            .write(&piece[FILE_DATA_START..])
    }

    /// Sends encrypted bytes without waiting. Returns 0 if none are left.
    pub(crate) fn try_send(&self, socket: &TcpStream) -> io::Result<usize> {
        send_records(&mut self.session.lock(), socket)
    }

    /// Notifies the client that the session ends, unless the socket is full.
    pub(crate) fn close(&self, socket: &TcpStream) {
        let session = &mut *self.session.lock();
        session.send_close_notify();
        let _ = send_records(session, socket);
    }
}

fn decrypt(
    session: &mut ServerConnection,
    mut records: &[u8],
    out: &mut BytesMut,
) -> io::Result<()> {
    // The session accepts no more bytes after the client has ended it.
    while !records.is_empty() && session.read_tls(&mut records)? > 0 {
        let processed = session.process_new_packets();
        processed.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        take_plaintext(session, out);
    }
    Ok(())
}

fn take_plaintext(session: &mut ServerConnection, out: &mut BytesMut) {
    let mut reader = session.reader();
    while let Ok(chunk @ [_, ..]) = reader.fill_buf() {
        out.extend_from_slice(chunk);
        let len = chunk.len();
        reader.consume(len);
    }
}

/// Sends a session's encrypted bytes without waiting. Returns 0 if none are left.
pub(crate) fn send_records(
    session: &mut ServerConnection,
    socket: &TcpStream,
) -> io::Result<usize> {
    session.write_tls(&mut NonBlocking(socket))
}

/// A socket whose reads and writes fail with `WouldBlock` instead of waiting.
pub(crate) struct NonBlocking<'s>(pub(crate) &'s TcpStream);

impl io::Read for NonBlocking<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(into)
    }
}

impl io::Write for NonBlocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
