use super::*;
use crate::record::FeatureLevelRecord;
use crate::tests::fixtures::{Validator, apply, brokers, listener, new_topic, with_topic};

pub(crate) fn registration(id: i32, incarnation: u128) -> BrokerRegistration {
    BrokerRegistration {
        broker_id: BrokerId(id),
        incarnation_id: Uuid::from_u128(incarnation),
        listeners: vec![listener()],
        rack: None,
        log_dirs: Vec::new(),
        features: vec![SupportedFeature {
            name: "f".to_owned(),
            min: 1,
            max: 5,
        }],
        fenced: false,
        last_epoch: -1,
        vouches_for: Vec::new(),
        retention: None,
        defaults: Vec::new(),
    }
}

// a restart bumps all leader epochs with one record.
#[test]
fn new_incarnation_fences_the_old_one_and_bumps_leader_epochs() {
    let image = with_topic(&brokers(1), new_topic("a", 3, 1));
    let (records, epoch) = register(&image, &registration(0, 77), &Validator).unwrap();
    assert_eq!(records.len(), 2);
    let image = apply(&image, &records);
    for partition in image.topics().by_name("a").unwrap().partitions() {
        assert_eq!((partition.leader_epoch, partition.partition_epoch), (1, 1));
    }
    assert_eq!(image.cluster().broker(BrokerId(0)).unwrap().epoch, epoch);
    let old = check_epoch(&image, BrokerId(0), 10);
    assert!(matches!(
        old,
        Err(RequestError::StaleBrokerEpoch { given: 10, .. })
    ));
}

#[test]
fn repeated_registration_keeps_broker_and_leader_epochs() {
    let image = brokers(1);
    let (records, epoch) = register(&image, &registration(0, 77), &Validator).unwrap();
    let image = with_topic(&apply(&image, &records), new_topic("a", 1, 1));
    assert_eq!(
        register(&image, &registration(0, 77), &Validator),
        Ok((Vec::new(), epoch))
    );
    let mut moved = registration(0, 77);
    moved.listeners[0].port = 1;
    let (records, same) = register(&image, &moved, &Validator).unwrap();
    assert_eq!((records.len(), same), (1, epoch));
    let image = apply(&image, &records);
    assert_eq!(
        image.topics().by_name("a").unwrap().partitions()[0].leader_epoch,
        0
    );
}

#[test]
fn broker_epochs_increase_across_brokers() {
    let mut image = brokers(0);
    let mut last = -1;
    for id in 0..5 {
        let (records, epoch) =
            register(&image, &registration(id % 2, 50 + id as u128), &Validator).unwrap();
        assert!(epoch > last);
        last = epoch;
        image = apply(&image, &records);
    }
}

#[test]
fn new_broker_epoch_exceeds_the_stored_epoch() {
    let image = brokers(1);
    let mut request = registration(0, 77);
    request.last_epoch = 500;
    let (records, epoch) = register(&image, &request, &Validator).unwrap();
    assert_eq!(epoch, 501);
    let image = apply(&image, &records);
    let (_, next) = register(&image, &registration(0, 78), &Validator).unwrap();
    assert_eq!(next, 502);
}

#[test]
fn leader_epochs_increase_by_the_requested_amount() {
    let image = with_topic(&brokers(1), new_topic("a", 2, 1));
    let (records, ()) = raise_leader_epochs(&image, BrokerId(0), 10, 5).unwrap();
    let image = apply(&image, &records);
    for partition in image.topics().by_name("a").unwrap().partitions() {
        assert_eq!((partition.leader_epoch, partition.partition_epoch), (5, 5));
    }
    assert!(raise_leader_epochs(&image, BrokerId(0), 9, 5).is_err());
    assert!(raise_leader_epochs(&image, BrokerId(0), 10, u32::MAX).is_err());
}

//
#[test]
fn a_fenced_broker_joins_when_it_is_unfenced() {
    let mut request = registration(1, 1);
    request.fenced = true;
    let image = brokers(0);
    let (records, epoch) = register(&image, &request, &Validator).unwrap();
    let image = apply(&image, &records);
    assert_eq!(image.cluster().unfenced_brokers().count(), 0);
    assert!(unfence(&image, BrokerId(1), epoch - 1, &Validator).is_err());
    let (records, ()) = unfence(&image, BrokerId(1), epoch, &Validator).unwrap();
    let image = apply(&image, &records);
    assert_eq!(image.cluster().alive_ids(), [BrokerId(1)]);
    assert!(
        unfence(&image, BrokerId(1), epoch, &Validator)
            .unwrap()
            .0
            .is_empty()
    );
}

#[test]
fn bad_registrations_are_refused() {
    let level = FeatureLevelRecord {
        name: "f".to_owned(),
        level: 3,
    };
    let image = apply(&brokers(1), &[Record::FeatureLevel(level)]);
    let mut bad = vec![registration(-1, 1); 4];
    bad[1] = BrokerRegistration {
        listeners: Vec::new(),
        ..registration(1, 1)
    };
    bad[2] = BrokerRegistration {
        listeners: vec![listener(); 2],
        ..registration(1, 1)
    };
    bad[3] = BrokerRegistration {
        features: Vec::new(),
        ..registration(1, 1)
    };
    for request in bad {
        let error = register(&image, &request, &Validator).unwrap_err();
        assert!(matches!(error, RequestError::InvalidRequest(_)), "{error}");
    }
}

#[test]
fn only_a_copy_can_replace_the_cluster_bucket() {
    let bucket = |id, url: &str| BucketRecord {
        id: Uuid::from_u128(id),
        url: url.to_owned(),
    };
    let first = bucket(1, "file:///data/bucket");
    let moved = bucket(1, "file:///b");
    let copy = bucket(2, "s3://b/p");
    let originals = [Uuid::from_u128(1)];
    let mut image = brokers(2);
    for (given, originals) in [(&first, &[][..]), (&moved, &[]), (&copy, &originals)] {
        let (records, ()) = use_bucket(&image, BrokerId(0), given, originals).unwrap();
        image = apply(&image, &records);
        assert_eq!(image.bucket(), Some(given));
        let again = use_bucket(&image, BrokerId(1), given, originals);
        assert_eq!(again, Ok((Vec::new(), ())));
    }
    for old_or_other in [&moved, &bucket(3, "s3://b/other")] {
        let refused = use_bucket(&image, BrokerId(1), old_or_other, &[]);
        let Err(RequestError::OtherBucket { known, .. }) = refused else {
            panic!("{refused:?}");
        };
        assert_eq!(known, copy.url);
    }
}

#[test]
fn single_broker_cannot_switch_buckets_once_topics_exist() {
    let bucket = |id| BucketRecord {
        id: Uuid::from_u128(id),
        url: format!("s3://b/{id}"),
    };
    let image = apply(&brokers(1), &[Record::Bucket(bucket(1))]);
    assert!(use_bucket(&image, BrokerId(0), &bucket(2), &[]).is_ok());
    let image = with_topic(&image, new_topic("a", 1, 1));
    let refused = use_bucket(&image, BrokerId(0), &bucket(2), &[]);
    assert!(matches!(refused, Err(RequestError::OtherBucket { .. })));
}
