//! Says which broker leads a partition, and what ends when that changes. Rules: P-81, P-82, R-4, R-9, F-26.
//!
//! A [`Replica`] has exactly one [`Role`], and each role owns its data. Only [`Replica::assign`] and
//! [`Replica::stop`] change the role.
//!
//! | event | what ends |
//! |---|---|
//! | the leader gets a new epoch | appends and bucket writes of the old epoch that are still on their way, and the followers' progress |
//! | the leader follows or stops | the whole [`Term`]: also its waiters, its background work and its cached manifest |
//! | a follower gets a new leader or epoch | its [`Following`]: fetches in flight, a restart of its log, reads by consumers, and the reported tiered end |
//! | a follower leads or stops | also its cached manifest |
//!
//! Slow work remembers the epoch in which it started, and returns through [`Replica::term_since`]
//! or [`Replica::following_of`]. It therefore cannot change a later role.

use strandline_replication::{CleanedCopy, LeaderContext, LeaderState};
use strandline_types::{BrokerId, LeaderEpoch, Offset};

use crate::damage::Damage;
use crate::members::{Assignment, Members};
use crate::storage::{ChainHandle, ReplicaLog, Violation};
use crate::tiering::Progress;
use crate::waiters::Waiters;
use crate::work::{Jobs, Kind, Saved};

/// What this broker does for a partition. `W` is a waiting request.
#[derive(Debug)]
pub enum Role<W> {
    /// It serves clients and followers, and writes to the bucket.
    Leader(Box<Term<W>>),
    /// It copies the leader's log, or waits for an election.
    Follower(Following<W>),
    /// It does nothing.
    Stopped(StopReason),
}

/// An uninterrupted leadership of this broker. It can span several leader epochs.
#[derive(Debug)]
pub struct Term<W> {
    first_epoch: LeaderEpoch,
    epoch: LeaderEpoch,
    /// The ISR and the followers' progress in the current epoch.
    pub isr: LeaderState,
    /// The requests that wait for their appends.
    pub waiters: Waiters<W>,
    /// The state of the tiering work.
    pub tiering: Progress,
    /// What the cuts have of this term.
    pub saved: Saved,
    jobs: Jobs,
}

/// A follower's state for one leader and epoch.
#[derive(Debug)]
pub struct Following<W> {
    leader: Option<(BrokerId, LeaderEpoch)>,
    /// Offset after the tiered records according to this leader, or 0.
    tiered_end: Offset,
    /// The leader's high watermark, which can be ahead of the local high watermark. The local value
    /// covers only records written here, because this replica keeps that value if it is elected.
    pub committed: Offset,
    /// Whether a fetch may have reached the leader. If so, the leader can add this replica to the
    /// ISR at any time.
    pub has_fetched: bool,
    /// Whether the last fetch showed that the local log matches the leader's log.
    pub is_confirmed: bool,
    /// Whether any fetch has shown that, or the log was created for this leader.
    pub has_matched: bool,
    /// The fetcher, while it waits for a write.
    pub waiters: Waiters<W>,
    jobs: Jobs,
}

/// Why a replica has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopReason {
    /// The replica moves, its log is replaced, or the broker stops. Clients look for the leader.
    Left,
    /// The partition no longer exists.
    Deleted,
}

/// The waiters and the jobs of a role that has ended. The next leader may have other records at the
/// waiters' offsets. Drop the jobs without a lock, because their memory may take one.
#[derive(Debug)]
#[must_use = "the caller must fail the waiters"]
pub struct Ended<W>(pub Vec<W>, pub Jobs);

/// A partition's state on one broker: its role, and the facts that outlive a role.
#[derive(Debug)]
pub struct Replica<W, C> {
    role: Role<W>,
    /// Each term has its own handle.
    chain: C,
    members: Members,
    /// The epoch of the current or last term, or -1.
    last_led_epoch: LeaderEpoch,
    /// The tiered end that the last leader knew, or 0.
    earlier_tiered_end: Offset,
    /// The high watermark stands still while this is above zero.
    pub commit_holds: u32,
    /// The damage in the local log.
    pub damage: Damage,
    /// The copy of a compacted log that is in progress.
    pub copying: Option<CleanedCopy>,
    /// Offset after the records that this process has dropped before their upload.
    pub dropped_end: Offset,
    /// Whether producers must wait until the store is back or the disk has space.
    pub is_refusing: bool,
    /// Until this monotonic time, producers must wait for the open transaction that fills a replica's disk.
    pub held_until_ms: i64,
    /// Until this time, the hold has no exceptions.
    pub stopped_until_ms: i64,
    /// From this time on, a held partition takes the next batch of another transaction.
    pub trickle_ms: i64,
}

