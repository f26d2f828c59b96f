//! Controller logic for the balancer: an operator's request, and the moves that the balancer starts.
//!
//! **Stale peers and retries**: only the current balancer may start moves. A move names the partition
//! epoch that it was planned for, so a late or repeated request changes nothing.
//!
//! **Crash safety**: a move and its throttle are one log entry, and so are their ends.

use std::collections::{BTreeMap, HashSet};

use serde::{Deserialize, Serialize};
use strandline_replication::PartitionState;
use strandline_types::{BrokerId, BrokerList, TopicId};

use crate::controller::broker_epoch::check_epoch;
use crate::controller::topics::{check_record_limit, check_replicas};
use crate::controller::{Decision, MAX_RECORDS_PER_USER_OP, partitions, throttles};
use crate::error::RequestError;
use crate::image::{Image, PartitionImage};
use crate::record::{BalanceRecord, Record};

/// The result of one round of the balancer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BalancerStep {
    /// The broker that runs the balancer.
    pub id: BrokerId,
    /// That broker's epoch.
    pub epoch: i64,
    /// The moves to start.
    pub moves: Vec<PlannedMove>,
    /// The operator's request that is fulfilled, if any.
    pub settled_request: Option<i64>,
}

/// New replicas for one partition, or a new order of its replicas.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PlannedMove {
    /// The topic.
    pub topic_id: TopicId,
    /// Index of the partition.
    pub partition: i32,
    /// The partition epoch that the plan is based on.
    pub partition_epoch: i32,
    /// The new replicas. If only their order changes, the first becomes the leader.
    pub target: Vec<BrokerId>,
}

/// Stores or withdraws an operator's request. Each request gets a new id, so that a plan from before
/// the request cannot end it.
pub(crate) fn set(image: &Image, is_requested: bool) -> Decision<()> {
    let request = is_requested.then(|| image.offset() + 1);
    let is_change = image.balance_request() != request;
    let record = is_change.then_some(Record::Balance(BalanceRecord { request }));
    Ok((Vec::from_iter(record), ()))
}

/// Starts the moves that are still valid.
pub(crate) fn step(image: &Image, request: &BalancerStep) -> Decision<Vec<bool>> {
    check_epoch(image, request.id, request.epoch)?;
    if image.cluster().balancer() != Some(request.id) {
        let text = format!("broker {} does not run the balancer", request.id);
        return Err(RequestError::InvalidRequest(text));
    }
    let mut records = Vec::new();
    let mut seen = HashSet::new();
    let mut copying: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let mut start = |planned: &PlannedMove| {
        let topic = image.topics().by_id(planned.topic_id)?;
        let index = planned.partition;
        let partition = topic.partition(planned.partition)?;
        let next = next_state(image, partition, planned)?;
        seen.insert((topic.id(), index)).then_some(())?;
        if let Some(moving) = next.reassignment.clone() {
            copying
                .entry(topic.name())
                .or_default()
                .push((index, moving));
        }
        records.push(partitions::record(topic.id(), index, partition, next));
        Some(())
    };
    let started = request
        .moves
        .iter()
        .map(|planned| start(planned).is_some())
        .collect();
    for (topic, moves) in copying {
        records.extend(throttles::impose(image, topic, &moves));
    }
    if request.settled_request == image.balance_request() {
        records.extend(set(image, false)?.0);
    }
    check_record_limit(records.len(), MAX_RECORDS_PER_USER_OP)?;
    Ok((records, started))
}

/// Returns `None` if the move is outdated or changes nothing.
fn next_state(
    image: &Image,
    partition: &PartitionImage,
    planned: &PlannedMove,
) -> Option<PartitionState> {
    let state = partition.state();
    let target = BrokerList::from(planned.target.clone());
    let is_alive = |id| image.cluster().is_alive(id);
    let is_new = |id: &&BrokerId| !state.replicas.contains(id);
    let may_receive = |id: &BrokerId| is_alive(*id) && !image.is_cordoned(*id);
    let is_valid = partition.partition_epoch == planned.partition_epoch
        && check_replicas(image, &target, "the move").is_ok()
        && target.iter().filter(is_new).all(may_receive);
    if !is_valid {
        return None;
    }
    let next = state.reassigned(target).finish_reassignment();
    let is_reordered = state.reassignment.is_none() && next.reassignment.is_none();
    let elected = next.elect_preferred(is_alive).filter(|_| is_reordered);
    Some(elected.unwrap_or(next)).filter(|next| *next != state)
}

#[cfg(test)]
mod tests;
