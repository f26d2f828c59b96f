//! Commits, deletions and expiry of offsets, and the deletion of groups.
//!
//! Rules: G-50…G-54, G-59…G-61, G-63, G-64.

use std::collections::HashSet;
use std::sync::Arc;

use super::{GroupShard, Phase};
use crate::context::Context;
use crate::error::GroupError;
use crate::group::{Group, Protocol, get_or_insert};
use crate::history;
use crate::offsets::{
    self, CommitPlan, ExpiryCause, ExpiryScan, Growth, OffsetResolver, Overdue, tombstones,
};
use crate::query::GroupState;
use crate::reply::Effects;
use crate::reply::{OffsetDeleteReply, PartitionErrors, Reply};
use crate::request::{DeleteGroupRequest, OffsetCommitRequest, OffsetDeleteRequest, Request};
use crate::share::ShareGroup;
use crate::staged::{Change, Removal, StagedCommit};
use crate::timers::TimerKey;
use strandline_coordinator::{AppendError, Now, RequestId, tombstone_batches};

/// The topic and partition of an offset.
type Key = (Arc<str>, i32);

impl GroupShard {
    pub(super) fn commit_offsets(
        &mut self,
        id: RequestId,
        request: OffsetCommitRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let group = self.groups.get(&*request.group_id);
        if let Err(error) = offsets::validate(group, &request) {
            effects.reply(id, Request::OffsetCommit(request).refusal(error));
            return;
        }
        let group_id = request.group_id;
        let member_id = request.member_id;
        let topics = request.topics;
        let retention_ms = request.retention_time_ms;
        let CommitPlan {
            records,
            offsets,
            reply,
        } = offsets::plan(
            &group_id,
            group,
            topics,
            retention_ms,
            &self.config,
            &*self.cluster,
            now_ms,
        );
        let group = if records.is_empty() {
            effects.reply(id, Reply::OffsetCommit(reply));
            self.groups.get_mut(&*group_id)
        } else {
            let group = get_or_insert(&mut self.groups, &group_id);
            let stage = |(topic, partition, offset): (String, i32, _)| {
                (group.offsets.begin(&topic, partition), partition, offset)
            };
            let offsets = offsets.into_iter().map(stage).collect();
            let commit = Box::new(StagedCommit {
                request: Some(id),
                reply,
                offsets,
            });
            let change = Change::Commit {
                group: Arc::clone(&group.id),
                commit,
            };
            self.staged.push(effects, records, change);
            Some(group)
        };
        // G-40: a commit renews the session of a classic group's member.
        let Some(group) = group else {
            return;
        };
        if let Some(member) = group
            .classic()
            .and_then(|classic| classic.members.get(&*member_id))
        {
            let timer = TimerKey::Member(Arc::clone(&group.id), Arc::clone(&member.id));
            self.timers.set(timer, member.session_ms(&self.config));
        }
    }

    pub(super) fn delete_offsets(
        &mut self,
        id: RequestId,
        request: OffsetDeleteRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let group = match check_offset_delete(self.groups.get(&*request.group_id)) {
            Ok(group) => group,
            Err(error) => return effects.reply(id, Request::OffsetDelete(request).refusal(error)),
        };
        let mut keys = Vec::new();
        let mut topics = Vec::new();
        for (name, partitions) in request.topics {
            let is_subscribed = group.is_subscribed_to(&name);
            let error = is_subscribed.then_some(GroupError::GroupSubscribedToTopic);
            // The shard is locked here, so use a hash set to find duplicate partitions in linear
            // time.
            let mut seen = HashSet::with_capacity(partitions.len());
            let once = partitions.into_iter().filter(|p| seen.insert(*p));
            let partitions: Vec<_> = once.map(|partition| (partition, error)).collect();
            if !is_subscribed {
                let known = partitions.iter();
                keys.extend(known.filter_map(|(p, _)| group.offsets.key(&name, *p)));
            }
            topics.push(PartitionErrors { name, partitions });
        }
        // The request may list a topic more than once.
        keys.sort_unstable();
        keys.dedup();
        let reply = OffsetDeleteReply {
            error: None,
            topics,
        };
        if keys.is_empty() {
            return effects.reply(id, Reply::OffsetDelete(reply));
        }
        self.with_group(&request.group_id, now_ms, effects, |group, context| {
            let (earlier_keys, last) = stage_earlier_batches(group, context, &keys);
            let reason = Removal::Requested {
                request: Some(id),
                reply,
                earlier_keys: earlier_keys.to_vec(),
            };
            remove_offsets(group, context, last, reason);
        });
    }

