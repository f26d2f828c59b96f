//! Tests that compare the settings tables with Kafka's definitions.

use std::collections::{BTreeMap, BTreeSet};

use strandline_config::{ConfigWarning, Scope, Setting, settings_of};

use crate::load;

/// Printed by Kafka 4.4: scope, name, type, default.
const KAFKA: &str = include_str!("kafka_4_4_settings.tsv");

/// Every topic setting with its default.
const TOPIC_DEFAULTS: &str = "cleanup.policy delete; compression.type producer; \
    compression.gzip.level -1; compression.lz4.level 9; compression.zstd.level 3; \
    delete.retention.ms 86400000; file.delete.delay.ms 60000; \
    flush.messages 9223372036854775807; flush.ms 9223372036854775807; \
    follower.replication.throttled.replicas ; index.interval.bytes 4096; \
    leader.replication.throttled.replicas ; local.retention.bytes -2; local.retention.ms -2; \
    max.compaction.lag.ms 9223372036854775807; max.message.bytes 1048588; \
    message.timestamp.after.max.ms 3600000; \
    message.timestamp.before.max.ms 9223372036854775807; message.timestamp.type CreateTime; \
    min.cleanable.dirty.ratio 0.5; min.compaction.lag.ms 0; min.insync.replicas 1; \
    preallocate false; remote.log.copy.disable false; remote.log.delete.on.disable false; \
    remote.storage.enable false; retention.bytes -1; retention.ms 604800000; \
    segment.bytes 1073741824; segment.index.bytes 10485760; segment.jitter.ms 0; \
    segment.ms 604800000; unclean.leader.election.enable false";

struct KafkaSetting {
    name: &'static str,
    config_type: &'static str,
    default: Option<&'static str>,
}

fn kafka(scope: &str) -> Vec<KafkaSetting> {
    let lines = KAFKA.lines().filter(|line| !line.starts_with('#'));
    lines
        .filter_map(|line| {
            let mut columns = line.split('\t');
            (columns.next()? == scope).then_some(())?;
            let name = columns.next()?;
            let config_type = columns.next()?;
            let default = columns
                .next()
                .filter(|text| !matches!(*text, "<null>" | "<required>"));
            Some(KafkaSetting {
                name,
                config_type,
                default,
            })
        })
        .collect()
}

fn kafka_default(setting: &Setting) -> Option<&'static str> {
    setting.kafka_default.or_else(|| setting.default_text())
}

// D-36
#[test]
fn every_listed_topic_setting_exists_with_its_default() {
    let rows: BTreeMap<_, _> = settings_of(Scope::Topic)
        .into_iter()
        .map(|s| (s.name, kafka_default(s)))
        .collect();
    let mut count = 0;
    for pair in TOPIC_DEFAULTS.split(';') {
        let (name, default) = pair.trim().split_once(' ').unwrap_or((pair.trim(), ""));
        assert_eq!(rows.get(name), Some(&Some(default)), "{name}");
        count += 1;
    }
    assert_eq!(count, 33);
}

// D-35, D-36
#[test]
fn topic_settings_match_kafka() {
    let kafka: BTreeMap<_, _> = kafka("topic").into_iter().map(|k| (k.name, k)).collect();
    let ours: BTreeSet<_> = settings_of(Scope::Topic)
        .into_iter()
        .map(|s| s.name)
        .collect();
    for name in kafka.keys() {
        // Kafka uses `internal.segment.bytes` only in its own tests.
        assert!(
            ours.contains(name) || *name == "internal.segment.bytes",
            "{name} is missing"
        );
    }
    for setting in settings_of(Scope::Topic) {
        match kafka.get(setting.name) {
            Some(kafka) => {
                assert_eq!(
                    setting.config_type.name(),
                    kafka.config_type,
                    "{}",
                    setting.name
                );
                assert_eq!(kafka_default(setting), kafka.default, "{}", setting.name);
            }
            None => assert!(
                setting.is_strandline_only(),
                "{} is not in Kafka",
                setting.name
            ),
        }
    }
}

