//! Compares the source's users, quotas and tokens with this cluster's. It does no I/O.

use std::collections::BTreeMap;

use strandline_calls::import::{Finding, Subject};
use strandline_client::quotas::Entity;
use strandline_client::users::Hashing;
use strandline_metadata::{EntityType, QuotaKey, QuotasImage, ScramImage};

use crate::source::tokens::Token;

type Quotas = BTreeMap<Entity, BTreeMap<String, f64>>;

/// Returns the credentials that this cluster lacks. No request can read or compare a password.
pub(super) fn users(theirs: &BTreeMap<String, Vec<Hashing>>, ours: &ScramImage) -> Vec<Finding> {
    let mut found = Vec::new();
    for (user, credentials) in theirs {
        let reason = "passwords are not copied: set them with 'strandline users set'";
        let finding = Finding::about(Subject::Users, user, reason);
        for Hashing { mechanism, .. } in credentials {
            if ours.get(user, *mechanism).is_none() {
                found.push(finding.clone().with_detail(mechanism.name().to_owned()));
            }
        }
        // The source has not described its credentials, or their mechanism is unknown.
        if credentials.is_empty() {
            found.push(finding);
        }
    }
    found
}

/// Returns this cluster's quotas in the form of the source's.
pub(super) fn own_quotas(image: &QuotasImage) -> Quotas {
    let each = image.iter().map(|(entity, values)| {
        let parts = entity
            .iter()
            .map(|(kind, name)| (kind.name().to_owned(), name.clone()));
        let values = values
            .iter()
            .map(|(key, value)| (key.name().to_owned(), value.get()));
        (Entity(parts.collect()), values.collect())
    });
    each.collect()
}

/// Returns the quotas that this cluster lacks, or has with another value.
pub(super) fn quotas(theirs: &Quotas, ours: &Quotas) -> Vec<Finding> {
    let mut found = Vec::new();
    for (entity, values) in theirs {
        let is_known = entity
            .0
            .keys()
            .all(|kind| EntityType::from_name(kind).is_some());
        for (key, value) in values {
            let reason = match ours.get(entity).and_then(|own| own.get(key)) {
                Some(own) if own.total_cmp(value).is_eq() => continue,
                Some(own) => format!("it is {own} here"),
                None if is_known && QuotaKey::from_name(key).is_some() => {
                    "quotas are not copied: set them with 'strandline quotas set'".to_owned()
                }
                None => "Strandline has no such quota".to_owned(),
            };
            let finding = Finding::about(Subject::Quotas, &entity.to_string(), reason);
            found.push(finding.with_detail(format!("{key}={value}")));
        }
    }
    found
}

pub(super) fn token(token: &Token) -> Finding {
    let name = format!("{} of {}", token.id, token.owner);
    let reason = "Strandline has no delegation tokens: give their clients another login";
    Finding::about(Subject::DelegationTokens, &name, reason)
}

#[cfg(test)]
mod tests {
    use strandline_types::ScramMechanism::{Sha256, Sha512};

    use super::*;

    #[test]
    fn each_missing_credential_is_named() {
        let theirs = [
            ("ann".to_owned(), [Sha256, Sha512].map(Hashing::new).into()),
            ("bob".to_owned(), Vec::new()),
        ];
        let found = users(&theirs.into(), &ScramImage::default());
        let named = found
            .iter()
            .map(|user| (user.name.as_deref().unwrap(), user.detail.as_deref()));
        assert_eq!(
            Vec::from_iter(named),
            [
                ("ann", Some("SCRAM-SHA-256")),
                ("ann", Some("SCRAM-SHA-512")),
                ("bob", None)
            ]
        );
    }

    #[test]
    fn a_quota_is_named_unless_this_cluster_has_the_same() {
        let one = |kind: &str, key: &str, value| {
            let entity = Entity([(kind.to_owned(), Some("ann".to_owned()))].into());
            Quotas::from([(entity, [(key.to_owned(), value)].into())])
        };
        let ours = one("user", "producer_byte_rate", 10.0);
        let reason = |kind, key, value| {
            quotas(&one(kind, key, value), &ours)
                .pop()
                .map(|quota| quota.reason)
        };
        assert_eq!(reason("user", "producer_byte_rate", 10.0), None);
        assert_eq!(
            reason("user", "producer_byte_rate", 20.0).unwrap(),
            "it is 10 here"
        );
        assert!(
            reason("user", "consumer_byte_rate", 10.0)
                .unwrap()
                .contains("not copied")
        );
        assert!(
            reason("user", "other_rate", 10.0)
                .unwrap()
                .contains("no such")
        );
        assert!(
            reason("client-id-prefix", "producer_byte_rate", 10.0)
                .unwrap()
                .contains("no such")
        );
    }
}
