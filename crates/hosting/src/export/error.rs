//! The errors of one partition's export.

use strandline_log::LogError;
use strandline_recovery::RecoveryError;
use strandline_recovery::export::Refusal;
use strandline_tiering::TieringError;

/// Why a partition was not exported.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The packer has failed, so the whole export is lost.
    #[error(transparent)]
    Upload(#[from] RecoveryError),
    /// The chain cannot be read.
    #[error(transparent)]
    Chain(#[from] TieringError),
    /// The local log cannot be read.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The export has decided against it.
    #[error(transparent)]
    Refused(#[from] Refusal),
}
