//! Opens and accepts TCP connections, with the same options for all. In a [simulation](crate::simulation),
//! they cross its network.
#![expect(clippy::disallowed_methods, reason = "this is the replacement")]

mod options;

use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream, lookup_host};
use tokio::sync::{Mutex, mpsc};

use crate::simulation::{self, Incoming};

/// The number of connections that may wait to be accepted.
const BACKLOG: u32 = 1024;

/// An open connection.
#[derive(Debug)]
pub struct Connected {
    /// Its options are set.
    pub socket: TcpStream,
    /// The other end. An IPv4 address has that form also on an IPv6 socket.
    pub peer: SocketAddr,
}

impl Connected {
    fn real(socket: TcpStream, mut peer: SocketAddr) -> Self {
        peer.set_ip(peer.ip().to_canonical());
        if let Err(error) = options::set(&socket, peer) {
            tracing::debug!(%peer, %error, "cannot set socket options");
        }
        Self { socket, peer }
    }

    fn simulated(socket: UnixStream, peer: SocketAddr) -> io::Result<Self> {
        let socket = TcpStream::from_std(OwnedFd::from(socket).into())?;
        Ok(Self { socket, peer })
    }
}

/// Connects to the first address of `host` that accepts. Fails with the error of the last one.
pub async fn connect(host: &str, port: u16) -> io::Result<Connected> {
    let mut failure = io::Error::new(io::ErrorKind::InvalidInput, "the host name has no address");
    for address in lookup_host((host, port)).await? {
        match connect_to(address).await {
            Ok(connected) => return Ok(connected),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// Connects to one address.
pub async fn connect_to(address: SocketAddr) -> io::Result<Connected> {
    if let Some(connecting) = simulation::ask(|machine| machine.connect(address)) {
        return Connected::simulated(connecting.await?, address);
    }
    let socket = TcpStream::connect(address).await?;
    let peer = socket.peer_addr()?;
    // If nothing listens at a local port, the system may pick that port as the source port. The
    // socket is then connected to itself.
    if socket.local_addr()? == peer {
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    Ok(Connected::real(socket, peer))
}

/// A socket that waits for connections.
#[derive(Debug)]
pub struct ServerSocket(Backlog);

#[derive(Debug)]
enum Backlog {
    Real(TcpListener),
    Simulated {
        address: SocketAddr,
        incoming: Arc<Mutex<mpsc::Receiver<Incoming>>>,
    },
}

impl ServerSocket {
    /// Listens on the first address of `host` that is available. A simulated host must be an IP address.
    pub async fn bind(host: &str, port: u16) -> io::Result<Self> {
        let simulated = simulation::ask(|machine| {
            let address = SocketAddr::new(host.parse().map_err(io::Error::other)?, port);
            let incoming = Arc::new(Mutex::new(machine.listen(address)?));
            Ok(Self(Backlog::Simulated { address, incoming }))
        });
        match simulated {
            Some(bound) => bound,
            None => Ok(TcpListener::bind((host, port)).await?.into()),
        }
    }

    /// Listens on all interfaces, for IPv4 and IPv6.
    pub fn bind_both_families(port: u16) -> io::Result<Self> {
        if simulation::is_active() {
            return Err(io::ErrorKind::Unsupported.into());
        }
        let socket = TcpSocket::new_v6()?;
        // The default depends on `net.ipv6.bindv6only`.
        SockRef::from(&socket).set_only_v6(false)?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
        Ok(socket.listen(BACKLOG)?.into())
    }

    /// Waits for the next connection. Cancelling it loses none.
    pub async fn accept(&self) -> io::Result<Connected> {
        match &self.0 {
            Backlog::Real(listener) => {
                let (socket, peer) = listener.accept().await?;
                Ok(Connected::real(socket, peer))
            }
            Backlog::Simulated { incoming, .. } => {
                let next = incoming.lock().await.recv().await;
                let Incoming { socket, peer } = next.ok_or(io::ErrorKind::NetworkDown)?;
                Connected::simulated(socket, peer)
            }
        }
    }

    /// Returns the bound address, with the port that the system has chosen.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match &self.0 {
            Backlog::Real(listener) => listener.local_addr(),
            Backlog::Simulated { address, .. } => Ok(*address),
        }
    }

    /// Returns a second handle. The address stays bound until both are dropped.
    pub fn try_clone(&self) -> io::Result<Self> {
        match &self.0 {
            Backlog::Real(listener) => {
                let copy = listener.as_fd().try_clone_to_owned()?;
                Ok(TcpListener::from_std(copy.into())?.into())
            }
            Backlog::Simulated { address, incoming } => Ok(Self(Backlog::Simulated {
                address: *address,
                incoming: Arc::clone(incoming),
            })),
        }
    }
}

impl From<TcpListener> for ServerSocket {
    fn from(listener: TcpListener) -> Self {
        Self(Backlog::Real(listener))
    }
}
