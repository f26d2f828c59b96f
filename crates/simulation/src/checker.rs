//! Checks the replication invariants after each step of the simulation.

use std::collections::BTreeMap;

use strandline_replication::must_confirm_leadership;
use strandline_types::BrokerId;

use crate::broker::{Broker, Produced};
use crate::bucket::Bucket;
use crate::controller::{Image, index};
use crate::events::Entry;
use crate::settings::{Topic, timestamp};

#[derive(Debug, Default)]
pub(crate) struct Checker {
    /// All records that any leader has committed. They may have been acknowledged and tiered.
    pub(crate) committed: Vec<Entry>,
    /// The leader of each epoch.
    leaders: BTreeMap<i32, BrokerId>,
    /// The first epoch after the last unavoidable data loss. Commits of earlier epochs are ignored.
    pub(crate) first_epoch: i32,
    /// A complete cut has had this many records, so no loss of disks may take them.
    pub(crate) in_cut: usize,
    longest_log: usize,
    /// The number of acknowledged records.
    pub(crate) acknowledged: usize,
}

impl Checker {
    /// Accepts an unavoidable data loss: every electable replica has lost records. From now on, a
    /// record counts as committed only if the new leader (`at`) still has it.
    pub(crate) fn accept_loss(&mut self, at: &Broker, image: &Image) {
        let both = self.committed.iter().zip(&at.disk.log[..at.disk.written]);
        let kept = both.take_while(|(old, new)| old == new).count();
        assert!(kept >= self.in_cut, "records that a cut has had are lost");
        self.committed.truncate(kept);
        self.first_epoch = image.leader_epoch;
    }

    /// Checks that the replica with the longest log was elected, unless it lost records after it
    /// reported its log end.
    pub(crate) fn check_longest(leader: &Broker, image: &Image, brokers: &[Broker]) {
        let replicas = image.partition.replicas.iter();
        let longest = replicas.map(|id| brokers[index(*id)].disk.log_end()).max();
        assert!(
            leader.may_lack_records || Some(leader.disk.log_end()) == longest,
            "broker {} was elected, but the longest log ends at {longest:?}",
            leader.id
        );
    }

    /// Checks the `records` of the chain and a new cut, which a leader has captured in `epoch`. A
    /// complete cut has an end.
    pub(crate) fn check_cut(&mut self, records: &[Entry], epoch: i32, end: Option<usize>) {
        if epoch >= self.first_epoch {
            self.in_cut = self.in_cut.max(end.unwrap_or(0));
            let is_complete = end.is_some();
            assert!(
                !is_complete || self.committed.starts_with(records),
                "the cut has records that are not committed"
            );
        }
        assert!(
            records.starts_with(&self.committed[..self.in_cut]),
            "the cut lacks committed records"
        );
    }

    /// Checks that only committed records are uploaded, and that no later leader replaces them.
    /// Also checks that no tier deletes too much.
    pub(crate) fn check_tiered(
        &self,
        bucket: &Bucket,
        brokers: &[Broker],
        topic: &Topic,
        now_ms: i64,
    ) {
        let tiered = &bucket.entries;
        let settings = &topic.settings;
        if let Some(last) = tiered[..bucket.log_start].last() {
            let left_bytes = (self.longest_log - bucket.log_start) as u64 * topic.record_bytes;
            assert!(
                (0..=left_bytes as i64).contains(&settings.retention_bytes)
                    || (0..=now_ms - timestamp(last)).contains(&settings.retention_ms),
                "records expired within the retention"
            );
        }
        for Broker { id, disk, .. } in brokers {
            assert!(
                disk.local_start <= tiered.len(),
                "broker {id} deleted records that are not in the bucket"
            );
        }
        assert!(
            self.committed.starts_with(tiered),
            "the bucket has records that are not committed"
        );
    }

    /// Checks that a record is committed at the offset that its producer receives.
    pub(crate) fn check_acknowledged(&mut self, produced: Produced) {
        let (at, entry) = produced;
        self.acknowledged += 1;
        assert!(
            entry.epoch < self.first_epoch || self.committed.get(at) == Some(&entry),
            "{entry:?} was acknowledged, but is not committed at offset {at}"
        );
    }

    /// Checks that each epoch has one leader, and that the broker's commits match earlier commits.
    pub(crate) fn check_broker(&mut self, broker: &Broker) {
        self.longest_log = self.longest_log.max(broker.disk.log.len());
        let Some(term) = broker.term() else {
            return;
        };
        let leader = self.leaders.entry(term.epoch()).or_insert(broker.id);
        assert_eq!(
            *leader,
            broker.id,
            "two leaders with epoch {}",
            term.epoch()
        );
        if term.epoch() < self.first_epoch {
            return;
        }
        assert!(
            broker.disk.high_watermark <= broker.disk.written,
            "the high watermark exceeds the written end offset"
        );
        // A consumer validates its position. A deposed leader cannot get a confirmation, so it
        // returns a retriable error if it asks for one.
        if let Some(read) = self.committed.last()
            && !must_confirm_leadership(read.epoch, term.epoch())
        {
            assert!(
                read.epoch <= term.epoch(),
                "broker {} tells a consumer that epoch {} does not exist",
                broker.id,
                read.epoch
            );
        }
        let known = self.committed.len();
        if broker.disk.high_watermark > known {
            let new = &broker.disk.log[known..broker.disk.high_watermark];
            if let Some(last) = known.checked_sub(1) {
                assert_eq!(
                    broker.disk.log[last], self.committed[last],
                    "different records were committed at the same offset"
                );
            }
            self.committed.extend(new);
        } else if let Some(last) = broker.disk.high_watermark.checked_sub(1) {
            assert_eq!(
                broker.disk.log[last], self.committed[last],
                "different records were committed at the same offset"
            );
        }
    }

    /// Checks that every electable replica has all committed records. Comparing the last committed
    /// record is enough, because logs that share a record also share all earlier records.
    pub(crate) fn check_electable(&self, image: &Image, brokers: &[Broker]) {
        let Some(last) = self.committed.len().checked_sub(1) else {
            return;
        };
        let partition = &image.partition;
        for id in partition.isr.iter().chain(partition.eligible.iter()) {
            let broker = &brokers[index(*id)];
            // Skip a broker that lost records. It must report the loss before it can lead again.
            if broker.may_lack_records {
                continue;
            }
            let found = broker.disk.log[..broker.disk.written].get(last);
            assert_eq!(
                found,
                self.committed.get(last),
                "broker {id} lacks offset {last}: {partition:?}"
            );
        }
    }
}
