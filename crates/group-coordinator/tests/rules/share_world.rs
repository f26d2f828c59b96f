//! A shard with a simulated share coordinator, and the requests of share groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_coordinator::{Machine, RequestId};
use strandline_group_coordinator::{
    DeleteGroupRequest, GroupError, Reply, Request, ShareHeartbeatRequest, ShareOffsetsChange,
    ShareOffsetsRequest, StateAction, StateChange,
};
use strandline_types::{Offset, TopicId};

use crate::harness::{GROUP, Harness};

pub(crate) struct World {
    pub(crate) h: Harness,
    /// The start offset of each partition that has state.
    pub(crate) states: BTreeMap<(TopicId, i32), Option<Offset>>,
}

impl World {
    pub(crate) fn new(partitions: i32) -> Self {
        Self {
            h: Harness::new().with_topic(partitions),
            states: BTreeMap::new(),
        }
    }

    /// Carries out the first `count` changes of the pending action, and fails the others.
    pub(crate) fn serve(&mut self, count: usize) -> Option<StateAction> {
        let mut actions = self.h.shard.take_actions();
        let action = actions.pop()?;
        assert_eq!(actions, [], "a group has one action at a time");
        for (partition, change) in action.changes.iter().take(count) {
            match *change {
                StateChange::Ensure(start) => _ = self.states.entry(*partition).or_insert(start),
                StateChange::Reset(start) => _ = self.states.insert(*partition, Some(start)),
                StateChange::Delete => _ = self.states.remove(partition),
            }
        }
        let failed = action
            .changes
            .iter()
            .skip(count)
            .map(|change| change.0)
            .collect();
        let effects = self.h.shard.on_state_result(&action, &failed, self.h.now);
        self.h.carry_out(effects);
        Some(action)
    }

    pub(crate) fn serve_all(&mut self) {
        while self.serve(usize::MAX).is_some() {}
    }

    /// Returns the member epoch, and the partition indexes if the response has an assignment.
    pub(crate) fn beat(&mut self, request: Request) -> Result<(i32, Option<Vec<i32>>), GroupError> {
        let id = self.h.send(request);
        let Reply::ShareHeartbeat(reply) = self.h.reply(id) else {
            panic!("not a share heartbeat")
        };
        let reply = reply.map_err(|rejection| rejection.error)?;
        let indexes = reply
            .assignment
            .map(|topics| topics.into_iter().flat_map(|topic| topic.1).collect());
        Ok((reply.member_epoch, indexes))
    }

    /// Joins and waits for the states. Returns the epoch and the partition indexes.
    pub(crate) fn join(&mut self, member: &str, topics: &[&str]) -> (i32, Vec<i32>) {
        let (epoch, _) = self.beat(beat(member, 0, topics)).unwrap();
        self.serve_all();
        let (epoch, indexes) = self.beat(beat(member, epoch, topics)).unwrap();
        (epoch, indexes.unwrap())
    }

    /// Leaves an empty group with state for the topic `t`.
    pub(crate) fn visit(&mut self) {
        self.join("visitor", &["t"]);
        assert_eq!(self.beat(beat("visitor", -1, &[])), Ok((-1, None)));
    }

    /// Returns the skipped topics of a reset or a deletion.
    pub(crate) fn outcome(&mut self, id: RequestId) -> Result<BTreeSet<TopicId>, GroupError> {
        match self.h.reply(id) {
            Reply::ShareOffsets(outcome) => outcome.map_err(|rejection| rejection.error),
            Reply::DeleteGroup(outcome) => outcome.map(|()| BTreeSet::new()),
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn run(&mut self, request: Request) -> Result<BTreeSet<TopicId>, GroupError> {
        let id = self.h.send(request);
        self.serve_all();
        self.outcome(id)
    }

    /// Deletes a topic, so that it can be undeleted.
    pub(crate) fn delete_topic(&mut self, name: &str) {
        let cluster = &mut self.h.cluster;
        cluster.kept.extend(cluster.topics.get(name).copied());
        self.h.set_topic(name, 0);
    }

    pub(crate) fn undelete_as(&mut self, name: &str) {
        let cluster = &mut self.h.cluster;
        if !cluster.topics.contains_key(name)
            && let Some(topic) = cluster.kept.pop_last()
        {
            cluster.topics.insert(name.to_owned(), topic);
            cluster.version += 1;
            self.h.shard.set_cluster(Arc::new(cluster.clone()));
        }
    }

    pub(crate) fn starts(&self) -> Vec<Option<Offset>> {
        self.states.values().copied().collect()
    }
}

/// Without topics, the subscription is unchanged.
pub(crate) fn beat(member: &str, member_epoch: i32, topics: &[&str]) -> Request {
    let names = topics.iter().map(|topic| (*topic).to_owned());
    Request::ShareHeartbeat(ShareHeartbeatRequest {
        group_id: GROUP.to_owned(),
        member_id: member.to_owned(),
        member_epoch,
        topic_names: (!topics.is_empty()).then(|| names.collect()),
        ..ShareHeartbeatRequest::default()
    })
}

pub(crate) fn reset(topic: TopicId, partition: i32, offset: Offset) -> Request {
    offsets(ShareOffsetsChange::Alter(
        [((topic, partition), offset)].into(),
    ))
}

pub(crate) fn delete_offsets(topic: TopicId) -> Request {
    offsets(ShareOffsetsChange::Delete([topic].into()))
}

pub(crate) fn delete_group() -> Request {
    Request::DeleteGroup(DeleteGroupRequest {
        group_id: GROUP.to_owned(),
    })
}

fn offsets(change: ShareOffsetsChange) -> Request {
    Request::ShareOffsets(ShareOffsetsRequest {
        group_id: GROUP.to_owned(),
        change,
    })
}
