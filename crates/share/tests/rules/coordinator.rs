//! Leases, resets and damaged records.

use strandline_coordinator::{AppendError, CoordinatorRecord, Machine, RequestId};
use strandline_share::StateError::{Fenced, Invalid, StaleLeader, Unavailable, Unknown};
use strandline_share::StateRequest::{self, Delete, Describe, Ensure, Load, Reset};
use strandline_share::{Lease, Progress, SharePartition, StateLoader, StateReply, StateShard};

use crate::support::{LIMITS, at, key};

#[derive(Default)]
struct Coordinator {
    shard: StateShard,
    log: Vec<CoordinatorRecord>,
    failure: Option<AppendError>,
}

impl Coordinator {
    fn at_offset(offset: i64) -> Self {
        let mut this = Self::default();
        this.restart();
        this.call(Ensure {
            start_offset: Some(offset),
        })
        .unwrap();
        this
    }

    fn restart(&mut self) {
        let mut loader = StateLoader::default();
        for record in &self.log {
            let _ = loader.feed(&record.key, record.value.as_deref());
        }
        self.shard.start(loader);
    }

    fn call(&mut self, request: StateRequest) -> StateReply {
        let now = at(self.log.len() as i64);
        let mut effects = self.shard.handle(RequestId(0), key(), request, now);
        if let Some(append) = effects.appends.pop() {
            assert!(effects.replies.is_empty());
            let result = self.failure.take().map_or(Ok(()), Err);
            if result.is_ok() {
                self.log.extend_from_slice(append.batch.records());
            }
            effects = self.shard.on_append_result(append.token, result, now);
        }
        effects.replies.remove(0).1
    }

    fn load(&mut self, leader_epoch: i32, claim: u64) -> Lease {
        self.call(Load {
            leader_epoch,
            claim,
        })
        .unwrap()
        .loaded
        .unwrap()
        .lease
    }

    fn start_offset(&mut self) -> Option<i64> {
        self.restart();
        self.call(Describe).unwrap().start_offset
    }
}

fn save(lease: Lease) -> StateRequest {
    StateRequest::Save(SharePartition::new(lease, Progress::at(99), LIMITS).save(0))
}

#[test]
fn a_load_fences_earlier_leaders_but_not_its_own_retry() {
    let mut coordinator = Coordinator::at_offset(3);
    let old = coordinator.load(1, 7);
    let new = coordinator.load(2, 8);
    assert_eq!(coordinator.load(2, 8), new);
    coordinator.restart();
    assert_eq!(coordinator.call(save(old)), Err(Fenced));
    assert_eq!(
        coordinator.call(Load {
            leader_epoch: 1,
            claim: 9
        }),
        Err(StaleLeader)
    );
    coordinator.call(save(new)).unwrap();
    coordinator
        .call(Ensure {
            start_offset: Some(0),
        })
        .unwrap();
    assert_eq!(coordinator.start_offset(), Some(99));
}

#[test]
fn a_leader_cannot_undo_a_reset_or_a_deletion() {
    let mut coordinator = Coordinator::at_offset(3);
    let lease = coordinator.load(1, 7);
    coordinator.call(Reset { start_offset: 1 }).unwrap();
    assert_eq!(
        (coordinator.call(save(lease)), coordinator.start_offset()),
        (Err(Fenced), Some(1))
    );
    coordinator.call(Delete).unwrap();
    assert_eq!(
        (coordinator.call(save(lease)), coordinator.start_offset()),
        (Err(Unknown), None)
    );
    coordinator.call(Ensure { start_offset: None }).unwrap();
    coordinator.load(1, 7);
    assert_eq!(coordinator.call(save(lease)), Err(Fenced));
}

#[test]
fn a_retry_after_a_failed_append_is_stored() {
    let mut coordinator = Coordinator::at_offset(3);
    for (request, expected) in [
        (Delete, None),
        (
            Ensure {
                start_offset: Some(5),
            },
            Some(5),
        ),
    ] {
        coordinator.failure = Some(AppendError::NotEnoughReplicas);
        assert_eq!(coordinator.call(request.clone()), Err(Unavailable));
        coordinator.call(request).unwrap();
        assert_eq!(coordinator.start_offset(), expected);
    }
}

#[test]
fn damaged_state_waits_for_a_reset() {
    let mut coordinator = Coordinator::at_offset(3);
    coordinator.load(1, 7);
    coordinator.log[1].value = Some("junk".into());
    coordinator.restart();
    assert_eq!(
        coordinator.call(Ensure { start_offset: None }),
        Err(Invalid)
    );
    assert_eq!(
        coordinator.call(Load {
            leader_epoch: 1,
            claim: 7
        }),
        Err(Invalid)
    );
    coordinator.call(Reset { start_offset: 2 }).unwrap();
    assert_eq!(coordinator.start_offset(), Some(2));
}
