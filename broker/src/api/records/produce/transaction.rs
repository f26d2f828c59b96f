//! Checks a transactional produce request before its batches are appended. Rules: P-2, P-8, P-70 …
//! P-74.

use std::collections::BTreeMap;

use strandline_coordinator::Producer;
use strandline_log::{AppendError, VerificationGuard};
use strandline_records::BatchHeader;
use strandline_types::AclOperation::Write;
use strandline_types::Resource;
use strandline_wire::ErrorCode;
use strandline_wire::messages::ProduceRequest;

use crate::api::context::RequestContext;
use crate::api::records::produce::job::{Job, PartitionResult};
use crate::api::security::access::named;
use crate::api::transactions::admission::{self, Generation, WriteTarget};
use crate::error_codes;

/// The first version with TRANSACTION_ABORTABLE. From the next version on, the broker adds
/// partitions for the client.
const MIN_ABORTABLE_VERSION: i16 = 11;
pub(super) const MIN_SECOND_GENERATION_VERSION: i16 = 12;

/// A transaction that some batches of a request belong to.
#[derive(Debug, Clone)]
pub(super) struct Transaction {
    id: String,
    producer_id: i64,
}

/// Returns the request's transaction, if it has transactional batches. An error applies to the
/// whole request.
pub(super) fn of_request(
    context: &RequestContext,
    request: &ProduceRequest,
) -> Result<Option<Transaction>, ErrorCode> {
    let partitions = request.topic_data.iter().flat_map(|t| &t.partition_data);
    let headers = partitions
        .filter_map(|p| p.records.as_ref())
        .filter_map(|r| BatchHeader::parse(r).ok());
    let mut transactional = headers.filter(|h| h.attributes.is_transactional());
    let Some(first) = transactional.next() else {
        return Ok(None);
    };
    // P-2
    let id = request.transactional_id.as_ref();
    let id = id.ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?;
    context.require_about(Write, Resource::transactional_id(id), || {
        let mut topics = named(request.topic_data.iter().map(|topic| &topic.name));
        topics.extend(context.names_of(request.topic_data.iter().map(|topic| topic.topic_id)));
        topics
    })?;
    // P-8
    if transactional.any(|h| h.producer_id != first.producer_id) {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    Ok(Some(Transaction {
        id: id.as_str().to_owned(),
        producer_id: first.producer_id,
    }))
}

/// Verifies or adds, through the coordinator, each partition on which the transaction is not open
/// yet. Stores an error in each rejected job.
pub(super) async fn admit(context: &RequestContext, transaction: Transaction, jobs: &mut [Job]) {
    let generation = match context.version() {
        v if v >= MIN_SECOND_GENERATION_VERSION => Generation::Second,
        v if v >= MIN_ABORTABLE_VERSION => Generation::FirstWithAbortable,
        _ => Generation::First,
    };
    // All batches have the same producer id. A faulty client may mix epochs, so each epoch is
    // checked separately.
    let mut by_epoch: BTreeMap<i16, (Vec<usize>, Vec<WriteTarget>)> = BTreeMap::new();
    for (at, job) in jobs.iter().enumerate() {
        if let Some((target, epoch)) = target(job) {
            let (positions, targets) = by_epoch.entry(epoch).or_default();
            positions.push(at);
            targets.push(target);
        }
    }
    for (epoch, (positions, targets)) in by_epoch {
        let producer = Producer {
            id: transaction.producer_id,
            epoch,
        };
        let id = &transaction.id;
        let admitted = admission::admit(context, id, producer, &targets, generation).await;
        for (at, result) in positions.into_iter().zip(admitted) {
            store_result(&mut jobs[at], result, generation);
        }
    }
}

/// Returns the error code for a batch that the log rejected.
pub(super) fn code(version: i16, error: &AppendError) -> ErrorCode {
    match error {
        // A marker arrived between the coordinator's approval and the append. The marker may only
        // have ended the previous transaction, so the client should retry (P-74).
        AppendError::NotVerified { .. } if version >= MIN_SECOND_GENERATION_VERSION => {
            ErrorCode::ConcurrentTransactions
        }
        error => error_codes::for_append(error),
    }
}

/// Returns the write target and producer epoch of a transactional job.
fn target(job: &Job) -> Option<(WriteTarget, i16)> {
    let (partition, checked) = job.state.as_ref().ok()?;
    let header = checked.as_ref().ok()?.header();
    let target = WriteTarget {
        partition: partition.clone(),
        base_sequence: header.base_sequence,
    };
    header
        .attributes
        .is_transactional()
        .then_some((target, header.producer_epoch))
}

fn store_result(
    job: &mut Job,
    result: Result<Option<VerificationGuard>, strandline_transaction_coordinator::TransactionError>,
    generation: Generation,
) {
    match result {
        Ok(guard) => job.guard = guard,
        Err(e) => {
            let code = error_codes::for_produce_admission(e, generation);
            // As in Kafka, only the codes that do not name the cause have a message.
            let is_vague = matches!(
                code,
                ErrorCode::InvalidTxnState | ErrorCode::NotEnoughReplicas
            );
            job.state = Err(PartitionResult {
                message: is_vague.then(|| e.to_string()),
                ..PartitionResult::error(code)
            });
        }
    }
}
