use super::*;
use crate::tests::fixtures::{apply, brokers};

fn update_to(level: i16, allow_downgrade: bool) -> FeatureUpdate {
    FeatureUpdate {
        name: "f".to_owned(),
        level,
        allow_downgrade,
    }
}

// D-61
#[test]
fn unsupported_levels_and_implicit_downgrades_are_rejected() {
    let image = brokers(2);
    let (records, ()) = update(&image, &[update_to(3, false)], false).unwrap();
    let image = apply(&image, &records);
    assert_eq!(image.features().level("f"), 3);
    let refused = |updates: &[FeatureUpdate]| update(&image, updates, false).unwrap_err();
    for bad in [
        update_to(6, false),
        update_to(2, false),
        update_to(-1, true),
    ] {
        assert!(matches!(
            refused(&[bad]),
            RequestError::InvalidUpdateVersion(_)
        ));
    }
    let other = FeatureUpdate {
        name: "g".to_owned(),
        level: 1,
        allow_downgrade: false,
    };
    assert!(matches!(
        refused(&[other]),
        RequestError::InvalidUpdateVersion(_)
    ));
    let twice = [update_to(4, false), update_to(4, false)];
    assert!(matches!(refused(&twice), RequestError::InvalidRequest(_)));
    let (records, ()) = update(&image, &[update_to(2, true)], false).unwrap();
    assert_eq!(apply(&image, &records).features().level("f"), 2);
    assert!(
        update(&image, &[update_to(4, false)], true)
            .unwrap()
            .0
            .is_empty()
    );
}

#[test]
fn table_needs_level_1() {
    let gated = |value: &str| {
        let record = Record::Config(crate::record::ConfigRecord {
            resource: crate::record::ConfigResource {
                kind: crate::record::ConfigResourceType::Topic,
                name: "t".to_owned(),
            },
            name: "strandline.table.format".to_owned(),
            value: Some(value.to_owned()),
        });
        gate(&brokers(1), Ok((vec![record], ()))).err()
    };
    let too_low = RequestError::MetadataVersionTooLow { required: 1 };
    assert_eq!((gated("parquet"), gated("none")), (Some(too_low), None));
}

#[test]
fn the_settings_version_never_changes() {
    let name = || SETTINGS_VERSION.to_owned();
    let record = Record::FeatureLevel(FeatureLevelRecord {
        name: name(),
        level: 1,
    });
    for (image, level) in [(brokers(0), 1), (apply(&brokers(0), &[record]), 0)] {
        let to = FeatureUpdate {
            name: name(),
            ..update_to(level, true)
        };
        assert!(update(&image, &[to], false).is_err());
    }
}

#[test]
fn the_settings_of_share_groups_need_their_feature() {
    use crate::record::ConfigResourceType::{Broker, Group, Topic};
    let raise = Record::FeatureLevel(FeatureLevelRecord {
        name: SHARE_VERSION.to_owned(),
        level: 2,
    });
    let old = brokers(0);
    let new = apply(&brokers(0), &[raise]);
    for (kind, name, value, is_old) in [
        (Group, "share.auto.offset.reset", Some("latest"), false),
        (Group, "share.auto.offset.reset", None, true),
        (Group, "errors.deadletterqueue.topic.name", Some(""), false),
        (
            Topic,
            "errors.deadletterqueue.group.enable",
            Some("TRUE"),
            false,
        ),
        (
            Topic,
            "errors.deadletterqueue.group.enable",
            Some("false"),
            true,
        ),
        (
            Broker,
            "errors.deadletterqueue.topic.name.prefix",
            Some(""),
            true,
        ),
    ] {
        let record = Record::Config(crate::record::ConfigRecord {
            resource: crate::record::ConfigResource {
                kind,
                name: "1".to_owned(),
            },
            name: name.to_owned(),
            value: value.map(str::to_owned),
        });
        assert_eq!(
            record.share_setting(1).is_none(),
            is_old || name.starts_with("share.")
        );
        let passes = |image| gate(image, Ok((vec![record.clone()], ()))).is_ok();
        assert_eq!((passes(&old), passes(&new)), (is_old, true), "{name}");
    }
}
