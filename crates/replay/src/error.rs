//! The errors of a replay broker.

use std::path::PathBuf;
use std::sync::Arc;

use strandline_bucket::BucketError;
use strandline_cut::CutError;
use strandline_tiering::TieringError;
use strandline_types::Offset;

/// Why a replay broker cannot start, or cannot follow its source.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The arguments, the settings or the directories are unsuitable.
    #[error("{0}")]
    Refused(String),
    /// The source's ACLs are unknown, and the operator has given none.
    #[error(
        "cannot read the source's ACLs: {0}. To replay without them, give access rules with --acls FILE"
    )]
    NoAcls(String),
    /// A local file or directory failed.
    #[error("cannot use {}", path.display())]
    File {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The cuts cannot be read.
    #[error("cannot read the bucket: {0}")]
    CutStore(#[from] CutError),
    /// A manifest cannot be read.
    #[error("cannot read the bucket: {0}")]
    Chain(#[from] TieringError),
    /// The bucket has lost the cut that the broker serves, and has no newer one.
    #[error("cut {0} has disappeared from the bucket")]
    CutGone(u64),
    /// The metadata contradicts itself.
    #[error("the source's metadata is inconsistent: {0}")]
    Metadata(#[from] strandline_metadata::ReplayError),
}

impl ReplayError {
    /// Returns `true` if the store is unavailable, and a retry may succeed.
    pub fn is_retriable(&self) -> bool {
        match self {
            Self::CutStore(CutError::Bucket(error)) => error.is_retriable(),
            Self::Chain(error) => error.is_retriable(),
            _ => false,
        }
    }

    /// Returns `true` if the credentials do not allow a request for the cuts.
    pub(crate) fn is_denied(&self) -> bool {
        matches!(self, Self::CutStore(CutError::Bucket(error)) if error.is_denied())
    }

    /// Returns `true` if the broker would never learn of a revoked permission again.
    pub(crate) fn is_fatal(&self) -> bool {
        matches!(
            self,
            Self::NoAcls(_) | Self::File { .. } | Self::CutStore(CutError::Newer { .. })
        )
    }
}

impl From<BucketError> for ReplayError {
    fn from(error: BucketError) -> Self {
        Self::CutStore(error.into())
    }
}

/// Why a partition's records cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// A manifest or a segment object cannot be read.
    #[error(transparent)]
    Chain(#[from] TieringError),
    /// A piece cannot be read.
    #[error(transparent)]
    Piece(#[from] Arc<CutError>),
    /// Neither the chain nor the cut has these records.
    #[error("the bucket lacks the records from offset {0} on")]
    Missing(Offset),
    /// The checksums are right, but the content cannot be decoded.
    #[error("the state of the transactions at offset {0} is damaged")]
    Transactions(Offset),
    /// The manifest has changed during the read.
    #[error("the manifest has changed")]
    Changed,
    /// The topic is deleted.
    #[error("the topic is deleted")]
    Deleted,
}

impl ReadError {
    /// Returns `true` if the read may succeed later without an operator (F-68).
    pub(crate) fn is_outage(&self) -> bool {
        match self {
            Self::Chain(error) => error.is_outage(),
            Self::Piece(error) => {
                matches!(&**error, CutError::Bucket(error) if error.is_outage())
            }
            Self::Missing(_) | Self::Changed | Self::Transactions(_) | Self::Deleted => false,
        }
    }

    /// Returns `true` if a newer cut or manifest could explain the error.
    pub(crate) fn may_be_outdated(&self) -> bool {
        match self {
            Self::Chain(error) => error.is_gone(),
            Self::Piece(error) => error.is_loss(),
            Self::Missing(_) | Self::Changed => true,
            Self::Transactions(_) | Self::Deleted => false,
        }
    }
}
