//! The settings of the transaction coordinator.
//!
//! Rules: T-2, T-50, T-51.

use strandline_coordinator::MAX_TEXT_BYTES;

use crate::error::TransactionError;
use crate::request::Request;

/// Settings of the transaction coordinator. Durations are in ms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionConfig {
    /// `transaction.max.timeout.ms`, inclusive.
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`.
    pub id_expiration_ms: i64,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`.
    pub abort_scan_interval_ms: i64,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    pub expiry_scan_interval_ms: i64,
    /// The record value version to write: 1 if `transaction.version` is at least 1, otherwise 0.
    pub value_version: i16,
}

impl TransactionConfig {
    /// Runs the request checks that need no coordinator state (T-1, T-2).
    ///
    /// # Errors
    /// Fails if the id is empty or too long, or if the timeout is not positive or exceeds the
    /// limit.
    pub fn validate_request(&self, request: &Request) -> Result<(), TransactionError> {
        let id = request.transactional_id();
        if id.is_empty() || id.len() > MAX_TEXT_BYTES {
            return Err(TransactionError::InvalidRequest);
        }
        match request {
            Request::InitProducerId(r)
                if r.timeout_ms <= 0 || r.timeout_ms > self.max_timeout_ms =>
            {
                Err(TransactionError::InvalidTransactionTimeout)
            }
            _ => Ok(()),
        }
    }
}

impl Default for TransactionConfig {
    fn default() -> Self {
        Self {
            max_timeout_ms: 900_000,
            id_expiration_ms: 604_800_000,
            abort_scan_interval_ms: 10_000,
            expiry_scan_interval_ms: 3_600_000,
            value_version: 1,
        }
    }
}
