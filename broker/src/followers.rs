//! Replica fetchers: one task per leader fetches new records and appends them to the local logs.
//! Rules, S-30 to S-33.
//!
//! The leader treats all records below the fetch offset as replicated. The follower therefore
//! writes the fetched records before it fetches again.
//!
//! **Failures**: after any failure, the next fetch starts at the log end, and the leader's response
//! shows whether the logs diverge. Stale responses are ignored.

mod pauses;
mod restart;
mod session;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use strandline_env::Shutdown;
use strandline_hosting::{Followed, FollowerPosition, LeaderOffsets, Partition, Side, Throttles};
use strandline_log::EpochEnd;
use strandline_telemetry::Throttle;
use strandline_types::BrokerId;
use strandline_wire::messages::fetch_response::{FetchResponse, PartitionData};
use strandline_wire::{ErrorCode, TIERED_END_TAG};

use crate::broker::Broker;
use crate::followed::LeaderPartitions;
use crate::followers::pauses::Pauses;
use crate::followers::session::{FetchSession, FetchTarget, Key, key};
use crate::peers::{Peers, SENDER_TAG};

/// The Fetch version that followers use. It has topic ids and a separate field for the replica
/// state.
const FETCH_VERSION: i16 = 16;

/// Backoff for a partition that the leader rejected because one of the two brokers has stale
/// metadata.
const REJECTED_BACKOFF: Duration = Duration::from_millis(20);

/// Backoff for a partition whose log is being recreated at a new offset or could not be written.
const RESTART_BACKOFF: Duration = Duration::from_secs(1);

/// Initial backoff after a leader did not respond. It doubles up to `replica.fetch.backoff.ms`.
const FIRST_BACKOFF: Duration = Duration::from_millis(20);

/// How long to wait for a slow write before the other partitions continue fetching.
const WRITE_WAIT: Duration = Duration::from_secs(1);

/// Minimum interval between log lines about the same leader.
const REPEATED_LINE_INTERVAL_MS: i64 = 10_000;

/// Runs a fetcher for each leader of a local partition, until shutdown.
pub(crate) fn start(broker: &Arc<Broker>, shutdown: &Shutdown) {
    let (of, shutdown) = (Arc::clone(broker), shutdown.clone());
    broker.tasks.spawn("follow leaders", async move {
        let mut known = HashSet::new();
        let follow = async {
            loop {
                for (leader, led) in of.followed.leaders() {
                    if known.insert(leader) {
                        let follower = Follower::new(&of, leader, led);
                        let shutdown = shutdown.clone();
                        of.tasks.spawn("follow a leader", async move {
                            shutdown.run_until(follower.run()).await;
                        });
                    }
                }
                of.followed.new_leader().await;
            }
        };
        let _: Option<()> = shutdown.run_until(follow).await;
    });
}

/// Fetches from one leader.
struct Follower {
    broker: Arc<Broker>,
    leader: BrokerId,
    led: Arc<LeaderPartitions>,
    /// A dedicated connection, because a waiting fetch would block other requests.
    peers: Peers,
    failures: Throttle,
}

/// The result of applying the response for one partition.
enum Outcome {
    Done,
    /// Do not fetch the partition for this long.
    Wait(Duration),
}

impl Follower {
    fn new(broker: &Arc<Broker>, leader: BrokerId, led: Arc<LeaderPartitions>) -> Self {
        Self {
            broker: Arc::clone(broker),
            leader,
            led,
            peers: Peers::new(
                &broker.config,
                &broker.controller,
                &broker.metadata,
                &broker.network.tls,
                &broker.clock,
            ),
            failures: Throttle::new(REPEATED_LINE_INTERVAL_MS),
        }
    }

