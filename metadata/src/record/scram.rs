//! The record that stores or removes a SCRAM credential.

use serde::{Deserialize, Serialize};
use strandline_types::{ScramCredential, ScramMechanism};

/// The level of `strandline.metadata.version` from which a credential can have an overlap.
pub const OVERLAP_LEVEL: i16 = 5;

/// Sets or removes one credential of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserScramCredentialRecord {
    /// The user's name, without `User:`.
    pub user: String,
    /// The mechanism that the credential is for.
    pub mechanism: ScramMechanism,
    /// The new credential. `None` removes the credential.
    pub credential: Option<ScramCredential>,
    /// The previous password, if it stays valid beside `credential`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overlap: Option<Box<ScramOverlap>>,
}

/// A replaced password that stays valid for a while.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramOverlap {
    /// It has the salt and the iterations of the new credential, because a broker sends those
    /// before it learns which password the client has.
    pub previous: ScramCredential,
    /// The Unix time from which it is invalid, in ms.
    pub end_ms: i64,
}

impl UserScramCredentialRecord {
    /// Returns the credentials that are valid at this Unix time, newest first.
    pub fn valid_at(&self, now_ms: i64) -> impl Iterator<Item = &ScramCredential> {
        let previous = self.overlap_at(now_ms).map(|overlap| &overlap.previous);
        self.credential.iter().chain(previous)
    }

    /// Returns the overlap, unless it has ended at this Unix time.
    pub fn overlap_at(&self, now_ms: i64) -> Option<&ScramOverlap> {
        let overlap = self.overlap.as_deref();
        overlap.filter(|overlap| now_ms < overlap.end_ms)
    }
}
