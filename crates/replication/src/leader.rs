//! What a leader knows of its followers: what is committed, and who is in sync. Rules.

use std::fmt;

use strandline_types::{BrokerId, Offset};

use crate::partition::PartitionState;

/// A follower that asks for the same records for this long is stuck, in ms.
const STUCK_MS: i64 = 3_000;
/// Time until the same stuck follower is reported again, in ms.
const STUCK_REPORT_INTERVAL_MS: i64 = 60_000;

/// A fetch of a follower, after the leader has found that their logs do not part ways.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaFetch {
    /// The follower.
    pub from: BrokerId,
    /// Number of its run.
    pub broker_epoch: i64,
    /// It has written everything below, and asks for what follows.
    pub offset: Offset,
    /// First offset of its log.
    pub log_start: Offset,
    /// End of the leader's log when the fetch arrived.
    pub leader_end: Offset,
    /// When it arrived.
    pub now_ms: i64,
}

/// What the leader asks of the controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrProposal {
    /// The new members in the order of the assignment, each with the broker epoch that the leader knows.
    pub members: Vec<(BrokerId, i64)>,
    /// The leader will commit records with them. Otherwise those who leave stay eligible.
    pub commits: bool,
    /// The state that the proposal changes.
    pub partition_epoch: i32,
}

/// What decides about followers beside their fetches.
#[derive(Clone, Copy)]
pub struct Surroundings<'a> {
    /// `min.insync.replicas`.
    pub min_isr: usize,
    /// `replica.lag.time.max.ms`.
    pub max_lag_ms: i64,
    /// The time.
    pub now_ms: i64,
    /// Whether a broker with this epoch is part of the cluster, and not about to stop.
    pub may_join: &'a dyn Fn(BrokerId, i64) -> bool,
}

impl fmt::Debug for Surroundings<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Surroundings")
            .field("min_isr", &self.min_isr)
            .field("max_lag_ms", &self.max_lag_ms)
            .field("now_ms", &self.now_ms)
            .finish_non_exhaustive()
    }
}

/// One follower.
#[derive(Debug, Clone, Copy)]
struct Follower {
    id: BrokerId,
    broker_epoch: i64,
    /// It has written everything below; -1 until it has fetched.
    written_end: Offset,
    /// First offset of its log; -1 until it has fetched.
    log_start: Offset,
    /// When it had everything that the leader had.
    caught_up_ms: i64,
    /// A fetch after this time that asks for the same records again shows that it is stuck.
    stuck_after_ms: i64,
    last_fetch_ms: i64,
    /// The time of an earlier fetch, and the end of the leader's log then. It stays until the follower has got there.
    goal: (i64, Offset),
}

/// One leadership of one partition.
#[derive(Debug, Clone)]
pub struct LeaderState {
    me: BrokerId,
    partition: PartitionState,
    partition_epoch: i32,
    /// End of the log when the leadership began.
    start_offset: Offset,
    followers: Vec<Follower>,
    /// Under way to the controller.
    proposed: Option<IsrProposal>,
    /// Members of all proposals since the last change of the partition. One that was refused may still arrive a second time
    /// and be accepted then.
    perhaps_in_sync: Vec<BrokerId>,
}

impl LeaderState {
    /// Begins a leadership with a log that ends at `log_end`. Members of the ISR have `replica.lag.time.max.ms` from now on to
    /// fetch.
    pub fn new(
        me: BrokerId,
        partition: PartitionState,
        partition_epoch: i32,
        log_end: Offset,
        now_ms: i64,
    ) -> Self {
        let mut this = Self {
            me,
            partition: partition.clone(),
            partition_epoch,
            start_offset: log_end,
            followers: Vec::new(),
            proposed: None,
            perhaps_in_sync: Vec::new(),
        };
        this.set_followers(&partition, now_ms);
        this
    }

    /// End of the log when the leadership began.
    pub fn start_offset(&self) -> Offset {
        self.start_offset
    }

