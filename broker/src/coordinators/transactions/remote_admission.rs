//! Sends AddPartitionsToTxn to transaction coordinators on other brokers. Rules: P-70, P-71, P-72,
//! T-12.
//!
//! - **Repeated requests**: verification changes nothing, and adding a partition is idempotent.
//! - **Delays**: a late request adds a partition only while the transaction is open. With
//!   transaction version 2, the epoch prevents the request from affecting the next transaction. A
//!   partition added late just gets a marker that has no effect.
//! - **Crash safety**: without a response nothing is appended, and the client retries (P-72).
//! - **Stale peers**: a former coordinator returns an error. If the coordinator's metadata lacks
//!   the partition, the request is retried later.

use std::time::Duration;

use strandline_coordinator::Producer;
use strandline_env::{Backoff, BackoffOptions, Clock};
use strandline_metadata::Metadata;
use strandline_transaction_coordinator::{AddPartitionsRequest, TransactionError};
use strandline_types::{BrokerId, TRANSACTION_STATE_TOPIC, TopicPartition};
use strandline_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use strandline_wire::messages::{
    AddPartitionsToTxnResponse, ProducerId, TopicName, TransactionalId,
};
use strandline_wire::{ErrorCode, StrBytes};

use crate::cluster::peers::{Bundles, Peers, SENDER_TAG};
use crate::coordinators::shards::coordinator_of;
use crate::coordinators::transactions::retry::RetryPolicy;

/// The first version with TRANSACTION_ABORTABLE.
const VERSION: i16 = 5;
/// Maximum number of transactions in one request.
const MAX_PER_REQUEST: usize = 256;
/// Request timeout. The producer is blocked during this time.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Initial backoff while the coordinator completes the previous transaction. It doubles after each
/// attempt.
const FIRST_BACKOFF: Duration = Duration::from_millis(1);

/// A request to verify or add the partitions of one transaction.
#[derive(Debug, Clone)]
pub(super) struct AdmissionQuery {
    pub(super) transactional_id: String,
    pub(super) producer: Producer,
    pub(super) partitions: Vec<TopicPartition>,
    /// Only check that the partitions are in the transaction, without adding them.
    pub(super) verify_only: bool,
}

/// A result for each partition, or one error for all of them.
type Verdicts = Result<Vec<Result<(), TransactionError>>, TransactionError>;

/// A client for transaction coordinators on other brokers.
#[derive(Debug)]
pub(crate) struct RemoteAdmission {
    node_id: BrokerId,
    clock: Clock,
    metadata: Metadata,
    peers: Peers,
    bundles: Bundles<AdmissionQuery, Verdicts>,
}

impl RemoteAdmission {
    pub(crate) fn new(node_id: BrokerId, clock: Clock, metadata: Metadata, peers: Peers) -> Self {
        Self {
            node_id,
            clock,
            metadata,
            peers,
            bundles: Bundles::new(MAX_PER_REQUEST),
        }
    }

    /// Returns the coordinator of a transactional id if it is another broker.
    pub(super) fn coordinator(&self, transactional_id: &str) -> Option<BrokerId> {
        let image = self.metadata.image();
        coordinator_of(&image, TRANSACTION_STATE_TOPIC, transactional_id)
            .filter(|leader| *leader != self.node_id)
    }

    /// Sends one query to a coordinator, without retries.
    pub(super) async fn submit(&self, coordinator: BrokerId, query: AdmissionQuery) -> Verdicts {
        let send = |queries| self.send(coordinator, queries);
        let verdicts = self.bundles.submit(coordinator, query, send).await;
        verdicts.unwrap_or(Err(TransactionError::CoordinatorNotAvailable))
    }

    /// Asks a coordinator to add partitions, and retries while it completes the previous
    /// transaction (P-71). `before_each` runs before each attempt and may change the request.
    pub(super) async fn add_with_retry(
        &self,
        coordinator: BrokerId,
        mut request: AddPartitionsRequest,
        retry: RetryPolicy,
        mut before_each: impl FnMut(&mut AddPartitionsRequest),
    ) -> Result<(), TransactionError> {
        let deadline = self.clock.monotonic() + retry.max;
        let mut backoff = Backoff::new(BackoffOptions::doubling(FIRST_BACKOFF, retry.backoff));
        loop {
            before_each(&mut request);
            let query = AdmissionQuery {
                transactional_id: request.transactional_id.clone(),
                producer: request.producer,
                partitions: request.partitions.clone(),
                verify_only: false,
            };
            let verdicts = self.submit(coordinator, query).await;
            // Either all partitions are added or none (T-10).
            let added = verdicts.and_then(|each| each.into_iter().collect());
            let is_busy = added == Err(TransactionError::ConcurrentTransactions);
            if !is_busy || self.clock.monotonic() >= deadline {
                return added;
            }
            self.clock.sleep(backoff.next_delay()).await;
        }
    }

    async fn send(&self, coordinator: BrokerId, queries: Vec<AdmissionQuery>) -> Vec<Verdicts> {
        let request = request(&queries).with_unknown_tagged_field(SENDER_TAG, self.peers.stamp());
        let call = self.peers.call(coordinator, VERSION, &request, TIMEOUT);
        match call.await {
            Ok(response) => verdicts(&response, &queries),
            Err(error) => {
                tracing::debug!(broker = %coordinator, %error, "a transaction coordinator did not respond");
                vec![Err(TransactionError::CoordinatorNotAvailable); queries.len()]
            }
        }
    }
}

