//! Errors of partition operations. Callers map them to Kafka error codes.

use strandline_log::LogError;

/// An error from looking up or using a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PartitionError {
    /// The partition does not exist.
    #[error("the partition does not exist")]
    Unknown,
    /// No topic has this id.
    #[error("no topic has this id")]
    UnknownTopicId,
    /// This broker is not the leader, or is not ready to lead yet.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// The client's leader epoch is older than the broker's.
    #[error("the leader epoch of the request is outdated")]
    OldEpoch,
    /// The client's leader epoch is newer than the broker's.
    #[error("the leader epoch of the request is newer than the broker's")]
    UnknownEpoch,
    /// The log does not have this offset.
    #[error("the offset is not in the log")]
    OffsetOutOfRange,
    /// The records were deleted or moved to the bucket during the lookup, or the broker is
    /// stopping. The client should retry (F-21).
    #[error("the records moved during the lookup")]
    Moved,
    /// A follower asks for records that are no longer on the leader's disk (S-30).
    #[error("the records are not on the leader's disk")]
    NotLocal,
    /// The bucket is slow, throttles or fails, and can recover by itself (F-68).
    #[error("the bucket is unavailable at the moment")]
    BucketOutage,
    /// A disk failed, or the bucket denies access or has damaged objects.
    #[error("a disk or the bucket failed")]
    Storage,
    /// The records are damaged.
    #[error("the records are damaged")]
    Corrupt,
}

impl From<LogError> for PartitionError {
    fn from(error: LogError) -> Self {
        match error {
            LogError::OffsetOutOfRange { .. } => Self::OffsetOutOfRange,
            LogError::Corrupt { .. } => Self::Corrupt,
            // Return the same error as for a request that arrives after the deletion.
            LogError::Deleted(_) => Self::Unknown,
            LogError::Closed => Self::Moved,
            LogError::Storage(_)
            | LogError::DiskFull(_)
            | LogError::Io { .. }
            | LogError::AlreadyExists(_)
            | LogError::DirectoryInUse(_)
            | LogError::UnknownOwner { .. }
            | LogError::WrongCluster { .. }
            | LogError::WrongNode { .. } => Self::Storage,
        }
    }
}

/// The reason why an append was not acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitError {
    /// The request timed out. The records stay in the log (P-80).
    TimedOut,
    /// The log directory failed or its disk is full. If it is full, the records may still be
    /// written later.
    Storage,
    /// This broker no longer leads the partition (P-81).
    NotLeader,
    /// The partition was deleted.
    Deleted,
    /// All in-sync replicas have the records, but the ISR has shrunk below `min.insync.replicas`
    /// (P-81).
    NotEnoughReplicas,
}

/// Checks a client's leader epoch against the current epoch (F-22).
pub(crate) fn compare_epochs(
    client_epoch: strandline_types::LeaderEpoch,
    ours: strandline_types::LeaderEpoch,
) -> Result<(), PartitionError> {
    match client_epoch {
        e if e < 0 || e == ours => Ok(()),
        e if e < ours => Err(PartitionError::OldEpoch),
        _ => Err(PartitionError::UnknownEpoch),
    }
}
