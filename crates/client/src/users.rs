//! Reads and changes SCRAM credentials. A request may name a user only once, so each has one mechanism.

use std::collections::BTreeMap;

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

/// A mechanism, and the rounds of its hash.
pub type Hashing = (ScramMechanism, i32);

/// Returns the credentials of each user.
pub async fn describe(client: &impl Client) -> Result<BTreeMap<String, Vec<Hashing>>> {
    let request = DescribeUserScramCredentialsRequest::default().with_users(None);
    let response = client.send(To::Controller, &request).await?;
    check(
        "the users",
        response.error_code,
        response.error_message.as_deref(),
    )?;
    let all = response.results.iter().map(|user| {
        let each = user.credential_infos.iter().filter_map(|credential| {
            Some((
                ScramMechanism::from_id(credential.mechanism)?,
                credential.iterations,
            ))
        });
        (user.user.to_string(), each.collect())
    });
    Ok(all.collect())
}

/// Returns the credentials that get a new password: the named one, or else the default and all
/// existing ones, so that none keeps the old password.
pub fn to_set(existing: &[Hashing], named: Option<ScramMechanism>) -> Vec<Hashing> {
    let mut all = existing.to_vec();
    all.retain(|hashing| named.is_none_or(|named| named == hashing.0));
    let required = named.unwrap_or(DEFAULT_MECHANISM);
    if all.iter().all(|hashing| hashing.0 != required) {
        all.push((required, DEFAULT_ITERATIONS));
    }
    all
}

/// Returns the request that sets a password. Salting it takes milliseconds of CPU time.
pub fn upsertion(
    user: &str,
    password: &str,
    mechanism: ScramMechanism,
    iterations: i32,
) -> AlterUserScramCredentialsRequest {
    let salt: [u8; 32] = strandline_env::random();
    let credential = ScramCredentialUpsertion::default()
        .with_name(string(user))
        .with_mechanism(mechanism.id())
        .with_iterations(iterations)
        .with_salt(salt.to_vec().into())
        .with_salted_password(salt_password(mechanism, password, &salt, iterations).into());
    AlterUserScramCredentialsRequest::default().with_upsertions(vec![credential])
}

/// Returns the request that deletes a credential.
pub fn deletion(user: &str, mechanism: ScramMechanism) -> AlterUserScramCredentialsRequest {
    let deletion = ScramCredentialDeletion::default()
        .with_name(string(user))
        .with_mechanism(mechanism.id());
    AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion])
}

/// Sends an [`upsertion`] or a [`deletion`] once.
pub async fn alter(client: &impl Client, request: &AlterUserScramCredentialsRequest) -> Result<()> {
    let result = only(client.send(To::Controller, request).await?.results)?;
    check(
        &format!("user {}", result.user),
        result.error_code,
        result.error_message.as_deref(),
    )
}

#[cfg(test)]
mod tests {
    use ScramMechanism::{Sha256, Sha512};

    use super::*;

    #[test]
    fn a_password_replaces_all_credentials_unless_one_is_named() {
        assert_eq!(to_set(&[], None), [(Sha512, 4096)]);
        assert_eq!(
            to_set(&[(Sha256, 8192)], None),
            [(Sha256, 8192), (Sha512, 4096)]
        );
        assert_eq!(to_set(&[(Sha512, 8192)], Some(Sha256)), [(Sha256, 4096)]);
    }
}
