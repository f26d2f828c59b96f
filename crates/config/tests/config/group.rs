//! Tests of the settings of groups (D-37).

use strandline_config::{
    DynamicFor, OffsetReset, ShareGroupConfig, validate_broker_dynamic, validate_group,
};
use strandline_types::{IsolationLevel, TopicName};

use crate::{broker, errors, load, map};

#[test]
fn contradicting_broker_settings_are_rejected() {
    for file in [
        "group.consumer.session.timeout.ms=44999",
        "group.coordinator.rebalance.protocols=consumer",
        "group.coordinator.rebalance.protocols=classic,other",
        "group.consumer.max.heartbeat.interval.ms=4999",
        "group.consumer.max.heartbeat.interval.ms=45000\ngroup.consumer.heartbeat.interval.ms=45000",
        "group.consumer.assignors=",
        "group.consumer.assignors=uniform,com.example.Assignor",
    ] {
        assert_eq!(errors(load(file)).len(), 1, "{file}");
    }
}

#[test]
fn an_override_is_validated_and_later_limited_by_the_broker_settings() {
    let overrides = map(&[("consumer.session.timeout.ms", "60000")]);
    let wide = broker("");
    let narrow = broker("group.consumer.max.session.timeout.ms=50000");
    assert_eq!(
        validate_group(&overrides, &wide.consumer_groups, &wide.share_groups),
        Ok(())
    );
    assert!(validate_group(&overrides, &narrow.consumer_groups, &narrow.share_groups).is_err());
    assert_eq!(
        narrow.consumer_groups.of_group(Some(&overrides)),
        [50_000, 5_000, 1_000]
    );
    let too_long = map(&[("group.consumer.assignment.interval.ms", "15001")]);
    assert!(validate_broker_dynamic(&too_long, &wide, DynamicFor::Cluster).is_err());
}

#[test]
fn an_invalid_share_setting_stops_the_start() {
    for file in [
        "group.share.delivery.count.limit=11",
        "group.share.session.timeout.ms=6000",
        "group.share.assignors=com.example.Assignor",
        "share.coordinator.state.topic.min.isr=${file:/missing:key}",
    ] {
        assert!(load(file).is_err(), "{file}");
    }
}

#[test]
fn a_share_group_overrides_the_broker_within_its_limits() {
    let broker = broker("group.share.partition.max.record.locks=300");
    let is_valid = |overrides: &_| {
        validate_group(overrides, &broker.consumer_groups, &broker.share_groups).is_ok()
    };
    let rows = [
        ("share.session.timeout.ms", "50000", "60001"),
        ("share.heartbeat.interval.ms", "6000", "4999"),
        ("share.record.lock.duration.ms", "15000", "14999"),
        ("share.delivery.count.limit", "10", "11"),
        ("share.auto.offset.reset", "by_duration:PT1M", "none"),
        ("share.isolation.level", "read_committed", "serial"),
        ("share.renew.acknowledge.enable", " FALSE", "no"),
        ("errors.deadletterqueue.topic.name", "dlq.a", "__a"),
        ("errors.deadletterqueue.copy.record.enable", "true", "1"),
    ];
    for (name, _, bad) in rows {
        assert!(!is_valid(&map(&[(name, bad)])), "{name}");
    }
    let overrides = map(&rows.map(|(name, good, _)| (name, good)));
    assert!(is_valid(&overrides));
    let expected = ShareGroupConfig {
        session_timeout_ms: 50_000,
        heartbeat_interval_ms: 6000,
        record_lock_duration_ms: 15_000,
        delivery_count_limit: 10,
        partition_max_record_locks: 300,
        auto_offset_reset: OffsetReset::ByDuration(60_000),
        isolation_level: IsolationLevel::ReadCommitted,
        renew_acknowledge_enable: false,
        deadletterqueue_topic_name: TopicName::new("dlq.a").ok(),
        deadletterqueue_copy_record_enable: true,
    };
    assert_eq!(broker.share_groups.of_group(Some(&overrides)), expected);
}