    async fn run(self) {
        let clock = &self.broker.clock;
        let mut session = FetchSession::default();
        let mut pauses = Pauses::default();
        let (mut backoff, mut is_unreachable) = (FIRST_BACKOFF, false);
        loop {
            let (targets, next) = self.select_targets(&mut pauses);
            if targets.is_empty() {
                session.reset();
                let pause = next.unwrap_or(WRITE_WAIT);
                let _ = clock.timeout(pause, self.led.changed()).await;
                continue;
            }
            let settings = Arc::clone(&self.broker.config.get());
            let request = session.request(&targets, &settings.settings, self.broker_state(), next);
            let request = request.with_unknown_tagged_field(SENDER_TAG, self.peers.stamp());
            let limit = settings.settings.replica_socket_timeout_ms;
            let limit = Duration::from_millis(u64::try_from(limit).unwrap_or(0));
            let result = tokio::select! {
                result = self.peers.call(self.leader, FETCH_VERSION, &request, limit) => result,
                () = self.led.changed() => {
                    // Abandon the pending fetch, so that new partitions need not wait for it.
                    self.peers.disconnect(self.leader);
                    session.reset();
                    continue;
                }
            };
            match result {
                Ok(response) if session.handle_response(&response) => {
                    (backoff, is_unreachable) = (FIRST_BACKOFF, false);
                    self.apply(targets, response, &mut pauses).await;
                }
                Ok(_) => {}
                Err(error) => {
                    session.reset();
                    for (partition, _) in &targets {
                        partition.stop_serving_consumers();
                    }
                    if !std::mem::replace(&mut is_unreachable, true) {
                        self.broker
                            .departures
                            .mark_unreachable(self.leader, clock.instant());
                    }
                    let max_backoff = settings.settings.replica_fetch_backoff_ms;
                    let max_backoff =
                        Duration::from_millis(u64::try_from(max_backoff).unwrap_or(0));
                    let max_backoff = max_backoff.max(FIRST_BACKOFF);
                    // Warn only after repeated failures, because another broker soon takes over
                    // from a dead leader.
                    if backoff >= max_backoff
                        && let Some(suppressed) = self.failures.pass(clock.monotonic_ms())
                    {
                        tracing::warn!(leader = %self.leader, %error, suppressed, "cannot fetch from a leader");
                    }
                    let _ = clock.timeout(backoff, self.led.changed()).await;
                    backoff = (backoff * 2).min(max_backoff);
                }
            }
        }
    }

    fn broker_state(&self) -> (BrokerId, i64) {
        (self.broker.node_id, self.broker.broker_epoch)
    }

    /// Returns the partitions for the next fetch, and the time until the next pause ends.
    fn select_targets(&self, pauses: &mut Pauses) -> (Vec<FetchTarget>, Option<Duration>) {
        let now = self.broker.clock.instant();
        pauses.expire(now);
        let mut targets = Vec::new();
        for (partition, _) in self.led.partitions().iter() {
            let position = partition.follower_position();
            let Some(position) =
                position.filter(|at| at.leader == self.leader && !pauses.has(partition))
            else {
                continue;
            };
            if position.needs_copy {
                if !partition.must_leave_before_copy() {
                    restart::begin(&self.broker, partition, &position);
                }
                pauses.add(partition, now + RESTART_BACKOFF);
            } else if partition.should_skip_tiered() && pauses.may_try_skip(partition, now) {
                // Try to skip the records that are already tiered. If the bucket is unavailable,
                // the follower fetches them from the leader after the pause.
                restart::begin(&self.broker, partition, &position);
                pauses.add(partition, now + RESTART_BACKOFF);
            } else if self.is_throttled(partition)
                && !self.broker.replicas.throttles().has_room(Side::Follower)
            {
                pauses.add(partition, now + Throttles::RETRY);
            } else {
                targets.push((Arc::clone(partition), position));
            }
        }
        (targets, pauses.next_end().map(|end| end - now))
    }

    fn is_throttled(&self, partition: &Partition) -> bool {
        partition.is_throttled(Side::Follower, self.broker.node_id)
    }

