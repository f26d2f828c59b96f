//! Tests files, plans and dumps without a cluster.

use proptest::prelude::*;
use serde_json::json;
use strandline_types::TopicId;

use crate::admin::apply::plan::Plan;
use crate::admin::apply::state::{Described, Live, LiveTopic, Section, Setting, Settings};
use crate::admin::apply::{dump, file};

/// Returns a cluster that has exactly a file, and a default retention of a week.
fn cluster(text: &str) -> Live {
    let own = |all: Settings| {
        Described::from_iter(all.into_iter().map(|(name, (value, _))| {
            let inherited = (name == "retention.ms").then(|| "604800000".to_owned());
            (
                name,
                Setting {
                    value,
                    inherited,
                    is_own: true,
                    ..Setting::default()
                },
            )
        }))
    };
    let wanted = file::parse(text).unwrap();
    let topic = |settings| LiveTopic {
        id: TopicId::ZERO,
        partitions: 2,
        replicas: 1,
        may_delete: true,
        settings: own(settings),
    };
    Live {
        brokers: vec![own(wanted.cluster.map_or_else(
            || [("log.retention.hours".to_owned(), ("168".to_owned(), 0))].into(),
            |cluster| cluster.0,
        ))],
        topics: wanted
            .topics
            .into_iter()
            .map(|entry| (entry.0, topic(entry.1.0.settings)))
            .collect(),
        groups: wanted
            .groups
            .into_iter()
            .map(|group| (group.0, own(group.1.0)))
            .collect(),
        acls: Some(wanted.acls.into_keys().collect()),
        quotas: wanted
            .quotas
            .into_iter()
            .map(|quota| (quota.0, own(quota.1.0)))
            .collect(),
        ..Live::default()
    }
}

/// Returns the subjects of the steps. Those that need a flag end with `!`.
fn steps(old: &str, new: &str, pruned: &[Section]) -> Vec<String> {
    let wanted = file::parse(new).unwrap();
    let live = cluster(old);
    let plan = Plan::new(&wanted, &live, pruned);
    assert_eq!(plan.mistakes, []);
    plan.steps
        .iter()
        .map(|step| step.subject.clone() + &"!".repeat(step.removals.len()))
        .collect()
}

#[test]
fn a_mistake_names_its_line() {
    for (text, line, why) in [
        ("# nothing", 1, "empty"),
        ("acls: []\ntopics:", 2, "empty"),
        ("topics:\n a:\n\0 b:", 3, "NUL"),
        (
            "# \u{fffd}\nacls: # \u{fffd}\n- principal: Z\u{fffd}",
            3,
            "UTF-8",
        ),
        ("acls:\n- principal: |\n   # \u{fffd}", 2, "UTF-8"),
        ("topics:\n a:\n a:", 3, "already in line 2"),
        ("topics:\n a:\n  partitons: 1", 3, "partitions"),
        ("topics:\n a:\n  partitions: 1", 3, "cannot lose"),
        ("topics:\n a:\n  replication_factor: 3", 3, "moves no"),
        ("topics:\n b.c:\n b_c:", 3, "collides"),
        (
            "topics:\n a:\n  settings:\n   segment.ms: 1GB",
            4,
            "duration",
        ),
        ("topics:\n __consumer_offsets:", 2, "internal"),
        (
            "acls:\n- {principal: 'user:a', topic: t, deny: read}",
            2,
            "would match nothing",
        ),
        ("acls: []\n---\nquotas: []", 3, "second document"),
        ("acls:\n- principal: a\n  topic: *\n", 3, "quotes"),
        (
            "acls:\n- {principal: a, topic: t, group: g, allow: read}",
            2,
            "exactly one",
        ),
        (
            "acls:\n- {principal: a, topic: t, allow: read, host: 10.0.0.0/33}",
            2,
            "range",
        ),
        (
            "acls:\n- {principal: a, topic: t, allow: []}",
            2,
            "operation",
        ),
        ("quotas:\n- user:\n  request_percentage: 1", 2, "missing"),
        ("quotas:\n- default: ip\n- default: ip", 3, "already"),
        ("cluster:\n id: other", 2, "for cluster other"),
        ("cluster:\n settings:\n  ssl.key.password: x", 3, "secret"),
        (&"- ".repeat(99), 1, "levels"),
    ] {
        let live = cluster("topics: {a: {}}");
        let found = file::parse(text).map_or_else(
            |mistakes| mistakes,
            |wanted| Plan::new(&wanted, &live, &[]).mistakes,
        );
        assert!(
            found
                .iter()
                .any(|mistake| mistake.line == line && mistake.why.contains(why)),
            "{text}: {found:?}"
        );
    }
}

#[test]
fn aliases_share_settings_within_a_limit() {
    let shared = "x-usual: &u {a.ms: 1s, b: 1}\ntopics: {t: {settings: {<<: *u, b: 2}}}";
    assert!(steps("topics: {t: {settings: {a.ms: 1000, b: 2.0}}}", shared, &[]).is_empty());
    let doubling = (1..99).map(|level| format!("x-{level}: &{level} [*{0}, *{0}]\n", level - 1));
    let found = file::parse(&format!("x-0: &0 a\n{}", String::from_iter(doubling)));
    assert!(found.err().unwrap()[0].why.contains("128 MiB"));
}

