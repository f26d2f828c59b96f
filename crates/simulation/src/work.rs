//! Runs a broker's background jobs by the real lanes, and checks what the lanes promise.

use strandline_partition::Now;
use strandline_partition::tiering::SweepStage;
use strandline_partition::work::{Key, Kind, Lane, Need, Outcome, Room};
use strandline_types::TopicId;

use crate::broker::Broker;
use crate::random::Random;
use crate::tiering::{Storage, Turn};

const KEY: Key = (TopicId::ZERO, 0);
const KINDS: [Kind; 4] = [
    Kind::Tiering,
    Kind::Listing,
    Kind::Compaction,
    Kind::Restart,
];
/// No kind here tries again sooner.
const MIN_BACKOFF_MS: i64 = 400;

/// One kind of work in one process.
#[derive(Debug)]
pub(crate) struct Worker {
    kind: Kind,
    lane: Lane,
    /// The running job, and the number of the role in which it began.
    running: Option<(Job, u32)>,
    /// The role whose last job has failed, and the time before which it may start none.
    barred: Option<(u32, i64)>,
}

#[derive(Debug)]
enum Job {
    Turn(Turn),
    Listing,
    /// A round changes no offsets. One that hangs must not delay an upload.
    Compaction {
        hangs: bool,
    },
    Restart,
}

impl Worker {
    pub(crate) fn all() -> [Self; 4] {
        KINDS.map(|kind| Self {
            kind,
            lane: Lane::new(kind),
            running: None,
            barred: None,
        })
    }

    /// Scans, and starts a job or continues the running one. `faults` is the chance of a failure in percent.
    pub(crate) fn step(
        &mut self,
        broker: &mut Broker,
        storage: &mut Storage<'_>,
        random: &mut Random,
        faults: usize,
    ) {
        let now = storage.now;
        if self.is_due(broker, storage, random) {
            self.offer(broker, now);
        }
        if let Some((key, is_heavy)) = self.lane.pop(Room::of(2))
            && let Some(jobs) = broker.jobs(self.kind)
            && self.lane.begin(key, is_heavy, jobs, now.monotonic_ms)
        {
            assert!(
                self.running.is_none(),
                "two jobs of {:?} run at once",
                self.kind
            );
            let is_barred = |(role, until_ms)| role == broker.roles && now.monotonic_ms < until_ms;
            assert!(
                !self.barred.is_some_and(is_barred),
                "{:?} ignores a failure",
                self.kind
            );
            self.running = Some((self.begin(broker, random), broker.roles));
        } else if let Some(outcome) = self.advance(broker, storage, random, faults) {
            self.end(broker, &outcome, now, random);
        }
    }

    fn is_due(&self, broker: &mut Broker, storage: &Storage<'_>, random: &mut Random) -> bool {
        let Some(jobs) = broker.jobs(self.kind) else {
            return false;
        };
        let has_failed = jobs.failure(self.kind).is_some();
        let is_halted = jobs.is_halted(self.kind);
        let is_marked = self.barred.is_some_and(|bar| bar.0 == broker.roles);
        assert_eq!(
            has_failed || is_halted,
            is_marked,
            "a failure of {:?} has left its role",
            self.kind
        );
        match self.kind {
            Kind::Tiering => has_failed || Turn::is_due(broker, storage),
            Kind::Listing => broker
                .term()
                .is_some_and(|term| term.tiering.sweep_stage == SweepStage::Listing),
            _ => random.chance(20),
        }
    }

    fn offer(&mut self, broker: &mut Broker, now: Now) {
        if let Some(jobs) = broker.jobs(self.kind) {
            self.lane
                .offer(KEY, jobs, Need::default(), now.monotonic_ms);
        }
    }

    fn begin(&self, broker: &Broker, random: &mut Random) -> Job {
        match self.kind {
            Kind::Tiering => Job::Turn(Turn::begin(broker)),
            Kind::Listing => Job::Listing,
            Kind::Compaction => Job::Compaction {
                hangs: random.chance(10),
            },
            _ => Job::Restart,
        }
    }

    fn advance(
        &mut self,
        broker: &mut Broker,
        storage: &mut Storage<'_>,
        random: &mut Random,
        faults: usize,
    ) -> Option<Outcome> {
        let (job, role) = self.running.as_mut().filter(|_| random.chance(80))?;
        let fails = random.chance(faults / 3);
        match job {
            Job::Compaction { hangs: true } => return None,
            Job::Compaction { .. } if random.chance(faults) => {
                return Some(Outcome::Violated(String::new()));
            }
            _ if fails => return Some(Outcome::failed("the store is down", random.chance(20))),
            Job::Turn(turn) => return turn.advance(broker, storage),
            Job::Listing if *role == broker.roles => {
                broker.replica.as_mut()?.term_mut()?.tiering.sweep_stage = SweepStage::Listed;
            }
            Job::Restart if *role == broker.roles => broker.skip(&storage.bucket.entries),
            Job::Listing | Job::Compaction { .. } | Job::Restart => {}
        }
        Some(Outcome::DONE)
    }

    fn end(&mut self, broker: &mut Broker, outcome: &Outcome, now: Now, random: &mut Random) {
        let (_, role) = self.running.take().unwrap();
        match outcome {
            Outcome::Done { .. } => self.barred = None,
            Outcome::Inconclusive { .. } => {}
            Outcome::Failed { .. } => self.barred = Some((role, now.monotonic_ms + MIN_BACKOFF_MS)),
            Outcome::Violated(_) => self.barred = Some((role, i64::MAX)),
        }
        if self.lane.end(
            KEY,
            broker.jobs(self.kind),
            outcome,
            now.monotonic_ms,
            random.below(1000) as u32,
        ) {
            self.offer(broker, now);
        }
    }
}
