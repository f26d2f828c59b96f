//! Decides from the settings whether the console is on, and how people sign in. It does no I/O.

use std::net::IpAddr;

use strandline_config::{BrokerConfig, ClientAuth, HTTP_LISTENER, Listener};

/// How an enabled console admits clients.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Policy {
    pub(crate) is_read_only: bool,
    /// The listener whose passwords and tokens are valid.
    pub(crate) sasl_listener: Option<String>,
    pub(crate) needs_certificate: bool,
    /// Whether visitors need no login here, although the clients of another listener do.
    pub(crate) skips_logins: bool,
}

/// What a broker's own settings do not say.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cluster {
    /// Whether all open and all registered listeners are on loopback.
    pub(crate) is_on_loopback: bool,
    /// Whether any broker has registered a SASL listener.
    pub(crate) has_sasl: bool,
}

/// Returns the policy, or a text that says why the console is off and how to turn it on.
pub(crate) fn decide(config: &BrokerConfig, cluster: Cluster) -> Result<Policy, String> {
    let ours = &config.strandline;
    let exposure = exposure(config, cluster);
    let not_automatic =
        (!ours.console_auto_enable).then_some("strandline.console.auto.enable is false");
    let why_off = match ours.console_enable {
        None => exposure.or(not_automatic),
        Some(false) => Some("strandline.console.enable is false"),
        Some(true) => None,
    };
    if let Some(why) = why_off {
        return Err(format!(
            "{why}. To turn them on, start this broker with strandline.console.enable=true. To allow changes, also set strandline.console.read.only=false"
        ));
    }
    let mut policy = Policy {
        is_read_only: ours.console_read_only.unwrap_or(exposure.is_some()),
        ..Policy::default()
    };
    let Some(listener) = listener(config, cluster)? else {
        return Ok(policy);
    };
    let name = &listener.name;
    let has_sasl = listener.security_protocol.has_sasl();
    policy.sasl_listener = has_sasl.then(|| name.clone());
    policy.needs_certificate = asks_for_certificate(config, listener)
        && (!has_sasl || config.ssl(name).client_auth == ClientAuth::Required);
    policy.skips_logins = !has_logins(config, listener)
        && (cluster.has_sasl
            || config
                .listeners
                .iter()
                .any(|other| has_logins(config, other)));
    if policy.needs_certificate && !trusts_the_same(config, name) {
        return Err(format!(
            "the users of listener {name} have client certificates. To accept those, set strandline.http.ssl.enable=true and \
             listener.name.http.ssl.client.auth=requested, with the trust store and the ssl.principal.mapping.rules of that listener. \
             Or choose another listener in strandline.console.listener.name"
        ));
    }
    Ok(policy)
}

pub(crate) fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost")
        || address.is_ok_and(|address| address.to_canonical().is_loopback())
}

/// Says why this is more than a cluster on a developer's machine.
fn exposure(config: &BrokerConfig, cluster: Cluster) -> Option<&'static str> {
    let kafka = config
        .listeners
        .iter()
        .chain(&config.advertised_listeners)
        .map(|listener| &listener.address);
    let mut addresses = kafka
        .chain(&config.http_listener)
        .chain(&config.controller_listener);
    let mut tls = config.controller_tls_listener.iter();
    if !cluster.is_on_loopback || !addresses.all(|address| is_loopback(&address.host)) {
        Some("a listener is not on loopback")
    } else if cluster.has_sasl
        || has_http_login(config)
        || config.controller_sasl_listener.is_some()
        || config
            .listeners
            .iter()
            .any(|listener| has_logins(config, listener))
        || tls.any(|name| config.ssl(name).client_auth != ClientAuth::None)
    {
        Some("a listener has logins or client certificates")
    } else {
        (!config.settings.authorizer_class_name.is_empty())
            .then_some("the cluster has an authorizer")
    }
}

/// Chooses the listener whose users sign in. An open listener beside a protected one is often
/// private, so it is never the default.
fn listener(config: &BrokerConfig, cluster: Cluster) -> Result<Option<&Listener>, String> {
    let mut all = config.listeners.iter();
    if let Some(name) = &config.strandline.console_listener_name {
        let unknown = || {
            format!(
                "strandline.console.listener.name is {name}, but this broker has no such listener"
            )
        };
        return all
            .find(|listener| listener.name.eq_ignore_ascii_case(name))
            .map(Some)
            .ok_or_else(unknown);
    }
    let protected = all.filter(|listener| has_logins(config, listener));
    let chosen = protected.min_by_key(|listener| {
        (
            config.connects_through(&listener.name),
            !listener.security_protocol.has_sasl(),
        )
    });
    if chosen.is_none() && (cluster.has_sasl || has_http_login(config)) {
        return Err("people sign in as Kafka users, but this broker has no Kafka listener with logins, and the login for metrics does not apply. \
            Add a SASL listener. Or admit all visitors without a login, by naming an open listener in strandline.console.listener.name".to_owned());
    }
    Ok(chosen)
}

