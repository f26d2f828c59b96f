//! Parses and validates `listeners`, `advertised.listeners` and `listener.security.protocol.map`.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::LazyLock;

use strandline_types::SecurityProtocol;

use crate::broker::settings::BrokerSettings;
use crate::error::{ConfigError, ConfigErrors, ConfigWarning, conflict, quote};

/// A host and a port. IPv6 addresses are stored without brackets.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct HostPort {
    /// Host name or address. Empty means listening on all interfaces.
    pub host: String,
    /// Port number. 0 picks a free port.
    pub port: u16,
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

impl HostPort {
    /// Returns one spelling for all addresses that differ only in theirs. It resolves no name.
    #[must_use]
    pub fn canonical(&self) -> Self {
        let host = self.host.trim_matches(['[', ']']).trim_end_matches('.');
        let host = match host.parse::<IpAddr>() {
            Ok(address) => address.to_canonical().to_string(),
            Err(_) if host.eq_ignore_ascii_case("localhost") => Ipv4Addr::LOCALHOST.to_string(),
            Err(_) => host.to_ascii_lowercase(),
        };
        let port = self.port;
        Self { host, port }
    }

    /// Parses `host:port`, `[v6]:port` or `:port`.
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.trim().rsplit_once(':')?;
        let host = match host.strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']')?,
            None if host.contains(':') => return None,
            None => host,
        };
        let legal =
            |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_' | b':' | b'%');
        if !host.bytes().all(legal) {
            return None;
        }
        Some(Self {
            host: host.to_owned(),
            port: port.parse().ok()?,
        })
    }
}

pub(crate) fn is_host_port_or_empty(text: &str) -> bool {
    text.is_empty() || HostPort::parse(text).is_some()
}

/// A named address that clients connect to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// Name in upper case. The default listener is `PLAINTEXT`.
    pub name: String,
    /// The security protocol.
    pub security_protocol: SecurityProtocol,
    /// The host and port.
    pub address: HostPort,
}

/// The unresolved listener settings.
#[derive(Debug)]
pub(crate) struct ListenerSettings<'a> {
    pub(crate) listeners: &'a [String],
    pub(crate) advertised: Option<&'a [String]>,
    pub(crate) protocol_map: &'a str,
    pub(crate) controller_names: &'a [String],
    /// Whether this node serves clients.
    pub(crate) is_broker: bool,
    /// Whether the settings name a quorum.
    pub(crate) has_voters: bool,
    pub(crate) host_name: &'a str,
}

/// The result of resolving the listener settings.
#[derive(Debug, Default)]
pub(crate) struct ResolvedListeners {
    pub(crate) listeners: Vec<Listener>,
    pub(crate) advertised: Vec<Listener>,
    /// Where other nodes connect.
    pub(crate) controller: Option<HostPort>,
    /// The controller listener's entry in `advertised.listeners`.
    pub(crate) advertised_controller: Option<HostPort>,
    /// Name of the controller listener if it uses TLS.
    pub(crate) controller_tls: Option<String>,
    /// Name of the controller listener if it uses SASL.
    pub(crate) controller_sasl: Option<String>,
    pub(crate) warnings: Vec<ConfigWarning>,
    pub(crate) errors: ConfigErrors,
}

/// Default of `controller.listener.names`.
static CONTROLLER: LazyLock<Vec<String>> = LazyLock::new(|| vec!["CONTROLLER".to_owned()]);

const NOT_AN_ADDRESS: &str = "must be NAME://host:port with a port of 0 to 65535";

impl<'a> ListenerSettings<'a> {
    pub(crate) fn of(settings: &'a BrokerSettings, host_name: &'a str) -> Self {
        let controller_names = settings.controller_listener_names.as_deref();
        Self {
            listeners: &settings.listeners,
            advertised: settings.advertised_listeners.as_deref(),
            protocol_map: &settings.listener_security_protocol_map,
            controller_names: controller_names.unwrap_or(&*CONTROLLER),
            is_broker: settings.is_broker(),
            has_voters: !settings.controller_quorum_voters.is_empty()
                || !settings.controller_quorum_bootstrap_servers.is_empty(),
            host_name,
        }
    }

