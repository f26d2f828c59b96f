//! A simulated broker: its log on disk and the in-memory state of its process.

use strandline_replication::{
    EpochPosition, IsrProposal, LeaderContext, LeaderState, LogEnd, ReplicaFetch, may_append,
    should_skip_tiered, truncation_offset,
};
use strandline_types::{BrokerId, Offset};

use crate::controller::Image;
use crate::events::{DiskEvent, Entry};

/// `replica.lag.time.max.ms`.
const MAX_LAG_MS: i64 = 1000;

pub(crate) fn offset(len: usize) -> Offset {
    Offset::try_from(len).unwrap()
}

fn len(offset: Offset) -> usize {
    usize::try_from(offset).unwrap()
}

/// A follower's fetch request.
#[derive(Debug, Clone)]
pub(crate) struct Fetch {
    pub(crate) from: BrokerId,
    pub(crate) broker_epoch: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) offset: usize,
    pub(crate) last_epoch: i32,
}

/// A leader's fetch response.
#[derive(Debug, Clone)]
pub(crate) struct Fetched {
    pub(crate) fetch: Fetch,
    pub(crate) found: Result<Vec<Entry>, EpochPosition>,
    pub(crate) high_watermark: usize,
}

#[derive(Debug)]
pub(crate) struct Leadership {
    pub(crate) epoch: i32,
    /// The epoch since which this broker has been leader without interruption.
    since: i32,
    pub(crate) state: LeaderState,
}

#[derive(Debug)]
pub(crate) struct Broker {
    pub(crate) id: BrokerId,
    pub(crate) is_running: bool,
    /// Whether the disk has lost written records.
    pub(crate) has_doubts: bool,
    pub(crate) epoch: i64,
    pub(crate) log: Vec<Entry>,
    pub(crate) disk_events: Vec<DiskEvent>,
    /// Number of records that reached the page cache. The first `synced` of them are flushed.
    pub(crate) written: usize,
    pub(crate) synced: usize,
    pub(crate) high_watermark: usize,
    pub(crate) image: Option<Image>,
    pub(crate) leadership: Option<Leadership>,
    /// This broker's value of `min.insync.replicas`. A change reaches brokers at different times.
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
            disk_events: Vec::new(),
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

    /// Returns where an epoch ends in the log (O-21).
    fn end_of(&self, epoch: i32) -> EpochPosition {
        let end = self.log.partition_point(|entry| entry.epoch <= epoch);
        let found = end.checked_sub(1).map_or(-1, |last| self.log[last].epoch);
        EpochPosition {
            epoch: found,
            end_offset: offset(end),
        }
    }

    /// Stops the process and keeps only the first `left` records. A kill loses unwritten records,
    /// and a power cut can also lose unflushed records.
    pub(crate) fn stop(&mut self, left: usize) {
        self.is_running = false;
        self.has_doubts |= left < self.written;
        self.log.truncate(left);
        self.disk_events
            .extend([DiskEvent::Crash, DiskEvent::Truncate(left)]);
        (self.written, self.synced) = (left, self.synced.min(left));
        self.high_watermark = self.high_watermark.min(left);
        (self.image, self.leadership) = (None, None);
    }

    /// Replaces the log with the tiered records.
    pub(crate) fn restart_after(&mut self, tiered: &[Entry]) {
        if self.log != tiered {
            self.disk_events.push(DiskEvent::Recreate(tiered.to_vec()));
        }
        self.log = tiered.to_vec();
        (self.written, self.synced, self.high_watermark) =
            (tiered.len(), tiered.len(), tiered.len());
    }

    /// Skips to the end of the tiered records if this broker is a follower that lags far behind.
    pub(crate) fn skip(&mut self, tiered: &[Entry]) {
        if self
            .fetch()
            .zip(tiered.last())
            .is_some_and(|((_, fetch), last)| may_append(last.epoch, fetch.leader_epoch))
            && should_skip_tiered(0..offset(self.log.len()), offset(tiered.len()))
        {
            self.restart_after(tiered);
        }
    }

    /// Applies a metadata image if it is newer than the current image.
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
                "the removed replica has records of the current epoch, so its log would not be deleted"
            );
            self.restart_after(&[]);
        }
        self.image = Some(image);
    }

    fn push(&mut self, entry: Entry) {
        self.log.push(entry);
        self.disk_events.push(DiskEvent::Append(entry));
    }

    pub(crate) fn flush(&mut self) {
        if self.synced < self.written {
            self.synced = self.written;
            self.disk_events.push(DiskEvent::Flush(self.high_watermark));
        }
    }

    pub(crate) fn append(&mut self, value: u64) {
        if let Some(Leadership { epoch, .. }) = self.leadership {
            self.push(Entry { epoch, value });
        }
    }

    /// On the leader, advances the high watermark. Returns the leader epoch and an ISR proposal, if
    /// a proposal is needed.
    pub(crate) fn lead(&mut self, now_ms: i64) -> Option<(i32, IsrProposal)> {
        let (leadership, image) = (self.leadership.as_mut()?, self.image.as_ref()?);
        let around = LeaderContext {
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
        assert!(committed >= current, "the high watermark decreased");
        self.high_watermark = len(committed);
        let proposal = state.propose(offset(self.log.len()), committed, &around)?;
        Some((leadership.epoch, proposal))
    }

    /// Returns the leader and the next fetch request, if this broker is a follower that can fetch.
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
        // A follower writes all appended records before it fetches again.
        (self.written == self.log.len()).then_some((leader, fetch))
    }

    /// Responds to a follower's fetch with up to `most` records.
    pub(crate) fn serve(&mut self, fetch: Fetch, most: usize, now_ms: i64) -> Option<Fetched> {
        let leader_end = offset(self.log.len());
        let end = self.end_of(fetch.last_epoch);
        let leadership = self.leadership.as_mut()?;
        // Also accept fetches with this leader's earlier epochs. In a real broker, a new epoch can
        // begin between the epoch check and the read.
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

    /// Applies a fetch response, unless it is stale.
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
                let is_known = |entry: &Entry| may_append(entry.epoch, now.leader_epoch);
                for entry in entries.into_iter().take_while(is_known) {
                    self.push(entry);
                }
                let known = fetched.high_watermark.min(self.written);
                self.high_watermark = self.high_watermark.max(known);
            }
            Err(leader) => {
                let cut = len(truncation_offset(leader, self.end_of(leader.epoch)));
                self.log.truncate(cut);
                self.disk_events.push(DiskEvent::Truncate(cut));
                self.written = self.written.min(cut);
                self.synced = self.synced.min(cut);
                self.high_watermark = self.high_watermark.min(cut);
            }
        }
    }
}
