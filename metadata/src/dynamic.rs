//! Reads a node's dynamic settings from the metadata.

use std::sync::Arc;

use strandline_config::DynamicConfigs;
use strandline_types::BrokerId;

use crate::{ConfigMap, ConfigResource, Image, retired};

/// Returns the dynamic settings that `image` holds for a broker.
pub fn dynamic_configs(image: &Image, id: BrokerId) -> DynamicConfigs {
    let map = |m: Option<&Arc<ConfigMap>>| m.map(|m| (**m).clone()).unwrap_or_default();
    let own = [ConfigResource::default_broker(), ConfigResource::broker(id)];
    let implied = retired::implied_settings(image).into_iter();
    let implied = implied.filter(|setting| own.contains(&setting.resource));
    DynamicConfigs {
        cluster: map(image.configs().default_broker()),
        broker: map(image.configs().broker(id)),
        registered_brokers: image.cluster().brokers().count(),
        longest_retention: image.default_retention(),
        broker_defaults: image.broker_defaults(),
        implied: implied
            .filter_map(|setting| Some((setting.name, setting.value?)))
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use crate::{ConfigRecord, FeatureLevelRecord, Record};
    use strandline_config::testing::broker_config;
    use strandline_types::METADATA_VERSION;

    use super::*;

    // U-1
    #[test]
    fn an_older_cluster_has_todays_defaults_except_those_that_open_access() {
        let config_at = |level, id| {
            let name = METADATA_VERSION.to_owned();
            let records = [
                Record::FeatureLevel(FeatureLevelRecord { name, level }),
                Record::Config(ConfigRecord {
                    resource: ConfigResource::broker(BrokerId(1)),
                    name: "listeners".to_owned(),
                    value: Some("PLAINTEXT://:1".to_owned()),
                }),
            ];
            let image = Image::empty("cluster").after(&records).unwrap();
            let dynamic = dynamic_configs(&image, BrokerId(id));
            broker_config([""; 0]).unwrap().with_dynamic(&dynamic).0
        };
        let new = config_at(5, 1).strandline;
        assert!(new.console_auto_enable && new.listeners_ipv6_enable);
        let mut expected = new;
        expected.console_auto_enable = false;
        assert_eq!(config_at(4, 2).strandline, expected);
        expected.listeners_ipv6_enable = false;
        assert_eq!(config_at(4, 1).strandline, expected);
    }
}
