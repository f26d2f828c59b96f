//! Tracks a connection's in-flight requests and times out idle or stalled clients (W-10).

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use strandline_env::Clock;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::request_memory::{FREE_BYTES, Progress, RequestMemory, Share};

/// Maximum estimated memory of one connection's in-flight requests, in bytes. A single request may
/// exceed it.
const MAX_BYTES: usize = 512 << 20;

/// The requests of a connection whose responses have not been sent.
#[derive(Debug)]
pub(crate) struct InFlight {
    requests: AtomicUsize,
    room: Arc<Semaphore>,
}

impl Default for InFlight {
    fn default() -> Self {
        Self {
            requests: AtomicUsize::new(0),
            room: Arc::new(Semaphore::new(MAX_BYTES)),
        }
    }
}

impl InFlight {
    /// Waits until there is room for a request that needs `weight` bytes of memory. Never returns
    /// `None`, because the semaphore is never closed.
    pub(crate) async fn begin(&self, weight: usize) -> Option<OwnedSemaphorePermit> {
        let weight = u32::try_from(weight.min(MAX_BYTES)).ok()?;
        let permit = Arc::clone(&self.room).acquire_many_owned(weight).await;
        self.requests.fetch_add(1, Ordering::Relaxed);
        permit.ok()
    }

    /// Records that the responses to this many requests were sent.
    pub(crate) fn complete(&self, requests: usize) {
        self.requests.fetch_sub(requests, Ordering::Relaxed);
    }

    /// Returns `true` if the in-flight requests use more than [`FREE_BYTES`]. The connection must
    /// then reserve a share of the broker's request memory.
    pub(crate) fn needs_share(&self) -> bool {
        MAX_BYTES - self.room.available_permits() > FREE_BYTES
    }

    /// Returns the number of requests whose responses have not been sent.
    pub(crate) fn count(&self) -> usize {
        self.requests.load(Ordering::Relaxed)
    }
}

/// A connection yields after transferring this many bytes. Otherwise a busy socket would starve the
/// other tasks on its thread.
const YIELD_BYTES: usize = 256 << 10;

/// Counts the bytes that a connection has transferred since it last yielded.
#[derive(Debug, Default)]
pub(crate) struct YieldCounter {
    bytes: usize,
}

impl YieldCounter {
    /// Counts transferred bytes and yields when they reach `YIELD_BYTES`.
    pub(crate) async fn record(&mut self, bytes: usize) {
        self.bytes += bytes;
        if self.bytes >= YIELD_BYTES {
            self.bytes = 0;
            tokio::task::yield_now().await;
        }
    }
}

/// Applies the idle and stall timeouts while waiting for a client's socket.
#[derive(Debug)]
pub(crate) struct ClientTimeouts<'c> {
    clock: &'c Clock,
    /// `connections.max.idle.ms`, or `None` for no limit.
    idle: Option<Duration>,
    memory: &'c RequestMemory,
    in_flight: &'c InFlight,
}

impl<'c> ClientTimeouts<'c> {
    pub(crate) fn new(
        clock: &'c Clock,
        idle: Option<Duration>,
        memory: &'c RequestMemory,
        in_flight: &'c InFlight,
    ) -> Self {
        Self {
            clock,
            idle,
            memory,
            in_flight,
        }
    }

    /// Starts tracking the client's progress.
    pub(crate) fn progress(&self) -> Progress {
        Progress::new(self.clock)
    }

    /// Charges a buffer that the connection holds while it waits for the client.
    pub(crate) fn charge(&self, bytes: usize) -> Share {
        self.memory.for_existing_response(bytes)
    }

    /// Waits until the socket is writable.
    ///
    /// Returns socket errors, or [`io::ErrorKind::TimedOut`] after the idle timeout. Returns
    /// [`io::ErrorKind::OutOfMemory`] if the client stalls while holding memory that other requests
    /// wait for.
    pub(crate) async fn writable(
        &self,
        socket: &TcpStream,
        progress: &Progress,
        has_share: bool,
    ) -> io::Result<()> {
        let writable = async {
            match self.idle {
                None => socket.writable().await,
                Some(idle) => self.clock.timeout(idle, socket.writable()).await?,
            }
        };
        let holds_memory = || has_share || self.in_flight.needs_share();
        tokio::select! {
            ready = writable => ready,
            () = self.memory.wait_for_stall(progress, holds_memory) => Err(io::ErrorKind::OutOfMemory.into()),
        }
    }

    /// Waits until the socket is readable. Fails like [`ClientTimeouts::writable`], but the idle
    /// timeout does not apply while a request is in progress.
    pub(crate) async fn readable(
        &self,
        socket: &TcpStream,
        progress: &Progress,
        has_share: bool,
    ) -> io::Result<()> {
        if !has_share {
            return self.readable_or_idle(socket).await;
        }
        tokio::select! {
            ready = self.readable_or_idle(socket) => ready,
            () = self.memory.wait_for_stall(progress, || true) => Err(io::ErrorKind::OutOfMemory.into()),
        }
    }

    async fn readable_or_idle(&self, socket: &TcpStream) -> io::Result<()> {
        let Some(idle) = self.idle else {
            return socket.readable().await;
        };
        loop {
            match self.clock.timeout(idle, socket.readable()).await {
                Ok(ready) => return ready,
                Err(_) if self.in_flight.count() > 0 => {}
                Err(_) => return Err(io::ErrorKind::TimedOut.into()),
            }
        }
    }
}
