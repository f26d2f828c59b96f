//! Controller logic for storing and removing SCRAM credentials.

use std::collections::HashMap;

use strandline_types::ScramCredential;

use crate::controller::{Decision, MAX_RECORDS_PER_USER_OP};
use crate::error::RequestError;
use crate::image::Image;
use crate::record::{Record, UserScramCredentialRecord};

/// Maximum size of a user name and of a salt, in bytes.
const MAX_BYTES: usize = 1024;

/// Applies the valid changes, and returns one result per change. As in Kafka, a request may change
/// each user only once.
pub(crate) fn alter(
    image: &Image,
    changes: &[UserScramCredentialRecord],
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
        check(change)?;
        let exists = image.scram().get(&change.user, change.mechanism).is_some();
        if change.credential.is_none() && !exists {
            return Err(RequestError::CredentialNotFound);
        }
        if counts.get(&change.user) != Some(&1) {
            return Err(RequestError::DuplicateUser);
        }
        records.push(Record::UserScramCredential(change.clone()));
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
    Ok(())
}

#[cfg(test)]
mod tests;
