//! What must be true after each step.

use std::collections::BTreeMap;

use strandline_types::BrokerId;

use crate::broker::{Broker, Entry};
use crate::controller::{Image, index};

#[derive(Debug, Default)]
pub(crate) struct Checker {
    /// Everything that any leader called committed: it may be acknowledged, and in the bucket.
    pub(crate) committed: Vec<Entry>,
    /// Who led with which epoch.
    leaders: BTreeMap<i32, BrokerId>,
    /// Leaderships before this one ended with a loss that nobody could prevent.
    first_epoch: i32,
}

impl Checker {
    /// All replicas that had every record lost some. What is left at `at` counts from now on.
    pub(crate) fn accept_loss(&mut self, at: &Broker, image: &Image) {
        let both = self.committed.iter().zip(&at.log[..at.written]);
        let kept = both.take_while(|(old, new)| old == new).count();
        self.committed.truncate(kept);
        self.first_epoch = image.leader_epoch;
    }

    /// Where all may have lost records, the longest log continues, unless its broker lost it since it was asked.
    pub(crate) fn check_longest(leader: &Broker, image: &Image, brokers: &[Broker]) {
        let replicas = image.partition.replicas.iter();
        let longest = replicas.map(|id| brokers[index(*id)].log_end()).max();
        assert!(
            leader.has_doubts || Some(leader.log_end()) == longest,
            "broker {} leads, and the longest log ends at {longest:?}",
            leader.id
        );
    }

    /// Only committed records are uploaded, and no later leader replaces them.
    pub(crate) fn check_tiered(&self, tiered: &[Entry]) {
        assert!(
            self.committed.starts_with(tiered),
            "the bucket has records that are not committed"
        );
    }

    /// After a broker did something.
    pub(crate) fn check_broker(&mut self, broker: &Broker) {
        let Some(leadership) = &broker.leadership else {
            return;
        };
        let leader = self.leaders.entry(leadership.epoch).or_insert(broker.id);
        assert_eq!(
            *leader, broker.id,
            "two leaders with epoch {}",
            leadership.epoch
        );
        if leadership.epoch < self.first_epoch {
            return;
        }
        assert!(
            broker.high_watermark <= broker.written,
            "committed and not written"
        );
        let known = self.committed.len();
        if broker.high_watermark > known {
            let new = &broker.log[known..broker.high_watermark];
            if let Some(last) = known.checked_sub(1) {
                assert_eq!(
                    broker.log[last], self.committed[last],
                    "two histories are committed"
                );
            }
            self.committed.extend(new);
        } else if let Some(last) = broker.high_watermark.checked_sub(1) {
            assert_eq!(
                broker.log[last], self.committed[last],
                "two histories are committed"
            );
        }
    }

    /// After anything: every replica that may be elected has everything that is committed. As logs with the same last
    /// record are the same before it, too, one record is enough.
    pub(crate) fn check_electable(&self, image: &Image, brokers: &[Broker]) {
        let Some(last) = self.committed.len().checked_sub(1) else {
            return;
        };
        let partition = &image.partition;
        for id in partition.isr.iter().chain(partition.eligible.iter()) {
            let broker = &brokers[index(*id)];
            // It will tell the controller before it may lead.
            if broker.has_doubts {
                continue;
            }
            let found = broker.log[..broker.written].get(last);
            assert_eq!(
                found,
                self.committed.get(last),
                "broker {id} lacks offset {last}: {partition:?}"
            );
        }
    }
}
