//! The record that stores or removes a SCRAM credential.

use serde::{Deserialize, Serialize};
use strandline_types::{ScramCredential, ScramMechanism};

/// Sets or removes one credential of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserScramCredentialRecord {
    /// The user's name, without `User:`.
    pub user: String,
    /// The mechanism that the credential is for.
    pub mechanism: ScramMechanism,
    /// The new credential. `None` removes the credential.
    pub credential: Option<ScramCredential>,
}
