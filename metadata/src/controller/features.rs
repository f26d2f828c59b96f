//! Controller logic for finalizing feature levels. Rules: D-17, D-60, D-61.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use strandline_types::METADATA_VERSION;

use crate::controller::Decision;
use crate::error::RequestError;
use crate::image::Image;
use crate::record::{FeatureLevelRecord, Record};
use crate::redundancy::{TWO_COPIES_LEVEL, remove_lowered_minimums};
use crate::retired;

/// One feature of an UpdateFeatures request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeatureUpdate {
    /// Name of the feature.
    pub name: String,
    /// The level to finalize; 0 removes the feature.
    pub level: i16,
    /// Whether the new level may be lower than the current level.
    pub allow_downgrade: bool,
}

/// Handles an UpdateFeatures request atomically (D-61).
pub(crate) fn update(
    image: &Image,
    updates: &[FeatureUpdate],
    validate_only: bool,
) -> Decision<()> {
    let mut seen = HashSet::new();
    let mut records = Vec::new();
    for update in updates {
        let FeatureUpdate {
            name,
            level,
            allow_downgrade,
        } = update;
        if !seen.insert(name) {
            let text = format!("feature '{name}' is named more than once");
            return Err(RequestError::InvalidRequest(text));
        }
        let refuse = |text| Err(RequestError::InvalidUpdateVersion(text));
        let current = image.features().level(name);
        if retired::is_feature(name) {
            return refuse(format!(
                "feature '{name}' has no effect, because all clusters have the same defaults"
            ));
        }
        if *level < current && name == METADATA_VERSION {
            return refuse(format!(
                "feature '{name}' cannot be downgraded, because the metadata may already contain records of level {current}"
            ));
        }
        if *level < current && !allow_downgrade {
            return refuse(format!(
                "feature '{name}' has level {current}, and the request does not allow a downgrade to {level}"
            ));
        }
        let mut supported = image
            .cluster()
            .brokers()
            .flat_map(|broker| broker.features.iter());
        if *level == 0 && current == 0 && !supported.any(|feature| feature.name == *name) {
            return refuse(format!("feature '{name}' is unknown"));
        }
        // Every broker must support the level.
        for broker in image.cluster().brokers() {
            let range = broker.features.iter().find(|feature| feature.name == *name);
            let (min, max) = range.map_or((0, 0), |range| (range.min, range.max));
            if *level != 0 && !(min..=max).contains(level) {
                let id = broker.id;
                return refuse(format!(
                    "broker {id} supports levels {min} to {max} of feature '{name}', not {level}"
                ));
            }
        }
        if *level != current {
            let record = FeatureLevelRecord {
                name: name.clone(),
                level: *level,
            };
            records.push(Record::FeatureLevel(record));
        }
        if name == METADATA_VERSION && *level >= TWO_COPIES_LEVEL {
            records.extend(remove_lowered_minimums(image));
        }
        if name == METADATA_VERSION && *level >= retired::REMOVAL_LEVEL {
            records.extend(retired::remove(image));
        }
    }
    if validate_only {
        records.clear();
    }
    Ok((records, ()))
}

/// Rejects a decision with a record that the cluster's feature levels do not allow. Every
/// request passes this gate, so older nodes can read the metadata until the level is raised.
pub(crate) fn gate<T>(image: &Image, decision: Decision<T>) -> Decision<T> {
    let (records, reply) = decision?;
    let mut level = image.features().level(METADATA_VERSION);
    for record in &records {
        match record {
            Record::FeatureLevel(feature) if feature.name == METADATA_VERSION => {
                level = feature.level
            }
            _ if record.required_level() > level => {
                let required = record.required_level();
                return Err(RequestError::MetadataVersionTooLow { required });
            }
            _ => {}
        }
    }
    Ok((records, reply))
}

#[cfg(test)]
mod tests;
