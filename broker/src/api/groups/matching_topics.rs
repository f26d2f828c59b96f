//! Matches the regular expression of a consumer against the topic names.
//!
//! The client chooses how expensive an expression is. So the broker compiles and matches only one
//! at a time, and limits both the wait for that turn and the CPU time of the search.
//!
//! Rules: N-3.

use std::sync::Arc;
use std::time::Duration;

use strandline_group_coordinator::{
    Cluster, ConsumerHeartbeatRequest, MatchedTopics, TopicPattern,
};
use strandline_metadata::Image;
use strandline_types::AclOperation::Describe;
use strandline_types::Resource;
use tokio::task::coop::consume_budget;

use crate::api::context::RequestContext;
use crate::api::patterns::SearchTime;

/// Well below the session timeout, because a waiting heartbeat has not renewed its session yet.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// Returns a text that is equal for clients that may describe the same topics.
pub(super) fn viewer(context: &RequestContext) -> String {
    let client = &context.client;
    if context.authorizer().is_none() {
        String::new()
    } else if context.broker.groups.cluster().has_acls_for_hosts {
        format!("{} {}", client.peer.ip(), client.principal)
    } else {
        client.principal.to_string()
    }
}

/// Finds the matching topics that the client may describe, or explains why the expression is
/// invalid. Returns `None` if the group has a current result, or if the broker is too busy. The
/// coordinator then uses its last result, or tells the client to retry.
pub(super) async fn find(
    context: &RequestContext,
    request: &ConsumerHeartbeatRequest,
) -> Result<Option<MatchedTopics>, String> {
    let broker = &context.broker;
    if broker.groups.regex_to_match(request).is_none() {
        return Ok(None);
    }
    let Ok(Ok(turn)) = broker
        .clock
        .timeout(MAX_WAIT, Arc::clone(&broker.regex_turn).acquire_owned())
        .await
    else {
        return Ok(None);
    };
    // Another member may have matched the same expression in the meantime.
    let Some(regex) = broker.groups.regex_to_match(request) else {
        return Ok(None);
    };
    let view = broker.groups.cluster();
    let image = Arc::clone(&view.image);
    let expression = regex.clone();
    // The job holds the turn, because it continues if the client disconnects.
    let job = move || (search(&expression, &image), turn);
    let Ok((names, _turn)) = broker.cpu.run(job).await else {
        return Ok(None);
    };
    let mut matched = MatchedTopics {
        regex,
        topics: [].into(),
        names_version: view.names_version(),
    };
    for name in names? {
        consume_budget().await;
        if context.may_quietly(Describe, Resource::topic(&name)) {
            matched.topics.insert(name);
        }
    }
    Ok(Some(matched))
}

fn search(expression: &str, image: &Image) -> Result<Vec<String>, String> {
    let mut time = SearchTime::start("the topics");
    let pattern = TopicPattern::new(expression).map_err(|error| error.to_string())?;
    let mut names = Vec::new();
    for topic in image.topics().iter() {
        time.admit(topic.name())
            .map_err(|error| error.to_string())?;
        if pattern.matches(topic.name()) {
            names.push(topic.name().to_string());
        }
    }
    Ok(names)
}
