//! Parses and validates `controller.quorum.voters` and `process.roles`.

use strandline_types::VoterAddress;

use crate::broker::bootstrap_servers::read_servers;
use crate::broker::settings::BrokerSettings;
use crate::error::{ConfigError, conflict};
use crate::listeners::ResolvedListeners;

const VOTERS: &str = "controller.quorum.voters";
const ROLES: &str = "process.roles";

/// Returns the voters, and the errors in the quorum's settings.
pub(crate) fn read_quorum(
    settings: &BrokerSettings,
    listeners: &ResolvedListeners,
    host_name: &str,
) -> (Vec<VoterAddress>, Vec<ConfigError>) {
    let (mut voters, mut errors) = read_voters(settings);
    if voters.is_empty() && !settings.controller_quorum_bootstrap_servers.is_empty() {
        match read_servers(settings, listeners, host_name) {
            Ok(servers) => voters = servers,
            Err(error) => return (voters, [errors, vec![error]].concat()),
        }
    }
    errors.extend(check_quorum(settings, &voters, listeners));
    (voters, errors)
}

/// Parses `controller.quorum.voters` and returns the voters and any errors.
fn read_voters(settings: &BrokerSettings) -> (Vec<VoterAddress>, Vec<ConfigError>) {
    let given = &settings.controller_quorum_voters;
    let mut voters = Vec::<VoterAddress>::new();
    let mut errors = Vec::new();
    for text in given {
        match text.trim().parse::<VoterAddress>() {
            Ok(voter) if voters.iter().any(|other| other.node_id == voter.node_id) => {
                errors.push(conflict(&[(VOTERS, text)], "contains a node id twice"));
            }
            Ok(voter) => voters.push(voter),
            Err(_) => errors.push(conflict(&[(VOTERS, text)], "must be id@host:port")),
        }
    }
    if errors.is_empty() && !matches!(voters.len(), 0 | 1 | 3 | 5) {
        let reason = "must list 1, 3 or 5 voters: an even number adds no fault tolerance";
        errors.push(conflict(&[(VOTERS, &given.join(","))], reason));
    }
    (voters, errors)
}

/// Checks that roles, voters and listeners are consistent.
fn check_quorum(
    settings: &BrokerSettings,
    voters: &[VoterAddress],
    listeners: &ResolvedListeners,
) -> Vec<ConfigError> {
    let votes = voters.iter().any(|v| v.node_id.0 == settings.node_id);
    let is_broker = settings.is_broker();
    // Without `process.roles`, the voters are the controllers.
    let is_controller = settings
        .process_roles
        .as_ref()
        .map_or(votes, |roles| roles.iter().any(|role| role == "controller"));
    let given_roles = settings.process_roles.as_deref().unwrap_or_default();
    let given_roles = given_roles.join(",");
    let given_voters = settings.controller_quorum_voters.join(",");
    let given_listeners = settings.listeners.join(",");
    let roles_and_voters: [(_, &dyn std::fmt::Display); 3] = [
        (ROLES, &given_roles),
        (VOTERS, &given_voters),
        ("node.id", &settings.node_id),
    ];
    let mut errors = Vec::new();
    if !is_broker && !is_controller {
        errors.push(conflict(
            &roles_and_voters[..1],
            "must contain at least one role",
        ));
    } else if voters.is_empty() && settings.process_roles.is_some() && !(is_broker && is_controller)
    {
        let reason = "a node with only one role needs controller.quorum.voters";
        errors.push(conflict(&roles_and_voters[..2], reason));
    } else if !voters.is_empty() && is_controller && !votes {
        let reason = "a controller must be one of the voters";
        errors.push(conflict(&roles_and_voters, reason));
    } else if !is_controller && votes {
        let reason = "a voter must have the controller role";
        errors.push(conflict(&roles_and_voters, reason));
    }
    // A single voter that is also a broker needs no controller listener.
    if votes && (voters.len() > 1 || !is_broker) && listeners.controller.is_none() {
        let given: [(_, &dyn std::fmt::Display); 2] =
            [(VOTERS, &given_voters), ("listeners", &given_listeners)];
        let reason = "a voter needs a CONTROLLER listener for the other nodes to connect to";
        errors.push(conflict(&given, reason));
    }
    errors
}
