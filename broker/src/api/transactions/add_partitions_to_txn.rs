//! AddPartitionsToTxn (24). Clients send versions up to 3, and brokers send the later ones. Rules:
//! T-10 … T-12.

use futures::future::join_all;
use strandline_coordinator::Producer;
use strandline_transaction_coordinator::{AddPartitionsRequest, TransactionVersion};
use strandline_types::AclOperation::Write;
use strandline_types::{Resource, TopicName, TopicPartition};
use strandline_wire::ErrorCode;
use strandline_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use strandline_wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
    AddPartitionsToTxnTopicResult,
};

use crate::api::context::RequestContext;
use crate::coordinators::RetryPolicy;
use crate::error_codes::{self, Fenced};

/// Maximum number of transactions of one request that are processed concurrently.
const TRANSACTIONS_AT_A_TIME: usize = 256;

pub(crate) async fn handle(
    context: &RequestContext,
    request: AddPartitionsToTxnRequest,
) -> AddPartitionsToTxnResponse {
    let version = context.version();
    if version < 4 {
        let producer = Producer {
            id: request.v3_and_below_producer_id.0,
            epoch: request.v3_and_below_producer_epoch,
        };
        let requested = TransactionRequest {
            transactional_id: &request.v3_and_below_transactional_id,
            producer,
            topics: &request.v3_and_below_topics,
            fenced: Fenced::known_from(version, 2),
        };
        let codes = add(context, &requested, TransactionVersion::V0).await;
        return AddPartitionsToTxnResponse::default()
            .with_results_by_topic_v3_and_below(results(requested.topics, &codes));
    }
    if context.sender(&request.unknown_tagged_fields).is_err() {
        let code = ErrorCode::NotCoordinator.code();
        return AddPartitionsToTxnResponse::default().with_error_code(code);
    }
    let mut results = Vec::with_capacity(request.transactions.len());
    for chunk in request.transactions.chunks(TRANSACTIONS_AT_A_TIME) {
        let mut requested = Vec::with_capacity(chunk.len());
        for transaction in chunk {
            requested.push(batched(context, transaction));
        }
        results.extend(join_all(requested).await);
    }
    AddPartitionsToTxnResponse::default().with_results_by_transaction(results)
}

pub(crate) fn failed(
    version: i16,
    request: &AddPartitionsToTxnRequest,
    code: ErrorCode,
) -> AddPartitionsToTxnResponse {
    let response = AddPartitionsToTxnResponse::default();
    if version >= 4 {
        return response.with_error_code(code.code());
    }
    let topics = &request.v3_and_below_topics;
    let count = topics.iter().map(|topic| topic.partitions.len()).sum();
    response.with_results_by_topic_v3_and_below(results(topics, &vec![code; count]))
}

/// The part of a request that concerns one transaction.
struct TransactionRequest<'a> {
    transactional_id: &'a str,
    producer: Producer,
    topics: &'a [AddPartitionsToTxnTopic],
    fenced: Fenced,
}

impl TransactionRequest<'_> {
    fn pairs(&self) -> impl Iterator<Item = (&str, i32)> {
        let of = |t: &AddPartitionsToTxnTopic| t.partitions.clone();
        let topics = self.topics.iter();
        topics.flat_map(move |t| of(t).into_iter().map(move |p| (t.name.as_str(), p)))
    }

    fn all(&self, code: ErrorCode) -> Vec<ErrorCode> {
        self.pairs().map(|_| code).collect()
    }
}

