//! Rebuilds a share group from its records. The log may end within a round of the writer.
//!
//! Rules: SG-12.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_coordinator::RecordError;

use super::group::ShareGroup;
use crate::records::{
    Epoch, ShareCurrent, ShareDetails, ShareEpoch, ShareGroupKey, ShareTopics, Target, Value,
};

/// The last value of each key of a share group.
#[derive(Debug, Default)]
pub(crate) struct StoredShareGroup {
    epoch: Option<ShareEpoch>,
    topics: Option<ShareTopics>,
    target_epoch: Option<Epoch>,
    details: BTreeMap<Arc<str>, ShareDetails>,
    targets: BTreeMap<Arc<str>, Target>,
    currents: BTreeMap<Arc<str>, ShareCurrent>,
}

impl StoredShareGroup {
    pub(crate) fn feed(
        &mut self,
        key: ShareGroupKey,
        value: Option<&[u8]>,
    ) -> Result<(), RecordError> {
        match key {
            ShareGroupKey::Epoch => self.epoch = value.map(Value::decode).transpose()?,
            ShareGroupKey::Topics => self.topics = value.map(Value::decode).transpose()?,
            ShareGroupKey::TargetEpoch => {
                self.target_epoch = value.map(Value::decode).transpose()?
            }
            ShareGroupKey::Member(id) => put(&mut self.details, id, value)?,
            ShareGroupKey::Target(id) => put(&mut self.targets, id, value)?,
            ShareGroupKey::Current(id) => put(&mut self.currents, id, value)?,
        }
        Ok(())
    }

    /// Returns `None` if the log has no such group.
    pub(crate) fn restore(mut self, id: Arc<str>) -> Option<ShareGroup> {
        if self.epoch.is_none() && self.topics.is_none() {
            return None;
        }
        let mut group = ShareGroup::new(id);
        let members = &mut group.members;
        let partitions = &mut group.partitions;
        partitions.topics = self.topics.unwrap_or_default();
        // A deletion begins only in an empty group, so any members have left.
        if !partitions.is_deleting() {
            for (id, details) in std::mem::take(&mut self.details) {
                members.put(&id, details);
            }
        }
        members.target = self.target_epoch.unwrap_or(members.target);
        for (id, member) in &mut members.by_id {
            member.target = self.targets.remove(id).unwrap_or_default();
            member.current = self.currents.remove(id).unwrap_or_default();
            members.target.epoch = members.target.epoch.max(member.current.epoch);
            partitions.ready.extend(&member.target);
        }
        members.epoch = self
            .epoch
            .map_or(1, |stored| stored.0)
            .max(members.target.epoch);
        let left = self
            .details
            .keys()
            .chain(self.targets.keys())
            .chain(self.currents.keys());
        members.changed = left.flat_map(ShareGroupKey::of_member).collect();
        Some(group)
    }
}

fn put<V: Value>(
    values: &mut BTreeMap<Arc<str>, V>,
    id: Arc<str>,
    value: Option<&[u8]>,
) -> Result<(), RecordError> {
    match value {
        Some(value) => values.insert(id, V::decode(value)?),
        None => values.remove(&id),
    };
    Ok(())
}
