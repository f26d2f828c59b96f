//! The members of a share group, with their epochs and assignments. Each method that changes stored
//! state notes the record's key.
//!
//! Rules: SG-3, SG-5.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::assignor::{self, Pools};
use crate::cluster::Cluster;
use crate::consumer::Rejection;
use crate::records::{
    Epoch, PartitionId, ShareCurrent, ShareDetails, ShareGroupKey, Target, by_topic,
};
use crate::subscription_limit::{check_room, distinct};

#[derive(Debug)]
pub(crate) struct Members {
    pub(crate) by_id: BTreeMap<Arc<str>, Member>,
    /// Grows with each change that needs a new target assignment.
    pub(crate) epoch: i32,
    /// The group epoch and the wall-clock time of the target assignment.
    pub(crate) target: Epoch,
    /// The keys whose records are out of date, until the writer takes them.
    pub(super) changed: BTreeSet<ShareGroupKey>,
}

#[derive(Debug, Default)]
pub(crate) struct Member {
    pub(super) details: ShareDetails,
    pub(super) target: Target,
    pub(crate) current: ShareCurrent,
}

struct Subscription<'a> {
    topics: &'a BTreeSet<String>,
    /// Their positions in the order of the ids.
    members: Vec<usize>,
}

impl Members {
    pub(super) fn new() -> Self {
        Self {
            by_id: BTreeMap::new(),
            epoch: 1,
            target: Epoch { epoch: 1, stamp: 0 },
            changed: [ShareGroupKey::Epoch, ShareGroupKey::TargetEpoch].into(),
        }
    }

    pub(super) fn bump_epoch(&mut self) {
        self.epoch = self.epoch.saturating_add(1);
        self.changed.insert(ShareGroupKey::Epoch);
    }

    /// Adds or updates a member. Returns true if its subscription has changed.
    pub(super) fn put(&mut self, id: &Arc<str>, mut details: ShareDetails) -> bool {
        let old = self.by_id.get(id).map(|member| &member.details);
        if old == Some(&details) {
            return false;
        }
        let is_changed = old.is_none_or(|old| old.topics != details.topics);
        let mut known = self.by_id.values().map(|member| &member.details.topics);
        if let Some(same) = known.find(|topics| **topics == details.topics) {
            details.topics = Arc::clone(same);
        }
        self.by_id.entry(Arc::clone(id)).or_default().details = details;
        self.changed.extend(ShareGroupKey::of_member(id));
        if is_changed {
            self.bump_epoch();
        }
        is_changed
    }

    pub(super) fn remove(&mut self, id: &Arc<str>) {
        self.by_id.remove(id);
        self.changed.extend(ShareGroupKey::of_member(id));
        self.bump_epoch();
    }

    /// Notes a use of a group without members. No member has a target then, so the time of the target
    /// assignment can store it.
    pub(super) fn note_use(&mut self, now_ms: i64) {
        if self.by_id.is_empty() {
            self.target.stamp = now_ms;
            self.changed.insert(ShareGroupKey::TargetEpoch);
        }
    }

    /// Returns the time at which the last member left, or of a later change of the offsets.
    pub(crate) fn unused_since_ms(&self) -> Option<i64> {
        Some(self.target.stamp).filter(|ms| *ms > 0 && self.by_id.is_empty())
    }

    /// Returns the topics that any member subscribes to.
    pub(super) fn topics(&self) -> BTreeSet<&str> {
        let subscriptions = self.subscriptions().into_iter();
        distinct(subscriptions.flat_map(|each| each.topics.iter().map(String::as_str)))
    }

    /// Fails if no member has this subscription, and the group has no room for it in place of the
    /// member's old one.
    pub(super) fn check_subscription(
        &self,
        id: &str,
        topics: &BTreeSet<String>,
    ) -> Result<(), Rejection> {
        let known = self.subscriptions();
        if known.iter().any(|each| each.topics == topics) {
            return Ok(());
        }
        let position = self.by_id.keys().position(|member| **member == *id);
        let staying = known
            .iter()
            .filter(|each| each.members != position.as_slice());
        check_room(staying.map(|each| each.topics.len()))
    }

    /// Members share equal subscriptions, so the address identifies one.
    fn subscriptions(&self) -> Vec<Subscription<'_>> {
        let mut all: Vec<Subscription<'_>> = Vec::new();
        for (position, member) in self.by_id.values().enumerate() {
            let topics = &*member.details.topics;
            match all
                .iter_mut()
                .find(|each| std::ptr::eq(each.topics, topics))
            {
                Some(same) => same.members.push(position),
                None => all.push(Subscription {
                    topics,
                    members: vec![position],
                }),
            }
        }
        all
    }

    /// Runs the assignor if the target is out of date.
    pub(super) fn assign(
        &mut self,
        partitions: &BTreeSet<PartitionId>,
        cluster: &dyn Cluster,
        now_ms: i64,
    ) {
        if self.target.epoch == self.epoch {
            return;
        }
        let subscriptions = self.subscriptions();
        let mut pools = Pools::new();
        for (topic, indexes) in by_topic(partitions.iter().copied()) {
            let Some(name) = cluster.topic_name(topic) else {
                continue;
            };
            let including = subscriptions
                .iter()
                .filter(|each| each.topics.contains(name));
            let mut subscribers = Vec::from_iter(including.flat_map(|each| &each.members).copied());
            subscribers.sort_unstable();
            pools
                .entry(subscribers)
                .or_default()
                .extend(indexes.into_iter().map(|index| (topic, index)));
        }
        let previous: Vec<_> = self.by_id.values().map(|member| &member.target).collect();
        let targets = assignor::assign(pools, &previous);
        for ((id, member), target) in self.by_id.iter_mut().zip(targets) {
            if member.target != target {
                member.target = target;
                self.changed.insert(ShareGroupKey::Target(Arc::clone(id)));
            }
        }
        self.target = Epoch {
            epoch: self.epoch,
            stamp: now_ms,
        };
        self.changed.insert(ShareGroupKey::TargetEpoch);
    }

    /// Moves a member to its target. The epoch that it has sent stays valid, because the response
    /// may be lost.
    pub(super) fn reconcile(&mut self, id: &Arc<str>, sent_epoch: i32) -> Option<&ShareCurrent> {
        let member = self.by_id.get_mut(id)?;
        if member.current.epoch != self.target.epoch {
            member.current = ShareCurrent {
                epoch: self.target.epoch,
                previous_epoch: sent_epoch,
                assigned: member.target.clone(),
            };
            self.changed.insert(ShareGroupKey::Current(Arc::clone(id)));
        }
        Some(&member.current)
    }
}