/// Adds the partitions and returns their error codes in request order (T-10, T-11).
async fn add(
    context: &RequestContext,
    requested: &TransactionRequest<'_>,
    client_version: TransactionVersion,
) -> Vec<ErrorCode> {
    let image = context.broker.metadata.image();
    // A broker has already checked the permissions of its producer.
    let is_from_broker = client_version == TransactionVersion::V2;
    let mut found = Vec::new();
    for topic in requested.topics {
        let known = image.topics().by_name(&topic.name);
        let is_allowed = is_from_broker || context.may(Write, Resource::topic(&topic.name));
        found.extend(topic.partitions.iter().map(|index| {
            match known.filter(|known| known.partition(*index).is_some()) {
                _ if !is_allowed => Err(ErrorCode::TopicAuthorizationFailed),
                Some(known) => Ok(TopicPartition::new(known.name().clone(), *index)),
                None => Err(ErrorCode::UnknownTopicOrPartition),
            }
        }));
    }
    if found.iter().any(Result::is_err) {
        // T-10: if one partition is unknown or denied, none is added.
        let codes = found.into_iter().map(Result::err);
        return codes
            .map(|code| code.unwrap_or(ErrorCode::OperationNotAttempted))
            .collect();
    }
    let request = AddPartitionsRequest {
        transactional_id: requested.transactional_id.to_owned(),
        producer: requested.producer,
        partitions: found.into_iter().flatten().collect(),
        client_version,
    };
    let broker = &context.broker;
    let retry = match client_version {
        // This request came from a broker, which does its own retries. Retrying here would delay
        // the other transactions in the same request.
        TransactionVersion::V2 => RetryPolicy::default(),
        _ => broker.transaction_retry_policy(),
    };
    let added = broker.transactions.add_with_retry(request, retry);
    requested.all(match added.await {
        Ok(()) => ErrorCode::None,
        Err(e) => error_codes::for_transaction(e, requested.fenced),
    })
}

/// Handles one transaction of a batched request (T-12).
async fn batched(
    context: &RequestContext,
    transaction: &AddPartitionsToTxnTransaction,
) -> AddPartitionsToTxnResult {
    let requested = TransactionRequest {
        transactional_id: &transaction.transactional_id,
        producer: Producer {
            id: transaction.producer_id.0,
            epoch: transaction.producer_epoch,
        },
        topics: &transaction.topics,
        fenced: Fenced::Known,
    };
    let codes = if transaction.verify_only {
        verify(context, &requested)
    } else {
        add(context, &requested, TransactionVersion::V2).await
    };
    AddPartitionsToTxnResult::default()
        .with_transactional_id(transaction.transactional_id.clone())
        .with_topic_results(results(&transaction.topics, &codes))
}

fn verify(context: &RequestContext, requested: &TransactionRequest<'_>) -> Vec<ErrorCode> {
    let partition = |(topic, index)| Some(TopicPartition::new(TopicName::new(topic).ok()?, index));
    let partitions: Vec<Option<TopicPartition>> = requested.pairs().map(partition).collect();
    let legal: Vec<TopicPartition> = partitions.iter().flatten().cloned().collect();
    let transactions = &context.broker.transactions;
    let verdicts = transactions.verify(requested.transactional_id, requested.producer, &legal);
    let mut verdicts = match verdicts {
        Ok(verdicts) => verdicts.into_iter(),
        Err(e) => return requested.all(error_codes::for_transaction(e, requested.fenced)),
    };
    let code = |partition: &Option<TopicPartition>| {
        // A topic with an illegal name cannot be part of a transaction.
        let verdict = partition.as_ref().and_then(|_| verdicts.next());
        match verdict {
            Some(Ok(())) => ErrorCode::None,
            Some(Err(e)) => error_codes::for_transaction(e, requested.fenced),
            None => ErrorCode::TransactionAbortable,
        }
    };
    partitions.iter().map(code).collect()
}

fn results(
    topics: &[AddPartitionsToTxnTopic],
    codes: &[ErrorCode],
) -> Vec<AddPartitionsToTxnTopicResult> {
    let mut codes = codes.iter();
    let topic = |topic: &AddPartitionsToTxnTopic| {
        let partitions = topic.partitions.iter().map(|index| {
            let code = codes.next().copied();
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(*index)
                .with_partition_error_code(code.unwrap_or(ErrorCode::UnknownServerError).code())
        });
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(partitions.collect())
    };
    topics.iter().map(topic).collect()
}
