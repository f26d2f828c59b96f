//! Writes responses to a socket with vectored writes and `sendfile`; nothing is concatenated.
//!
//! File ranges arrive in the page cache, so `sendfile` does not wait for the disk. The kernel may
//! evict them while a client reads slowly, so the I/O pool then loads each piece again.
//!
//! With TLS, the writer encrypts and sends one piece at a time instead.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::sync::Arc;
use std::time::Duration;

use strandline_env::{Pool, page_cache};
use tokio::io::Interest;
use tokio::net::TcpStream;

use crate::client_timeouts::{ClientTimeouts, YieldCounter};
use crate::encrypted::{Encrypted, PIECE_BYTES};
use crate::request_memory::{FREE_BYTES, Progress, RequestMemory, Share};
use crate::response::{FileRange, Part};
use crate::transport::Transport;
use crate::writer_pace::WriterPace;

/// Maximum number of slices in one vectored write. This is Linux's limit.
const MAX_SLICES: usize = 1024;
/// Maximum number of bytes per `sendfile` call.
const MAX_SENDFILE_BYTES: usize = 1 << 20;

/// File ranges may have left the page cache after the writer has waited this long for a client.
const EVICTION_TIME: Duration = Duration::from_millis(500);

/// Response parts waiting to be written to the socket.
#[derive(Debug, Default)]
pub(crate) struct PartQueue {
    parts: VecDeque<Part>,
    /// Bytes of the first part that were already sent.
    sent: usize,
    bytes: usize,
    /// The memory reserved for the parts.
    shares: Vec<Share>,
    /// Whether the last flush was slow. The next response has waited for it.
    was_slow: bool,
    pace: WriterPace,
}

/// Sends the next piece of a range without waiting for the socket. `reload` loads the piece first.
async fn send_file(
    socket: &TcpStream,
    range: &FileRange,
    sent: usize,
    reload: Option<&Pool>,
) -> io::Result<usize> {
    let position = range.position + sent as u64;
    let len = (range.len - sent).min(MAX_SENDFILE_BYTES);
    if let Some(io) = reload {
        let file = Arc::clone(&range.file);
        // The box keeps this rare state out of every connection's task.
        let loaded = Box::pin(io.run(move || page_cache::load(&file, position, len)));
        loaded.await.map_err(io::Error::other)??;
    }
    let send = || rustix::fs::sendfile(socket, &*range.file, Some(&mut { position }), len);
    match socket.try_io(Interest::WRITABLE, || Ok(send()?))? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        sent => Ok(sent),
    }
}

impl PartQueue {
    pub(crate) fn new(pace: WriterPace) -> Self {
        Self {
            pace,
            ..Self::default()
        }
    }

    /// Appends a response. If the response is large and no memory was reserved for it, charges its
    /// size to `memory`.
    pub(crate) fn push(&mut self, parts: Vec<Part>, shares: Vec<Share>, memory: &RequestMemory) {
        let mut own_bytes = 0;
        for part in parts {
            let len = part.size_in_bytes();
            if let Part::Bytes(bytes) = &part {
                own_bytes += bytes.len();
            }
            if len > 0 {
                self.bytes += len;
                self.parts.push_back(part);
            }
        }
        if shares.is_empty() && own_bytes > FREE_BYTES {
            self.shares.push(memory.for_existing_response(own_bytes));
        }
        self.shares.extend(shares);
    }

    /// Returns the number of unsent bytes.
    pub(crate) fn len(&self) -> usize {
        self.bytes
    }