    /// Takes over what the controller decided during this leadership.
    pub fn update(&mut self, partition: PartitionState, partition_epoch: i32, now_ms: i64) {
        if partition_epoch <= self.partition_epoch {
            return;
        }
        self.partition_epoch = partition_epoch;
        self.set_followers(&partition, now_ms);
        self.partition = partition;
        // A proposal for an older state can no longer be accepted.
        self.proposed = None;
        self.perhaps_in_sync.clear();
    }

    fn set_followers(&mut self, partition: &PartitionState, now_ms: i64) {
        let old = std::mem::take(&mut self.followers);
        let followers = partition.replicas.iter().filter(|id| **id != self.me);
        self.followers = followers
            .map(|id| {
                let known = old.iter().find(|follower| follower.id == *id).copied();
                // It may have left because its disk failed: what it had does not count until it fetches again.
                let has_left = self.partition.isr.contains(id) && !partition.isr.contains(id);
                let known = known.map(|follower| Follower {
                    written_end: if has_left { -1 } else { follower.written_end },
                    ..follower
                });
                known.unwrap_or(Follower {
                    id: *id,
                    broker_epoch: -1,
                    written_end: -1,
                    log_start: -1,
                    caught_up_ms: now_ms,
                    stuck_after_ms: i64::MAX,
                    last_fetch_ms: now_ms,
                    goal: (now_ms, 0),
                })
            })
            .collect();
    }

    /// Notes what a follower has. False: it is no follower, or the fetch is from an earlier run of it.
    pub fn fetched(&mut self, fetch: &ReplicaFetch) -> bool {
        let follower = self.followers.iter_mut().find(|f| f.id == fetch.from);
        let Some(follower) = follower.filter(|f| f.broker_epoch <= fetch.broker_epoch) else {
            return false;
        };
        // R-2, but not only for the previous fetch. Producers pipeline their requests here, so a follower that is a fraction of a
        // second behind may always be many fetches behind.
        let (goal_ms, goal_end) = follower.goal;
        if fetch.offset >= goal_end {
            let is_at_end = fetch.offset >= fetch.leader_end;
            let reached_ms = if is_at_end { fetch.now_ms } else { goal_ms };
            follower.caught_up_ms = follower.caught_up_ms.max(reached_ms);
            follower.goal = (fetch.now_ms, fetch.leader_end);
        }
        if fetch.offset != follower.written_end || fetch.offset >= fetch.leader_end {
            follower.stuck_after_ms = fetch.now_ms + STUCK_MS;
        }
        follower.broker_epoch = fetch.broker_epoch;
        follower.written_end = fetch.offset;
        follower.log_start = fetch.log_start;
        follower.last_fetch_ms = fetch.now_ms;
        true
    }

    /// Up to where records are committed: all that are or may be in sync have written them. `written_end` is that of
    /// the leader itself, `current` the high watermark so far.
    pub fn high_watermark(
        &self,
        written_end: Offset,
        current: Offset,
        around: &Surroundings<'_>,
    ) -> Offset {
        let needed = self.partition.needed_in_sync(around.min_isr);
        if self.partition.isr.len() < needed || !self.partition.eligible.is_empty() {
            return current;
        }
        let counts = |follower: &&Follower| {
            // One that is about to catch up would never do so if it were not waited for.
            let is_close = around.now_ms - follower.caught_up_ms <= around.max_lag_ms
                && follower.written_end >= current
                && (around.may_join)(follower.id, follower.broker_epoch);
            self.partition.isr.contains(&follower.id)
                || self.perhaps_in_sync.contains(&follower.id)
                || is_close
        };
        let followers = self.followers.iter().filter(counts);
        let lowest = followers
            .map(|f| f.written_end)
            .fold(written_end, Offset::min);
        current.max(lowest)
    }

