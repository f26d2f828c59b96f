//! The mechanism PLAIN (RFC 4616).

use std::collections::HashMap;
use std::fmt;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use strandline_types::ScramMechanism::Sha256;

use crate::sasl::error::LoginError;
use crate::sasl::scram::hash;

/// The hashes of the passwords, by user. Comparing hashes hides the length of a password.
#[derive(Default)]
pub(super) struct PlainUsers(HashMap<String, Vec<u8>>);

impl PlainUsers {
    pub(super) fn new<'a>(users: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let hashed =
            users.map(|(user, password)| (user.to_owned(), hash(Sha256, password.as_bytes())));
        Self(hashed.collect())
    }

    /// Returns the hash of a user's password.
    pub(super) fn key(&self, user: &str) -> Option<&[u8]> {
        self.0.get(user).map(Vec::as_slice)
    }

    /// Returns the user of a valid message. An unknown user causes the same work as a known one.
    pub(super) fn verify(&self, message: &str) -> Result<String, LoginError> {
        let parts: Vec<_> = message.splitn(4, '\0').collect();
        let [id, user, password] = parts[..] else {
            return Err(LoginError::Malformed);
        };
        if user.is_empty() || password.is_empty() || !(id.is_empty() || id == user) {
            return Err(LoginError::Malformed);
        }
        let expected = self.key(user).unwrap_or(&[0; 32]);
        let equal = verify_slices_are_equal(expected, &hash(Sha256, password.as_bytes()));
        equal
            .map(|()| user.to_owned())
            .map_err(|_| LoginError::Credentials)
    }
}

impl fmt::Debug for PlainUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PlainUsers").finish_non_exhaustive()
    }
}
