//! Lets the fuzzer serve a peer connection without a socket.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use strandline_env::{Shutdown, Tasks};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::options::PeerOptions;
use crate::server::Server;
use crate::service::PeerService;

/// Serves one connection from a loopback address, as a [`PeerServer`](crate::PeerServer) does. Returns after the
/// connection and all tasks of its requests have ended.
pub async fn serve(
    connection: impl AsyncRead + AsyncWrite + Unpin,
    options: PeerOptions,
    service: Arc<dyn PeerService>,
) {
    let tasks = Tasks::new();
    let server = Server::new(options, service, tasks.clone(), Shutdown::new());
    let from = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
    server
        .serve(std::future::ready(Ok(connection)), from, None)
        .await;
    tasks.wait().await;
}
