//! Reads and changes SCRAM credentials. A request may name a user only once, so each has one mechanism.
//!
//! Rules: OC-62.

use std::collections::BTreeMap;

use strandline_calls::users::{
    self, AskDetails, ChangeOptions, ChangeOutcome, CredentialDetails, EnabledLogins,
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
use crate::configs;
use crate::error::{Error, Result, check, only};

/// What a deletion means.
pub const DELETION: &str = "the deletion of a password cannot be undone. The user's connections close, and its ACLs and quotas stay";
/// The mechanism of a user for which none is named, unless the listeners offer only the other.
const DEFAULT_MECHANISM: ScramMechanism = ScramMechanism::Sha512;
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

/// The SCRAM users of a cluster, and the mechanisms with which they can log in.
#[derive(Debug, Default)]
pub struct Users {
    /// The credentials of each user.
    pub credentials: BTreeMap<String, Vec<Hashing>>,
    /// `None` if the broker is Kafka or an older release.
    pub logins: Option<EnabledLogins>,
}

/// What a new password changes.
#[derive(Debug)]
pub struct PasswordPlan {
    /// The credentials that get it.
    pub changed: Vec<Hashing>,
    /// The credentials that keep the old password.
    pub unchanged: Vec<Hashing>,
    /// The named mechanism, or else the one that clients should use.
    pub mechanism: ScramMechanism,
    /// What the user should know.
    pub notes: Vec<String>,
}

impl Users {
    /// Returns the credentials of a user. It has none if it does not exist.
    pub fn of(&self, user: &str) -> &[Hashing] {
        self.credentials.get(user).map_or(&[], Vec::as_slice)
    }

    /// Returns `false` if the cluster has logins, but none with this mechanism. A cluster without any
    /// needs its users before it turns them on.
    pub fn allows(&self, mechanism: ScramMechanism) -> bool {
        self.logins.as_ref().is_none_or(|logins| {
            logins.mechanisms.is_empty() || logins.mechanisms.contains(mechanism.name())
        })
    }

    /// Chooses the credentials for a new password: the named one, or else all existing ones and that of the
    /// strongest enabled mechanism. Refuses a new credential that could not log in.
    pub fn plan(&self, user: &str, named: Option<ScramMechanism>) -> Result<PasswordPlan> {
        let existing = self.of(user);
        let mechanism = named.unwrap_or_else(|| self.preferred(existing));
        let is_changed = |hashing: &Hashing| named.is_none_or(|named| named == hashing.mechanism);
        let (mut changed, unchanged): (Vec<_>, _) = existing.iter().cloned().partition(is_changed);
        let is_new = changed.iter().all(|hashing| hashing.mechanism != mechanism);
        let mut notes = Vec::new();
        if let Some(logins) = &self.logins
            && !logins.mechanisms.contains(mechanism.name())
        {
            let why = format!("no listener has {} enabled", mechanism.name());
            if is_new && !self.allows(mechanism) {
                return Err(Error::Refused(format!(
                    "{why}, so user {user} could not log in with it. {}",
                    ways_out(logins)
                )));
            }
            notes.push(format!("{why}, so user {user} cannot log in with it yet"));
        }
        changed.extend(is_new.then(|| Hashing::new(mechanism)));
        let kept = unchanged.iter().map(|hashing| hashing.mechanism.name());
        notes.extend(kept.map(|name| format!("{name} keeps its old password")));
        Ok(PasswordPlan {
            changed,
            unchanged,
            mechanism,
            notes,
        })
    }

    fn preferred(&self, existing: &[Hashing]) -> ScramMechanism {
        let Some(logins) = &self.logins else {
            return DEFAULT_MECHANISM;
        };
        let mut all = ScramMechanism::ALL.into_iter();
        let enabled = all.rfind(|mechanism| logins.mechanisms.contains(mechanism.name()));
        let own = existing.last().map(|hashing| hashing.mechanism);
        enabled.or(own).unwrap_or(DEFAULT_MECHANISM)
    }
}

fn ways_out(logins: &EnabledLogins) -> String {
    let enabled = Vec::from_iter(logins.mechanisms.iter().map(String::as_str));
    let mut text = format!(
        "The listeners offer {}: first add it to sasl.enabled.mechanisms",
        enabled.join(", ")
    );
    if enabled == ["PLAIN"] {
        text += ". The passwords of PLAIN are in sasl.jaas.config, and 'strandline init rotate' changes that of init's administrator";
    }
    text
}

/// Returns the credentials of each user.
pub async fn describe(client: &impl Client) -> Result<BTreeMap<String, Vec<Hashing>>> {
    Ok(read(client).await?.credentials)
}

/// Returns the users and the enabled logins.
pub async fn read(client: &impl Client) -> Result<Users> {
    let request = DescribeUserScramCredentialsRequest::default()
        .with_users(None)
        .with_unknown_tagged_fields(users::encode(&AskDetails {}));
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
                details: users::decode(&credential.unknown_tagged_fields).unwrap_or_default(),
            })
        });
        (user.user.to_string(), each.collect())
    });
    Ok(Users {
        credentials: all.collect(),
        logins: users::decode(&response.unknown_tagged_fields).unwrap_or_default(),
    })
}

