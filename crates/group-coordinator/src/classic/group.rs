//! The state, members and leader of a classic group.
//!
//! Rules: G-1, G-5, G-8, G-20, G-22, G-71.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::member::Member;
use crate::error::GroupError;
use crate::query::GroupState;
use crate::records::GroupMetadata;
use strandline_coordinator::AppendToken;

/// The initial rebalance delay of a group that was Empty (G-5).
#[derive(Debug)]
pub(crate) struct InitialDelay {
    /// Length of the current delay.
    pub(crate) delay_ms: i64,
    /// Total time by which the delay can still be extended.
    pub(crate) remaining_ms: i64,
    /// True if a member joined during the current delay, which allows an extension.
    pub(crate) has_new_member: bool,
}

/// A classic group. A simple group (offsets without members) is represented as an Empty group
/// without a protocol type.
#[derive(Debug)]
pub(crate) struct ClassicGroup {
    pub(crate) id: Arc<str>,
    state: GroupState,
    /// Time of the last state change in ms since the Unix epoch. Old record versions do not store
    /// it (G-60).
    pub(crate) state_since_ms: Option<i64>,
    pub(crate) generation: i32,
    pub(crate) protocol_type: Option<String>,
    pub(crate) protocol_name: Option<String>,
    pub(crate) leader: Option<Arc<str>>,
    pub(crate) members: BTreeMap<Arc<str>, Member>,
    static_members: BTreeMap<String, Arc<str>>,
    /// Member ids that were returned with MEMBER_ID_REQUIRED and have not joined yet (G-3).
    pub(crate) pending: BTreeSet<Arc<str>>,
    pub(crate) initial_delay: Option<InitialDelay>,
    /// The append of the leader's assignment, while it is in progress.
    pub(crate) assignment_append: Option<AppendToken>,
    /// Topics that the current generation subscribes to. `None` means that the subscriptions are
    /// unknown and may include any topic (G-59).
    pub(super) subscribed: Option<BTreeSet<String>>,
    /// True if the log may contain a metadata record for this group.
    pub(crate) has_record: bool,
    next_joined_order: u64,
}

impl ClassicGroup {
    pub(crate) fn new(id: Arc<str>) -> Self {
        Self {
            id,
            state: GroupState::Empty,
            state_since_ms: None,
            generation: 0,
            protocol_type: None,
            protocol_name: None,
            leader: None,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            pending: BTreeSet::new(),
            initial_delay: None,
            assignment_append: None,
            subscribed: None,
            has_record: false,
            next_joined_order: 0,
        }
    }

    /// Restores a group from its record. A stored group with members is Stable (G-71).
    pub(crate) fn from_record(id: Arc<str>, record: GroupMetadata) -> Self {
        let mut group = Self::new(id);
        group.has_record = true;
        group.generation = record.generation;
        group.protocol_type = Some(record.protocol_type).filter(|name| !name.is_empty());
        group.state_since_ms =
            Some(record.current_state_timestamp_ms).filter(|since_ms| *since_ms >= 0);
        if !record.members.is_empty() {
            let protocol = record.protocol.unwrap_or_default();
            for member in record.members {
                group.add(Member::from_record(member, &protocol, 0));
            }
            group.protocol_name = Some(protocol);
            group.state = GroupState::Stable;
            let leader = record
                .leader
                .and_then(|leader| group.members.get_key_value(&*leader));
            if let Some((leader, _)) = leader {
                group.leader = Some(Arc::clone(leader));
            }
        }
        group.subscribed = group.compute_subscribed();
        group
    }

    pub(crate) fn state(&self) -> GroupState {
        self.state
    }

    pub(crate) fn enter(&mut self, state: GroupState, now_ms: i64) {
        self.state = state;
        self.state_since_ms = Some(now_ms);
    }

    /// Sets the state to Dead if `is_dead`, and to Empty otherwise. A group is Dead while its
    /// tombstones are being written.
    pub(crate) fn set_dead(&mut self, is_dead: bool) {
        self.state = if is_dead {
            GroupState::Dead
        } else {
            GroupState::Empty
        };
    }

    /// Returns true if the group has no members, no pending member ids and no record in the log.
    pub(crate) fn is_vacant(&self) -> bool {
        self.state == GroupState::Empty && self.pending.is_empty() && !self.has_record
    }

