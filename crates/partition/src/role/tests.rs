//! Tests of what each change of role ends, and what it keeps.

use std::cell::Cell;
use std::rc::Rc;

use strandline_replication::PartitionState;

use super::*;
use crate::waiters::Goal;

const ME: BrokerId = BrokerId(1);
const OTHER: BrokerId = BrokerId(2);

/// The lowest epoch in which a leader can append.
struct Log(LeaderEpoch);

impl ReplicaLog for Log {
    fn end_offset(&self) -> Offset {
        0
    }
    fn accept_appends(&mut self, epoch: LeaderEpoch) {
        self.0 = epoch;
    }
    fn reject_appends(&mut self, epoch: LeaderEpoch) {
        self.0 = epoch + 1;
    }
    fn forget_empty_epochs(&mut self) {}
    fn halt(&mut self, _violation: Violation) {
        self.0 = LeaderEpoch::MAX;
    }
}

#[derive(Clone, Default)]
struct Chain {
    epoch: Rc<Cell<Option<LeaderEpoch>>>,
    end: Cell<Option<Offset>>,
}

impl ChainHandle for Chain {
    fn fresh(&self) -> Self {
        Self::default()
    }
    fn set_write_epoch(&self, epoch: Option<LeaderEpoch>) {
        self.epoch.set(epoch);
    }
    fn write_epoch(&self) -> Option<LeaderEpoch> {
        self.epoch.get()
    }
    fn tiered_end(&self) -> Option<Offset> {
        self.end.get()
    }
}

fn led_by(leader: Option<BrokerId>, epoch: LeaderEpoch) -> Assignment {
    let mut state = PartitionState::new([ME, OTHER].into_iter().collect(), |_| true);
    state.leader = leader;
    Assignment {
        state,
        leader_epoch: epoch,
        partition_epoch: epoch,
    }
}

/// Returns the leader of epoch 3, with a waiter, tiering progress and a manifest.
fn busy_leader() -> (Replica<&'static str, Chain>, Log) {
    let mut log = Log(0);
    let mut replica = Replica::new(ME, led_by(Some(ME), 3), Chain::default(), &mut log, 0);
    let term = replica.term_mut().unwrap();
    term.waiters.add(Goal::Committed, 9, "produce");
    term.tiering.is_contested = true;
    replica
        .jobs(Kind::Compaction)
        .unwrap()
        .halt(Kind::Compaction);
    replica.chain().end.set(Some(7));
    (replica, log)
}

// P-81, R-9
#[test]
fn a_term_ends_with_all_its_work() {
    for next in [Some(led_by(Some(OTHER), 4)), Some(led_by(None, 4)), None] {
        let (mut replica, mut log) = busy_leader();
        let upload = replica.chain().clone();
        let ended = match next {
            Some(next) => replica.assign(next, &mut log, 0).unwrap(),
            None => replica.stop(StopReason::Left, &mut log),
        };
        assert_eq!((ended.0, log.0), (vec!["produce"], 4));
        assert_eq!(replica.tiered_end(), None);

        assert!(replica.assign(led_by(Some(ME), 5), &mut log, 0).is_some());
        assert!(replica.term_since(3).is_none() && upload.write_epoch().is_none());
        assert_eq!(replica.term().unwrap().tiering, Progress::default());
        assert!(ended.1.is_halted(Kind::Compaction) && replica.jobs(Kind::Restart).is_none());
        assert!(
            !replica
                .jobs(Kind::Compaction)
                .unwrap()
                .is_halted(Kind::Compaction)
        );
        assert_eq!(
            (replica.tiered_end(), replica.last_known_tiered_end()),
            (None, 7)
        );
    }
}

#[test]
fn a_new_epoch_continues_the_term_but_fences_its_writes() {
    let (mut replica, mut log) = busy_leader();
    let upload = replica.chain().clone();
    assert!(replica.assign(led_by(Some(ME), 5), &mut log, 0).is_none());
    assert_eq!(
        (log.0, upload.write_epoch(), replica.tiered_end()),
        (5, Some(5), Some(7))
    );
    let term = replica.term_since(3).unwrap();
    assert!(term.tiering.is_contested);
    assert_eq!(term.waiters.take_reached(9, 9), ["produce"]);
}

// F-26, S-20
#[test]
fn a_follower_trusts_only_what_its_current_leader_has_confirmed() {
    let (mut replica, mut log) = busy_leader();
    assert!(
        replica
            .assign(led_by(Some(OTHER), 4), &mut log, 0)
            .is_some()
    );
    replica.following_of((OTHER, 4)).unwrap().is_confirmed = true;
    replica.set_reported_tiered_end(8);
    assert!(
        replica
            .assign(led_by(Some(OTHER), 4), &mut log, 0)
            .is_none()
    );
    assert_eq!(
        (replica.epoch_for_consumers(), replica.tiered_end()),
        (Some(4), Some(8))
    );

    assert!(
        replica
            .assign(led_by(Some(OTHER), 5), &mut log, 0)
            .is_some()
    );
    assert!(replica.following_of((OTHER, 4)).is_none());
    assert_eq!(
        (replica.epoch_for_consumers(), replica.tiered_end()),
        (None, None)
    );

    replica.chain().end.set(Some(2));
    assert!(replica.assign(led_by(Some(ME), 6), &mut log, 0).is_some());
    assert_eq!(
        replica.tiered_end(),
        None,
        "a follower's manifest may be stale"
    );
}

#[test]
fn a_change_of_role_that_breaks_an_invariant_halts_the_log() {
    let (mut replica, mut log) = busy_leader();
    assert!(replica.assign(led_by(Some(ME), 3), &mut log, 0).is_none());
    assert_eq!(log.0, 3);
    replica.chain().set_write_epoch(Some(2));
    assert!(replica.assign(led_by(Some(ME), 3), &mut log, 0).is_none());
    assert_eq!(log.0, LeaderEpoch::MAX);
}