    pub(super) fn delete_group(
        &mut self,
        id: RequestId,
        request: &DeleteGroupRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let error = match self
            .groups
            .get(&*request.group_id)
            .map(|group| (group.state(), group.writer.is_idle()))
        {
            None => Some(GroupError::GroupIdNotFound),
            // The group's tombstones or last changes are being written, and that append may still fail.
            Some((GroupState::Dead, _) | (GroupState::Empty, false)) => {
                Some(GroupError::CoordinatorNotAvailable)
            }
            Some((GroupState::Empty, true)) => None,
            Some(_) => Some(GroupError::NonEmptyGroup),
        };
        if let Some(error) = error {
            effects.reply(id, Reply::DeleteGroup(Err(error)));
            return;
        }
        let is_staged = self.with_group(&request.group_id, now_ms, effects, |group, context| {
            stage_group_deletion(group, context, Some(id))
        });
        if is_staged == Some(false) {
            // The group has no records in the log.
            self.remove_group(&Arc::from(&*request.group_id));
            effects.reply(id, Reply::DeleteGroup(Ok(())));
        }
    }

    /// Removes the offsets of deleted topics, so that a new topic with the same name does not
    /// inherit them (G-61). Those of a kept topic move instead. A loading shard defers this until it starts.
    pub fn on_topics_deleted(&mut self, names: &[String], now: Now) -> Effects {
        let now_ms = self.begin(now);
        let mut effects = Effects::default();
        if self.phase == Phase::Loading {
            self.deleted_while_loading.extend(names.iter().cloned());
        } else {
            self.remove_offsets_of(names, now_ms, &mut effects);
        }
        self.finish(effects)
    }

    pub(super) fn remove_offsets_of(
        &mut self,
        names: &[String],
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let (groups, mut context) = self.split(now_ms, effects);
        for group in groups.values_mut() {
            let keys = names.iter().flat_map(|name| group.offsets.keys_of(name));
            let mut keys: Vec<_> = keys.collect();
            let moved = history::move_offsets(group, &mut context);
            let resolver = OffsetResolver::new(&group.offsets, context.cluster);
            keys.retain(|key| !moved.contains(key) && !resolver.is_needed(&key.0, key.1));
            for keys in batches(group, &keys) {
                remove_offsets(group, &mut context, keys, Removal::TopicDeleted);
            }
        }
    }

    /// Removes expired offsets (G-60, G-63). An Empty group is deleted together with its last offsets.
    pub(super) fn expire_offsets(&mut self, now_ms: i64, effects: &mut Effects) {
        let interval_ms = self.config.offsets_retention_check_interval_ms;
        self.timers.set(TimerKey::OffsetExpiry, interval_ms);
        let overdue = self.find_overdue(now_ms, effects);
        self.log_expiry(&overdue);
        let (groups, mut context) = self.split(now_ms, effects);
        for (group, overdue) in groups.values_mut().zip(&overdue) {
            remove_expired(group, &mut context, &overdue.expired);
        }
        groups.retain(|_, group| !group.is_vacant());
        self.with_growth(now_ms, effects, Growth::drop_unused);
    }

    /// Returns one result for each group, in the order of the groups.
    fn find_overdue(&mut self, now_ms: i64, effects: &mut Effects) -> Vec<Overdue> {
        let (groups, mut context) = self.split(now_ms, effects);
        let config = context.config;
        let cluster = context.cluster;
        let retention_ms = config
            .offsets_retention_ms
            .max(cluster.offsets_retention_ms());
        let mut scan = ExpiryScan::new(cluster, retention_ms, now_ms);
        let mut overdue = Vec::with_capacity(groups.len());
        for group in groups.values_mut() {
            group.awaits_expiry = false;
            if let Protocol::Share(share) = &mut group.protocol {
                share.partitions.drop_purged(cluster);
            }
            history::move_offsets(group, &mut context);
            overdue.push(scan.overdue(group));
        }
        offsets::apply_limit(&mut overdue, config.extended_offsets_bytes);
        overdue
    }