/// Fails for a password that was probably pasted wrongly. Returns a note if it is only unusual.
pub fn check_password(password: &str) -> std::result::Result<Option<String>, &'static str> {
    if password.is_empty() || password.contains(['\r', '\n', '\u{feff}']) {
        return Err("the password must be one line that is not empty, without a byte order mark");
    }
    let note = "the password starts or ends with a blank, which is a part of it";
    Ok((password.trim() != password).then(|| note.to_owned()))
}

/// Returns a line if the principal is known to be a super user.
pub async fn super_user_note(client: &impl Client, principal: &str) -> Option<String> {
    let list = configs::of_any_broker(client, "super.users").await?;
    let is_listed = list.split(';').any(|entry| entry.trim() == principal);
    is_listed.then(|| {
        format!(
            "{principal} is in super.users, so this login may do everything, whatever the ACLs say"
        )
    })
}

/// Returns a line if a deleted user can still log in.
pub fn remaining_login(user: &str, outcome: &ChangeOutcome) -> Option<String> {
    let listener = outcome.plain_listener.as_ref()?;
    Some(format!(
        "user {user} can still log in with PLAIN, because the sasl.jaas.config of listener {listener} defines the same name"
    ))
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
        .with_unknown_tagged_fields(users::encode(&options))
}

/// Returns the request that deletes a credential.
pub fn deletion(user: &str, mechanism: ScramMechanism) -> AlterUserScramCredentialsRequest {
    let deletion = ScramCredentialDeletion::default()
        .with_name(string(user))
        .with_mechanism(mechanism.id());
    AlterUserScramCredentialsRequest::default()
        .with_deletions(vec![deletion])
        .with_unknown_tagged_fields(users::encode(&ChangeOptions::default()))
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
    let outcome = users::decode(&result.unknown_tagged_fields);
    Ok(outcome.ok().flatten().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use ScramMechanism::{Sha256, Sha512};

    use super::*;

    /// Returns the mechanisms that get the password. `enabled` is `None` for Kafka.
    fn changed(
        enabled: Option<&[&str]>,
        existing: &[ScramMechanism],
        named: Option<ScramMechanism>,
    ) -> Option<Vec<ScramMechanism>> {
        let existing = existing.iter().copied().map(Hashing::new).collect();
        let users = Users {
            credentials: [("a".to_owned(), existing)].into(),
            logins: enabled.map(|names| EnabledLogins {
                mechanisms: names.iter().map(ToString::to_string).collect(),
            }),
        };
        let changed = users.plan("a", named).ok()?.changed;
        Some(changed.iter().map(|hashing| hashing.mechanism).collect())
    }

    #[test]
    fn a_password_replaces_all_credentials_unless_one_is_named() {
        for enabled in [None, Some(&[Sha256.name(), Sha512.name()][..])] {
            assert_eq!(changed(enabled, &[], None).unwrap(), [Sha512]);
            assert_eq!(changed(enabled, &[Sha256], None).unwrap(), [Sha256, Sha512]);
            assert_eq!(changed(enabled, &[Sha512], Some(Sha256)).unwrap(), [Sha256]);
        }
    }

    // OC-62
    #[test]
    fn no_credential_is_created_for_a_mechanism_that_is_off() {
        let weak = Some(&["PLAIN", "SCRAM-SHA-256"][..]);
        assert_eq!(changed(weak, &[], None).unwrap(), [Sha256]);
        assert_eq!(changed(weak, &[], Some(Sha512)), None);
        assert_eq!(changed(Some(&["PLAIN"]), &[], None), None);
        // An old password must not return with its mechanism.
        assert_eq!(changed(weak, &[Sha512], None).unwrap(), [Sha512, Sha256]);
        assert_eq!(
            changed(Some(&["PLAIN"]), &[Sha256], None).unwrap(),
            [Sha256]
        );
        assert_eq!(changed(Some(&[]), &[], Some(Sha256)).unwrap(), [Sha256]);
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
