//! DescribeTransactions (65).

use strandline_transaction_coordinator::Transaction;
use strandline_types::AclOperation::Describe;
use strandline_types::{NO_PRODUCER_EPOCH, NO_PRODUCER_ID, Resource};
use strandline_wire::messages::describe_transactions_response::{
    DescribeTransactionsResponse, TopicData, TransactionState,
};
use strandline_wire::messages::{DescribeTransactionsRequest, TransactionalId};

use crate::api::context::{RequestContext, text};
use crate::api::distinct::distinct;
use crate::error_codes::{self, Fenced};

pub(crate) async fn handle(
    context: &RequestContext,
    request: DescribeTransactionsRequest,
) -> DescribeTransactionsResponse {
    let ids = distinct(&request.transactional_ids, |id| id.as_str());
    let states = ids.map(|id| {
        let out = TransactionState::default().with_transactional_id(id.clone());
        if let Err(code) = context.require(Describe, Resource::transactional_id(id)) {
            return out.with_error_code(code.code());
        }
        match context.broker.transactions.describe(id) {
            Ok(transaction) => describe(context, id, &transaction),
            Err(e) => out
                .with_error_code(error_codes::for_transaction(e, Fenced::Known).code())
                .with_producer_id(NO_PRODUCER_ID.into())
                .with_producer_epoch(NO_PRODUCER_EPOCH),
        }
    });
    DescribeTransactionsResponse::default().with_transaction_states(states.collect())
}

fn describe(
    context: &RequestContext,
    id: &TransactionalId,
    transaction: &Transaction,
) -> TransactionState {
    let mut topics: Vec<TopicData> = Vec::new();
    for partition in &transaction.partitions {
        let name = partition.topic.as_str();
        match topics.last_mut().filter(|last| last.topic.as_str() == name) {
            Some(last) => last.partitions.push(partition.partition),
            None => topics.push(
                TopicData::default()
                    .with_topic(text(name).into())
                    .with_partitions(vec![partition.partition]),
            ),
        }
    }
    topics.retain(|data| context.may_quietly(Describe, Resource::topic(&data.topic)));
    TransactionState::default()
        .with_transactional_id(id.clone())
        .with_transaction_state(text(transaction.state.as_str()))
        .with_transaction_timeout_ms(transaction.timeout_ms)
        .with_transaction_start_time_ms(transaction.start_ms)
        .with_producer_id(transaction.producer.id.into())
        .with_producer_epoch(transaction.producer.epoch)
        .with_topics(topics)
}
