//! Replica fetchers: each task fetches new records from one leader and appends them to the local logs.
//! Rules, S-30 to S-33.
//!
//! The leader treats all records below the fetch offset as replicated. The follower therefore
//! writes the fetched records before it fetches again.
//!
//! **Failures**: after any failure, the next fetch starts at the log end, and the leader's response
//! shows whether the logs diverge. Stale responses are ignored.

mod candidates;
mod claims;
mod disk_steps;
mod full_disks;
mod link;
mod pauses;
mod restart;
mod session;
mod slow_writes;
mod traffic;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use strandline_config::BrokerSettings;
use strandline_env::{BackoffOptions, Shutdown};
use strandline_hosting::replication::damage;
use strandline_hosting::{
    Followed, Follower, FollowerPosition, Host, LeaderOffsets, Partition, Side, Throttles, isr,
    work,
};
use strandline_log::{EpochEnd, LogError};
use strandline_net::{CallError, Place, Placement};
use strandline_types::{BrokerId, millis_or_zero};
use strandline_wire::messages::fetch_response::{FetchResponse, PartitionData};
use strandline_wire::{
    ARRIVAL_TAG, ErrorCode, REMOVED_END_TAG, SEGMENT_START_TAG, TIERED_END_TAG, decode_arrival,
};
use tokio::runtime::Handle;

use crate::broker::Broker;
use crate::replication::followed::{Key, Lane, LanePartitions, Path, key};
use crate::replication::followers::candidates::Candidates;
use crate::replication::followers::claims::{Claims, Owners};
use crate::replication::followers::disk_steps::{DiskSteps, STEP_WAIT};
use crate::replication::followers::link::Link;
use crate::replication::followers::pauses::Pauses;
use crate::replication::followers::session::FetchSession;
use crate::replication::followers::slow_writes::SlowWrites;
use crate::replication::followers::traffic::Traffic;

/// Backoff for a partition that the leader rejected because one of the two brokers has stale
/// metadata.
const REJECTED_BACKOFF: Duration = Duration::from_millis(20);

/// Backoff for a partition whose log is being recreated at a new offset or could not be written.
const RESTART_BACKOFF: Duration = Duration::from_secs(1);

/// Initial backoff after a leader did not respond. It doubles up to `replica.fetch.backoff.ms`.
const FIRST_BACKOFF: Duration = Duration::from_millis(20);

/// The longest pause while no partition can be fetched.
const IDLE_WAIT: Duration = Duration::from_secs(1);

/// After a change of its partitions, a fetcher expects further ones for this long. Its fetches then
/// wait only briefly, so that it need not abandon them and their connections.
const CHANGING: Duration = Duration::from_secs(2);
const BRIEF_WAIT: Duration = Duration::from_millis(25);

/// Runs the fetchers for each leader of a local partition, until shutdown.
pub(crate) fn start(broker: &Arc<Broker>, shutdown: &Shutdown) {
    let restarts = restart::Restarts {
        broker: Arc::clone(broker),
        peers: Arc::new(broker.peers()),
    };
    work::schedule(&broker.host(), restarts, shutdown);
    let of = Arc::clone(broker);
    let shutdown = shutdown.clone();
    broker.tasks.spawn("follow leaders", async move {
        let mut known = HashSet::new();
        let owners = Owners::default();
        let follow = async {
            loop {
                for (lane, led) in of.followed.lanes() {
                    if known.insert(lane) {
                        Fetcher::new(&of, lane, led, &owners)
                            .spawn(Handle::current(), shutdown.clone());
                    }
                }
                of.followed.new_lane().await;
            }
        };
        let work = futures::future::join(follow, full_disks::free(&of));
        let _: Option<((), ())> = shutdown.run_until(work).await;
    });
}

/// Fetches from one leader.
struct Fetcher {
    broker: Arc<Broker>,
    host: Host,
    leader: BrokerId,
    path: Path,
    led: Arc<LanePartitions>,
    claims: Claims<Arc<Partition>>,
    link: Link,
    session: FetchSession,
    candidates: Candidates,
    pauses: Pauses,
    slow_writes: SlowWrites,
    disk_steps: DiskSteps,
    traffic: Traffic,
    /// The partitions to hand over before the next fetch.
    leaving: Vec<Key>,
    /// When the partitions last changed.
    changed_at: Option<Instant>,
    /// Whether a log is saving its start, which the leader needs to confirm DeleteRecords.
    is_saving_start: bool,
    placement: Placement,
}

/// The result of applying the response for one partition.
enum Outcome {
    Done,
    /// The log ends at this offset, but may not be written up to it yet.
    Appended(i64),
    /// Do not fetch the partition for this long.
    Wait(Duration),
}

