//! Tests of topic settings: resolution, tiering rules and descriptions.

use proptest::prelude::*;
use strandline_config::{
    CompressionType, ConfigEntry, DynamicConfigs, Overrides, Scope, TopicConfig, TopicKind,
    describe_topic, settings_of,
};

use crate::{broker, errors, map};

fn resolve(file: &str, overrides: &[(&str, &str)]) -> TopicConfig {
    TopicConfig::resolve(&map(overrides), &broker(file), TopicKind::User).unwrap()
}

fn rejections(file: &str, overrides: &[(&str, &str)]) -> Vec<String> {
    errors(TopicConfig::resolve(
        &map(overrides),
        &broker(file),
        TopicKind::User,
    ))
}

fn described(file: &str, overrides: &[(&str, &str)], name: &str) -> ConfigEntry {
    let keys = [name.to_owned()];
    let broker = broker(file);
    describe_topic(&map(overrides), &broker, TopicKind::User, Some(&keys)).remove(0)
}

#[test]
fn a_topic_without_overrides_has_kafkas_defaults_and_is_tiered_cheaply() {
    let topic = resolve("", &[]);
    assert!(topic.cleanup_policy.delete && !topic.cleanup_policy.compact);
    assert_eq!(topic.retention_ms, 604_800_000);
    assert_eq!(
        (topic.local_retention_ms, topic.local_retention_bytes),
        (3_600_000, -1)
    );
    assert_eq!(
        (topic.segment_bytes, topic.segment_ms),
        (1 << 30, 604_800_000)
    );
    assert_eq!(topic.compression_type, CompressionType::Producer);
    assert_eq!(topic.max_message_bytes, 1_048_588);
    assert!(topic.remote_storage_enable);
    assert_eq!(topic.strandline_tier_max_delay_ms, 86_400_000);
    assert!(!resolve("strandline.remote.storage.enable=false", &[]).remote_storage_enable);
    assert!(!resolve("remote.log.storage.system.enable=false", &[]).remote_storage_enable);
}

// D-33, D-34
#[test]
fn a_topic_inherits_unset_values_from_the_broker() {
    let all = "log.retention.hours=1\nlog.retention.minutes=2\nlog.retention.ms=3";
    let some = "log.retention.hours=1\nlog.retention.minutes=2";
    assert_eq!(resolve(all, &[]).retention_ms, 3);
    assert_eq!(resolve(some, &[]).retention_ms, 120_000);
    assert_eq!(
        resolve("log.retention.hours=1", &[]).retention_ms,
        3_600_000
    );
    assert_eq!(resolve("log.retention.hours=-1", &[]).retention_ms, -1);
    assert_eq!(resolve(all, &[("retention.ms", " 9 ")]).retention_ms, 9);
    assert_eq!(
        resolve("log.flush.scheduler.interval.ms=7", &[]).flush_ms,
        7
    );
    let dynamic = DynamicConfigs {
        registered_brokers: 0,
        longest_retention: None,
        broker_defaults: [].into(),
        implied: [].into(),
        cluster: map(&[("log.retention.ms", "4"), ("log.segment.bytes", "2000000")]),
        broker: map(&[("log.retention.ms", "5")]),
    };
    let (broker, _) = broker(all).with_dynamic(&dynamic);
    let topic = TopicConfig::resolve(&map(&[]), &broker, TopicKind::User).unwrap();
    assert_eq!((topic.retention_ms, topic.segment_bytes), (5, 2_000_000));
}

// D-4
#[test]
fn unknown_names_and_invalid_values_are_reported_together() {
    let messages = rejections(
        "",
        &[
            ("retention.msec", "1"),
            ("log.segment.bytes", "1"),
            ("segment.bytes", "100000"),
        ],
    );
    assert_eq!(
        messages,
        [
            "request: segment.bytes = '100000' is not allowed: must be INT, 1048576 or more",
            "request: unknown setting 'log.segment.bytes'; did you mean 'segment.bytes'?",
            "request: unknown setting 'retention.msec'; did you mean 'retention.ms'?",
        ]
    );
    for (name, value) in [
        ("compression.type", "brotli"),
        ("compression.gzip.level", "0"),
        ("compression.zstd.level", "23"),
        ("cleanup.policy", "remove"),
        ("retention.ms", "-2"),
        ("local.retention.ms", "-3"),
        ("min.insync.replicas", "0"),
        ("message.timestamp.type", "createtime"),
        ("preallocate", "1"),
        ("max.message.bytes", "2147483648"),
        ("message.format.version", "2.8"),
    ] {
        assert_eq!(rejections("", &[(name, value)]).len(), 1, "{name}={value}");
    }
}

