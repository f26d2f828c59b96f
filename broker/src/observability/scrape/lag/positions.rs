//! Collects the offsets of this broker's groups. The start offsets of share groups come from the
//! coordinators of their state.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_group_coordinator::{GroupState, GroupSummary};
use strandline_hosting::FirstUnread;
use strandline_share::{ShareKey, StateRequest, StateSummary};
use strandline_types::{Offset, TopicId};

use crate::broker::Broker;

/// With the two requests to the leaders, this must fit into Prometheus's default timeout of 10 s.
const STATE_TIMEOUT: Duration = Duration::from_secs(2);
const DAY_MS: i64 = 86_400_000;

/// A group that this broker coordinates.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) id: Arc<str>,
    pub(crate) state: GroupState,
    /// `classic`, `consumer` or `share`.
    pub(crate) group_type: &'static str,
    pub(crate) members: usize,
    /// The whole days without a member or a commit.
    pub(super) idle_days: i64,
    /// Sorted by topic.
    pub(crate) positions: Vec<Position>,
    /// The number of committed offsets that did not fit into the page.
    pub(crate) omitted: usize,
}

impl Group {
    pub(crate) fn is_share(&self) -> bool {
        self.group_type == "share"
    }
}

/// The progress of a group in one partition.
#[derive(Debug)]
pub(crate) struct Position {
    pub(crate) topic: Arc<str>,
    pub(super) topic_id: TopicId,
    pub(crate) partition: i32,
    /// The committed offset, or a share group's start offset. `None` if its state is unavailable.
    pub(crate) offset: Option<Offset>,
    /// The number of later offsets that a share group has completed.
    complete: i64,
    pub(super) high_watermark: Option<Offset>,
    pub(super) first_unread: FirstUnread,
}

impl Position {
    pub(super) fn new(
        topic: Arc<str>,
        topic_id: TopicId,
        partition: i32,
        offset: Option<Offset>,
    ) -> Self {
        Self {
            topic,
            topic_id,
            partition,
            offset,
            complete: 0,
            high_watermark: None,
            first_unread: FirstUnread::Unknown,
        }
    }

    /// Returns the lag in offsets, as Kafka's tools compute it.
    pub(crate) fn lag(&self) -> Option<i64> {
        Some(
            (self.high_watermark? - self.offset?)
                .saturating_sub(self.complete)
                .max(0),
        )
    }

    pub(crate) fn lag_ms(&self, now_ms: i64) -> Option<i64> {
        match self.first_unread {
            FirstUnread::At(timestamp) => Some(now_ms.saturating_sub(timestamp).max(0)),
            FirstUnread::Nothing => Some(0),
            FirstUnread::Unknown => None,
        }
    }
}

/// Returns the groups without their lag. It leaves out deleted topics.
pub(super) async fn collect(broker: &Broker) -> Vec<Group> {
    let summaries = broker.groups.summaries();
    let image = broker.image();
    let now_ms = broker.clock.now_ms();
    let mut states = share_states(broker, &summaries).await.into_iter();
    let group = |group: GroupSummary| {
        let committed = group
            .offsets
            .into_iter()
            .filter_map(|(topic, partition, offset)| {
                let id = image.topics().by_name(&topic)?.id();
                Some(Position::new(topic, id, partition, Some(offset)))
            });
        let shared = group
            .share_partitions
            .into_iter()
            .filter_map(|(id, partition)| {
                let state = states.next().flatten();
                let topic = image.topics().by_id(id)?.name().as_str().into();
                let mut at = Position::new(topic, id, partition, None);
                if let Some(state) = state {
                    // The first fetch chooses the start offset. There is no lag until then.
                    at.offset = Some(state.start_offset?);
                    at.complete = state.complete_count.max(0);
                }
                Some(at)
            });
        let mut positions = Vec::from_iter(committed.chain(shared));
        positions.sort_by(|a, b| a.topic.cmp(&b.topic));
        Group {
            id: group.id,
            state: group.state,
            group_type: group.group_type,
            members: group.members,
            idle_days: group.idle_since_ms.map_or(0, |since_ms| {
                now_ms.saturating_sub(since_ms).max(0) / DAY_MS
            }),
            positions,
            omitted: 0,
        }
    };
    summaries.into_iter().map(group).collect()
}

/// Returns the state of each share partition, in the order of the groups.
async fn share_states(broker: &Broker, groups: &[GroupSummary]) -> Vec<Option<StateSummary>> {
    let mut requests = Vec::new();
    for group in groups {
        for &(topic_id, partition) in &group.share_partitions {
            let key = ShareKey {
                group_id: Arc::clone(&group.id),
                topic_id,
                partition,
            };
            // Each has its own timeout, so that a failed coordinator hides only its partitions.
            requests.push(async move {
                let call = broker.share_states.call_one(&key, &StateRequest::Describe);
                broker.clock.timeout(STATE_TIMEOUT, call).await.ok()?.ok()
            });
        }
    }
    join_all(requests).await
}
