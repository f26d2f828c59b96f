//! Binds a listener's address.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};

use socket2::SockRef;
use strandline_config::{BrokerConfig, HostPort};
use tokio::net::{TcpListener, TcpSocket};

/// The number of connections that may wait to be accepted.
const BACKLOG: u32 = 1024;

/// Listens on an address. An empty host means all interfaces. That includes IPv6 if the machine has it and
/// `config` allows it.
pub async fn bind(address: &HostPort, config: &BrokerConfig) -> io::Result<TcpListener> {
    if !address.host.is_empty() {
        return TcpListener::bind((address.host.as_str(), address.port)).await;
    }
    if config.strandline.listeners_ipv6_enable {
        match bind_both_families(address.port) {
            Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                tracing::info!(%address, %error, "cannot use IPv6: listening on IPv4 only");
            }
            result => return result,
        }
    }
    TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port)).await
}

fn bind_both_families(port: u16) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v6()?;
    // The default depends on `net.ipv6.bindv6only`.
    SockRef::from(&socket).set_only_v6(false)?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
    socket.listen(BACKLOG)
}
