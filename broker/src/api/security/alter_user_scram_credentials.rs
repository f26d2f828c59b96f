//! AlterUserScramCredentials (51). The salted password never leaves this broker.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;

use strandline_calls::users::{self, ChangeOptions, ChangeOutcome};
use strandline_metadata::{MAX_RECORDS_PER_USER_OP, OVERLAP_LEVEL, RequestError, ScramChange};
use strandline_security::credential_of_salted;
use strandline_types::{METADATA_VERSION, ScramMechanism};
use strandline_wire::ErrorCode;
use strandline_wire::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use strandline_wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use strandline_wire::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
};

use crate::api::context::{RequestContext, some_text, text};
use crate::api::security::user_changes::Logins;
use crate::broker::Broker;
use crate::error_codes::{Failure, failure};

pub(crate) async fn handle(
    context: &RequestContext,
    request: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let broker = &context.broker;
    let Ok(options) = users::decode::<ChangeOptions>(&request.unknown_tagged_fields) else {
        return failed(
            &request,
            ErrorCode::InvalidRequest,
            "a tagged field is malformed",
        );
    };
    let logins = Logins::ask(broker).await;
    let overlap_end_ms = match overlap_end_ms(broker, options.unwrap_or_default()) {
        Ok(end_ms) => end_ms,
        Err((code, why)) => return failed(&request, code, &why),
    };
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
            false => change(user, mechanism, upsertion, overlap_end_ms),
        };
        let entry = by_user.entry(user).and_modify(|(_, count)| *count = 2);
        entry.or_insert_with(|| (first(), 1_usize));
    }
    for (first, _) in by_user.values_mut() {
        let Ok(change) = &*first else { continue };
        // Kafka's tools name the mechanism, and move a user from PLAIN to SCRAM under one name.
        let plain = options.map_or(Ok(()), |_| logins.check_plain(change));
        if let Err(refusal) = plain.and(logins.check_brokers(broker, change).await) {
            *first = Err(refusal);
        }
    }
    // As in Kafka, an error in the first change hides the repetition. The controller decides that.
    let repeated = by_user
        .values()
        .flat_map(|(first, count)| repeat_n(first, *count));
    let changes = repeated.flatten().cloned().collect();
    let mut decided = broker
        .metadata
        .alter_scram(changes)
        .await
        .map(Vec::into_iter);
    let results = by_user.into_iter().map(|(user, (change, count))| {
        let outcome = change.and_then(|change| match &mut decided {
            Ok(each) => each
                .nth(count - 1)
                .unwrap_or(Err(RequestError::Timeout))
                .map(|()| change)
                .map_err(|error| failure(&error)),
            Err(error) => Err(failure(error)),
        });
        let result = AlterUserScramCredentialsResult::default().with_user(text(user));
        match outcome {
            Ok(_) if options.is_none() => result.with_error_message(None),
            Ok(change) => result
                .with_error_message(None)
                .with_unknown_tagged_fields(users::encode(&outcome_of(broker, &logins, &change))),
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

fn overlap_end_ms(broker: &Broker, options: ChangeOptions) -> Result<Option<i64>, Failure> {
    let level = broker.metadata.image().features().level(METADATA_VERSION);
    match options.overlap_ms {
        None => Ok(None),
        Some(0) => Ok(Some(0)),
        // A controller of an earlier release would ignore the overlap.
        Some(_) if level < OVERLAP_LEVEL => Err(failure(&RequestError::MetadataVersionTooLow {
            required: OVERLAP_LEVEL,
        })),
        Some(ms) => Ok(Some(broker.clock.now_ms().saturating_add_unsigned(ms))),
    }
}

fn outcome_of(broker: &Broker, logins: &Logins, change: &ScramChange) -> ChangeOutcome {
    let image = broker.metadata.image();
    let record = image.scram().record(&change.user, change.mechanism);
    let overlap = record.and_then(|record| record.overlap_at(broker.clock.now_ms()));
    ChangeOutcome {
        overlap_end_ms: overlap.map(|overlap| overlap.end_ms),
        plain_listener: logins.plain_listener(&change.user).cloned(),
    }
}

fn change(
    user: &str,
    mechanism: i8,
    upsertion: Option<&ScramCredentialUpsertion>,
    overlap_end_ms: Option<i64>,
) -> Result<ScramChange, Failure> {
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
    Ok(ScramChange {
        user: user.to_owned(),
        mechanism,
        credential,
        overlap_end_ms,
    })
}
