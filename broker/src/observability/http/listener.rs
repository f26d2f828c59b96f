//! Accepts a bounded number of HTTP connections, with or without TLS.
//!
//! **Hostile input**: at the limit, a new connection replaces the oldest one. Silent or slow clients
//! therefore cannot use up the file descriptors or block a health check.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::serve::Listener;
use futures::FutureExt as _;
use futures::channel::oneshot;
use futures::future::{BoxFuture, TryMaybeDone, try_maybe_done};
use rustix::process::{Resource, getrlimit};
use strandline_config::{BrokerConfig, HTTP_LISTENER};
use strandline_console::Connection as Client;
use strandline_env::Clock;
use strandline_env::sockets::{Connected, ServerSocket};
use strandline_metadata::PeerStream;
use strandline_net::{proxy_protocol, tls};
use strandline_security::{AuditLog, TlsContext};
use strandline_types::Principal;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

type Stream = Box<dyn PeerStream>;

/// The pause after an error, such as a lack of file descriptors.
const ACCEPT_BACK_OFF: Duration = Duration::from_millis(100);

/// The HTTP listener. Dropping it aborts its connections.
pub(super) struct HttpListener {
    socket: ServerSocket,
    opening: Arc<Opening>,
    /// The oldest connection is first.
    open: VecDeque<Handle>,
}

/// The settings for what precedes a connection's requests: a proxy's header and the TLS handshake.
pub(super) struct Opening {
    pub(super) tls: Option<Arc<TlsContext>>,
    pub(super) config: BrokerConfig,
    pub(super) clock: Clock,
}

/// An accepted connection. Its first read or write runs its [`Opening`].
pub(super) struct Connection {
    stream: TryMaybeDone<BoxFuture<'static, io::Result<Stream>>>,
    aborted: oneshot::Receiver<()>,
    /// This field is last, so that it is dropped after the socket.
    _closed: oneshot::Sender<()>,
}

/// The listener's side of a [`Connection`]. Each side signals by dropping its sender.
struct Handle {
    abort: oneshot::Sender<()>,
    closed: oneshot::Receiver<()>,
}

impl HttpListener {
    pub(super) fn new(socket: ServerSocket, opening: Opening) -> Self {
        Self {
            socket,
            opening: Arc::new(opening),
            open: VecDeque::new(),
        }
    }
}

impl Listener for HttpListener {
    type Io = Connection;
    type Addr = Client;

    async fn accept(&mut self) -> (Connection, Client) {
        let Connected { socket, peer } = loop {
            match self.socket.accept().await {
                Ok(connected) => break connected,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept HTTP connections; retrying");
                    self.opening.clock.sleep(ACCEPT_BACK_OFF).await;
                }
            }
        };
        self.open.retain(|handle| !handle.abort.is_canceled());
        while self.open.len() >= max_connections()
            && let Some(oldest) = self.open.pop_front()
        {
            drop(oldest.abort);
            let _ = oldest.closed.await;
        }
        let (abort, aborted) = oneshot::channel();
        let (sender, closed) = oneshot::channel();
        self.open.push_back(Handle { abort, closed });
        let client = Client::new(peer);
        let connection = Connection {
            stream: try_maybe_done(open(socket, Arc::clone(&self.opening), client.clone()).boxed()),
            aborted,
            _closed: sender,
        };
        (connection, client)
    }

    fn local_addr(&self) -> io::Result<Client> {
        Ok(Client::new(self.socket.local_addr()?))
    }
}

/// Kafka connections and log files leave an eighth of the file descriptors. HTTP may use half of that.
fn max_connections() -> usize {
    let descriptors = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    (descriptors / 16).clamp(4, 256) as usize
}

async fn open(mut socket: TcpStream, opening: Arc<Opening>, client: Client) -> io::Result<Stream> {
    let Opening { tls, config, clock } = &*opening;
    if let Some(rule) = config.http_proxy_header_rule(client.remote.ip()) {
        let proxied =
            proxy_protocol::origin_of(&mut socket, client.remote, rule, HTTP_LISTENER, clock);
        let proxied = proxied.await.ok_or(io::ErrorKind::ConnectionAborted)?;
        client.proxied.get_or_init(|| proxied.client);
    }
    let Some(tls) = tls else {
        return match proxy_protocol::refuses(&socket, client.peer(), HTTP_LISTENER).await {
            true => Err(io::ErrorKind::ConnectionAborted.into()),
            false => Ok(Box::new(socket)),
        };
    };
    // The audit log omits these handshakes, because every scrape would add a line.
    let audit = AuditLog::default();
    let handshake = tls::accept(tls, socket, client.peer(), &audit);
    let timeout = Duration::from_millis(config.strandline.ssl_handshake_timeout_ms);
    let accepted = clock.timeout(timeout, handshake).await;
    let (stream, principal) = accepted.map_err(|_| io::ErrorKind::TimedOut)??;
    if principal != Principal::anonymous() {
        client.certificate.get_or_init(|| principal);
    }
    Ok(Box::new(stream))
}

impl Connection {
    fn poll_stream(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Pin<&mut Stream>>> {
        // `Gone` means that the handshake failed.
        if self.aborted.poll_unpin(cx).is_ready() || matches!(self.stream, TryMaybeDone::Gone) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        ready!(self.stream.poll_unpin(cx))?;
        let stream = Pin::new(&mut self.stream).output_mut().map(Pin::new);
        Poll::Ready(stream.ok_or_else(|| io::ErrorKind::NotConnected.into()))
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.get_mut().poll_stream(cx))?.poll_read(cx, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.get_mut().poll_stream(cx))?.poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.get_mut().poll_stream(cx))?.poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.get_mut().poll_stream(cx))?.poll_shutdown(cx)
    }
}
