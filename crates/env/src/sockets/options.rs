//! Sets the TCP options of a connection.

use std::io;
use std::net::SocketAddr;

use socket2::SockRef;
use tokio::net::TcpStream;

/// Congestion control for connections within one machine. The system default may pace packets
/// (BBR). Pacing needs a timer and a wakeup every few packets, which doubles the CPU cost of a
/// large response. Local connections have no loss or congestion, so the simplest algorithm is
/// enough.
const LOCAL_CONGESTION_CONTROL: &[u8] = b"reno";

/// Sets the options of an incoming or outgoing connection.
///
/// # Errors
/// Returns the kernel's error. The connection still works without the options.
pub(super) fn set(socket: &TcpStream, peer: SocketAddr) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let options = SockRef::from(socket);
    options.set_keepalive(true)?;
    if is_local(socket.local_addr()?, peer) {
        options.set_tcp_congestion(LOCAL_CONGESTION_CONTROL)?;
    }
    Ok(())
}

/// Returns `true` if both ends have the same IP address or both are loopback addresses.
fn is_local(local: SocketAddr, peer: SocketAddr) -> bool {
    let local = local.ip().to_canonical();
    let peer = peer.ip().to_canonical();
    local == peer || (local.is_loopback() && peer.is_loopback())
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use super::*;
    use crate::sockets::{ServerSocket, connect_to};

    fn at(ip: impl Into<std::net::IpAddr>, port: u16) -> SocketAddr {
        SocketAddr::new(ip.into(), port)
    }

    #[test]
    fn only_equal_or_loopback_addresses_are_local() {
        let here = Ipv4Addr::new(10, 0, 0, 1);
        let other = Ipv4Addr::new(10, 0, 0, 2);
        assert!(is_local(at(here, 9092), at(here, 50_000)));
        assert!(is_local(
            at(Ipv6Addr::LOCALHOST, 9092),
            at(Ipv6Addr::LOCALHOST, 50_000)
        ));
        let mapped = Ipv4Addr::LOCALHOST.to_ipv6_mapped();
        let second = Ipv4Addr::new(127, 0, 0, 2);
        assert!(is_local(at(mapped, 9092), at(second, 50_000)));
        assert!(!is_local(at(here, 9092), at(other, 50_000)));
    }

    #[tokio::test]
    async fn a_client_on_this_machine_is_served_without_pacing() {
        let listener = ServerSocket::bind("127.0.0.1", 0).await.unwrap();
        let client = connect_to(listener.local_addr().unwrap()).await.unwrap();
        let accepted = listener.accept().await.unwrap().socket;

        let options = SockRef::from(&accepted);
        assert!(accepted.nodelay().unwrap() && options.keepalive().unwrap());
        let algorithm = options.tcp_congestion().unwrap();
        assert_eq!(
            algorithm.split(|b| *b == 0).next(),
            Some(LOCAL_CONGESTION_CONTROL)
        );
        drop(client);
    }
}
