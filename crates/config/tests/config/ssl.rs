//! Tests of the TLS settings and their overrides for one listener.

use std::collections::BTreeMap;

use strandline_config::{
    ClientAuth, DynamicFor, Sources, describe_broker, validate_broker_dynamic,
};

use crate::{load, load_from};

#[test]
fn listener_overrides_take_precedence() {
    let file = "ssl.keystore.location=/all\nssl.client.auth=REQUIRED\n\
                listener.name.outside.ssl.keystore.location=/outside";
    let variable = "STRANDLINE_LISTENER_NAME_MY_APPS_SSL_CLIENT_AUTH";
    let sources = Sources {
        file: Some(("f".into(), file.into())),
        environment: vec![(variable.into(), "none".into())],
        flags: vec![],
        read_file: None,
    };
    let loaded = load_from(&sources).unwrap();
    assert_eq!(loaded.warnings, []);
    let of = |name| {
        let ssl = loaded.config.ssl(name);
        (ssl.keystore_location.unwrap(), ssl.client_auth)
    };
    assert_eq!(of("OUTSIDE"), ("/outside".into(), ClientAuth::Required));
    assert_eq!(of("MY_APPS"), ("/all".into(), ClientAuth::None));
    assert!(load("listener.name.outside.ssl.client.auth=yes").is_err());
}

#[test]
fn secrets_are_hidden_in_debug_text_descriptions_and_errors() {
    let file = "ssl.key.password=hunter2\nssl.keystore.key=hunter2\nstrandline.cluster.secret=hunter2\n\
                listener.name.a.ssl.keystore.password=hunter2";
    let config = load(file).unwrap().config;
    let change = |name: &str| {
        let wanted = BTreeMap::from([(name.to_owned(), "hunter2".to_owned())]);
        validate_broker_dynamic(&wanted, &config, DynamicFor::Broker).unwrap_err()
    };
    let errors = ["ssl.key.password", "listener.name.a.ssl.key.password"].map(change);
    let ssl = config.ssl("A");
    let described = describe_broker(&config, None);
    assert!(!format!("{config:?} {ssl:?} {described:?} {errors:?}").contains("hunter2"));
    assert_eq!(ssl.keystore_password.unwrap().expose(), "hunter2");
}

#[test]
fn a_key_without_line_continuations_is_not_reported_as_unknown_settings() {
    let file = "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----";
    let message = load(file).unwrap_err().to_string();
    assert!(message.contains("PEM text is incomplete") && !message.contains("hunter2"));
    assert_eq!(load(&file.replace('\n', " \\\n")).unwrap().warnings, []);
}

#[test]
fn a_node_without_a_controller_listener_uses_its_protocol() {
    let with = |protocol: &str| {
        load(&format!(
            "node.id=4\ncontroller.quorum.voters=1@a:1\nlisteners=PLAINTEXT://b:1,SSL://b:2\n\
             security.inter.broker.protocol=SSL\n\
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:{protocol}"
        ))
    };
    let config = with("SSL").unwrap().config;
    assert!(config.tls_listeners().eq(["SSL", "CONTROLLER"]));
    let connects = ["PLAINTEXT", "SSL", "CONTROLLER"].map(|name| config.connects_through(name));
    assert_eq!(connects, [false, true, true]);
    let config = with("SASL_SSL").unwrap().config;
    assert!(config.has_sasl("CONTROLLER") && config.tls_listeners().eq(["SSL", "CONTROLLER"]));
    assert!(with("QUIC").is_err());
}

#[test]
fn the_protocol_of_a_listener_cannot_change_at_runtime() {
    let config = load("listeners=SSL://a:1").unwrap().config;
    let map = "listener.security.protocol.map".to_owned();
    let wanted = BTreeMap::from([(map, "SSL:PLAINTEXT".to_owned())]);
    assert!(validate_broker_dynamic(&wanted, &config, DynamicFor::Broker).is_err());
}

#[test]
fn a_general_change_at_runtime_does_not_weaken_the_controller_listener() {
    let file = "node.id=4\ncontroller.quorum.voters=1@a:1\nlisteners=SSL://b:2\nssl.client.auth=required\n\
                listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL";
    let config = load(file).unwrap().config;
    let mut dynamic = config.dynamic().clone();
    dynamic
        .broker
        .insert("ssl.client.auth".into(), "none".into());
    let (next, _) = config.with_dynamic(&dynamic);
    assert_eq!(next.ssl("SSL").client_auth, ClientAuth::None);
    assert_eq!(next.ssl("CONTROLLER").client_auth, ClientAuth::Required);
}

#[test]
fn a_change_that_another_value_hides_is_refused() {
    let file = "listeners=SASL_SSL://a:1\nsasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\n\
                listener.name.sasl_ssl.plain.sasl.jaas.config=old";
    let config = load(file).unwrap().config;
    for (prefix, name, is_used) in [
        ("", "ssl.client.auth", false),
        ("listener.name.sasl_ssl.", "ssl.client.auth", true),
        ("", "sasl.jaas.config", false),
        ("listener.name.sasl_ssl.", "sasl.jaas.config", false),
        ("listener.name.sasl_ssl.plain.", "sasl.jaas.config", true),
        (
            "listener.name.sasl_ssl.scram-sha-256.",
            "sasl.jaas.config",
            true,
        ),
        (
            "listener.name.sasl_ssl.scram-sha-512.",
            "sasl.jaas.config",
            false,
        ),
    ] {
        let wanted = BTreeMap::from([(format!("{prefix}{name}"), "required".to_owned())]);
        let result = validate_broker_dynamic(&wanted, &config, DynamicFor::Broker);
        assert_eq!(result.is_ok(), is_used, "{prefix}{name}");
    }
}
