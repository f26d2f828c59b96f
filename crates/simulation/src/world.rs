//! The simulated cluster: brokers, the controller, and a network that loses, delays and duplicates
//! messages.

use strandline_partition::Replica;
use strandline_replication::IsrProposal;
use strandline_types::BrokerId;

use crate::broker::{Broker, Fetch, Fetched};
use crate::bucket::Bucket;
use crate::checker::Checker;
use crate::controller::{Controller, Image, index};
use crate::cuts::CutStore;
use crate::disk::{len, offset};
use crate::events::{DiskEvent, Entry, StartFault};
use crate::random::Random;
use crate::settings::{DAY_MS, Topic, VALUES_PER_MS, clocks};
use crate::tiering::Storage;
use crate::work::Worker;

/// How long uploads wait for the next cut.
const CUT_TIMEOUT_MS: i64 = 10_000;

#[derive(Debug, Clone)]
enum Message {
    Fetch(BrokerId, Fetch),
    Fetched(Fetched),
    Propose(BrokerId, i32, IsrProposal),
    Image(BrokerId, Image),
}

/// The state of one simulation run.
#[derive(Debug)]
pub struct World {
    retries: fn(StartFault) -> bool,
    random: Random,
    now_ms: i64,
    controller: Controller,
    brokers: Vec<Broker>,
    messages: Vec<Message>,
    bucket: Bucket,
    topic: Topic,
    cut_store: CutStore,
    /// Whether the newest cut is complete, and from after the last loss.
    has_complete_cuts: bool,
    /// The background work of each broker.
    workers: Vec<[Worker; 4]>,
    checker: Checker,
    next_value: u64,
    /// Percentage of steps that inject a fault.
    faults: usize,
}

impl World {
    /// Runs the faults of one seed and then lets the cluster recover. `retries` says whether a broker
    /// retries after a fault during startup.
    ///
    /// # Panics
    ///
    /// Panics if an invariant is violated or the cluster does not recover.
    pub fn run(seed: u64, retries: fn(StartFault) -> bool) -> Self {
        let mut world = Self::new(seed, retries);
        for _ in 0..1500 {
            world.step();
        }
        world.heal();
        world
    }

    fn new(seed: u64, retries: fn(StartFault) -> bool) -> Self {
        let mut random = Random::new(seed);
        let count = [1, 2, 3, 3, 3, 5][random.below(6)];
        let min_isr = 1 + random.below(3);
        Self {
            retries,
            now_ms: 0,
            controller: Controller::new(count, min_isr),
            brokers: (0..count)
                .map(|id| Broker::new(BrokerId(id), min_isr))
                .collect(),
            messages: Vec::new(),
            bucket: Bucket::default(),
            topic: Topic::draw(&mut random),
            cut_store: CutStore::default(),
            has_complete_cuts: false,
            workers: (0..count).map(|_| Worker::all()).collect(),
            checker: Checker::default(),
            next_value: 0,
            faults: random.below(12),
            random,
        }
    }

    /// Returns the operations on each replica's log.
    pub fn disk_events(&self) -> impl Iterator<Item = &[DiskEvent]> {
        self.brokers.iter().map(|broker| &broker.disk.events[..])
    }

    /// Returns how many records were committed, acknowledged, tiered, expired and in cuts.
    pub fn counts(&self) -> [usize; 5] {
        [
            self.checker.committed.len(),
            self.checker.acknowledged,
            self.bucket.entries.len(),
            self.bucket.log_start,
            self.checker.in_cut,
        ]
    }

    /// Runs one random event and checks the invariants.
    fn step(&mut self) {
        if self.random.chance(self.faults) {
            self.break_something();
        } else if self.random.chance(60) && !self.messages.is_empty() {
            let at = self.random.below(self.messages.len());
            let message = match self.random.below(20) {
                // Keep a copy in the queue to simulate a duplicate.
                0 => self.messages[at].clone(),
                _ => self.messages.swap_remove(at),
            };
            let is_lost = self.random.chance(5);
            if !is_lost {
                self.deliver(message);
            }
        } else {
            let at = self.random.below(self.brokers.len());
            self.act(at);
            self.now_ms += self.random.below(20) as i64;
        }
        let now_ms = clocks(self.now_ms).wall_ms;
        self.checker
            .check_tiered(&self.bucket, &self.brokers, &self.topic, now_ms);
        self.checker
            .check_electable(&self.controller.image, &self.brokers);
    }