    /// Sends all parts. Fails on a socket error, a timeout from [`ClientTimeouts`], or a segment
    /// file that is shorter than its range.
    pub(crate) async fn flush(
        &mut self,
        transport: &Transport,
        timeouts: &ClientTimeouts<'_>,
        io: &Pool,
    ) -> io::Result<()> {
        let socket = &transport.socket;
        if let Some(tls) = &transport.tls {
            // The box keeps this future small for plain connections.
            return Box::pin(self.flush_encrypted(tls, socket, timeouts)).await;
        }
        // The client's progress is tracked only from the first write that would block.
        let mut progress: Option<Progress> = None;
        let mut yields = YieldCounter::default();
        let is_late = self.was_slow;
        let mut waited = Duration::ZERO;
        while let Some(first) = self.parts.front() {
            let is_plain = matches!(first, Part::Bytes(_));
            let sent = if let Part::File(range) = first {
                let reload = (is_late || waited >= EVICTION_TIME).then_some(io);
                send_file(socket, range, self.sent, reload).await
            } else if let Part::Bytes(bytes) = first
                && self.parts.len() == 1
            {
                // This system call is cheaper than a vectored write.
                socket.try_write(
                    &bytes[self.sent..bytes.len().min(self.sent + self.pace.max_bytes())],
                )
            } else {
                let mut slices = Vec::with_capacity(self.parts.len().min(16) * 2);
                self.memory_slices(&mut slices);
                socket.try_write_vectored(&slices)
            };
            match sent {
                Ok(n) => {
                    self.advance(n);
                    if let Some(progress) = &mut progress {
                        progress.record(n);
                    }
                    if is_plain && self.pace.record(n) {
                        tokio::task::yield_now().await;
                    } else {
                        yields.record(n).await;
                    }
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                    let progress = progress.get_or_insert_with(|| timeouts.progress());
                    let has_share = !self.shares.is_empty();
                    let began = timeouts.clock.instant();
                    timeouts.writable(socket, progress, has_share).await?;
                    waited += timeouts.clock.since(began);
                }
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(e),
            }
        }
        self.was_slow = waited >= EVICTION_TIME;
        self.shares.clear();
        Ok(())
    }

