use proptest::prelude::*;
use strandline_types::METADATA_VERSION;
use strandline_types::ScramMechanism::{Sha256, Sha512};

use super::*;
use crate::controller::features::{self, FeatureUpdate};
use crate::record::{FeatureLevelRecord, decode_records, encode_records};
use crate::requests::bootstrap;
use crate::tests::fixtures::{CLUSTER, apply, brokers};

fn change(user: &str, mechanism: ScramMechanism, iterations: Option<i32>) -> ScramChange {
    ScramChange {
        user: user.to_owned(),
        mechanism,
        credential: iterations.map(|iterations| ScramCredential {
            salt: vec![1],
            stored_key: vec![2],
            server_key: vec![3],
            iterations,
        }),
        overlap_end_ms: None,
    }
}

fn first(user: &str, mechanism: ScramMechanism) -> UserScramCredentialRecord {
    let change = change(user, mechanism, Some(4096));
    change.record(&ScramImage::default()).unwrap()
}

/// Returns a change of user a, whose password is the byte of its stored key.
fn password(key: u8, overlap_end_ms: Option<i64>) -> ScramChange {
    let mut change = change("a", Sha512, Some(4096));
    change.credential.as_mut().unwrap().stored_key = vec![key];
    change.overlap_end_ms = overlap_end_ms;
    change
}

fn after(changes: &[ScramChange]) -> Image {
    changes.iter().fold(brokers(0), |image, change| {
        let (records, results) = alter(&image, std::slice::from_ref(change)).unwrap();
        assert_eq!(results, [Ok(())]);
        apply(&image, &records)
    })
}

fn valid_keys(changes: &[ScramChange], now_ms: i64) -> Vec<u8> {
    let image = after(changes);
    let record = image.scram().record("a", Sha512).into_iter();
    let valid = record.flat_map(|record| record.valid_at(now_ms));
    valid.map(|credential| credential.stored_key[0]).collect()
}

fn raised(image: &Image) -> Image {
    let name = METADATA_VERSION.to_owned();
    apply(
        image,
        &[Record::FeatureLevel(FeatureLevelRecord { name, level: 4 })],
    )
}

#[test]
fn each_change_succeeds_or_fails_alone() {
    let image = raised(&brokers(1));
    let changes = [
        change("a", Sha256, Some(4096)),
        change("twice", Sha256, Some(4096)),
        change("twice", Sha512, Some(4096)),
        change("missing", Sha256, None),
        change("weak", Sha256, Some(4095)),
        change("slow", Sha256, Some(16385)),
        change("", Sha256, Some(4096)),
    ];
    let (records, results) = alter(&image, &changes).unwrap();
    let twice = Err(RequestError::DuplicateUser);
    assert_eq!(
        results[..4],
        [
            Ok(()),
            twice.clone(),
            twice,
            Err(RequestError::CredentialNotFound)
        ]
    );
    for result in &results[4..] {
        assert!(matches!(
            result,
            Err(RequestError::UnacceptableCredential(_))
        ));
    }
    let image = apply(&image, &records);
    assert_eq!(
        image.scram().get("a", Sha256),
        changes[0].credential.as_ref()
    );
    assert_eq!(image.scram().get("a", Sha512), None);
    let (records, _) = alter(&image, &[change("a", Sha256, None)]).unwrap();
    assert!(apply(&image, &records).scram().is_empty());
}

// Do not update these golden bytes. A format change requires a new record version.
#[test]
fn credentials_are_in_snapshots_and_keep_their_encoding() {
    let records = [Record::UserScramCredential(first("a", Sha512))];
    let bytes = encode_records(&records);
    assert_eq!(
        bytes,
        [11, 0, 12, 1, b'a', 2, 1, 1, 1, 1, 2, 1, 3, 0x80, 0x40]
    );
    assert_eq!(decode_records(&bytes).unwrap(), records);
    let mut snapshot = Vec::new();
    apply(&brokers(0), &records).for_each_record(|record| snapshot.push(record));
    assert_eq!(snapshot.last(), records.first());
}

// D-61
#[test]
fn the_metadata_level_cannot_be_lowered() {
    let image = raised(&brokers(1));
    let lower = FeatureUpdate {
        name: METADATA_VERSION.to_owned(),
        level: 0,
        allow_downgrade: true,
    };
    assert!(features::update(&image, &[lower], false).is_err());
}

