//! Finds out whether ACLs hide topics from the user.

use std::collections::HashSet;

use strandline_client::{Client, Result, Router, To};
use strandline_types::is_internal_topic;
use strandline_wire::messages::ListConfigResourcesRequest;

/// Kafka's id of the resource type.
const TOPIC: i8 = 2;

/// Returns a warning, unless the user certainly sees all topics. Brokers omit the others without an error.
pub(super) async fn warning(router: &Router) -> Option<&'static str> {
    let is_complete = router
        .retry(async || sees_all(router).await)
        .await
        .unwrap_or(false);
    (!is_complete)
        .then_some("the file may be incomplete: it has only the topics that this user may describe")
}

async fn sees_all(router: &Router) -> Result<bool> {
    let request = ListConfigResourcesRequest::default().with_resource_types(vec![TOPIC]);
    let all = router.send(To::Controller, &request).await?;
    let topics = router
        .send(To::Controller, &strandline_client::metadata_request(None))
        .await?
        .topics;
    let seen: HashSet<_> = topics
        .iter()
        .filter_map(|topic| Some(topic.name.as_ref()?.as_str()))
        .collect();
    let mut names = all
        .config_resources
        .iter()
        .map(|resource| resource.resource_name.as_str());
    Ok(all.error_code == 0 && names.all(|name| is_internal_topic(name) || seen.contains(name)))
}
