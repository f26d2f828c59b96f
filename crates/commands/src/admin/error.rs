//! Why a command against a running cluster has failed.

use strandline_client::Error;
use strandline_text::printable;

/// Why a command has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AdminError {
    /// Has one message per error in the arguments or in the file of `--command-config`.
    #[error("the settings are invalid")]
    Settings(Vec<String>),
    #[error("cannot start the runtime")]
    Runtime(#[from] std::io::Error),
    #[error("{}", printable::lines(.0))]
    Refused(String),
    #[error("cannot convert the result from or to JSON")]
    Json(#[from] serde_json::Error),
}

impl AdminError {
    /// Returns the error for an invalid argument.
    pub(super) fn usage(why: String) -> Self {
        Self::Settings(vec![why])
    }
}

impl From<Error> for AdminError {
    fn from(error: Error) -> Self {
        Self::Refused(match error {
            Error::Unreachable(why) => format!(
                "no broker responded (check --bootstrap-server, --command-config and the profile): {why}"
            ),
            Error::Rejected(why) => format!(
                "cannot connect with these settings (check --command-config and the profile): {why}"
            ),
            Error::NoLeader(_) => format!(
                "the cluster cannot do this now: {error}: 'topics describe' shows the leaders, and --partition selects others"
            ),
            _ if error.is_retriable() => format!("the cluster cannot do this now: {error}"),
            _ => error.to_string(),
        })
    }
}
