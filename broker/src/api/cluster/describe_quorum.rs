//! DescribeQuorum (55): describes the metadata quorum as Kafka's `__cluster_metadata` topic.

use strandline_metadata::{QuorumState, QuorumVoter};
use strandline_wire::ErrorCode;
use strandline_wire::messages::describe_quorum_response::{
    Listener, Node, PartitionData, ReplicaState, TopicData,
};
use strandline_wire::messages::{DescribeQuorumRequest, DescribeQuorumResponse};
use uuid::Uuid;

use crate::api::context::{RequestContext, text};
use crate::api::distinct::distinct;

const TOPIC: &str = "__cluster_metadata";

pub(crate) async fn handle(
    context: &RequestContext,
    request: DescribeQuorumRequest,
) -> DescribeQuorumResponse {
    let quorum = context.broker.metadata.describe_quorum().await;
    // Skip duplicates, because each entry is much larger in the response than in the request.
    let topics = distinct(request.topics, |topic| topic.topic_name.clone()).map(|topic| {
        let is_quorum = |index: i32| topic.topic_name.as_str() == TOPIC && index == 0;
        let partitions = distinct(&topic.partitions, |requested| requested.partition_index);
        let partitions = partitions.map(|requested| {
            let partition = if is_quorum(requested.partition_index) {
                describe(context, &quorum)
            } else {
                PartitionData::default()
                    .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
                    .with_leader_id((-1).into())
            };
            partition.with_partition_index(requested.partition_index)
        });
        let partitions = partitions.collect();
        TopicData::default()
            .with_topic_name(topic.topic_name)
            .with_partitions(partitions)
    });
    let response = DescribeQuorumResponse::default().with_topics(topics.collect());
    if context.version() < 2 {
        return response;
    }
    let nodes = quorum.voters.iter().filter_map(|voter| {
        let (host, port) = voter.address.as_ref()?.rsplit_once(':')?;
        let listener = Listener::default()
            .with_name(text("CONTROLLER"))
            .with_host(text(host.trim_matches(['[', ']'])))
            .with_port(port.parse().ok()?);
        let node = Node::default().with_node_id(node_id(context, voter).into());
        Some(node.with_listeners(vec![listener]))
    });
    response.with_nodes(nodes.collect())
}

/// Returns the voter's node id. A standalone voter has no stored id, so this broker's id is used.
fn node_id(context: &RequestContext, voter: &QuorumVoter) -> i32 {
    voter.node_id.unwrap_or(context.broker.node_id).0
}

fn describe(context: &RequestContext, quorum: &QuorumState) -> PartitionData {
    let newest = quorum
        .voters
        .iter()
        .filter_map(|voter| voter.last_entry)
        .max();
    let replica = |voter: &QuorumVoter| replica(context, voter, newest);
    let (voters, observers): (Vec<_>, Vec<_>) = quorum.voters.iter().partition(|voter| voter.votes);
    let is_alone = quorum.voters.len() == 1;
    let leader = quorum.leader.or(is_alone.then_some(context.broker.node_id));
    PartitionData::default()
        .with_leader_id(leader.map_or(-1, |id| id.0).into())
        .with_leader_epoch(i32::try_from(quorum.epoch).unwrap_or(i32::MAX))
        .with_high_watermark(quorum.committed + 1)
        .with_current_voters(voters.into_iter().map(replica).collect())
        .with_observers(observers.into_iter().map(replica).collect())
}

/// Describes one voter. `newest` is the last entry of the longest log.
fn replica(context: &RequestContext, voter: &QuorumVoter, newest: Option<i64>) -> ReplicaState {
    let now_ms = context.broker.clock.now_ms();
    let heard_ago = voter
        .heard_ago
        .and_then(|ago| i64::try_from(ago.as_millis()).ok());
    let heard_ms = heard_ago.map_or(-1, |ago_ms| now_ms - ago_ms);
    let is_caught_up = voter.last_entry == newest;
    let mut replica = ReplicaState::default()
        .with_replica_id(node_id(context, voter).into())
        .with_log_end_offset(voter.last_entry.map_or(-1, |last| last + 1));
    if context.version() >= 1 {
        replica = replica
            .with_last_fetch_timestamp(heard_ms)
            .with_last_caught_up_timestamp(if is_caught_up { heard_ms } else { -1 });
    }
    if context.version() >= 2 {
        replica = replica.with_replica_directory_id(Uuid::from_u64_pair(voter.raft_id, 0));
    }
    replica
}
