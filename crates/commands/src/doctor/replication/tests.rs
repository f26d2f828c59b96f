//! Tests of the settings with which nodes cannot replicate.

use std::path::Path;

use strandline_bucket::doctor::Status::{self, Ok, Problem, Warning};
use strandline_env::Clock;
use strandline_types::BrokerId;

use super::*;
use crate::format::parse_credential;
use crate::settings::{ServerArgs, load};

const CLUSTER: &[&str] = &[
    "listeners=A://n1:9092,CONTROLLER://n1:9093",
    "listener.security.protocol.map=A:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093",
];
const ACLS: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const SECRET: &str = "strandline.cluster.secret=a-secret-that-is-long-enough";
const SASL: &str = "listener.security.protocol.map=A:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT";
const LOGIN: &str = r#"sasl.jaas.config=M required username="b" password="p";"#;

/// Asserts that the first finding has this status and these words.
#[track_caller]
fn assert_finds(dir: &Path, settings: &[&str], status: Status, words: &str) {
    let mut set = vec![format!("strandline.data.dir={}", dir.display())];
    set.extend(CLUSTER.iter().chain(settings).map(ToString::to_string));
    let settings = load(&ServerArgs { config: None, set }).unwrap();
    let config = &settings.loaded.config;
    let tls = TlsContexts::new(&MetricsRegistry::default(), Clock::system());
    for listener in config.tls_listeners() {
        tls.open(config, listener).unwrap();
    }
    let found = check(config, &tls);
    assert!(
        found[0].status == status && found[0].detail.contains(words),
        "{found:?}"
    );
}

#[test]
fn nodes_need_cluster_action_on_both_listeners() {
    let dir = tempfile::tempdir().unwrap();
    let finds =
        |settings: &[&str], status, words| assert_finds(dir.path(), settings, status, words);
    finds(&[], Ok, "");
    finds(&[ACLS, "super.users=User:ANONYMOUS"], Ok, "");
    finds(&[ACLS, SECRET], Problem, "no follower can fetch");
    let open = "allow.everyone.if.no.acl.found=true";
    finds(&[ACLS, SECRET, open], Warning, "ClusterAction");
    let observer = ["node.id=4", "listeners=A://n4:9092", ACLS, SECRET];
    finds(&observer, Warning, "unless an ACL");
    let controller = [
        "process.roles=controller",
        "listeners=CONTROLLER://n1:9093",
        ACLS,
        open,
    ];
    finds(&controller, Problem, "the quorum cannot form");
}

#[test]
fn brokers_need_a_user_that_their_listener_knows() {
    let dir = tempfile::tempdir().unwrap();
    let finds = |mechanism: &str, login: &str, status, words| {
        let enabled = format!("sasl.enabled.mechanisms={mechanism}");
        let used = format!("sasl.mechanism.inter.broker.protocol={mechanism}");
        assert_finds(dir.path(), &[SASL, &enabled, &used, login], status, words);
    };
    finds("PLAIN", LOGIN, Problem, "no such user");
    finds("PLAIN", &LOGIN.replace(';', r#" user_b="p";"#), Ok, "");
    finds("SCRAM-SHA-512", "broker.rack=a", Problem, "is not set");
    finds("SCRAM-SHA-512", LOGIN, Warning, "no such user");
    for (password, status) in [("other", Problem), ("p", Ok)] {
        let user = parse_credential(&format!("SCRAM-SHA-512=[name=b,password={password}]"));
        let metadata = dir.path().join("metadata");
        strandline_metadata::format(&metadata, BrokerId(1), &[user.unwrap()]).unwrap();
        finds("SCRAM-SHA-512", LOGIN, status, "");
    }
}

#[test]
fn nodes_need_a_trusted_certificate_for_their_host() {
    let dir = tempfile::tempdir().unwrap();
    let files = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/testdata");
    let finds = |key_store: &str, identification: &str, status, words| {
        let settings = [
            "listener.security.protocol.map=A:SSL,CONTROLLER:SSL",
            &format!("ssl.keystore.location={files}/{key_store}"),
            &format!("ssl.truststore.location={files}/ca.pem"),
            &format!("ssl.endpoint.identification.algorithm={identification}"),
        ];
        assert_finds(dir.path(), &settings, status, words);
    };
    finds("broker.pem", "", Ok, "");
    finds("broker.pem", "https", Problem, "n1");
    finds("stranger.pem", "", Problem, "certificate");
}

#[test]
fn nodes_need_addresses_that_the_others_can_use() {
    let dir = tempfile::tempdir().unwrap();
    for (setting, status, words) in [
        (
            "advertised.listeners=A://localhost:9092",
            Problem,
            "advertises",
        ),
        (
            "listeners=A://n1:9092,CONTROLLER://127.0.0.1:9093",
            Warning,
            "cannot connect",
        ),
        (
            "listeners=A://n1:9092,CONTROLLER://n1:9094",
            Warning,
            "n1:9094",
        ),
        (
            "controller.quorum.voters=1@203.0.113.1:9093",
            Problem,
            "public",
        ),
    ] {
        assert_finds(dir.path(), &[setting], status, words);
    }
}

#[test]
fn the_inter_broker_listener_must_advertise_its_own_port() {
    let dir = tempfile::tempdir().unwrap();
    for (port, status, words) in [
        (9094, Ok, ""),
        (9092, Problem, "from listener B"),
        (9093, Problem, "from listener CONTROLLER"),
        (9095, Warning, "does not listen"),
    ] {
        let settings = [
            "listeners=A://n1:9094,B://n1:9092,CONTROLLER://n1:9093",
            "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name=A",
            &format!("advertised.listeners=A://n1:{port},B://outside:9092"),
        ];
        assert_finds(dir.path(), &settings, status, words);
    }
}

#[test]
fn the_limit_per_address_must_admit_the_other_brokers() {
    let dir = tempfile::tempdir().unwrap();
    for (peer, allowed, status, words) in [
        ("10.0.0.2", "10.0.0.2", Ok, ""),
        ("10.0.0.2", "10.0.0.9", Problem, "from 10.0.0.2"),
        ("n2", "10.0.0.9", Warning, "with an override"),
    ] {
        let settings = [
            "max.connections.per.ip=0",
            &format!("max.connections.per.ip.overrides={allowed}:100,10.0.0.3:100"),
            &format!("controller.quorum.voters=1@n1:9093,2@{peer}:9093,3@10.0.0.3:9093"),
        ];
        assert_finds(dir.path(), &settings, status, words);
    }
}