    async fn flush_encrypted(
        &mut self,
        tls: &Encrypted,
        socket: &TcpStream,
        timeouts: &ClientTimeouts<'_>,
    ) -> io::Result<()> {
        let mut progress: Option<Progress> = None;
        let mut yields = YieldCounter::default();
        while !self.parts.is_empty() {
            let piece = self.encrypt_piece(tls).await?;
            let mut share = None;
            loop {
                match tls.try_send(socket) {
                    Ok(0) => break,
                    Ok(n) => progress.iter_mut().for_each(|progress| progress.record(n)),
                    Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                        if piece > FREE_BYTES {
                            share.get_or_insert_with(|| timeouts.charge(piece));
                        }
                        let progress = progress.get_or_insert_with(|| timeouts.progress());
                        let has_share = share.is_some() || !self.shares.is_empty();
                        timeouts.writable(socket, progress, has_share).await?;
                    }
                    Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                    Err(e) => return Err(e),
                }
            }
            yields.record(piece).await;
        }
        self.shares.clear();
        Ok(())
    }

    /// Encrypts the next [`PIECE_BYTES`], or all parts if they are smaller. Returns the size.
    async fn encrypt_piece(&mut self, tls: &Encrypted) -> io::Result<usize> {
        let mut room = PIECE_BYTES;
        while let Some(first) = self.parts.front().filter(|_| room > 0) {
            let encrypted = if let Part::File(range) = first {
                let rest = FileRange {
                    position: range.position + self.sent as u64,
                    len: (range.len - self.sent).min(room),
                    ..range.clone()
                };
                tls.encrypt_file(&rest).await?
            } else {
                let mut slices = Vec::new();
                self.memory_slices(&mut slices);
                tls.encrypt(&slices, room)?
            };
            if encrypted == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            self.advance(encrypted);
            room -= encrypted;
        }
        Ok(PIECE_BYTES - room)
    }

    /// Collects slices of the in-memory parts before the next file range.
    fn memory_slices<'a>(&'a self, slices: &mut Vec<IoSlice<'a>>) {
        let mut skip = self.sent;
        let mut room = self.pace.max_bytes();
        for part in &self.parts {
            if slices.len() + 2 > MAX_SLICES || room == 0 {
                return;
            }
            match part {
                Part::Bytes(bytes) => {
                    let len = (bytes.len() - skip).min(room);
                    slices.push(IoSlice::new(&bytes[skip..skip + len]));
                    room -= len;
                }
                Part::Batch(batch) => {
                    let head = batch.head();
                    if skip < head.len() {
                        slices.push(IoSlice::new(&head[skip..]));
                    }
                    let body_from = skip.saturating_sub(head.len());
                    slices.push(IoSlice::new(&batch.body()[body_from..]));
                }
                Part::File(_) => return,
            }
            skip = 0;
        }
    }

    fn advance(&mut self, mut n: usize) {
        self.bytes -= n;
        while let Some(first) = self.parts.front() {
            let left = first.size_in_bytes() - self.sent;
            if n < left {
                self.sent += n;
                return;
            }
            n -= left;
            self.sent = 0;
            self.parts.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client_timeouts::InFlight;
    use bytes::Bytes;
    use std::sync::Arc;
    use strandline_env::Clock;
    use strandline_records::{Attributes, Batch, BatchHeader};
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpListener;

    fn batch(body: Vec<u8>) -> Arc<Batch> {
        let header = BatchHeader {
            base_offset: 0,
            batch_length: 0,
            partition_leader_epoch: 0,
            magic: 2,
            crc: 0,
            attributes: Attributes(0),
            last_offset_delta: 0,
            base_timestamp: 0,
            max_timestamp: 0,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            record_count: 1,
        };
        Arc::new(Batch::build(&header, body.into()))
    }

    #[tokio::test]
    async fn parts_of_all_kinds_arrive_in_order_through_a_slow_socket() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        let (server, _) = listener.accept().await.unwrap();
        let server = Transport {
            socket: server,
            tls: None,
        };
        let mut file = tempfile::tempfile().unwrap();
        let content: Vec<u8> = (0..3_000_000_u32).map(|i| (i / 7) as u8).collect();
        io::Write::write_all(&mut file, &content).unwrap();
        let file = Arc::new(file);

        let memory = RequestMemory::new(0, Clock::system());
        let in_flight = InFlight::default();
        let mut queue = PartQueue::default();
        let mut expected = Vec::new();
        for round in 0..40_usize {
            let own = Bytes::from(vec![round as u8; round * 10_000 + 1]);
            let tail = batch(vec![round as u8 ^ 0x55; round * 2000]);
            let position = round as u64 * 777;
            let len = round * 50_001;
            expected.extend_from_slice(&own);
            expected.extend_from_slice(&tail.to_bytes());
            expected.extend_from_slice(&content[position as usize..position as usize + len]);
            let slice = FileRange {
                file: Arc::clone(&file),
                position,
                len,
            };
            let parts = vec![Part::Bytes(own), Part::Batch(tail), Part::File(slice)];
            queue.push(parts, Vec::new(), &memory);
        }
        assert_eq!(queue.len(), expected.len());
        let reader = tokio::spawn(async move {
            let mut client = client;
            let mut got = Vec::new();
            client.read_to_end(&mut got).await.unwrap();
            got
        });
        let clock = Clock::system();
        let timeouts = ClientTimeouts::new(&clock, None, &memory, &in_flight);
        let io = Pool::start(&strandline_env::PoolOptions {
            name: "io",
            threads: 1,
            queue: 1,
            niceness: 0,
        });
        // The ranges then also take the path that loads them again.
        queue.was_slow = true;
        queue.flush(&server, &timeouts, &io.unwrap()).await.unwrap();
        assert_eq!((queue.len(), memory.used_bytes()), (0, 0));
        drop(server);
        assert!(reader.await.unwrap() == expected, "the bytes differ");
    }
}