// L-40, L-43
#[test]
fn a_compacted_topic_of_an_upgraded_cluster_is_not_tiered() {
    let set = [
        ("cleanup.policy", "compact,delete"),
        ("min.cleanable.dirty.ratio", "0.1"),
        ("min.compaction.lag.ms", "5"),
        ("max.compaction.lag.ms", "6"),
        ("delete.retention.ms", "7"),
    ];
    let topic = resolve("", &set);
    assert!(topic.cleanup_policy.compact && topic.cleanup_policy.delete);
    assert!(!topic.remote_storage_enable);
    assert_eq!(topic.min_cleanable_dirty_ratio.to_string(), "0.1");
    let lags = (topic.min_compaction_lag_ms, topic.max_compaction_lag_ms);
    assert_eq!((lags, topic.delete_retention_ms), ((5, 6), 7));
    // Here the policy ends tiering, so the user must agree to delete the tiered data.
    let change = |wanted: &[(&'static str, &'static str)]| {
        let kind = TopicKind::User;
        TopicConfig::resolve_change(Some(&map(&[])), &map(wanted), &broker(""), kind)
    };
    assert_eq!(errors(change(&[("cleanup.policy", "compact")])).len(), 1);
    let agreed = [
        ("cleanup.policy", "compact"),
        ("remote.log.delete.on.disable", "true"),
    ];
    assert!(change(&agreed).is_ok());
    let offsets = map(&[("cleanup.policy", "compact")]);
    let internal = TopicConfig::resolve(&offsets, &broker(""), TopicKind::Internal).unwrap();
    assert!(internal.cleanup_policy.compact && !internal.remote_storage_enable);
}

#[test]
fn a_topic_keeps_the_place_of_its_compaction() {
    const COMPACT: (&str, &str) = ("cleanup.policy", "compact");
    let store = |previous: Option<&Overrides>, wanted: &[(&str, &str)]| {
        TopicConfig::with_place_of_compaction(previous, &map(wanted), &broker(""), TopicKind::User)
    };
    let in_bucket = store(None, &[COMPACT]);
    // U-1: an older cluster has stored this.
    let on_disks = map(&[COMPACT]);
    let mark = (strandline_types::TIERED_COMPACTION, "true");
    for (stored, is_tiered) in [
        (store(Some(&in_bucket), &[COMPACT]), true),
        (on_disks.clone(), false),
        (
            store(Some(&on_disks), &[COMPACT, ("segment.ms", "60000")]),
            false,
        ),
        (
            store(
                Some(&on_disks),
                &[COMPACT, ("remote.storage.enable", "true")],
            ),
            true,
        ),
        (
            store(
                Some(&in_bucket),
                &[COMPACT, ("remote.storage.enable", "false")],
            ),
            false,
        ),
        (store(Some(&on_disks), &[COMPACT, mark]), false),
    ] {
        for file in ["", "strandline.remote.storage.enable=false"] {
            let topic = TopicConfig::resolve(&stored, &broker(file), TopicKind::User).unwrap();
            assert_eq!(
                (
                    topic.remote_storage_enable,
                    TopicConfig::ends_tiering(&stored)
                ),
                (is_tiered, !is_tiered),
                "{stored:?}"
            );
        }
    }
}

#[test]
fn a_compacted_topic_in_the_bucket_drops_nothing_and_meets_its_lag() {
    let with = |setting| {
        [
            ("cleanup.policy", "compact"),
            ("remote.storage.enable", "true"),
            setting,
        ]
    };
    let topic = resolve("", &with(("strandline.tier.outage.policy", "drop")));
    assert_eq!(
        (
            topic.strandline_tier_outage_policy,
            topic.local_retention_ms
        ),
        (strandline_config::OutagePolicy::Refuse, 3_600_000)
    );
    let topic = resolve(
        "strandline.tier.max.delay.ms=0",
        &with(("max.compaction.lag.ms", "1000")),
    );
    assert_eq!(
        (topic.strandline_tier_max_delay_ms, topic.local_retention_ms),
        (500, 1000)
    );
    let table = with(("strandline.table.format", "parquet"));
    assert!(
        rejections("log.cleaner.max.compaction.lag.ms=1000", &table)[0]
            .contains("a table keeps overwritten")
    );
    let iceberg = [("strandline.table.iceberg.enable", "true")];
    for url in [
        "s3tables.eu-west-1.amazonaws.com/iceberg",
        "example.com/api/2.1/unity-catalog/iceberg-rest",
    ] {
        assert!(
            rejections(
                &format!("strandline.table.catalog.url=https://{url}"),
                &iceberg
            )[0]
            .contains("cannot register files")
        );
    }
    assert!(
        rejections("", &with(("remote.log.copy.disable", "true")))[0].contains("needs its uploads")
    );
}