    /// Resolves the listener settings and checks them against each other.
    pub(crate) fn resolve(&self) -> ResolvedListeners {
        let mut out = ResolvedListeners::default();
        let listening = self.read("listeners", self.listeners, &mut out);
        if listening.is_empty() == self.is_broker && out.errors.0.is_empty() {
            let reason = match self.is_broker {
                true => "a broker needs at least one client listener",
                false => "a node with process.roles=controller cannot have client listeners",
            };
            out.conflict("listeners", &self.listeners.join(","), reason);
        }
        for (index, listener) in listening.iter().enumerate() {
            let before = listening.iter().take(index);
            let port = listener.address.port;
            if port != 0
                && before
                    .clone()
                    .any(|other| other.address == listener.address)
            {
                out.conflict(
                    "listeners",
                    &listener.address.to_string(),
                    "used more than once",
                );
            }
        }
        out.advertised = self.advertise(&listening, &mut out);
        out.listeners = listening;
        self.read_controller_protocol(&mut out);
        out
    }

    /// Finds the protocol of this node's controller listener. A node without one connects with the
    /// first of `controller.listener.names`, as in Kafka.
    fn read_controller_protocol(&self, out: &mut ResolvedListeners) {
        let is_listed = |name: &&String| {
            let mut listed = self.listeners.iter().filter_map(|l| l.split_once("://"));
            listed.any(|(listed, _)| listed.trim().eq_ignore_ascii_case(name))
        };
        let names = self.controller_names;
        let name = names.iter().find(is_listed).or(names.first());
        let Some(name) = name.filter(|_| self.has_voters) else {
            return;
        };
        // As in Kafka, the controller listener needs no entry in the protocol map if no listener
        // is secured. Otherwise a forgotten entry would let any host add a user without a login.
        let protocol = self.protocol_of(name);
        let is_secured = |l: &Listener| l.security_protocol != SecurityProtocol::Plaintext;
        if protocol.is_none() && out.listeners.iter().any(is_secured) {
            let reason = "another listener uses TLS or SASL, so the controller listener needs a protocol in listener.security.protocol.map";
            return out.conflict("controller.listener.names", name, reason);
        }
        let protocol = protocol.unwrap_or("PLAINTEXT");
        match supported("controller.listener.names", name, protocol) {
            Ok(protocol) => {
                out.controller_tls = protocol.has_tls().then(|| name.to_ascii_uppercase());
                out.controller_sasl = protocol.has_sasl().then(|| name.to_ascii_uppercase());
            }
            Err(error) => out.errors.0.push(error),
        }
    }

    /// Returns an advertised listener for each listener, in the same order. A listener that is not
    /// in `advertised.listeners` advertises the address that it listens on.
    fn advertise(&self, listening: &[Listener], out: &mut ResolvedListeners) -> Vec<Listener> {
        let given = self.read(
            "advertised.listeners",
            self.advertised.unwrap_or_default(),
            out,
        );
        for listener in &given {
            if !listening.iter().any(|other| other.name == listener.name) {
                let reason = "every advertised listener must also be in listeners";
                out.conflict("advertised.listeners", &listener.name, reason);
            }
        }
        let advertised = listening.iter().map(|listener| {
            let given = given.iter().find(|other| other.name == listener.name);
            let mut advertised = given.unwrap_or(listener).clone();
            let host = &mut advertised.address.host;
            if host.is_empty() {
                self.host_name.clone_into(host);
            }
            if matches!(host.as_str(), "0.0.0.0" | "::") {
                let reason = "clients cannot connect to this address: \
                              set advertised.listeners to a name or address that they can reach";
                out.conflict(
                    "advertised.listeners",
                    &advertised.address.to_string(),
                    reason,
                );
            }
            advertised
        });
        advertised.collect()
    }

