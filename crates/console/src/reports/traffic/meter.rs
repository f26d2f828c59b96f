//! Finds the traffic between two rounds of readings of the brokers' counters.
//!
//! A broker counts what it has served itself, so a change of leader moves no counts. Its counters
//! start at 0 with its process, and those of a topic again after the topic's deletion.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use strandline_types::BrokerId;

use crate::backend::TopicCounters;
use crate::reports::messages::Reading;
use crate::reports::traffic::interval::{Amounts, Interval, Point, TopicNumber};

/// The brokers' answers to one question.
pub(crate) struct Round {
    pub(crate) at_ms: i64,
    /// Has each running broker. A silent one has no reading.
    pub(crate) readings: BTreeMap<BrokerId, Option<Reading>>,
}

impl Round {
    /// Returns the traffic since an earlier round. `number_of` is called for each topic with traffic.
    pub(crate) fn since(
        &self,
        earlier: &Self,
        mut number_of: impl FnMut(&str) -> TopicNumber,
    ) -> Interval {
        let mut interval = Interval {
            start_ms: earlier.at_ms,
            end_ms: self.at_ms,
            points: Vec::new(),
            measured: BTreeSet::new(),
            missing: BTreeSet::new(),
        };
        let brokers = BTreeSet::from_iter(earlier.readings.keys().chain(self.readings.keys()));
        for &broker in brokers {
            let pair = earlier.reading(broker).zip(self.reading(broker));
            let Some((old, new)) = pair.filter(|(old, new)| is_same_run(old, new)) else {
                interval.missing.insert(broker);
                continue;
            };
            interval.measured.insert(broker);
            // A broker that answers late has counted for longer than the interval.
            let own_ms = new.uptime_ms - old.uptime_ms;
            let scale = (self.at_ms - earlier.at_ms) as f32 / own_ms as f32;
            let points = increases(old, new).map(|(topic, amounts)| Point {
                topic: number_of(topic),
                broker,
                amounts: amounts.map(|amount| amount * scale),
            });
            interval.points.extend(points);
        }
        interval.points.sort_unstable_by_key(Point::place);
        interval.points.shrink_to_fit();
        interval
    }

    fn reading(&self, broker: BrokerId) -> Option<&Reading> {
        self.readings.get(&broker)?.as_ref()
    }
}

fn is_same_run(old: &Reading, new: &Reading) -> bool {
    old.started_ms == new.started_ms && old.uptime_ms < new.uptime_ms
}

/// Leaves out the topics without traffic.
fn increases<'r>(old: &Reading, new: &'r Reading) -> impl Iterator<Item = (&'r str, Amounts)> {
    let each_old = old.topics.iter();
    let by_serial: HashMap<u64, [u64; 4]> = each_old
        .map(|counters| (counters.serial, counts(counters)))
        .collect();
    new.topics.iter().filter_map(move |counters| {
        let before = by_serial.get(&counters.serial).copied().unwrap_or_default();
        let after = counts(counters);
        let amounts = std::array::from_fn(|at| after[at].saturating_sub(before[at]) as f32);
        (before != after).then_some((counters.topic.as_str(), amounts))
    })
}

fn counts(counters: &TopicCounters) -> [u64; 4] {
    [
        counters.bytes_in,
        counters.records_in,
        counters.bytes_out,
        counters.records_out,
    ]
}
