//! The invariants of the group coordinator, which tests and simulators check between calls.
//!
//! Invariants: GC-1…GC-13.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::classic::ClassicGroup;
use crate::consumer::ConsumerGroup;
use crate::group::{Group, Protocol};
use crate::query::GroupState;
use crate::shard::GroupShard;
use crate::share::ShareGroup;
use crate::timers::{TimerKey, Timers};

/// An invariant that does not hold.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{id}: {claim} (group {group})")]
pub struct BrokenInvariant {
    /// The invariant's id.
    pub id: &'static str,
    /// The statement of the invariant.
    pub claim: &'static str,
    /// The group that violates it.
    pub group: String,
}

type Rule<G> = (&'static str, &'static str, fn(&G, &Timers) -> bool);

const CONSUMER_RULES: [Rule<ConsumerGroup>; 3] = [
    (
        "GC-9",
        "a partition has at most one owner, and the group knows the owned ones",
        owners_are_unique,
    ),
    (
        "GC-10",
        "member epoch <= target epoch <= group epoch",
        epochs_are_ordered,
    ),
    (
        "GC-11",
        "every member has a session, and a deadline for what it must revoke",
        members_have_timers,
    ),
];

const SHARE_RULES: [Rule<ShareGroup>; 2] = [
    (
        "GC-12",
        "a share group has no members during a reset or a deletion",
        |group, _| !group.is_busy() || group.members.by_id.is_empty(),
    ),
    (
        "GC-13",
        "every member of a share group has a session, and no epoch above the group's",
        share_members_are_valid,
    ),
];

const RULES: [Rule<ClassicGroup>; 7] = [
    (
        "GC-1",
        "the leader is a member, and every group with members has a leader",
        leader_is_member,
    ),
    (
        "GC-2",
        "Empty and Dead groups have no members; CompletingRebalance and Stable groups have members",
        members_match_state,
    ),
    (
        "GC-3",
        "a request is parked only in a state that will respond to it",
        parked_requests_match_state,
    ),
    (
        "GC-4",
        "every member and phase has a timer",
        required_timers_are_set,
    ),
    (
        "GC-5",
        "in CompletingRebalance and Stable, every member supports the chosen protocol",
        protocol_is_common,
    ),
    (
        "GC-6",
        "each instance id maps to the member that has it",
        instances_are_mapped,
    ),
    (
        "GC-7",
        "a pending id is not a member",
        pending_ids_are_not_members,
    ),
];

impl GroupShard {
    /// Checks every invariant of every group.
    ///
    /// # Errors
    /// Returns the first violated invariant.
    pub fn check(&self) -> Result<(), BrokenInvariant> {
        let (groups, timers) = self.state();
        for group in groups.values() {
            let broken = match &group.protocol {
                Protocol::Classic(classic) => first_broken(&RULES, classic, timers),
                Protocol::Consumer(consumer) => first_broken(&CONSUMER_RULES, consumer, timers),
                Protocol::Share(share) => first_broken(&SHARE_RULES, share, timers),
            };
            if let Some((id, claim)) = broken {
                let group = group.id.to_string();
                return Err(BrokenInvariant { id, claim, group });
            }
        }
        for key in timers.keys() {
            let (group_id, is_needed) = match key {
                TimerKey::OffsetExpiry | TimerKey::Growth => continue,
                TimerKey::Join(id)
                | TimerKey::Sync(id)
                | TimerKey::Member(id, _)
                | TimerKey::Step(id, _)
                | TimerKey::Action(id)
                | TimerKey::Rewrite(id) => {
                    let group = groups.get(id);
                    (id, group.is_some_and(|group| needs_timer(group, key)))
                }
            };
            if !is_needed {
                let claim = "every timer belongs to a current member or phase";
                return Err(BrokenInvariant {
                    id: "GC-8",
                    claim,
                    group: group_id.to_string(),
                });
            }
        }
        Ok(())
    }
}

fn first_broken<G>(
    rules: &[Rule<G>],
    group: &G,
    timers: &Timers,
) -> Option<(&'static str, &'static str)> {
    let broken = rules.iter().find(|(_, _, holds)| !holds(group, timers));
    broken.map(|(id, claim, _)| (*id, *claim))
}

fn owners_are_unique(group: &ConsumerGroup, _: &Timers) -> bool {
    let mut owned = BTreeSet::new();
    let mut partitions = group
        .members
        .values()
        .flat_map(|member| member.current.owned());
    partitions.all(|partition| owned.insert(*partition)) && owned == group.owned
}

fn epochs_are_ordered(group: &ConsumerGroup, _: &Timers) -> bool {
    let mut epochs = group.members.values().map(|member| member.current.epoch);
    epochs.all(|epoch| epoch <= group.target.epoch) && group.target.epoch <= group.epoch
}

