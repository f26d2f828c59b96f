//! Decides whether a partition is healthy enough to move, and why a running move does not finish.

use strandline_types::BrokerId;

use crate::cluster::Partition;
use crate::model::Model;
use crate::plan::{Obstacle, Running};

/// Returns why no replica of the partition may move now. Replicas that are leaving need not be in
/// sync, so that a lost broker can be drained.
pub(crate) fn obstacle(model: &Model<'_>, partition: &Partition) -> Option<Obstacle> {
    let state = &partition.state;
    let is_alive = |id: BrokerId| model.node(id).broker.is_alive;
    let Some(leader) = state.leader else {
        return Some(Obstacle::NoLeader);
    };
    if !is_alive(leader) {
        return Some(Obstacle::LastReplicaDown(leader));
    }
    let is_missing = |id: &&BrokerId| {
        state.original_replicas().contains(id) && !state.isr.contains(id) && !model.is_leaving(**id)
    };
    if let Some(id) = partition.target().iter().find(is_missing) {
        return Some(match is_alive(*id) {
            true => Obstacle::NotInSync(*id),
            false => Obstacle::BrokerDown(*id),
        });
    }
    let Some(size) = partition.size else {
        return Some(Obstacle::NoReport(leader));
    };
    (model.cluster.is_store_down && size.tiered_bytes.is_some()).then_some(Obstacle::StoreDown)
}

/// Returns why balancing must wait. Moves would compete with the recovery of replicas, and unknown
/// sizes would cause wrong moves.
pub(crate) fn pause(model: &Model<'_>) -> Option<Obstacle> {
    let silent = model.balanced().find(|node| node.room_bytes.is_none());
    let mut partitions = model.cluster.partitions.iter();
    partitions
        .find_map(|partition| obstacle(model, partition))
        .or(silent.map(|node| Obstacle::NoReport(node.broker.id)))
}

/// Describes the reassignment of a partition, if it has one.
pub(crate) fn running(model: &Model<'_>, partition: &Partition) -> Option<Running> {
    let moving = partition.state.reassignment.as_ref()?;
    let size = partition.size_or_zero();
    let total = size
        .copy_bytes
        .saturating_mul(moving.adding().count() as u64);
    let of_target = moving.adding().find_map(|id| {
        let broker = &model.node(id).broker;
        match broker.room_bytes {
            _ if partition.state.isr.contains(&id) => None,
            _ if !broker.is_alive => Some(Obstacle::BrokerDown(id)),
            Some(0) => Some(Obstacle::DiskFull(id)),
            _ => None,
        }
    });
    Some(Running {
        topic: partition.topic.clone(),
        partition: partition.index,
        from: moving.original.to_vec(),
        to: moving.target.to_vec(),
        copied_bytes: size.copied_bytes,
        remaining_bytes: total.saturating_sub(size.copied_bytes),
        obstacle: of_target.or_else(|| obstacle(model, partition)),
    })
}
