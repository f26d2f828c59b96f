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
}

impl LeaderHints {
    /// Returns the leader of a partition that failed with `code`, if the client can reach it. As in
    /// Kafka, the leader may be this broker.
    pub(super) fn leader(
        &mut self,
        context: &RequestContext,
        code: ErrorCode,
        (topic, topic_id, index): (&str, Uuid, i32),
    ) -> Option<LeaderIdAndEpoch> {
        let is_elsewhere = matches!(
            code,
            ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch
        );
        if !is_elsewhere {
            return None;
        }
        let image = context.broker.metadata.image();
        let topic = match topic_id {
            id if id.is_nil() => image.topics().by_name(topic),
            id => image.topics().by_id(TopicId(id)),
        };
        let partition = topic?.partition(index)?;
        let leader = partition.leader?;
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
        let image = context.broker.metadata.image();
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
