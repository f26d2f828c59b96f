//! A simulated cluster, and the requests of consumer groups for the harness.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use strandline_coordinator::RequestId;
use strandline_group_coordinator::{
    Cluster, ConsumerGroupDescription, ConsumerHeartbeatReply, ConsumerHeartbeatRequest,
    GroupError, MatchedTopics, OffsetCommitRequest, Reply, Request, ShareTiming, Timing,
    TopicPartitions, TopicPattern,
};
use strandline_types::TopicId;
use uuid::Uuid;

use crate::harness::{GROUP, Harness, REBALANCE_MS, SESSION_MS, commit, commit_topic};

pub(crate) const HEARTBEAT_MS: i32 = 1_000;
/// The id of the first topic that a test creates.
pub(crate) const T: TopicId = TopicId(Uuid::from_u128(1));

#[derive(Debug, Clone, Default)]
pub(crate) struct TestCluster {
    pub(crate) version: i64,
    /// The deleted topics that can be undeleted.
    pub(crate) kept: BTreeMap<TopicId, i32>,
    pub(crate) topics: BTreeMap<String, (TopicId, i32)>,
    pub(crate) assignment_interval_ms: i32,
    /// The stamp and the end of a rewind of all partitions of `T`.
    pub(crate) rewind: Option<(i64, i64)>,
    pub(crate) imported_until_ms: Option<i64>,
    /// The retention in ms of the topics whose offsets are extended.
    pub(crate) retentions: BTreeMap<String, i64>,
}

impl Cluster for TestCluster {
    fn version(&self) -> i64 {
        self.version
    }

    fn names_version(&self) -> i64 {
        self.version
    }

    fn topic(&self, name: &str) -> Option<(TopicId, i32)> {
        self.topics.get(name).copied()
    }

    fn topic_name(&self, id: TopicId) -> Option<&str> {
        let mut topics = self.topics.iter();
        topics.find_map(|(name, topic)| (topic.0 == id).then_some(name.as_str()))
    }

    fn is_purged(&self, id: TopicId) -> bool {
        self.topic_name(id).is_none() && !self.kept.contains_key(&id)
    }

    fn is_kept(&self, id: TopicId) -> bool {
        self.kept.contains_key(&id)
    }

    fn last_rewind(&self, id: TopicId) -> i64 {
        self.rewind.filter(|_| id == T).map_or(0, |rewind| rewind.0)
    }

    fn rewound_after(&self, stamp: i64) -> Vec<TopicId> {
        Vec::from_iter((self.last_rewind(T) > stamp).then_some(T))
    }

    fn lowest_end_after(&self, id: TopicId, _: i32, stamp: i64) -> Option<i64> {
        self.rewind
            .filter(|rewind| id == T && rewind.0 > stamp)
            .map(|rewind| rewind.1)
    }

    fn imported_until_ms(&self, _: &str) -> Option<i64> {
        self.imported_until_ms
    }

    fn record_retention_ms(&self, topic: &str) -> Option<i64> {
        self.retentions.get(topic).copied()
    }

    fn share_timing(&self, _: &str) -> ShareTiming {
        ShareTiming {
            session_timeout_ms: SESSION_MS as i32,
            heartbeat_interval_ms: HEARTBEAT_MS,
        }
    }

    fn timing(&self, _: &str) -> Timing {
        Timing {
            session_timeout_ms: SESSION_MS as i32,
            heartbeat_interval_ms: HEARTBEAT_MS,
            assignment_interval_ms: self.assignment_interval_ms,
        }
    }
}

impl Harness {
    /// Creates or grows a topic. With 0 partitions, deletes it.
    pub(crate) fn set_topic(&mut self, name: &str, partitions: i32) {
        self.cluster.version += 1;
        let id = TopicId(Uuid::from_u128(self.cluster.version as u128));
        let topics = &mut self.cluster.topics;
        topics.entry(name.to_owned()).or_insert((id, 0)).1 = partitions;
        topics.retain(|_, topic| topic.1 > 0);
        self.shard.set_cluster(Arc::new(self.cluster.clone()));
        if partitions == 0 {
            self.topics_deleted(&[name]);
        }
    }

    pub(crate) fn with_topic(mut self, partitions: i32) -> Self {
        self.set_topic("t", partitions);
        self
    }

