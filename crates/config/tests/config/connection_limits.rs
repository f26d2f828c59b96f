//! Tests of the limits on connections.

use strandline_config::{DynamicFor, validate_broker_dynamic};

use crate::{broker, load, map};

#[test]
fn listeners_and_addresses_have_their_own_limits() {
    let config = broker(
        "max.connections=9\nmax.connections.per.ip=3\nlistener.name.apps.max.connections=5\n\
         listener.name.apps.max.connection.creation.rate=0\n\
         max.connections.per.ip.overrides=10.0.0.1:7, [::1]:0",
    );
    let limits = [
        config.connection_limits(),
        config.connection_limits_of("APPS"),
    ];
    let limits = limits.map(|limits| (limits.max_open, limits.per_second));
    assert_eq!(limits, [(9, None), (5, Some(1.0))]);
    let of = |address: &str| config.max_connections_of(address.parse().unwrap());
    assert_eq!(["::ffff:10.0.0.1", "::1", "10.0.0.2"].map(of), [7, 0, 3]);
    assert!(load("max.connections.per.ip.overrides=10.0.0.1").is_err());
    let change = map(&[("listener.name.apps.max.connections", "6")]);
    let mut dynamic = config.dynamic().clone();
    dynamic.cluster = validate_broker_dynamic(&change, &config, DynamicFor::Cluster).unwrap();
    let (changed, _) = config.with_dynamic(&dynamic);
    assert_eq!(changed.connection_limits_of("APPS").max_open, 6);
}
