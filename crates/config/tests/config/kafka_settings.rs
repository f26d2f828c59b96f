//! Kafka's settings, and what they meant in a cluster that 0.3.3 created.

use std::path::Path;

use strandline_config::{BrokerConfig, ClientAuth, ClientConfig, Loaded, OlderReading, Sources};

use crate::{broker, errors, load, load_from, machine};

fn sources(file: &str, variables: &str) -> Sources {
    let pairs = variables
        .split_whitespace()
        .map(|variable| variable.split_once('=').unwrap());
    Sources {
        file: Some(("f".into(), file.into())),
        environment: pairs
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
        ..Sources::default()
    }
}

fn read(sources: &Sources, used: &str) -> Loaded {
    let (loaded, errors) = BrokerConfig::read(sources, &machine(), &|dir| dir == Path::new(used));
    assert_eq!(errors.0, []);
    loaded
}

/// Returns the objections of a node that has data in the directory `used`.
fn objections(sources: &Sources, used: &str) -> Vec<String> {
    let (loaded, errors) = BrokerConfig::read(sources, &machine(), &|dir| dir == Path::new(used));
    OlderReading::new(sources, &machine(), &loaded.config, &errors).objections
}

#[test]
fn kafkas_variables_rank_between_the_file_and_ours() {
    let all = [
        "KAFKA_NUM_PARTITIONS=3",
        "KAFKA_CFG_NUM_PARTITIONS=4",
        "STRANDLINE_NUM_PARTITIONS=5",
    ];
    for count in 0..=3 {
        let loaded = load_from(&sources("num.partitions=2", &all[..count].join(" ")));
        assert_eq!(
            loaded.unwrap().config.settings.num_partitions as usize,
            count + 2
        );
    }
    assert!(
        errors(load_from(&sources("", "KAFKA_NUM_PARTITIONS=x")))[0]
            .contains("KAFKA_NUM_PARTITIONS")
    );
}

#[test]
fn variables_of_platforms_and_scripts_are_no_settings() {
    let variables = "KAFKA_PORT=tcp://a:1 KAFKA_SERVICE_HOST=a KAFKA_0_PORT_9092_TCP_ADDR=a \
        KAFKA_ZOOKEEPER_SERVICE_PORT=1 KAFKA_HEAP_OPTS=-Xmx1g CLUSTER_ID=/";
    assert_eq!(load_from(&sources("", variables)).unwrap().warnings, []);
    assert_eq!(
        load_from(&sources("", "KAFKA_NO_SUCH=1"))
            .unwrap()
            .warnings
            .len(),
        1
    );
}

#[test]
fn variables_name_listeners_mechanisms_and_the_cluster() {
    let id = "4L6g3nShT-eMCtK--X86sw";
    for (listener, mechanism) in [
        ("A_B", "SCRAM_SHA_256"),
        ("A__B", "SCRAM___SHA___256"),
        ("A_B", "SCRAM-SHA-256"),
    ] {
        let prefix = format!("KAFKA_LISTENER_NAME_{listener}");
        let variables = format!(
            "{prefix}_{mechanism}_SASL_JAAS_CONFIG=x {prefix}_SSL_CLIENT_AUTH=required CLUSTER_ID={id}"
        );
        let config = load_from(&sources("", &variables)).unwrap().config;
        assert!(
            config
                .sasl("A_B", Some("SCRAM-SHA-256"))
                .jaas_config
                .is_some()
        );
        assert_eq!(config.ssl("A_B").client_auth, ClientAuth::Required);
        assert_eq!(config.strandline.cluster_id.as_deref(), Some(id));
    }
}

