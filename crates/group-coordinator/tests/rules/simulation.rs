//! A simulation of one group in simulated time. Members of both protocols join, leave, die, pause
//! and revoke slowly. Topics change, responses are lost, appends fail and the coordinator moves.
//!
//! It checks that no partition has two owners, that the coordinator removes only members that missed
//! a timeout, and that the group converges. `simulation/commits.rs` checks the offset commits.
//! `STRANDLINE_SEEDS` sets the number of histories.

mod commits;
mod member;

use std::collections::{BTreeMap, BTreeSet};

use strandline_coordinator::AppendError;
use strandline_group_coordinator::{Cluster, GroupConfig, GroupState};
use strandline_simulation::Random;
use strandline_types::TopicId;

use crate::harness::{GROUP, Harness, SESSION_MS, config};
use commits::Commits;
use member::{Kind, Member, Partition, REVOKE_TIMEOUT_MS};

const STEP_MS: i64 = 100;
const FAULTS_MS: i64 = 60_000;
/// After the last fault, a dead member's session must expire, and a rebalance that waits for it must
/// time out. The remaining moves take a few heartbeats.
const CONVERGENCE_MS: i64 = SESSION_MS + REVOKE_TIMEOUT_MS + 10_000;
const TOPICS: [&str; 3] = ["a", "b", "c"];

