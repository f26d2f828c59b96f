//! A group: the state of its membership protocol and its committed offsets.
//!
//! Rules: G-51, G-59.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::classic::ClassicGroup;
use crate::offsets::{GroupOffsets, tombstones};
use crate::query::GroupState;
use crate::records::RecordKey;
use strandline_coordinator::CoordinatorRecord;
use strandline_coordinator::RecordError;

/// All groups of a shard, by id.
pub(crate) type Groups = BTreeMap<Arc<str>, Group>;

#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) id: Arc<str>,
    pub(crate) protocol: Protocol,
    pub(crate) offsets: GroupOffsets,
    /// Offsets were removed. As in Kafka, the group then exists until the next scan for expired
    /// offsets, even if it has no record in the log (G-60).
    pub(crate) awaits_expiry: bool,
}

/// The protocol that distributes partitions among the members.
#[derive(Debug)]
pub(crate) enum Protocol {
    /// The group leader assigns the partitions.
    Classic(ClassicGroup),
}

impl Group {
    pub(crate) fn new(id: Arc<str>) -> Self {
        Self {
            id: Arc::clone(&id),
            protocol: Protocol::Classic(ClassicGroup::new(id)),
            offsets: GroupOffsets::default(),
            awaits_expiry: false,
        }
    }

    /// Returns the state that is reported to clients and tools.
    pub(crate) fn state(&self) -> GroupState {
        match &self.protocol {
            Protocol::Classic(classic) => classic.state(),
        }
    }

    pub(crate) fn classic(&self) -> &ClassicGroup {
        let Protocol::Classic(classic) = &self.protocol;
        classic
    }

    pub(crate) fn classic_mut(&mut self) -> &mut ClassicGroup {
        let Protocol::Classic(classic) = &mut self.protocol;
        classic
    }

    /// Returns true if the group holds no state and can be removed from memory.
    pub(crate) fn is_vacant(&self) -> bool {
        self.classic().is_vacant() && self.offsets.is_empty() && !self.awaits_expiry
    }

    /// Returns tombstones for the offsets in `keys` and for the group's metadata record, if it has
    /// one.
    pub(crate) fn tombstones(
        &self,
        keys: &[(Arc<str>, i32)],
    ) -> Result<Vec<CoordinatorRecord>, RecordError> {
        let mut records = tombstones(&self.id, keys)?;
        if self.classic().has_record {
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
