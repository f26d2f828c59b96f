//! The error of all calls.

use serde::{Deserialize, Serialize};
use strandline_wire::ErrorCode;

/// Why a call has no reply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Refusal {
    /// The sender lacks a permission.
    #[error("{0}")]
    Denied(String),
    /// A retry cannot succeed.
    #[error("{0}")]
    Invalid(String),
    /// A retry may succeed. The call may have run.
    #[error("{0}")]
    Unavailable(String),
    /// The call did not run, because a quota pauses the console's user for this many ms.
    #[error("a quota pauses the user for {0} ms")]
    Throttled(u64),
    /// The broker lacks the call. Release 0.6.0 expects exactly this text.
    #[error("the broker does not know this request")]
    TooOld,
    /// A handler's failure with Kafka's code. The sender gets one of the first three variants.
    #[error("{1}")]
    #[serde(skip)]
    Coded(ErrorCode, String),
}

/// Returns the refusal for a failure that may pass.
pub fn unavailable(error: impl std::fmt::Display) -> Refusal {
    Refusal::Unavailable(error.to_string())
}

pub(super) fn undecodable() -> Refusal {
    Refusal::Invalid("the broker's reply cannot be decoded".to_owned())
}

impl Refusal {
    /// Returns Kafka's closest error code.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Denied(_) => ErrorCode::ClusterAuthorizationFailed,
            Self::Invalid(_) | Self::TooOld => ErrorCode::InvalidRequest,
            Self::Unavailable(_) | Self::Throttled(_) => ErrorCode::RequestTimedOut,
            Self::Coded(code, _) => *code,
        }
    }

    /// Returns the variant that stands for an error code.
    pub fn of(code: ErrorCode, why: String) -> Self {
        match code {
            ErrorCode::ClusterAuthorizationFailed => Self::Denied(why),
            ErrorCode::RequestTimedOut | ErrorCode::NotController => Self::Unavailable(why),
            _ => Self::Invalid(why),
        }
    }
}
