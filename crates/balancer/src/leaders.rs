//! Evens out the preferred leaders by reordering replicas, and elects them. This copies no records.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use strandline_types::BrokerId;

use crate::model::{Model, with_leader};
use crate::plan::{Goal, Obstacle};
use crate::traffic::{Means, Shift};

pub(crate) fn plan(model: &mut Model<'_>) {
    let mut exhausted = BTreeSet::new();
    let traffic = Means::of(model);
    while !model.is_full() {
        let pairs = uneven_pairs(model);
        let found = pairs.iter().find_map(|pair @ (from, to)| {
            if exhausted.contains(pair) {
                return None;
            }
            let has_replica = |at: &usize| model.partition(*at).target().contains(to);
            let mut possible = led_by(model, *from).filter(has_replica);
            let found = possible.find(|at| traffic.ignores(model, *at, Shift::Leader, *from));
            exhausted.extend(found.is_none().then_some(*pair));
            Some((found?, *to))
        });
        let Some((at, leader)) = found else {
            explain(model, &pairs);
            break;
        };
        let to = with_leader(model.partition(at).target(), leader);
        model.push(at, &to, Goal::Leaders);
    }
    let brokers: Vec<_> = model.balanced().map(|node| node.broker.id).collect();
    for id in brokers {
        let is_displaced = |at: &usize| model.partition(*at).state.leader != Some(id);
        let displaced: Vec<_> = led_by(model, id).filter(is_displaced).collect();
        let room = model.options.max_moves.saturating_sub(model.moves.len());
        for at in displaced.into_iter().take(room) {
            model.push(at, model.partition(at).target(), Goal::Leaders);
        }
    }
}

/// Returns the partitions that prefer this leader and have no move.
fn led_by(model: &Model<'_>, id: BrokerId) -> impl Iterator<Item = usize> {
    let partitions = model.node(id).partitions.iter().copied();
    partitions
        .filter(move |at| model.partition(*at).target().first() == Some(&id) && model.is_free(*at))
}

/// Returns the pairs of brokers that differ by more than the tolerance, largest difference first.
fn uneven_pairs(model: &Model<'_>) -> Vec<(BrokerId, BrokerId)> {
    let total: u64 = model.balanced().map(|node| node.share.leaders).sum();
    let count = model.balanced().count().max(1) as u64;
    let allowed = (total * model.options.tolerance_percent / (100 * count)).max(1);
    let mut pairs = Vec::new();
    for from in model.balanced() {
        for to in model.balanced() {
            let excess = from.share.leaders.saturating_sub(to.share.leaders);
            if excess > allowed {
                pairs.push((Reverse(excess), from.broker.id, to.broker.id));
            }
        }
    }
    pairs.sort_unstable();
    pairs.into_iter().map(|(_, from, to)| (from, to)).collect()
}

/// Records the brokers that keep too many leaders. Other moves may still correct this.
fn explain(model: &mut Model<'_>, pairs: &[(BrokerId, BrokerId)]) {
    if !model.moves.is_empty() {
        return;
    }
    for from in pairs.iter().map(|pair| pair.0).collect::<BTreeSet<_>>() {
        for at in led_by(model, from).collect::<Vec<_>>() {
            model.skip(at, Goal::Leaders, from, Obstacle::NoGain);
        }
    }
}