/// Builds a request with one topic entry per partition, so that the results have the same order.
fn request(queries: &[AdmissionQuery]) -> AddPartitionsToTxnRequest {
    let transactions = queries.iter().map(|query| {
        let topics = query.partitions.iter().map(|partition| {
            let name = StrBytes::from_string(partition.topic.to_string());
            AddPartitionsToTxnTopic::default()
                .with_name(TopicName(name))
                .with_partitions(vec![partition.partition])
        });
        let id = StrBytes::from_string(query.transactional_id.clone());
        AddPartitionsToTxnTransaction::default()
            .with_transactional_id(TransactionalId(id))
            .with_producer_id(ProducerId(query.producer.id))
            .with_producer_epoch(query.producer.epoch)
            .with_verify_only(query.verify_only)
            .with_topics(topics.collect())
    });
    AddPartitionsToTxnRequest::default().with_transactions(transactions.collect())
}

/// Returns the verdicts for each query. If the response does not match a query, the coordinator
/// counts as unavailable.
fn verdicts(response: &AddPartitionsToTxnResponse, queries: &[AdmissionQuery]) -> Vec<Verdicts> {
    if let Err(error) = verdict(response.error_code) {
        return vec![Err(error); queries.len()];
    }
    let mut results = response.results_by_transaction.iter();
    let verdicts = queries.iter().map(|query| {
        let result = results.next();
        let topics = result.map_or(&[][..], |result| &result.topic_results);
        let partitions = topics.iter().flat_map(|topic| &topic.results_by_partition);
        let each: Vec<_> = partitions
            .map(|partition| verdict(partition.partition_error_code))
            .collect();
        if each.len() == query.partitions.len() {
            Ok(each)
        } else {
            Err(TransactionError::CoordinatorNotAvailable)
        }
    });
    verdicts.collect()
}

/// Converts the coordinator's error code into a result for the partition leader (P-72, P-73).
fn verdict(code: i16) -> Result<(), TransactionError> {
    Err(match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => return Ok(()),
        Some(ErrorCode::CoordinatorLoadInProgress) => TransactionError::CoordinatorLoadInProgress,
        Some(ErrorCode::NotCoordinator) => TransactionError::NotCoordinator,
        Some(
            ErrorCode::CoordinatorNotAvailable
            // The partition exists on this broker, but the coordinator does not know it yet.
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::OperationNotAttempted,
        ) => TransactionError::CoordinatorNotAvailable,
        Some(ErrorCode::InvalidProducerIdMapping) => TransactionError::InvalidProducerIdMapping,
        Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch) => {
            TransactionError::ProducerFenced
        }
        Some(ErrorCode::ConcurrentTransactions) => TransactionError::ConcurrentTransactions,
        Some(ErrorCode::TransactionAbortable) => TransactionError::TransactionAbortable,
        Some(ErrorCode::InvalidTxnState | ErrorCode::ClusterAuthorizationFailed) => {
            TransactionError::InvalidTxnState
        }
        Some(ErrorCode::InvalidRequest) => TransactionError::InvalidRequest,
        _ => TransactionError::UnknownServerError,
    })
}

#[cfg(test)]
mod tests {
    use strandline_types::TopicName as Name;
    use strandline_wire::messages::add_partitions_to_txn_response::{
        AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
    };

    use super::*;

    fn query(partitions: i32) -> AdmissionQuery {
        let partition = |index| TopicPartition::new(Name::new("t").unwrap(), index);
        AdmissionQuery {
            transactional_id: "mine".to_owned(),
            producer: Producer { id: 4, epoch: 2 },
            partitions: (0..partitions).map(partition).collect(),
            verify_only: true,
        }
    }

    fn result(codes: &[ErrorCode]) -> AddPartitionsToTxnResult {
        let topics = codes.iter().map(|code| {
            let partition =
                AddPartitionsToTxnPartitionResult::default().with_partition_error_code(code.code());
            AddPartitionsToTxnTopicResult::default().with_results_by_partition(vec![partition])
        });
        AddPartitionsToTxnResult::default().with_topic_results(topics.collect())
    }

    // P-72, P-73, T-12
    #[test]
    fn each_partition_gets_its_verdict() {
        let results = vec![
            result(&[ErrorCode::None, ErrorCode::TransactionAbortable]),
            result(&[ErrorCode::UnknownTopicOrPartition]),
        ];
        let response = AddPartitionsToTxnResponse::default().with_results_by_transaction(results);
        let queries = [query(2), query(1), query(1)];
        assert_eq!(request(&queries).transactions[0].topics.len(), 2);
        let unavailable = TransactionError::CoordinatorNotAvailable;
        let expected = [
            Ok(vec![Ok(()), Err(TransactionError::TransactionAbortable)]),
            Ok(vec![Err(unavailable)]),
            // The response has no result for the last query.
            Err(unavailable),
        ];
        assert_eq!(verdicts(&response, &queries), expected);
        let refused = response.with_error_code(ErrorCode::NotCoordinator.code());
        let refused = verdicts(&refused, &queries);
        assert_eq!(refused, vec![Err(TransactionError::NotCoordinator); 3]);
    }
}
