//! Tests of dynamic broker settings, including tools that write all settings back unchanged (D-42,
//! D-43).

use strandline_wire::messages as m;

use crate::client::{Broker, Connection, text};

const BROKER: i8 = 4;

/// Returns all settings that have a value.
fn describe(broker: &Broker) -> Vec<(String, String)> {
    let resource = m::describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text("1"))
        .with_configuration_keys(None);
    let request = m::DescribeConfigsRequest::default().with_resources(vec![resource]);
    let response: m::DescribeConfigsResponse = broker.call(4, &request);
    let configs = response.results[0].configs.iter();
    configs
        .filter_map(|c| Some((c.name.to_string(), c.value.as_ref()?.to_string())))
        .collect()
}

fn write_back(broker: &Broker, all: &[(String, String)]) -> i16 {
    use m::alter_configs_request as r;
    let configs = all.iter().map(|(name, value)| {
        r::AlterableConfig::default()
            .with_name(text(name))
            .with_value(Some(text(value)))
    });
    let resource = r::AlterConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text("1"))
        .with_configs(configs.collect());
    let request = m::AlterConfigsRequest::default().with_resources(vec![resource]);
    let response: m::AlterConfigsResponse = broker.call(1, &request);
    response.responses[0].error_code
}

fn set(broker: &Broker, name: &str, value: &str) -> i16 {
    set_for("1", broker, name, value)
}

/// Changes a setting of broker `id`, or the cluster default if `id` is empty.
fn set_for(id: &str, broker: &Broker, name: &str, value: &str) -> i16 {
    use m::incremental_alter_configs_request as r;
    let config = r::AlterableConfig::default()
        .with_name(text(name))
        .with_value(Some(text(value)));
    let resource = r::AlterConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text(id))
        .with_configs(vec![config]);
    let request = m::IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let response: m::IncrementalAlterConfigsResponse = broker.call(1, &request);
    response.responses[0].error_code
}

// D-42: a tool may send read-only settings back unchanged. The broker does not store them, so they
// cannot conflict with later changes to the properties file.
#[test]
fn writing_settings_back_does_not_block_later_changes() {
    let broker = Broker::start(&["num.partitions=3"]);
    let all = describe(&broker);
    assert!(all.contains(&("num.partitions".to_owned(), "3".to_owned())));
    assert!(all.iter().any(|(name, _)| name == "listeners"));
    assert_eq!(write_back(&broker, &all), 0);
    let broker = broker.kill_and_restart(&["num.partitions=5"]);
    assert!(describe(&broker).contains(&("num.partitions".to_owned(), "5".to_owned())));
    assert_eq!(set(&broker, "log.retention.ms", "123456"), 0);
    assert_eq!(set(&broker, "num.partitions", "7"), 42, "D-43");
    let now = describe(&broker);
    assert!(now.contains(&("log.retention.ms".to_owned(), "123456".to_owned())));
    assert_eq!(write_back(&broker, &now), 0);
}

const INVALID_REQUEST: i16 = 42;

// D-43: these settings are dynamic within the same limits as in Kafka, and they survive a restart.
#[test]
fn thread_and_cleaner_settings_are_dynamic() {
    let broker = Broker::start(&[]);
    for (name, wrong, right) in [
        ("log.cleaner.threads", "3", "2"),
        ("log.cleaner.backoff.ms", "-1", "50"),
        ("log.cleaner.dedupe.buffer.size", "1000", "4194304"),
        ("log.cleaner.io.buffer.size", "-1", "1048576"),
        ("log.cleaner.io.buffer.load.factor", "2", "0.5"),
        ("log.cleaner.io.max.bytes.per.second", "x", "1000000.0"),
        ("num.recovery.threads.per.data.dir", "5", "4"),
        ("background.threads", "4", "5"),
        ("remote.log.manager.copier.thread.pool.size", "0", "20"),
    ] {
        assert_eq!(set(&broker, name, wrong), INVALID_REQUEST, "{name}={wrong}");
        assert_eq!(set(&broker, name, right), 0, "{name}={right}");
        assert!(is_set(&broker, name, right), "{name}");
    }
    broker.wait_for_threads("log-cleaner-", 2);
    // The lower limit is half of the current value, not of the original one.
    assert_eq!(
        set(&broker, "remote.log.manager.copier.thread.pool.size", "10"),
        0
    );
    assert_eq!(set(&broker, "log.cleaner.threads", "4"), 0);
    broker.wait_for_threads("log-cleaner-", 4);
    let broker = broker.kill_and_restart(&[]);
    assert!(is_set(&broker, "log.cleaner.io.buffer.load.factor", "0.5"));
    broker.wait_for_threads("log-cleaner-", 4);
}

fn is_set(broker: &Broker, name: &str, value: &str) -> bool {
    describe(broker).contains(&(name.to_owned(), value.to_owned()))
}

/// Returns the port advertised to clients that connect to `port`.
fn advertised_port(port: u16) -> Option<i32> {
    let mut connection = Connection::to(port)?;
    let all: m::MetadataResponse = connection.call(1, &m::MetadataRequest::default());
    Some(all.brokers[0].port)
}

#[test]
fn a_listener_is_opened_and_closed_while_the_broker_runs() {
    let port = || {
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        free.local_addr().unwrap().port()
    };
    let first = port();
    let second = port();
    let listeners = |second: &str| format!("PLAINTEXT://127.0.0.1:{first}{second}");
    let more = listeners(&format!(",SECOND://127.0.0.1:{second}"));
    let settings = [
        format!("listeners={}", listeners("")),
        format!("advertised.listeners={}", listeners("")),
    ];
    let settings: Vec<&str> = settings.iter().map(String::as_str).collect();
    let broker = Broker::start(&settings);
    assert_eq!(
        set(&broker, "listeners", &more),
        INVALID_REQUEST,
        "no protocol"
    );
    let map = "listener.security.protocol.map";
    assert_eq!(set(&broker, map, "PLAINTEXT:PLAINTEXT,SECOND:PLAINTEXT"), 0);
    assert_eq!(advertised_port(second), None);
    assert_eq!(set(&broker, "listeners", &more), 0);
    assert_eq!(advertised_port(second), Some(i32::from(second)));
    assert_eq!(advertised_port(first), Some(i32::from(first)));
    // Cluster defaults are validated together with the broker's own settings.
    assert_eq!(set_for("", &broker, "log.cleaner.backoff.ms", "17000"), 0);
    assert_eq!(set_for("", &broker, "listeners", &more), INVALID_REQUEST);

    let broker = broker.kill_and_restart(&settings);
    assert_eq!(advertised_port(second), Some(i32::from(second)));
    let only = format!("SECOND://127.0.0.1:{second}");
    assert_eq!(
        set(&broker, "listeners", &only),
        INVALID_REQUEST,
        "an advertised listener cannot be removed"
    );
    assert_eq!(set(&broker, "listeners", &listeners("")), 0);
    assert_eq!(advertised_port(second), None);
    assert_eq!(advertised_port(first), Some(i32::from(first)));
}
