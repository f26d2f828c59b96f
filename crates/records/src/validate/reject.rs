//! The error for a rejected batch, as reported in a Produce response (P-34).

use std::fmt;

/// The partition's error code in the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RejectKind {
    /// INVALID_RECORD.
    InvalidRecord,
    /// CORRUPT_MESSAGE. The producer retries.
    CorruptMessage,
    /// MESSAGE_TOO_LARGE. The producer may split the batch.
    MessageTooLarge,
    /// INVALID_TIMESTAMP.
    InvalidTimestamp,
    /// UNSUPPORTED_COMPRESSION_TYPE.
    UnsupportedCompression,
}

/// A rejected batch. None of its records may be appended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectedBatch {
    /// The partition's error.
    pub kind: RejectKind,
    /// The partition's error message.
    pub message: String,
    /// The index and error message of the first 1000 invalid records. Empty if the error concerns
    /// the whole batch.
    pub records: Vec<(i32, String)>,
}

impl RejectedBatch {
    pub(super) fn new(kind: RejectKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            records: Vec::new(),
        }
    }

    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(RejectKind::InvalidRecord, message)
    }
}

impl fmt::Display for RejectedBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for RejectedBatch {}