// H-1
#[test]
fn the_default_policy_is_compact_only_without_a_cold_tier() {
    let file = "log.cleanup.policy=compact\nremote.log.storage.system.enable=false";
    assert!(resolve(file, &[]).cleanup_policy.compact);
}

// L-34
#[test]
fn an_empty_policy_keeps_everything() {
    let keep = resolve("", &[("cleanup.policy", "")]);
    assert!(!keep.cleanup_policy.delete && !keep.cleanup_policy.compact);
}

// D-44
#[test]
fn local_retention_stays_within_the_total() {
    let local = |overrides: &[(&str, &str)]| {
        let topic = resolve("", overrides);
        (topic.local_retention_ms, topic.local_retention_bytes)
    };
    assert_eq!(
        local(&[
            ("local.retention.ms", "1000"),
            ("local.retention.bytes", "5")
        ]),
        (1000, 5)
    );
    assert_eq!(
        local(&[("retention.ms", "-1"), ("local.retention.ms", "-1")]),
        (-1, -1)
    );
    assert_eq!(
        local(&[("retention.ms", "-1"), ("retention.bytes", "7")]),
        (3_600_000, 7)
    );
    assert_eq!(
        rejections("", &[("local.retention.ms", "604800001")]).len(),
        1
    );
    assert_eq!(rejections("", &[("local.retention.ms", "-1")]).len(), 1);
    assert_eq!(
        rejections(
            "",
            &[("local.retention.bytes", "8"), ("retention.bytes", "7")]
        )
        .len(),
        1
    );
    // Without tiering, the total retention applies and the local values are ignored.
    let off = &[
        ("remote.storage.enable", "false"),
        ("local.retention.ms", "604800001"),
    ];
    assert_eq!(resolve("", off).local_retention_ms, 604_800_000);
    // A value inherited from the broker is capped instead of rejected.
    let file = "log.local.retention.ms=100000";
    assert_eq!(
        resolve(file, &[("retention.ms", "1000")]).local_retention_ms,
        1000
    );
    assert_eq!(resolve(file, &[]).local_retention_ms, 100_000);
}

#[test]
fn local_retention_equals_total_retention_when_uploads_are_disabled() {
    let off = ("remote.log.copy.disable", "true");
    assert_eq!(resolve("", &[off]).local_retention_ms, 604_800_000);
    assert_eq!(rejections("", &[off, ("local.retention.ms", "5")]).len(), 1);
    assert_eq!(
        rejections("", &[off, ("local.retention.ms", "604800000")]),
        [""; 0]
    );
    let file = "log.local.retention.ms=5";
    assert_eq!(resolve(file, &[off]).local_retention_ms, 604_800_000);
}

// KIP-950
#[test]
fn enabling_and_disabling_tiering_is_validated() {
    let on = ("remote.storage.enable", "true");
    let off = ("remote.storage.enable", "false");
    assert_eq!(
        rejections("remote.log.storage.system.enable=false", &[on]).len(),
        1
    );
    let offsets = map(&[on]);
    let internal = TopicConfig::resolve(&offsets, &broker(""), TopicKind::Internal);
    assert_eq!(errors(internal).len(), 1);
    let change = |before: &[(&str, &str)], after: &[(&str, &str)]| {
        let before = map(before);
        let after = map(after);
        errors(TopicConfig::resolve_change(
            Some(&before),
            &after,
            &broker(""),
            TopicKind::User,
        ))
        .len()
    };
    assert_eq!(change(&[], &[off]), 1);
    assert_eq!(change(&[on], &[off]), 1);
    assert_eq!(
        change(&[], &[off, ("remote.log.delete.on.disable", "true")]),
        0
    );
    assert_eq!(change(&[], &[on]), 0);
    assert_eq!(change(&[off], &[off]), 0);
    assert_eq!(change(&[off], &[]), 0);
    let created = map(&[off]);
    assert!(TopicConfig::resolve_change(None, &created, &broker(""), TopicKind::User).is_ok());
}

