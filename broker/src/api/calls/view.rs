//! Tells a client what ACLs hide from it, so that a command gives no all-clear for a part of the cluster.

use std::time::Duration;

use strandline_calls::Refusal;
use strandline_calls::commands::{PartitionCounts, View};
use strandline_console::Viewer;
use strandline_metadata::{Image, TopicImage};
use strandline_reports::health::{Check, CheckRequest};
use strandline_types::AclOperation::Describe;
use strandline_types::{Resource, ResourceType};

use crate::api::context::RequestContext;
use crate::cluster::configs;

/// The command waits 5 s for the reply.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(3);
const HIDDEN_CAUSES: &str =
    "new connections between nodes fail: the details need Describe on the cluster";
const NO_CONTROLLER: &str = "no controller responds, so these counts may be stale: check that a majority of the voters runs";

/// Uses this broker's metadata, so that it also responds without a controller.
pub(super) fn describe(context: &RequestContext) -> View {
    let image = context.broker.image();
    let may_describe_cluster = context.may_quietly(Describe, Resource::CLUSTER);
    let min_in_sync = configs::min_in_sync(&context.broker.config, &image);
    let mut hidden = PartitionCounts::default();
    let mut hides_internal_topics = false;
    for topic in image.topics().iter() {
        let name = topic.name();
        if !context.may_quietly(Describe, Resource::topic(name)) {
            hides_internal_topics |= name.is_internal();
            count(&mut hidden, &image, topic, min_in_sync(name));
        }
    }
    View {
        hides_topics: hidden.topics > 0,
        hides_internal_topics,
        may_describe_all_topics: context.may_describe_all(ResourceType::Topic),
        // G-82
        may_list_all_groups: may_describe_cluster || context.may_describe_all(ResourceType::Group),
        may_describe_all_transactions: context.may_describe_all(ResourceType::TransactionalId),
        hidden: may_describe_cluster.then_some(hidden),
    }
}

/// Returns the findings of the console's Health page, as far as the client may see them.
pub(super) async fn check_health(
    context: &RequestContext,
    request: CheckRequest,
) -> Result<Check, Refusal> {
    let console = context.broker.running_console()?;
    let viewer = Viewer {
        may_describe_cluster: context.may_quietly(Describe, Resource::CLUSTER),
        may_see: &|topic| context.may_quietly(Describe, Resource::topic(topic)),
        listener: Some(&context.client.listener),
    };
    Box::pin(console.check_health(&viewer, request)).await
}

/// Answers a command of release 0.6.0.
///
/// Says that new connections between the nodes fail, or that this broker cannot reach a controller.
/// Without one, its metadata shows dead brokers as alive and in sync.
///
/// The causes can name hosts and principals, so they need Describe on the cluster.
pub(super) async fn broken_links(context: &RequestContext) -> Vec<String> {
    let broker = &context.broker;
    let is_current = Box::pin(broker.controller.has_newest_image());
    let (survey, is_current) = tokio::join!(
        broker.links().survey(Duration::ZERO),
        broker.clock.timeout(CONTROLLER_TIMEOUT, is_current)
    );
    let mut lines = survey.lines();
    if !lines.is_empty() && !context.may_quietly(Describe, Resource::CLUSTER) {
        lines = vec![HIDDEN_CAUSES.to_owned()];
    }
    if !matches!(is_current, Ok(true)) {
        lines.push(NO_CONTROLLER.to_owned());
    }
    lines
}

/// Counts as a client would from the response to Metadata.
fn count(counts: &mut PartitionCounts, image: &Image, topic: &TopicImage, min_in_sync: usize) {
    counts.topics += usize::from(!topic.name().is_internal());
    for partition in topic.partitions() {
        let leader = partition.leader.filter(|id| image.cluster().is_alive(*id));
        let is_offline = leader.is_none();
        let in_sync = partition.isr.len();
        let is_short = in_sync < partition.replicas.len();
        counts.partitions += 1;
        counts.offline += usize::from(is_offline);
        counts.under_replicated += usize::from(is_short);
        counts.faulty += usize::from(is_offline || is_short);
        counts.under_min_isr += usize::from(is_offline || is_short && in_sync < min_in_sync);
        if let Some(id) = leader {
            *counts.leaders.entry(id.0).or_default() += 1;
        }
        for id in partition.replicas.iter() {
            *counts.replicas.entry(id.0).or_default() += 1;
        }
    }
}
