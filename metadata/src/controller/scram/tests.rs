use strandline_types::ScramMechanism::{self, Sha256, Sha512};

use super::*;
use crate::controller::features::{self, FeatureUpdate};
use crate::record::{FeatureLevelRecord, METADATA_VERSION, decode_records, encode_records};
use crate::requests::bootstrap;
use crate::tests::fixtures::{CLUSTER, apply, brokers};

fn change(
    user: &str,
    mechanism: ScramMechanism,
    iterations: Option<i32>,
) -> UserScramCredentialRecord {
    UserScramCredentialRecord {
        user: user.to_owned(),
        mechanism,
        credential: iterations.map(|iterations| ScramCredential {
            salt: vec![1],
            stored_key: vec![2],
            server_key: vec![3],
            iterations,
        }),
    }
}

fn raised(image: &Image) -> Image {
    let name = METADATA_VERSION.to_owned();
    apply(
        image,
        &[Record::FeatureLevel(FeatureLevelRecord { name, level: 1 })],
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
    let records = [Record::UserScramCredential(change("a", Sha512, Some(4096)))];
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
fn credentials_need_a_level_that_cannot_be_lowered() {
    let changes = [change("a", Sha256, Some(4096))];
    let gated = |image: &Image| features::gate(image, alter(image, &changes));
    assert!(matches!(
        gated(&brokers(1)),
        Err(RequestError::MetadataVersionTooLow { .. })
    ));
    let image = raised(&brokers(1));
    assert_eq!(gated(&image).unwrap().0.len(), 1);
    let lower = FeatureUpdate {
        name: METADATA_VERSION.to_owned(),
        level: 0,
        allow_downgrade: true,
    };
    assert!(features::update(&image, &[lower], false).is_err());
}

#[test]
fn initial_credentials_apply_only_while_the_cluster_has_none() {
    let levels = [(METADATA_VERSION.to_owned(), 1)];
    let start = |image: &Image, user: &[&str]| {
        let initial: Vec<_> = user
            .iter()
            .map(|user| change(user, Sha256, Some(4096)))
            .collect();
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