#[test]
fn an_invalid_stored_value_falls_back_and_is_reported() {
    let stored = map(&[
        ("segment.bytes", "12"),
        ("later.setting", "x"),
        ("retention.ms", "7"),
    ]);
    let (topic, problems) = TopicConfig::resolve_stored(&stored, &broker(""), TopicKind::User);
    assert_eq!(problems.0.len(), 2);
    assert_eq!((topic.segment_bytes, topic.retention_ms), (1 << 30, 7));
    let stored = map(&[("local.retention.ms", "1000")]);
    let file = broker("log.retention.ms=10\nremote.log.storage.system.enable=true");
    let (topic, problems) = TopicConfig::resolve_stored(&stored, &file, TopicKind::User);
    assert_eq!((topic.local_retention_ms, problems.0.len()), (10, 1));
}

// D-33, D-34, X-24
#[test]
fn a_topic_is_described_with_sources_and_synonyms() {
    let layers = |entry: &ConfigEntry| -> Vec<(String, i8)> {
        let shown = |s: &strandline_config::ConfigSynonym| {
            (
                format!("{}={}", s.name, s.value.as_deref().unwrap_or("")),
                s.source.wire(),
            )
        };
        entry.synonyms.iter().map(shown).collect()
    };
    let entry = described(
        "log.retention.hours=1",
        &[("retention.ms", "9")],
        "retention.ms",
    );
    assert_eq!(
        (entry.value.as_deref(), entry.source.wire()),
        (Some("9"), 1)
    );
    assert_eq!(
        layers(&entry),
        [
            ("retention.ms=9".into(), 1),
            ("log.retention.hours=1".into(), 4),
            ("log.retention.hours=168".into(), 5),
        ]
    );
    let entry = described("log.retention.hours=1", &[], "retention.ms");
    assert_eq!(
        (entry.value.as_deref(), entry.source.wire()),
        (Some("3600000"), 4)
    );
    let entry = described("", &[], "retention.ms");
    assert_eq!(
        (entry.value.as_deref(), entry.source.wire()),
        (Some("604800000"), 5)
    );
    let entry = described("", &[], "remote.storage.enable");
    assert_eq!(
        (entry.value.as_deref(), entry.source.wire()),
        (Some("true"), 5)
    );
    let entry = described(
        "remote.log.storage.system.enable=false",
        &[],
        "remote.storage.enable",
    );
    assert_eq!(
        (entry.value.as_deref(), entry.source.wire()),
        (Some("false"), 5)
    );
    let entry = described("", &[("cleanup.policy", " delete ")], "cleanup.policy");
    assert_eq!(entry.value.as_deref(), Some("delete"));
    assert!(!entry.read_only && !entry.is_sensitive && entry.config_type.wire() == 7);
}

// D-14, D-36
#[test]
fn all_settings_are_described_in_order() {
    let all = describe_topic(&map(&[]), &broker(""), TopicKind::User, None);
    assert!(all.is_sorted_by_key(|entry| &entry.name));
    assert_eq!(all.len(), settings_of(Scope::Topic).len());
    assert!(
        all.iter()
            .all(|entry| entry.source.wire() == 5 && entry.value.is_some())
    );
    let keys = ["retention.ms".to_owned(), "no.such".to_owned()];
    assert_eq!(
        describe_topic(&map(&[]), &broker(""), TopicKind::User, Some(&keys)).len(),
        1
    );
}

fn some_overrides() -> impl Strategy<Value = Overrides> {
    let choices = prop::sample::subsequence(
        vec![
            ("cleanup.policy", "delete"),
            ("cleanup.policy", ""),
            ("remote.storage.enable", "false"),
            ("remote.storage.enable", "TRUE"),
            ("remote.log.copy.disable", "true"),
            ("local.retention.ms", "100"),
            ("local.retention.bytes", "100"),
            ("retention.ms", "1000"),
            ("retention.ms", "-1"),
            ("retention.bytes", "5"),
            ("segment.bytes", "2097152"),
            ("segment.ms", "10"),
            ("compression.type", "zstd"),
            ("cleanup.policy", "compact,delete"),
            ("min.insync.replicas", "2"),
            ("strandline.tier.max.delay.ms", "0"),
        ],
        0..10,
    );
    choices.prop_map(|pairs| map(&pairs))
}

