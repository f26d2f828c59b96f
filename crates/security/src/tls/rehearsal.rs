//! Tries new TLS settings of a listener between nodes in memory, before the node uses them.
//!
//! A node that the others reject could not receive the correction. This node's current settings
//! stand for the other nodes, as in Kafka.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, Connection, ServerConnection};
use strandline_config::SslSettings;

use crate::tls::configs::Configs;
use crate::tls::error::TlsError;
use crate::tls::stores::Stores;

const LOCKS_OUT: TlsError = TlsError::Settings(
    "the other nodes could not connect with these settings: first add a new authority to every \
     trust store, then change the key stores, and keep this node's host in its certificate",
);

/// Checks that `new` and `old` accept each other, and that `new` is valid for `host`. Skips a check
/// that `old` fails by itself, so that an expired certificate can be replaced.
pub(super) fn check(
    old: (&SslSettings, &Stores),
    new: (&SslSettings, &Stores),
    host: &str,
) -> Result<(), TlsError> {
    for checks_host in [false, true] {
        let build = |(ssl, stores): (&SslSettings, &Stores)| {
            let mut ssl = ssl.clone();
            if !checks_host {
                ssl.endpoint_identification_algorithm.clear();
            }
            Configs::build(&ssl, stores)
        };
        let (old, new) = (build(old)?, build(new)?);
        let host = if checks_host { host } else { "any" };
        let works = |client, server| handshake(client, server, host).is_some();
        if works(&old, &old) && !(works(&old, &new) && works(&new, &old)) {
            return Err(LOCKS_OUT);
        }
    }
    Ok(())
}

fn handshake(client: &Configs, server: &Configs, host: &str) -> Option<()> {
    let name = ServerName::try_from(host.to_owned()).ok()?;
    let mut client = Connection::from(ClientConnection::new(client.client.clone()?, name).ok()?);
    let mut server = Connection::from(ServerConnection::new(Arc::clone(&server.server)).ok()?);
    while client.wants_write() || server.wants_write() {
        send(&mut client, &mut server)?;
        send(&mut server, &mut client)?;
    }
    (!client.is_handshaking() && !server.is_handshaking()).then_some(())
}

fn send(from: &mut Connection, to: &mut Connection) -> Option<()> {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).ok()?;
    }
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        to.read_tls(&mut rest).ok().filter(|read| *read > 0)?;
        to.process_new_packets().ok()?;
    }
    Some(())
}
