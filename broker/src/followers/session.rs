//! The follower's side of a fetch session (KIP-227). After the first request, only changes are
//! sent. Rules: F-40 to F-43.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use strandline_config::BrokerSettings;
use strandline_hosting::{FollowerPosition, Partition};
use strandline_types::BrokerId;
use strandline_wire::ErrorCode;
use strandline_wire::messages::fetch_request::{
    FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, ReplicaState,
};
use strandline_wire::messages::{self as m, FetchResponse};
use uuid::Uuid;

/// Topic id and index of a partition.
pub(super) type Key = (Uuid, i32);

/// A partition and the position to fetch from.
pub(super) type FetchTarget = (Arc<Partition>, FollowerPosition);

pub(super) fn key(partition: &Partition) -> Key {
    (partition.log.topic_id().0, partition.id.partition)
}

/// The follower's copy of the session state that the leader keeps.
#[derive(Debug, Default)]
pub(super) struct FetchSession {
    id: i32,
    /// Epoch of the next request. 0 requests a new session.
    epoch: i32,
    sent: HashMap<Key, FollowerPosition>,
}

impl FetchSession {
    /// Starts a new session, because the leader may have missed the last request. The next request
    /// carries the old session id, which closes that session.
    pub(super) fn reset(&mut self) {
        self.epoch = 0;
    }

    /// Builds a fetch request for `targets`, leaving out partitions whose position the leader
    /// already knows. `max_wait` limits how long the leader may wait.
    pub(super) fn request(
        &mut self,
        targets: &[FetchTarget],
        settings: &BrokerSettings,
        (broker_id, broker_epoch): (BrokerId, i64),
        max_wait: Option<Duration>,
    ) -> FetchRequest {
        if self.epoch == 0 {
            self.sent.clear();
        }
        let mut topics: HashMap<Uuid, Vec<FetchPartition>> = HashMap::new();
        let mut current = HashMap::with_capacity(targets.len());
        for (partition, position) in targets {
            let key = key(partition);
            current.insert(key, *position);
            if self.sent.get(&key) == Some(position) {
                continue;
            }
            let sent = FetchPartition::default()
                .with_partition(key.1)
                .with_current_leader_epoch(position.leader_epoch)
                .with_fetch_offset(position.offset)
                .with_last_fetched_epoch(position.last_epoch)
                .with_log_start_offset(position.log_start)
                .with_partition_max_bytes(settings.replica_fetch_max_bytes);
            topics.entry(key.0).or_default().push(sent);
        }
        let mut forgotten: HashMap<Uuid, Vec<i32>> = HashMap::new();
        for (topic, partition) in self.sent.keys().filter(|key| !current.contains_key(*key)) {
            forgotten.entry(*topic).or_default().push(*partition);
        }
        self.sent = current;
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
        FetchRequest::default()
            .with_replica_state(replica)
            .with_max_wait_ms(wait_ms.min(max_wait_ms) as i32)
            .with_min_bytes(settings.replica_fetch_min_bytes)
            .with_max_bytes(settings.replica_fetch_response_max_bytes)
            .with_session_id(self.id)
            .with_session_epoch(self.epoch)
            .with_topics(topics.collect())
            .with_forgotten_topics_data(forgotten.collect())
    }

    /// Updates the session from a response. Returns `false` if the leader rejected the session, in
    /// which case the response has no data.
    pub(super) fn handle_response(&mut self, response: &FetchResponse) -> bool {
        if response.error_code != ErrorCode::None.code() {
            self.reset();
            return false;
        }
        if self.epoch == 0 {
            self.id = response.session_id;
        }
        // Without a session, each request lists all partitions.
        self.epoch = match self.id {
            0 => 0,
            _ if self.epoch == i32::MAX => 1,
            _ => self.epoch + 1,
        };
        true
    }
}
