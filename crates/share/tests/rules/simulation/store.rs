//! A coordinator with its replicated log, and an unreliable network.

use std::collections::VecDeque;

use strandline_coordinator::{Append, AppendError, CoordinatorRecord, Effects, Machine, RequestId};
use strandline_share::{StateLoader, StateReply, StateRequest, StateShard};
use strandline_simulation::Random;

use crate::support::{at, key};

#[derive(Default)]
pub(super) struct Store {
    /// Requests on their way, each with its sender.
    pub(super) requests: Vec<(usize, StateRequest)>,
    received: Vec<(usize, StateRequest)>,
    replies: Vec<(RequestId, StateReply)>,
    shard: StateShard,
    uncommitted: VecDeque<Append>,
    /// The newest record, which is all that compaction leaves.
    committed: Option<CoordinatorRecord>,
}

impl Store {
    pub(super) fn new() -> Self {
        let mut store = Self::default();
        store.shard.start(StateLoader::default());
        store.handle((
            0,
            StateRequest::Ensure {
                start_offset: Some(0),
            },
        ));
        store.commit(true, Ok(()));
        store
    }

    pub(super) fn step(&mut self, random: &mut Random, has_faults: bool) {
        let mut is_faulty = || has_faults && random.below(10) == 0;
        let is_lost = is_faulty();
        let is_odd = is_faulty();
        if random.below(2) == 0 {
            self.commit(
                !is_lost,
                if is_lost || is_odd {
                    Err(AppendError::RequestTimedOut)
                } else {
                    Ok(())
                },
            );
        } else if is_odd {
            let age = random.below(self.received.len().min(20));
            self.handle(self.received[self.received.len() - 1 - age].clone());
        } else if let Some(request) = take(&mut self.requests, random).filter(|_| !is_lost) {
            self.handle(request);
        }
    }

    /// The next coordinator has some of the uncommitted records.
    pub(super) fn fail_over(&mut self, random: &mut Random) {
        self.replies.extend(self.shard.unload().replies);
        (0..random.below(3)).for_each(|_| self.commit(true, Ok(())));
        self.uncommitted.clear();
        self.shard = self.loaded();
    }

    pub(super) fn take_reply(
        &mut self,
        random: &mut Random,
    ) -> Option<(usize, StateRequest, StateReply)> {
        let (id, reply) = take(&mut self.replies, random)?;
        let (sender, request) = self.received[id.0 as usize].clone();
        Some((sender, request, reply))
    }

    pub(super) fn start_offset(&self) -> Option<i64> {
        let mut effects = self
            .loaded()
            .handle(RequestId(0), key(), StateRequest::Describe, at(0));
        effects.replies.remove(0).1.unwrap().start_offset
    }

    fn loaded(&self) -> StateShard {
        let mut shard = StateShard::default();
        let mut loader = StateLoader::default();
        let record = self.committed.as_ref().unwrap();
        loader.feed(&record.key, record.value.as_deref()).unwrap();
        shard.start(loader);
        shard
    }

    fn handle(&mut self, request: (usize, StateRequest)) {
        let id = RequestId(self.received.len() as u64);
        let Effects {
            replies, appends, ..
        } = self.shard.handle(id, key(), request.1.clone(), at(0));
        self.received.push(request);
        self.replies.extend(replies);
        self.uncommitted.extend(appends);
    }

    fn commit(&mut self, is_written: bool, result: Result<(), AppendError>) {
        let Some(append) = self.uncommitted.pop_front() else {
            return;
        };
        if is_written {
            self.committed = append.batch.records().last().cloned();
        }
        self.replies.extend(
            self.shard
                .on_append_result(append.token, result, at(0))
                .replies,
        );
    }
}

fn take<T>(items: &mut Vec<T>, random: &mut Random) -> Option<T> {
    (!items.is_empty()).then(|| items.swap_remove(random.below(items.len())))
}
