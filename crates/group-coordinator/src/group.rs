//! A group: the state of its membership protocol and its committed offsets.
//!
//! Rules: G-51, G-59.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::classic::ClassicGroup;
use crate::consumer::ConsumerGroup;
use crate::offsets::{GroupOffsets, tombstones};
use crate::query::GroupState;
use crate::records::{RecordKey, ShareGroupKey};
use crate::share::ShareGroup;
use crate::writer::pending::GroupWriter;
use strandline_coordinator::CoordinatorRecord;
use strandline_coordinator::RecordError;

/// All groups of a shard, by id.
pub(crate) type Groups = BTreeMap<Arc<str>, Group>;

#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) id: Arc<str>,
    pub(crate) protocol: Protocol,
    pub(crate) offsets: GroupOffsets,
    /// Stores a consumer group or share group, or deletes the records of a replaced consumer group.
    pub(crate) writer: GroupWriter,
    /// Offsets were removed. As in Kafka, the group then exists until the next scan for expired
    /// offsets, even if it has no record in the log (G-60).
    pub(crate) awaits_expiry: bool,
    /// True if an offset must get another key once a pending commit has ended.
    pub(crate) has_waiting_moves: bool,
}

/// The protocol that distributes partitions among the members.
#[derive(Debug)]
pub(crate) enum Protocol {
    /// The group leader assigns the partitions.
    Classic(ClassicGroup),
    /// The coordinator assigns the partitions.
    Consumer(ConsumerGroup),
    /// The coordinator assigns each partition to one or more members. The group commits no offsets.
    Share(ShareGroup),
}

impl Group {
    pub(crate) fn new(id: Arc<str>) -> Self {
        Self {
            id: Arc::clone(&id),
            protocol: Protocol::Classic(ClassicGroup::new(id)),
            offsets: GroupOffsets::default(),
            writer: GroupWriter::default(),
            awaits_expiry: false,
            has_waiting_moves: false,
        }
    }

    /// Returns the state that is reported to clients and tools.
    pub(crate) fn state(&self) -> GroupState {
        match &self.protocol {
            Protocol::Classic(classic) => classic.state(),
            Protocol::Consumer(consumer) => consumer.state(),
            Protocol::Share(share) => share.state(),
        }
    }

    pub(crate) fn classic(&self) -> Option<&ClassicGroup> {
        match &self.protocol {
            Protocol::Classic(classic) => Some(classic),
            Protocol::Consumer(_) | Protocol::Share(_) => None,
        }
    }

    pub(crate) fn classic_mut(&mut self) -> Option<&mut ClassicGroup> {
        match &mut self.protocol {
            Protocol::Classic(classic) => Some(classic),
            Protocol::Consumer(_) | Protocol::Share(_) => None,
        }
    }

    pub(crate) fn consumer(&self) -> Option<&ConsumerGroup> {
        match &self.protocol {
            Protocol::Classic(_) | Protocol::Share(_) => None,
            Protocol::Consumer(consumer) => Some(consumer),
        }
    }

    pub(crate) fn share(&self) -> Option<&ShareGroup> {
        match &self.protocol {
            Protocol::Share(share) => Some(share),
            Protocol::Classic(_) | Protocol::Consumer(_) => None,
        }
    }

    /// Returns the type's name in ListGroups.
    pub(crate) fn type_name(&self) -> &'static str {
        match &self.protocol {
            Protocol::Classic(_) => "classic",
            Protocol::Consumer(_) => "consumer",
            Protocol::Share(_) => "share",
        }
    }

    pub(crate) fn member_count(&self) -> usize {
        match &self.protocol {
            Protocol::Classic(classic) => classic.members.len(),
            Protocol::Consumer(consumer) => consumer.members.len(),
            Protocol::Share(share) => share.members.by_id.len(),
        }
    }

    /// Returns true if a member may commit offsets of the topic (G-59).
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.protocol {
            Protocol::Classic(classic) => classic.is_subscribed_to(topic),
            Protocol::Consumer(consumer) => consumer.is_subscribed_to(topic),
            Protocol::Share(_) => false,
        }
    }

    /// Faster than `state`, which may visit all members.
    pub(crate) fn is_dead(&self) -> bool {
        match &self.protocol {
            Protocol::Classic(classic) => classic.state() == GroupState::Dead,
            Protocol::Consumer(consumer) => consumer.is_dead,
            Protocol::Share(share) => share.is_dead,
        }
    }

    /// Marks an empty group as Dead while its tombstones are being written.
    pub(crate) fn set_dead(&mut self, is_dead: bool) {
        match &mut self.protocol {
            Protocol::Classic(classic) => classic.set_dead(is_dead),
            Protocol::Consumer(consumer) => consumer.is_dead = is_dead,
            Protocol::Share(share) => share.is_dead = is_dead,
        }
    }

    /// Returns true if the group holds no state and can be removed from memory.
    pub(crate) fn is_vacant(&self) -> bool {
        self.classic().is_some_and(ClassicGroup::is_vacant)
            && self.offsets.is_empty()
            && self.writer.is_idle()
            && !self.awaits_expiry
    }

    /// Returns tombstones for the offsets in `keys` and for the group's own records.
    pub(crate) fn tombstones(
        &self,
        keys: &[(Arc<str>, i32)],
    ) -> Result<Vec<CoordinatorRecord>, RecordError> {
        let mut records = tombstones(&self.id, keys)?;
        for key in self.consumer().into_iter().flat_map(ConsumerGroup::keys) {
            let key = key.encode(&self.id)?;
            records.push(CoordinatorRecord { key, value: None });
        }
        for key in self
            .share()
            .into_iter()
            .flat_map(|_| ShareGroupKey::OF_GROUP)
        {
            let key = key.encode(&self.id)?;
            records.push(CoordinatorRecord { key, value: None });
        }
        if self.classic().is_some_and(|classic| classic.has_record) {
            let key = RecordKey::encode_group(&self.id)?;
            records.push(CoordinatorRecord { key, value: None });
        }
        Ok(records)
    }
}

/// Returns the group, creating an empty one if needed.
pub(crate) fn get_or_insert<'a>(groups: &'a mut Groups, group_id: &str) -> &'a mut Group {
    let id = match groups.get_key_value(group_id) {
        Some((id, _)) => Arc::clone(id),
        None => Arc::from(group_id),
    };
    groups
        .entry(Arc::clone(&id))
        .or_insert_with(|| Group::new(id))
}

/// Removes the group if it holds no state.
pub(crate) fn remove_if_vacant(groups: &mut Groups, group_id: &str) {
    if groups.get(group_id).is_some_and(Group::is_vacant) {
        groups.remove(group_id);
    }
}
