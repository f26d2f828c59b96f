//! Opens TCP connections and distinguishes refused connections from unreachable addresses.

use std::io;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::net::TcpStream;

use strandline_env::{Clock, sockets};

use crate::error::{PeerError, Reachability};

/// Maximum number of addresses to try for one host name.
const MAX_ADDRESSES: usize = 8;

/// Connects to `host:port`. Tries the host's addresses concurrently and keeps the first connection
/// that succeeds.
///
/// # Errors
/// Returns `ConnectionRefused` if all addresses refuse the connection, and `Unreachable` for any
/// other failure.
pub(crate) async fn connect(
    address: &str,
    timeout: Duration,
    clock: &Clock,
) -> Result<TcpStream, PeerError> {
    let unreachable = |why: String| PeerError::Unreachable(format!("{address}: {why}"));
    let Ok(resolved) = clock
        .timeout(timeout, tokio::net::lookup_host(address))
        .await
    else {
        return Err(unreachable("host name lookup timed out".to_owned()));
    };
    let resolved = resolved.map_err(|error| unreachable(error.to_string()))?;
    let attempts = resolved.take(MAX_ADDRESSES).map(|address| async move {
        let connected = clock.timeout(timeout, sockets::connect_to(address)).await;
        connected.unwrap_or_else(|timed_out| Err(timed_out.into()))
    });
    let mut attempts: FuturesUnordered<_> = attempts.collect();
    let mut failure = None;
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(connected) => return Ok(connected.socket),
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                failure.get_or_insert(PeerError::ConnectionRefused);
            }
            Err(error) => failure = Some(unreachable(error.to_string())),
        }
    }
    Err(failure.unwrap_or_else(|| unreachable("the host name has no address".to_owned())))
}

/// Checks whether a process listens at `address`.
pub(crate) async fn probe(address: &str, timeout: Duration, clock: &Clock) -> Reachability {
    match clock
        .timeout(timeout, connect(address, timeout, clock))
        .await
    {
        Ok(Ok(_)) => Reachability::Listening,
        Ok(Err(PeerError::ConnectionRefused)) => Reachability::Refused,
        _ => Reachability::Silent,
    }
}
