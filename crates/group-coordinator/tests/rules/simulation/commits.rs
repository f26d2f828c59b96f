//! The offset commits of the simulation: those of owners, and old ones that arrive late.
//!
//! The coordinator must accept an owner's commit, and refuse a stale one where Kafka does (G-51,
//! G-52). It must never lose an acknowledged offset, or return a refused one.

use std::collections::{BTreeMap, BTreeSet};

use strandline_coordinator::RequestId;
use strandline_group_coordinator::{Cluster, GroupError, GroupState, Request};

use super::World;
use super::member::Partition;
use crate::cluster::member_commit;
use crate::harness::GROUP;

/// The number of earlier commits that may arrive again.
const MAX_DELAYED: u64 = 100;

#[derive(Default)]
pub(super) struct Commits {
    /// The accepted commits that wait for their appends, with their offsets.
    waiting: Vec<(RequestId, Partition, i64)>,
    acknowledged: BTreeMap<Partition, i64>,
    refused: BTreeSet<i64>,
    delayed: Vec<Commit>,
    /// Each commit has a higher offset than all earlier ones.
    last_offset: i64,
}

#[derive(Debug, Clone)]
struct Commit {
    slot: usize,
    member_id: String,
    instance_id: Option<String>,
    epoch: i32,
    partition: Partition,
}

/// The name of a reason to refuse a commit, and the errors that Kafka has for it.
type Refusal = (&'static str, &'static [GroupError]);

impl World {
    /// Lets a member commit one of the partitions that it reads.
    pub(super) fn commit(&mut self, slot: usize) {
        let pick = self.below(4) as usize;
        let Some(member) = &self.members[slot] else {
            return;
        };
        let Some(&partition) = member.owned.iter().nth(pick) else {
            return;
        };
        let commit = Commit {
            slot,
            member_id: member.id.clone(),
            instance_id: member.instance_id.clone(),
            epoch: member.epoch,
            partition,
        };
        let right = self.right_of(slot);
        if let Some(outcome) = self.send_commit(&commit)
            && let Some(right) = right
        {
            assert_eq!(outcome, None, "{right} cannot commit: {commit:?}");
            self.seen.insert(right.to_owned());
        }
        let at = self.below(MAX_DELAYED) as usize;
        match self.commits.delayed.get_mut(at) {
            Some(old) => *old = commit,
            None => self.commits.delayed.push(commit),
        }
    }

    /// Delivers an earlier commit again, sometimes with an epoch that no member has.
    pub(super) fn commit_late(&mut self) {
        let at = self.below(self.commits.delayed.len() as u64 + 1) as usize;
        if let Some(mut commit) = self.commits.delayed.get(at).cloned() {
            commit.epoch += 1_000 * i32::from(self.below(10) == 0);
            self.send_commit(&commit);
        }
    }

