//! Moves one member towards its target assignment. A member first gives up partitions, and gets a
//! new one only after the previous owner has released it.
//!
//! Rules: N-23, N-24, N-25.

use std::sync::Arc;

use super::group::ConsumerGroup;
use super::member::{Member, may_own_any};
use super::messages::TopicPartitions;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::records::{Current, Held, MemberState, Target};

impl ConsumerGroup {
    /// Takes the member's next step. `owned` is what the member has just reported. Returns true if
    /// the assigned partitions changed.
    pub(super) fn reconcile(
        &mut self,
        id: &Arc<str>,
        owned: Option<&TopicPartitions>,
        has_new_subscription: bool,
        context: &mut Context<'_>,
    ) -> bool {
        let Some(member) = self.members.get(id) else {
            return false;
        };
        if may_own_any(owned, &member.current.revoking) {
            // A member that used the classic protocol until now may have no deadline yet.
            if !context.timers.is_set(&member.step_timer(&self.id)) {
                member.restart_step(&self.id, context);
            }
            return false;
        }
        let is_done = member.is_reconciled(self.target.epoch) && member.current.revoking.is_empty();
        if is_done && !has_new_subscription {
            return false;
        }
        let next = self.next_step(member, owned, context.cluster);
        if next == member.current {
            return false;
        }
        if next.state == MemberState::Unrevoked {
            member.restart_step(&self.id, context);
        } else {
            context.timers.cancel(&member.step_timer(&self.id));
        }
        let is_changed = !next.assigned.keys().eq(member.current.assigned.keys());
        self.set_current(id, next);
        is_changed
    }

    /// The member has confirmed that it no longer owns the partitions in `revoking`.
    fn next_step(
        &self,
        member: &Member,
        owned: Option<&TopicPartitions>,
        cluster: &dyn Cluster,
    ) -> Current {
        let current = &member.current;
        let wanted = self.wanted(member, cluster);
        let (mut assigned, revoking): (Held, Held) =
            (current.assigned.iter()).partition(|(partition, _)| wanted.contains(partition));
        if may_own_any(owned, &revoking) {
            return Current {
                epoch: current.epoch,
                previous_epoch: current.epoch,
                state: MemberState::Unrevoked,
                assigned,
                revoking,
            };
        }
        for partition in &wanted {
            if !self.owned.contains(partition) || current.revoking.contains_key(partition) {
                assigned.insert(*partition, self.target.epoch);
            }
        }
        Current {
            epoch: self.target.epoch,
            previous_epoch: current.epoch,
            state: match assigned.len() == wanted.len() {
                true => MemberState::Stable,
                false => MemberState::Unreleased,
            },
            assigned,
            revoking: Held::new(),
        }
    }

    /// Returns the member's target without the topics that it has unsubscribed from, or that were
    /// deleted, since the assignor ran.
    fn wanted(&self, member: &Member, cluster: &dyn Cluster) -> Target {
        let subscription = &member.details.subscription;
        let wanted = member.target.iter().filter(|(topic, _)| {
            let name = cluster.topic_name(*topic);
            name.is_some_and(|name| self.includes(subscription, name))
        });
        wanted.copied().collect()
    }

    /// Returns true if another member still owns a partition of this member's target.
    pub(super) fn awaits_release(&self, member: &Member) -> bool {
        let assigned = &member.current.assigned;
        let mut target = member.target.iter();
        target.any(|partition| !assigned.contains_key(partition) && self.owned.contains(partition))
    }
}
