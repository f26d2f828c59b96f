//! Visits the partitions of a share session until a fetch has enough records, or its time is up.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_fetch_session::Watch;
use strandline_hosting::Reader;
use strandline_share::{PartitionId, SessionView, StateError};
use strandline_types::{Offset, millis_or_zero};
use strandline_wire::ErrorCode;

use crate::api::records::fetch::single::{SingleRead, SingleResult};
use crate::api::records::share_fetch::reservations::Reservations;
use crate::api::records::share_member::ShareMember;
use crate::error_codes::{self, Failure};
use crate::share::queue::{Closed, Queue};
use crate::share::task;

/// Even a fetch that does not wait for records waits this long for state and memory.
const STEP_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after a read without a result.
const READ_RETRY: Duration = Duration::from_millis(20);
/// The pause after a read that has met an outage of the bucket (F-68).
const OUTAGE_RETRY: Duration = Duration::from_millis(500);

/// Fills `reservations`, and returns the partitions that have failed.
pub(super) async fn gather(
    member: &ShareMember<'_>,
    session: &SessionView,
    max_wait: Duration,
    reservations: &mut Reservations,
) -> Vec<(PartitionId, Failure)> {
    let clock = &member.context.broker.clock;
    let mut gather = Gather {
        member,
        reservations,
        failures: Vec::new(),
        is_loading: false,
        retry_at: None,
        is_bucket_slow: false,
        load_deadline: clock.after(STEP_TIMEOUT),
    };
    let (last, first) = session
        .partitions
        .split_at(session.turn % session.partitions.len().max(1));
    let mut queues: Vec<_> = first
        .iter()
        .chain(last)
        .filter_map(|id| gather.open(*id))
        .collect();
    for queue in &queues {
        if session
            .added
            .binary_search(&queue.partition.identity())
            .is_ok()
        {
            queue.verify();
        }
    }
    let mut deadline = clock.after(max_wait);
    let mut watch = None::<Arc<Watch>>;
    loop {
        queues = gather.round(queues).await;
        // The other errors last, and a client would repeat its fetch without a pause.
        let has_moved = gather
            .failures
            .iter()
            .any(|(_, (code, _))| *code == ErrorCode::NotLeaderOrFollower);
        if let Some(wait_ms) = gather.max_wait_ms(&queues) {
            deadline = deadline.min(clock.after(millis_or_zero(wait_ms)));
        }
        let end = if gather.is_loading {
            deadline.max(gather.load_deadline)
        } else {
            deadline
        };
        if gather.reservations.is_enough()
            || has_moved
            || session.partitions.is_empty()
            || clock.instant() >= end
        {
            return gather.failures;
        }
        // The first round has not subscribed, so the second follows at once.
        if let Some(watch) = &watch {
            let _ = clock
                .timeout_at(
                    gather.retry_at.map_or(end, |at| at.min(end)),
                    watch.changed(),
                )
                .await;
            watch.take_changed();
        }
        let watch = watch.get_or_insert_default();
        queues.iter().for_each(|queue| queue.watch(watch));
    }
}

struct Gather<'a> {
    member: &'a ShareMember<'a>,
    reservations: &'a mut Reservations,
    failures: Vec<(PartitionId, Failure)>,
    load_deadline: Instant,
    /// Whether a queue of this round was not ready.
    is_loading: bool,
    /// Whether a cold read of this round had no result.
    is_bucket_slow: bool,
    /// When the next round is due even without a change.
    retry_at: Option<Instant>,
}

