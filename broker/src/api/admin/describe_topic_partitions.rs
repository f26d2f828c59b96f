//! DescribeTopicPartitions (75), with pagination.

use strandline_metadata::{Image, TopicImage};
use strandline_types::AclOperation::Describe;
use strandline_types::{BrokerId, Resource, TopicName, is_internal_topic, size_or_zero};
use strandline_wire::ErrorCode;
use strandline_wire::messages::DescribeTopicPartitionsRequest;
use strandline_wire::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};

use crate::api::context::{RequestContext, text};
use crate::api::distinct::distinct;
use crate::api::security::authorized_operations;

pub(crate) async fn handle(
    context: &RequestContext,
    request: DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    if !has_valid_cursor(&request) {
        return invalid_request(&request);
    }
    let image = context.broker.image();
    let max_partitions = context.broker.config.max_request_partition_size_limit();
    let mut left = size_or_zero(request.response_partition_limit).clamp(1, max_partitions);
    let mut names: Vec<String> = if request.topics.is_empty() {
        image
            .topics()
            .iter()
            .filter(|t| context.may_quietly(Describe, Resource::topic(t.name())))
            .map(|t| t.name().to_string())
            .collect()
    } else {
        request
            .topics
            .iter()
            .map(|t| t.name.as_str().to_owned())
            .collect()
    };
    names.sort();
    names.dedup();
    let start = request.cursor.as_ref();
    if let Some(cursor) = start {
        names.retain(|n| n.as_str() >= cursor.topic_name.as_str());
    }
    let may_describe = |name: &String| context.may(Describe, Resource::topic(name));
    let (names, denied): (Vec<_>, Vec<_>) = names.into_iter().partition(may_describe);
    let mut response = DescribeTopicPartitionsResponse::default();
    for name in names {
        let first = match start {
            Some(c) if c.topic_name.as_str() == name => c.partition_index,
            _ => 0,
        };
        if left == 0 {
            response.next_cursor = Some(cursor(&name, first));
            break;
        }
        let operations = authorized_operations::of_topic(context, &name);
        let Some(topic) = image.topics().by_name(&name) else {
            response
                .topics
                .push(missing(&name).with_topic_authorized_operations(operations));
            continue;
        };
        let (described, next) = describe(&image, topic, first, left);
        left -= described.partitions.len();
        response
            .topics
            .push(described.with_topic_authorized_operations(operations));
        if let Some(next) = next {
            response.next_cursor = Some(cursor(&name, next));
            break;
        }
    }
    let denied = denied
        .iter()
        .map(|name| failed(name, ErrorCode::TopicAuthorizationFailed));
    response.topics.extend(denied);
    response
}

/// Checks that the cursor points to a requested topic. If all topics are requested, any name is
/// valid, because the cursor's topic may have been deleted.
fn has_valid_cursor(request: &DescribeTopicPartitionsRequest) -> bool {
    let Some(cursor) = &request.cursor else {
        return true;
    };
    let mut requested = request.topics.iter();
    let is_requested = request.topics.is_empty() || requested.any(|t| t.name == cursor.topic_name);
    is_requested && cursor.partition_index >= 0
}

/// Sets the error on each topic, because the response has no top-level error. If the request lists
/// no topics, the response is empty, as in Kafka.
fn invalid_request(request: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let topics = distinct(&request.topics, |t| t.name.as_str())
        .map(|t| failed(&t.name, ErrorCode::InvalidRequest));
    DescribeTopicPartitionsResponse::default().with_topics(topics.collect())
}

fn cursor(name: &str, partition: i32) -> Cursor {
    Cursor::default()
        .with_topic_name(text(name).into())
        .with_partition_index(partition)
}

fn missing(name: &str) -> DescribeTopicPartitionsResponseTopic {
    let code = match TopicName::new(name) {
        Ok(_) => ErrorCode::UnknownTopicOrPartition,
        Err(_) => ErrorCode::InvalidTopicException,
    };
    failed(name, code).with_is_internal(is_internal_topic(name))
}

fn failed(name: &str, code: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic::default()
        .with_error_code(code.code())
        .with_name(Some(text(name).into()))
        .with_topic_authorized_operations(authorized_operations::NOT_REQUESTED)
}

/// Describes up to `limit` partitions, starting at `first`. Also returns the next index if more
/// remain.
fn describe(
    image: &Image,
    topic: &TopicImage,
    first: i32,
    limit: usize,
) -> (DescribeTopicPartitionsResponseTopic, Option<i32>) {
    let ids = |list: &[BrokerId]| list.iter().map(|b| b.0.into()).collect::<Vec<_>>();
    let first = size_or_zero(first);
    let page = topic.partitions().iter().zip(0..).skip(first).take(limit);
    let partitions = page.map(|(p, index)| {
        let alive = p.leader.filter(|l| image.cluster().is_alive(*l));
        let (code, leader, epoch) = match alive {
            Some(leader) => (ErrorCode::None, leader.0, p.leader_epoch),
            None => (ErrorCode::LeaderNotAvailable, -1, -1),
        };
        let offline: Vec<BrokerId> = p
            .replicas
            .iter()
            .copied()
            .filter(|b| !image.cluster().is_alive(*b))
            .collect();
        DescribeTopicPartitionsResponsePartition::default()
            .with_error_code(code.code())
            .with_partition_index(index)
            .with_leader_id(leader.into())
            .with_leader_epoch(epoch)
            .with_replica_nodes(ids(&p.replicas))
            .with_isr_nodes(ids(&p.isr))
            // Empty, not null: the Java client of Kafka 4.4 does not expect null.
            .with_eligible_leader_replicas(Some(ids(p.eligible())))
            .with_last_known_elr(Some(vec![]))
            .with_offline_replicas(ids(&offline))
    });
    let partitions: Vec<_> = partitions.collect();
    let end = first + partitions.len();
    let next = (end < topic.partitions().len()).then(|| i32::try_from(end).unwrap_or(i32::MAX));
    let out = DescribeTopicPartitionsResponseTopic::default()
        .with_name(Some(text(topic.name().as_str()).into()))
        .with_topic_id(topic.id().0)
        .with_is_internal(topic.name().is_internal())
        .with_partitions(partitions);
    (out, next)
}
