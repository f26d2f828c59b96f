//! Applies staged changes to the groups when the results of their appends arrive.
//!
//! Rules: G-20, G-31, G-53, G-59…G-61, G-70.

use std::sync::Arc;

use super::GroupShard;
use crate::classic::{finish_assignment, finish_static_rejoin};
use crate::error::GroupError;
use crate::history;
use crate::reply::Effects;
use crate::reply::{OffsetDeleteReply, Reply};
use crate::staged::{Change, Removal, StagedCommit};
use strandline_coordinator::{AppendError, AppendToken};

impl GroupShard {
    pub(super) fn apply(
        &mut self,
        token: AppendToken,
        change: Change,
        result: Result<(), AppendError>,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        match change {
            Change::Assignment { group, assignments } => {
                self.with_classic(&group, now_ms, effects, |group, context| {
                    finish_assignment(group, context, token, &assignments, result);
                });
            }
            Change::StaticRejoin { group, rejoin } => {
                self.with_classic(&group, now_ms, effects, |group, context| {
                    finish_static_rejoin(group, context, *rejoin, result);
                });
            }
            Change::EmptyGeneration { group } => {
                // If leadership has moved, the new coordinator is responsible for storing the
                // group.
                if let Err(error) = result
                    && !error.is_partition_gone()
                {
                    // The group stays empty in memory, but the log still has its old members. After
                    // a failover, those members would be loaded and would time out again.
                    tracing::warn!(group = %group, %error, "could not store an empty group");
                }
            }
            Change::Round { group } => {
                self.with_group(&group, now_ms, effects, |group, context| {
                    group.continue_round(result, context);
                });
            }
            Change::Growth => self.with_growth(now_ms, effects, |growth, groups, context| {
                growth.on_append_result(result.is_ok(), groups, context);
            }),
            Change::Commit { group, commit } => {
                self.finish_commit(&group, token, *commit, result, now_ms, effects);
            }
            Change::PendingCommit {
                group,
                producer_id,
                commit,
            } => {
                self.finish_pending_commit(&group, producer_id, token, *commit, result, effects);
            }
            Change::EndTransaction { end, request } => {
                if result.is_ok() {
                    self.apply_marker(token, end, now_ms, effects);
                }
                let reply = |request| (request, Reply::TransactionEnd(result));
                effects.replies.extend(request.map(reply));
            }
            Change::RemoveOffsets {
                group,
                keys,
                reason,
            } => {
                if result.is_ok() || matches!(reason, Removal::TopicDeleted) {
                    self.apply_tombstones(&group, token, &keys, now_ms, effects);
                }
                self.finish_removal(&group, token, reason, result, effects);
            }
            Change::RemoveGroup {
                group,
                keys,
                request,
            } => {
                let outcome = self.finish_group_deletion(&group, token, &keys, result);
                if let Some(request) = request {
                    effects.reply(request, Reply::DeleteGroup(outcome));
                }
            }
        }
    }

    fn finish_commit(
        &mut self,
        group: &str,
        token: AppendToken,
        commit: StagedCommit,
        result: Result<(), AppendError>,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let StagedCommit {
            request,
            mut reply,
            offsets,
        } = commit;
        self.with_group(group, now_ms, effects, |group, context| {
            for (topic, partition, offset) in offsets {
                let is_moved = |id| context.cluster.topic_name(id) != Some(&*topic);
                group.has_waiting_moves |= offset.topic_id.is_some_and(is_moved);
                group
                    .offsets
                    .finish(&topic, partition, token, result.is_ok().then_some(offset));
            }
            if group.has_waiting_moves {
                history::move_offsets(group, context);
            }
        });
        if let Err(error) = result {
            reply.fail_pending(error.into());
        }
        let reply = |request| (request, Reply::OffsetCommit(reply));
        effects.replies.extend(request.map(reply));
    }

    /// Removes the offsets whose tombstones are at log position `token`.
    pub(super) fn apply_tombstones(
        &mut self,
        group: &str,
        token: AppendToken,
        keys: &[(Arc<str>, i32)],
        now_ms: i64,
        effects: &mut Effects,
    ) {
        self.with_group(group, now_ms, effects, |group, _| {
            group.awaits_expiry = true;
            for (topic, partition) in keys {
                group.offsets.remove(topic, *partition, token);
            }
        });
    }

    /// Removes the group if it has no offsets left. Offsets remain if an earlier batch of
    /// tombstones failed.
    fn finish_group_deletion(
        &mut self,
        group_id: &Arc<str>,
        token: AppendToken,
        keys: &[(Arc<str>, i32)],
        result: Result<(), AppendError>,
    ) -> Result<(), GroupError> {
        let Some(group) = self.groups.get_mut(group_id) else {
            return result.map_err(GroupError::from);
        };
        let outcome = result.map_err(GroupError::from).and_then(|()| {
            for (topic, partition) in keys {
                group.offsets.remove(topic, *partition, token);
            }
            let is_empty = group.offsets.is_empty();
            // If offsets remain, return a retriable error. The client's next attempt has fewer
            // tombstones to write.
            is_empty
                .then_some(())
                .ok_or(GroupError::CoordinatorNotAvailable)
        });
        match outcome {
            Ok(()) => self.remove_group(group_id),
            Err(error) => {
                if !result.is_err_and(AppendError::is_partition_gone) {
                    tracing::warn!(group = %group_id, %error, "could not delete a group");
                }
                group.set_dead(false);
            }
        }
        outcome
    }

    fn finish_removal(
        &self,
        group_id: &str,
        token: AppendToken,
        reason: Removal,
        result: Result<(), AppendError>,
        effects: &mut Effects,
    ) {
        if let Err(error) = result
            && !error.is_partition_gone()
        {
            tracing::warn!(group = group_id, %error, "could not write tombstones of offsets");
        }
        let Removal::Requested {
            request: Some(request),
            reply,
            earlier_keys,
        } = reason
        else {
            return;
        };
        let group = self.groups.get(group_id);
        let still_exists = |(topic, partition): &(Arc<str>, i32)| {
            group.is_some_and(|group| group.offsets.has_older(topic, *partition, token))
        };
        let error = match result {
            Err(error) => Some(error.into()),
            Ok(()) if earlier_keys.iter().any(still_exists) => {
                Some(GroupError::CoordinatorNotAvailable)
            }
            Ok(()) => None,
        };
        let reply = error.map_or(reply, OffsetDeleteReply::failed);
        effects.reply(request, Reply::OffsetDelete(reply));
    }
}
