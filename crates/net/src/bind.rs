//! Binds a listener's address.

use std::io;

use strandline_config::{BrokerConfig, HostPort};
use strandline_env::sockets::ServerSocket;

/// Listens on an address. An empty host means all interfaces. That includes IPv6 if the machine has it and
/// `config` allows it.
pub async fn bind(address: &HostPort, config: &BrokerConfig) -> io::Result<ServerSocket> {
    if !address.host.is_empty() {
        return ServerSocket::bind(&address.host, address.port).await;
    }
    if config.strandline.listeners_ipv6_enable {
        match ServerSocket::bind_both_families(address.port) {
            Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                tracing::info!(%address, %error, "cannot use IPv6: listening on IPv4 only");
            }
            result => return result,
        }
    }
    ServerSocket::bind("0.0.0.0", address.port).await
}
