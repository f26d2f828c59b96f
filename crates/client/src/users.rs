//! Reads and changes SCRAM credentials. A request may name a user only once, so each has one mechanism.

use std::collections::BTreeMap;

use strandline_node::user_messages::{
    self, AskDetails, ChangeOptions, ChangeOutcome, CredentialDetails,
};
use strandline_security::salt_password;
use strandline_types::ScramMechanism;
use strandline_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use strandline_wire::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest,
};

use crate::client::{Client, To, string};
use crate::error::{Result, check, only};

/// The mechanism of a user for which none is named.
pub const DEFAULT_MECHANISM: ScramMechanism = ScramMechanism::Sha512;
const DEFAULT_ITERATIONS: i32 = 4096;

/// How the password of one credential is hashed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hashing {
    /// The hash function.
    pub mechanism: ScramMechanism,
    /// The rounds of the hash.
    pub iterations: i32,
    /// `None` for a new credential, and if the broker is Kafka or an older release.
    pub details: Option<CredentialDetails>,
}

impl Hashing {
    /// Returns the hashing of a new credential.
    pub fn new(mechanism: ScramMechanism) -> Self {
        Self {
            mechanism,
            iterations: DEFAULT_ITERATIONS,
            details: None,
        }
    }
}

/// Returns the credentials of each user.
pub async fn describe(client: &impl Client) -> Result<BTreeMap<String, Vec<Hashing>>> {
    let request = DescribeUserScramCredentialsRequest::default()
        .with_users(None)
        .with_unknown_tagged_fields(user_messages::encode(&AskDetails {}));
    let response = client.send(To::Controller, &request).await?;
    check(
        "the users",
        response.error_code,
        response.error_message.as_deref(),
    )?;
    let all = response.results.iter().map(|user| {
        let each = user.credential_infos.iter().filter_map(|credential| {
            Some(Hashing {
                mechanism: ScramMechanism::from_id(credential.mechanism)?,
                iterations: credential.iterations,
                details: user_messages::decode(&credential.unknown_tagged_fields)
                    .unwrap_or_default(),
            })
        });
        (user.user.to_string(), each.collect())
    });
    Ok(all.collect())
}

/// Returns the credentials that get a new password: the named one, or else the default and all
/// existing ones, so that none keeps the old password.
pub fn to_set(existing: &[Hashing], named: Option<ScramMechanism>) -> Vec<Hashing> {
    let mut all = existing.to_vec();
    all.retain(|hashing| named.is_none_or(|named| named == hashing.mechanism));
    let required = named.unwrap_or(DEFAULT_MECHANISM);
    if all.iter().all(|hashing| hashing.mechanism != required) {
        all.push(Hashing::new(required));
    }
    all
}

/// Returns the request that sets a password. Salting it takes milliseconds of CPU time.
///
/// A credential keeps its salt. So the same password gives the same keys and closes no connection,
/// and two passwords can overlap.
pub fn upsertion(
    user: &str,
    password: &str,
    hashing: &Hashing,
    options: ChangeOptions,
) -> AlterUserScramCredentialsRequest {
    let salt = match &hashing.details {
        Some(details) => details.salt.clone(),
        None => strandline_env::random::<[u8; 32]>().to_vec(),
    };
    let salted = salt_password(hashing.mechanism, password, &salt, hashing.iterations);
    let credential = ScramCredentialUpsertion::default()
        .with_name(string(user))
        .with_mechanism(hashing.mechanism.id())
        .with_iterations(hashing.iterations)
        .with_salt(salt.into())
        .with_salted_password(salted.into());
    AlterUserScramCredentialsRequest::default()
        .with_upsertions(vec![credential])
        .with_unknown_tagged_fields(user_messages::encode(&options))
}

/// Returns the request that deletes a credential.
pub fn deletion(user: &str, mechanism: ScramMechanism) -> AlterUserScramCredentialsRequest {
    let deletion = ScramCredentialDeletion::default()
        .with_name(string(user))
        .with_mechanism(mechanism.id());
    AlterUserScramCredentialsRequest::default()
        .with_deletions(vec![deletion])
        .with_unknown_tagged_fields(user_messages::encode(&ChangeOptions::default()))
}

/// Sends an [`upsertion`] or a [`deletion`] once.
pub async fn alter(
    client: &impl Client,
    request: &AlterUserScramCredentialsRequest,
) -> Result<ChangeOutcome> {
    let result = only(client.send(To::Controller, request).await?.results)?;
    check(
        &format!("user {}", result.user),
        result.error_code,
        result.error_message.as_deref(),
    )?;
    let outcome = user_messages::decode(&result.unknown_tagged_fields);
    Ok(outcome.ok().flatten().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use ScramMechanism::{Sha256, Sha512};

    use super::*;

    #[test]
    fn a_password_replaces_all_credentials_unless_one_is_named() {
        let slow = |mechanism| Hashing {
            iterations: 8192,
            ..Hashing::new(mechanism)
        };
        assert_eq!(to_set(&[], None), [Hashing::new(Sha512)]);
        assert_eq!(
            to_set(&[slow(Sha256)], None),
            [slow(Sha256), Hashing::new(Sha512)]
        );
        assert_eq!(
            to_set(&[slow(Sha512)], Some(Sha256)),
            [Hashing::new(Sha256)]
        );
    }

    #[test]
    fn only_a_new_credential_gets_a_new_salt() {
        let request = |hashing| upsertion("a", "secret", hashing, ChangeOptions::default());
        let new = Hashing::new(Sha512);
        let existing = Hashing {
            details: Some(CredentialDetails::default()),
            ..Hashing::new(Sha512)
        };
        assert_ne!(request(&new), request(&new));
        assert_eq!(request(&existing), request(&existing));
    }
}