fn has_logins(config: &BrokerConfig, listener: &Listener) -> bool {
    listener.security_protocol.has_sasl() || asks_for_certificate(config, listener)
}

fn asks_for_certificate(config: &BrokerConfig, listener: &Listener) -> bool {
    listener.security_protocol.has_tls()
        && config.ssl(&listener.name).client_auth != ClientAuth::None
}

fn has_http_login(config: &BrokerConfig) -> bool {
    let ours = &config.strandline;
    ours.http_token.is_some() || ours.http_password.is_some() || has_http_certificates(config)
}

fn has_http_certificates(config: &BrokerConfig) -> bool {
    config.has_https() && config.ssl(HTTP_LISTENER).client_auth != ClientAuth::None
}

/// A certificate that is only valid for metrics must not become a Kafka user.
fn trusts_the_same(config: &BrokerConfig, listener: &str) -> bool {
    let trust = |name| {
        let ssl = config.ssl(name);
        (
            ssl.truststore_location,
            ssl.truststore_certificates,
            ssl.principal_mapping_rules,
        )
    };
    has_http_certificates(config) && trust(HTTP_LISTENER) == trust(listener)
}

#[cfg(test)]
mod tests {
    use strandline_config::testing::broker_config;

    use super::*;

    const LOCAL: Cluster = Cluster {
        is_on_loopback: true,
        has_sasl: false,
    };
    const ON: &str = "strandline.console.enable=true";
    const SASL: &str = "listeners=PLAINTEXT://127.0.0.1:1,SASL_PLAINTEXT://127.0.0.1:2";
    const MUTUAL: &str = "listeners=SSL://127.0.0.1:1 ssl.client.auth=required ssl.keystore.location=k ssl.truststore.location=t";
    const HTTPS: &str =
        "strandline.http.ssl.enable=true listener.name.http.ssl.client.auth=requested";

    fn policy(settings: &str, cluster: Cluster) -> Result<Policy, String> {
        decide(
            &broker_config(settings.split_whitespace()).unwrap(),
            cluster,
        )
    }

    #[test]
    fn only_a_local_cluster_without_logins_has_it_by_default() {
        assert_eq!(policy("", LOCAL), Ok(Policy::default()));
        let chosen = format!("{ON} strandline.console.auto.enable=false");
        assert_eq!(policy(&chosen, LOCAL), Ok(Policy::default()));
        for cluster in [
            Cluster {
                is_on_loopback: false,
                ..LOCAL
            },
            Cluster {
                has_sasl: true,
                ..LOCAL
            },
        ] {
            assert!(policy("", cluster).unwrap_err().contains(ON));
        }
        for settings in [
            "strandline.console.enable=false",
            "strandline.console.auto.enable=false",
            "strandline.http.listener=0.0.0.0:1",
            "listeners=PLAINTEXT://:1",
            "advertised.listeners=PLAINTEXT://kafka.example:1",
            "strandline.http.token=t",
            "strandline.http.password=p",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            SASL,
            MUTUAL,
        ] {
            assert!(
                policy(settings, LOCAL).unwrap_err().contains(ON),
                "{settings}"
            );
        }
    }

    #[test]
    fn enabling_it_bypasses_no_login() {
        let on = |settings: &str| policy(&format!("{ON} {settings}"), LOCAL);
        let sasl = on(SASL).unwrap();
        assert!(sasl.is_read_only && sasl.sasl_listener.is_some());
        assert!(on("strandline.http.token=t").is_err() && on(MUTUAL).is_err());
        assert!(on(&format!("{MUTUAL} {HTTPS}")).unwrap().needs_certificate);
        assert!(
            on(&format!(
                "{MUTUAL} {HTTPS} listener.name.http.ssl.truststore.location=metrics"
            ))
            .is_err()
        );
        let named = |name| on(&format!("{SASL} strandline.console.listener.name={name}"));
        assert!(named("typo").is_err() && named("plaintext").unwrap().sasl_listener.is_none());
    }
}
