//! Per-partition state and result of a produce request.

use std::sync::Arc;

use strandline_hosting::Partition;
use strandline_log::{Appended, VerificationGuard};
use strandline_records::{Batch, RejectedBatch};
use strandline_wire::ErrorCode;

use crate::api::records::produce::retries::Sequences;
use crate::error_codes;

/// The result for one partition's batch.
#[derive(Debug)]
pub(super) struct PartitionResult {
    pub(super) code: ErrorCode,
    pub(super) message: Option<String>,
    pub(super) record_errors: Vec<(i32, String)>,
    pub(super) appended: Option<(Arc<Partition>, Appended)>,
}

impl PartitionResult {
    pub(super) fn appended(partition: Arc<Partition>, appended: Appended) -> Self {
        Self {
            code: ErrorCode::None,
            message: None,
            record_errors: Vec::new(),
            appended: Some((partition, appended)),
        }
    }

    pub(super) fn error(code: ErrorCode) -> Self {
        Self {
            code,
            message: None,
            record_errors: Vec::new(),
            appended: None,
        }
    }

    pub(super) fn rejected(rejected: &RejectedBatch) -> Self {
        Self {
            code: error_codes::for_rejected(rejected.kind),
            message: Some(rejected.message.clone()),
            record_errors: rejected.records.clone(),
            appended: None,
        }
    }
}

/// A partition and the result of validating its batch.
pub(super) type ValidatedBatch = (Arc<Partition>, Result<Batch, RejectedBatch>);

/// One partition of a produce request in progress.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) topic: usize,
    pub(super) index: i32,
    pub(super) sequences: Option<Sequences>,
    pub(super) state: Result<ValidatedBatch, PartitionResult>,
    /// Proof of the coordinator's approval, which a transaction's first batch needs (P-74).
    pub(super) guard: Option<VerificationGuard>,
}
