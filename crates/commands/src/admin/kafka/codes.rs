//! Turns Kafka's error codes into the errors of a command.

use strandline_wire::ErrorCode;

use crate::admin::client::AdminError;

/// Fails unless the code is 0. The error is `Unavailable` if a retry may succeed.
pub(crate) fn check(subject: &str, code: i16, message: Option<&str>) -> Result<(), AdminError> {
    let known = ErrorCode::from_code(code);
    let why = match known {
        Some(ErrorCode::None) => return Ok(()),
        Some(
            ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed,
        ) => "the ACLs do not allow this",
        Some(ErrorCode::GroupIdNotFound) => "it does not exist",
        Some(ErrorCode::NonEmptyGroup | ErrorCode::UnknownMemberId) => {
            "it has active members: stop them first"
        }
        Some(ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend) => {
            "fewer replicas are in sync than min.insync.replicas"
        }
        Some(ErrorCode::MessageTooLarge) => "the record is larger than max.message.bytes",
        _ => message
            .filter(|it| !it.is_empty())
            .unwrap_or("the broker refused"),
    };
    let name = known.map_or_else(|| format!("error {code}"), |it| format!("{it:?}"));
    let text = format!("{subject}: {} ({name})", why.trim_end_matches('.'));
    Err(match known.is_some_and(ErrorCode::is_retriable) {
        true => AdminError::Unavailable(text),
        false => AdminError::Refused(text),
    })
}

/// Like [`check`], but an unknown topic is final.
pub(crate) fn check_existing(
    subject: &str,
    code: i16,
    message: Option<&str>,
) -> Result<(), AdminError> {
    if code == ErrorCode::UnknownTopicOrPartition.code() {
        return Err(AdminError::Refused(format!("{subject} does not exist")));
    }
    check(subject, code, message)
}

/// Returns the result in a response to a request with one subject.
pub(crate) fn only<T>(results: Vec<T>) -> Result<T, AdminError> {
    results.into_iter().next().ok_or_else(incomplete)
}

/// Returns the error for a response that omits a part of the request.
pub(crate) fn incomplete() -> AdminError {
    AdminError::Unavailable("the broker's response is incomplete".to_owned())
}

/// Combines the results of a request's parts. A final error outranks one that allows a retry.
pub(crate) fn worst(results: Vec<Result<(), AdminError>>) -> Result<(), AdminError> {
    let errors = results.into_iter().filter_map(Result::err);
    errors
        .min_by_key(|it| matches!(it, AdminError::Unavailable(_)))
        .map_or(Ok(()), Err)
}
