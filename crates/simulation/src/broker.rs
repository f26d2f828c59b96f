//! A simulated broker: its disk, and a process with the real role of a replica.

use strandline_partition::work::{Jobs, Kind, Pressures};
use strandline_partition::{Assignment, Goal, Replica, StopReason, Term};
use strandline_replication::{
    EpochPosition, IsrProposal, LeaderContext, ReplicaFetch, may_append, should_skip_tiered,
    truncation_offset,
};
use strandline_types::{BrokerId, Offset};

use crate::bucket::Handle;
use crate::controller::Image;
use crate::disk::{Disk, len, offset};
use crate::events::{DiskEvent, Entry};

/// `replica.lag.time.max.ms`.
const MAX_LAG_MS: i64 = 1000;

/// A record that a producer wants acknowledged, and its offset.
pub(crate) type Produced = (usize, Entry);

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
    pub(crate) tiered_end: Option<Offset>,
}

#[derive(Debug)]
pub(crate) struct Broker {
    pub(crate) id: BrokerId,
    pub(crate) is_running: bool,
    /// Whether the disk has lost written records.
    pub(crate) may_lack_records: bool,
    pub(crate) epoch: i64,
    pub(crate) disk: Disk,
    pub(crate) image: Option<Image>,
    /// `None` until the process has an image.
    pub(crate) replica: Option<Replica<Produced, Handle>>,
    /// Counts the roles that have ended.
    pub(crate) roles: u32,
    pub(crate) pressures: Pressures,
    /// The appends whose requests do not wait yet. The role can change in between.
    appended: Vec<Produced>,
    /// This broker's value of `min.insync.replicas`. A change reaches brokers at different times.
    pub(crate) min_isr: usize,
}

impl Broker {
    pub(crate) fn new(id: BrokerId, min_isr: usize) -> Self {
        Self {
            id,
            is_running: true,
            may_lack_records: false,
            epoch: 0,
            disk: Disk::default(),
            image: None,
            replica: None,
            roles: 0,
            pressures: Pressures::default(),
            appended: Vec::new(),
            min_isr,
        }
    }

    pub(crate) fn term(&self) -> Option<&Term<Produced>> {
        self.replica.as_ref()?.term()
    }

    pub(crate) fn jobs(&mut self, kind: Kind) -> Option<&mut Jobs> {
        self.replica.as_mut()?.jobs(kind)
    }

    /// Stops the process and keeps only the first `left` records. A kill loses unwritten records,
    /// and a power cut can also lose unflushed records.
    pub(crate) fn stop(&mut self, left: usize) {
        self.is_running = false;
        self.may_lack_records |= left < self.disk.written;
        self.disk.events.push(DiskEvent::Crash);
        self.disk.truncate(left);
        self.image = None;
        self.replica = None;
        self.disk.append_epoch = None;
        self.appended.clear();
    }