#[test]
fn a_setting_needs_the_flag_only_in_the_direction_that_removes_records() {
    for (safe, lossy) in [
        ("retention.ms: forever", "retention.ms: 900d"),
        ("retention.ms: 8d", "retention.ms: 7d"),
        ("retention.bytes: -1", "retention.bytes: 1TB"),
        (
            "cleanup.policy: compact",
            "cleanup.policy: [compact, delete]",
        ),
        (
            "cleanup.policy: delete",
            "cleanup.policy: 'delete, compact'",
        ),
        (
            "remote.storage.enable: true",
            "remote.storage.enable: FALSE",
        ),
        (
            "strandline.table.retention.ms: 9d",
            "strandline.table.retention.ms: -2",
        ),
    ] {
        let [safe, lossy] =
            [safe, lossy].map(|setting| format!("topics: {{t: {{settings: {{{setting}}}}}}}"));
        assert_eq!(
            steps(&safe, &lossy, &[]),
            ["settings of topic t!"],
            "{lossy}"
        );
        assert_eq!(steps(&lossy, &safe, &[]), ["settings of topic t"], "{safe}");
    }
    for (days, expected) in [(6, "settings of topic t"), (8, "settings of topic t!")] {
        let old = format!("topics: {{t: {{settings: {{retention.ms: {days}d}}}}}}");
        assert_eq!(steps(&old, "topics: {t: {}}", &[]), [expected]);
    }
}

#[test]
fn a_higher_default_comes_before_the_topics_and_a_lower_one_after_them() {
    let plan = |days| {
        steps(
            "{}",
            &format!("cluster: {{settings: {{log.retention.ms: {days}d}}}}\ntopics:\n t:"),
            &[],
        )
    };
    assert_eq!(plan(8), ["settings of the cluster", "topic t"]);
    assert_eq!(plan(6), ["topic t", "settings of the cluster!"]);
    let both = "cluster: {settings: {log.retention.ms: 8d, max.connections: 0}}\ntopics:\n t:";
    assert_eq!(
        steps("{}", both, &[]),
        [
            "settings of the cluster",
            "topic t",
            "settings of the cluster!"
        ]
    );
}

// U-1
#[test]
fn only_a_file_that_says_so_opens_the_console() {
    let file = |settings: &str| format!("cluster: {{settings: {{{settings}}}}}");
    let mut live = cluster(&file(
        "strandline.console.auto.enable: false, max.connections: 9",
    ));
    live.cluster = live.brokers.remove(0);
    for (settings, count) in [("", 1), ("strandline.console.auto.enable: true", 2)] {
        let wanted = file::parse(&file(settings)).unwrap();
        let plan = Plan::new(&wanted, &live, &[]);
        assert_eq!(
            plan.steps.iter().flat_map(|step| &step.values).count(),
            count
        );
    }
}

#[test]
fn the_end_of_dead_letters_needs_the_flag() {
    let old = "groups: {g: {settings: {errors.deadletterqueue.topic.name: dlq.g}}}";
    assert_eq!(steps(old, "groups: {g: {}}", &[]), ["settings of group g!"]);
}

#[test]
fn pruning_needs_the_flag_and_the_section() {
    let old = "topics: {t: {}, _schemas: {}}\nquotas: [{user: a, request_percentage: 1}]";
    assert!(steps(old, "topics: {}", &[Section::Quotas]).is_empty());
    assert_eq!(steps(old, "topics: {}", &Section::ALL), ["topic t"]);
}

#[test]
fn the_first_acl_of_an_open_resource_removes_access() {
    let open = "cluster: {settings: {allow.everyone.if.no.acl.found: true}}\nacls: [{principal: a, topic: old, prefixed: true, allow: all}]";
    let needs_flag = |old, acl| {
        steps(old, &format!("acls: [{{principal: b, {acl}: read}}]"), &[])[0].ends_with('!')
    };
    assert!(needs_flag(open, "topic: new, allow") && needs_flag("{}", "topic: new, deny"));
    assert!(!needs_flag(open, "topic: older, allow") && !needs_flag("{}", "topic: new, allow"));
}

proptest! {
    #[test]
    fn a_dump_applies_without_a_change(name in r#"null|<<|[-a0:*#~'"\\ \n\x00é😀.,\[]{1,5}"#, ms in 0..9_000_000_000_i64) {
        let text = json!({
            "topics": {"007": {"settings": {"retention.ms": ms * 1000, "retention.bytes": ms << 10}}},
            "groups": {&name: {"settings": {"a": name}}},
            "acls": [{"principal": name, "group": name, "prefixed": true, "allow": "all"}, {"principal": "a", "cluster": true, "host": "::1", "allow": "alter", "deny": "create"}],
            "quotas": [{"user": name, "default": "client_id", "request_percentage": 0.1, "producer_byte_rate": ms + 1}],
        }).to_string();
        let dumped = dump::yaml(&dump::document(&cluster(&text), &Section::ALL)).join("\n");
        prop_assert!(steps(&text, &dumped, &Section::ALL).is_empty(), "{dumped}");
    }
}
