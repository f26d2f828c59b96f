//! Evens out the brokers' traffic: first by moving leaders, which copies nothing, and then replicas.
//!
//! A broker has two loads, each divided by its mean: the clients' bytes of the partitions that it leads,
//! and the written bytes of all its replicas. A move must lower the sum of their squares by a margin.
//! Moves begin only if a broker is off by half as much again as the tolerance, so noise moves nothing.

use std::collections::BTreeSet;

use strandline_types::BrokerId;

use crate::model::{Model, replaced, with_leader};
use crate::plan::{Goal, Share};

/// A mean below this many bytes per second is not worth a move.
pub const MIN_TRAFFIC: u64 = 32_768;
/// Two brokers must still differ by this share of the mean after a move between them.
const MARGIN: f64 = 0.04;
/// A partition with less than this share of the means counts as quiet.
const QUIET: f64 = 1e-4;
/// How many of each broker's partitions are compared for an exchange.
const SAMPLE: usize = 64;

/// The led and the stored traffic, as shares of their means.
type Loads = [f64; 2];
/// The broker that gives traffic up, and the one that takes it.
type Pair = (BrokerId, BrokerId);

/// What moves from one broker to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shift {
    Leader,
    Replica,
}

/// The means of the balanced brokers. Moves among these brokers do not change them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Means {
    /// `None` if there is too little of that traffic.
    of: [Option<f64>; 2],
    tolerance: f64,
}

pub(crate) fn plan(model: &mut Model<'_>) {
    let means = Means::of(model);
    let mut band = 1.5 * means.tolerance;
    for shift in [Shift::Leader, Shift::Replica] {
        // A pair without a move is searched again only after one of its brokers has changed.
        let mut exhausted = BTreeSet::new();
        while !model.is_full()
            && let Some(pair) = means.widest_pair(model, shift, band, &exhausted)
        {
            let Some((at, back)) = means.best_moves(model, shift, pair) else {
                exhausted.insert(pair);
                continue;
            };
            let (from, to) = pair;
            push(model, at, shift, from, to);
            if let Some(at) = back {
                push(model, at, shift, to, from);
            }
            let is_changed = |id| id == from || id == to;
            exhausted.retain(|pair| !is_changed(pair.0) && !is_changed(pair.1));
            band = means.tolerance;
        }
    }
}

fn push(model: &mut Model<'_>, at: usize, shift: Shift, from: BrokerId, to: BrokerId) {
    let replicas = model.partition(at).target();
    match shift {
        Shift::Leader => model.push(at, &with_leader(replicas, to), Goal::Leaders),
        Shift::Replica => model.push(at, &replaced(replicas, from, to), Goal::Replicas),
    }
    if let Some(last) = model.moves.last_mut() {
        last.is_for_traffic = true;
    }
}

/// Returns by how much the squares fall if `moved` crosses a difference of `gap`, less the margin.
fn gain(gap: Loads, moved: Loads, margin: f64) -> f64 {
    let each = gap.into_iter().zip(moved);
    each.map(|(gap, load)| load * (gap - load) - margin * load.abs())
        .sum()
}

fn minus(a: Loads, b: Loads) -> Loads {
    [a[0] - b[0], a[1] - b[1]]
}

fn is_quiet(moved: Loads) -> bool {
    moved.iter().all(|load| load.abs() < QUIET)
}

impl Means {
    pub(crate) fn of(model: &Model<'_>) -> Self {
        let count = model.balanced().count().max(1) as f64;
        let mean = |of: fn(Share) -> u64| {
            let sum: f64 = model.balanced().map(|node| of(node.share) as f64).sum();
            Some(sum / count).filter(|mean| *mean >= MIN_TRAFFIC as f64)
        };
        Self {
            of: [
                mean(|share| share.led_bytes_per_second),
                mean(|share| share.stored_bytes_per_second),
            ],
            tolerance: (model.options.tolerance_percent as f64 / 100.0).max(MARGIN),
        }
    }

    /// Returns `true` if a move shifts no traffic to speak of. The numbers of replicas and leaders only
    /// stand in for the load, so they move no other partitions.
    pub(crate) fn ignores(
        &self,
        model: &Model<'_>,
        at: usize,
        shift: Shift,
        from: BrokerId,
    ) -> bool {
        is_quiet(self.moved(model, at, shift, from))
    }

