//! The interface through which the caller adds TLS to peer connections.

use std::{fmt, io};

use futures::future::BoxFuture;
use strandline_env::sockets::Connected;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

/// A connection to another node, with or without encryption.
pub trait PeerStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> PeerStream for S {}

/// The result of securing a socket.
pub type Secured<'a> = BoxFuture<'a, io::Result<Box<dyn PeerStream>>>;

/// Secures a socket before the peer handshake. The handshake timeout covers both steps.
///
/// An error of the kind [`io::ErrorKind::InvalidData`] means that one node rejected the other.
pub trait PeerEncryption: fmt::Debug + Send + Sync {
    /// Secures a connection that this node opened to `host`.
    fn connect<'a>(&'a self, host: &'a str, socket: TcpStream) -> Secured<'a>;

    /// Secures a connection that another node opened.
    fn accept(&self, connected: Connected) -> Secured<'_>;

    /// Learns which node has accepted a connection to `address`. `None` means that its process
    /// runs, but the handshake has failed.
    fn note_outcome(&self, _address: &str, _accepted_by: Option<i32>) {}
}
