//! Accepts HTTP connections over TLS.
//!
//! **Hostile input**: handshakes run concurrently and have a timeout. A flood aborts the oldest ones,
//! so silent connections cannot block a health check.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::serve::Listener;
use futures::future::{AbortHandle, BoxFuture, abortable};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use strandline_env::Clock;
use strandline_metadata::PeerStream;
use strandline_net::tls;
use strandline_security::{AuditLog, TlsContext};
use tokio::net::{TcpListener, TcpStream};

/// A handshake is aborted after this many later connections.
const MAX_HANDSHAKES: usize = 256;

type Accepted = (Box<dyn PeerStream>, SocketAddr);

/// A listener that yields connections after their handshake.
pub(super) struct TlsListener {
    socket: TcpListener,
    context: Arc<TlsContext>,
    clock: Clock,
    timeout: Duration,
    handshakes: FuturesUnordered<BoxFuture<'static, Option<Accepted>>>,
    newest: VecDeque<AbortHandle>,
}

impl TlsListener {
    pub(super) fn new(
        socket: TcpListener,
        context: Arc<TlsContext>,
        clock: Clock,
        timeout: Duration,
    ) -> Self {
        Self {
            socket,
            context,
            clock,
            timeout,
            handshakes: FuturesUnordered::new(),
            newest: VecDeque::new(),
        }
    }

    fn begin(&mut self, socket: TcpStream, peer: SocketAddr) {
        let (context, clock, timeout) =
            (Arc::clone(&self.context), self.clock.clone(), self.timeout);
        let (handshake, handle) = abortable(async move {
            // The audit log omits these handshakes, because every scrape would add a line.
            let audit = AuditLog::default();
            let accepted = clock
                .timeout(timeout, tls::accept(&context, socket, &audit))
                .await;
            let stream: Box<dyn PeerStream> = Box::new(accepted.ok()?.ok()?.0);
            Some((stream, peer))
        });
        self.handshakes
            .push(handshake.map(|result| result.ok()?).boxed());
        self.newest.push_back(handle);
        if self.newest.len() > MAX_HANDSHAKES
            && let Some(oldest) = self.newest.pop_front()
        {
            oldest.abort();
        }
    }
}

impl Listener for TlsListener {
    type Io = Box<dyn PeerStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> Accepted {
        loop {
            tokio::select! {
                (socket, peer) = Listener::accept(&mut self.socket) => self.begin(socket, peer),
                Some(result) = self.handshakes.next() => if let Some(accepted) = result {
                    return accepted;
                },
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }
}