    /// Runs one random action on a broker. A stopped broker may restart instead.
    fn act(&mut self, at: usize) {
        let id = self.brokers[at].id;
        if !self.brokers[at].is_running {
            if self.random.chance(20) {
                self.start(at);
            } else if self.random.chance(self.faults) {
                let fault = StartFault::ALL[self.random.below(StartFault::ALL.len())];
                assert!((self.retries)(fault), "broker {id} exits after {fault:?}");
            }
            return;
        }
        let broker = &mut self.brokers[at];
        match self.random.below(10) {
            0..=2 => {
                self.next_value = self.next_value.max(self.now_ms as u64 * VALUES_PER_MS);
                broker.append(self.next_value);
                self.next_value += 1;
            }
            3..=5 => broker.disk.written = broker.disk.log.len(),
            6 => broker.disk.flush(),
            7 => self.controller.unfence(id, broker.epoch),
            8 => {
                broker.await_commits();
                broker.delete_copies();
            }
            _ => self.change_pressures(at),
        }
        if let Some((leader_epoch, proposal)) = self.brokers[at].lead(self.now_ms) {
            self.messages
                .push(Message::Propose(id, leader_epoch, proposal));
        }
        self.checker.check_broker(&self.brokers[at]);
        for produced in self.brokers[at].acknowledge() {
            self.checker.check_acknowledged(produced);
        }
        self.work(at);
        self.save(at);
        if let Some((leader, fetch)) = self.brokers[at].fetch() {
            self.messages.push(Message::Fetch(leader, fetch));
        }
        if self.random.chance(30) {
            self.messages
                .push(Message::Image(id, self.controller.image.clone()));
        }
        if self.random.chance(1) {
            self.controller.min_isr = 1 + self.random.below(3);
        } else if self.random.chance(5) {
            self.brokers[at].min_isr = self.controller.min_isr;
        }
        self.brokers[at]
            .replica
            .iter()
            .for_each(|replica| replica.check_invariants().unwrap());
        if let Some(term) = self.brokers[at]
            .replica
            .as_mut()
            .and_then(Replica::term_mut)
            && self.random.chance(5)
        {
            // Simulate a timeout of the ISR proposal.
            term.isr.refused();
        }
        self.report(at);
    }

    /// Lets the broker's disk and its upload rate change, and demands an upload now and then.
    fn change_pressures(&mut self, at: usize) {
        let broker = &mut self.brokers[at];
        broker.pressures.is_above_watermark = self.random.chance(self.faults);
        broker.pressures.may_upload = !self.random.chance(self.faults);
        // A disk or a cut may demand records that are not even committed.
        if let Some(term) = broker.replica.as_mut().and_then(Replica::term_mut)
            && self.random.chance(20)
        {
            term.tiering.demanded_end = offset(broker.disk.log.len());
        }
    }

    /// Gives each kind of a broker's background work a few steps.
    fn work(&mut self, at: usize) {
        let cut = &self.cut_store.newest;
        let is_complete = self.has_complete_cuts;
        let mut storage = Storage {
            bucket: &mut self.bucket,
            topic: &self.topic,
            cut_end: is_complete.then(|| (len(cut.end_offset), self.checker.first_epoch)),
            now: clocks(self.now_ms),
        };
        for worker in &mut self.workers[at] {
            for _ in 0..=self.random.below(4) {
                worker.step(
                    &mut self.brokers[at],
                    &mut storage,
                    &mut self.random,
                    self.faults,
                );
            }
        }
    }

    /// Begins a cut if the broker is the current leader, and continues the cut in progress.
    fn save(&mut self, at: usize) {
        let broker = &self.brokers[at];
        if broker
            .term()
            .is_some_and(|term| term.epoch() == self.controller.image.leader_epoch)
        {
            self.cut_store.capture(at, broker, &mut self.random);
        }
        let fails = self.random.chance(self.faults);
        let Some(epoch) = self
            .cut_store
            .advance(&mut self.brokers, &self.bucket, fails)
        else {
            return;
        };
        let cut = &self.cut_store.newest;
        let end = cut.stale_since_ms.is_none().then(|| len(cut.end_offset));
        self.has_complete_cuts = end.is_some() && epoch >= self.checker.first_epoch;
        self.checker
            .check_cut(&self.cut_store.records(&self.bucket), epoch, end);
        for broker in &mut self.brokers {
            broker.pressures.next_cut_by_ms =
                Some(clocks(self.now_ms).monotonic_ms + CUT_TIMEOUT_MS);
        }
    }

    /// Reports the broker's log end to the controller if no replica can lead.
    fn report(&mut self, at: usize) {
        let broker = &self.brokers[at];
        let Some(image) = &broker.image else { return };
        let end = broker.disk.log_end();
        if image.partition.awaits_log_ends()
            && self
                .controller
                .report(broker.id, broker.epoch, image.partition_epoch, end)
        {
            let image = &self.controller.image;
            let leader = index(image.partition.leader.unwrap());
            Checker::check_longest(&self.brokers[leader], image, &self.brokers);
            self.continue_after_loss(leader);
        }
    }