    /// An offset that a follower keeps asking for. The leader's copy of that batch may be damaged.
    pub fn take_stuck_offset(&mut self) -> Option<Offset> {
        let mut followers = self.followers.iter_mut();
        let stuck = followers.find(|follower| follower.last_fetch_ms > follower.stuck_after_ms)?;
        stuck.stuck_after_ms = stuck.last_fetch_ms + STUCK_REPORT_INTERVAL_MS;
        Some(stuck.written_end)
    }

    /// The lowest log start of the replicas in sync. `log_start` is that of the leader itself.
    pub fn low_watermark(&self, log_start: Offset) -> Offset {
        let starts = self.in_sync().map(|follower| follower.log_start);
        starts.fold(log_start, Offset::min)
    }

    /// The follower that should serve a consumer from `offset` on: of those in sync and near it, the one with most records (F-25).
    pub fn read_replica(
        &self,
        offset: Offset,
        is_near: impl Fn(BrokerId) -> bool,
    ) -> Option<BrokerId> {
        let can_serve =
            |f: &&Follower| (f.log_start..=f.written_end).contains(&offset) && is_near(f.id);
        let best = self
            .in_sync()
            .filter(can_serve)
            .max_by_key(|f| f.written_end);
        best.map(|follower| follower.id)
    }

    fn in_sync(&self) -> impl Iterator<Item = &Follower> {
        let followers = self.followers.iter();
        followers.filter(|follower| self.partition.isr.contains(&follower.id))
    }

    /// What to ask of the controller, if anything. Until [`Self::update`] or [`Self::refused`], further calls return nothing.
    pub fn propose(
        &mut self,
        log_end: Offset,
        high_watermark: Offset,
        around: &Surroundings<'_>,
    ) -> Option<IsrProposal> {
        if self.proposed.is_some() {
            return None;
        }
        let belongs = |id: &BrokerId| {
            let Some(follower) = self.followers.iter().find(|f| f.id == *id) else {
                return *id == self.me;
            };
            //
            if self.partition.isr.contains(id) {
                let is_late = around.now_ms - follower.caught_up_ms > around.max_lag_ms;
                follower.written_end >= log_end || !is_late
            } else {
                follower.written_end >= high_watermark.max(self.start_offset)
                    && (around.may_join)(follower.id, follower.broker_epoch)
            }
        };
        let isr = self.partition.replicas.iter().copied().filter(belongs);
        let isr: Vec<_> = isr.collect();
        let needed = self.partition.needed_in_sync(around.min_isr);
        let commits = isr.len() >= needed;
        let is_same = isr.len() == self.partition.isr.len()
            && isr.iter().all(|id| self.partition.isr.contains(id));
        let must_release = commits && !self.partition.eligible.is_empty();
        // A new state of the partition makes earlier proposals void.
        if is_same && !must_release && self.perhaps_in_sync.is_empty() {
            return None;
        }
        self.perhaps_in_sync.extend(&isr);
        let proposal = IsrProposal {
            members: isr
                .into_iter()
                .map(|id| (id, self.broker_epoch(id)))
                .collect(),
            commits,
            partition_epoch: self.partition_epoch,
        };
        self.proposed = Some(proposal.clone());
        Some(proposal)
    }

    /// The epoch of a follower's last fetch. That of the leader itself plays no role.
    fn broker_epoch(&self, id: BrokerId) -> i64 {
        let follower = self.followers.iter().find(|follower| follower.id == id);
        follower.map_or(-1, |follower| follower.broker_epoch)
    }

    /// The controller refused the proposal, or did not answer. It may be accepted all the same, if it arrives twice: its
    /// members count until the partition has another state.
    pub fn refused(&mut self) {
        self.proposed = None;
    }

    /// True if the followers in the ISR are enough for acks=all (P-10).
    pub fn has_enough_in_sync(&self, min_isr: usize) -> bool {
        let needed = self.partition.needed_in_sync(min_isr);
        self.partition.isr.len() >= needed
    }
}

#[cfg(test)]
mod tests;
