//! Aborts the transactions that a rewound partition of `__transaction_state` has forgotten. Rules: H-10.
//!
//! No coordinator would send their markers, so they would block `read_committed` consumers for good.
//!
//! A serving leader has the marker of each completed transaction. So if a coordinator names a commit for an open
//! one, it means an earlier transaction of that producer.

use std::sync::Arc;
use std::time::Duration;

use strandline_coordinator::{Producer, TransactionEnd};
use strandline_hosting::coordinators::{Coordinators, Question};
use strandline_hosting::{Partition, open_transactions};
use strandline_metadata::Image;
use strandline_types::{Outcome, TRANSACTION_STATE_TOPIC};

use crate::broker::Broker;

const INTERVAL: Duration = Duration::from_secs(2);

/// Returns the stamp of the latest rewind of `__transaction_state`, or 0.
pub(super) fn last_stamp(image: &Image) -> i64 {
    let topic = image.topics().by_name(TRANSACTION_STATE_TOPIC);
    topic.map_or(0, |topic| image.rewind_history().last_stamp_of(topic.id()))
}

/// Checks each led partition once per leader epoch and rewind.
pub(super) async fn end_orphans(broker: &Broker, coordinators: &dyn Coordinators) {
    let mut images = broker.metadata.subscribe();
    let mut stamp = 0;
    let mut checked = std::collections::HashSet::new();
    while images.wait_for(|image| last_stamp(image) > 0).await.is_ok() {
        broker.clock.sleep(INTERVAL).await;
        let newest = last_stamp(&images.borrow_and_update());
        if std::mem::replace(&mut stamp, newest) != newest {
            checked.clear();
        }
        let before = std::mem::take(&mut checked);
        let mut is_done = true;
        for partition in broker.replicas.led() {
            let key = (
                partition.log.topic_id(),
                partition.id.partition,
                partition.leader_epoch(),
            );
            if before.contains(&key) || check(broker, coordinators, &partition, stamp).await {
                checked.insert(key);
            } else {
                is_done = false;
            }
        }
        if is_done && images.changed().await.is_err() {
            return;
        }
    }
}

/// Returns `false` if a transaction from before the rewind may still be open.
async fn check(
    broker: &Broker,
    coordinators: &dyn Coordinators,
    partition: &Arc<Partition>,
    stamp: i64,
) -> bool {
    let log = Arc::clone(&partition.log);
    let epoch = partition.leader_epoch();
    if log
        .producers()
        .entries()
        .values()
        .all(|producer| producer.current_txn_first_offset < 0)
    {
        return true;
    }
    let Ok((open, None)) = open_transactions(&broker.io, &log, &partition.chain(), 0).await else {
        return false;
    };
    let question = Question {
        partition: (partition.log.topic_id(), partition.id.partition),
        lost_since_ms: None,
        open: open.clone(),
        is_serving: true,
    };
    let answer = coordinators
        .settle(vec![question])
        .await
        .pop()
        .unwrap_or_default();
    let mut is_done = true;
    for transaction in open {
        let entry = partition
            .log
            .producers()
            .entries()
            .remove(&transaction.producer_id);
        let Some(entry) =
            entry.filter(|entry| entry.current_txn_first_offset == transaction.first_offset)
        else {
            continue;
        };
        match answer.outcome(&transaction) {
            // Its coordinator may be aborting an earlier transaction, whose marker this log refuses.
            Some(Outcome::Pending) => {
                is_done &= transaction
                    .previous_marker_ms
                    .unwrap_or(transaction.written_ms)
                    > stamp;
                continue;
            }
            None => {
                is_done = false;
                continue;
            }
            Some(_) => {}
        }
        let end = TransactionEnd {
            producer: Producer {
                id: transaction.producer_id,
                epoch: transaction.epoch,
            },
            committed: false,
            coordinator_epoch: entry.coordinator_epoch.max(0),
            raises_epoch: false,
            sent_ms: None,
            decided_ms: None,
        };
        let written = broker
            .markers
            .write_requested(None, &partition.id, epoch, end)
            .await;
        let error = written.as_ref().err().map(tracing::field::display);
        tracing::warn!(partition = %partition.id, producer_id = transaction.producer_id, first_offset = transaction.first_offset, error, once = tracing::field::Empty, "ending a transaction that its coordinator has lost");
        is_done &= written.is_ok();
    }
    is_done
}
