//! The errors of the stored cuts.

use strandline_bucket::BucketError;

/// Why a cut cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum CutError {
    /// A change would have broken an invariant.
    #[error(transparent)]
    Violated(#[from] crate::invariants::Violation),
    /// A request failed after all retries.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// An object is not in the bucket.
    #[error("'{key}' is missing")]
    Missing {
        /// The object.
        key: String,
    },
    /// An object has the wrong content.
    #[error("'{key}' is damaged: {why}")]
    Damaged {
        /// The object.
        key: String,
        /// What is wrong with it.
        why: String,
    },
    /// A newer release wrote the cut.
    #[error(
        "'{key}' has format version {version}, which is newer than this program: use a newer release"
    )]
    Newer {
        /// The cut.
        key: String,
        /// The oldest version that can read it.
        version: u16,
    },
    /// Another writer has continued the chain of cuts.
    #[error("another process has written cut {0}")]
    Outpaced(u64),
    /// The process is stopping.
    #[error("the operation was cancelled")]
    Cancelled,
}

impl CutError {
    /// Returns `true` if an object is missing or damaged, so that a retry cannot succeed.
    pub fn is_loss(&self) -> bool {
        matches!(self, Self::Missing { .. } | Self::Damaged { .. })
    }
}
