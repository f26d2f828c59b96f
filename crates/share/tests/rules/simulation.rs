//! Random histories of one share partition. Leaders crash or are replaced without knowing it, the
//! coordinator fails over, and messages are lost, repeated and delayed.

mod checker;
mod store;

use std::ops::Range;
use std::sync::Arc;

use strandline_share::{
    Acquisition, Extent, Limits, SharePartition, StateError, StateRequest, Ticket, Verdict,
};
use strandline_simulation::{Random, for_each_seed};

use self::checker::Checker;
use self::store::Store;
use crate::support::{LIMITS, batches, demand, verdict};

const END: i64 = 300;

/// A response that waits for a save.
enum Response {
    Records {
        acquisition: Acquisition,
        member: Arc<str>,
        asked_ms: i64,
    },
    Accepted(Range<i64>),
}

/// A leadership, whose epoch is its index.
#[derive(Default)]
struct Leader {
    machine: Option<SharePartition>,
    has_ended: bool,
    waiting: Vec<(Ticket, Response)>,
}

struct World {
    random: Random,
    now_ms: i64,
    limits: Limits,
    log: Vec<Extent>,
    store: Store,
    leaders: Vec<Leader>,
    /// What the members have received and not answered.
    work: Vec<(Arc<str>, Range<i64>)>,
    checker: Checker,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let limits = Limits {
            max_deliveries: 2 + random.below(5) as i16,
            has_dead_letters: random.below(2) == 0,
            ..LIMITS
        };
        let mut log = batches(END / 5, 5);
        log.iter_mut()
            .filter(|_| random.below(8) == 0)
            .for_each(|extent| extent.bytes = None);
        let checker = Checker::new(&log, limits);
        Self {
            random,
            now_ms: 0,
            limits,
            log,
            store: Store::new(),
            leaders: vec![Leader::default()],
            work: vec![],
            checker,
        }
    }

    fn step(&mut self, has_faults: bool) {
        self.now_ms += 1;
        let newest = self.leaders.len() - 1;
        let epoch = newest.saturating_sub(usize::from(has_faults && self.random.below(4) == 0));
        let member = self.random.below(4).to_string().into();
        match self.random.below(if has_faults { 206 } else { 200 }) {
            _ if self.leaders[newest].has_ended => self.leaders.push(Leader::default()),
            0..20 => self.fetch(epoch, member),
            20..55 => self.acknowledge(epoch),
            55..80 => self.keep(epoch),
            80..160 => self.store.step(&mut self.random, has_faults),
            160..200 => self.receive(),
            200 => self.leaders.push(Leader::default()),
            201 => self.end(epoch),
            202 => self.store.fail_over(&mut self.random),
            _ => self.disconnect(epoch, &member),
        }
    }

    fn fetch(&mut self, epoch: usize, member: Arc<str>) {
        let mut demand = demand(1 + self.random.below(12) as i64, self.random.below(2) == 0);
        let Leader {
            machine, waiting, ..
        } = &mut self.leaders[epoch];
        if let Some(acquisition) = machine
            .as_mut()
            .and_then(|machine| machine.acquire(&self.log, &mut demand))
        {
            waiting.push((
                acquisition.ticket,
                Response::Records {
                    acquisition,
                    member,
                    asked_ms: self.now_ms,
                },
            ));
        }
    }

    fn acknowledge(&mut self, epoch: usize) {
        let Leader {
            machine: Some(machine),
            waiting,
            ..
        } = &mut self.leaders[epoch]
        else {
            return;
        };
        if self.work.is_empty() {
            return;
        }
        let (member, all) = self.work.swap_remove(self.random.below(self.work.len()));
        let part = all.start..all.end.min(all.start + 1 + self.random.below(12) as i64);
        let what = *[Verdict::Release, Verdict::Reject, Verdict::Renew]
            .get(self.random.below(7))
            .unwrap_or(&Verdict::Accept);
        if let Ok(ticket) = machine.acknowledge(&member, &verdict(&part, what), self.now_ms) {
            self.checker
                .on_applied(epoch, &member, part.clone(), what, self.now_ms);
            waiting.extend(
                (what == Verdict::Accept).then(|| (ticket, Response::Accepted(part.clone()))),
            );
        }
        let rest = if what == Verdict::Renew {
            all
        } else {
            part.end..all.end
        };
        self.work
            .extend((!rest.is_empty()).then_some((member, rest)));
    }

    fn keep(&mut self, epoch: usize) {
        let request = match &mut self.leaders[epoch] {
            Leader {
                has_ended: true, ..
            } => return,
            Leader { machine: None, .. } => StateRequest::Load {
                leader_epoch: epoch as i32,
                claim: epoch as u64,
            },
            Leader {
                machine: Some(machine),
                ..
            } => {
                let due = machine.dead_letters().next();
                if let Some(letters) = due {
                    self.checker.on_dead_letters(letters.offsets.clone());
                    machine.on_dead_letters_written(letters.offsets);
                }
                machine.expire(self.now_ms);
                StateRequest::Save(machine.save(epoch as i32))
            }
        };
        self.store.requests.push((epoch, request));
    }

    fn receive(&mut self) {
        let Some((epoch, request, reply)) = self.store.take_reply(&mut self.random) else {
            return;
        };
        let leader = &mut self.leaders[epoch];
        match (request, reply, &mut leader.machine) {
            (_, Err(StateError::Unavailable), _) => {}
            (_, Err(_), _) => self.end(epoch),
            (StateRequest::Load { .. }, Ok(reply), machine @ None) if !leader.has_ended => {
                let loaded = reply.loaded.unwrap();
                *machine = Some(SharePartition::new(
                    loaded.lease,
                    loaded.progress.unwrap(),
                    self.limits,
                ));
            }
            (StateRequest::Save(save), Ok(_), Some(machine)) => {
                for (_, response) in leader
                    .waiting
                    .extract_if(.., |waiter| waiter.0 <= save.ticket)
                {
                    match response {
                        Response::Accepted(offsets) => {
                            self.checker.on_confirmed(offsets, self.now_ms)
                        }
                        Response::Records {
                            acquisition,
                            member,
                            asked_ms,
                        } => {
                            machine.deliver(&acquisition, &member, self.now_ms);
                            for range in acquisition.ranges {
                                self.checker.on_delivered(
                                    epoch,
                                    &member,
                                    &range,
                                    asked_ms..self.now_ms,
                                );
                                self.work.push((member.clone(), range.offsets));
                            }
                        }
                    }
                }
            }
            _ => {}
        }
    }

    fn disconnect(&mut self, epoch: usize, member: &str) {
        let Leader {
            machine: Some(machine),
            waiting,
            ..
        } = &mut self.leaders[epoch]
        else {
            return;
        };
        machine.release_member(member);
        self.checker
            .on_applied(epoch, member, 0..END, Verdict::Release, self.now_ms);
        if let Some((_, Response::Records { acquisition, .. })) = waiting.pop() {
            machine.cancel(&acquisition);
        }
    }

    fn end(&mut self, epoch: usize) {
        self.leaders[epoch] = Leader {
            has_ended: true,
            ..Leader::default()
        };
    }
}

#[test]
fn no_record_is_lost_held_twice_or_returned_after_its_acceptance() {
    for_each_seed(300, |seed| {
        let mut world = World::new(seed);
        (0..3_000).for_each(|_| world.step(true));
        let is_finished = (0..100).any(|_| {
            (0..500).for_each(|_| world.step(false));
            world.store.start_offset() == Some(END)
        });
        assert!(is_finished, "the queue is stuck");
        world.checker.assert_nothing_is_lost();
    });
}
