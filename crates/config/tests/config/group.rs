//! Tests of the settings of consumer groups (D-37).

use strandline_config::{DynamicFor, validate_broker_dynamic};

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
    let (wide, narrow) = (
        broker(""),
        broker("group.consumer.max.session.timeout.ms=50000"),
    );
    assert_eq!(wide.consumer_groups.validate_group(&overrides), Ok(()));
    assert!(narrow.consumer_groups.validate_group(&overrides).is_err());
    assert_eq!(
        narrow.consumer_groups.of_group(Some(&overrides)),
        [50_000, 5_000, 1_000]
    );
    let too_long = map(&[("group.consumer.assignment.interval.ms", "15001")]);
    assert!(validate_broker_dynamic(&too_long, &wide, DynamicFor::Cluster).is_err());
}
