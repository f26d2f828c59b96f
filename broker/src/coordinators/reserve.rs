//! Keeps the last part of a full disk's reserve for the states that end a transaction.

use strandline_coordinator::CoordinatorRecord;
use strandline_hosting::Partition;
use strandline_transaction_coordinator::TransactionState::{Empty, Ongoing};
use strandline_transaction_coordinator::decode_value;
use strandline_types::TRANSACTION_STATE_TOPIC;

/// Returns `true` if the records only begin or extend transactions, and the disk has no room for that.
pub(super) fn must_wait(partition: &Partition, records: &[CoordinatorRecord]) -> bool {
    let ends_none = |record: &CoordinatorRecord| {
        let transaction = record
            .value
            .as_deref()
            .and_then(|value| decode_value(value).ok());
        transaction.is_none_or(|transaction| matches!(transaction.state, Empty | Ongoing))
    };
    partition.log.disk().has_room_only_for_ends()
        && partition.id.topic.as_str() == TRANSACTION_STATE_TOPIC
        && records.iter().all(ends_none)
}
