//! A pool of TCP connections to a store.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes, BytesMut};
use parking_lot::Mutex;
use strandline_env::Clock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::head::{self, Address, Parsed, ResponseHead};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Stores close connections that are idle for longer than this.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of idle connections per address.
const MAX_IDLE_PER_ADDRESS: usize = 64;
/// Maximum size of a response head, in bytes.
const MAX_HEAD_BYTES: usize = 64 << 10;

/// A connection with at most one request in progress.
#[derive(Debug)]
pub(super) struct Connection {
    pub(super) socket: TcpStream,
    /// Body bytes that arrived together with the response head.
    pub(super) rest: Bytes,
    address: Address,
}

/// The pool of idle connections.
#[derive(Debug)]
pub(super) struct Connections {
    clock: Clock,
    idle: Mutex<IdleConnections>,
}

#[derive(Debug, Default)]
struct IdleConnections {
    by_address: HashMap<Address, Vec<(Connection, Instant)>>,
    /// Whether the task that closes idle connections is running.
    has_cleanup_task: bool,
}

impl IdleConnections {
    /// Closes connections that were idle for too long. Returns `false` if the pool is now empty.
    fn close_idle(&mut self, now: Instant) -> bool {
        self.by_address.retain(|_, connections| {
            connections.retain(|(_, since)| now.saturating_duration_since(*since) < IDLE_TIMEOUT);
            !connections.is_empty()
        });
        self.has_cleanup_task = !self.by_address.is_empty();
        self.has_cleanup_task
    }
}

/// Closes idle connections periodically until the pool is empty.
async fn cleanup(connections: Weak<Connections>, clock: Clock) {
    loop {
        clock.sleep(IDLE_TIMEOUT).await;
        match connections.upgrade() {
            Some(connections) if connections.idle.lock().close_idle(clock.instant()) => {}
            _ => return,
        }
    }
}

impl Connections {
    pub(super) fn new(clock: Clock) -> Self {
        let idle = Mutex::default();
        Self { clock, idle }
    }

    /// Opens a connection. Fails if the connection is refused or times out.
    pub(super) async fn open(&self, address: &Address) -> io::Result<Connection> {
        // An IPv6 address has brackets in a URL.
        let host = address.host.trim_matches(['[', ']']);
        let connect = TcpStream::connect((host, address.port));
        let socket = self.clock.timeout(CONNECT_TIMEOUT, connect).await??;
        socket.set_nodelay(true)?;
        Ok(Connection {
            socket,
            rest: Bytes::new(),
            address: address.clone(),
        })
    }

    /// Takes an idle connection that still appears to be open.
    pub(super) fn take(&self, address: &Address) -> Option<Connection> {
        let mut idle = self.idle.lock();
        let connections = idle.by_address.get_mut(address)?;
        // Try the most recently used connection first, because it is most likely still open.
        while let Some((connection, _)) = connections.pop() {
            let mut byte = [0];
            // No response is pending, so any data or EOF makes the connection unusable.
            let peeked = connection.socket.try_read(&mut byte);
            if peeked.is_err_and(|e| e.kind() == io::ErrorKind::WouldBlock) {
                return Some(connection);
            }
        }
        None
    }

    /// Pools a connection whose response was read completely. Must be called within a tokio
    /// runtime.
    pub(super) fn keep(self: &Arc<Self>, connection: Connection) {
        let mut idle = self.idle.lock();
        let connections = idle.by_address.entry(connection.address.clone());
        let connections = connections.or_default();
        if connections.len() < MAX_IDLE_PER_ADDRESS {
            connections.push((connection, self.clock.instant()));
        }
        if !std::mem::replace(&mut idle.has_cleanup_task, true) {
            let cleanup = cleanup(Arc::downgrade(self), self.clock.clone());
            strandline_env::spawn("close idle connections", cleanup);
        }
    }
}

impl Connection {
    /// Sends a request and reads the response head. Returns `None` if the fast path cannot handle
    /// the response.
    pub(super) async fn send(&mut self, request: &[u8]) -> io::Result<Option<ResponseHead>> {
        self.socket.write_all(request).await?;
        let mut bytes = BytesMut::with_capacity(16 << 10);
        loop {
            if self.socket.read_buf(&mut bytes).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            match head::parse(&bytes) {
                Ok(Parsed::Head(parsed, length)) => {
                    bytes.advance(length);
                    self.rest = bytes.freeze();
                    return Ok(Some(*parsed));
                }
                Ok(Parsed::Partial) if bytes.len() < MAX_HEAD_BYTES => {}
                Ok(Parsed::Partial | Parsed::Unusual) | Err(_) => return Ok(None),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn idle_connections_are_closed() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = Address {
            host: "127.0.0.1".to_owned(),
            port: listener.local_addr().unwrap().port(),
        };
        let clock = Clock::system();
        let connections = Arc::new(Connections::new(clock.clone()));
        connections.keep(connections.open(&address).await.unwrap());
        let now = clock.instant();
        assert!(
            connections.idle.lock().close_idle(now),
            "a new connection must stay open"
        );
        assert!(!connections.idle.lock().close_idle(now + IDLE_TIMEOUT));
        assert!(connections.take(&address).is_none());
        let (mut other, _) = listener.accept().await.unwrap();
        assert_eq!(other.read(&mut [0]).await.unwrap(), 0, "expected EOF");
    }
}