    /// Matches the regular expression first, as the broker does. In tests, a viewer is a list of
    /// the topics that it may not describe.
    pub(crate) fn send_beat(&mut self, mut request: ConsumerHeartbeatRequest) -> RequestId {
        let names_version = self.cluster.version;
        let regex = self
            .shard
            .regex_to_match(&request, names_version, self.now.wall_ms);
        request.matched = regex.map(|regex| {
            let pattern = TopicPattern::new(&regex).unwrap();
            let names = self.cluster.topics.keys();
            let topics =
                names.filter(|name| pattern.matches(name) && !request.viewer.contains(*name));
            MatchedTopics {
                topics: topics.cloned().collect(),
                regex,
                names_version,
            }
        });
        self.send(Request::ConsumerHeartbeat(request))
    }

    pub(crate) fn beat_reply(
        &mut self,
        id: RequestId,
    ) -> Result<ConsumerHeartbeatReply, GroupError> {
        let Reply::ConsumerHeartbeat(outcome) = self.reply(id) else {
            panic!("not a consumer heartbeat")
        };
        outcome.map_err(|rejection| rejection.error)
    }

    /// Returns the member epoch, and the partition indexes if the response has an assignment.
    pub(crate) fn beat(
        &mut self,
        request: ConsumerHeartbeatRequest,
    ) -> Result<(i32, Option<Vec<i32>>), GroupError> {
        let id = self.send_beat(request);
        let reply = self.beat_reply(id)?;
        let indexes =
            |topics: TopicPartitions| topics.into_iter().flat_map(|topic| topic.1).collect();
        Ok((reply.member_epoch, reply.assignment.map(indexes)))
    }

    pub(crate) fn consumer_group(&self) -> ConsumerGroupDescription {
        self.shard.describe_consumer_group(GROUP).unwrap()
    }
}

/// Builds the heartbeat of a member that has nothing to report.
pub(crate) fn beat(member_id: &str, member_epoch: i32) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        group_id: GROUP.to_owned(),
        member_id: member_id.to_owned(),
        member_epoch,
        requires_member_id: true,
        ..ConsumerHeartbeatRequest::default()
    }
}

/// Builds the heartbeat of a member that owns these partitions of `t`.
pub(crate) fn owning(member_id: &str, epoch: i32, indexes: &[i32]) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        owned: Some(vec![(T, indexes.to_vec())]),
        ..beat(member_id, epoch)
    }
}

/// Builds the heartbeat of a member that joins and subscribes to `t`.
pub(crate) fn joining(member_id: &str) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        rebalance_timeout_ms: Some(REBALANCE_MS as i32),
        topic_names: Some(["t".to_owned()].into()),
        owned: Some(Vec::new()),
        ..beat(member_id, 0)
    }
}

pub(crate) fn of_instance(id: &str, request: ConsumerHeartbeatRequest) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        instance_id: Some(id.to_owned()),
        ..request
    }
}

/// Builds a version 9 commit for one partition of `t`.
pub(crate) fn member_commit(member_id: &str, epoch: i32, index: i32) -> OffsetCommitRequest {
    let mut topic = commit_topic("t", &[(index, 5)]);
    topic.id = Some(T);
    OffsetCommitRequest {
        supports_group_id_not_found: true,
        is_copy: false,
        topics: vec![topic],
        ..commit(epoch, member_id, 0)
    }
}

pub(crate) type Named = BTreeMap<String, BTreeSet<i32>>;

/// Encodes a subscription of the classic protocol, with the partitions that the member owns.
pub(crate) fn classic_subscription(topics: &BTreeSet<String>, owned: &Named) -> Bytes {
    let mut out = vec![0, 1];
    out.put_u32(topics.len() as u32);
    topics.iter().for_each(|name| put_name(&mut out, name));
    out.put_i32(-1);
    put_partitions(&mut out, owned);
    out.into()
}

pub(crate) fn classic_assignment(partitions: &Named) -> Bytes {
    let mut out = vec![0, 1];
    put_partitions(&mut out, partitions);
    out.put_i32(-1);
    out.into()
}

fn put_name(out: &mut Vec<u8>, name: &str) {
    out.put_u16(name.len() as u16);
    out.put_slice(name.as_bytes());
}

fn put_partitions(out: &mut Vec<u8>, partitions: &Named) {
    out.put_u32(partitions.len() as u32);
    for (name, indexes) in partitions {
        put_name(out, name);
        out.put_u32(indexes.len() as u32);
        indexes.iter().for_each(|index| out.put_i32(*index));
    }
}
