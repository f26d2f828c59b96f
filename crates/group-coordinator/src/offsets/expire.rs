//! Finds the committed offsets whose retention has expired.
//!
//! Rules: G-60, X-18.

use std::sync::Arc;

use crate::cluster::Cluster;
use crate::group::{Group, Protocol};
use crate::offsets::OffsetResolver;
use crate::query::{FetchedOffset, GroupState};
use crate::records::CommittedOffset;

/// Returns the partitions whose offsets have expired. No offset expires while a classic group
/// rebalances, or while a commit for its partition is in flight or pending in a transaction.
pub(crate) fn expired(
    group: &Group,
    cluster: &dyn Cluster,
    retention_ms: i64,
    now_ms: i64,
) -> Vec<(Arc<str>, i32)> {
    // For an Empty group of consumers, retention starts when the group became empty.
    let (since_ms, has_known_topics) = match &group.protocol {
        Protocol::Classic(group) => {
            let is_simple = group.protocol_type.is_none();
            let is_empty = group.state() == GroupState::Empty;
            let has_known_topics =
                group.state() == GroupState::Stable && group.subscribed().is_some();
            if !(is_simple || is_empty || has_known_topics) {
                return Vec::new();
            }
            (
                group.state_since_ms.filter(|_| is_empty && !is_simple),
                has_known_topics,
            )
        }
        Protocol::Share(_) => return Vec::new(),
        Protocol::Consumer(group) if group.is_dead => return Vec::new(),
        Protocol::Consumer(group) => (
            group.empty_since_ms.filter(|_| group.members.is_empty()),
            true,
        ),
    };
    let offsets = &group.offsets;
    let is_expired = |offset: &CommittedOffset| match offset.expire_timestamp_ms {
        Some(expire_timestamp_ms) => now_ms >= expire_timestamp_ms,
        None => {
            let since_ms = match (&group.protocol, since_ms) {
                (Protocol::Classic(_), Some(since_ms)) => since_ms,
                _ => offset.commit_timestamp_ms.max(since_ms.unwrap_or(i64::MIN)),
            };
            now_ms.saturating_sub(since_ms) >= retention_ms
        }
    };
    let keys = offsets.committed().filter(|(topic, partition, offset)| {
        let is_in_use =
            OffsetResolver::is_parked(topic) || has_known_topics && group.is_subscribed_to(topic);
        let is_recent_copy = || {
            let until_ms = cluster.imported_until_ms(topic);
            offset.leader_epoch == FetchedOffset::COPIED_EPOCH
                && until_ms.is_some_and(|until_ms| now_ms.saturating_sub(until_ms) < retention_ms)
        };
        is_expired(offset)
            && !is_in_use
            && !is_recent_copy()
            && !offsets.has_pending_commit(topic, *partition)
    });
    keys.map(|(topic, partition, _)| (Arc::clone(topic), partition))
        .collect()
}