fn members_have_timers(group: &ConsumerGroup, timers: &Timers) -> bool {
    group.members.values().all(|member| {
        // A classic member gets its deadline when a heartbeat tells it to rejoin.
        let needs_no_deadline = member.is_classic() || member.current.revoking.is_empty();
        timers.is_set(&TimerKey::Member(
            Arc::clone(&group.id),
            Arc::clone(&member.id),
        )) && (needs_no_deadline || timers.is_set(&member.step_timer(&group.id)))
    })
}

fn share_members_are_valid(group: &ShareGroup, timers: &Timers) -> bool {
    group.members.by_id.iter().all(|(id, member)| {
        timers.is_set(&TimerKey::Member(Arc::clone(&group.id), Arc::clone(id)))
            && (member.current.epoch..=group.members.epoch).contains(&group.members.target.epoch)
    })
}

fn needs_timer(group: &Group, key: &TimerKey) -> bool {
    match (&group.protocol, key) {
        (_, TimerKey::Rewrite(_)) => group.writer.is_failing() && !group.writer.is_idle(),
        (Protocol::Classic(classic), _) => classic_needs_timer(classic, key),
        (Protocol::Consumer(consumer), TimerKey::Member(_, id) | TimerKey::Step(_, id)) => {
            consumer.members.contains_key(id)
        }
        (Protocol::Share(share), TimerKey::Member(_, id)) => share.members.by_id.contains_key(id),
        (Protocol::Share(share), TimerKey::Action(_)) => !share.actions.is_in_progress(),
        (Protocol::Consumer(_) | Protocol::Share(_), _) => false,
    }
}

fn classic_needs_timer(group: &ClassicGroup, key: &TimerKey) -> bool {
    match key {
        TimerKey::Join(_) => group.state() == GroupState::PreparingRebalance,
        TimerKey::Sync(_) => {
            matches!(
                group.state(),
                GroupState::CompletingRebalance | GroupState::Stable
            )
        }
        TimerKey::Member(_, id) => group.members.contains_key(id) || group.pending.contains(id),
        TimerKey::OffsetExpiry
        | TimerKey::Growth
        | TimerKey::Step(..)
        | TimerKey::Action(_)
        | TimerKey::Rewrite(_) => false,
    }
}

fn leader_is_member(group: &ClassicGroup, _: &Timers) -> bool {
    match &group.leader {
        Some(leader) => group.members.contains_key(leader),
        None => group.members.is_empty(),
    }
}

fn members_match_state(group: &ClassicGroup, _: &Timers) -> bool {
    match group.state() {
        GroupState::Empty | GroupState::Dead => group.members.is_empty(),
        // All members may have left during the initial delay.
        GroupState::PreparingRebalance => {
            !group.members.is_empty() || group.initial_delay.is_some() || !group.pending.is_empty()
        }
        GroupState::CompletingRebalance | GroupState::Stable => !group.members.is_empty(),
        GroupState::Assigning | GroupState::Reconciling => false,
    }
}

fn parked_requests_match_state(group: &ClassicGroup, _: &Timers) -> bool {
    group.members.values().all(|member| match group.state() {
        GroupState::PreparingRebalance => member.parked_sync.is_none(),
        GroupState::CompletingRebalance => member.parked_join.is_none(),
        // A static member that rejoins a Stable group waits until its new member id is stored.
        GroupState::Stable => {
            member.parked_sync.is_none() && (member.parked_join.is_none() || member.is_static())
        }
        _ => true,
    })
}

fn required_timers_are_set(group: &ClassicGroup, timers: &Timers) -> bool {
    let ids = group.members.keys().chain(&group.pending);
    let mut sessions = ids.map(|id| TimerKey::Member(Arc::clone(&group.id), Arc::clone(id)));
    if !sessions.all(|key| timers.is_set(&key)) {
        return false;
    }
    match group.state() {
        GroupState::PreparingRebalance => timers.is_set(&TimerKey::Join(Arc::clone(&group.id))),
        GroupState::CompletingRebalance | GroupState::Stable => {
            group.members.values().all(|member| member.has_synced)
                || timers.is_set(&TimerKey::Sync(Arc::clone(&group.id)))
        }
        _ => true,
    }
}

fn protocol_is_common(group: &ClassicGroup, _: &Timers) -> bool {
    match group.state() {
        GroupState::CompletingRebalance | GroupState::Stable => {
            let protocol = group.protocol_name.as_deref().unwrap_or_default();
            group
                .members
                .values()
                .all(|member| member.supports(protocol))
        }
        _ => true,
    }
}

fn instances_are_mapped(group: &ClassicGroup, _: &Timers) -> bool {
    let mut members = group.members.iter();
    members.all(|(id, member)| {
        let holder = member
            .instance_id
            .as_deref()
            .map(|instance| group.static_member(instance));
        *id == member.id && holder.is_none_or(|holder| holder == Some(id))
    })
}

fn pending_ids_are_not_members(group: &ClassicGroup, _: &Timers) -> bool {
    group
        .pending
        .iter()
        .all(|id| !group.members.contains_key(id))
}