    pub(crate) fn add(&mut self, mut member: Member) {
        member.joined_order = self.next_joined_order;
        self.next_joined_order += 1;
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(instance_id.clone(), Arc::clone(&member.id));
        }
        if self.leader.is_none() {
            self.leader = Some(Arc::clone(&member.id));
        }
        self.members.insert(Arc::clone(&member.id), member);
    }

    /// Removes a member. If it was the leader, the oldest remaining member becomes leader (G-8).
    pub(crate) fn remove(&mut self, member_id: &str) -> Option<Member> {
        let member = self.members.remove(member_id)?;
        if let Some(instance_id) = &member.instance_id
            && self.static_members.get(instance_id) == Some(&member.id)
        {
            self.static_members.remove(instance_id);
        }
        if self.is_leader(member_id) {
            self.leader = self.oldest(|_| true);
        }
        Some(member)
    }

    /// Changes the id of a static member. It keeps its join order, leadership and all other
    /// attributes (G-20).
    pub(crate) fn rename_static(&mut self, old_id: &str, new_id: &Arc<str>) -> Option<&mut Member> {
        let mut member = self.members.remove(old_id)?;
        member.id = Arc::clone(new_id);
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(instance_id.clone(), Arc::clone(new_id));
        }
        if self.is_leader(old_id) {
            self.leader = Some(Arc::clone(new_id));
        }
        Some(self.members.entry(Arc::clone(new_id)).or_insert(member))
    }

    /// Returns the id of the member that has this group instance id.
    pub(crate) fn static_member(&self, instance_id: &str) -> Option<&Arc<str>> {
        self.static_members.get(instance_id)
    }

    pub(crate) fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    /// Keeps the leader if it has rejoined, and otherwise elects the oldest rejoined member.
    /// Returns false if no member has rejoined (G-8).
    pub(crate) fn elect_joined_leader(&mut self) -> bool {
        let current = self
            .leader
            .as_ref()
            .and_then(|leader| self.members.get(leader));
        if current.is_some_and(|leader| leader.parked_join.is_some()) {
            return true;
        }
        let Some(oldest) = self.oldest(|member| member.parked_join.is_some()) else {
            return false;
        };
        self.leader = Some(oldest);
        true
    }

    fn oldest(&self, filter: impl Fn(&Member) -> bool) -> Option<Arc<str>> {
        let members = self.members.values().filter(|member| filter(member));
        members
            .min_by_key(|member| member.joined_order)
            .map(|member| Arc::clone(&member.id))
    }

    /// Checks the member id and group instance id of a request (G-1, G-22).
    pub(crate) fn validate_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<(), GroupError> {
        if let Some(instance_id) = instance_id {
            let holder = self
                .static_member(instance_id)
                .ok_or(GroupError::UnknownMemberId)?;
            if **holder != *member_id {
                return Err(GroupError::FencedInstanceId);
            }
        }
        if self.members.contains_key(member_id) {
            Ok(())
        } else {
            Err(GroupError::UnknownMemberId)
        }
    }

    /// Returns true if `generation` is the current one for this member.
    pub(crate) fn is_current(&self, member_id: &str, generation: i32) -> bool {
        let former_epoch = || self.members.get(member_id)?.former_epoch;
        generation == self.generation || former_epoch() == Some(generation)
    }

    /// Returns the longest rebalance timeout of all members, in ms.
    pub(crate) fn rebalance_timeout_ms(&self) -> i64 {
        let timeouts = self
            .members
            .values()
            .map(|member| i64::from(member.rebalance_timeout_ms));
        timeouts.max().unwrap_or(0)
    }

    /// Returns true if every member has rejoined and no member id is pending (G-5).
    pub(crate) fn has_all_joined(&self) -> bool {
        self.pending.is_empty()
            && self
                .members
                .values()
                .all(|member| member.parked_join.is_some())
    }

    /// Starts the next generation. The group enters CompletingRebalance, or Empty if it has no
    /// members.
    pub(crate) fn begin_generation(&mut self, now_ms: i64) {
        self.generation = self.generation.checked_add(1).unwrap_or(1);
        for member in self.members.values_mut() {
            member.former_epoch = None;
        }
        self.protocol_name = self.select_protocol();
        self.subscribed = self.compute_subscribed();
        if self.members.is_empty() {
            self.leader = None;
            self.enter(GroupState::Empty, now_ms);
        } else {
            self.enter(GroupState::CompletingRebalance, now_ms);
        }
    }
}
