//! Early error responses for appends that timed out, or that failed while an earlier append is
//! still pending.
//!
//! The client gets its error immediately, but the change stays queued in log order. An append that
//! timed out may still commit, so the state in memory is updated when the append's result arrives.
//!
//! Rules: G-20, G-31, G-53, G-61, X-71.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_coordinator::{AppendError, AppendToken};

use super::GroupShard;
use crate::classic::{fail_static_rejoin, finish_assignment};
use crate::reply::Effects;
use crate::staged::{Change, Removal};

impl GroupShard {
    pub(super) fn fail_early(
        &mut self,
        token: AppendToken,
        error: AppendError,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let Some(mut pending) = self.staged.take(token) else {
            return;
        };
        match &mut pending.change {
            // Start a new rebalance. Even if this assignment still reaches the log, the record of
            // the next generation replaces it (G-31).
            Change::Assignment { group, .. } => {
                self.with_classic(group, now_ms, effects, |group, context| {
                    let none = BTreeMap::new();
                    finish_assignment(group, context, token, &none, Err(error));
                });
            }
            Change::StaticRejoin { group, rejoin } => {
                self.with_classic(group, now_ms, effects, |group, context| {
                    fail_static_rejoin(group, context, rejoin, error);
                });
            }
            Change::Round { group } => {
                self.with_group(group, now_ms, effects, |group, context| {
                    group.fail_round(error, context);
                });
            }
            // Remove the offsets from memory now. A new topic with the same name must not inherit
            // them, even if the tombstones are never written (G-61).
            Change::RemoveOffsets {
                group,
                keys,
                reason: Removal::TopicDeleted,
            } => {
                let group = Arc::clone(group);
                self.apply_tombstones(&group, token, keys, now_ms, effects);
            }
            change => effects.replies.extend(change.refuse(error)),
        }
        self.staged.put_back(token, pending);
    }
}
