//! Compares the transactions that partitions have open with those that coordinators know.
//!
//! **Consistency**: a transaction hangs only if it is open before and after all coordinators have
//! denied it. A coordinator that is down or hides its transactions proves nothing.

use std::collections::BTreeMap;

use strandline_client::{Client, Error, Result, Router, To, check, only, string};
use strandline_types::{Offset, TRANSACTION_STATE_TOPIC};
use strandline_wire::ErrorCode;
use strandline_wire::messages::describe_producers_request::TopicRequest;
use strandline_wire::messages::describe_producers_response::ProducerState;
use strandline_wire::messages::describe_transactions_response::TransactionState;
use strandline_wire::messages::{
    DescribeProducersRequest, DescribeTransactionsRequest, ListTransactionsRequest,
};

use crate::admin::offsets::has_offline;
use crate::admin::operate::selection::{PartitionName, Selection, by_topic, title};

/// The most ids in one request.
const IDS_PER_REQUEST: usize = 500;

/// The producers of open transactions, by their partition and first offset.
pub(super) type Open = BTreeMap<(PartitionName, Offset), ProducerState>;

/// Returns the hanging transactions whose last record is at least `idle_ms` old.
pub(super) async fn find(router: &Router, selection: &Selection, idle_ms: i64) -> Result<Open> {
    let mut suspects = router.retry(async || open(router, selection).await).await?;
    suspects.retain(|_, producer| {
        router
            .clock()
            .now_ms()
            .saturating_sub(producer.last_timestamp)
            .max(0)
            >= idle_ms
    });
    if suspects.is_empty() {
        return Ok(suspects);
    }
    let step = async || {
        let before = coordinators(router).await?;
        let all = known(router).await?;
        match coordinators(router).await? == before {
            true => Ok(all),
            false => Err(Error::Unavailable("a coordinator has moved".to_owned())),
        }
    };
    let known = router.retry(step).await?;
    let mut found = router.retry(async || open(router, selection).await).await?;
    found.retain(|key, producer| {
        suspects.get(key) == Some(producer)
            && !known
                .iter()
                .any(|transaction| will_end(&transaction.1, &key.0, producer))
    });
    Ok(found)
}

/// Returns the transactional ids of the live brokers that the user may see, with their coordinators.
pub(super) async fn known(router: &Router) -> Result<Vec<(i32, TransactionState)>> {
    let mut all = Vec::new();
    for broker in router
        .metadata(Some(&[]))
        .await?
        .brokers
        .iter()
        .map(|broker| broker.node_id.0)
    {
        let listed = router
            .send(To::Broker(broker), &ListTransactionsRequest::default())
            .await?;
        check("the transactions", listed.error_code, None)?;
        for some in listed.transaction_states.chunks(IDS_PER_REQUEST) {
            let request = DescribeTransactionsRequest::default().with_transactional_ids(
                some.iter()
                    .map(|transaction| transaction.transactional_id.clone())
                    .collect(),
            );
            for transaction in router
                .send(To::Broker(broker), &request)
                .await?
                .transaction_states
            {
                if transaction.error_code != ErrorCode::TransactionalIdNotFound.code() {
                    check(&transaction.transactional_id, transaction.error_code, None)?;
                    all.push((broker, transaction));
                }
            }
        }
    }
    Ok(all)
}

pub(super) fn is_open(transaction: &TransactionState) -> bool {
    !matches!(
        &*transaction.transaction_state,
        "Empty" | "CompleteCommit" | "CompleteAbort" | "Dead"
    )
}

/// Once the outcome is decided, the coordinator may omit partitions whose markers are in flight.
fn will_end(
    transaction: &TransactionState,
    place: &PartitionName,
    producer: &ProducerState,
) -> bool {
    let (topic, index) = place;
    let is_listed = || {
        transaction
            .topics
            .iter()
            .any(|listed| listed.topic.as_str() == topic && listed.partitions.contains(index))
    };
    transaction.producer_id == producer.producer_id
        && is_open(transaction)
        && (&*transaction.transaction_state != "Ongoing" || is_listed())
}

/// Returns the leader epochs of the coordinators. Fails unless the user can see all of their transactions.
async fn coordinators(router: &Router) -> Result<Vec<i32>> {
    let any_id = string(&strandline_env::random_uuid().to_string());
    let request =
        DescribeTransactionsRequest::default().with_transactional_ids(vec![any_id.into()]);
    let code = only(router.send(To::Any, &request).await?.transaction_states)?.error_code;
    if code == ErrorCode::TransactionalIdAuthorizationFailed.code() {
        check("DESCRIBE on all transactional ids", code, None)?;
    }
    if has_offline(router, TRANSACTION_STATE_TOPIC).await? {
        return Err(Error::Unavailable(
            "a transaction coordinator is down, and may still commit".to_owned(),
        ));
    }
    match router.topic(TRANSACTION_STATE_TOPIC).await {
        Err(Error::Missing(_)) => Ok(Vec::new()),
        topic => Ok(topic?
            .partitions
            .iter()
            .map(|partition| partition.leader_epoch)
            .collect()),
    }
}

async fn open(router: &Router, selection: &Selection) -> Result<Open> {
    let mut by_leader = BTreeMap::<_, Vec<_>>::new();
    let mut all = Open::new();
    for (place, state) in selection.read(router).await? {
        if state.leader_id.0 < 0 {
            return Err(Error::NoLeader(title(&place)));
        }
        by_leader.entry(state.leader_id.0).or_default().push(place);
    }
    for (leader, places) in by_leader {
        let topics = by_topic(&places).into_iter().map(|(name, indexes)| {
            TopicRequest::default()
                .with_name(string(name).into())
                .with_partition_indexes(indexes)
        });
        let request = DescribeProducersRequest::default().with_topics(topics.collect());
        for topic in router.send(To::Broker(leader), &request).await?.topics {
            for partition in topic.partitions {
                let place = (topic.name.to_string(), partition.partition_index);
                check(
                    &title(&place),
                    partition.error_code,
                    partition.error_message.as_deref(),
                )?;
                let open = partition
                    .active_producers
                    .into_iter()
                    .filter(|producer| producer.current_txn_start_offset >= 0);
                all.extend(open.map(|producer| {
                    ((place.clone(), producer.current_txn_start_offset), producer)
                }));
            }
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use strandline_wire::messages::describe_transactions_response::TopicData;

    use super::*;

    #[test]
    fn a_transaction_that_may_still_commit_does_not_hang() {
        for (state, listed, expected) in [
            ("Ongoing", 0, true),
            ("Ongoing", 1, false),
            ("PrepareCommit", 1, true),
            ("Unheard", 1, true),
            ("CompleteCommit", 0, false),
        ] {
            let topic = TopicData::default().with_partitions(vec![listed]);
            let transaction = TransactionState::default()
                .with_transaction_state(string(state))
                .with_topics(vec![topic]);
            assert_eq!(
                will_end(
                    &transaction,
                    &PartitionName::default(),
                    &ProducerState::default()
                ),
                expected,
                "{state}"
            );
        }
    }
}
