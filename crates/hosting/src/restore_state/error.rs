//! Why a partition is not restored yet.

use strandline_cut::CutError;
use strandline_cut::invariants::Violation;
use strandline_env::PoolError;
use strandline_log::{AppendError, LogError};
use strandline_tiering::TieringError;
use strandline_types::LeaderEpoch;

/// An error from restoring a partition. A retry may succeed.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// A request for the chain failed.
    #[error(transparent)]
    Remote(#[from] TieringError),
    /// A request for a cut failed.
    #[error(transparent)]
    CutStore(CutError),
    /// The bucket has not passed its check yet.
    #[error("the object store has not been reachable since this broker started")]
    Locked,
    /// The bucket has higher leader epochs than the metadata.
    #[error(
        "the metadata is older than the bucket: the leader epoch is {bucket} in the bucket and {ours} in the metadata"
    )]
    OlderMetadata {
        /// The highest epoch in the bucket.
        bucket: LeaderEpoch,
        /// The leader epoch in the metadata.
        ours: LeaderEpoch,
    },
    /// The log was on a disk that may still return.
    #[error("its log was on a disk that is empty or not mounted")]
    NeedsConsent,
    /// Continuing would give up records that the bucket should have.
    #[error("{0}")]
    Loss(String),
    /// Continuing would break an invariant. The broker does not try again in this leader epoch.
    #[error(transparent)]
    Violated(#[from] Violation),
    /// The controller or a coordinator has not taken its part in the rewind.
    #[error("{0}")]
    Unsettled(String),
    /// The leader epoch of the restore is over.
    #[error("the leader has changed")]
    Superseded,
    /// The local log cannot be created.
    #[error("the local log cannot be created: {0}")]
    Local(#[from] LogError),
    /// The local log rejects the records.
    #[error("the local log cannot be written: {0}")]
    Append(#[from] AppendError),
    /// The restore job panicked, or the broker is stopping.
    #[error(transparent)]
    Panicked(#[from] PoolError),
}

impl From<CutError> for RestoreError {
    fn from(error: CutError) -> Self {
        match error.is_loss() {
            true => Self::Loss(error.to_string()),
            false => Self::CutStore(error),
        }
    }
}
