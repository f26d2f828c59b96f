//! Random histories of a share group, with failing appends, failing actions and failovers.
//!
//! Rules: SG-5, SG-6, SG-9, SG-10, SG-12.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use strandline_coordinator::{AppendBatch, AppendError, RequestId};
use strandline_group_coordinator::{GroupError, Reply, Request, ShareOffsetsChange, StateChange};

use crate::cluster::T;
use crate::harness::{GROUP, SESSION_MS};
use crate::share_world::{World, beat, delete_group, delete_offsets, reset};

const MEMBERS: [&str; 3] = ["a", "b", "c"];
const TOPICS: [&str; 2] = ["t", "u"];

struct History {
    w: World,
    epochs: BTreeMap<String, i32>,
    waiting: BTreeMap<RequestId, Request>,
}

impl History {
    fn send(&mut self, request: Request) {
        self.waiting.insert(self.w.h.send(request.clone()), request);
    }

    fn step(&mut self, kind: u8, n: usize) {
        let member = MEMBERS[n % 3];
        let name = TOPICS[n % 2];
        let h = &mut self.w.h;
        let (topic, count) = h.cluster.topics.get(name).copied().unwrap_or((T, 0));
        match kind {
            0..6 => {
                let epoch = self.epochs.get(member).copied().unwrap_or(0);
                self.send(beat(
                    member,
                    epoch,
                    [&TOPICS[..], &["t"], &["u"], &[]][n % 4],
                ));
            }
            6 | 7 => MEMBERS
                .iter()
                .take(n)
                .for_each(|member| self.send(beat(member, -1, &[]))),
            8 => self.send(reset(topic, 0, n as i64)),
            9 => self.send(delete_offsets(topic)),
            10 => self.send(delete_group()),
            11 => h.set_topic(name, count + 1),
            12 if n < 4 => self.w.delete_topic(name),
            12 => self.w.undelete_as(name),
            13 | 14 => h.run_for(if n == 0 { SESSION_MS } else { 500 }),
            15 if n < 4 => h.fail_all(AppendError::NotEnoughReplicas),
            15 => h.time_out_appends(),
            16 => {
                // The log may end within a round.
                if let Some(append) = h.appends.pop_front() {
                    h.write(AppendBatch::Records(
                        append.batch.records().iter().take(n).cloned().collect(),
                    ));
                }
                h.fail_over();
            }
            17..22 => self.serve(n),
            _ => h.commit_all(),
        }
        for (id, request) in std::mem::take(&mut self.waiting) {
            match self.w.h.has_reply(id) {
                true => self.check_reply(id, request),
                false => _ = self.waiting.insert(id, request),
            }
        }
    }

    fn serve(&mut self, count: usize) {
        let stored = self.w.h.loaded().summaries();
        for (partition, change) in self
            .w
            .serve(count)
            .into_iter()
            .flat_map(|action| action.changes)
        {
            let is_recorded = stored[0].share_partitions.contains(&partition);
            match change {
                StateChange::Delete => assert!(!is_recorded && stored[0].members == 0),
                StateChange::Reset(_) => assert!(is_recorded && stored[0].members == 0),
                // The last member may have left, and a deletion may wait for this action.
                StateChange::Ensure(_) => assert!(is_recorded || stored[0].members == 0),
            }
        }
    }

    fn check_reply(&mut self, id: RequestId, request: Request) {
        let states = &self.w.states;
        match (self.w.h.reply(id), request) {
            (Reply::ShareHeartbeat(Ok(reply)), _) => {
                self.epochs
                    .insert(reply.member_id, reply.member_epoch.max(0));
                for (topic, indexes) in reply.assignment.into_iter().flatten() {
                    assert!(
                        indexes
                            .iter()
                            .all(|index| states.contains_key(&(topic, *index)))
                    );
                }
            }
            (_, Request::ShareHeartbeat(request)) => _ = self.epochs.remove(&request.member_id),
            (Reply::DeleteGroup(Ok(())), _) => assert!(states.is_empty()),
            (Reply::ShareOffsets(Ok(skipped)), Request::ShareOffsets(request)) => match request
                .change
            {
                ShareOffsetsChange::Delete(topics) => {
                    assert!(
                        states
                            .keys()
                            .all(|partition| !topics.contains(&partition.0))
                    )
                }
                ShareOffsetsChange::Alter(offsets) => {
                    for (partition, offset) in offsets {
                        assert!(
                            skipped.contains(&partition.0) || states[&partition] == Some(offset)
                        );
                    }
                }
            },
            _ => {}
        }
    }
}

/// Ends the faults. The members must then read exactly the partitions that they subscribe to.
fn check_recovery(w: &mut World) {
    w.h.commits_immediately = true;
    w.h.commit_all();
    w.h.run_for(500);
    w.serve_all();
    assert_eq!(w.h.unanswered_count(), 0);
    let members = |w: &World| {
        w.h.shard
            .describe_share_group(GROUP)
            .map_or(Vec::new(), |group| group.members)
    };
    for _ in 0..2 {
        for member in members(w) {
            let topics = Vec::from_iter(member.topic_names.iter().map(String::as_str));
            w.beat(beat(&member.member_id, member.member_epoch, &topics))
                .unwrap();
        }
        w.serve_all();
    }
    let mut assigned = BTreeSet::new();
    let mut subscribed = BTreeSet::new();
    for member in members(w) {
        let topics = member
            .topic_names
            .iter()
            .filter_map(|name| w.h.cluster.topics.get(name));
        assert_eq!(member.assignment.is_empty(), topics.clone().count() == 0);
        subscribed.extend(topics.flat_map(|&(id, count)| (0..count).map(move |index| (id, index))));
        for topic in member.assignment {
            assert!(member.topic_names.contains(&topic.name));
            assigned.extend(topic.partitions.iter().map(|index| (topic.id, *index)));
        }
    }
    assert_eq!(assigned, subscribed);
    assert_eq!(
        w.h.loaded().describe_share_group(GROUP),
        w.h.shard.describe_share_group(GROUP)
    );
}

/// Returns all output of the shard.
fn run(steps: &[(u8, usize)]) -> String {
    let mut history = History {
        w: World::new(2),
        epochs: BTreeMap::new(),
        waiting: BTreeMap::new(),
    };
    history.w.h.commits_immediately = false;
    steps.iter().for_each(|(kind, n)| history.step(*kind, *n));
    let mut w = history.w;
    check_recovery(&mut w);
    w.h.run_for(SESSION_MS);
    assert!(matches!(
        w.run(delete_group()),
        Ok(_) | Err(GroupError::GroupIdNotFound)
    ));
    assert_eq!(w.starts(), []);
    let last: BTreeMap<_, _> =
        w.h.log
            .iter()
            .map(|record| (&record.key, &record.value))
            .collect();
    assert!(last.values().all(|value| value.is_none()), "{last:?}");
    w.h.transcript
}

proptest! {
    #[test]
    fn a_share_group_recovers_and_can_be_deleted_completely(
        steps in prop::collection::vec((0..28_u8, 0..12_usize), 0..120),
    ) {
        prop_assert_eq!(run(&steps), run(&steps));
    }
}