impl Fetcher {
    fn new(broker: &Arc<Broker>, lane: Lane, led: Arc<LanePartitions>, owners: &Owners) -> Self {
        Self {
            broker: Arc::clone(broker),
            host: broker.host(),
            leader: lane.0,
            path: lane.1,
            led,
            claims: Claims::new(Arc::clone(owners), lane),
            link: Link::new(broker, lane),
            session: FetchSession::default(),
            candidates: Candidates::default(),
            pauses: Pauses::default(),
            slow_writes: SlowWrites::default(),
            disk_steps: DiskSteps::default(),
            traffic: Traffic::new(lane.1),
            leaving: Vec::new(),
            changed_at: None,
            is_saving_start: false,
            placement: Placement::default(),
        }
    }

    /// Starts the fetcher's task where its placement says. Like a client's connection, it runs on the event loop
    /// while its responses are small.
    fn spawn(mut self, workers: Handle, shutdown: Shutdown) {
        let broker = Arc::clone(&self.broker);
        let event_loop = (self.placement.place() == Place::EventLoop)
            .then(|| broker.network.event_loop.handle());
        let runtime = event_loop.flatten().unwrap_or(&workers).clone();
        let _entered = runtime.enter();
        broker
            .tasks
            .spawn_until("follow a leader", &shutdown.clone(), async move {
                self.link.move_here().await;
                self.fetch_until_move().await;
                self.spawn(workers, shutdown);
            });
    }

    /// Fetches until the fetcher must move to other threads.
    async fn fetch_until_move(&mut self) {
        let clock = self.broker.clock.clone();
        let mut failures = 0_u32;
        loop {
            let next = self.update_positions();
            if !self.leaving.is_empty() {
                for key in self.leaving.drain(..) {
                    self.broker
                        .followed
                        .hand_over(key, (self.leader, self.path));
                }
                continue;
            }
            if next.is_none() && self.candidates.all().next().is_none() {
                // The fetcher of busy partitions may have none for a long time.
                self.link.abandon();
                self.session.reset();
                self.led.changed().await;
                continue;
            }
            if self.session.positions().is_empty() {
                self.session.reset();
                let pause = next.unwrap_or(IDLE_WAIT).min(IDLE_WAIT);
                let _ = clock.timeout(pause, self.led.changed()).await;
                continue;
            }
            let settings = Arc::clone(&self.broker.config.get());
            let Some(result) = self.fetch(&settings.settings, next).await else {
                self.link.abandon();
                self.session.reset();
                continue;
            };
            match result {
                Ok(Some(response)) if self.session.handle_response(&response) => {
                    failures = 0;
                    let best = Place::EventLoop.after_response(records_bytes(&response));
                    self.apply(response).await;
                    if self
                        .placement
                        .moves_for(best, true, &self.broker.network.event_loop)
                    {
                        return;
                    }
                }
                Ok(_) => self.session.reset(),
                Err(error) => {
                    self.session.reset();
                    for partition in self.candidates.all() {
                        Follower::of(partition).stop_serving_consumers(self.leader);
                    }
                    failures = failures.saturating_add(1);
                    if failures == 1 {
                        self.broker
                            .leaving_brokers
                            .mark_unreachable(self.leader, clock.instant());
                    }
                    let max_backoff = settings.settings.replica_fetch_backoff_ms;
                    let max_backoff = millis_or_zero(max_backoff);
                    let max_backoff = max_backoff.max(FIRST_BACKOFF);
                    let backoff =
                        BackoffOptions::doubling(FIRST_BACKOFF, max_backoff).delay(failures);
                    // Warn only after repeated failures, because another broker soon takes over
                    // from a dead leader.
                    if backoff >= max_backoff {
                        tracing::warn!(leader = %self.leader, %error, "cannot fetch from a leader");
                    }
                    let _ = clock.timeout(backoff, self.led.changed()).await;
                }
            }
        }
    }

    /// Returns `None` if it has abandoned the fetch, so that new partitions need not wait for it.
    async fn fetch(
        &mut self,
        settings: &BrokerSettings,
        max_wait: Option<Duration>,
    ) -> Option<Result<Option<FetchResponse>, CallError>> {
        let clock = &self.broker.clock;
        let is_changing = self.changed_at.is_some_and(|at| clock.since(at) < CHANGING);
        let max_wait = max_wait
            .into_iter()
            .chain((is_changing || self.is_saving_start).then_some(BRIEF_WAIT))
            .min();
        let round_bytes = self.link.round_bytes();
        let request = session::request(
            &mut self.session,
            settings,
            self.broker.node_id,
            self.broker.broker_epoch,
            max_wait,
            round_bytes,
        );
        let limit = millis_or_zero(settings.replica_socket_timeout_ms);
        let abandon = async {
            self.led.changed().await;
            if is_changing {
                clock.sleep(CHANGING).await;
            }
        };
        tokio::select! {
            result = self.link.fetch(request, limit) => Some(result),
            () = abandon => None,
        }
    }

