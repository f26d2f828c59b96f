//! Moves a replica that shares its rack with another one to a rack that the partition does not use.

use crate::model::{Model, Node, replaced};
use crate::plan::{Goal, Obstacle};

pub(crate) fn plan(model: &mut Model<'_>) {
    for at in 0..model.cluster.partitions.len() {
        if model.is_full() {
            return;
        }
        let replicas = model.partition(at).target();
        if model.is_moving(at) || replicas.iter().any(|id| model.is_leaving(*id)) {
            continue;
        }
        let doubled = replicas.iter().copied();
        let doubled = doubled.filter(|id| model.shares_rack(*id, replicas.iter()));
        let Some(old) = doubled.max_by_key(|id| model.node(*id).share.replicas) else {
            continue;
        };
        let adds_rack = |node: &&Node| {
            let id = node.broker.id;
            !replicas.contains(&id) && !model.shares_rack(id, replicas.iter())
        };
        match model.least_loaded(at, model.open().filter(adds_rack)) {
            Ok(new) => model.push(at, &replaced(replicas, old, new), Goal::Racks),
            // The partition already uses every rack.
            Err(Obstacle::NoBroker) => {}
            Err(obstacle) => model.skip(at, Goal::Racks, old, obstacle),
        }
    }
}