#[test]
fn initial_credentials_apply_only_while_the_cluster_has_none() {
    let levels = [(METADATA_VERSION.to_owned(), 4)];
    let start = |image: &Image, user: &[&str]| {
        let initial: Vec<_> = user.iter().map(|user| first(user, Sha256)).collect();
        let (records, ()) = features::gate(image, bootstrap(image, &levels, &initial)).unwrap();
        apply(image, &records)
    };
    let users = |image: &Image| {
        image
            .scram()
            .iter(Sha256)
            .map(|(user, _)| user)
            .collect::<String>()
    };
    let new = Image::empty(CLUSTER);
    assert_eq!(users(&start(&start(&new, &["a"]), &["b"])), "a");
    // A node without credentials may be the first to start.
    assert_eq!(users(&start(&start(&new, &[]), &["b"])), "b");
    // An upgraded cluster keeps its level, so that it can roll back.
    let upgraded = start(&brokers(1), &["a"]);
    assert!(upgraded.scram().is_empty() && upgraded.features().is_empty());
}

#[test]
fn an_overlap_keeps_the_replaced_password_until_its_end() {
    let start = [password(1, Some(999)), password(2, Some(100))];
    let then = |change| [&start[..], &[change]].concat();
    assert_eq!(valid_keys(&start[..1], 0), [1]);
    assert_eq!(valid_keys(&start, 99), [2, 1]);
    assert_eq!(valid_keys(&start, 100), [2]);
    assert_eq!(valid_keys(&then(password(3, None)), 0), [3]);
    assert_eq!(valid_keys(&then(password(3, Some(200))), 0), [3, 2]);
    let deletion = change("a", Sha512, None);
    assert!(valid_keys(&then(deletion), 0).is_empty());
}

#[test]
fn the_same_password_can_only_shorten_an_overlap() {
    let repeated = |end_ms| {
        [
            password(1, None),
            password(2, Some(100)),
            password(2, end_ms),
        ]
    };
    assert_eq!(valid_keys(&repeated(None), 99), [2, 1]);
    assert_eq!(valid_keys(&repeated(Some(200)), 99), [2, 1]);
    assert_eq!(valid_keys(&repeated(Some(200)), 100), [2]);
    assert_eq!(valid_keys(&repeated(Some(50)), 50), [2]);
    assert_eq!(valid_keys(&repeated(Some(0)), -1), [2]);
}

#[test]
fn an_overlap_needs_one_salt_and_its_level() {
    let image = raised(&after(&[password(1, None)]));
    let mut other_salt = password(2, Some(100));
    other_salt.credential.as_mut().unwrap().salt = vec![9];
    let mut other_iterations = password(2, Some(100));
    other_iterations.credential.as_mut().unwrap().iterations = 8192;
    for change in [other_salt, other_iterations] {
        assert_eq!(alter(&image, &[change]).unwrap().0, []);
    }
    assert!(matches!(
        features::gate(&image, alter(&image, &[password(2, Some(100))])),
        Err(RequestError::MetadataVersionTooLow { required: 5 })
    ));
}

// Do not update these golden bytes. A format change requires a new record version.
#[test]
fn an_overlap_is_in_snapshots_and_keeps_its_encoding() {
    let image = after(&[password(1, None), password(2, Some(5))]);
    let records = [image.records().pop().unwrap()];
    let bytes = encode_records(&records);
    let credential = |key| [1, 1, 1, key, 1, 3, 0x80, 0x40];
    let head = [11, 1, 21, 1, b'a', 2, 1];
    assert_eq!(
        bytes,
        [&head[..], &credential(2), &credential(1), &[10]].concat()
    );
    assert_eq!(decode_records(&bytes).unwrap(), records);
}

#[test]
fn a_change_without_an_overlap_is_sent_as_in_earlier_releases() {
    let record = serde_json::to_string(&first("a", Sha256)).unwrap();
    let change: ScramChange = serde_json::from_str(&record).unwrap();
    assert_eq!(serde_json::to_string(&change).unwrap(), record);
    assert!(!record.contains("overlap"));
}

proptest! {
    #[test]
    fn a_snapshot_keeps_the_passwords_and_no_change_revives_one(
        history in prop::collection::vec((0_u8..4, prop::option::of(0_i64..20)), 1..20),
    ) {
        let mut changes = Vec::new();
        for (now_ms, (key, end_ms)) in (0..).zip(history) {
            let before = valid_keys(&changes, now_ms);
            changes.push(password(key, end_ms));
            let valid = valid_keys(&changes, now_ms);
            prop_assert_eq!(valid[0], key);
            prop_assert!(valid[1..].iter().all(|old| before.contains(old)));
        }
        let image = after(&changes);
        let snapshot = decode_records(&encode_records(&image.records())).unwrap();
        let restarted = Image::empty(CLUSTER).after(&snapshot).unwrap();
        prop_assert_eq!(restarted.scram().record("a", Sha512), image.scram().record("a", Sha512));
    }
}
