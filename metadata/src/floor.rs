//! The lowest metadata level at which this release works, and the decisions below it. Rule: U-4.
//!
//! Below the floor, a node of an older release may still run, or may replace this one. Nothing is
//! therefore stored that such a node cannot read, until the level is raised.

use strandline_types::{BrokerId, METADATA_VERSION};

use crate::controller::Decision;
use crate::controller::cluster::BrokerRegistration;
use crate::error::RequestError;
use crate::image::{BrokerImage, Image};
use crate::record::{FeatureLevelRecord, Record, SupportedFeature};

/// The highest level of [`METADATA_VERSION`] in the last release.
pub const FLOOR_METADATA_VERSION: i16 = 4;

/// Returns `true` if the cluster has a lower level than the floor. A new cluster has no level until
/// its first node has chosen one, and is not below the floor.
pub fn is_below(image: &Image) -> bool {
    !is_reached(image) && !image.is_new()
}

pub(crate) fn is_reached(image: &Image) -> bool {
    image.features().level(METADATA_VERSION) >= FLOOR_METADATA_VERSION
}

/// Returns the registered brokers that do not support the floor.
pub fn older_brokers(image: &Image) -> Vec<BrokerId> {
    let is_enough = |feature: &SupportedFeature| {
        feature.name == METADATA_VERSION && feature.max >= FLOOR_METADATA_VERSION
    };
    let brokers = image.cluster().brokers();
    let older = brokers.filter(|broker| !broker.features.iter().any(is_enough));
    older.map(|broker| broker.id).collect()
}

/// Raises the records of a cut's image to the floor.
pub fn lift(records: &mut Vec<Record>) {
    let level = records.iter_mut().find_map(|record| match record {
        Record::FeatureLevel(feature) if feature.name == METADATA_VERSION => {
            Some(&mut feature.level)
        }
        _ => None,
    });
    match level {
        Some(level) => *level = FLOOR_METADATA_VERSION.max(*level),
        None => records.push(Record::FeatureLevel(FeatureLevelRecord {
            name: METADATA_VERSION.to_owned(),
            level: FLOOR_METADATA_VERSION,
        })),
    }
}

/// Returns the registration of the broker's last run, with other features.
///
/// It keeps the incarnation, and so the broker's epoch and its places in the ISRs. With a new epoch,
/// the log directories would appear to have missed a run, also to the former release.
pub(crate) fn with_features(
    broker: &BrokerImage,
    features: &[SupportedFeature],
) -> BrokerRegistration {
    BrokerRegistration {
        broker_id: broker.id,
        incarnation_id: broker.incarnation_id,
        listeners: broker.listeners.clone(),
        rack: broker.rack.clone(),
        log_dirs: broker.log_dirs.clone(),
        features: features.to_vec(),
        fenced: true,
        last_epoch: broker.epoch,
        vouches_for: Vec::new(),
        retention: broker.retention,
        defaults: broker.defaults.clone(),
    }
}