    /// Restores a new leader's missing records from the chain and the cut, and accepts the loss of the rest.
    fn continue_after_loss(&mut self, at: usize) {
        let leader = &mut self.brokers[at];
        let image = &self.controller.image;
        self.bucket.take_over(&mut leader.disk, image.leader_epoch);
        self.cut_store.restore(&mut leader.disk, &self.bucket);
        self.checker.accept_loss(leader, image);
        self.has_complete_cuts = false;
    }

    fn start(&mut self, at: usize) {
        self.workers[at] = Worker::all();
        let broker = &mut self.brokers[at];
        let loses = self.controller.register(broker.id, broker.may_lack_records);
        broker.is_running = true;
        broker.may_lack_records = false;
        broker.epoch = self.controller.image.brokers[at].0;
        if loses {
            self.continue_after_loss(at);
        }
        // Start from the current image. An older image could still list this broker as leader.
        self.brokers[at].apply(self.controller.image.clone(), self.now_ms);
    }

    fn break_something(&mut self) {
        let at = self.random.below(self.brokers.len());
        let id = self.brokers[at].id;
        let random = &mut self.random;
        let broker = &mut self.brokers[at];
        match random.below(12) {
            // Kill the process. The page cache survives.
            0..=2 if broker.is_running => broker.stop(broker.disk.written),
            3 => {
                let unsynced = broker.disk.written - broker.disk.synced;
                broker.stop(broker.disk.synced + random.below(unsynced + 1));
            }
            4 => broker.stop(0),
            // The broker shuts down, or its session expires. It may only have been paused.
            5..=7 => self.controller.fence(id),
            8 => self.controller.elect_preferred(),
            9 | 10 => {
                let (before, from_here) = self.brokers.split_at(at);
                let ids = from_here.iter().chain(before).map(|broker| broker.id);
                self.controller
                    .reassign(ids.filter(|_| random.chance(70)).collect());
            }
            // A network failure drops all messages in flight.
            _ => self.messages.clear(),
        }
    }

    fn deliver(&mut self, message: Message) {
        match message {
            Message::Fetch(to, fetch) => {
                let most = 1 + self.random.below(5);
                let broker = &mut self.brokers[index(to)];
                if broker.is_running
                    && let Some(fetched) = broker.serve(fetch, most, self.now_ms)
                {
                    self.messages.push(Message::Fetched(fetched));
                }
            }
            Message::Fetched(fetched) => {
                let broker = &mut self.brokers[index(fetched.fetch.from)];
                if broker.is_running {
                    broker.take(fetched);
                }
            }
            Message::Propose(from, leader_epoch, proposal) => {
                self.controller.propose(from, leader_epoch, &proposal);
            }
            Message::Image(to, image) => {
                let broker = &mut self.brokers[index(to)];
                if broker.is_running {
                    broker.apply(image, self.now_ms);
                    self.checker.check_broker(broker);
                }
            }
        }
    }

    /// Stops injecting faults and runs until all replicas are in sync and a new record is
    /// committed, tiered and in a cut, and the old records have expired.
    fn heal(&mut self) {
        self.faults = 0;
        for at in 0..self.brokers.len() {
            if !self.brokers[at].is_running {
                self.start(at);
            }
        }
        let before = self.next_value;
        for _ in 0..400 {
            for at in 0..self.brokers.len() {
                let id = self.brokers[at].id;
                self.controller.unfence(id, self.brokers[at].epoch);
                self.deliver(Message::Image(id, self.controller.image.clone()));
                self.brokers[at].disk.written = self.brokers[at].disk.log.len();
                self.act(at);
            }
            self.now_ms += 100;
            for message in std::mem::take(&mut self.messages) {
                self.deliver(message);
                self.checker
                    .check_electable(&self.controller.image, &self.brokers);
            }
            let partition = &self.controller.image.partition;
            let is_new = |entry: &Entry| entry.value >= before;
            let retention_ms = self.topic.settings.retention_ms;
            let now_ms = clocks(self.now_ms).wall_ms;
            let is_overdue = |ms| retention_ms >= 0 && now_ms - ms > retention_ms + DAY_MS;
            if partition.isr.len() == partition.replicas.len()
                && self.checker.committed[..self.checker.in_cut]
                    .iter()
                    .any(is_new)
                && !self.bucket.oldest_ms().is_some_and(is_overdue)
                && partition.reassignment.is_none()
                && self.bucket.entries.iter().any(is_new)
            {
                return;
            }
        }
        panic!(
            "the partition did not recover: {:#?}",
            self.controller.image
        );
    }
}