    /// Parses a list of listeners and returns the client listeners. The controller listener is
    /// stored in `out`.
    fn read(
        &self,
        setting: &'static str,
        items: &[String],
        out: &mut ResolvedListeners,
    ) -> Vec<Listener> {
        let mut read: Vec<Listener> = Vec::new();
        for item in items {
            let Some((name, address)) = item.split_once("://") else {
                out.conflict(setting, item, NOT_AN_ADDRESS);
                continue;
            };
            let name = name.trim().to_ascii_uppercase();
            if self
                .controller_names
                .iter()
                .any(|other| other.eq_ignore_ascii_case(&name))
            {
                if setting == "listeners" {
                    self.read_controller(name, item, address, out);
                } else {
                    out.advertised_controller = HostPort::parse(address);
                }
                continue;
            }
            let Some(address) = HostPort::parse(address) else {
                out.conflict(setting, item, NOT_AN_ADDRESS);
                continue;
            };
            if read.iter().any(|other| other.name == name) {
                out.conflict(setting, item, "listener names must be unique");
                continue;
            }
            match self
                .protocol_of(&name)
                .map(|text| supported(setting, item, text))
            {
                Some(Ok(security_protocol)) => read.push(Listener {
                    name,
                    security_protocol,
                    address,
                }),
                Some(Err(error)) => out.errors.0.push(error),
                None => {
                    let reason = "the listener has no protocol in listener.security.protocol.map";
                    out.conflict(setting, item, reason);
                }
            }
        }
        read
    }

    fn read_controller(
        &self,
        name: String,
        item: &str,
        address: &str,
        out: &mut ResolvedListeners,
    ) {
        if !self.has_voters {
            out.warnings.push(ConfigWarning::ControllerListener(name));
            return;
        }
        match HostPort::parse(address) {
            None => out.conflict("listeners", item, NOT_AN_ADDRESS),
            Some(_) if out.controller.is_some() => {
                out.conflict("listeners", item, "only one controller listener is allowed");
            }
            address => out.controller = address,
        }
    }

    fn protocol_of(&self, listener: &str) -> Option<&str> {
        self.protocol_map.split(',').find_map(|pair| {
            let (name, protocol) = pair.split_once(':')?;
            name.trim()
                .eq_ignore_ascii_case(listener)
                .then(|| protocol.trim())
        })
    }
}

/// Parses a security protocol. `setting` and `value` identify the listener in the error.
pub(crate) fn supported(
    setting: &str,
    value: &str,
    protocol: &str,
) -> Result<SecurityProtocol, ConfigError> {
    match protocol.to_ascii_uppercase().as_str() {
        "PLAINTEXT" => Ok(SecurityProtocol::Plaintext),
        "SSL" => Ok(SecurityProtocol::Ssl),
        "SASL_PLAINTEXT" => Ok(SecurityProtocol::SaslPlaintext),
        "SASL_SSL" => Ok(SecurityProtocol::SaslSsl),
        _ => Err(ConfigError::Unsupported {
            name: setting.to_owned(),
            value: quote(value),
            allowed: format!(
                "use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL instead of {}",
                quote(protocol)
            ),
        }),
    }
}

