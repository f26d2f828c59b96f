//! Computes the retention and the other defaults that the cluster applies. Rules: H-2, H-12.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_types::{BrokerId, Retention};

use crate::image::cluster::ClusterImage;
use crate::image::configs::{ConfigMap, ConfigsImage};

/// Returns the default retention of each broker that has registered its own.
pub(super) fn defaults(
    cluster: &ClusterImage,
    configs: &ConfigsImage,
) -> impl Iterator<Item = (BrokerId, Retention)> {
    cluster
        .brokers()
        .filter_map(|broker| Some((broker.id, of_broker(configs, broker.id, broker.retention?))))
}

/// Applies the dynamic settings to the default in a broker's own file.
pub(crate) fn of_broker(configs: &ConfigsImage, id: BrokerId, own: Retention) -> Retention {
    let shared = overridden(own, configs.default_broker(), "log.");
    overridden(shared, configs.broker(id), "log.")
}

/// Returns the values that the brokers have for each registered default.
pub(super) fn values(
    cluster: &ClusterImage,
    configs: &ConfigsImage,
) -> BTreeMap<String, BTreeSet<String>> {
    let mut values = BTreeMap::<_, BTreeSet<_>>::new();
    for broker in cluster.brokers() {
        let layers = [configs.broker(broker.id), configs.default_broker()];
        for (name, own) in &broker.defaults {
            let dynamic = layers.iter().flatten().find_map(|layer| layer.get(name));
            let value = dynamic.unwrap_or(own).trim().to_owned();
            values.entry(name.clone()).or_default().insert(value);
        }
    }
    values
}

/// Returns the limits that delete a topic's records. `default` is the cluster's.
pub(crate) fn of_topic(own: Option<&Arc<ConfigMap>>, default: Retention) -> Retention {
    match own.is_none_or(|configs| !configs.contains_key(POLICY)) || has_policy(own, "delete") {
        true => overridden(default, own, ""),
        false => Retention::UNLIMITED,
    }
}

pub(crate) const POLICY: &str = "cleanup.policy";

/// Returns `true` if the topic's own `cleanup.policy` has this item.
pub(crate) fn has_policy(own: Option<&Arc<ConfigMap>>, item: &str) -> bool {
    let policy = own.and_then(|configs| configs.get(POLICY));
    policy.is_some_and(|list| list.split(',').any(|policy| policy.trim() == item))
}

fn overridden(base: Retention, configs: Option<&Arc<ConfigMap>>, prefix: &str) -> Retention {
    let Some(configs) = configs else { return base };
    let own = |unit| {
        configs
            .get(&format!("{prefix}retention.{unit}"))?
            .trim()
            .parse()
            .ok()
    };
    Retention {
        ms: own("ms").unwrap_or(base.ms),
        bytes: own("bytes").unwrap_or(base.bytes),
    }
}