struct World {
    h: Harness,
    random: Random,
    members: Vec<Option<Member>>,
    /// The chance of a member being classic, in quarters.
    classic_share: u64,
    started: u64,
    /// The slot that each partition was given to in each member epoch.
    owners: BTreeMap<(Partition, i32), usize>,
    /// The number of failovers.
    term: u64,
    /// The last time at which the generations of a classic group may have started again.
    reset_ms: i64,
    commits: Commits,
    /// What has happened, to show that the histories cover it.
    seen: BTreeSet<String>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut h = Harness::with(GroupConfig {
            may_downgrade: !seed.is_multiple_of(5),
            initial_rebalance_delay_ms: 500,
            new_member_join_timeout_ms: SESSION_MS,
            ..config()
        });
        h.commits_immediately = false;
        h.cluster.assignment_interval_ms = (seed % 2) as i32 * 1_000;
        TOPICS.iter().for_each(|name| h.set_topic(name, 3));
        Self {
            h,
            random: Random::new(seed),
            members: (0..5).map(|_| None).collect(),
            classic_share: seed % 4,
            started: 0,
            owners: BTreeMap::new(),
            term: 0,
            reset_ms: 0,
            commits: Commits::default(),
            seen: BTreeSet::new(),
        }
    }

    fn below(&mut self, end: u64) -> u64 {
        self.random.below(end as usize) as u64
    }

    fn some_topics(&mut self) -> BTreeSet<String> {
        let topics = TOPICS.into_iter().filter(|_| self.below(4) > 0);
        topics.map(str::to_owned).collect()
    }

    fn fault(&mut self) {
        let slot = self.below(5) as usize;
        let topics = self.some_topics();
        let delay_ms = self.below(15_000) as i64;
        let choice = self.below(120);
        let now_ms = self.h.now.monotonic_ms;
        match (choice, &mut self.members[slot]) {
            (0..30, None) => {
                let is_static = self.below(3) == 0;
                self.start_member(slot, topics, is_static);
            }
            (0..3, Some(member)) => {
                member.leave(&mut self.h);
                self.members[slot] = None;
            }
            (3, Some(_)) => self.members[slot] = None,
            (4, Some(member)) => member.paused_until_ms = now_ms + delay_ms,
            (5, Some(member)) => member.revokes_after_ms = now_ms + delay_ms,
            (6..8, Some(member)) => member.subscribe(topics),
            (8..18, Some(member)) => member.loses_response = true,
            // A member restarts at once, perhaps with the other protocol.
            (18..20, Some(member)) => {
                let is_static = member.instance_id.is_some();
                member.leave(&mut self.h);
                self.start_member(slot, topics, is_static);
            }
            (30, _) => self.change_topic(TOPICS[slot % 3], delay_ms % 3 == 0),
            (31, _) => self.fail_over(),
            (32..36, _) => self.h.time_out_appends(),
            (36..42, _) => self.h.fail_all(AppendError::NotEnoughReplicas),
            _ => {}
        }
    }

    fn start_member(&mut self, slot: usize, topics: BTreeSet<String>, is_static: bool) {
        let kind = match (self.below(4) < self.classic_share, self.below(4)) {
            (true, 0 | 1) => Kind::Eager,
            (true, _) => Kind::Cooperative,
            (false, variant) => Kind::Consumer {
                uses_regex: variant == 1,
                prefers_range: variant == 2,
            },
        };
        let instance_id = is_static.then(|| format!("instance-{slot}"));
        self.started += 1;
        self.members[slot] = Some(Member::new(
            format!("member-{}", self.started),
            instance_id,
            kind,
            topics,
        ));
    }

    fn change_topic(&mut self, name: &str, must_delete: bool) {
        let count = self.h.cluster.topic(name).map_or(0, |topic| topic.1);
        self.h
            .set_topic(name, if must_delete { 0 } else { count + 1 });
        self.members
            .iter_mut()
            .flatten()
            .for_each(Member::notice_topics);
    }

    /// The new leader may have any prefix of the appends in flight.
    fn fail_over(&mut self) {
        for _ in 0..self.below(self.h.appends.len() as u64 + 1) {
            let append = self.h.appends.pop_front().unwrap();
            self.h.write(append.batch);
        }
        self.h.fail_over();
        self.term += 1;
        self.reset_ms = self.h.now.monotonic_ms;
        self.collect_commits();
    }

    fn step(&mut self, has_faults: bool) {
        if has_faults {
            self.fault();
            self.observe();
        }
        if !has_faults || self.below(2) == 0 {
            self.h.commit_all();
        }
        self.h.run_for(STEP_MS);
        self.observe();
        for slot in 0..self.members.len() {
            let Some(member) = &mut self.members[slot] else {
                continue;
            };
            if let Some(event) = member.step(&mut self.h, self.term) {
                self.seen.insert(event);
            }
            self.observe();
            self.check_owners(slot);
            match self.below(10) {
                0 => self.commit(slot),
                1 => self.commit_late(),
                _ => {}
            }
        }
        self.collect_commits();
    }

    /// A member that missed a timeout may still believe that it owns partitions. Any other member
    /// with partitions must be in the group.
    fn observe(&mut self) {
        let group = self.h.shard.describe_any_group(GROUP);
        let known = group.map(|group| group.members).unwrap_or_default();
        let is_classic = self.h.shard.describe_group(GROUP).is_ok();
        let now_ms = self.h.now.monotonic_ms;
        for member in self.members.iter_mut().flatten() {
            let is_slow = member.may_have_missed_step(now_ms);
            if !member.is_removed && !known.iter().any(|other| other.member_id == member.id) {
                let is_late = is_slow || member.may_have_missed_session(now_ms);
                assert!(
                    is_late || !member.has_partitions(),
                    "the coordinator has forgotten {member:?} at {now_ms}"
                );
                member.is_removed = true;
            }
            // G-6: a classic group keeps a static member that does not rejoin, and assigns its
            // partitions again.
            let is_static = member.is_classic() && member.instance_id.is_some();
            member.is_removed |= is_classic && is_static && is_slow && member.has_partitions();
        }
        if !is_classic {
            self.reset_ms = now_ms;
        }
        if is_classic && !self.owners.is_empty() {
            // The epochs may start again.
            self.owners.clear();
            self.seen.insert("downgrade".to_owned());
        }
    }

    fn check_owners(&mut self, slot: usize) {
        let Some(member) = self.members[slot]
            .as_ref()
            .filter(|member| !member.is_removed)
        else {
            return;
        };
        for other in self.members.iter().flatten() {
            let is_fine =
                other.id == member.id || other.is_removed || other.owned.is_disjoint(&member.owned);
            assert!(is_fine, "two owners: {member:?} and {other:?}");
        }
        for partition in member.assigned.iter().filter(|_| !member.is_classic()) {
            let owner = *self
                .owners
                .entry((*partition, member.epoch))
                .or_insert(slot);
            assert_eq!(
                owner, slot,
                "two owners of {partition:?} in epoch {}",
                member.epoch
            );
        }
    }

    /// Returns the added partitions in which the group has not committed (G-65).
    fn starts(&self) -> Vec<(String, i32)> {
        let topics = self.h.cluster.topics.iter();
        let all = topics.flat_map(|(name, (_, count))| (0..*count).map(move |index| (name, index)));
        let starts = all.filter(|(name, index)| self.h.fetch(name, *index).is_start);
        starts.map(|(name, index)| (name.clone(), index)).collect()
    }

    fn check_convergence(&self) {
        let members = || self.members.iter().flatten();
        let mut wanted = BTreeSet::<(TopicId, i32)>::new();
        let mut owned = Vec::new();
        for member in members() {
            let topics = member
                .topics
                .iter()
                .filter_map(|name| self.h.cluster.topic(name));
            let own: BTreeSet<_> = topics
                .flat_map(|(id, n)| (0..n).map(move |index| (id, index)))
                .collect();
            assert!(member.owned.is_subset(&own), "{member:?}");
            wanted.extend(own);
            owned.extend(member.owned.iter().copied());
        }
        if members().count() > 0 {
            let group = self.h.shard.describe_any_group(GROUP).unwrap();
            let ids = group.members.iter().map(|member| &member.member_id);
            let running = BTreeSet::from_iter(members().map(|member| &member.id));
            assert_eq!(BTreeSet::from_iter(ids), running);
            assert_eq!(group.state, GroupState::Stable, "{:#?}", self.h.shard);
        }
        owned.sort_unstable();
        assert_eq!(
            owned,
            Vec::from_iter(wanted),
            "{:#?} {:#?}",
            self.members,
            self.h.shard
        );
    }
}

