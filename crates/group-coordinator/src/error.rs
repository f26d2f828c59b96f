//! The errors of the group coordinator, named after Kafka's error codes.
//!
//! Rules: G-1, G-9, G-51, G-59, G-70. The broker's error_codes.rs maps each error to its number.

use strandline_coordinator::AppendError;

/// The reason why a group request was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, thiserror::Error)]
pub enum GroupError {
    /// An error without a specific code, for example a record that is too large for the partition.
    #[error("the server encountered an unexpected error")]
    UnknownServerError,
    /// The topic or partition does not exist.
    #[error("this server does not host this topic-partition")]
    UnknownTopicOrPartition,
    /// The metadata of a committed offset is longer than `offset.metadata.max.bytes`.
    #[error("the metadata of the offset is too large")]
    OffsetMetadataTooLarge,
    /// The coordinator is still loading its partition.
    #[error("the coordinator is loading")]
    CoordinatorLoadInProgress,
    /// The coordinator is temporarily unavailable. The client retries.
    #[error("the coordinator is not available")]
    CoordinatorNotAvailable,
    /// Another broker is the coordinator.
    #[error("this is not the coordinator")]
    NotCoordinator,
    /// The request's generation does not match the group's generation.
    #[error("the generation is not the current one")]
    IllegalGeneration,
    /// The member has no protocol in common with the group, or lists no protocol.
    #[error("the member's protocols are incompatible with the group")]
    InconsistentGroupProtocol,
    /// The group id is empty or too long.
    #[error("the group id is invalid")]
    InvalidGroupId,
    /// The coordinator does not know this member.
    #[error("the member id is unknown")]
    UnknownMemberId,
    /// The session timeout is outside the allowed range.
    #[error("the session timeout is outside the allowed range")]
    InvalidSessionTimeout,
    /// The group is rebalancing. The member must rejoin.
    #[error("the group is rebalancing")]
    RebalanceInProgress,
    /// The commit is larger than the partition accepts.
    #[error("the committed offsets are too large to be stored")]
    InvalidCommitOffsetSize,
    /// The request is inconsistent or has an invalid field.
    #[error("the request is malformed")]
    InvalidRequest,
    /// The client must join again with the member id from this response.
    #[error("a member id is required: join again with the id from this response")]
    MemberIdRequired,
    /// The group has `group.max.size` members.
    #[error("the group has reached its maximum size")]
    GroupMaxSizeReached,
    /// Another member has taken this group instance id.
    #[error("another member uses this group instance id")]
    FencedInstanceId,
    /// The group has members.
    #[error("the group is not empty")]
    NonEmptyGroup,
    /// No such group.
    #[error("the group id does not exist")]
    GroupIdNotFound,
    /// A member subscribes to the topic, so its offsets cannot be deleted.
    #[error("a member of the group subscribes to the topic")]
    GroupSubscribedToTopic,
    /// An offset commit for the partition is still pending.
    #[error("an offset commit is pending")]
    UnstableOffsetCommit,
    /// The producer of a transactional commit was fenced (T-23).
    #[error("the producer epoch is stale")]
    InvalidProducerEpoch,
    /// A transactional commit is not part of an ongoing transaction (T-22).
    #[error("the transaction is not ongoing")]
    InvalidTxnState,
    /// The member must give up its partitions and rejoin (N-6).
    #[error("the member epoch is fenced")]
    FencedMemberEpoch,
    /// A request about offsets has the wrong member epoch. The member retries with its new one.
    #[error("the member epoch is stale")]
    StaleMemberEpoch,
    /// A running member has the group instance id (N-7).
    #[error("another member still uses this group instance id")]
    UnreleasedInstanceId,
    /// The assignor is unknown or not enabled (N-2).
    #[error("the assignor is not supported")]
    UnsupportedAssignor,
    /// A member of a consumer group committed offsets with a version before 9 (G-51).
    #[error("the version of the request is too old for this group")]
    UnsupportedVersion,
}

impl From<AppendError> for GroupError {
    /// Maps an append error to the error that the client receives (G-70, T-23).
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::UnknownTopicOrPartition
            | AppendError::NotEnoughReplicas
            | AppendError::NotEnoughReplicasAfterAppend
            | AppendError::RequestTimedOut => Self::CoordinatorNotAvailable,
            AppendError::NotLeaderOrFollower | AppendError::StorageError => Self::NotCoordinator,
            AppendError::InvalidProducerEpoch | AppendError::CoordinatorFenced => {
                Self::InvalidProducerEpoch
            }
            AppendError::InvalidTransactionState => Self::InvalidTxnState,
            AppendError::MessageTooLarge
            | AppendError::RecordListTooLarge
            | AppendError::Unknown => Self::UnknownServerError,
        }
    }
}
