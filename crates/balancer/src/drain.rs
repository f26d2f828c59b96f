//! Moves the replicas off draining and unregistered brokers.

use strandline_types::{BrokerId, BrokerList};

use crate::cluster::Placement;
use crate::model::{Model, Node, replaced};
use crate::plan::{Goal, Obstacle};
use crate::progress;

/// Plans all moves regardless of the limit, so that every obstacle is reported.
pub(crate) fn plan(model: &mut Model<'_>) {
    for at in 0..model.cluster.partitions.len() {
        let partition = model.partition(at);
        let leaving = partition.target().iter().copied();
        let leaving: Vec<_> = leaving.filter(|id| model.is_leaving(*id)).collect();
        // A running move may finish first, unless it waits for a broker that must leave.
        let may_change = partition.state.reassignment.as_ref().is_none_or(|moving| {
            let is_in_sync = |id| partition.state.isr.contains(&id);
            let is_awaited = |id| leaving.contains(&id) && !is_in_sync(id);
            // Once the new replicas are in sync, the move can only wait for one that stays.
            moving.adding().any(is_awaited)
                || moving.adding().all(is_in_sync) && leaving.iter().copied().any(is_awaited)
        });
        // Without balancing, an unregistered broker is replaced only together with a draining one.
        let is_due = |id: &BrokerId| {
            model.options.must_balance || model.node(*id).broker.placement == Placement::Draining
        };
        if !leaving.iter().any(is_due) || !may_change {
            continue;
        }
        match without(model, at, &leaving) {
            Ok(to) => model.push(at, &to, Goal::Drain),
            Err(obstacle) => {
                for id in leaving {
                    model.skip(at, Goal::Drain, id, obstacle);
                }
            }
        }
    }
}

/// Returns the replicas with a replacement for each leaving broker.
fn without(model: &Model<'_>, at: usize, leaving: &[BrokerId]) -> Result<BrokerList, Obstacle> {
    let partition = model.partition(at);
    if let Some(obstacle) = progress::obstacle(model, partition) {
        return Err(obstacle);
    }
    let racks_before = model.rack_count(partition.target());
    let mut to = partition.target().clone();
    for old in leaving {
        let staying = to.iter().copied().filter(|id| !leaving.contains(id));
        let staying: Vec<_> = staying.collect();
        let candidates = || model.open().filter(|node| !to.contains(&node.broker.id));
        let adds_rack = |node: &&Node| !model.shares_rack(node.broker.id, staying.iter());
        let new = match model.least_loaded(at, candidates().filter(adds_rack)) {
            Ok(new) => new,
            // Wait for the broker in the other rack, instead of losing a rack.
            Err(obstacle)
                if obstacle != Obstacle::NoBroker && model.rack_count(&staying) < racks_before =>
            {
                return Err(obstacle);
            }
            Err(_) => model.least_loaded(at, candidates())?,
        };
        to = replaced(&to, *old, new);
    }
    Ok(to)
}