    /// Returns `true` if the move of a replica does not harm the traffic, so that nothing undoes it.
    pub(crate) fn allows(
        &self,
        model: &Model<'_>,
        at: usize,
        from: BrokerId,
        to: BrokerId,
    ) -> bool {
        let moved = self.moved(model, at, Shift::Replica, from);
        let from = self.excess(model, from);
        let to = self.excess(model, to);
        let stays_within = |i: usize| {
            moved[i] < QUIET
                || (from[i] - moved[i]).abs().max((to[i] + moved[i]).abs()) <= self.tolerance
        };
        (0..2).all(stays_within) || gain(minus(from, to), moved, MARGIN) > 0.0
    }

    fn scaled(&self, bytes: [u64; 2]) -> Loads {
        [0, 1].map(|i| self.of[i].map_or(0.0, |mean| bytes[i] as f64 / mean))
    }

    /// Returns how far the broker is above the means.
    fn excess(&self, model: &Model<'_>, id: BrokerId) -> Loads {
        let share = model.node(id).share;
        let loads = self.scaled([share.led_bytes_per_second, share.stored_bytes_per_second]);
        minus(loads, self.of.map(|mean| f64::from(mean.is_some())))
    }

    fn moved(&self, model: &Model<'_>, at: usize, shift: Shift, from: BrokerId) -> Loads {
        let partition = model.partition(at);
        let traffic = partition.size_or_zero().traffic;
        let leads = partition.target().first() == Some(&from);
        self.scaled([
            if leads { traffic.led() } else { 0 },
            if shift == Shift::Replica {
                traffic.written
            } else {
                0
            },
        ])
    }

    /// Returns the two brokers that differ most, of which at least one is outside the `band`.
    fn widest_pair(
        &self,
        model: &Model<'_>,
        shift: Shift,
        band: f64,
        exhausted: &BTreeSet<Pair>,
    ) -> Option<Pair> {
        let all: Vec<_> = model
            .balanced()
            .map(|node| (node.broker.id, self.excess(model, node.broker.id)))
            .collect();
        let mut widest = (MARGIN, None);
        for ((from, high), (to, low)) in all.iter().flat_map(|a| all.iter().map(move |b| (a, b))) {
            for i in 0..=usize::from(shift == Shift::Replica) {
                let gap = high[i] - low[i];
                if gap > widest.0
                    && (high[i] > band || low[i] < -band)
                    && !exhausted.contains(&(*from, *to))
                {
                    widest = (gap, Some((*from, *to)));
                }
            }
        }
        widest.1
    }

    /// Returns the partition to move, and one to move back if no single move helps.
    fn best_moves(
        &self,
        model: &Model<'_>,
        shift: Shift,
        pair: Pair,
    ) -> Option<(usize, Option<usize>)> {
        let (from, to) = pair;
        let gap = minus(self.excess(model, from), self.excess(model, to));
        let best = |all: &mut dyn Iterator<Item = (Loads, (usize, Option<usize>))>| {
            let gains = all
                .filter(|candidate| !is_quiet(candidate.0))
                .map(|(moved, moves)| (gain(gap, moved, MARGIN), moves));
            gains
                .filter(|candidate| candidate.0 > 0.0)
                .max_by(|a, b| a.0.total_cmp(&b.0))
                .map(|candidate| candidate.1)
        };
        let there = self.candidates(model, shift, from, to);
        best(&mut there.iter().map(|(at, moved)| (*moved, (*at, None)))).or_else(|| {
            let sample = |all: Vec<_>| {
                Vec::from_iter(
                    all.iter()
                        .copied()
                        .step_by(all.len().div_ceil(SAMPLE).max(1)),
                )
            };
            let there = sample(there);
            let back = sample(self.candidates(model, shift, to, from));
            let both = there.iter().flat_map(|a| {
                back.iter()
                    .map(move |b| (minus(a.1, b.1), (a.0, Some(b.0))))
            });
            // An exchange costs two moves, so it must shift a clear share.
            best(
                &mut both
                    .filter(|exchange| exchange.0.iter().any(|load| load.abs() >= MARGIN / 2.0)),
            )
        })
    }

    fn candidates(
        &self,
        model: &Model<'_>,
        shift: Shift,
        from: BrokerId,
        to: BrokerId,
    ) -> Vec<(usize, Loads)> {
        let all = model
            .node(from)
            .partitions
            .iter()
            .map(|at| (*at, self.moved(model, *at, shift, from)));
        let is_possible = |at: usize| match (shift, model.partition(at).target().contains(&to)) {
            (Shift::Leader, has_replica) => has_replica,
            (Shift::Replica, has_replica) => {
                !has_replica && model.obstacle_of_move(at, from, to).is_none()
            }
        };
        all.filter(|(at, moved)| !is_quiet(*moved) && model.is_free(*at) && is_possible(*at))
            .collect()
    }
}
