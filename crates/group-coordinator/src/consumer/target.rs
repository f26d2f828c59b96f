//! Decides when a consumer group needs a new target assignment, and computes it.
//!
//! Rules: N-3, N-22, N-26.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use strandline_types::TopicId;

use super::assignor::Assignor;
use super::group::ConsumerGroup;
use super::messages::{MatchedTopics, Rejection};
use crate::cluster::Cluster;
use crate::config::GroupConfig;
use crate::consumer::assignor::problem::{Problem, Subscriber};
use crate::context::Context;
use crate::rebalances::{Cause, RebalanceReason};
use crate::records::{ConsumerKey, Details, Epoch, Subscription};
use crate::subscription_limit::{check_room, distinct};

impl ConsumerGroup {
    /// Stores what a member has said, and bumps the group epoch if that can change the target.
    /// Returns true if the member's subscription changed.
    pub(super) fn update_member(
        &mut self,
        id: &Arc<str>,
        details: Details,
        matched: Option<MatchedTopics>,
        client_reason: Option<&str>,
        context: &mut Context<'_>,
    ) -> bool {
        let Some(old) = self.members.get(id).map(|member| &member.details) else {
            return false;
        };
        let is_new_vote = old.assignor != details.assignor;
        let old_assignor = is_new_vote.then(|| self.assignor(context.config));
        let old = &old.subscription;
        let new = Arc::clone(&details.subscription);
        // After a failover, each member gets its viewer back. That alone needs no new target.
        let is_new_viewer =
            old.viewer != new.viewer && old.regex == new.regex && old.names == new.names;
        let old_topics = is_new_viewer.then(|| self.matched(old).cloned());
        let is_shared = self.matched(&new).is_some();
        let mut has_new_subscription = self.set_details(id, details);
        let mut has_new_matches =
            matched.is_some_and(|matched| self.set_matches(&new, matched, context.now_ms));
        if let Some(old_topics) = old_topics {
            has_new_subscription = old_topics.as_ref() != self.matched(&new);
            has_new_matches &= is_shared;
        }
        if has_new_subscription
            || has_new_matches
            || old_assignor.is_some_and(|old| old != self.assignor(context.config))
        {
            self.bump_epoch();
            let member = &self.members[id];
            let reason = if member.current.epoch == 0 {
                RebalanceReason::Joined
            } else if has_new_subscription || is_new_vote {
                RebalanceReason::SubscriptionChanged
            } else {
                RebalanceReason::TopicsChanged
            };
            let cause = Cause::new(reason).with_client_reason(client_reason);
            context.note_rebalance(&self.id, cause.by(member.identity()));
        }
        has_new_subscription
    }

    /// Returns the assignor with the most votes. In a tie, the order of the setting decides.
    pub(super) fn assignor(&self, config: &GroupConfig) -> Assignor {
        let votes = |assignor: &&Assignor| {
            let members = self.members.values();
            let voters = members.filter(|m| m.details.assignor.as_deref() == Some(assignor.name()));
            Reverse(voters.count())
        };
        let winner = config.assignors.iter().min_by_key(votes);
        winner.copied().unwrap_or(Assignor::Uniform)
    }

    /// Runs the assignor if the members or the subscribed topics have changed, and its interval
    /// has passed.
    pub(super) fn update_target(&mut self, context: &mut Context<'_>) {
        let cluster = context.cluster;
        if self.epoch == self.target.epoch && self.checked_version != Some(cluster.version()) {
            self.checked_version = Some(cluster.version());
            let names = self.subscribed_topics().into_iter();
            if hash_topics(names.filter_map(|name| cluster.topic(name))) != self.topics_hash {
                self.bump_epoch();
                context.note_rebalance(&self.id, Cause::new(RebalanceReason::TopicsChanged));
            }
        }
        if self.epoch == self.target.epoch {
            return;
        }
        let interval_ms = i64::from(cluster.timing(&self.id).assignment_interval_ms);
        let now_ms = context.timers.now_ms();
        if (self.assigned_at_ms).is_some_and(|at_ms| now_ms - at_ms < interval_ms) {
            return;
        }
        let problem = self.problem(cluster);
        let targets = self.assignor(context.config).assign(&problem);
        self.topics_hash = hash_topics(problem.topics.into_iter());
        for (member, target) in self.members.values_mut().zip(targets) {
            if member.target != target {
                member.target = target;
                self.changed
                    .insert(ConsumerKey::Target(Arc::clone(&member.id)));
            }
        }
        self.target = Epoch {
            epoch: self.epoch,
            stamp: context.now_ms,
        };
        self.assigned_at_ms = Some(now_ms);
        self.checked_version = Some(cluster.version());
        self.changed
            .extend([ConsumerKey::Epoch, ConsumerKey::TargetEpoch]);
    }

    pub(crate) fn subscribed_topics(&self) -> BTreeSet<&str> {
        let subscriptions = self.subscriptions.keys();
        distinct(subscriptions.flat_map(|subscription| self.topics_of(subscription)))
    }

    /// Fails if no member has this subscription, and the group has no room for it in place of the
    /// member's old one.
    pub(super) fn check_subscription(&self, id: &str, new: &Subscription) -> Result<(), Rejection> {
        let old = self
            .members
            .get(id)
            .map(|member| &*member.details.subscription);
        if old.is_some_and(|old| std::ptr::eq(old, new)) || self.subscriptions.contains_key(new) {
            return Ok(());
        }
        let staying = (self.subscriptions.iter())
            .filter(|(known, members)| **members > 1 || old != Some(known));
        check_room(
            staying
                .map(|(known, _)| known.names.len() + self.matched(known).map_or(0, BTreeSet::len)),
        )
    }

    fn problem(&self, cluster: &dyn Cluster) -> Problem<'_> {
        let mut topics = Vec::new();
        let mut positions = HashMap::new();
        for name in self.subscribed_topics() {
            if let Some(topic) = cluster.topic(name) {
                positions.insert(name, topics.len());
                topics.push(topic);
            }
        }
        let mut subscriptions = Vec::new();
        // Members share their subscriptions, so the address identifies one.
        let mut by_address = HashMap::new();
        for subscription in self.subscriptions.keys() {
            by_address.insert(Arc::as_ptr(subscription), subscriptions.len());
            let names = self.topics_of(subscription);
            subscriptions.push(
                names
                    .filter_map(|name| positions.get(name).copied())
                    .collect(),
            );
        }
        let members = self.members.values().map(|member| Subscriber {
            subscription: by_address[&Arc::as_ptr(&member.details.subscription)],
            instance_id: member.details.instance_id.as_deref(),
            previous: &member.target,
        });
        Problem {
            topics,
            subscriptions,
            members: members.collect(),
        }
    }
}

/// Hashes ids and partition counts with FNV-1a, which is the same on every broker.
fn hash_topics(topics: impl Iterator<Item = (TopicId, i32)>) -> i64 {
    let mut hash = None;
    for (id, count) in topics {
        let hash = hash.get_or_insert(0xcbf2_9ce4_8422_2325_u64);
        for byte in id.0.into_bytes().into_iter().chain(count.to_be_bytes()) {
            *hash = (*hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
    hash.map_or(0, u64::cast_signed)
}