impl ResolvedListeners {
    fn conflict(&mut self, setting: &'static str, value: &str, reason: &'static str) {
        self.errors.0.push(conflict(&[(setting, &value)], reason));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAP: &str =
        "PLAINTEXT:PLAINTEXT,SSL:SSL,OTHER:QUIC,CONTROLLER:PLAINTEXT,CLIENTS:PLAINTEXT";

    fn resolve(listeners: &[&str], advertised: Option<&[&str]>) -> ResolvedListeners {
        let own = |items: &[&str]| -> Vec<String> { items.iter().map(|s| s.to_string()).collect() };
        ListenerSettings {
            listeners: &own(listeners),
            advertised: advertised.map(own).as_deref(),
            protocol_map: MAP,
            controller_names: &["CONTROLLER".into()],
            is_broker: true,
            has_voters: advertised.is_some_and(|names| names.contains(&"CONTROLLER://x:1")),
            host_name: "box",
        }
        .resolve()
    }

    fn shown(listeners: &[Listener]) -> Vec<String> {
        listeners
            .iter()
            .map(|l| format!("{}://{}", l.name, l.address))
            .collect()
    }

    #[test]
    fn listeners_of_a_stock_file_are_resolved() {
        let out = resolve(&["PLAINTEXT://:9092", "CONTROLLER://:9093"], None);
        assert_eq!(out.errors, ConfigErrors::default());
        assert_eq!(shown(&out.listeners), ["PLAINTEXT://:9092"]);
        assert_eq!(shown(&out.advertised), ["PLAINTEXT://box:9092"]);
        assert_eq!(
            out.warnings,
            [ConfigWarning::ControllerListener("CONTROLLER".into())]
        );
        let both = &["PLAINTEXT://:9092", "CONTROLLER://:9093"];
        let out = resolve(both, Some(&["CONTROLLER://x:1"]));
        assert_eq!((out.warnings, out.errors.0), (vec![], vec![]));
        assert_eq!(out.controller.unwrap().port, 9093);
        let out = resolve(&["plaintext://[::1]:0"], None);
        assert_eq!(shown(&out.advertised), ["PLAINTEXT://[::1]:0"]);
    }

    #[test]
    fn advertised_listeners_must_be_reachable_and_known() {
        let all = &["PLAINTEXT://0.0.0.0:9092"];
        assert_eq!(
            resolve(all, Some(&["PLAINTEXT://example.org:9092"]))
                .errors
                .0,
            []
        );
        assert_eq!(resolve(all, None).errors.0.len(), 1);
        assert_eq!(
            resolve(all, Some(&["CLIENTS://example.org:9092"]))
                .errors
                .0
                .len(),
            2
        );
        assert_eq!(
            resolve(&["PLAINTEXT://:1"], Some(&["SSL://a:1"]))
                .errors
                .0
                .len(),
            1
        );
        let two = &["PLAINTEXT://:1", "CLIENTS://a:2"];
        let out = resolve(two, Some(&["CLIENTS://b:3"]));
        assert_eq!(
            shown(&out.advertised),
            ["PLAINTEXT://box:1", "CLIENTS://b:3"]
        );
    }

    #[test]
    fn invalid_listeners_are_rejected() {
        for bad in [
            &["localhost:9092"][..],
            &["PLAINTEXT://localhost"],
            &["PLAINTEXT://localhost:99999"],
            &["PLAINTEXT://::1:9092"],
            &["PLAINTEXT://a b:9092"],
            &["UNMAPPED://localhost:9092"],
            &["OTHER://localhost:9093"],
            &["PLAINTEXT://a:1", "PLAINTEXT://b:2"],
            &["CONTROLLER://:9093"],
            &[],
        ] {
            assert!(!resolve(bad, None).errors.0.is_empty(), "{bad:?}");
        }
    }

    // OC-22
    #[test]
    fn spellings_of_one_address_are_the_same() {
        let same = |first, second| {
            let [first, second] = [first, second].map(|text| HostPort::parse(text).unwrap());
            first.canonical() == second.canonical()
        };
        assert!(same("Kafka.example.com.:1", "kafka.example.com:1"));
        assert!(same("localhost:1", "127.0.0.1:1"));
        assert!(same("[::ffff:10.0.0.1]:1", "10.0.0.1:1"));
        assert!(same("[fd00:0::1]:1", "[FD00::1]:1"));
        assert!(!same("kafka:1", "kafka:2") && !same("127.0.0.1:1", "127.0.0.2:1"));
    }
}
