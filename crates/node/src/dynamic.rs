//! Reads a node's dynamic settings from the metadata.

use std::sync::Arc;

use strandline_config::DynamicConfigs;
use strandline_metadata::{ConfigMap, HISTORY_LEVEL, Image, METADATA_VERSION, REWIND_LEVEL};
use strandline_types::BrokerId;

use crate::features::DEFAULTS_VERSION;

/// Returns the dynamic settings that `image` holds for a broker.
pub fn dynamic_configs(image: &Image, id: BrokerId) -> DynamicConfigs {
    let map = |m: Option<&Arc<ConfigMap>>| m.map(|m| (**m).clone()).unwrap_or_default();
    DynamicConfigs {
        cluster: map(image.configs().default_broker()),
        broker: map(image.configs().broker(id)),
        has_three_brokers: image.cluster().brokers().count() >= 3,
        longest_retention: image.default_retention(),
        broker_defaults: image.broker_defaults(),
        has_new_defaults: image.features().level(DEFAULTS_VERSION) >= 1,
        has_second_defaults: image.features().level(DEFAULTS_VERSION) >= 2,
        has_third_defaults: image.features().level(DEFAULTS_VERSION) >= 3,
        may_compact_in_bucket: image.features().level(METADATA_VERSION) >= HISTORY_LEVEL,
        may_compact_tables: image.features().level(METADATA_VERSION) >= REWIND_LEVEL,
    }
}
