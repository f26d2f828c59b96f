//! Lets a follower free a full disk. It cannot fetch, so it asks its leader which records are tiered.
//!
//! **Consistency**: the answer covers only local records that the leader's log has too. A whole log
//! goes only through a follower's restart, which compares it with the bucket (H-5).

use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::peers::{Answer, NoAnswer, Question};
use crate::replication::follower::{Follower, FollowerPosition};
use crate::replication::leader::Leader;

/// Updates the tiered end, below which local segments are deleted. Returns the position for a restart
/// if the bucket has passed the whole log.
///
/// # Errors
/// Fails if the leader gives no answer.
pub async fn learn_tiered_end(partition: &Partition) -> Result<Option<FollowerPosition>, NoAnswer> {
    let log = &partition.log;
    let followed = Follower::of(partition).leader_to_follow();
    let Some((leader, leader_epoch)) = followed else {
        return Ok(None);
    };
    let Some(peer_brokers) = partition.broker_context.health.peer_brokers.get() else {
        return Ok(None);
    };
    let is_tiered = || partition.config().remote_storage_enable;
    if !is_tiered() || log.local_log_start_offset() == log.log_end_offset() {
        return Ok(None);
    }
    let committed = log.high_watermark();
    let last_epoch = log.epochs().history().latest_before(committed);
    let question = Question::TieredEnd {
        partition: partition.identity(),
        leader_epoch,
        committed: last_epoch.map(|epoch| (epoch, committed)),
    };
    let Answer::TieredEnd(Some(tiered_end)) = peer_brokers.ask(leader, question).await? else {
        return Ok(None);
    };
    let mut replica = partition.replica();
    if replica.followed_leader() != followed || !is_tiered() {
        return Ok(None);
    }
    if last_epoch.is_some() {
        replica.set_reported_tiered_end(tiered_end.min(committed));
    }
    let offset = log.log_end_offset();
    Ok((tiered_end > offset).then(|| FollowerPosition {
        leader,
        leader_epoch,
        offset,
        last_epoch: last_epoch.unwrap_or(-1),
        log_start: log.log_start_offset(),
        needs_copy: false,
        is_outdated: false,
        may_diverge: false,
        may_lack_marker: false,
        has_consumers: false,
    }))
}

/// Returns a leader's tiered end, unless its log lacks a follower's `committed` records.
pub(super) fn answer(
    partition: &Partition,
    leader_epoch: LeaderEpoch,
    committed: Option<(LeaderEpoch, Offset)>,
) -> Option<Offset> {
    let has_records = committed.is_none_or(|(epoch, offset)| {
        let end = partition.log.epochs().end_offset_for(epoch);
        end.epoch == epoch && end.end_offset >= offset
    });
    let tiered_end = Leader::of(partition).end_for_followers();
    tiered_end.filter(|_| has_records && partition.term_epoch() == Some(leader_epoch))
}
