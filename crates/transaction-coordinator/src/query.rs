//! Request and response types of ListTransactions.

use std::collections::HashSet;

use strandline_coordinator::Producer;

use crate::state::TransactionState;

/// The filters of ListTransactions. An empty list matches all transactions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TransactionFilter {
    /// The states to list. See also `matches_nothing`.
    pub states: Vec<TransactionState>,
    /// True if the request lists only unknown states, so no transaction matches.
    pub matches_nothing: bool,
    /// The producer ids to list.
    pub producer_ids: HashSet<i64>,
    /// If set, lists only transactions that started more than this many ms ago (v1+).
    pub longer_than_ms: Option<i64>,
}

/// One entry of ListTransactions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedTransaction {
    /// The transactional id.
    pub transactional_id: String,
    /// The current producer id and epoch.
    pub producer: Producer,
    /// The transaction state.
    pub state: TransactionState,
}