impl Gather<'_> {
    fn open(&mut self, id: PartitionId) -> Option<Arc<Queue>> {
        let found = self.member.partition(id);
        let partition = found
            .map_err(|code| self.failures.push((id, (code, String::new()))))
            .ok()?;
        let opened = task::open(
            &self.member.context.broker,
            &self.member.id.group_id,
            partition,
        );
        opened.map_err(|why| self.fail(id, why)).ok()
    }

    fn fail(&mut self, id: PartitionId, why: Closed) {
        // Java's consumer treats a coordinator's error in a fetch as fatal.
        if why != StateError::Unavailable.into() {
            self.failures.push((id, error_codes::for_closed_queue(why)));
        }
    }

    /// Returns the queues for the next round.
    async fn round(&mut self, queues: Vec<Arc<Queue>>) -> Vec<Arc<Queue>> {
        self.is_loading = false;
        self.is_bucket_slow = false;
        self.retry_at = None;
        let mut next = Vec::with_capacity(queues.len());
        for queue in queues {
            let id = queue.partition.identity();
            match queue.is_ready() {
                Ok(true) => match self.drain(&queue).await {
                    Ok(()) => next.push(queue),
                    Err(code) => self.failures.push((id, (code, String::new()))),
                },
                Ok(false) => {
                    self.is_loading = true;
                    next.push(queue);
                }
                Err(Closed::Idle | Closed::State(StateError::Fenced)) => {
                    self.is_loading = true;
                    self.retry_in(Duration::ZERO);
                    next.extend(self.open(id));
                }
                Err(why) => self.fail(id, why),
            }
        }
        next
    }

    /// Takes records from a queue's buffer, and refills it.
    async fn drain(&mut self, queue: &Arc<Queue>) -> Result<(), ErrorCode> {
        let context = self.member.context;
        let isolation = self.member.settings.isolation_level;
        let clock = &context.broker.clock;
        let mut turn = None;
        // A long stretch of aborted records must not hold the response.
        let until = clock.after(STEP_TIMEOUT);
        while let Some(offset) = self.next_offset(queue) {
            let buffered = queue.buffer.lock().find(offset, isolation);
            let run = if let Some(run) = buffered {
                run
            } else {
                let mut read = SingleRead::new(context, &queue.partition, offset, isolation);
                let is_remote = read.is_remote();
                let must_skip = is_remote && (self.is_bucket_slow || self.reservations.is_enough())
                    || clock.instant() >= until;
                if let Some(wait) = must_skip
                    .then_some(READ_RETRY)
                    .or_else(|| read.apply_quotas(context))
                {
                    self.retry_in(wait);
                    break;
                }
                if turn.is_none() {
                    // Another member may be reading these records.
                    turn = clock.timeout_at(until, queue.reading.lock()).await.ok();
                    self.is_bucket_slow |= is_remote && turn.is_none();
                    continue;
                }
                // The box keeps the state of a read out of the fetches that need none.
                let run = match Box::pin(read.run(context)).await? {
                    SingleResult::Records(run) => Arc::new(run),
                    SingleResult::NotReady => {
                        self.is_bucket_slow |= is_remote;
                        self.retry_in(READ_RETRY);
                        break;
                    }
                    SingleResult::Outage => {
                        self.is_bucket_slow |= clock.instant() >= self.load_deadline;
                        self.retry_in(OUTAGE_RETRY);
                        break;
                    }
                };
                queue.buffer.lock().keep(&run, clock.monotonic_ms());
                run
            };
            turn = None;
            self.reservations
                .take(queue, &run, &context.broker, until)
                .await;
        }
        Ok(())
    }

    /// Returns the next offset that this fetch wants and may see.
    fn next_offset(&self, queue: &Queue) -> Option<Offset> {
        if self.reservations.demand.is_met() {
            return None;
        }
        let visible = Reader::of(&queue.partition).visible(self.member.settings.isolation_level);
        let hidden = queue.hidden();
        let next = queue.with(|machine| {
            machine.limits = self.member.limits;
            machine.follow_start(hidden);
            machine.next_offset()
        })?;
        next.filter(|next| (self.reservations.floor(queue)..visible.upper).contains(next))
    }

    /// Limits a wait that holds up the other members.
    fn max_wait_ms(&self, queues: &[Arc<Queue>]) -> Option<i64> {
        if self.reservations.bytes > 0 {
            // The fetch waits for its minimum size, and has reserved records.
            return Some(self.member.limits.lock_ms);
        }
        // A client that fetches ahead cannot acknowledge until this fetch returns. The wait grows
        // with the age of its locks, so that a slow member does not poll in a tight loop.
        let id = &self.member.id.member_id;
        let since_ms = queues
            .iter()
            .filter_map(|queue| queue.with(|partition| partition.blocked_by(id))?)
            .max()?;
        Some((self.member.context.broker.clock.monotonic_ms() - since_ms).max(1))
    }

    fn retry_in(&mut self, wait: Duration) {
        let at = self.member.context.broker.clock.after(wait);
        self.retry_at = Some(self.retry_at.map_or(at, |earlier| earlier.min(at)));
    }
}
