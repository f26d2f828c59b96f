//! The error type for writing a transaction marker (T-40).

use strandline_coordinator::AppendError;

/// Why a marker could not be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum MarkerError {
    /// The partition is not in the newest metadata.
    #[error("the partition does not exist")]
    Unknown,
    /// The partition has another leader or no leader yet.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// The marker could not be appended or committed.
    #[error(transparent)]
    Append(AppendError),
    /// The remote leader did not respond, so the marker may or may not have been written.
    #[error("the partition's leader did not respond")]
    NoResponse,
}
