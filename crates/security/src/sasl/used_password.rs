//! The password of a completed login, and whether it is still valid. Rule: Q-23.

use std::fmt;

use crate::sasl::context::SaslContext;
use crate::sasl::error::LoginError;
use crate::sasl::mechanism::Mechanism;

/// Identifies the password with which a client has logged in, by the hash that has verified it.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct UsedPassword {
    pub(super) user: String,
    pub(super) mechanism: Mechanism,
    pub(super) key: Vec<u8>,
}

impl UsedPassword {
    /// Verifies the message of PLAIN.
    pub(super) fn of_plain(context: &SaslContext, message: &str) -> Result<Self, LoginError> {
        let user = context.plain.verify(message)?;
        let key = context.plain.key(&user).ok_or(LoginError::Credentials)?;
        Ok(Self {
            key: key.to_vec(),
            user,
            mechanism: Mechanism::Plain,
        })
    }

    /// Returns the user's name.
    pub fn user(&self) -> &str {
        &self.user
    }

    /// Returns `true` if the listener would accept the same login again.
    pub fn holds_in(&self, current: &SaslContext) -> bool {
        let mut enabled = current.mechanisms();
        if !enabled.any(|name| name == self.mechanism.name()) {
            return false;
        }
        match self.mechanism {
            Mechanism::Scram(scram) => {
                let valid = current.scram.credentials(&self.user, scram);
                valid.iter().any(|each| each.stored_key == self.key)
            }
            _ => current.plain.key(&self.user) == Some(&self.key[..]),
        }
    }
}

impl fmt::Debug for UsedPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UsedPassword")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}