    /// Applies the leader's response and waits until the records are written.
    async fn apply(&self, targets: Vec<FetchTarget>, response: FetchResponse, pauses: &mut Pauses) {
        let targets: HashMap<Key, FetchTarget> =
            targets.into_iter().map(|a| (key(&a.0), a)).collect();
        let mut ends = Vec::new();
        for topic in response.responses {
            for data in topic.partitions {
                let key = (topic.topic_id, data.partition_index);
                let Some((partition, position)) = targets.get(&key) else {
                    continue;
                };
                if let Outcome::Wait(time) = self
                    .apply_partition(partition, position, data, &mut ends)
                    .await
                {
                    pauses.add(partition, self.broker.clock.after(time));
                }
            }
        }
        let written = ends
            .iter()
            .map(|(partition, end)| partition.written_up_to(*end));
        let _ = self
            .broker
            .clock
            .timeout(WRITE_WAIT, join_all(written))
            .await;
    }

    async fn apply_partition<'a>(
        &self,
        partition: &'a Arc<Partition>,
        position: &FollowerPosition,
        data: PartitionData,
        ends: &mut Vec<(&'a Arc<Partition>, i64)>,
    ) -> Outcome {
        match ErrorCode::from_code(data.error_code) {
            Some(ErrorCode::None) => {}
            Some(ErrorCode::OffsetMovedToTieredStorage | ErrorCode::OffsetOutOfRange) => {
                restart::begin(&self.broker, partition, position);
                return Outcome::Wait(RESTART_BACKOFF);
            }
            _ => {
                partition.stop_serving_consumers();
                return Outcome::Wait(REJECTED_BACKOFF);
            }
        }
        if data.diverging_epoch.end_offset >= 0 {
            let end = EpochEnd {
                epoch: data.diverging_epoch.epoch,
                end_offset: data.diverging_epoch.end_offset,
            };
            let (of, position) = (Arc::clone(partition), *position);
            let cut = self
                .broker
                .io
                .run(move || of.truncate_diverging(&position, end))
                .await;
            return match cut {
                Ok(Ok(())) => Outcome::Done,
                Ok(Err(error)) => self.failed(partition, &error),
                Err(error) => self.failed(partition, &error),
            };
        }
        let offsets = LeaderOffsets {
            high_watermark: data.high_watermark,
            log_start: data.log_start_offset,
            tiered_end: tiered_end(&data),
        };
        let records = data.records.unwrap_or_default();
        self.broker
            .metrics
            .replication
            .bytes_in
            .inc_by(records.len() as u64);
        if self.is_throttled(partition) {
            self.broker
                .replicas
                .throttles()
                .spend(Side::Follower, records.len());
        }
        let now_ms = self.broker.clock.now_ms();
        match partition.append_fetched(position, records.clone(), &offsets, now_ms) {
            Ok(Followed::Appended(end)) => ends.push((partition, end)),
            Ok(Followed::Stale) => {}
            Ok(Followed::MustBeginAt { offset, epoch }) => {
                let first = restart::FirstBatch {
                    offset,
                    epoch,
                    records,
                    offsets,
                };
                restart::begin_with(&self.broker, partition, position, first);
                return Outcome::Wait(RESTART_BACKOFF);
            }
            Err(error) => return self.failed(partition, &error),
        }
        Outcome::Done
    }

    fn failed(&self, partition: &Partition, error: &dyn std::fmt::Display) -> Outcome {
        // A response may arrive after its topic was deleted.
        if !partition.log.is_deleted()
            && let Some(suppressed) = self.failures.pass(self.broker.clock.monotonic_ms())
        {
            let partition = &partition.id;
            tracing::warn!(%partition, %error, suppressed, "cannot apply the leader's fetch response to the local log: retrying");
        }
        Outcome::Wait(RESTART_BACKOFF)
    }
}

fn tiered_end(data: &PartitionData) -> Option<i64> {
    let value: &Bytes = data.unknown_tagged_fields.get(&TIERED_END_TAG)?;
    Some(i64::from_be_bytes(value.as_ref().try_into().ok()?))
}