    /// Updates the session for the next fetch. Returns the time until a partition may return to it.
    fn update_positions(&mut self) -> Option<Duration> {
        let now = self.broker.clock.instant();
        let next_check = self.slow_writes.next_check(now);
        // A failed replica must leave the session at once, or the leader could keep it in sync.
        if self.session.begin_request() || isr::may_have_failed(&self.host) {
            self.candidates.mark_all();
        }
        let is_busy = |key: &_| self.disk_steps.has(key);
        for (key, partition) in self.claims.settle(self.led.take_changes(), is_busy) {
            self.changed_at = Some(now);
            if partition.is_none() {
                self.session.set(key, None);
                self.traffic.remove(&key);
            } else {
                self.traffic.add(key, now);
            }
            self.candidates.set(key, partition);
        }
        for key in self.pauses.expire(now) {
            self.candidates.mark(key);
        }
        for (key, error) in self.disk_steps.take_failures() {
            if let Some(partition) = self.candidates.get(&key) {
                self.failed(&partition, &error);
            }
        }
        self.is_saving_start = false;
        for partition in self.candidates.take_due(self.broker.clock.monotonic_ms()) {
            let position = self.position_to_fetch(&partition, now);
            let key = key(&partition);
            // Without a position, it may have a write or a pause whose end only this fetcher awaits.
            if position.is_some() && self.traffic.must_move(&key, now) {
                self.leaving.push(key);
            }
            self.session.set(key, position);
        }
        let next_end = self.pauses.next_end().map(|end| end - now);
        [next_end, next_check, self.claims.next_check()]
            .into_iter()
            .flatten()
            .min()
    }

    /// Returns the position to fetch from, or `None` if the partition must wait.
    fn position_to_fetch(
        &mut self,
        partition: &Arc<Partition>,
        now: Instant,
    ) -> Option<FollowerPosition> {
        if self.disk_steps.has(&key(partition)) || Follower::of(partition).is_busy() {
            self.pauses.add(partition, now + STEP_WAIT);
            return None;
        }
        // The position changes once the start is saved, without a response.
        let is_saving_start = partition.log.start().persist_in_background();
        if is_saving_start {
            self.candidates.mark(key(partition));
        }
        let position = Follower::of(partition).position();
        self.is_saving_start |= is_saving_start && position.is_some();
        if self.pauses.has(partition) {
            return None;
        }
        // The end of a slow write and the use of the rate limit need no response for this partition.
        if position.is_none() || self.is_throttled(partition) {
            self.candidates.mark(key(partition));
        }
        let position = position.filter(|at| at.leader == self.leader)?;
        let pause = if position.needs_copy {
            if !damage::must_leave_before_copy(partition) {
                restart::ask(partition, &position, None);
            }
            RESTART_BACKOFF
        } else if Follower::of(partition).should_skip_tiered()
            && self.pauses.may_try_skip(partition, now)
        {
            // Try to skip the records that are already tiered. If the bucket is unavailable, the
            // follower fetches them from the leader after the pause.
            restart::ask(partition, &position, None);
            RESTART_BACKOFF
        } else if self.is_throttled(partition)
            && !self.broker.replicas.throttles().has_room(Side::Follower)
        {
            Throttles::RETRY
        } else if !Follower::of(partition).is_confirmed()
            && self.session.positions().contains_key(&key(partition))
        {
            // F-43: the leader omits an idle partition, even in a new epoch.
            // It answers once the partition has left the session and returned.
            Duration::ZERO
        } else {
            return Some(position);
        };
        self.pauses.add(partition, now + pause);
        None
    }

    fn is_throttled(&self, partition: &Partition) -> bool {
        Side::Follower.is_throttled(partition, self.broker.node_id)
    }

    /// Applies the leader's response and waits until the records are written.
    async fn apply(&mut self, response: FetchResponse) {
        let mut ends = Vec::new();
        for topic in response.responses {
            for data in topic.partitions {
                let key = (topic.topic_id, data.partition_index);
                let Some((partition, position)) = self
                    .candidates
                    .get(&key)
                    .zip(self.session.positions().get(&key).copied())
                else {
                    continue;
                };
                let outcome = self.apply_partition(&partition, &position, data).await;
                self.candidates.mark(key);
                match outcome {
                    Outcome::Done => {}
                    Outcome::Appended(end) => ends.push((partition, end)),
                    Outcome::Wait(time) => {
                        self.pauses.add(&partition, self.broker.clock.after(time))
                    }
                }
            }
        }
        self.slow_writes.wait(ends, &self.broker.clock).await;
    }

