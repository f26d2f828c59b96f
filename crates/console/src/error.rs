//! The errors of the HTTP API, and their statuses.

use std::time::Duration;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use strandline_calls::Refusal;
use strandline_client::Error;
use strandline_text::printable;
use strandline_wire::ErrorCode;

pub(crate) type Result<T> = std::result::Result<T, ApiError>;

#[derive(Serialize, Debug, Clone)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ApiError {
    pub(crate) error: ErrorKind,
    pub(crate) message: String,
    /// Set if a quota pauses the client.
    pub(crate) retry_after_ms: Option<u64>,
}

/// Only `busy` and `unavailable` are worth a retry.
#[derive(Serialize, Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum ErrorKind {
    Invalid,
    NotSignedIn,
    Denied,
    ReadOnly,
    NotFound,
    Conflict,
    TooLarge,
    OverLimit,
    Busy,
    Unavailable,
}

impl ErrorKind {
    pub(crate) fn with(self, message: impl Into<String>) -> ApiError {
        ApiError {
            error: self,
            message: message.into(),
            retry_after_ms: None,
        }
    }

    fn status(self) -> StatusCode {
        match self {
            Self::Invalid => StatusCode::BAD_REQUEST,
            Self::NotSignedIn => StatusCode::UNAUTHORIZED,
            Self::Denied | Self::ReadOnly => StatusCode::FORBIDDEN,
            Self::NotFound => StatusCode::NOT_FOUND,
            Self::Conflict => StatusCode::CONFLICT,
            Self::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Self::OverLimit => StatusCode::UNPROCESSABLE_ENTITY,
            Self::Busy => StatusCode::TOO_MANY_REQUESTS,
            Self::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

pub(crate) fn unavailable(cause: impl std::fmt::Display) -> ApiError {
    ErrorKind::Unavailable.with(cause.to_string())
}

pub(crate) fn throttled(pause: Duration) -> ApiError {
    let ms = pause.as_millis() as u64 + 1;
    let message = format!("a quota pauses this user for {} s", ms.div_ceil(1000));
    ApiError {
        retry_after_ms: Some(ms),
        ..ErrorKind::Busy.with(message)
    }
}

impl ApiError {
    pub(crate) fn is_retriable(&self) -> bool {
        matches!(self.error, ErrorKind::Busy | ErrorKind::Unavailable)
    }
}

impl From<Error> for ApiError {
    fn from(error: Error) -> Self {
        use ErrorCode as Code;
        let kind = match error {
            Error::Throttled(pause) => return throttled(pause),
            Error::Missing(_) => ErrorKind::NotFound,
            Error::Code(code, _) => match code {
                Code::TopicAuthorizationFailed
                | Code::GroupAuthorizationFailed
                | Code::ClusterAuthorizationFailed => ErrorKind::Denied,
                Code::GroupIdNotFound => ErrorKind::NotFound,
                Code::TopicAlreadyExists
                | Code::NonEmptyGroup
                | Code::UnknownMemberId
                | Code::RebalanceInProgress
                | Code::IllegalGeneration => ErrorKind::Conflict,
                Code::ThrottlingQuotaExceeded => ErrorKind::Busy,
                Code::UnknownServerError => ErrorKind::Unavailable,
                _ if code.is_retriable() => ErrorKind::Unavailable,
                _ => ErrorKind::Invalid,
            },
            _ if error.is_retriable() => ErrorKind::Unavailable,
            _ => ErrorKind::Invalid,
        };
        kind.with(error.to_string())
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Throttled(ms) => throttled(Duration::from_millis(ms)),
            Refusal::Denied(why) => ErrorKind::Denied.with(why),
            Refusal::Invalid(why) => ErrorKind::Invalid.with(why),
            Refusal::Unavailable(_) | Refusal::TooOld | Refusal::Coded(..) => unavailable(refusal),
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let mut response = json(&self);
        *response.status_mut() = self.error.status();
        if self.is_retriable() {
            let seconds = self
                .retry_after_ms
                .map_or(1, |delay_ms| delay_ms.div_ceil(1000));
            response
                .headers_mut()
                .insert(header::RETRY_AFTER, seconds.into());
        }
        response
    }
}

/// Returns a response with status 200.
pub(crate) fn json(body: &impl Serialize) -> Response {
    (
        [(header::CONTENT_TYPE, "application/json")],
        json_line(body),
    )
        .into_response()
}

/// Returns a line that is safe to print in a terminal.
pub(crate) fn json_line(value: &impl Serialize) -> String {
    // The model has no type that can fail to encode.
    printable::json(serde_json::to_string(value).unwrap_or_default()) + "\n"
}
