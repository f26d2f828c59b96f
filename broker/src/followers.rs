//! The partitions that other brokers lead: one task for each leader fetches what is new, and writes it here. Rules,
//! R-11, S-30 to S-33.
//!
//! The next fetch says what is written, so it leaves only after that. **Failures**: whatever goes wrong, the next fetch begins at
//! the end of the log, and the leader's answer says whether the logs part ways. An answer that comes too late changes nothing.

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
use crate::followed::Led;
use crate::followers::pauses::Pauses;
use crate::followers::session::{Asked, FetchSession, Key, key};
use crate::peers::{Peers, SENDER_TAG};

/// Version of the fetch requests: with topic ids, and the follower's state in a field of its own.
const FETCH_VERSION: i16 = 16;

/// Until a partition is asked for again that its leader refused: one of the two does not know the newest metadata yet.
const REFUSED: Duration = Duration::from_millis(20);

/// Until a partition that has to begin anew is asked for again.
const BEGINS_ANEW: Duration = Duration::from_secs(1);

/// The first wait after a leader did not answer. Each further one is twice as long, up to `replica.fetch.backoff.ms`.
const FIRST_BACKOFF: Duration = Duration::from_millis(20);

/// How long what was fetched may take to be written before the others go on without it.
const WRITE_WAIT: Duration = Duration::from_secs(1);

/// Between two log lines about the same leader, in ms.
const REPEATED_LINE_INTERVAL_MS: i64 = 10_000;

/// Follows each leader that partitions here have, until shutdown.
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
    led: Arc<Led>,
    /// With a connection of its own, on which a fetch may wait.
    peers: Peers,
    failures: Throttle,
}

/// What became of one partition's answer.
enum Outcome {
    Done,
    /// It is not asked for before this time is over.
    Wait(Duration),
}

impl Follower {
    fn new(broker: &Arc<Broker>, leader: BrokerId, led: Arc<Led>) -> Self {
        Self {
            broker: Arc::clone(broker),
            leader,
            led,
            peers: Peers::new(
                &broker.config,
                &broker.controller,
                &broker.metadata,
                &broker.clock,
            ),
            failures: Throttle::new(REPEATED_LINE_INTERVAL_MS),
        }
    }

    async fn run(self) {
        let clock = &self.broker.clock;
        let mut session = FetchSession::default();
        let mut pauses = Pauses::default();
        let (mut backoff, mut is_missed) = (FIRST_BACKOFF, false);
        loop {
            let (asked, next) = self.choose(&mut pauses);
            if asked.is_empty() {
                session.reset();
                let pause = next.unwrap_or(WRITE_WAIT);
                let _ = clock.timeout(pause, self.led.changed()).await;
                continue;
            }
            let settings = Arc::clone(&self.broker.config.get());
            let request = session.request(&asked, &settings.settings, self.broker_state(), next);
            let request = request.with_unknown_tagged_field(SENDER_TAG, self.peers.stamp());
            let limit = settings.settings.replica_socket_timeout_ms;
            let limit = Duration::from_millis(u64::try_from(limit).unwrap_or(0));
            let answer = tokio::select! {
                answer = self.peers.call(self.leader, FETCH_VERSION, &request, limit) => answer,
                () = self.led.changed() => {
                    // New partitions do not wait until the leader has news of the others.
                    self.peers.disconnect(self.leader);
                    session.reset();
                    continue;
                }
            };
            match answer {
                Ok(response) if session.accepts(&response) => {
                    (backoff, is_missed) = (FIRST_BACKOFF, false);
                    self.take(asked, response, &mut pauses).await;
                }
                Ok(_) => {}
                Err(error) => {
                    session.reset();
                    for (partition, _) in &asked {
                        partition.stop_serving_consumers();
                    }
                    if !std::mem::replace(&mut is_missed, true) {
                        self.broker.departures.miss(self.leader, clock.instant());
                    }
                    let most = settings.settings.replica_fetch_backoff_ms;
                    let most = Duration::from_millis(u64::try_from(most).unwrap_or(0));
                    let most = most.max(FIRST_BACKOFF);
                    // Another broker takes over soon if the leader is gone.
                    if backoff >= most
                        && let Some(more) = self.failures.pass(clock.monotonic_ms())
                    {
                        tracing::warn!(leader = %self.leader, %error, more, "cannot fetch from a leader");
                    }
                    let _ = clock.timeout(backoff, self.led.changed()).await;
                    backoff = (backoff * 2).min(most);
                }
            }
        }
    }

