//! Controller logic for storing and removing SCRAM credentials.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use strandline_types::{ScramCredential, ScramMechanism};

use crate::controller::{Decision, MAX_RECORDS_PER_USER_OP};
use crate::error::RequestError;
use crate::image::{Image, ScramImage};
use crate::record::{Record, ScramOverlap, UserScramCredentialRecord};

/// Maximum size of a user name and of a salt, in bytes.
const MAX_BYTES: usize = 1024;

/// A request to set or remove one credential of a user.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScramChange {
    /// The user's name, without `User:`.
    pub user: String,
    /// The mechanism that the credential is for.
    pub mechanism: ScramMechanism,
    /// The new credential. `None` removes the credential.
    pub credential: Option<ScramCredential>,
    /// The Unix time until which the replaced password stays valid, in ms. With 0, it ends at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overlap_end_ms: Option<i64>,
}

impl ScramChange {
    /// Returns the credential's state after the change.
    ///
    /// # Errors
    /// Fails if a value is invalid, or if an overlap would need two salts.
    pub fn record(&self, users: &ScramImage) -> Result<UserScramCredentialRecord, RequestError> {
        let before = users.record(&self.user, self.mechanism);
        let record = UserScramCredentialRecord {
            user: self.user.clone(),
            mechanism: self.mechanism,
            credential: self.credential.clone(),
            overlap: before.and_then(|before| self.overlap_after(before)),
        };
        check(&record)?;
        Ok(record)
    }

    /// A repeated change neither ends nor prolongs an overlap, so a script may repeat it.
    fn overlap_after(&self, before: &UserScramCredentialRecord) -> Option<Box<ScramOverlap>> {
        let old = before.credential.as_ref()?;
        let overlap = if self.credential.as_ref()? == old {
            let running = before.overlap.as_ref()?;
            ScramOverlap {
                previous: running.previous.clone(),
                end_ms: running.end_ms.min(self.overlap_end_ms.unwrap_or(i64::MAX)),
            }
        } else {
            ScramOverlap {
                previous: old.clone(),
                end_ms: self.overlap_end_ms?,
            }
        };
        (overlap.end_ms > 0).then(|| Box::new(overlap))
    }
}

/// Applies the valid changes, and returns one result per change. As in Kafka, a request may change
/// each user only once.
pub(crate) fn alter(
    image: &Image,
    changes: &[ScramChange],
) -> Decision<Vec<Result<(), RequestError>>> {
    if changes.len() > MAX_RECORDS_PER_USER_OP {
        let text = format!("a request may change at most {MAX_RECORDS_PER_USER_OP} credentials");
        return Err(RequestError::PolicyViolation(text));
    }
    let mut counts = HashMap::new();
    for change in changes {
        *counts.entry(&change.user).or_insert(0_usize) += 1;
    }
    let mut records = Vec::new();
    let results = changes.iter().map(|change| {
        let record = change.record(image.scram())?;
        let exists = image.scram().get(&change.user, change.mechanism).is_some();
        if change.credential.is_none() && !exists {
            return Err(RequestError::CredentialNotFound);
        }
        if counts.get(&change.user) != Some(&1) {
            return Err(RequestError::DuplicateUser);
        }
        records.push(Record::UserScramCredential(record));
        Ok(())
    });
    let results = results.collect();
    Ok((records, results))
}

/// Checks the values of one change.
pub(crate) fn check(change: &UserScramCredentialRecord) -> Result<(), RequestError> {
    let refuse = |text| Err(RequestError::UnacceptableCredential(text));
    if !(1..=MAX_BYTES).contains(&change.user.len()) {
        return refuse(format!("a user name must have 1 to {MAX_BYTES} bytes"));
    }
    let Some(credential) = &change.credential else {
        return Ok(());
    };
    if !ScramCredential::ITERATIONS.contains(&credential.iterations) {
        let (min, max) = ScramCredential::ITERATIONS.into_inner();
        return refuse(format!("the number of iterations must be {min} to {max}"));
    }
    if credential.salt.len() > MAX_BYTES {
        return refuse(format!("a salt may have at most {MAX_BYTES} bytes"));
    }
    if let Some(ScramOverlap { previous, .. }) = change.overlap.as_deref()
        && (previous.salt != credential.salt || previous.iterations != credential.iterations)
    {
        return refuse(
            "an overlap needs the salt and the iterations of the current password, which may just have changed: repeat the command".to_owned(),
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests;
