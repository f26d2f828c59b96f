//! Refuses a change of a SCRAM user that would lock out a broker, or leave the old password valid.
//!
//! **Consistency**: the checks cover this broker and the others that respond. They do not see
//! concurrent changes.

use std::sync::Arc;

use strandline_metadata::{ScramChange, UserScramCredentialRecord};
use strandline_types::{BrokerId, ScramMechanism};
use strandline_wire::ErrorCode;

use crate::broker::Broker;
use crate::cluster::identities::{self, Identity, OwnPassword, inter_broker_listener, login};
use crate::error_codes::{Failure, failure};

/// The logins of the running brokers.
pub(super) struct Logins {
    brokers: Vec<(BrokerId, Identity)>,
}

/// One credential before and after a change.
struct Transition<'a> {
    before: &'a UserScramCredentialRecord,
    after: &'a UserScramCredentialRecord,
    /// Whether the new credential is known to have the same password, with another salt.
    is_same_password: bool,
    now_ms: i64,
}

impl Logins {
    pub(super) async fn ask(broker: &Arc<Broker>) -> Self {
        // Another broker may just have changed the user.
        broker.controller.has_newest_image().await;
        let mut brokers = identities::of_others(broker).await;
        brokers.insert(0, (broker.node_id, identities::own(broker, None).await));
        Self { brokers }
    }

    /// Returns a listener whose PLAIN entry defines the user.
    pub(super) fn plain_listener(&self, user: &str) -> Option<&String> {
        let mut all = self.brokers.iter();
        all.find_map(|(_, identity)| identity.plain_users.get(user))
    }

    /// Fails if the change sets a password beside one of PLAIN, which would keep working.
    pub(super) fn check_plain(&self, change: &ScramChange) -> Result<(), Failure> {
        let user = &change.user;
        match self.plain_listener(user) {
            Some(listener) if change.credential.is_some() => Err(refusal(format!(
                "the sasl.jaas.config of listener {listener} defines {user} for PLAIN, and that password would keep working: \
                 change it there, or choose another name. For the administrator of 'strandline init', run 'strandline init rotate FOLDER'"
            ))),
            _ => Ok(()),
        }
    }

    /// Fails if the change deletes a broker's user, or ends the password that a broker has.
    pub(super) async fn check_brokers(
        &self,
        broker: &Broker,
        change: &ScramChange,
    ) -> Result<(), Failure> {
        let image = broker.metadata.image();
        let user = &change.user;
        let mut users = Vec::from_iter(&self.brokers);
        users.retain(|(_, own)| is_scram_user(own, user));
        let before = image.scram().record(user, change.mechanism);
        let Some(before) = before.filter(|_| !users.is_empty()) else {
            return Ok(());
        };
        let after = change
            .record(image.scram())
            .map_err(|error| failure(&error))?;
        let transition = Transition {
            before,
            after: &after,
            is_same_password: both_have_own_password(broker, before, &after).await,
            now_ms: broker.clock.now_ms(),
        };
        let Some((id, own)) = users
            .iter()
            .find(|(_, own)| transition.locks_out(own.password))
        else {
            return Ok(());
        };
        let way = match (&after.credential, own.password) {
            (None, _) => "first give all brokers another user in sasl.jaas.config",
            (_, OwnPassword::Previous) => {
                "it still has the previous password, so first give it the current one in sasl.jaas.config"
            }
            _ => {
                "change the password with 'strandline users set --overlap 1d', and put it into the sasl.jaas.config of all brokers within that time"
            }
        };
        Err(refusal(format!(
            "broker {id} logs in to the other brokers as {user}: {way}"
        )))
    }
}

impl Transition<'_> {
    /// Covers each mechanism of a broker's user, so that no change of the user stops halfway.
    fn locks_out(&self, password: OwnPassword) -> bool {
        let used = match password {
            _ if self.after.credential.is_none() => return true,
            OwnPassword::Current if self.is_same_password => None,
            OwnPassword::Current => self.before.credential.as_ref(),
            OwnPassword::Previous => self.before.valid_at(self.now_ms).nth(1),
            // The change may be the repair.
            OwnPassword::Wrong => None,
        };
        used.is_some_and(|used| self.after.valid_at(self.now_ms).all(|valid| valid != used))
    }
}

fn is_scram_user(identity: &Identity, user: &str) -> bool {
    let is_used = |scram: ScramMechanism| identity.mechanism.as_deref() == Some(scram.name());
    identity.user.as_deref() == Some(user) && ScramMechanism::ALL.into_iter().any(is_used)
}

/// Kafka's tools always choose a new salt, so only a known password shows that nothing changes.
async fn both_have_own_password(
    broker: &Broker,
    before: &UserScramCredentialRecord,
    after: &UserScramCredentialRecord,
) -> bool {
    let config = broker.config.get();
    let own = inter_broker_listener(broker, &config).and_then(|listener| login(&config, listener));
    let mechanism = after.mechanism;
    let credentials = [before.credential.clone(), after.credential.clone()];
    let compare = move || {
        let fits = |credential| Some(own.as_ref()?.fits_with(mechanism, &credential?));
        credentials.map(fits) == [Some(true); 2]
    };
    broker.cpu.run(compare).await.unwrap_or(false)
}

fn refusal(why: String) -> Failure {
    (ErrorCode::InvalidRequest, why)
}

#[cfg(test)]
mod tests {
    use strandline_metadata::ScramOverlap;
    use strandline_types::ScramCredential;

    use super::*;

    /// The passwords are the bytes of the stored keys, newest first. An overlap ends at 100.
    fn record(passwords: &[u8]) -> UserScramCredentialRecord {
        let mut credentials = passwords.iter().map(|password| ScramCredential {
            salt: Vec::new(),
            stored_key: vec![*password],
            server_key: Vec::new(),
            iterations: 4096,
        });
        UserScramCredentialRecord {
            user: "node".to_owned(),
            mechanism: ScramMechanism::Sha512,
            credential: credentials.next(),
            overlap: credentials.next().map(|previous| {
                Box::new(ScramOverlap {
                    previous,
                    end_ms: 100,
                })
            }),
        }
    }

    #[test]
    fn a_broker_keeps_its_user_and_the_password_that_it_has() {
        use OwnPassword::{Current, Previous, Wrong};
        let locked_out = |before: &[u8], after: &[u8], is_same_password| {
            let transition = Transition {
                before: &record(before),
                after: &record(after),
                is_same_password,
                now_ms: 0,
            };
            let all = [Current, Previous, Wrong].into_iter();
            Vec::from_iter(all.filter(|password| transition.locks_out(*password)))
        };
        assert_eq!(locked_out(&[1], &[], false), [Current, Previous, Wrong]);
        assert_eq!(locked_out(&[1], &[2], false), [Current]);
        assert_eq!(locked_out(&[1], &[1], false), []);
        assert_eq!(locked_out(&[1], &[2, 1], false), []);
        assert_eq!(locked_out(&[2, 1], &[2], false), [Previous]);
        assert_eq!(locked_out(&[2, 1], &[3, 2], false), [Previous]);
        assert_eq!(locked_out(&[2, 1], &[1], false), [Current]);
        assert_eq!(locked_out(&[2, 1], &[9], true), [Previous]);
    }
}
