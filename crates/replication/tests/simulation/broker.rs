//! One broker: its disk, and what its process knows.

use strandline_replication::{
    EpochPosition, IsrProposal, LeaderState, LogEnd, ReplicaFetch, Surroundings, may_take,
    should_skip_tiered, truncation_offset,
};
use strandline_types::{BrokerId, Offset};

use crate::controller::Image;

/// `replica.lag.time.max.ms`.
const MAX_LAG_MS: i64 = 1000;

/// A record; its offset is its place in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) epoch: i32,
    pub(crate) value: u64,
}

pub(crate) fn offset(len: usize) -> Offset {
    Offset::try_from(len).unwrap()
}

fn len(offset: Offset) -> usize {
    usize::try_from(offset).unwrap()
}

/// What a follower sends.
#[derive(Debug, Clone)]
pub(crate) struct Fetch {
    pub(crate) from: BrokerId,
    pub(crate) broker_epoch: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) offset: usize,
    pub(crate) last_epoch: i32,
}

/// What a leader answers.
#[derive(Debug, Clone)]
pub(crate) struct Fetched {
    pub(crate) fetch: Fetch,
    pub(crate) found: Result<Vec<Entry>, EpochPosition>,
    pub(crate) high_watermark: usize,
}

#[derive(Debug)]
pub(crate) struct Leadership {
    pub(crate) epoch: i32,
    /// The epoch from which this broker has led without a break.
    since: i32,
    pub(crate) state: LeaderState,
}

#[derive(Debug)]
pub(crate) struct Broker {
    pub(crate) id: BrokerId,
    pub(crate) is_running: bool,
    /// The disk lacks records that it had.
    pub(crate) has_doubts: bool,
    pub(crate) epoch: i64,
    pub(crate) log: Vec<Entry>,
    /// What the page cache has, and what the device has.
    pub(crate) written: usize,
    pub(crate) synced: usize,
    pub(crate) high_watermark: usize,
    pub(crate) image: Option<Image>,
    pub(crate) leadership: Option<Leadership>,
    /// As this broker knows it: a change of the setting arrives at different times.
    pub(crate) min_isr: usize,
}

impl Broker {
    pub(crate) fn new(id: BrokerId, min_isr: usize) -> Self {
        Self {
            id,
            is_running: true,
            has_doubts: false,
            epoch: 0,
            log: Vec::new(),
            written: 0,
            synced: 0,
            high_watermark: 0,
            image: None,
            leadership: None,
            min_isr,
        }
    }

    pub(crate) fn log_end(&self) -> LogEnd {
        let written = &self.log[..self.written];
        LogEnd {
            epoch: written.last().map_or(-1, |entry| entry.epoch),
            offset: offset(written.len()),
        }
    }

    fn last_epoch(&self) -> i32 {
        self.log.last().map_or(-1, |entry| entry.epoch)
    }

    /// Where an epoch ends in the log (O-21).
    fn end_of(&self, epoch: i32) -> EpochPosition {
        let end = self.log.partition_point(|entry| entry.epoch <= epoch);
        let found = end.checked_sub(1).map_or(-1, |last| self.log[last].epoch);
        EpochPosition {
            epoch: found,
            end_offset: offset(end),
        }
    }

    /// The process ends. What it had not written is gone, and what the device does not have in a power cut.
    pub(crate) fn stop(&mut self, left: usize) {
        self.is_running = false;
        self.has_doubts |= left < self.written;
        self.log.truncate(left);
        (self.written, self.synced) = (left, self.synced.min(left));
        self.high_watermark = self.high_watermark.min(left);
        (self.image, self.leadership) = (None, None);
    }

    /// Replaces the log by one that continues after the tiered records.
    pub(crate) fn restart_after(&mut self, tiered: &[Entry]) {
        self.log = tiered.to_vec();
        (self.written, self.synced, self.high_watermark) =
            (tiered.len(), tiered.len(), tiered.len());
    }

    /// A follower that is far behind continues after the tiered records.
    pub(crate) fn skip(&mut self, tiered: &[Entry]) {
        if self
            .fetch()
            .zip(tiered.last())
            .is_some_and(|((_, fetch), last)| may_take(last.epoch, fetch.leader_epoch))
            && should_skip_tiered(0..offset(self.log.len()), offset(tiered.len()))
        {
            self.restart_after(tiered);
        }
    }