    /// Skips to the end of the tiered records if this broker is a follower that lags far behind.
    pub(crate) fn skip(&mut self, tiered: &[Entry]) {
        if self
            .fetch()
            .zip(tiered.last())
            .is_some_and(|((_, fetch), last)| may_append(last.epoch, fetch.leader_epoch))
            && should_skip_tiered(0..offset(self.disk.log.len()), offset(tiered.len()))
        {
            self.disk.restart_after(tiered);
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
        let assignment = Assignment {
            state: image.partition.clone(),
            leader_epoch: image.leader_epoch,
            partition_epoch: image.partition_epoch,
        };
        let disk = &mut self.disk;
        let has_moved = !image.partition.replicas.contains(&self.id);
        // The producers of an ended term get an error, which promises nothing.
        match &mut self.replica {
            Some(replica) if has_moved => {
                drop(replica.stop(StopReason::Left, disk));
                self.roles += 1;
            }
            Some(replica) => {
                self.roles += u32::from(replica.assign(assignment, disk, now_ms).is_some())
            }
            None if has_moved => {}
            none => {
                *none = Some(Replica::new(
                    self.id,
                    assignment,
                    Handle::default(),
                    disk,
                    now_ms,
                ))
            }
        }
        if has_moved {
            assert!(
                disk.last_epoch() < image.leader_epoch,
                "the removed replica has records of the current epoch, so its log would not be deleted"
            );
            disk.restart_after(&[]);
        }
        self.image = Some(image);
    }

    /// Appends as a request does that found the partition earlier: only the log can reject it.
    pub(crate) fn append(&mut self, value: u64) {
        let epoch = self.replica.as_ref().map(Replica::last_led_epoch);
        if let Some(epoch) = epoch.filter(|_| epoch == self.disk.append_epoch) {
            let entry = Entry { epoch, value };
            self.appended.push((self.disk.log.len(), entry));
            self.disk.push(entry);
        }
    }

    /// Lets the requests of the earlier appends wait for their commits.
    pub(crate) fn await_commits(&mut self) {
        for (at, entry) in self.appended.drain(..) {
            if let Some(term) = self
                .replica
                .as_mut()
                .and_then(|replica| replica.term_since(entry.epoch))
            {
                term.waiters
                    .add(Goal::Committed, offset(at + 1), (at, entry));
            }
        }
    }

    /// Returns the records that the broker acknowledges now.
    pub(crate) fn acknowledge(&mut self) -> Vec<Produced> {
        let written = offset(self.disk.written);
        let committed = offset(self.disk.high_watermark);
        let waiters = self.replica.as_mut().and_then(Replica::waiters);
        waiters.map_or(Vec::new(), |waiters| {
            waiters.take_reached(written, committed)
        })
    }

    /// Applies local retention outside a turn, as the disk watermark does in every role.
    pub(crate) fn delete_copies(&mut self) {
        if let Some(replica) = &self.replica {
            self.disk.delete_below(replica.last_known_tiered_end());
        }
    }

    /// On the leader, advances the high watermark. Returns the leader epoch and an ISR proposal, if
    /// a proposal is needed.
    pub(crate) fn lead(&mut self, now_ms: i64) -> Option<(i32, IsrProposal)> {
        let replica = self.replica.as_mut()?;
        let image = self.image.as_ref()?;
        let around = LeaderContext {
            min_isr: self.min_isr,
            max_lag_ms: MAX_LAG_MS,
            now_ms,
            may_join: &|id, epoch| image.may_join(id, epoch),
        };
        let current = offset(self.disk.high_watermark);
        let committed = replica
            .high_watermark(offset(self.disk.written), current, &around)
            .unwrap();
        assert!(
            committed == current || replica.members().compare_isr_to(self.min_isr).is_ge(),
            "committed with too few replicas"
        );
        self.disk.high_watermark = len(committed);
        let term = replica.term_mut()?;
        let proposal = term
            .isr
            .propose(offset(self.disk.log.len()), committed, &around)?;
        Some((term.epoch(), proposal))
    }

    /// Returns the leader and the next fetch request, if this broker is a follower that can fetch.
    pub(crate) fn fetch(&self) -> Option<(BrokerId, Fetch)> {
        let (leader, leader_epoch) = self.replica.as_ref()?.followed_leader()?;
        let fetch = Fetch {
            from: self.id,
            broker_epoch: self.epoch,
            leader_epoch,
            offset: self.disk.log.len(),
            last_epoch: self.disk.last_epoch(),
        };
        // A follower writes all appended records before it fetches again.
        (self.disk.written == self.disk.log.len()).then_some((leader, fetch))
    }

    /// Responds to a follower's fetch with up to `most` records.
    pub(crate) fn serve(&mut self, fetch: Fetch, most: usize, now_ms: i64) -> Option<Fetched> {
        let leader_end = offset(self.disk.log.len());
        let end = self.disk.end_of(fetch.last_epoch);
        let replica = self.replica.as_mut()?;
        // Also accept fetches with this leader's earlier epochs. In a real broker, a new epoch can
        // begin between the epoch check and the read.
        let term = replica.term_since(fetch.leader_epoch)?;
        if fetch.leader_epoch > term.epoch() {
            return None;
        }
        // F-23
        let parts_ways = fetch.last_epoch >= 0
            && (end.epoch < fetch.last_epoch || end.end_offset < offset(fetch.offset));
        let found = if parts_ways {
            Err(end)
        } else {
            if fetch.leader_epoch == term.epoch() {
                term.isr.fetched(&ReplicaFetch {
                    from: fetch.from,
                    broker_epoch: fetch.broker_epoch,
                    offset: offset(fetch.offset),
                    log_start: 0,
                    leader_end,
                    now_ms,
                });
            }
            let all = &self.disk.log[fetch.offset..];
            Ok(all[..all.len().min(most)].to_vec())
        };
        Some(Fetched {
            fetch,
            found,
            high_watermark: self.disk.high_watermark,
            tiered_end: replica.tiered_end_for_followers(),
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
                    self.disk.push(entry);
                }
                let known = fetched.high_watermark.min(self.disk.written);
                self.disk.high_watermark = self.disk.high_watermark.max(known);
                if let Some((replica, end)) = self.replica.as_mut().zip(fetched.tiered_end) {
                    replica.set_reported_tiered_end(end);
                }
            }
            Err(leader) => {
                let cut = len(truncation_offset(leader, self.disk.end_of(leader.epoch)));
                self.disk.truncate(cut);
            }
        }
    }
}
