//! The errors of one partition in a cut.

use strandline_cut::CutError;
use strandline_cut::plan::Refusal;
use strandline_log::LogError;
use strandline_tiering::TieringError;

/// Why a cut lacks a partition's new records.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SaveError {
    /// The packer has failed, so all of this broker's part is lost.
    #[error(transparent)]
    Upload(#[from] CutError),
    /// The chain cannot be read.
    #[error(transparent)]
    Chain(#[from] TieringError),
    /// The local log cannot be read.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The plan has decided against it.
    #[error(transparent)]
    Refused(#[from] Refusal),
}
