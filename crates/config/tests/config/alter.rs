//! Tests of changes of broker settings at runtime.

use strandline_config::{
    DynamicFor, TopicConfig, TopicKind, describe_broker, validate_broker_dynamic,
};

use crate::{Map, broker, errors, map};

#[test]
fn long_names_and_values_are_truncated_in_messages() {
    let long = "é".repeat(1 << 20);
    let mut wanted = map(&[("retention.ms", &long), (&long, "1")]);
    wanted.extend((0..5000).map(|n| (format!("unknown.{n}"), String::new())));
    let result = TopicConfig::resolve(&wanted, &broker(""), TopicKind::User);
    let message = result.unwrap_err().to_string();
    assert!(
        message.len() < 5_000 && message.contains("(2097152 bytes)"),
        "{message}"
    );
    assert!(message.ends_with("; and 1 more"), "{message}");
}

// D-43
#[test]
fn only_valid_dynamic_settings_can_be_changed() {
    let broker = broker("");
    let good = map(&[
        ("log.cleaner.delete.retention.ms", "1"),
        ("log.retention.ms", "5"),
        ("message.max.bytes", "7"),
    ]);
    assert_eq!(
        validate_broker_dynamic(&good, &broker, DynamicFor::Broker),
        Ok(good)
    );
    let bad = map(&[
        ("num.partitions", "3"),
        ("log.segment.bytes", "5"),
        ("metrics.num.samples", "4"),
        ("log.retention.mss", "4"),
        ("log.cleanup.policy", "compact"),
    ]);
    let messages = errors(validate_broker_dynamic(&bad, &broker, DynamicFor::Broker));
    assert_eq!(
        messages,
        [
            "log.cleanup.policy = 'compact', remote.log.storage.system.enable = 'true': a default \
             cannot compact tiered topics: set cleanup.policy on individual topics instead",
            "request: unknown setting 'log.retention.mss'; did you mean 'log.retention.ms'?",
            "request: log.segment.bytes = '5' is not allowed: must be INT, 1048576 or more",
            "metrics.num.samples = '4' is not supported yet: it cannot be set",
            "num.partitions cannot be changed while the broker runs: set it in the file and restart",
        ]
    );
}

// D-42
#[test]
fn described_broker_settings_can_be_written_back() {
    let broker = broker("max.connections=9\nlog.retention.hours=3");
    let all: Map = describe_broker(&broker, None)
        .into_iter()
        .filter_map(|entry| Some((entry.name.into_owned(), entry.value?)))
        .collect();
    let stored = validate_broker_dynamic(&all, &broker, DynamicFor::Broker).unwrap();
    assert_eq!(stored.get("max.connections").map(String::as_str), Some("9"));
    assert!(
        !stored.contains_key("num.partitions"),
        "read-only settings are not stored"
    );
}