#[test]
fn a_setting_that_matters_is_refused() {
    for (file, variables, fix) in [
        ("zookeeper.connect=z:1", "", "controller.quorum.voters="),
        (
            "",
            "KAFKA_CFG_ZOOKEEPER_CONNECT=z:1",
            "controller.quorum.voters=",
        ),
        (
            "",
            "STRANDLINE_ZOOKEEPER_CONNECT=z:1",
            "controller.quorum.voters=",
        ),
        (
            "rsm.config.storage.s3.bucket.name=b",
            "",
            "strandline.store.url=s3://b/",
        ),
        (
            "remote.log.storage.manager.impl.prefix=x.\nx.gcs.bucket.name=b",
            "",
            "url=gs://b/",
        ),
        (
            "rsm.config.encryption.enabled=true\nstrandline.store.url=s3://abc",
            "",
            "encrypt",
        ),
        (
            "listener.name.a.plain.sasl.server.callback.handler.class=a.PlainServerCallbackHandler",
            "",
            "sasl.jaas.config",
        ),
        ("log.cleaner.enable=false", "", "log.cleaner.threads=0"),
        ("cordoned.log.dirs=*", "", "strandline configs"),
        ("", "KAFKA_TLS_CLIENT_AUTH=required", "ssl.client.auth"),
    ] {
        let sources = sources(file, variables);
        assert!(
            errors(load_from(&sources)).concat().contains(fix),
            "{file}{variables}"
        );
        assert!(objections(&sources, "").concat().contains("now refused"));
    }
    broker(
        "zookeeper.connect=z:1\nzookeeper.connect=\nrsm.config.bucket=b\nstrandline.store.url=s3://abc",
    );
}

#[test]
fn none_of_kafkas_defaults_is_refused() {
    for line in include_str!("kafka_4_4_settings.tsv").lines() {
        if let ["broker", name, _, default] = line.split('\t').collect::<Vec<_>>()[..]
            && !default.starts_with('<')
        {
            let errors = errors(load(&format!("{name}={default}"))).concat();
            assert!(!errors.contains("is not supported."), "{errors}");
        }
    }
}

// U-1
#[test]
fn each_change_of_meaning_in_an_older_cluster_is_named() {
    for (file, variables, cause) in [
        ("\u{feff}log.retention.ms=1", "", "f:1: log.retention.ms"),
        (
            "\u{feff}super.users=User:a;\\\n User:b",
            "",
            "f:1: super.users",
        ),
        ("", "KAFKA_LOG_RETENTION_MS=1", "KAFKA_LOG_RETENTION_MS"),
        ("node.id=1", "KAFKA_CFG_NODE_ID=2", "KAFKA_CFG_NODE_ID"),
        (
            "node.id=1",
            "KAFKA_NODE_ID=1 CLUSTER_ID=a",
            "variable CLUSTER_ID",
        ),
        (
            "",
            "KAFKA_LISTENER_NAME_A_SSL_CLIENT_AUTH=none",
            "listener.name.a.ssl.client.auth",
        ),
        (
            "\ncontroller.quorum.bootstrap.servers=a:1",
            "",
            "f:2: controller.quorum.bootstrap.servers",
        ),
        ("log.dirs=/a", "", "set strandline.data.dir=/home/it/data"),
        (
            "log.dirs=/a\nmetadata.log.dir=/a\nstrandline.data.dir=/d",
            "",
            "keep metadata.log.dir=/a",
        ),
        ("listeners=PLAINTEXT://:1", "", "f:1: ':1' in listeners"),
        (
            "",
            "STRANDLINE_HTTP_LISTENER=:1",
            "STRANDLINE_HTTP_LISTENER",
        ),
    ] {
        let found = objections(&sources(file, variables), "");
        assert!(
            matches!(&found[..], [only] if only.contains(cause)),
            "{cause}: {found:?}"
        );
    }
}

// U-1
#[test]
fn settings_that_mean_the_same_in_an_older_cluster_are_accepted() {
    for (file, variables) in [
        ("", ""),
        ("\u{feff}# a comment\nnode.id=2", ""),
        ("\u{feff}node.id=3\nnode.id=2", ""),
        ("node.id=2", "KAFKA_NODE_ID=2"),
        ("", "KAFKA_NODE_ID=3 STRANDLINE_NODE_ID=2"),
        (
            "",
            "KAFKA_HEAP_OPTS=-Xmx1g KAFKA_NO_SUCH=1 KAFKA_NUM_IO_THREADS=4",
        ),
        (
            "controller.quorum.voters=9@a:1\ncontroller.quorum.bootstrap.servers=a:1",
            "",
        ),
        ("log.dirs=/a", ""),
        ("log.dirs=/a\nstrandline.data.dir=/d", ""),
        (
            "listeners=PLAINTEXT://0.0.0.0:1\nadvertised.listeners=PLAINTEXT://:1",
            "",
        ),
        (
            "listeners=PLAINTEXT://:1\nstrandline.listeners.ipv6.enable=false",
            "",
        ),
    ] {
        let found = objections(&sources(file, variables), "/home/it/data/metadata");
        assert_eq!(found, [""; 0], "{file} {variables}");
    }
}