fn run(seed: u64) -> World {
    let mut world = World::new(seed);
    (0..FAULTS_MS / STEP_MS).for_each(|_| world.step(true));
    world.members.iter_mut().flatten().for_each(Member::recover);
    (0..CONVERGENCE_MS / STEP_MS).for_each(|_| world.step(false));
    world.check_convergence();
    world.h.commit_all();
    world.collect_commits();
    let group = world.h.shard.describe_consumer_group(GROUP);
    let starts = world.starts();
    world.fail_over();
    assert_eq!(world.h.shard.describe_consumer_group(GROUP), group);
    assert_eq!(world.starts(), starts);
    world.seen.extend(starts.first().map(|_| "a start".into()));
    world
}

#[test]
fn random_histories_keep_the_promises() {
    let mut seen = BTreeSet::new();
    strandline_simulation::for_each_seed(80, |seed| seen.extend(run(seed).seen));
    for event in [
        "a start",
        "downgrade",
        "UnknownMemberId",
        "UnreleasedInstanceId",
        "CoordinatorNotAvailable",
        "RebalanceInProgress",
        "a classic owner",
        "a classic static owner",
        "an owner with an old epoch",
        "a stranger",
        "a future epoch",
        "a partition that the member lacks",
        "a partition that had another owner",
        "an old generation",
        "a member without its assignment",
    ] {
        assert!(seen.contains(event), "no history has {event}: {seen:?}");
    }
}

#[test]
fn the_same_history_gives_the_same_bytes() {
    assert!(run(2).h.transcript == run(2).h.transcript);
}
