//! Builds the requests of a follower's fetch session. Rules: F-40 to F-43.

use std::collections::HashMap;
use std::time::Duration;

use strandline_client::session::Session;
use strandline_config::BrokerSettings;
use strandline_hosting::FollowerPosition;
use strandline_types::BrokerId;
use strandline_wire::messages::fetch_request::{
    FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, ReplicaState,
};
use strandline_wire::messages::{self as m};
use uuid::Uuid;

use crate::replication::followed::Key;

pub(super) type FetchSession = Session<Key, FollowerPosition>;

/// Builds a fetch request with the changes since the last one. `max_wait` limits how long the
/// leader may wait. `round_bytes` replaces the limit of each partition.
pub(super) fn request(
    session: &mut FetchSession,
    settings: &BrokerSettings,
    broker_id: BrokerId,
    broker_epoch: i64,
    max_wait: Option<Duration>,
    round_bytes: Option<i32>,
) -> FetchRequest {
    let mut topics: HashMap<Uuid, Vec<FetchPartition>> = HashMap::new();
    let mut forgotten: HashMap<Uuid, Vec<i32>> = HashMap::new();
    let (request, changes) = session.take_changes();
    for (key, position) in changes {
        let Some(position) = position else {
            forgotten.entry(key.0).or_default().push(key.1);
            continue;
        };
        let log_start = match position.is_uncompared() || position.may_lack_marker {
            true => position.offset + 1,
            false => position.log_start,
        };
        // The leader remembers which high watermark it has sent, so the request need not change with it.
        let high_watermark = if position.has_consumers { -1 } else { i64::MAX };
        let sent = FetchPartition::default()
            .with_partition(key.1)
            .with_current_leader_epoch(position.leader_epoch)
            .with_fetch_offset(position.offset)
            .with_last_fetched_epoch(position.last_epoch)
            .with_log_start_offset(log_start)
            .with_high_watermark(high_watermark)
            .with_partition_max_bytes(round_bytes.unwrap_or(settings.replica_fetch_max_bytes));
        topics.entry(key.0).or_default().push(sent);
    }
    let wait_ms = i64::from(settings.replica_fetch_wait_max_ms);
    let max_wait_ms = max_wait.map_or(wait_ms, |time| time.as_millis() as i64 + 1);
    let topics = topics.into_iter().map(|(id, partitions)| {
        FetchTopic::default()
            .with_topic_id(id)
            .with_partitions(partitions)
    });
    let forgotten = forgotten.into_iter().map(|(id, partitions)| {
        ForgottenTopic::default()
            .with_topic_id(id)
            .with_partitions(partitions)
    });
    let replica = ReplicaState::default()
        .with_replica_id(m::BrokerId(broker_id.0))
        .with_replica_epoch(broker_epoch);
    request
        .with_replica_state(replica)
        .with_max_wait_ms(wait_ms.min(max_wait_ms) as i32)
        .with_min_bytes(settings.replica_fetch_min_bytes)
        .with_max_bytes(settings.replica_fetch_response_max_bytes)
        .with_topics(topics.collect())
        .with_forgotten_topics_data(forgotten.collect())
}