#[test]
fn broker_settings_match_kafka() {
    let kafka: BTreeMap<_, _> = kafka("broker").into_iter().map(|k| (k.name, k)).collect();
    for setting in settings_of(Scope::Broker) {
        match kafka.get(setting.name) {
            Some(kafka) => {
                assert_eq!(
                    setting.config_type.name(),
                    kafka.config_type,
                    "{}",
                    setting.name
                );
                assert_eq!(kafka_default(setting), kafka.default, "{}", setting.name);
            }
            // Kafka defines these only as dynamic settings, so they are not in the `.tsv` file.
            None if setting.name.ends_with(".replication.throttled.rate") => {}
            None if setting.name == "replica.alter.log.dirs.io.max.bytes.per.second" => {}
            // Kafka's authorizer reads these itself.
            None if ["super.users", "allow.everyone.if.no.acl.found"].contains(&setting.name) => {}
            None => assert!(
                setting.is_strandline_only(),
                "{} is not in Kafka",
                setting.name
            ),
        }
    }
}

/// The broker accepts a `server.properties` with every Kafka setting at its Kafka default, and
/// warns about each unsupported setting.
#[test]
fn a_file_with_all_kafka_settings_loads() {
    let mut file = String::new();
    let mut set = BTreeSet::new();
    for kafka in kafka("broker") {
        if let Some(default) = kafka.default {
            file.push_str(&format!("{}={default}\n", kafka.name));
            set.insert(kafka.name.to_owned());
        }
    }
    let loaded = load(&file).unwrap();
    for setting in settings_of(Scope::Broker) {
        set.remove(setting.name);
    }
    for warning in &loaded.warnings {
        match warning {
            ConfigWarning::Unsupported { name, .. } => assert!(set.remove(name), "{name}"),
            ConfigWarning::NoEffect { .. } => {}
            other => panic!("{other}"),
        }
    }
    assert_eq!(
        set,
        BTreeSet::new(),
        "unsupported settings without a warning"
    );
}

// D-34
#[test]
fn a_topic_and_the_broker_have_the_same_defaults() {
    let broker: BTreeMap<_, _> = settings_of(Scope::Broker)
        .into_iter()
        .map(|s| (s.name, s))
        .collect();
    for setting in settings_of(Scope::Topic) {
        let supplied = setting.synonyms.iter().find_map(|synonym| {
            let row = broker[synonym.name];
            assert!(!row.doc.is_empty(), "{}", row.name);
            let text = row.default_text()?;
            match synonym.multiplier {
                1 => Some(text.to_owned()),
                multiplier => Some((text.parse::<i64>().unwrap() * multiplier).to_string()),
            }
        });
        if let Some(supplied) = supplied {
            assert_eq!(
                setting.default_text(),
                Some(supplied.as_str()),
                "{}",
                setting.name
            );
        }
    }
}

/// A valid broker file must not give topics an invalid inherited value.
#[test]
fn valid_broker_defaults_are_valid_topic_values() {
    let broker: BTreeMap<_, _> = settings_of(Scope::Broker)
        .into_iter()
        .map(|s| (s.name, s))
        .collect();
    for setting in settings_of(Scope::Topic) {
        for synonym in setting.synonyms {
            for number in [
                -131_073,
                -3,
                -2,
                -1,
                0,
                1,
                9,
                10,
                18,
                1 << 20,
                i64::from(i32::MAX),
                i64::MAX,
            ] {
                let factor = if number < 0 { 1 } else { synonym.multiplier };
                let supplied = number.saturating_mul(factor);
                let takes = broker[synonym.name].parse(&number.to_string()).is_ok();
                let allows = setting.parse(&supplied.to_string()).is_ok();
                assert!(!takes || allows, "{} = {number}", synonym.name);
            }
        }
    }
}

#[test]
fn every_default_is_allowed() {
    let all = settings_of(Scope::Broker)
        .into_iter()
        .chain(settings_of(Scope::Topic));
    for setting in all {
        assert!(!setting.doc.is_empty(), "{}", setting.name);
        if let Some(default) = setting.default_text() {
            assert!(
                setting.parse(default).is_ok(),
                "{} = {default}",
                setting.name
            );
        }
    }
}