#[test]
fn the_data_is_in_a_log_directory_and_never_moves() {
    let a = "/a/strandline.data/metadata";
    let b = "/b/strandline.data/metadata";
    for (file, used, expected) in [
        ("log.dirs=/a,/b", "", a),
        ("log.dir=/b", "", b),
        ("log.dirs=/a, /b", b, b),
        (
            "log.dirs=/a",
            "/home/it/data/bucket",
            "/home/it/data/metadata",
        ),
        ("log.dirs=/a\nstrandline.data.dir=/d", "", "/d/metadata"),
        ("log.dirs=/a,/b\nmetadata.log.dir=/b/", "", b),
        ("log.dirs=/a\nmetadata.log.dir=/b", b, b),
        ("log.dirs=/a\nmetadata.log.dir=/a/m", "", "/a/m"),
    ] {
        let config = read(&sources(file, ""), used).config;
        assert_eq!(config.metadata_log_dir, Path::new(expected), "{file}");
    }
    assert_eq!(
        broker("log.dirs=/a").store_url,
        "file:///a/strandline.data/bucket"
    );
}

#[test]
fn a_controller_must_find_itself_among_the_bootstrap_servers() {
    let ids = |servers: &str| {
        let loaded = load(&format!(
            "node.id=7\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\ncontroller.quorum.bootstrap.servers={servers}"
        ));
        loaded.map(|loaded| {
            loaded
                .config
                .voters
                .iter()
                .map(|voter| voter.node_id.0)
                .collect::<Vec<_>>()
        })
    };
    assert_eq!(ids("localhost:2").unwrap(), [7]);
    assert_eq!(ids("c:2,a:2,box.example:2").unwrap(), [-1, 7, -1]);
    assert_eq!(
        ids("a:2,b:2,c:2\nadvertised.listeners=CONTROLLER://c:2").unwrap(),
        [-1, -1, 7]
    );
    assert_eq!(ids("a:2,b:2\nlisteners=PLAINTEXT://:1").unwrap(), [-1, -1]);
    assert_eq!(ids("a:2\ncontroller.quorum.voters=7@box:2").unwrap(), [7]);
    for unsafe_list in [
        "a:2",
        "localhost:3",
        "box.other:2",
        "a:2,box:2",
        "a:2,box.x:2,box.y:2",
    ] {
        assert!(errors(ids(unsafe_list))[0].contains("controller.quorum.voters"));
    }
}

#[test]
fn files_may_have_a_byte_order_mark() {
    let config = broker("\u{feff}broker.rack=Zü");
    assert_eq!(config.settings.broker_rack.as_deref(), Some("Zü"));
    let client = ClientConfig::load(&sources(
        "\u{feff}security.protocol=SSL\nssl.provider=p",
        "KAFKA_SSL_CLIENT_AUTH=x",
    ));
    assert!(client.unwrap().security_protocol.has_tls());
}

#[test]
fn a_container_with_only_kafkas_volume_is_refused_at_its_first_start() {
    let image = |variables: &str| {
        sources(
            "strandline.data.dir=/ours",
            &format!("KAFKA_LOG_DIRS=/kafka {variables}"),
        )
    };
    assert!(errors(load_from(&image("")))[0].contains("STRANDLINE_DATA_DIR"));
    assert!(load_from(&image("STRANDLINE_DATA_DIR=/kafka/strandline.data")).is_ok());
    assert_eq!(read(&image(""), "/ours/metadata").warnings.len(), 1);
}