    /// Names the groups that lose offsets (G-64).
    fn log_expiry(&mut self, overdue: &[Overdue]) {
        for cause in [ExpiryCause::Limit, ExpiryCause::Retention] {
            let all = self.groups.keys().zip(overdue);
            let affected = all.filter(|(_, overdue)| {
                !overdue.expired.is_empty()
                    && overdue.is_over_limit == (cause == ExpiryCause::Limit)
            });
            let groups: Vec<_> = affected
                .map(|(id, overdue)| (&**id, &overdue.expired[..]))
                .collect();
            self.expiry_log.write(cause, &groups, self.timers.now_ms());
        }
    }
}

/// Removes these offsets, and with the last ones also a group that is not in use.
fn remove_expired(group: &mut Group, context: &mut Context<'_>, keys: &[Key]) {
    let is_last = keys.len() == group.offsets.keys().count();
    let is_unused = group.state() == GroupState::Empty
        && group.writer.is_idle()
        && group.share().is_none_or(ShareGroup::is_stateless)
        && group
            .classic()
            .is_none_or(|classic| classic.pending.is_empty());
    if is_last && is_unused {
        stage_group_deletion(group, context, None);
        return;
    }
    for keys in batches(group, keys) {
        remove_offsets(group, context, keys, Removal::Expired);
    }
}

/// Returns the group if its state allows OffsetDelete (G-59).
fn check_offset_delete(group: Option<&Group>) -> Result<&Group, GroupError> {
    let group = group.ok_or(GroupError::GroupIdNotFound)?;
    match group.state() {
        GroupState::Dead => Err(GroupError::GroupIdNotFound),
        GroupState::Empty => Ok(group),
        _ if group.classic().is_none_or(|classic| classic.is_consumer()) => Ok(group),
        _ => Err(GroupError::NonEmptyGroup),
    }
}

/// Splits `keys` into parts whose tombstones each fit into one append.
fn batches<'k>(group: &Group, keys: &'k [Key]) -> impl Iterator<Item = &'k [Key]> + use<'k> {
    let group = group.id.len();
    tombstone_batches(keys, move |(topic, _)| group + topic.len())
}

fn remove_offsets(group: &Group, context: &mut Context<'_>, keys: &[Key], reason: Removal) {
    let records = tombstones(&group.id, keys);
    let mut change = Change::RemoveOffsets {
        group: Arc::clone(&group.id),
        keys: keys.to_vec(),
        reason,
    };
    match records {
        Ok(records) => {
            context.stage(records, change);
        }
        Err(error) => {
            tracing::error!(group = %group.id, %error, "cannot encode tombstones; the records stay in the log");
            if let Some((request, reply)) = change.refuse(AppendError::Unknown) {
                context.effects.reply(request, reply);
            }
        }
    }
}

/// Queues an append for each batch of tombstones except the last. Returns the queued keys and the
/// keys of the last batch.
fn stage_earlier_batches<'k>(
    group: &Group,
    context: &mut Context<'_>,
    keys: &'k [Key],
) -> (&'k [Key], &'k [Key]) {
    let mut batches: Vec<_> = batches(group, keys).collect();
    let last = batches.pop().unwrap_or_default();
    for batch in batches {
        remove_offsets(group, context, batch, Removal::EarlierBatch);
    }
    keys.split_at(keys.len() - last.len())
}

/// Queues the tombstones that delete an Empty group. The group is Dead until the append completes.
/// Returns false if there is nothing to write.
fn stage_group_deletion(
    group: &mut Group,
    context: &mut Context<'_>,
    request: Option<RequestId>,
) -> bool {
    let keys = group.offsets.keys();
    let keys: Vec<_> = keys.map(|(topic, p)| (Arc::clone(topic), p)).collect();
    let (_, last) = stage_earlier_batches(group, context, &keys);
    group.stage_removal(last, request, context)
}
