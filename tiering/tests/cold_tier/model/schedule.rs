//! Chooses the next request to run and its outcome, at random or exhaustively.

use super::actor::Operation;
use super::store::Outcome;

pub(super) trait Schedule {
    /// Chooses one of `count` waiting requests. Request 0 continues the current actor.
    fn choose(&mut self, count: usize) -> (usize, Outcome);
}

/// A schedule that depends only on its seed.
pub(super) struct Random {
    state: u64,
    switch_percent: usize,
    fault_percent: usize,
}

impl Random {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            state: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15),
            switch_percent: [8, 20, 60][seed as usize % 3],
            fault_percent: [0, 3, 10, 25][seed as usize % 4],
        }
    }

    pub(super) fn below(&mut self, end: usize) -> usize {
        self.state = self
            .state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.state >> 33) as usize % end
    }

    pub(super) fn operation(&mut self) -> Operation {
        let common = [
            Operation::Upload,
            Operation::Upload,
            Operation::Merge,
            Operation::Expire,
            Operation::Sweep,
            Operation::Index,
        ];
        match self.below(2) {
            0 => common[self.below(common.len())],
            _ => Operation::ALL[self.below(Operation::ALL.len())],
        }
    }
}

impl Schedule for Random {
    fn choose(&mut self, count: usize) -> (usize, Outcome) {
        let switches = self.below(100) < self.switch_percent;
        let request = if switches { self.below(count) } else { 0 };
        if self.below(100) < self.fault_percent {
            return (request, Outcome::FAULTS[self.below(Outcome::FAULTS.len())]);
        }
        (request, Outcome::Success)
    }
}

/// Enumerates all schedules within a budget. Running a request out of turn costs 1, and a fault
/// costs 2.
pub(super) struct Exhaustive {
    budget: u64,
    spent: u64,
    /// For each step, the chosen option and the number of options.
    path: Vec<(usize, usize)>,
    step: usize,
}

impl Exhaustive {
    pub(super) fn new(budget: u64) -> Self {
        Self {
            budget,
            spent: 0,
            path: Vec::new(),
            step: 0,
        }
    }

    /// Moves to the next schedule. Returns `false` if none is left.
    pub(super) fn advance(&mut self) -> bool {
        self.spent = 0;
        self.step = 0;
        while let Some((chosen, count)) = self.path.pop() {
            if chosen + 1 < count {
                self.path.push((chosen + 1, count));
                return true;
            }
        }
        false
    }
}

impl Schedule for Exhaustive {
    fn choose(&mut self, count: usize) -> (usize, Outcome) {
        let cost = |(request, outcome)| {
            u64::from(request > 0) + 2 * u64::from(outcome != Outcome::Success)
        };
        let outcomes = [Outcome::Success].into_iter().chain(Outcome::FAULTS);
        // A 503 differs from a 500 only in its number of retries.
        let options: Vec<_> = outcomes
            .filter(|outcome| *outcome != Outcome::Throttled)
            .flat_map(|outcome| (0..count).map(move |request| (request, outcome)))
            .filter(|option| self.spent + cost(*option) <= self.budget)
            .collect();
        if self.step == self.path.len() {
            self.path.push((0, options.len()));
        }
        let (chosen, count) = self.path[self.step];
        assert_eq!(count, options.len(), "the run is not deterministic");
        self.step += 1;
        self.spent += cost(options[chosen]);
        options[chosen]
    }
}