impl<W, C: ChainHandle> Replica<W, C> {
    /// Creates a leader or a follower. A manifest that `chain` has cached must be current.
    pub fn new(
        me: BrokerId,
        assignment: Assignment,
        chain: C,
        log: &mut impl ReplicaLog,
        now_ms: i64,
    ) -> Self {
        let mut this = Self {
            role: Role::Stopped(StopReason::Left),
            chain,
            members: Members::of(me, &assignment.state),
            last_led_epoch: -1,
            earlier_tiered_end: 0,
            commit_holds: 0,
            damage: Damage::default(),
            copying: None,
            dropped_end: 0,
            is_refusing: false,
            held_until_ms: i64::MIN,
            stopped_until_ms: i64::MIN,
            trickle_ms: i64::MIN,
        };
        this.begin_role(assignment, log, now_ms);
        this.halt_if_inconsistent(log);
        this
    }

    /// Takes the role that the controller has assigned. Returns `None` if the role continues.
    #[must_use = "the caller must fail the waiters"]
    pub fn assign(
        &mut self,
        assignment: Assignment,
        log: &mut impl ReplicaLog,
        now_ms: i64,
    ) -> Option<Ended<W>> {
        let me = self.members.me;
        let epoch = assignment.leader_epoch;
        let leader = assignment.state.leader;
        let leads = leader == Some(me);
        self.members = Members::of(me, &assignment.state);
        let ended = match &mut self.role {
            Role::Leader(term) if leads && epoch == term.epoch => {
                term.isr
                    .update(assignment.state, assignment.partition_epoch, now_ms);
                None
            }
            Role::Leader(term) if leads && epoch > term.epoch => {
                term.isr = begin_epoch(me, assignment, &self.chain, log, now_ms);
                term.epoch = epoch;
                self.last_led_epoch = epoch;
                None
            }
            Role::Follower(following) if following.leader == leader.map(|id| (id, epoch)) => None,
            role => {
                // A follower reloads a stale manifest when it misses records. A leader trusts its own.
                let keeps_chain = matches!(role, Role::Follower(_)) && !leads;
                let ended = self.end_role(StopReason::Left, log);
                if !keeps_chain {
                    self.chain = self.chain.fresh();
                }
                self.begin_role(assignment, log, now_ms);
                Some(ended)
            }
        };
        self.halt_if_inconsistent(log);
        ended
    }

    /// Stops leading or following.
    pub fn stop(&mut self, reason: StopReason, log: &mut impl ReplicaLog) -> Ended<W> {
        let ended = self.end_role(reason, log);
        self.chain = self.chain.fresh();
        self.halt_if_inconsistent(log);
        ended
    }

    fn begin_role(&mut self, assignment: Assignment, log: &mut impl ReplicaLog, now_ms: i64) {
        if !matches!(self.role, Role::Stopped(_)) {
            log.halt(Violation("a role ends before the next one begins"));
        }
        let me = self.members.me;
        let epoch = assignment.leader_epoch;
        let leader = assignment.state.leader;
        self.role = if leader == Some(me) {
            self.last_led_epoch = epoch;
            Role::Leader(Box::new(Term {
                first_epoch: epoch,
                epoch,
                isr: begin_epoch(me, assignment, &self.chain, log, now_ms),
                waiters: Waiters::new(),
                tiering: Progress::default(),
                saved: Saved::default(),
                jobs: Jobs::default(),
            }))
        } else {
            if leader.is_some() {
                // The leader does not know the epochs in which this broker led but appended nothing.
                log.forget_empty_epochs();
            }
            Role::Follower(Following {
                leader: leader.map(|id| (id, epoch)),
                tiered_end: 0,
                committed: 0,
                has_fetched: false,
                is_confirmed: false,
                has_matched: false,
                waiters: Waiters::new(),
                jobs: Jobs::default(),
            })
        };
    }

