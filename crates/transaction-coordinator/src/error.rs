//! The errors of the transaction coordinator, named after Kafka's error codes.
//!
//! Rules: T-1…T-4, T-10…T-12, T-30…T-33. The broker's error_codes.rs maps each error to its number
//! and chooses substitutes for older API versions.

use strandline_coordinator::AppendError;

/// The reason why a transaction request was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, thiserror::Error)]
pub enum TransactionError {
    /// An error without a specific code.
    #[error("the server encountered an unexpected error")]
    UnknownServerError,
    /// The coordinator is still loading its partition.
    #[error("the coordinator is loading")]
    CoordinatorLoadInProgress,
    /// The coordinator is temporarily unavailable. The client retries.
    #[error("the coordinator is not available")]
    CoordinatorNotAvailable,
    /// Another broker is the coordinator.
    #[error("this is not the coordinator")]
    NotCoordinator,
    /// The transactional id is empty or too long.
    #[error("the request is malformed")]
    InvalidRequest,
    /// The timeout is not positive, or above `transaction.max.timeout.ms`.
    #[error("the transaction timeout is outside the allowed range")]
    InvalidTransactionTimeout,
    /// The transactional id is unknown or belongs to another producer id.
    #[error("the producer id does not belong to the transactional id")]
    InvalidProducerIdMapping,
    /// A newer producer has taken the transactional id.
    #[error("a newer producer uses the transactional id")]
    ProducerFenced,
    /// Another update of the transaction is in progress. The client retries.
    #[error("another update of the transaction is in progress")]
    ConcurrentTransactions,
    /// The transaction's state does not allow the request.
    #[error("the state of the transaction does not allow this request")]
    InvalidTxnState,
    /// The partition is not in the transaction: the client must abort.
    #[error("the partition is not part of the transaction")]
    TransactionAbortable,
    /// No such transactional id.
    #[error("the transactional id does not exist")]
    TransactionalIdNotFound,
}

impl TransactionError {
    /// Returns true if a retry of the same request may succeed.
    pub fn is_retriable(self) -> bool {
        self.is_coordinator_error() || self == Self::ConcurrentTransactions
    }

    /// Returns true if the coordinator has moved or is temporarily unavailable. These errors are
    /// retriable.
    pub fn is_coordinator_error(self) -> bool {
        matches!(
            self,
            Self::CoordinatorLoadInProgress | Self::CoordinatorNotAvailable | Self::NotCoordinator
        )
    }
}

impl From<AppendError> for TransactionError {
    /// Maps an append error to the error that the client receives.
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::UnknownTopicOrPartition
            | AppendError::NotEnoughReplicas
            | AppendError::NotEnoughReplicasAfterAppend
            | AppendError::RequestTimedOut => Self::CoordinatorNotAvailable,
            AppendError::NotLeaderOrFollower | AppendError::StorageError => Self::NotCoordinator,
            AppendError::MessageTooLarge
            | AppendError::RecordListTooLarge
            | AppendError::InvalidProducerEpoch
            | AppendError::InvalidTransactionState
            | AppendError::CoordinatorFenced
            | AppendError::Unknown => Self::UnknownServerError,
        }
    }
}
