//! ListTransactions (66).

use regex::RegexBuilder;
use strandline_security::short_name;
use strandline_transaction_coordinator::{ListedTransaction, TransactionFilter, TransactionState};
use strandline_types::AclOperation::Describe;
use strandline_types::Resource;
use strandline_wire::ErrorCode;
use strandline_wire::messages::list_transactions_response::{
    ListTransactionsResponse, TransactionState as Listed,
};
use strandline_wire::messages::{ListTransactionsRequest, TransactionalId};

use crate::api::context::{RequestContext, text};
use crate::api::distinct::distinct;
use crate::api::patterns::SearchTime;
use crate::error_codes::{self, Fenced};

/// The default of the `regex` crate. A class such as `\w` is large, because ids need not be ASCII.
const MAX_COMPILED_BYTES: usize = 10 << 20;
/// Nothing interrupts the parser, which takes milliseconds for each class that ignores the case.
const MAX_PATTERN_BYTES: usize = 1024;
/// Limits the compiled size times the length of an id, because nothing interrupts a single match.
const MAX_MATCH_COST: usize = 1 << 32;

pub(crate) async fn handle(
    context: &RequestContext,
    request: ListTransactionsRequest,
) -> ListTransactionsResponse {
    let out = ListTransactionsResponse::default();
    let named = request.state_filters.iter();
    let (known, unknown): (Vec<_>, Vec<_>) =
        named.partition(|name| TransactionState::from_name(name).is_some());
    let states = known.iter().filter_map(|n| TransactionState::from_name(n));
    let longer_than_ms = request.duration_filter;
    let filter = TransactionFilter {
        states: distinct(states, |state| state.as_str()).collect(),
        matches_nothing: known.is_empty() && !unknown.is_empty(),
        producer_ids: request.producer_id_filters.iter().map(|id| id.0).collect(),
        longer_than_ms: (context.version() >= 1 && longer_than_ms >= 0).then_some(longer_than_ms),
    };
    let out = out.with_unknown_state_filters(unknown.into_iter().cloned().collect());
    let transactions = context.broker.transactions.list(&filter);
    let pattern = request.transactional_id_pattern.as_deref();
    let transactions = match (pattern.filter(|text| !text.is_empty()), transactions) {
        (_, Err(e)) => {
            return out.with_error_code(error_codes::for_transaction(e, Fenced::Known).code());
        }
        (None, Ok(all)) => all,
        (Some(pattern), Ok(all)) => match matching(pattern, all) {
            Ok(matching) => matching,
            Err(error) => {
                // The response has no field for the cause.
                let client_id = short_name(context.client_id());
                tracing::info!(client_id, %error, "rejected the pattern of a request that lists transactions");
                return out.with_error_code(ErrorCode::InvalidRegularExpression.code());
            }
        },
    };
    let listed = transactions
        .into_iter()
        .filter(|t| context.may_quietly(Describe, Resource::transactional_id(&t.transactional_id)))
        .map(|t| {
            Listed::default()
                .with_transactional_id(TransactionalId(text(t.transactional_id)))
                .with_producer_id(t.producer.id.into())
                .with_transaction_state(text(t.state.as_str()))
        });
    out.with_transaction_states(listed.collect())
}

/// Keeps the transactions whose whole id matches the pattern, or says why the pattern is rejected.
fn matching(pattern: &str, all: Vec<ListedTransaction>) -> Result<Vec<ListedTransaction>, String> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(format!(
            "the pattern is longer than {MAX_PATTERN_BYTES} bytes"
        ));
    }
    let mut time = SearchTime::start("the transactional ids");
    let longest_bytes = all.iter().map(|t| t.transactional_id.len()).max();
    let max_bytes = MAX_MATCH_COST / longest_bytes.unwrap_or(0).max(1);
    let pattern = RegexBuilder::new(&format!("^(?:{pattern})$"))
        .size_limit(max_bytes.min(MAX_COMPILED_BYTES))
        .build();
    // The earlier lines repeat the pattern.
    let last_line = |error: regex::Error| error.to_string().lines().last().map(str::to_owned);
    let pattern = pattern.map_err(|error| last_line(error).unwrap_or_default())?;
    let mut matching = Vec::new();
    for transaction in all {
        let id = &transaction.transactional_id;
        time.admit(id).map_err(|error| error.to_string())?;
        if pattern.is_match(id) {
            matching.push(transaction);
        }
    }
    Ok(matching)
}

#[cfg(test)]
mod tests {
    use strandline_coordinator::Producer;

    use super::*;

    const EXPENSIVE: &str = "(.*[0-7].{20}){1,100}|(.?){1000}(.?){1000}(.?){1000}x";

    fn count_matches(pattern: &str, ids: impl Iterator<Item = String>) -> Result<usize, String> {
        let all = ids.map(|transactional_id| ListedTransaction {
            transactional_id,
            producer: Producer { id: 1, epoch: 0 },
            state: TransactionState::Empty,
        });
        matching(pattern, all.collect()).map(|found| found.len())
    }

    #[test]
    fn a_pattern_is_limited_by_its_time_and_by_the_longest_id() {
        let many = || (0..20_000).map(|number| format!("büro-{number:040}"));
        assert_eq!(count_matches(r"\w+-0*1\d", many()), Ok(10));
        let slow = count_matches(EXPENSIVE, many()).unwrap_err();
        assert!(slow.contains("to search the transactional ids"), "{slow}");

        let long = || std::iter::once("7".repeat(32_000));
        assert_eq!(count_matches(r"\w+", long()), Ok(1));
        let large = count_matches(EXPENSIVE, long()).unwrap_err();
        assert!(large.contains("size limit"), "{large}");

        let classes = count_matches(&r"(?i)[\s\S]".repeat(1200), long()).unwrap_err();
        assert!(classes.contains("longer than 1024 bytes"), "{classes}");
    }
}
