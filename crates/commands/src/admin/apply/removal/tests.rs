//! Tests that a plan marks every change that the settings define as removing data, and no other.

use serde_json::{Value, json};
use strandline_config::testing::removing_changes;
use strandline_config::{Scope, group_settings, settings_of};
use strandline_types::TopicId;

use crate::admin::apply::file;
use crate::admin::apply::plan::Plan;
use crate::admin::apply::state::{Described, Live, LiveTopic, Section, Setting};

/// Returns the reasons why the change of a setting needs the flag. `None` removes it from the file.
fn reasons(section: Section, name: &str, old: &str, new: Option<&str>) -> Vec<String> {
    let described = || {
        let setting = Setting {
            value: old.to_owned(),
            is_own: true,
            ..Setting::default()
        };
        Described::from([(name.to_owned(), setting)])
    };
    let topic = LiveTopic {
        id: TopicId::ZERO,
        partitions: 1,
        replicas: 1,
        may_delete: true,
        settings: described(),
    };
    let live = Live {
        cluster: described(),
        brokers: vec![described()],
        topics: [("a".to_owned(), topic)].into(),
        groups: [("a".to_owned(), described())].into(),
        ..Live::default()
    };
    let settings = json!({"settings": Value::from_iter(new.map(|value| (name, value)))});
    let document = match section {
        Section::Cluster => json!({"cluster": settings}),
        _ => json!({section.key(): {"a": settings}}),
    };
    let wanted = file::parse(&document.to_string()).unwrap();
    let plan = Plan::new(&wanted, &live, &[]);
    let steps = plan.steps.into_iter();
    steps.flat_map(|step| step.removals).collect()
}

#[test]
fn every_defined_removal_needs_the_flag() {
    for (section, settings) in [
        (Section::Cluster, settings_of(Scope::Broker)),
        (Section::Topics, settings_of(Scope::Topic)),
        (Section::Groups, Vec::from_iter(group_settings())),
    ] {
        let changes = removing_changes(settings);
        assert!(!changes.is_empty());
        for change in changes {
            let name = change.setting.name;
            assert_eq!(
                reasons(section, name, &change.safe, Some(&change.lossy)),
                [format!("the change of {name} {}", change.removal.effect)]
            );
            let reverse = reasons(section, name, &change.lossy, Some(&change.safe));
            assert_eq!(reverse.is_empty(), change.is_one_way(), "{change}");
        }
    }
}

#[test]
fn fewer_copies_and_earlier_work_need_no_flag() {
    for name in [
        "local.retention.ms",
        "local.retention.bytes",
        "max.compaction.lag.ms",
        "min.insync.replicas",
        "segment.ms",
    ] {
        assert!(reasons(Section::Topics, name, "2", Some("1")).is_empty());
    }
    assert!(reasons(Section::Cluster, "log.local.retention.ms", "2", Some("1")).is_empty());
}

#[test]
fn a_return_to_the_built_in_default_needs_the_flag_only_if_that_keeps_less() {
    let needs_flag = |name, old| !reasons(Section::Topics, name, old, None).is_empty();
    let snapshots = "strandline.table.iceberg.snapshot.retention.ms";
    assert!(needs_flag(snapshots, "7200000") && !needs_flag(snapshots, "60000"));
    assert!(!needs_flag("remote.log.delete.on.disable", "false"));
    // The brokers' default is unknown here.
    assert!(needs_flag("retention.ms", "1"));
}
