//! Turns `controller.quorum.bootstrap.servers` into voters.
//!
//! In Kafka the list may be partial. Here a controller must find itself in it, and the voters form
//! a cluster only if they all have the same list. A partial list therefore cannot split a cluster.

use strandline_types::{BrokerId, VoterAddress};

use crate::broker::settings::BrokerSettings;
use crate::error::{ConfigError, conflict};
use crate::listeners::{HostPort, ResolvedListeners};

pub(crate) const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// Returns the listed nodes. All but this one have [`VoterAddress::UNKNOWN_ID`].
pub(crate) fn read_servers(
    settings: &BrokerSettings,
    listeners: &ResolvedListeners,
    host_name: &str,
) -> Result<Vec<VoterAddress>, ConfigError> {
    let given = &settings.controller_quorum_bootstrap_servers;
    let refuse = |reason| conflict(&[(BOOTSTRAP_SERVERS, &given.join(","))], reason);
    let parse = |text: &String| {
        HostPort::parse(text).filter(|address| !address.host.is_empty() && address.port != 0)
    };
    let servers: Option<Vec<_>> = given.iter().map(parse).collect();
    let mut servers = servers.ok_or_else(|| refuse("each entry must be host:port"))?;
    servers.sort_by_key(ToString::to_string);
    servers.dedup();
    let is_controller = match &settings.process_roles {
        Some(roles) => roles.iter().any(|role| role == "controller"),
        None => listeners.controller.is_some(),
    };
    let own = own_entry(&servers, listeners, host_name).filter(|_| is_controller);
    if is_controller && !matches!(servers.len(), 1 | 3 | 5) {
        return Err(refuse(
            "on a controller, it must list all 1, 3 or 5 controllers. Or set controller.quorum.voters=id@host:port,…",
        ));
    }
    if is_controller && own.is_none() {
        return Err(refuse(
            "this controller does not find itself in the list. List all controllers, and put this one's entry into advertised.listeners as CONTROLLER://host:port. Or set controller.quorum.voters=id@host:port,…",
        ));
    }
    let voter = |server: &HostPort| VoterAddress {
        node_id: match own == Some(server) {
            true => BrokerId(settings.node_id),
            false => VoterAddress::UNKNOWN_ID,
        },
        address: server.to_string(),
    };
    Ok(servers.iter().map(voter).collect())
}

fn own_entry<'a>(
    servers: &'a [HostPort],
    listeners: &ResolvedListeners,
    host_name: &str,
) -> Option<&'a HostPort> {
    let bound = listeners.controller.as_ref()?;
    let exact = |address: &HostPort| servers.iter().find(|server| *server == address);
    let is_loopback = |host: &str| matches!(host, "localhost" | "127.0.0.1" | "::1");
    let is_wildcard = matches!(bound.host.as_str(), "" | "0.0.0.0" | "::");
    let is_this_machine = |host: &str| {
        // With a single entry, no other voter would notice a wrong guess.
        let is_likely = host.split('.').next() == Some(host_name)
            || listeners
                .advertised
                .iter()
                .any(|listener| listener.address.host == host);
        host.eq_ignore_ascii_case(host_name) || is_likely && servers.len() > 1
    };
    let mut local = servers.iter().filter(|server| {
        server.port == bound.port
            && match is_loopback(&server.host) {
                true => is_wildcard || is_loopback(&bound.host),
                false => is_wildcard && is_this_machine(&server.host),
            }
    });
    let advertised = listeners.advertised_controller.as_ref().and_then(exact);
    advertised
        .or(exact(bound))
        .or(local.next().filter(|_| local.next().is_none()))
}