    fn end_role(&mut self, reason: StopReason, log: &mut impl ReplicaLog) -> Ended<W> {
        self.earlier_tiered_end = self.last_known_tiered_end();
        match std::mem::replace(&mut self.role, Role::Stopped(reason)) {
            Role::Leader(mut term) => {
                log.reject_appends(term.epoch);
                self.chain.set_write_epoch(None);
                Ended(term.waiters.take(|_| true), term.jobs)
            }
            Role::Follower(mut following) => {
                Ended(following.waiters.take(|_| true), following.jobs)
            }
            Role::Stopped(_) => Ended(Vec::new(), Jobs::default()),
        }
    }

    fn halt_if_inconsistent(&self, log: &mut impl ReplicaLog) {
        if let Err(violation) = self.check_invariants() {
            log.halt(violation);
        }
    }

    /// Fails if the state contradicts itself. No input can cause that.
    pub fn check_invariants(&self) -> Result<(), Violation> {
        let epoch = self.term().map(Term::epoch).filter(|epoch| *epoch >= 0);
        require(
            self.chain.write_epoch() == epoch,
            "only the current term may write to the bucket",
        )?;
        require(
            self.damage.exists() || !self.damage.blocks_truncation,
            "only damage may block a truncation",
        )?;
        match &self.role {
            Role::Leader(term) => require(
                term.first_epoch <= term.epoch && term.epoch == self.last_led_epoch,
                "a term's leader epoch only grows",
            ),
            Role::Follower(following) => {
                require(
                    !following.waiters.awaits_commit(),
                    "a follower acknowledges nothing",
                )?;
                match following.leader {
                    Some((leader, _)) => {
                        require(leader != self.members.me, "a broker does not follow itself")
                    }
                    None => require(
                        !following.is_confirmed && following.tiered_end == 0,
                        "a follower without a leader has no reports of one",
                    ),
                }
            }
            Role::Stopped(_) => Ok(()),
        }
    }

    /// Returns the role.
    pub fn role(&self) -> &Role<W> {
        &self.role
    }

    /// Returns the replicas according to the last assignment.
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// Returns the current role's handle for the chain.
    pub fn chain(&self) -> &C {
        &self.chain
    }

    /// Returns the epoch of the current or last term, or -1.
    pub fn last_led_epoch(&self) -> LeaderEpoch {
        self.last_led_epoch
    }

    /// Returns the term if this broker leads.
    pub fn term(&self) -> Option<&Term<W>> {
        match &self.role {
            Role::Leader(term) => Some(term),
            Role::Follower(_) | Role::Stopped(_) => None,
        }
    }

    /// Returns the term if this broker leads.
    pub fn term_mut(&mut self) -> Option<&mut Term<W>> {
        self.term_since(self.last_led_epoch)
    }

    /// Returns the term if this broker has led without interruption since `epoch`.
    pub fn term_since(&mut self, epoch: LeaderEpoch) -> Option<&mut Term<W>> {
        match &mut self.role {
            Role::Leader(term) if term.first_epoch <= epoch => Some(term),
            _ => None,
        }
    }

    /// Returns the leader that this broker follows, and its epoch.
    pub fn followed_leader(&self) -> Option<(BrokerId, LeaderEpoch)> {
        self.following()?.leader
    }

    /// Returns the follower's state if this broker still follows this leader and epoch.
    pub fn following_of(&mut self, leader: (BrokerId, LeaderEpoch)) -> Option<&mut Following<W>> {
        match &mut self.role {
            Role::Follower(following) if following.leader == Some(leader) => Some(following),
            _ => None,
        }
    }

    /// Makes a follower ask for the leader's offsets again, even if the partition is idle.
    pub fn unconfirm(&mut self) {
        if let Role::Follower(following) = &mut self.role {
            following.is_confirmed = false;
        }
    }

    fn following(&self) -> Option<&Following<W>> {
        match &self.role {
            Role::Follower(following) => Some(following),
            Role::Leader(_) | Role::Stopped(_) => None,
        }
    }

    /// Returns the current role's waiters.
    pub fn waiters(&mut self) -> Option<&mut Waiters<W>> {
        match &mut self.role {
            Role::Leader(term) => Some(&mut term.waiters),
            Role::Follower(following) => Some(&mut following.waiters),
            Role::Stopped(_) => None,
        }
    }

