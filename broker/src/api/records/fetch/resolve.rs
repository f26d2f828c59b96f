//! Finds and authorizes the partitions of a fetch.

use strandline_fetch_session::{ActivePartition, PartitionFetch};
use strandline_types::AclOperation::Read;
use strandline_types::TopicId;
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::RequestedPartition;
use crate::error_codes;

/// Looks up the partitions for every read, because an unknown topic id may become known (F-47). The
/// ACLs may change too, so the partitions of a session are authorized each time. A
/// `rejection` of the sender applies to all partitions.
pub(super) fn resolve(
    context: &RequestContext,
    partitions: Vec<ActivePartition>,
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
    let mut wanted: Vec<RequestedPartition> = Vec::with_capacity(partitions.len());
    let mut access = Ok(());
    for active in partitions {
        let key = &active.fetch.key;
        let previous = wanted.last().map(|previous| &previous.fetch.key);
        if previous.is_none_or(|last| last.topic_id != key.topic_id || last.topic != key.topic) {
            access = match rejection {
                Some(code) => Err(code),
                None if limits.is_follower => Ok(()),
                None => context.require_for_records(Read, &key.topic, key.topic_id),
            };
        }
        let partition = access.and_then(|()| find(&active.fetch));
        wanted.push(RequestedPartition::new(partition, active));
    }
    wanted
}
