//! Adds replicas to the partitions that have fewer than intended.

use crate::model::Model;
use crate::plan::Goal;
use crate::progress;

pub(crate) fn plan(model: &mut Model<'_>) {
    for at in 0..model.cluster.partitions.len() {
        let partition = model.partition(at);
        let Some(intended) = partition.intended_replicas else {
            continue;
        };
        if model.is_full() {
            return;
        }
        if model.is_moving(at) || progress::obstacle(model, partition).is_some() {
            continue;
        }
        let mut to = partition.target().to_vec();
        while to.len() < intended {
            let candidates = || model.open().filter(|node| !to.contains(&node.broker.id));
            let in_new_rack =
                candidates().filter(|node| !model.shares_rack(node.broker.id, to.iter()));
            // A copy in the same rack is better than none.
            let best = model
                .least_loaded(at, in_new_rack)
                .or_else(|_| model.least_loaded(at, candidates()));
            let Ok(new) = best else { break };
            to.push(new);
        }
        if to.len() > partition.target().len() {
            model.push(at, &to, Goal::Replicas);
        }
    }
}