    /// Returns why the coordinator must accept the member's commits, if it must.
    fn right_of(&self, slot: usize) -> Option<&'static str> {
        let member = self.members[slot]
            .as_ref()
            .filter(|member| !member.is_removed)?;
        if !member.is_classic() {
            let group = self.h.consumer_group();
            let known = group
                .members
                .iter()
                .find(|known| known.member_id == member.id)?;
            return Some(match known.member_epoch == member.epoch {
                true => "an owner",
                false => "an owner with an old epoch",
            });
        }
        // A join or a failover may have changed the generation without the member's knowledge.
        let is_current = member.confirmed_in_term == Some(self.term) && !self.is_completing();
        is_current.then_some(match member.instance_id {
            Some(_) => "a classic static owner",
            None => "a classic owner",
        })
    }

    fn is_completing(&self) -> bool {
        let group = self.h.shard.describe_group(GROUP);
        group.is_ok_and(|group| group.state == GroupState::CompletingRebalance)
    }

    /// Returns why the coordinator must refuse the commit, if it must.
    fn refusal_of(&self, commit: &Commit) -> Option<Refusal> {
        use GroupError as E;
        let group = self.h.shard.describe_any_group(GROUP);
        let mut known = group.iter().flat_map(|group| &group.members);
        if !known.any(|member| member.member_id == commit.member_id) {
            let errors = &[E::UnknownMemberId, E::FencedInstanceId, E::GroupIdNotFound];
            return Some(("a stranger", errors));
        }
        let Ok(group) = self.h.shard.describe_consumer_group(GROUP) else {
            return self.refusal_of_classic_group(commit);
        };
        let mut known = group.members.iter();
        let member = known.find(|member| member.member_id == commit.member_id)?;
        let (topic, index) = commit.partition;
        let mut topics = member.assignment.iter();
        let later = (commit.partition, commit.epoch + 1)..(commit.partition, i32::MAX);
        let why = if commit.epoch == member.member_epoch {
            // As in Kafka, the current epoch is valid for any partition.
            return None;
        } else if commit.epoch > member.member_epoch {
            "a future epoch"
        } else if !topics
            .any(|assigned| assigned.id == topic && assigned.partitions.contains(&index))
        {
            "a partition that the member lacks"
        } else if self
            .owners
            .range(later)
            .any(|owner| *owner.1 != commit.slot)
        {
            "a partition that had another owner"
        } else {
            return None;
        };
        Some(match member.is_classic {
            true => (why, &[E::IllegalGeneration]),
            false => (why, &[E::StaleMemberEpoch]),
        })
    }

    fn refusal_of_classic_group(&self, commit: &Commit) -> Option<Refusal> {
        use GroupError as E;
        let mut announced = self
            .members
            .iter()
            .flatten()
            .filter_map(|member| member.announced);
        if announced.any(|(newer, at_ms)| at_ms > self.reset_ms && newer > commit.epoch) {
            Some(("an old generation", &[E::IllegalGeneration]))
        } else if commit.epoch >= 1_000 {
            Some(("a future generation", &[E::IllegalGeneration]))
        } else if self.is_completing() {
            let errors = &[E::IllegalGeneration, E::RebalanceInProgress];
            Some(("a member without its assignment", errors))
        } else {
            None
        }
    }

    /// Returns the error of a refused commit. Sends nothing if the topic was deleted.
    fn send_commit(&mut self, commit: &Commit) -> Option<Option<GroupError>> {
        let (id, index) = commit.partition;
        let mut request = member_commit(&commit.member_id, commit.epoch, index);
        request.group_instance_id.clone_from(&commit.instance_id);
        self.commits.last_offset += 1;
        let topic = &mut request.topics[0];
        let offset = self.commits.last_offset;
        topic.name = self.h.cluster.topic_name(id)?.to_owned();
        topic.id = Some(id);
        topic.partitions[0].offset = offset;
        let refusal = self.refusal_of(commit);
        let request = self.h.send(Request::OffsetCommit(request));
        let error = self.h.has_reply(request).then(|| {
            let error = self.h.commit_reply(request).topics[0].partitions[0].1;
            error.unwrap_or_else(|| panic!("{commit:?} was acknowledged before its append"))
        });
        if let Some((why, errors)) = refusal {
            let is_refused = error.is_some_and(|error| errors.contains(&error));
            assert!(is_refused, "{error:?} for {why}: {commit:?}");
            self.seen.insert(why.to_owned());
        }
        match error {
            Some(_) => drop(self.commits.refused.insert(offset)),
            None => (self.commits.waiting).push((request, commit.partition, offset)),
        }
        Some(error)
    }

    /// Takes the responses that have arrived, and checks the offsets that a new owner would get.
    pub(super) fn collect_commits(&mut self) {
        let h = &mut self.h;
        let commits = &mut self.commits;
        let done = commits
            .waiting
            .extract_if(.., |waiting| h.has_reply(waiting.0));
        for (request, partition, offset) in done.collect::<Vec<_>>() {
            match h.commit_reply(request).topics[0].partitions[0].1 {
                None => drop(commits.acknowledged.insert(partition, offset)),
                Some(GroupError::CoordinatorNotAvailable | GroupError::NotCoordinator) => {}
                Some(error) => panic!("an accepted commit failed with {error}"),
            }
        }
        for ((id, index), acknowledged) in &commits.acknowledged {
            if let Some(name) = h.cluster.topic_name(*id) {
                let offset = h.fetch(name, *index).offset;
                assert!(offset >= *acknowledged, "a commit is lost");
                let is_refused = commits.refused.contains(&offset);
                assert!(!is_refused, "a refused commit is stored");
            }
        }
    }
}
