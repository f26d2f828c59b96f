//! Tests which settings can remove data, and that one broker's file removes none.

use std::collections::BTreeSet;

use strandline_types::Retention;

use crate::testing::{broker_config, removing_changes};
use crate::{
    BrokerConfig, DataRemoval, DynamicConfigs, Overrides, RemovalKind, Scope, Setting, TopicConfig,
    TopicKind, broker_setting, describe_topic, group_settings, settings_of, topic_setting,
};

/// Returns a broker with one setting of its own. Without a cold tier, it accepts every default policy.
fn broker_with(name: &str, value: &str) -> BrokerConfig {
    let setting = format!("{name}={value}");
    broker_config(["remote.log.storage.system.enable=false", &setting]).unwrap()
}

/// Returns the settings of `own` after all of `brokers` have registered their defaults.
fn in_cluster(own: &BrokerConfig, brokers: &[&BrokerConfig]) -> BrokerConfig {
    let mut dynamic = DynamicConfigs::default();
    for (name, value) in brokers.iter().flat_map(|broker| broker.own_defaults()) {
        let values = dynamic.broker_defaults.entry(name).or_default();
        values.insert(value);
    }
    let retentions = brokers.iter().map(|broker| {
        let topic = TopicConfig::resolve(&Overrides::new(), broker, TopicKind::User).unwrap();
        Retention {
            ms: topic.retention_ms,
            bytes: topic.retention_bytes,
        }
    });
    dynamic.longest_retention = retentions.reduce(Retention::longest);
    own.with_dynamic(&dynamic).0
}

/// Returns the value with which a broker applies one of its settings.
fn in_effect(broker: &BrokerConfig, setting: &Setting) -> String {
    if let Some(heir) = setting.inherited_by {
        let keys = [heir.name.to_owned()];
        let mut entries = describe_topic(&Overrides::new(), broker, TopicKind::User, Some(&keys));
        return entries.remove(0).value.unwrap();
    }
    match setting.name {
        "strandline.undo.window.ms" => broker.undo_window_ms().to_string(),
        "offsets.retention.minutes" => broker.offsets_retention_ms().to_string(),
        name => panic!("read {name} as undo_window_ms() does, and add its accessor here"),
    }
}

// H-2, H-12
#[test]
fn the_safest_default_of_all_brokers_applies() {
    let changes = removing_changes(settings_of(Scope::Broker));
    assert!(!changes.is_empty());
    for change in changes {
        let setting = change.setting;
        let safe = broker_with(setting.name, &change.safe);
        let lossy = broker_with(setting.name, &change.lossy);
        let expected = in_effect(&safe, setting);
        assert_ne!(in_effect(&lossy, setting), expected, "{change}");
        for own in [&safe, &lossy] {
            let mixed = in_cluster(own, &[&safe, &lossy]);
            // A dead broker's file must not keep the controller from electing another leader.
            let deciding = match change.removal.kind {
                RemovalKind::Election => own,
                _ => &safe,
            };
            assert_eq!(
                in_effect(&mixed, setting),
                in_effect(deciding, setting),
                "{change}"
            );
        }
        // The other broker is of an older release, or has the same file.
        for registered in [&[][..], &[&lossy]] {
            assert_eq!(
                in_effect(&in_cluster(&lossy, registered), setting),
                in_effect(&lossy, setting),
                "{change}"
            );
        }
    }
}

// H-12
#[test]
fn the_shortest_maximum_lag_applies() {
    let setting = broker_setting("log.cleaner.max.compaction.lag.ms").unwrap();
    let short = broker_with(setting.name, "100");
    let long = broker_with(setting.name, "900");
    let delaying = broker_with("log.cleaner.min.compaction.lag.ms", "500");
    let lag = |brokers| in_effect(&in_cluster(&long, brokers), setting);
    let without_delay = [&short, &long];
    let with_delay = [&short, &long, &delaying];
    assert_eq!(lag(&without_delay), "100");
    assert_eq!(lag(&with_delay), "500");
}

// H-12
#[test]
fn a_brokers_default_undo_window_outlasts_a_shorter_one() {
    let default = broker_config([""; 0]).unwrap();
    let none = broker_with("strandline.undo.window.ms", "0");
    let mixed = in_cluster(&none, &[&none, &default]);
    assert_eq!(mixed.undo_window_ms(), 86_400_000);
}

// H-12: a node of release 0.6.0 reads these names, and takes an empty undo window for the default.
#[test]
fn a_broker_registers_all_that_older_nodes_read() {
    let registered = BTreeSet::from_iter(broker_config([""; 0]).unwrap().own_defaults());
    for (name, value) in [
        ("log.cleanup.policy", "delete"),
        ("log.cleaner.delete.retention.ms", "86400000"),
        ("log.cleaner.max.compaction.lag.ms", "9223372036854775807"),
        ("log.cleaner.min.compaction.lag.ms", "0"),
        ("offsets.retention.minutes", "10080"),
        ("strandline.tier.outage.policy", "refuse"),
        ("strandline.undo.window.ms", ""),
    ] {
        let pair = (name.to_owned(), value.to_owned());
        assert!(registered.contains(&pair), "{name}");
    }
}

#[test]
fn a_default_has_the_definition_of_the_setting_that_inherits_it() {
    let heirs = settings_of(Scope::Topic).into_iter();
    for heir in heirs.chain(group_settings()) {
        for synonym in heir.synonyms {
            let expected = match heir.name {
                // H-1: a broker's setting never deletes tiered records.
                "remote.storage.enable" => DataRemoval::Never,
                _ => heir.data_removal,
            };
            let default = broker_setting(synonym.name).unwrap();
            assert_eq!(default.data_removal, expected, "{}", synonym.name);
        }
    }
}

#[test]
fn a_definition_names_only_values_and_settings_that_exist() {
    let mut settings = settings_of(Scope::Topic);
    settings.extend(group_settings());
    settings.extend(settings_of(Scope::Broker));
    for setting in &settings {
        if let DataRemoval::Deadline { not_before } = setting.data_removal {
            assert!(topic_setting(not_before).is_some(), "{}", setting.name);
        }
    }
    for change in removing_changes(settings) {
        assert!(change.setting.parse(&change.lossy).is_ok(), "{change}");
    }
}