    fn broker_state(&self) -> (BrokerId, i64) {
        (self.broker.node_id, self.broker.broker_epoch)
    }

    /// The partitions of the next fetch, and the time until another one may be asked for.
    fn choose(&self, pauses: &mut Pauses) -> (Vec<Asked>, Option<Duration>) {
        let now = self.broker.clock.instant();
        pauses.expire(now);
        let mut asked = Vec::new();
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
                pauses.add(partition, now + BEGINS_ANEW);
            } else if partition.should_skip_tiered() && pauses.may_try_skip(partition, now) {
                // If the bucket does not answer, the follower copies from the leader after the pause.
                restart::begin(&self.broker, partition, &position);
                pauses.add(partition, now + BEGINS_ANEW);
            } else if self.is_throttled(partition)
                && !self.broker.replicas.throttles().has_room(Side::Follower)
            {
                pauses.add(partition, now + Throttles::RETRY);
            } else {
                asked.push((Arc::clone(partition), position));
            }
        }
        (asked, pauses.next_end().map(|end| end - now))
    }

    fn is_throttled(&self, partition: &Partition) -> bool {
        partition.is_throttled(Side::Follower, self.broker.node_id)
    }

    /// Does what the leader's answer asks for, and waits until it is written.
    async fn take(&self, asked: Vec<Asked>, response: FetchResponse, pauses: &mut Pauses) {
        let asked: HashMap<Key, Asked> = asked.into_iter().map(|a| (key(&a.0), a)).collect();
        let mut ends = Vec::new();
        for topic in response.responses {
            for data in topic.partitions {
                let key = (topic.topic_id, data.partition_index);
                let Some((partition, position)) = asked.get(&key) else {
                    continue;
                };
                if let Outcome::Wait(time) =
                    self.take_one(partition, position, data, &mut ends).await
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

    async fn take_one<'a>(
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
                return Outcome::Wait(BEGINS_ANEW);
            }
            _ => {
                partition.stop_serving_consumers();
                return Outcome::Wait(REFUSED);
            }
        }
        if data.diverging_epoch.end_offset >= 0 {
            let end = EpochEnd {
                epoch: data.diverging_epoch.epoch,
                end_offset: data.diverging_epoch.end_offset,
            };
            let (of, position) = (Arc::clone(partition), *position);
            let cut = self.broker.io.run(move || of.cut(&position, end)).await;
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
        match partition.take_fetched(position, records.clone(), &offsets, now_ms) {
            Ok(Followed::Appended(end)) => ends.push((partition, end)),
            Ok(Followed::TooLate) => {}
            Ok(Followed::MustBeginAt { offset, epoch }) => {
                let first = restart::FirstBatch {
                    offset,
                    epoch,
                    records,
                    offsets,
                };
                restart::begin_with(&self.broker, partition, position, first);
                return Outcome::Wait(BEGINS_ANEW);
            }
            Err(error) => return self.failed(partition, &error),
        }
        Outcome::Done
    }

    fn failed(&self, partition: &Partition, error: &dyn std::fmt::Display) -> Outcome {
        if let Some(more) = self.failures.pass(self.broker.clock.monotonic_ms()) {
            let partition = &partition.id;
            tracing::warn!(%partition, %error, more, "cannot write what the leader sent");
        }
        Outcome::Wait(BEGINS_ANEW)
    }
}

fn tiered_end(data: &PartitionData) -> Option<i64> {
    let value: &Bytes = data.unknown_tagged_fields.get(&TIERED_END_TAG)?;
    Some(i64::from_be_bytes(value.as_ref().try_into().ok()?))
}
