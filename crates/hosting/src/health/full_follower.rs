//! Lets a follower free a full disk. It cannot fetch, so it asks its leader which records are tiered or deleted.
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

/// Follows the leader's DeleteRecords in a partition that is not tiered.
///
/// # Errors
/// Fails if the leader gives no answer.
pub async fn learn_log_start(partition: &Partition) -> Result<(), NoAnswer> {
    let log = &partition.log;
    let follower = Follower::of(partition);
    let committed = log.high_watermark();
    let (Some(followed), Some(peer_brokers), Some(last_epoch)) = (
        follower.leader_to_follow(),
        partition.broker_context.health.peer_brokers.get(),
        log.epochs().history().latest_before(committed),
    ) else {
        return Ok(());
    };
    if committed <= log.log_start_offset() {
        return Ok(());
    }
    let (leader, leader_epoch) = followed;
    let question = Question::LogStart {
        partition: partition.identity(),
        leader_epoch,
        committed: (last_epoch, committed),
    };
    if let Answer::LogStart(Some(start)) = peer_brokers.ask(leader, question).await? {
        follower.adopt_start(followed, start.min(committed));
    }
    Ok(())
}

/// Returns a leader's tiered end, unless its log lacks a follower's `committed` records.
pub(super) fn tiered_end(
    partition: &Partition,
    leader_epoch: LeaderEpoch,
    committed: Option<(LeaderEpoch, Offset)>,
) -> Option<Offset> {
    let has_records = committed.is_none_or(|committed| has_records(partition, committed));
    let tiered_end = Leader::of(partition).end_for_followers();
    tiered_end.filter(|_| has_records && partition.term_epoch() == Some(leader_epoch))
}

/// Returns a leader's start, unless its log lacks a follower's `committed` records.
pub(super) fn log_start(
    partition: &Partition,
    leader_epoch: LeaderEpoch,
    committed: (LeaderEpoch, Offset),
) -> Option<Offset> {
    let start = partition.log.start();
    let is_valid = start.is_known() && has_records(partition, committed);
    let offset = is_valid.then(|| start.stored_offset());
    offset.filter(|_| partition.term_epoch() == Some(leader_epoch))
}

fn has_records(partition: &Partition, (epoch, offset): (LeaderEpoch, Offset)) -> bool {
    let end = partition.log.epochs().end_offset_for(epoch);
    end.epoch == epoch && end.end_offset >= offset
}
