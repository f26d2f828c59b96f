//! Evens out the brokers' numbers of replicas and their local bytes.
//!
//! A broker's load is the sum of two squares: its replicas and its bytes, each divided by the
//! average. A move must lower the sum of all loads, so the two goals cannot undo each other's moves.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use strandline_types::BrokerId;

use crate::model::{Model, Node, replaced};
use crate::plan::{Goal, Obstacle};
use crate::traffic::{Means, Shift};

/// The average never counts as less than this, so that small amounts of data cause no moves.
const MIN_AVERAGE_BYTES: f64 = (10_u64 << 30) as f64;
/// How many partitions are compared for one move. It keeps plans for large clusters fast.
const SAMPLE: usize = 256;
/// A smaller gain may be a rounding error.
const MIN_GAIN: f64 = 1e-12;

/// The averages of the balanced brokers. Moves among these brokers do not change them.
struct Scale {
    replicas: f64,
    bytes: f64,
    tolerance: f64,
    traffic: Means,
}

/// Two brokers that differ by more than the tolerance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pair {
    from: BrokerId,
    to: BrokerId,
    goal: Goal,
}

pub(crate) fn plan(model: &mut Model<'_>) {
    let scale = Scale::of(model);
    // Searching a pair is slow, so a pair without a move is searched again only at the end.
    let mut exhausted = BTreeSet::new();
    let mut has_moved = false;
    while !model.is_full() {
        let mut pairs = scale.uneven_pairs(model).into_iter();
        let Some(pair) = pairs.find(|pair| !exhausted.contains(pair)) else {
            if !std::mem::take(&mut has_moved) {
                return explain(model, &scale);
            }
            exhausted.clear();
            continue;
        };
        if let Some(at) = best_partition(model, &scale, pair) {
            let to = replaced(model.partition(at).target(), pair.from, pair.to);
            model.push(at, &to, pair.goal);
            has_moved = true;
        } else {
            exhausted.insert(pair);
        }
    }
}

/// Chooses from a sample that changes with each move. Searches all partitions only if that fails.
fn best_partition(model: &Model<'_>, scale: &Scale, pair: Pair) -> Option<usize> {
    let all = model.node(pair.from).partitions.iter().copied();
    let step = all.len().div_ceil(SAMPLE).max(1);
    let sample = all.clone().skip(model.moves.len() % step).step_by(step);
    best_among(model, scale, pair, sample).or_else(|| best_among(model, scale, pair, all))
}

fn best_among(
    model: &Model<'_>,
    scale: &Scale,
    pair: Pair,
    candidates: impl Iterator<Item = usize>,
) -> Option<usize> {
    let from = model.node(pair.from);
    let to = model.node(pair.to);
    let candidates = candidates.filter(|at| is_candidate(model, *at, pair));
    let possible = candidates.filter_map(|at| Some((at, gain(model, scale, at, pair).ok()?)));
    let best = match pair.goal {
        Goal::Bytes => possible.max_by(|(_, a), (_, b)| a.total_cmp(b)),
        // Spread each topic, because its partitions usually have similar traffic.
        _ => possible.min_by_key(|(at, _)| {
            let surplus = model.topic_replicas(from, *at) - model.topic_replicas(to, *at);
            let size = model.partition(*at).size_or_zero();
            (Reverse(surplus), size.copy_bytes)
        }),
    };
    best.map(|(at, _)| at)
}

fn is_candidate(model: &Model<'_>, at: usize, pair: Pair) -> bool {
    model.is_free(at) && !model.partition(at).target().contains(&pair.to)
}

/// Returns by how much a move lowers the sum of the loads, or why it must not be made.
fn gain(model: &Model<'_>, scale: &Scale, at: usize, pair: Pair) -> Result<f64, Obstacle> {
    let partition = model.partition(at);
    let replicas = partition.target();
    let size = partition.size_or_zero();
    let from = model.node(pair.from);
    let to = model.node(pair.to);
    let (more_replicas, more_bytes) = difference(from, to);
    let bytes = size.local_bytes as f64;
    // Sizes change all the time. Without a margin, a move could be undone soon after.
    let margin = bytes / 10.0 + scale.tolerance * scale.bytes / 2.0;
    let gain = (more_replicas - 1.0) / (scale.replicas * scale.replicas)
        + bytes * (more_bytes - bytes - margin) / (scale.bytes * scale.bytes);
    // The only replica of a tiered partition starts almost empty after a move. The next plan would
    // then see the same difference, and move another partition.
    let loses_bytes = replicas.len() == 1 && size.tiered_bytes.is_some();
    if gain < MIN_GAIN || (pair.goal == Goal::Bytes && loses_bytes) {
        return Err(Obstacle::NoGain);
    }
    let spares_traffic = match pair.goal {
        Goal::Bytes => scale.traffic.allows(model, at, pair.from, pair.to),
        _ => scale.traffic.ignores(model, at, Shift::Replica, pair.from),
    };
    if !spares_traffic {
        return Err(Obstacle::NoGain);
    }
    model
        .obstacle_of_move(at, pair.from, pair.to)
        .map_or(Ok(gain), Err)
}

/// Records why each broker with too large a share keeps it.
fn explain(model: &mut Model<'_>, scale: &Scale) {
    let mut explained = BTreeSet::new();
    for pair in scale.uneven_pairs(model) {
        if !explained.insert(pair.from) {
            continue;
        }
        let candidates = model.node(pair.from).partitions.iter().copied();
        let refused: Vec<_> = candidates
            .filter(|at| is_candidate(model, *at, pair))
            .filter_map(|at| Some((gain(model, scale, at, pair).err()?, at)))
            .collect();
        // The first obstacle in their order is the one that an operator can most easily remove.
        let first = refused.iter().map(|(obstacle, _)| *obstacle).min();
        for (obstacle, at) in refused
            .into_iter()
            .filter(|refusal| Some(refusal.0) == first)
        {
            model.skip(at, pair.goal, pair.from, obstacle);
        }
    }
}

/// Returns how many more replicas and bytes `from` has than `to`.
fn difference(from: &Node, to: &Node) -> (f64, f64) {
    (
        from.share.replicas as f64 - to.share.replicas as f64,
        from.share.local_bytes as f64 - to.share.local_bytes as f64,
    )
}

impl Scale {
    fn of(model: &Model<'_>) -> Self {
        let count = model.balanced().count().max(1) as f64;
        let shares = || model.balanced().map(|node| node.share);
        let replicas: u128 = shares().map(|share| u128::from(share.replicas)).sum();
        let bytes: u128 = shares().map(|share| u128::from(share.local_bytes)).sum();
        Self {
            replicas: (replicas as f64 / count).max(1.0),
            bytes: (bytes as f64 / count).max(MIN_AVERAGE_BYTES),
            tolerance: model.options.tolerance_percent as f64 / 100.0,
            traffic: Means::of(model),
        }
    }

    /// Returns the uneven pairs, largest difference first.
    fn uneven_pairs(&self, model: &Model<'_>) -> Vec<Pair> {
        let mut pairs = Vec::new();
        for from in model.balanced() {
            for to in model.balanced() {
                let (replicas, bytes) = difference(from, to);
                let from = from.broker.id;
                let to = to.broker.id;
                let mut add = |excess: f64, goal| {
                    if excess > self.tolerance {
                        pairs.push((excess, Pair { from, to, goal }));
                    }
                };
                if replicas > 1.0 {
                    add(replicas / self.replicas, Goal::Replicas);
                }
                add(bytes / self.bytes, Goal::Bytes);
            }
        }
        pairs.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        pairs.into_iter().map(|(_, pair)| pair).collect()
    }
}
