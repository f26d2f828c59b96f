//! AlterUserScramCredentials (51). The salted password never leaves this broker.

use std::collections::{BTreeMap, BTreeSet};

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
use crate::error_codes::{Failure, failure};

pub(super) async fn handle(
    context: &RequestContext,
    request: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let deletions = request
        .deletions
        .iter()
        .map(|it| (it.name.as_str(), it.mechanism, None));
    let upsertions = request
        .upsertions
        .iter()
        .map(|it| (it.name.as_str(), it.mechanism, Some(it)));
    let is_too_large = request.deletions.len() + request.upsertions.len() > MAX_RECORDS_PER_USER_OP;
    let mut by_user = BTreeMap::new();
    for (user, mechanism, upsertion) in deletions.chain(upsertions) {
        let change = if is_too_large {
            Err((
                ErrorCode::PolicyViolation,
                "the request has too many changes".to_owned(),
            ))
        } else if by_user.contains_key(user) {
            Err(failure(&RequestError::DuplicateUser))
        } else {
            change(user, mechanism, upsertion)
        };
        by_user.insert(user, change);
    }
    let changes = by_user.values().flatten().cloned().collect();
    let mut decided = context
        .broker
        .metadata
        .alter_scram(changes)
        .await
        .map(Vec::into_iter);
    let results = by_user.into_iter().map(|(user, change)| {
        let outcome = change.and_then(|_| match &mut decided {
            Ok(each) => each
                .next()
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

pub(super) fn failed(
    request: &AlterUserScramCredentialsRequest,
    code: ErrorCode,
    why: &str,
) -> AlterUserScramCredentialsResponse {
    let deleted = request.deletions.iter().map(|it| &it.name);
    let users: BTreeSet<_> = deleted
        .chain(request.upsertions.iter().map(|it| &it.name))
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
    let unknown = || {
        (
            ErrorCode::UnsupportedSaslMechanism,
            "unknown SCRAM mechanism".to_owned(),
        )
    };
    let mechanism = ScramMechanism::from_id(mechanism).ok_or_else(unknown)?;
    let credential = upsertion
        .map(|it| credential_of_salted(mechanism, &it.salted_password, &it.salt, it.iterations));
    Ok(UserScramCredentialRecord {
        user: user.to_owned(),
        mechanism,
        credential,
    })
}
