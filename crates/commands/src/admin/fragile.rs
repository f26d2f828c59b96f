//! Says which topics have too few replicas.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::select_ok;
use strandline_calls::commands::{FragileTopics, ListFragileTopics};
use strandline_client::{Client, RequestMode, Router, To};

use crate::admin::requests;

/// A broker that hangs must not delay the rest of the output for longer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the first answer of a broker. It is `None` if all are too slow, or are Kafka.
pub(super) async fn read(router: &Router) -> Option<FragileTopics> {
    let ask = |id| {
        let call = &ListFragileTopics;
        Box::pin(requests::send(
            router,
            To::Broker(id),
            call,
            RequestMode::Plain,
        ))
    };
    let brokers = router.brokers();
    if brokers.is_empty() {
        return None;
    }
    let first = select_ok(brokers.into_iter().map(ask));
    match router.clock().timeout(TIMEOUT, first).await {
        Ok(Ok((topics, _))) => Some(topics),
        _ => None,
    }
}

pub(super) fn lacking(topics: &FragileTopics) -> Option<String> {
    Some(format!(
        "fewer replicas than intended, until another broker can take them: {}",
        names(&topics.lacking_replicas)?
    ))
}

pub(super) fn lowered(topics: &FragileTopics) -> Option<String> {
    Some(format!(
        "this level removes min.insync.replicas=1 from these topics, so that a write with acks=all waits for two copies where there are two replicas: {}",
        names(&topics.with_lowered_minimum)?
    ))
}

fn names(topics: &BTreeSet<String>) -> Option<String> {
    let names = Vec::from_iter(topics.iter().map(String::as_str));
    (!names.is_empty()).then(|| names.join(", "))
}
