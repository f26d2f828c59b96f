//! The `uniform` assignor. Members keep their partitions, the free ones go to the least loaded
//! subscribers, and then the most loaded members give some away. In the result, no subscriber of a
//! partition's topic has two partitions fewer than its owner. Rules: N-26.

use std::collections::{BTreeSet, BinaryHeap, HashMap, VecDeque};

use crate::consumer::assignor::problem::Problem;
use crate::records::Target;

pub(super) fn assign(problem: &Problem<'_>) -> Vec<Target> {
    let mut plan = Plan::new(problem);
    let free = plan.keep_previous();
    // Topics with few subscriptions leave the least choice, so they come first.
    let mut topics: Vec<usize> = (0..problem.topics.len()).collect();
    topics.sort_by_key(|topic| plan.subscriptions_by_topic[*topic].len());
    for topic in topics {
        for index in &free[topic] {
            if let Some((_, member)) = plan.least_loaded(topic) {
                plan.give(member, topic, *index);
            }
        }
    }
    while plan.balance() {}
    let target = |held: Holdings| {
        let partitions = held.into_iter().flat_map(|(topic, indexes)| {
            let id = problem.topics[topic].0;
            indexes.into_iter().map(move |index| (id, index))
        });
        partitions.collect()
    };
    plan.held.into_iter().map(target).collect()
}

/// A member's partition indexes by topic. No list is empty, and a topic may have several.
type Holdings = VecDeque<(usize, Vec<i32>)>;

struct Plan<'a> {
    problem: &'a Problem<'a>,
    subscriptions_by_topic: Vec<Vec<usize>>,
    held: Vec<Holdings>,
    /// The number of partitions of each member.
    loads: Vec<usize>,
    /// The loads and members of each subscription, least loaded first.
    by_load: Vec<BTreeSet<(usize, usize)>>,
}

impl<'a> Plan<'a> {
    fn new(problem: &'a Problem<'a>) -> Self {
        let mut by_load = vec![BTreeSet::new(); problem.subscriptions.len()];
        for (member, subscriber) in problem.members.iter().enumerate() {
            by_load[subscriber.subscription].insert((0, member));
        }
        Self {
            problem,
            subscriptions_by_topic: problem.subscriptions_by_topic(),
            held: vec![Holdings::new(); problem.members.len()],
            loads: vec![0; problem.members.len()],
            by_load,
        }
    }

    /// Gives each member the valid part of its previous target. Returns the other indexes by topic.
    fn keep_previous(&mut self) -> Vec<BTreeSet<i32>> {
        let problem = self.problem;
        let topics = problem.topics.iter();
        let mut free: Vec<BTreeSet<i32>> =
            topics.clone().map(|topic| (0..topic.1).collect()).collect();
        let positions: HashMap<_, _> = topics
            .enumerate()
            .map(|(at, topic)| (topic.0, at))
            .collect();
        for (member, subscriber) in problem.members.iter().enumerate() {
            for (id, index) in subscriber.previous {
                if let Some(topic) = positions.get(id)
                    && problem.subscriptions[subscriber.subscription].contains(topic)
                    && free[*topic].remove(index)
                {
                    self.give(member, *topic, *index);
                }
            }
        }
        free
    }

    /// Returns the load and the position of the topic's least loaded subscriber.
    fn least_loaded(&self, topic: usize) -> Option<(usize, usize)> {
        let subscriptions = self.subscriptions_by_topic[topic].iter();
        let firsts = subscriptions.filter_map(|subscription| self.by_load[*subscription].first());
        firsts.min().copied()
    }

    fn set_load(&mut self, member: usize, load: usize) {
        let peers = &mut self.by_load[self.problem.members[member].subscription];
        peers.remove(&(self.loads[member], member));
        peers.insert((load, member));
        self.loads[member] = load;
    }

    fn give(&mut self, member: usize, topic: usize, index: i32) {
        match self.held[member].back_mut().filter(|last| last.0 == topic) {
            Some((_, indexes)) => indexes.push(index),
            None => self.held[member].push_back((topic, vec![index])),
        }
        self.set_load(member, self.loads[member] + 1);
    }

    /// Lets each member give away partitions, always the most loaded one first. Returns true if a
    /// partition moved. Each move lowers the sum of the squared loads, so the passes end.
    fn balance(&mut self) -> bool {
        let mut givers: BinaryHeap<_> = self.loads.iter().copied().zip(0..).collect();
        let mut has_moved = false;
        while let Some((_, giver)) = givers.pop() {
            if self.give_away_one(giver) {
                has_moved = true;
                givers.push((self.loads[giver], giver));
            }
        }
        has_moved
    }

    /// Tries the giver's topics in turn, so that it gives away a part of each.
    fn give_away_one(&mut self, giver: usize) -> bool {
        for _ in 0..self.held[giver].len() {
            let Some((topic, mut indexes)) = self.held[giver].pop_front() else {
                break;
            };
            let taker = self.least_loaded(topic);
            let taker = taker.filter(|(load, _)| load + 1 < self.loads[giver]);
            let moved = taker.and_then(|(_, taker)| Some((taker, indexes.pop()?)));
            if !indexes.is_empty() {
                self.held[giver].push_back((topic, indexes));
            }
            if let Some((taker, index)) = moved {
                self.set_load(giver, self.loads[giver] - 1);
                self.give(taker, topic, index);
                return true;
            }
        }
        false
    }
}