    /// Learns what the controller decided.
    pub(crate) fn apply(&mut self, image: Image, now_ms: i64) {
        if self
            .image
            .as_ref()
            .is_some_and(|known| known.version >= image.version)
        {
            return;
        }
        let is_leader = image.partition.leader == Some(self.id);
        match &mut self.leadership {
            Some(old) if is_leader && old.epoch == image.leader_epoch => {
                old.state
                    .update(image.partition.clone(), image.partition_epoch, now_ms);
            }
            leadership if is_leader => {
                let (partition, epoch) = (image.partition.clone(), image.partition_epoch);
                let log_end = offset(self.log.len());
                *leadership = Some(Leadership {
                    epoch: image.leader_epoch,
                    since: leadership
                        .as_ref()
                        .map_or(image.leader_epoch, |old| old.since),
                    state: LeaderState::new(self.id, partition, epoch, log_end, now_ms),
                });
            }
            leadership => *leadership = None,
        }
        if !image.partition.replicas.contains(&self.id) {
            // The replica moved to another broker.
            assert!(
                self.last_epoch() < image.leader_epoch,
                "the log looks newer than its removal, and would stay"
            );
            self.restart_after(&[]);
        }
        self.image = Some(image);
    }

    pub(crate) fn append(&mut self, value: u64) {
        if let Some(Leadership { epoch, .. }) = self.leadership {
            self.log.push(Entry { epoch, value });
        }
    }

    /// The leader commits what it can, and may propose another ISR.
    pub(crate) fn lead(&mut self, now_ms: i64) -> Option<(i32, IsrProposal)> {
        let (leadership, image) = (self.leadership.as_mut()?, self.image.as_ref()?);
        let around = Surroundings {
            min_isr: self.min_isr,
            max_lag_ms: MAX_LAG_MS,
            now_ms,
            may_join: &|id, epoch| image.may_join(id, epoch),
        };
        let (state, current) = (&mut leadership.state, offset(self.high_watermark));
        let committed = state.high_watermark(offset(self.written), current, &around);
        assert!(
            committed == current || state.has_enough_in_sync(self.min_isr),
            "committed with too few replicas"
        );
        assert!(committed >= current, "the high watermark fell");
        self.high_watermark = len(committed);
        let proposal = state.propose(offset(self.log.len()), committed, &around)?;
        Some((leadership.epoch, proposal))
    }

    /// What this broker asks of its leader.
    pub(crate) fn fetch(&self) -> Option<(BrokerId, Fetch)> {
        let image = self.image.as_ref();
        let image = image.filter(|image| image.partition.replicas.contains(&self.id))?;
        let leader = image.partition.leader.filter(|leader| *leader != self.id)?;
        let fetch = Fetch {
            from: self.id,
            broker_epoch: self.epoch,
            leader_epoch: image.leader_epoch,
            offset: self.log.len(),
            last_epoch: self.last_epoch(),
        };
        // All of it is written before the next fetch.
        (self.written == self.log.len()).then_some((leader, fetch))
    }

    /// Answers a follower.
    pub(crate) fn serve(&mut self, fetch: Fetch, most: usize, now_ms: i64) -> Option<Fetched> {
        let leader_end = offset(self.log.len());
        let end = self.end_of(fetch.last_epoch);
        let leadership = self.leadership.as_mut()?;
        // A fetch of an earlier epoch was checked just before the new one began, and is read now.
        if !(leadership.since..=leadership.epoch).contains(&fetch.leader_epoch) {
            return None;
        }
        // F-23
        let parts_ways = fetch.last_epoch >= 0
            && (end.epoch < fetch.last_epoch || end.end_offset < offset(fetch.offset));
        let found = if parts_ways {
            Err(end)
        } else {
            if fetch.leader_epoch == leadership.epoch {
                leadership.state.fetched(&ReplicaFetch {
                    from: fetch.from,
                    broker_epoch: fetch.broker_epoch,
                    offset: offset(fetch.offset),
                    log_start: 0,
                    leader_end,
                    now_ms,
                });
            }
            let all = &self.log[fetch.offset..];
            Ok(all[..all.len().min(most)].to_vec())
        };
        Some(Fetched {
            fetch,
            found,
            high_watermark: self.high_watermark,
        })
    }

    /// Takes the answer of a leader, unless it is too late.
    pub(crate) fn take(&mut self, fetched: Fetched) {
        let Some((_, now)) = self.fetch() else { return };
        let then = &fetched.fetch;
        let is_current = (
            then.broker_epoch,
            then.leader_epoch,
            then.offset,
            then.last_epoch,
        ) == (
            now.broker_epoch,
            now.leader_epoch,
            now.offset,
            now.last_epoch,
        );
        if !is_current {
            return;
        }
        match fetched.found {
            Ok(entries) => {
                let is_known = |entry: &Entry| may_take(entry.epoch, now.leader_epoch);
                self.log.extend(entries.into_iter().take_while(is_known));
                let known = fetched.high_watermark.min(self.written);
                self.high_watermark = self.high_watermark.max(known);
            }
            Err(leader) => {
                let cut = len(truncation_offset(leader, self.end_of(leader.epoch)));
                self.log.truncate(cut);
                self.written = self.written.min(cut);
                self.synced = self.synced.min(cut);
                self.high_watermark = self.high_watermark.min(cut);
            }
        }
    }
}
