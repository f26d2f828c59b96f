//! The peer server, which accepts connections from other nodes.
//!
//! **Hostile input**: an unauthenticated connection buffers at most one handshake message and is
//! closed after the handshake timeout. The number of such connections is limited in total and per
//! address.

mod limiter;
mod presence;
mod session;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use strandline_env::sockets::{Connected, ServerSocket};
use strandline_env::{Shutdown, Tasks};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::encryption::PeerStream;
use crate::handshake::{self, HandshakeError};
use crate::options::PeerOptions;
use crate::service::PeerService;
use limiter::{HandshakeLimiter, HandshakePermit};
use presence::Presence;
use session::Session;

/// Pause after a failed accept, which is usually caused by a lack of file descriptors.
const ACCEPT_BACK_OFF: Duration = Duration::from_millis(50);

/// Serves connections from other nodes.
#[derive(Debug)]
pub struct PeerServer;

impl PeerServer {
    /// Starts serving `listener` in `tasks` until shutdown.
    pub fn start(
        listener: ServerSocket,
        options: PeerOptions,
        service: Arc<dyn PeerService>,
        tasks: Tasks,
        shutdown: Shutdown,
    ) {
        if options.secret().is_none() {
            let address = listener.local_addr().ok();
            tracing::info!(
                ?address,
                "any process with a loopback or private address may connect as a node, because strandline.cluster.secret is not set"
            );
        }
        let server = Arc::new(Server::new(options, service, tasks.clone(), shutdown));
        tasks.spawn("accept peers", server.accept(listener));
    }
}

/// State shared by all connections of a listener.
pub(crate) struct Server {
    options: PeerOptions,
    service: Arc<dyn PeerService>,
    tasks: Tasks,
    shutdown: Shutdown,
    limiter: Arc<HandshakeLimiter>,
    presence: Arc<Presence>,
}

impl Server {
    pub(crate) fn new(
        options: PeerOptions,
        service: Arc<dyn PeerService>,
        tasks: Tasks,
        shutdown: Shutdown,
    ) -> Self {
        Self {
            tasks,
            shutdown,
            limiter: Arc::new(HandshakeLimiter::new(options.max_handshakes)),
            presence: Arc::new(Presence::new(Arc::clone(&service), options.max_connections)),
            options,
            service,
        }
    }

    async fn accept(self: Arc<Self>, listener: ServerSocket) {
        while let Some(accepted) = self.shutdown.run_until(listener.accept()).await {
            match accepted {
                Ok(connected) => self.start(connected),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept connections from other nodes; retrying");
                    self.options.clock.sleep(ACCEPT_BACK_OFF).await;
                }
            }
        }
    }

    fn start(self: &Arc<Self>, connected: Connected) {
        let from = connected.peer;
        let Some(permit) = self.limiter.try_acquire(from.ip()) else {
            tracing::warn!(peer = %from, "connection closed: too many handshakes are in progress");
            return;
        };
        let server = Arc::clone(self);
        let serving = async move {
            // Box this future, or each enclosing future would reserve space for a copy of it.
            let serving = Box::pin(server.serve(server.secure(connected), from, Some(permit)));
            server.shutdown.run_until(serving).await;
        };
        self.tasks.spawn("watch a peer connection", async move {
            // A panic in `tasks` ends the process. Serve the connection outside `tasks`, so that
            // input from another node cannot crash this node.
            strandline_env::spawn("serve a peer connection", serving)
                .join()
                .await;
        });
    }

    async fn secure(&self, connected: Connected) -> io::Result<Box<dyn PeerStream>> {
        match &self.options.encryption {
            None => Ok(Box::new(connected.socket)),
            Some(encryption) => encryption.accept(connected).await,
        }
    }

    /// Runs the handshake, releases the handshake permit, and serves the connection until it ends.
    pub(crate) async fn serve<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        socket: impl Future<Output = io::Result<S>>,
        from: SocketAddr,
        permit: Option<HandshakePermit>,
    ) {
        let admit = |peer: &_| self.presence.register(peer);
        let is_private = is_private(from.ip());
        let handshake = async {
            let mut socket = socket.await?;
            let agreed = handshake::accept(&mut socket, &self.options, is_private, admit).await?;
            Ok((socket, agreed))
        };
        let limit = self.options.handshake_timeout;
        let handshake = self.options.clock.timeout(limit, handshake).await;
        drop(permit);
        let (socket, (agreement, _guard)) = match handshake {
            Ok(Ok(agreed)) => agreed,
            Ok(Err(error)) => return self.log_failure(from, &error),
            Err(_) => {
                tracing::debug!(%from, "connection closed: the handshake took too long");
                return;
            }
        };
        let peer = agreement.peer.clone();
        tracing::info!(%from, %peer, "a node connected");
        let service = Arc::clone(&self.service);
        let session = Session::new(agreement, service, self.tasks.clone());
        let reason = session.run(socket, &self.options).await;
        tracing::info!(%from, %peer, %reason, "connection from a node ended");
    }

    fn log_failure(&self, from: SocketAddr, error: &HandshakeError) {
        match error {
            HandshakeError::Refused(reason) => {
                tracing::warn!(peer = %from, reason, "rejected a connection from a node");
            }
            HandshakeError::RefusedByPeer(reason) => {
                tracing::warn!(peer = %from, reason, "a connecting node rejected the handshake with this node");
            }
            HandshakeError::OtherProtocol(sent) => {
                tracing::info!(peer = %from, sent, "connection closed: only nodes of the cluster may connect to this port");
            }
            HandshakeError::Closed | HandshakeError::Malformed(_) | HandshakeError::Io(_) => {
                tracing::debug!(%from, %error, "the handshake failed");
            }
        }
    }
}

/// Returns `true` for loopback, private (RFC 1918, unique local) and link-local addresses.
pub fn is_private(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => ip.is_loopback() || ip.is_private() || ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_and_private_addresses_are_private() {
        let private = [
            "127.0.0.1",
            "10.1.2.3",
            "172.16.0.1",
            "172.31.9.9",
            "192.168.1.1",
            "169.254.0.1",
            "::1",
            "fd00::1",
            "fe80::1",
            "::ffff:10.0.0.1",
        ];
        let public = [
            "8.8.8.8",
            "172.32.0.1",
            "0.0.0.0",
            "100.64.0.1",
            "2001:db8::1",
            "::ffff:8.8.8.8",
            "::",
        ];
        let judged = |ip: &str| is_private(ip.parse().unwrap());
        assert!(private.into_iter().all(judged));
        assert!(!public.into_iter().any(judged));
    }
}
