//! Finds and authorizes the partitions of a fetch.

use strandline_types::AclOperation::Read;
use strandline_types::TopicId;
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::RequestedPartition;
use crate::error_codes;
use crate::fetch_session::{FetchContext, PartitionFetch};

/// Looks up the partitions on every fetch, because an unknown topic id may become known (F-47). The
/// ACLs may change too, so the partitions of a session are authorized each time. A
/// `rejection` of the sender applies to all partitions.
pub(super) fn resolve(
    context: &RequestContext,
    fetch: &FetchContext,
    limits: &Limits,
    rejection: Option<ErrorCode>,
) -> Vec<RequestedPartition> {
    let replicas = &context.broker.replicas;
    let find = |f: &PartitionFetch| {
        let found = if context.version() >= 13 {
            replicas.by_id(TopicId(f.key.topic_id), f.key.partition)
        } else {
            replicas.by_name(&f.key.topic, f.key.partition)
        };
        let found = found.or_else(|error| {
            let followed =
                || replicas.follower(&f.key.topic, TopicId(f.key.topic_id), f.key.partition);
            limits.has_rack.then(followed).flatten().ok_or(error)
        });
        found.map_err(error_codes::for_partition)
    };
    let is_same_topic = |a: &PartitionFetch, b: &PartitionFetch| {
        a.key.topic_id == b.key.topic_id && a.key.topic == b.key.topic
    };
    let mut wanted = Vec::with_capacity(fetch.partitions.len());
    for of_topic in fetch.partitions.chunk_by(is_same_topic) {
        let key = &of_topic[0].key;
        let access = match rejection {
            Some(code) => Err(code),
            None if limits.is_follower => Ok(()),
            None => context.require_for_records(Read, &key.topic, key.topic_id),
        };
        wanted.extend(of_topic.iter().map(|f| RequestedPartition {
            partition: access.and_then(|()| find(f)),
            fetch: f.clone(),
            is_throttled: false,
            read_replica: None,
        }));
    }
    wanted
}
