//! Leader hints in error responses, which let clients find a new leader without a Metadata request
//! (KIP-951). Rules: P-9, F-24.

use std::collections::BTreeSet;

use strandline_types::{BrokerId, TopicId};
use strandline_wire::{ErrorCode, LeaderIdAndEpoch, NodeEndpoint};
use uuid::Uuid;

use crate::api::context::RequestContext;

/// The leaders referred to in one response.
#[derive(Debug, Default)]
pub(super) struct LeaderHints {
    named: BTreeSet<BrokerId>,
    omits_this_broker: bool,
}

impl LeaderHints {
    /// Creates the hints of a fetch. Unlike in Kafka, they do not name this broker if the consumer
    /// may have chosen it as a follower.
    ///
    /// After a follower's error, librdkafka starts moving the partition to the old leader. If it
    /// learns during that move that the follower now leads, it stays with the old leader, even if
    /// that broker has no replica. Without the hint, it has a Metadata request's time to finish.
    pub(super) fn for_fetch(may_read_from_followers: bool) -> Self {
        Self {
            named: BTreeSet::new(),
            omits_this_broker: may_read_from_followers,
        }
    }

    /// Returns the leader of a partition that failed with `code`, if the client can reach it.
    pub(super) fn leader(
        &mut self,
        context: &RequestContext,
        code: ErrorCode,
        topic: &str,
        topic_id: Uuid,
        index: i32,
    ) -> Option<LeaderIdAndEpoch> {
        let is_elsewhere = matches!(
            code,
            ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch
        );
        if !is_elsewhere {
            return None;
        }
        let image = context.broker.image();
        let topic = match topic_id {
            id if id.is_nil() => image.topics().by_name(topic),
            id => image.topics().by_id(TopicId(id)),
        };
        let partition = topic?.partition(index)?;
        let leader = partition.leader?;
        if leader == context.broker.node_id
            && (self.omits_this_broker || context.broker.last_contact.has_session_expired())
        {
            return None;
        }
        let broker = image.cluster().broker(leader);
        context.endpoint(broker.filter(|broker| broker.is_alive())?)?;
        self.named.insert(leader);
        Some(LeaderIdAndEpoch {
            leader_id: leader.0,
            leader_epoch: partition.leader_epoch,
        })
    }

    /// Returns the addresses of the collected leaders.
    pub(super) fn endpoints(self, context: &RequestContext) -> Vec<NodeEndpoint> {
        if self.named.is_empty() {
            return Vec::new();
        }
        let image = context.broker.image();
        let named = self.named.into_iter();
        let endpoint = |id: BrokerId| {
            let broker = image.cluster().broker(id)?;
            let (host, port) = context.endpoint(broker)?;
            Some(NodeEndpoint {
                node_id: id.0,
                host,
                port: port.into(),
                rack: broker.rack.clone(),
            })
        };
        named.filter_map(endpoint).collect()
    }
}