fn some_file() -> impl Strategy<Value = String> {
    let lines = prop::sample::subsequence(
        vec![
            "log.local.retention.ms=50000",
            "log.local.retention.bytes=6",
            "log.retention.minutes=3",
            "log.retention.bytes=70",
            "strandline.remote.storage.enable=false",
            "remote.log.storage.system.enable=false",
            "log.cleaner.delete.retention.ms=4",
            "log.roll.hours=2",
        ],
        0..8,
    );
    lines.prop_map(|lines| lines.join("\n"))
}

proptest! {
    // D-42: writing back all described values must not change the topic's settings.
    #[test]
    fn described_topic_settings_can_be_written_back(file in some_file(), overrides in some_overrides()) {
        let broker = broker(&file);
        let before = TopicConfig::resolve(&overrides, &broker, TopicKind::User);
        prop_assume!(before.is_ok());
        let all = describe_topic(&overrides, &broker, TopicKind::User, None);
        let written: Overrides =
            all.into_iter().map(|entry| (entry.name.into(), entry.value.unwrap())).collect();
        let after =
            TopicConfig::resolve_change(Some(&overrides), &written, &broker, TopicKind::User);
        prop_assert_eq!(after, before);
    }
}

// S-42
#[test]
fn cheap_defaults_apply_where_the_user_has_set_nothing() {
    const CHEAP: &str = "strandline.tier.cheap.defaults.enable";
    let hours = |file: &str, overrides: &[(&str, &str)]| {
        let topic = resolve(file, overrides);
        [topic.local_retention_ms, topic.strandline_tier_max_delay_ms].map(|ms| ms / 3_600_000)
    };
    let opted_out = format!("{CHEAP}=false");
    let sweep_days = |file| broker(file).strandline.tier_sweep_interval_ms / 86_400_000;
    assert_eq!([sweep_days(""), sweep_days(&opted_out)], [7, 1]);
    assert_eq!(hours(&opted_out, &[]), [168, 1]);
    for (file, expected) in [
        ("", [1, 24]),
        ("log.retention.hours=14", [1, 2]),
        ("log.retention.hours=-1", [1, 24]),
        ("log.retention.minutes=5", [0, 1]),
        ("log.local.retention.ms=-2", [168, 24]),
        ("log.local.retention.bytes=1000", [168, 24]),
        ("strandline.tier.max.delay.ms=3600000", [1, 1]),
        ("strandline.recovery.interval.ms=0", [1, 1]),
        ("strandline.recovery.untiered.enable=false", [1, 1]),
    ] {
        assert_eq!(hours(file, &[]), expected, "{file}");
    }
    for (own, expected) in [
        ((CHEAP, "false"), [168, 1]),
        (("strandline.table.format", "parquet"), [1, 0]),
        (("remote.storage.enable", "false"), [168, 1]),
        (("remote.log.copy.disable", "true"), [168, 1]),
    ] {
        assert_eq!(hours("", &[own]), expected, "{own:?}");
    }
    let shown = described("", &[], "local.retention.ms").value.unwrap();
    assert_eq!(shown, "3600000");
    let written_back = [("local.retention.ms", &*shown), ("retention.ms", "1000")];
    assert_eq!(resolve("", &written_back).local_retention_ms, 1000);
}

// H-12
#[test]
fn a_default_removes_only_what_all_brokers_allow() {
    let others = [
        ("log.cleanup.policy", "delete"),
        ("log.cleaner.min.compaction.lag.ms", "500"),
        ("log.cleaner.max.compaction.lag.ms", "100"),
        ("strandline.undo.window.ms", "90000000"),
    ];
    let dynamic = DynamicConfigs {
        broker_defaults: others
            .map(|(name, value)| (name.to_owned(), [value.to_owned()].into()))
            .into(),
        ..DynamicConfigs::default()
    };
    let (broker, _) =
        broker("remote.log.storage.system.enable=false\nlog.cleanup.policy=compact,delete")
            .with_dynamic(&dynamic);
    let topic = TopicConfig::resolve(&map(&[]), &broker, TopicKind::User).unwrap();
    assert_eq!(
        (topic.min_compaction_lag_ms, topic.max_compaction_lag_ms),
        (500, 500)
    );
    assert!(!topic.cleanup_policy.compact && topic.cleanup_policy.delete);
    assert_eq!(broker.undo_window_ms(), 90_000_000);
    let own = map(&[("min.compaction.lag.ms", "1")]);
    assert_eq!(
        TopicConfig::resolve(&own, &broker, TopicKind::User)
            .unwrap()
            .min_compaction_lag_ms,
        1
    );
}
