//! The ways in which a manifest or its change can break an invariant.

use strandline_types::Offset;

/// A broken invariant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// Segments are not contiguous (T-1).
    #[error("T-1: a segment begins at {found} instead of {expected}")]
    Order {
        /// The expected base offset.
        expected: Offset,
        /// The actual base offset.
        found: Offset,
    },
    /// An offset range is empty or invalid (T-1).
    #[error("T-1: a range from {base} to {last} is empty")]
    Range {
        /// First offset.
        base: Offset,
        /// Last offset.
        last: Offset,
    },
    /// The manifest number is not the next number, or the epoch decreased (T-3).
    #[error(
        "T-3: manifest {number} of epoch {epoch} does not follow {before} of epoch {before_epoch}"
    )]
    Successor {
        /// Number of the new manifest.
        number: u64,
        /// Its epoch.
        epoch: i32,
        /// Number of the previous manifest.
        before: u64,
        /// Epoch of the previous manifest.
        before_epoch: i32,
    },
    /// The log start offset is outside the tiered range (T-5).
    #[error("T-5: the log start offset {log_start_offset} is outside of {base} to {end}")]
    LogStart {
        /// The log start offset.
        log_start_offset: Offset,
        /// First offset of the tiered range.
        base: Offset,
        /// Offset after the tiered range.
        end: Offset,
    },
    /// The log start offset decreased (T-5).
    #[error("T-5: the log start offset decreases from {before} to {after}")]
    LogStartDecreased {
        /// The previous log start offset.
        before: Offset,
        /// The new log start offset.
        after: Offset,
    },
    /// An object that is part of the log is scheduled for deletion (T-6).
    #[error("T-6: object '{0}' is part of the log but scheduled for deletion")]
    LiveObjectDeleted(String),
    /// A sealed list has no live segment (T-7).
    #[error("T-7: sealed list at offset {0} has no live segments")]
    NoLiveSegments(Offset),
    /// Leader epochs or their offsets are out of order (T-8).
    #[error("T-8: leader epochs are out of order at epoch {0}")]
    Epochs(i32),
    /// A round of compaction breaks this rule at an offset (K-1, K-2).
    #[error("K-1: {1}, but compaction breaks that rule at offset {0}")]
    Compaction(Offset, &'static str),
    /// H-1.
    #[error("the records below offset {0} would be removed without a reason")]
    RemovedWithoutReason(i64),
}
