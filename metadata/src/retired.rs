//! The three features with which releases until 0.6.0 chose a cluster's defaults. Rule: U-1.
//!
//! A cluster keeps their levels for its nodes of 0.6.0, until metadata level 5 removes them. Where today's
//! default would open access, that level stores the cluster's earlier behaviour as a setting.

use strandline_types::METADATA_VERSION;

use crate::directory::settings_marker::Reading;
use crate::image::Image;
use crate::record::{
    ConfigRecord, ConfigResource, ConfigResourceType, FeatureLevelRecord, Record, SupportedFeature,
};

/// Raising [`METADATA_VERSION`] to this level removes the features.
pub(crate) const REMOVAL_LEVEL: i16 = 5;

/// At level 0, no broker served the console by default.
const CONSOLE_VERSION: &str = "strandline.console.version";
/// None of its defaults removes data or opens access, so no level leaves a setting.
const DEFAULTS_VERSION: &str = "strandline.defaults.version";
/// At level 0, the nodes read their settings as 0.3.3 did.
const SETTINGS_VERSION: &str = "strandline.settings.version";

/// Returns the features with the levels that 0.6.0 supports. Its controller refuses a broker without them.
pub fn features() -> impl Iterator<Item = SupportedFeature> {
    let supported = |name: &str, max| SupportedFeature {
        name: name.to_owned(),
        min: 0,
        max,
    };
    let all = [
        supported(CONSOLE_VERSION, 1),
        supported(DEFAULTS_VERSION, 3),
        supported(SETTINGS_VERSION, 1),
    ];
    all.into_iter()
}

/// Returns `true` if `name` is one of the features.
pub fn is_feature(name: &str) -> bool {
    features().any(|feature| feature.name == name)
}

/// Returns how 0.6.0 reads the settings of this cluster's nodes. It cannot run a cluster with level 5.
pub fn reading(image: &Image) -> Reading {
    match is_at_zero(image, SETTINGS_VERSION) {
        true => Reading::Older,
        false => Reading::Current,
    }
}

/// Returns the settings that level 5 will store. They apply until then too, but 0.6.0 does not know them,
/// and would refuse other changes beside them.
pub fn implied_settings(image: &Image) -> Vec<ConfigRecord> {
    let off = |resource: &ConfigResource, name: &str| {
        let stored = image.configs().get(resource);
        let is_chosen = stored.is_some_and(|settings| settings.contains_key(name));
        (!is_chosen).then(|| ConfigRecord {
            resource: resource.clone(),
            name: name.to_owned(),
            value: Some(false.to_string()),
        })
    };
    let mut settings = Vec::new();
    if is_at_zero(image, CONSOLE_VERSION) {
        let cluster = ConfigResource::default_broker();
        settings.extend(off(&cluster, "strandline.console.auto.enable"));
    }
    if reading(image) == Reading::Older {
        // A node checks the listeners in its own file when it starts.
        let with_empty_host = image.configs().iter().filter(|(resource, stored)| {
            let listeners = stored.get("listeners");
            resource.kind == ConfigResourceType::Broker
                && listeners.is_some_and(|listeners| listeners.contains("://:"))
        });
        for (broker, _) in with_empty_host {
            settings.extend(off(broker, "strandline.listeners.ipv6.enable"));
        }
    }
    settings
}

/// Returns the records that replace the features with the [`implied_settings`].
pub(crate) fn remove(image: &Image) -> impl Iterator<Item = Record> {
    let used = features().filter(|feature| image.features().level(&feature.name) > 0);
    let removals = used.map(|feature| {
        Record::FeatureLevel(FeatureLevelRecord {
            name: feature.name,
            level: 0,
        })
    });
    removals.chain(implied_settings(image).into_iter().map(Record::Config))
}

fn is_at_zero(image: &Image, feature: &str) -> bool {
    let features = image.features();
    features.level(METADATA_VERSION) < REMOVAL_LEVEL && features.level(feature) == 0
}

#[cfg(test)]
mod tests {
    use strandline_types::BrokerId;

    use super::*;
    use crate::controller::features::{FeatureUpdate, gate, update};
    use crate::error::RequestError;
    use crate::tests::fixtures::{CLUSTER, apply};

    const CONSOLE: &str = "strandline.console.auto.enable";
    const IPV6: &str = "strandline.listeners.ipv6.enable";

    fn level(name: &str, level: i16) -> Record {
        let name = name.to_owned();
        Record::FeatureLevel(FeatureLevelRecord { name, level })
    }

    fn setting(resource: ConfigResource, name: &str, value: &str) -> ConfigRecord {
        ConfigRecord {
            resource,
            name: name.to_owned(),
            value: Some(value.to_owned()),
        }
    }

    /// Returns a cluster of 0.6.0 with these records.
    fn cluster(records: &[Record]) -> Image {
        apply(
            &apply(&Image::empty(CLUSTER), &[level(METADATA_VERSION, 4)]),
            records,
        )
    }

    fn set(image: &Image, name: &str, level: i16) -> Result<Image, RequestError> {
        let change = FeatureUpdate {
            name: name.to_owned(),
            level,
            allow_downgrade: true,
        };
        let (records, ()) = gate(image, update(image, &[change], false))?;
        Ok(apply(image, &records))
    }

    fn with_all_features() -> Image {
        cluster(&Vec::from_iter(
            features().map(|feature| level(&feature.name, feature.max)),
        ))
    }

    #[test]
    fn level_5_removes_the_features_and_stores_nothing_for_their_highest_levels() {
        let before = with_all_features();
        assert_eq!(reading(&before), Reading::Current);
        let after = set(&before, METADATA_VERSION, 5).unwrap();
        let left = Vec::from_iter(after.features().iter());
        assert_eq!(left, [(METADATA_VERSION, 5)]);
        // A repeated request must not take the removed features for level 0.
        let again = set(&after, METADATA_VERSION, 5).unwrap();
        assert_eq!(again.configs().iter().count(), 0);
        assert_eq!(reading(&again), Reading::Current);
    }

    #[test]
    fn level_5_stores_what_was_closed() {
        let broker = |id| ConfigResource::broker(BrokerId(id));
        let before = cluster(&[
            Record::Config(setting(broker(1), "listeners", "A://a:1,B://:2")),
            Record::Config(setting(broker(2), "listeners", "A://[::]:1")),
        ]);
        let expected = [
            setting(ConfigResource::default_broker(), CONSOLE, "false"),
            setting(broker(1), IPV6, "false"),
        ];
        assert_eq!(implied_settings(&before), expected);
        let floor = set(&before, METADATA_VERSION, 4).unwrap();
        assert_eq!(floor.configs().iter().count(), 2);
        let after = set(&before, METADATA_VERSION, 5).unwrap();
        for record in expected {
            let stored = after.configs().get(&record.resource).unwrap();
            assert_eq!(stored.get(&record.name), record.value.as_ref());
        }
        assert_eq!(implied_settings(&after), []);
    }

    #[test]
    fn an_operators_choice_stays() {
        let on = setting(ConfigResource::default_broker(), CONSOLE, "true");
        let after = set(&cluster(&[Record::Config(on)]), METADATA_VERSION, 5).unwrap();
        assert_eq!(after.configs().default_broker().unwrap()[CONSOLE], "true");
    }

    #[test]
    fn no_request_changes_the_features() {
        for feature in features() {
            assert!(set(&cluster(&[]), &feature.name, 1).is_err());
            assert!(set(&with_all_features(), &feature.name, 0).is_err());
        }
    }
}
