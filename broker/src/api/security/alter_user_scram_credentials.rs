//! AlterUserScramCredentials (51). The salted password never leaves this broker.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;

use strandline_metadata::{MAX_RECORDS_PER_USER_OP, RequestError, UserScramCredentialRecord};
use strandline_security::credential_of_salted;
use strandline_types::ScramMechanism;
use strandline_wire::ErrorCode;
use strandline_wire::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use strandline_wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use strandline_wire::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
};

use crate::api::context::{RequestContext, some_text, text};
use crate::api::security::lockout;
use crate::error_codes::{Failure, failure};

pub(crate) async fn handle(
    context: &RequestContext,
    request: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let deletions = request
        .deletions
        .iter()
        .map(|deletion| (deletion.name.as_str(), deletion.mechanism, None));
    let upsertions = request.upsertions.iter().map(|upsertion| {
        (
            upsertion.name.as_str(),
            upsertion.mechanism,
            Some(upsertion),
        )
    });
    let is_too_large = request.deletions.len() + request.upsertions.len() > MAX_RECORDS_PER_USER_OP;
    // Each user's first change, and the number of its changes, up to 2.
    let mut by_user = BTreeMap::new();
    for (user, mechanism, upsertion) in deletions.chain(upsertions) {
        let first = || match is_too_large {
            true => Err((
                ErrorCode::PolicyViolation,
                "the request has too many changes".to_owned(),
            )),
            false => change(user, mechanism, upsertion),
        };
        let entry = by_user.entry(user).and_modify(|(_, count)| *count = 2);
        entry.or_insert_with(|| (first(), 1_usize));
    }
    let firsts = by_user.values_mut().map(|entry| &mut entry.0).collect();
    lockout::check_users(&context.broker, firsts).await;
    // As in Kafka, an error in the first change hides the repetition. The controller decides that.
    let repeated = by_user
        .values()
        .flat_map(|(first, count)| repeat_n(first, *count));
    let changes = repeated.flatten().cloned().collect();
    let mut decided = context
        .broker
        .metadata
        .alter_scram(changes)
        .await
        .map(Vec::into_iter);
    let results = by_user.into_iter().map(|(user, (change, count))| {
        let outcome = change.and_then(|_| match &mut decided {
            Ok(each) => each
                .nth(count - 1)
                .unwrap_or(Err(RequestError::Timeout))
                .map_err(|error| failure(&error)),
            Err(error) => Err(failure(error)),
        });
        let result = AlterUserScramCredentialsResult::default().with_user(text(user));
        match outcome {
            Ok(()) => result.with_error_message(None),
            Err((code, why)) => result
                .with_error_code(code.code())
                .with_error_message(some_text(why)),
        }
    });
    AlterUserScramCredentialsResponse::default().with_results(results.collect())
}

pub(crate) fn failed(
    request: &AlterUserScramCredentialsRequest,
    code: ErrorCode,
    why: &str,
) -> AlterUserScramCredentialsResponse {
    let deleted = request.deletions.iter().map(|deletion| &deletion.name);
    let users: BTreeSet<_> = deleted
        .chain(request.upsertions.iter().map(|upsertion| &upsertion.name))
        .collect();
    let result = AlterUserScramCredentialsResult::default()
        .with_error_code(code.code())
        .with_error_message(some_text(why));
    let results = users
        .into_iter()
        .map(|user| result.clone().with_user(user.clone()));
    AlterUserScramCredentialsResponse::default().with_results(results.collect())
}

fn change(
    user: &str,
    mechanism: i8,
    upsertion: Option<&ScramCredentialUpsertion>,
) -> Result<UserScramCredentialRecord, Failure> {
    if user.is_empty() {
        let why = "the user name is empty".to_owned();
        return Err((ErrorCode::UnacceptableCredential, why));
    }
    let unknown = || {
        (
            ErrorCode::UnsupportedSaslMechanism,
            "unknown SCRAM mechanism".to_owned(),
        )
    };
    let mechanism = ScramMechanism::from_id(mechanism).ok_or_else(unknown)?;
    let credential = upsertion.map(|upsertion| {
        credential_of_salted(
            mechanism,
            &upsertion.salted_password,
            &upsertion.salt,
            upsertion.iterations,
        )
    });
    Ok(UserScramCredentialRecord {
        user: user.to_owned(),
        mechanism,
        credential,
    })
}