    async fn apply_partition(
        &mut self,
        partition: &Arc<Partition>,
        position: &FollowerPosition,
        data: PartitionData,
    ) -> Outcome {
        match ErrorCode::from_code(data.error_code) {
            Some(ErrorCode::None) => {}
            Some(ErrorCode::OffsetMovedToTieredStorage | ErrorCode::OffsetOutOfRange) => {
                restart::ask(partition, position, None);
                return Outcome::Wait(RESTART_BACKOFF);
            }
            _ => {
                Follower::of(partition).stop_serving_consumers(self.leader);
                return Outcome::Wait(REJECTED_BACKOFF);
            }
        }
        if data.diverging_epoch.end_offset >= 0 {
            let end = EpochEnd {
                epoch: data.diverging_epoch.epoch,
                end_offset: data.diverging_epoch.end_offset,
            };
            let position = *position;
            let start = data.log_start_offset;
            let truncate =
                move |follower: Follower<'_>| follower.truncate_diverging(&position, end, start);
            return self.on_disk(partition, truncate).await;
        }
        let offsets = LeaderOffsets {
            high_watermark: data.high_watermark,
            log_start: data.log_start_offset,
            tiered_end: tagged_offset(&data, TIERED_END_TAG),
            segment_start: tagged_offset(&data, SEGMENT_START_TAG),
            arrival: data
                .unknown_tagged_fields
                .get(&ARRIVAL_TAG)
                .and_then(|value| decode_arrival(value)),
            removed_end: tagged_offset(&data, REMOVED_END_TAG).unwrap_or(0),
        };
        let records = data.records.unwrap_or_default();
        self.broker
            .metrics
            .replication
            .bytes_in
            .inc_by(records.len() as u64);
        let now = self.broker.clock.instant();
        self.traffic.count(&key(partition), records.len(), now);
        if self.is_throttled(partition) {
            self.broker
                .replicas
                .throttles()
                .spend(Side::Follower, records.len());
        }
        let now_ms = self.broker.clock.now_ms();
        match Follower::of(partition).append_fetched(position, records.clone(), &offsets, now_ms) {
            Ok(Followed::Appended(end)) => Outcome::Appended(end),
            Ok(Followed::Stale) => Outcome::Done,
            Ok(Followed::MustBeginAt { offset, epoch }) => {
                let first = restart::FirstBatch {
                    offset,
                    epoch,
                    records,
                    offsets,
                };
                restart::ask(partition, position, Some(first));
                Outcome::Wait(RESTART_BACKOFF)
            }
            Ok(Followed::MustCopyAgain) => {
                let position = FollowerPosition {
                    is_outdated: true,
                    ..*position
                };
                restart::ask(partition, &position, None);
                Outcome::Wait(RESTART_BACKOFF)
            }
            Ok(Followed::MustPrepare) => {
                let position = *position;
                self.on_disk(partition, move |follower| {
                    follower.prepare(&position, &offsets)
                })
                .await
            }
            Err(error) => self.failed(partition, &error),
        }
    }

    /// Runs a step that blocks on the disk.
    async fn on_disk(
        &mut self,
        partition: &Arc<Partition>,
        step: impl FnOnce(Follower<'_>) -> Result<(), LogError> + Send + 'static,
    ) -> Outcome {
        let of = Arc::clone(partition);
        let io = self.broker.io.clone();
        let step = Box::pin(async move {
            let result = io.run(move || step(Follower::of(&of))).await;
            result
                .map_err(|e| e.to_string())?
                .map_err(|e| e.to_string())
        });
        let dir = partition.log.log_dir();
        let clock = &self.broker.clock;
        match self.disk_steps.run(key(partition), &dir, step, clock).await {
            Some(Ok(())) => Outcome::Done,
            Some(Err(error)) => self.failed(partition, &error),
            None => Outcome::Wait(STEP_WAIT),
        }
    }

    fn failed(&self, partition: &Partition, error: &dyn std::fmt::Display) -> Outcome {
        // A response may arrive after its topic was deleted.
        if !partition.log.is_deleted() {
            let partition = &partition.id;
            tracing::warn!(%partition, %error, "cannot apply the leader's fetch response to the local log: retrying");
        }
        Outcome::Wait(RESTART_BACKOFF)
    }
}

fn records_bytes(response: &FetchResponse) -> usize {
    let partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions);
    partitions
        .flat_map(|data| &data.records)
        .map(Bytes::len)
        .sum()
}

fn tagged_offset(data: &PartitionData, tag: i32) -> Option<i64> {
    let value: &Bytes = data.unknown_tagged_fields.get(&tag)?;
    Some(i64::from_be_bytes(value.as_ref().try_into().ok()?))
}