/// Below the floor, rejects a decision that changes more than the brokers, the leaders, the ISRs, the
/// producer ids and the features. Every release reads the records of those.
pub(crate) fn gate<T>(image: &Image, decision: Decision<T>) -> Decision<T> {
    let (mut records, reply) = decision?;
    if !is_below(image) {
        return Ok((records, reply));
    }
    // An older broker still registers in a cluster whose level is too low to hold its defaults.
    let brokers = || image.cluster().brokers();
    records.retain(|record| match record {
        Record::BrokerRetention(_) => brokers().any(|broker| broker.retention.is_some()),
        Record::BrokerDefaults(_) => brokers().any(|broker| !broker.defaults.is_empty()),
        _ => true,
    });
    let is_allowed = |record: &Record| match record {
        Record::RegisterBroker(_)
        | Record::UnregisterBroker(_)
        | Record::BrokerRegistrationChange(_)
        | Record::BrokerLeaderships(_)
        | Record::PartitionChange(_)
        | Record::ProducerIds(_)
        | Record::FeatureLevel(_) => true,
        // The end of a cordon or a throttle.
        Record::Config(setting) => setting.value.is_none(),
        _ => false,
    };
    let raises = |record: &Record| {
        matches!(record, Record::FeatureLevel(feature)
            if feature.name == METADATA_VERSION && feature.level >= FLOOR_METADATA_VERSION)
    };
    if !records.iter().any(raises) && !records.iter().all(is_allowed) {
        return Err(RequestError::PolicyViolation(format!(
            "the controller's release needs metadata level {FLOOR_METADATA_VERSION} for this change: \
             its log names the ways out, such as a return to its former release"
        )));
    }
    Ok((records, reply))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::{cluster, producer_ids};
    use crate::record::CutRecord;
    use crate::tests::fixtures::{CLUSTER, Validator, apply, brokers, new_topic, with_topic};

    fn level(level: i16) -> Record {
        let name = METADATA_VERSION.to_owned();
        Record::FeatureLevel(FeatureLevelRecord { name, level })
    }

    fn supporting(max: i16) -> [SupportedFeature; 1] {
        let name = METADATA_VERSION.to_owned();
        [SupportedFeature { name, min: 0, max }]
    }

    #[test]
    fn only_a_used_cluster_with_a_lower_level_is_below_the_floor() {
        let new = Image::empty(CLUSTER);
        assert!(!is_below(&new));
        assert!(is_below(&apply(&brokers(1), &[level(0)])));
        assert!(is_below(&apply(&new, &[level(3)])));
        assert!(!is_below(&apply(&brokers(1), &[level(4)])));
    }

    #[test]
    fn a_waiting_broker_registers_its_features_and_changes_nothing_else() {
        let image = with_topic(&brokers(2), new_topic("t", 2, 2));
        let image = apply(&image, &[level(3)]);
        for (id, max, is_older) in [(1, 5, false), (100, 4, false), (100, 3, true)] {
            let id = BrokerId(id);
            let before = image.cluster().broker(id).unwrap();
            let request = with_features(before, &supporting(max));
            let decision = cluster::register(&image, &request, &Validator);
            let (records, epoch) = gate(&image, decision).unwrap();
            let after = apply(&image, &records);
            assert_eq!(epoch, before.epoch);
            assert_eq!(after.cluster().broker(id).unwrap().fenced, before.fenced);
            assert!(matches!(records[..], [Record::RegisterBroker(_)]));
            assert_eq!(older_brokers(&after).contains(&id), is_older);
        }
    }

    #[test]
    fn an_older_broker_registers_without_the_defaults_that_its_cluster_cannot_hold() {
        let image = apply(&brokers(1), &[level(1)]);
        let request = BrokerRegistration {
            features: supporting(3).to_vec(),
            retention: Some(strandline_types::Retention::UNLIMITED),
            defaults: vec![("log.cleanup.policy".to_owned(), "delete".to_owned())],
            ..cluster::tests::registration(0, 77)
        };
        let decision = cluster::register(&image, &request, &Validator);
        let (records, _) = gate(&image, decision).unwrap();
        assert!(matches!(records[..], [Record::RegisterBroker(_)]));
    }

    #[test]
    fn a_record_that_older_releases_may_not_read_waits_for_the_floor() {
        let image = apply(&brokers(1), &[level(3)]);
        let newer = || Record::Cut(CutRecord::default());
        let refusal = gate(&image, Ok((vec![newer()], ())));
        assert!(matches!(refusal, Err(RequestError::PolicyViolation(_))));
        let ids = producer_ids::allocate(&image, BrokerId(0), 10, 0);
        assert_eq!(gate(&image, ids).unwrap().0.len(), 1);
        assert!(gate(&image, Ok((vec![level(4), newer()], ()))).is_ok());
        assert!(gate(&apply(&image, &[level(4)]), Ok((vec![newer()], ()))).is_ok());
    }

    #[test]
    fn an_old_cut_is_lifted_to_the_floor_and_no_further() {
        for (mut records, lifted) in [(vec![], 4), (vec![level(1)], 4), (vec![level(5)], 5)] {
            lift(&mut records);
            assert_eq!(records, [level(lifted)]);
        }
    }
}