    /// Returns the current role's background work, if that role does this kind.
    pub fn jobs(&mut self, kind: Kind) -> Option<&mut Jobs> {
        match &mut self.role {
            Role::Leader(term) if kind != Kind::Restart => Some(&mut term.jobs),
            Role::Follower(following)
                if matches!(kind, Kind::Restart | Kind::Repair | Kind::Copy) =>
            {
                Some(&mut following.jobs)
            }
            _ => None,
        }
    }

    /// Returns the new high watermark. Only a leader raises it, to the end of the records that all
    /// in-sync replicas have written (P-82).
    pub fn high_watermark(
        &self,
        written_end: Offset,
        current: Offset,
        context: &LeaderContext<'_>,
    ) -> Result<Offset, Violation> {
        let next = match self.term().filter(|_| self.commit_holds == 0) {
            None => current,
            Some(_) if !self.members.is_replicated() => written_end.max(current),
            Some(term) => term.isr.high_watermark(written_end, current, context),
        };
        require(next >= current, "the high watermark never decreases")?;
        require(
            next == current || next <= written_end,
            "only written records are committed",
        )?;
        Ok(next)
    }

    /// Returns `true` if this replica can be elected, or may be about to join the ISR.
    pub fn may_be_elected(&self) -> bool {
        self.members.is_electable()
            || self
                .following()
                .is_some_and(|following| following.has_fetched)
    }

    /// Returns `true` if this replica follows, and its last fetch showed that both logs match.
    pub fn is_confirmed(&self) -> bool {
        self.following()
            .is_some_and(|following| following.is_confirmed)
    }

    /// Returns the leader's epoch if this follower may serve consumers now (F-26).
    pub fn epoch_for_consumers(&self) -> Option<LeaderEpoch> {
        let (_, epoch) = self
            .following()
            .filter(|following| following.is_confirmed)?
            .leader?;
        (self.members.in_sync.contains(&self.members.me) && !self.damage.exists()).then_some(epoch)
    }

    /// Returns the offset after this log's records in the bucket, if the current role has learned
    /// it: a leader from the manifest, and a follower from its leader.
    pub fn tiered_end(&self) -> Option<Offset> {
        match &self.role {
            Role::Leader(term) => Some(term.tiering.own_end(self.chain.tiered_end()?)),
            Role::Follower(following) => Some(following.tiered_end).filter(|end| *end > 0),
            Role::Stopped(_) => None,
        }
    }

    /// Like [`Replica::tiered_end`], but falls back to what the last leader knew. A new leader may
    /// be unable to reach the store.
    pub fn last_known_tiered_end(&self) -> Offset {
        self.tiered_end().unwrap_or(self.earlier_tiered_end)
    }

    /// Returns the tiered end that a leader sends to its followers. It is 0 after a purge.
    pub fn tiered_end_for_followers(&self) -> Option<Offset> {
        let is_purged = self.term()?.tiering.is_purged;
        self.tiered_end().or(is_purged.then_some(0))
    }

    /// Stores the tiered end that the followed leader has reported. 0 forgets all reports.
    pub fn set_reported_tiered_end(&mut self, end: Offset) {
        self.earlier_tiered_end = end;
        if let Role::Follower(following) = &mut self.role {
            following.tiered_end = end;
        }
    }
}

impl<W> Term<W> {
    /// Returns the current leader epoch.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }
}

fn require(holds: bool, rule: &'static str) -> Result<(), Violation> {
    holds.then_some(()).ok_or(Violation(rule))
}

/// Fences this broker's earlier epochs in the log and in the bucket, and returns the new ISR state.
fn begin_epoch(
    me: BrokerId,
    assignment: Assignment,
    chain: &impl ChainHandle,
    log: &mut impl ReplicaLog,
    now_ms: i64,
) -> LeaderState {
    log.accept_appends(assignment.leader_epoch);
    chain.set_write_epoch(Some(assignment.leader_epoch));
    LeaderState::new(
        me,
        assignment.state,
        assignment.partition_epoch,
        log.end_offset(),
        now_ms,
    )
}

#[cfg(test)]
mod tests;
