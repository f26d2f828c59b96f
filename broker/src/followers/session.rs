//! The follower's side of a fetch session (KIP-227): after the first request, only what changed is named. Rules: F-40 to F-43.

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

/// A partition, and what to ask for.
pub(super) type Asked = (Arc<Partition>, FollowerPosition);

pub(super) fn key(partition: &Partition) -> Key {
    (partition.log.topic_id().0, partition.id.partition)
}

/// What the leader remembers of this follower.
#[derive(Debug, Default)]
pub(super) struct FetchSession {
    id: i32,
    /// Number of the next request; 0 asks for a session.
    epoch: i32,
    named: HashMap<Key, FollowerPosition>,
}

impl FetchSession {
    /// Begins anew: the leader may not have got the last request. The next request names the old session, which closes it.
    pub(super) fn reset(&mut self) {
        self.epoch = 0;
    }

    /// Asks for all partitions. Those that the leader knows with their position are not named. It answers after `longest` at the
    /// latest.
    pub(super) fn request(
        &mut self,
        asked: &[Asked],
        settings: &BrokerSettings,
        (broker_id, broker_epoch): (BrokerId, i64),
        longest: Option<Duration>,
    ) -> FetchRequest {
        if self.epoch == 0 {
            self.named.clear();
        }
        let mut topics: HashMap<Uuid, Vec<FetchPartition>> = HashMap::new();
        let mut now = HashMap::with_capacity(asked.len());
        for (partition, position) in asked {
            let key = key(partition);
            now.insert(key, *position);
            if self.named.get(&key) == Some(position) {
                continue;
            }
            let named = FetchPartition::default()
                .with_partition(key.1)
                .with_current_leader_epoch(position.leader_epoch)
                .with_fetch_offset(position.offset)
                .with_last_fetched_epoch(position.last_epoch)
                .with_log_start_offset(position.log_start)
                .with_partition_max_bytes(settings.replica_fetch_max_bytes);
            topics.entry(key.0).or_default().push(named);
        }
        let mut forgotten: HashMap<Uuid, Vec<i32>> = HashMap::new();
        for (topic, partition) in self.named.keys().filter(|key| !now.contains_key(*key)) {
            forgotten.entry(*topic).or_default().push(*partition);
        }
        self.named = now;
        let wait_ms = i64::from(settings.replica_fetch_wait_max_ms);
        let longest_ms = longest.map_or(wait_ms, |time| time.as_millis() as i64 + 1);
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
            .with_max_wait_ms(wait_ms.min(longest_ms) as i32)
            .with_min_bytes(settings.replica_fetch_min_bytes)
            .with_max_bytes(settings.replica_fetch_response_max_bytes)
            .with_session_id(self.id)
            .with_session_epoch(self.epoch)
            .with_topics(topics.collect())
            .with_forgotten_topics_data(forgotten.collect())
    }

    /// Notes the answer to the last request. False: the leader has forgotten the session, and answered nothing.
    pub(super) fn accepts(&mut self, response: &FetchResponse) -> bool {
        if response.error_code != ErrorCode::None.code() {
            self.reset();
            return false;
        }
        if self.epoch == 0 {
            self.id = response.session_id;
        }
        // Without a session each request names everything.
        self.epoch = match self.id {
            0 => 0,
            _ if self.epoch == i32::MAX => 1,
            _ => self.epoch + 1,
        };
        true
    }
}
