//! The follower's side of a fetch session (KIP-227). After the first request, only changes are
//! sent. Rules: F-40 to F-43.

use std::collections::{HashMap, HashSet};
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

pub(super) fn key(partition: &Partition) -> Key {
    (partition.log.topic_id().0, partition.id.partition)
}

/// The follower's copy of the session state that the leader keeps.
#[derive(Debug, Default)]
pub(super) struct FetchSession {
    id: i32,
    /// Epoch of the next request. 0 requests a new session.
    epoch: i32,
    /// The positions that the leader has after the next request.
    positions: HashMap<Key, FollowerPosition>,
    /// The partitions that the next request must list or forget.
    changed: HashSet<Key>,
}

impl FetchSession {
    /// Starts a new session, because the leader may have missed the last request. The next request
    /// carries the old session id, which closes that session.
    pub(super) fn reset(&mut self) {
        self.epoch = 0;
    }

    /// Returns `true` if the next request lists all partitions. The caller must then set the position
    /// of each, because this forgets the old positions.
    pub(super) fn begin_request(&mut self) -> bool {
        if self.epoch == 0 {
            self.positions.clear();
            self.changed.clear();
        }
        self.epoch == 0
    }

    /// Sets the position to fetch a partition from. `None` removes it from the session.
    pub(super) fn set(&mut self, key: Key, position: Option<FollowerPosition>) {
        let before = match position {
            Some(position) => self.positions.insert(key, position),
            None => self.positions.remove(&key),
        };
        if before != position {
            self.changed.insert(key);
        }
    }

    pub(super) fn position(&self, key: &Key) -> Option<&FollowerPosition> {
        self.positions.get(key)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.positions.is_empty()
    }

    /// Builds a fetch request with the changes since the last one. `max_wait` limits how long the
    /// leader may wait.
    pub(super) fn request(
        &mut self,
        settings: &BrokerSettings,
        (broker_id, broker_epoch): (BrokerId, i64),
        max_wait: Option<Duration>,
    ) -> FetchRequest {
        let mut topics: HashMap<Uuid, Vec<FetchPartition>> = HashMap::new();
        let mut forgotten: HashMap<Uuid, Vec<i32>> = HashMap::new();
        for key in std::mem::take(&mut self.changed) {
            let Some(position) = self.positions.get(&key) else {
                forgotten.entry(key.0).or_default().push(key.1);
                continue;
            };
            let sent = FetchPartition::default()
                .with_partition(key.1)
                .with_current_leader_epoch(position.leader_epoch)
                .with_fetch_offset(position.offset)
                .with_last_fetched_epoch(position.last_epoch)
                .with_log_start_offset(position.log_start)
                .with_partition_max_bytes(settings.replica_fetch_max_bytes);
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
