//! Rebuilds a consumer group from its records.
//!
//! A large change takes several appends, so the log may end within one. No client has seen such a
//! change. The functions here repair whatever part of it the log contains.
//!
//! Rules: G-71, N-24.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_coordinator::RecordError;

use super::group::{ConsumerGroup, FIRST_EPOCH, keys_of};
use super::member::Member;
use crate::context::Context;
use crate::records::{ConsumerKey, Current, Details, Epoch, Matches, Target, Value};

/// The last value of each key, with its position in the log where the order matters.
#[derive(Debug, Default)]
pub(crate) struct StoredGroup {
    epoch: Option<Epoch>,
    target_epoch: Option<Epoch>,
    matches: BTreeMap<Arc<str>, (u64, Matches)>,
    details: BTreeMap<Arc<str>, (u64, Details)>,
    targets: BTreeMap<Arc<str>, (u64, Target)>,
    currents: BTreeMap<Arc<str>, (u64, Current)>,
}

impl StoredGroup {
    /// Replays the record or tombstone at log position `at`.
    pub(crate) fn feed(
        &mut self,
        key: ConsumerKey,
        value: Option<&[u8]>,
        at: u64,
    ) -> Result<(), RecordError> {
        match key {
            ConsumerKey::Epoch => self.epoch = value.map(Epoch::decode).transpose()?,
            ConsumerKey::TargetEpoch => self.target_epoch = value.map(Epoch::decode).transpose()?,
            ConsumerKey::Regex(regex) => store(&mut self.matches, regex, value, at)?,
            ConsumerKey::Member(id) => store(&mut self.details, id, value, at)?,
            ConsumerKey::Target(id) => store(&mut self.targets, id, value, at)?,
            ConsumerKey::Current(id) => store(&mut self.currents, id, value, at)?,
        }
        Ok(())
    }

    /// Returns the keys that have a record.
    pub(crate) fn keys(&self) -> BTreeSet<ConsumerKey> {
        let mut keys = BTreeSet::new();
        keys.extend(self.epoch.map(|_| ConsumerKey::Epoch));
        keys.extend(self.target_epoch.map(|_| ConsumerKey::TargetEpoch));
        keys.extend(self.matches.keys().cloned().map(ConsumerKey::Regex));
        keys.extend(self.details.keys().cloned().map(ConsumerKey::Member));
        keys.extend(self.targets.keys().cloned().map(ConsumerKey::Target));
        keys.extend(self.currents.keys().cloned().map(ConsumerKey::Current));
        keys
    }

    /// Returns the group, or `None` if it has no epoch record. The group's changed keys are those
    /// that were repaired.
    pub(crate) fn restore(mut self, id: Arc<str>) -> Option<ConsumerGroup> {
        let stored_keys = self.keys();
        let epoch = self.epoch?;
        let mut group = ConsumerGroup::new(id);
        group.epoch = epoch.epoch;
        group.topics_hash = epoch.stamp;
        group.target = self.target_epoch.unwrap_or(group.target);
        group.target.epoch = group.target.epoch.max(FIRST_EPOCH);
        let mut repaired = BTreeSet::new();
        for member in self.take_members() {
            repaired.extend(restore_member(&mut group, member));
        }
        group.empty_since_ms = group.members.is_empty().then_some(group.target.stamp);
        for (regex, (_, matches)) in self.matches {
            if !regex.is_empty() && group.uses_regex(&regex) {
                // The version may be from another history of the metadata, so match again.
                let matches = Matches {
                    names_version: i64::MIN,
                    ..matches
                };
                group
                    .matches
                    .insert(regex, [(String::new(), matches)].into());
            }
        }
        group.changed.clear();
        repaired.extend(group.keys().symmetric_difference(&stored_keys).cloned());
        group.epoch = group.epoch.max(group.target.epoch);
        if !repaired.is_empty() {
            group.changed = repaired;
            group.bump_epoch();
        }
        Some(group)
    }

    /// Returns the members, ordered by the age of their current assignments.
    fn take_members(&mut self) -> Vec<Member> {
        let mut members = Vec::new();
        for (id, (_, details)) in std::mem::take(&mut self.details) {
            // Without a current assignment, the member never got a response or was being removed.
            if let Some((at, current)) = self.currents.remove(&id) {
                let mut member = Member::new(id, details);
                member.target = self.targets.remove(&member.id).unwrap_or_default().1;
                member.current = current;
                members.push((at, member));
            }
        }
        members.sort_by_key(|(at, _)| *at);
        members.into_iter().map(|(_, member)| member).collect()
    }
}

/// Adds a member without what an older record claims: only that record's member can have been
/// told. Returns the keys that need a repair.
fn restore_member(group: &mut ConsumerGroup, mut member: Member) -> Vec<ConsumerKey> {
    let instance_id = member.details.instance_id.as_ref();
    if instance_id.is_some_and(|instance_id| group.static_members.contains_key(instance_id)) {
        return keys_of(&member.id).into();
    }
    let mut repaired = Vec::new();
    let current = &mut member.current;
    current
        .revoking
        .retain(|id, _| !current.assigned.contains_key(id));
    if current.owned().any(|id| group.owned.contains(id)) {
        current.assigned.retain(|id, _| !group.owned.contains(id));
        current.revoking.retain(|id, _| !group.owned.contains(id));
        repaired.push(ConsumerKey::Current(Arc::clone(&member.id)));
    }
    if current.epoch > group.target.epoch {
        group.target.epoch = current.epoch;
        repaired.push(ConsumerKey::TargetEpoch);
    }
    group.insert(member);
    repaired
}

fn store<T: Value>(
    values: &mut BTreeMap<Arc<str>, (u64, T)>,
    name: Arc<str>,
    value: Option<&[u8]>,
    at: u64,
) -> Result<(), RecordError> {
    match value {
        Some(value) => values.insert(name, (at, T::decode(value)?)),
        None => values.remove(&name),
    };
    Ok(())
}

impl ConsumerGroup {
    /// Starts the timers of a group that was loaded or converted.
    pub(crate) fn start(&self, context: &mut Context<'_>) {
        for member in self.members.values() {
            member.restart_session(&self.id, context);
            if !member.current.revoking.is_empty() {
                member.restart_step(&self.id, context);
            }
        }
    }
}
