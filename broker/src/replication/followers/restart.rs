//! Restarts a follower's log, which means replacing it with an empty one. This is needed if the log
//! is damaged or outdated, or the next records are no longer on the leader's disk. The new log starts at the end
//! of the tiered records or at the leader's local log start. Rules: H-7, R-11, S-31, S-33.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use strandline_hosting::work::{Job, Kind, Need, Outcome, Room, Work};
use strandline_hosting::{Follower, FollowerPosition, LeaderOffsets, Partition, remote_start};
use strandline_log::{AppendError, LeaderEpochs, RemoteStart};
use strandline_types::{BrokerId, LeaderEpoch, Offset};
use strandline_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use strandline_wire::{ErrorCode, StrBytes, messages as m};

use crate::broker::Broker;
use crate::cluster::calls;
use crate::cluster::peers::{Peers, SENDER_TAG};
use crate::history::calls::Producers;

/// The ListOffsets timestamp that selects the first offset on the leader's disk.
const EARLIEST_LOCAL: i64 = -4;
/// The ListOffsets timestamp that selects the log start offset.
const EARLIEST: i64 = -2;
const LIST_OFFSETS_VERSION: i16 = 8;
const TIMEOUT: Duration = Duration::from_secs(10);
/// The most restarts at once.
const PARALLEL: usize = 32;
/// Tiered partitions leave this many to the others, which need no store.
const WITHOUT_STORE: usize = 8;

type Request = (FollowerPosition, Option<FirstBatch>);

/// Asks for a restart of the partition's log. The follower repeats this while it needs one.
pub(super) fn ask(partition: &Partition, position: &FollowerPosition, first: Option<FirstBatch>) {
    partition.remember(Kind::Restart, Some(Arc::new((*position, first))));
    partition.ask_for(Kind::Restart);
}

/// A fetched batch that begins before the leader's log start offset. It cannot be fetched again by
/// its base offset, so the new log begins with this copy.
#[derive(Clone)]
pub(super) struct FirstBatch {
    pub(super) offset: Offset,
    pub(super) epoch: LeaderEpoch,
    /// The fetched records, starting with this batch.
    pub(super) records: Bytes,
    pub(super) offsets: LeaderOffsets,
}

/// The work of restarting logs.
#[derive(Clone)]
pub(super) struct Restarts {
    pub(super) broker: Arc<Broker>,
    pub(super) peers: Arc<Peers>,
}

impl Work for Restarts {
    const KIND: Kind = Kind::Restart;
    const FAILURE: &'static str = "cannot restart the follower's log yet: retrying";

    fn room(&mut self) -> Room {
        Room {
            heavy_jobs: PARALLEL - WITHOUT_STORE,
            ..Room::of(PARALLEL)
        }
    }

    fn need(&mut self, partition: &Arc<Partition>) -> Option<Need> {
        let asked = partition.memory(Kind::Restart);
        let asked = asked.and_then(|memory| memory.downcast::<Request>().ok());
        Some(Need {
            rank: 0,
            is_heavy: partition.config().remote_storage_enable
                && asked.is_none_or(|request| request.1.is_none()),
        })
    }

    fn start(&mut self, job: Job) -> BoxFuture<'static, Outcome> {
        Box::pin(self.clone().run(job.partition))
    }
}

impl Restarts {
    async fn run(self, partition: Arc<Partition>) -> Outcome {
        let asked = partition.remember(Kind::Restart, None);
        let asked = asked.and_then(|memory| memory.downcast::<Request>().ok());
        let Some((position, first)) = asked.map(Arc::unwrap_or_clone) else {
            return Outcome::SKIPPED;
        };
        let broker = &self.broker;
        let restarted = match first {
            Some(first) => restart_with(broker, &partition, position, first).await,
            None => restart(broker, &self.peers, &partition, position).await,
        };
        let Err(error) = restarted else {
            return Outcome::DONE;
        };
        // A restart also fails if the topic was deleted or the leader has changed.
        broker.controller.has_newest_metadata().await;
        let image = broker.metadata.image();
        let (topic_id, index) = partition.identity();
        let current = image
            .topics()
            .by_id(topic_id)
            .and_then(|topic| topic.partition(index));
        if current.is_none_or(|state| state.leader != Some(position.leader)) {
            return Outcome::SKIPPED;
        }
        Outcome::failed(error, false)
    }
}

async fn restart_with(
    broker: &Arc<Broker>,
    old: &Arc<Partition>,
    position: FollowerPosition,
    first: FirstBatch,
) -> Result<(), String> {
    let own = Arc::clone(broker);
    let old = Arc::clone(old);
    let now_ms = broker.clock.now_ms();
    let begin = move || {
        let start = RemoteStart {
            log_start_offset: first.offset.min(first.offsets.log_start),
            ..empty_log_at(first.offset, first.epoch)
        };
        let Some(new) = own.replicas.restart_follower(&old, &position, &start)? else {
            return Ok(());
        };
        let position = FollowerPosition {
            offset: first.offset,
            may_diverge: false,
            ..position
        };
        let taken =
            Follower::of(&new).append_fetched(&position, first.records, &first.offsets, now_ms);
        own.followed.replace(&old, &new, &own.replicas, &own.zones);
        taken.map(drop)
    };
    let begun: Result<Result<(), AppendError>, _> = broker.io.run(begin).await;
    begun
        .map_err(|error| error.to_string())?
        .map_err(|error| error.to_string())
}

/// Describes a log that starts at `offset` and has no earlier records.
fn empty_log_at(offset: Offset, epoch: LeaderEpoch) -> RemoteStart {
    RemoteStart {
        next_offset: offset,
        log_start_offset: offset,
        leader_epochs: LeaderEpochs::new([(epoch, offset)]),
        producer_snapshot: Bytes::new(),
    }
}

async fn restart(
    broker: &Arc<Broker>,
    peers: &Peers,
    partition: &Arc<Partition>,
    position: FollowerPosition,
) -> Result<(), String> {
    // Query the leader first, so that the bucket lookup sees all records that moved from the
    // leader's disk to the bucket.
    let on_leader = start_on_leader(peers, partition, position.leader, EARLIEST_LOCAL).await?;
    let earliest = start_on_leader(peers, partition, position.leader, EARLIEST).await?;
    let stored = earliest.next_offset;
    let local = on_leader.next_offset;
    let chain = broker.replicas.fresh_chain(partition);
    let chain =
        chain.filter(|chain| chain.exists() && Follower::of(partition).needs_chain(stored, local));
    // K-4: the leader may lack the tombstones of the chain too. Otherwise the new log skips to its end later.
    let chain = chain.filter(|_| !position.is_outdated || stored < local);
    let in_bucket = match &chain {
        Some(chain) => remote_start(chain)
            .await
            .map_err(|error| error.to_string())?,
        None => None,
    };
    let start = in_bucket
        .map(|start| match start.lost_idle_producers {
            // The leader has all producers.
            Some(_) => RemoteStart {
                producer_snapshot: Bytes::new(),
                ..start.start
            },
            None => start.start,
        })
        .filter(|start| start.next_offset >= local);
    if start.is_none() && chain.is_some() && stored < local {
        // Unless all earlier records were deleted (S-20), the new log would hide the tiered ones.
        return Err("the leader has not recorded its dropped records in the bucket".to_owned());
    }
    // H-1: a broker without a cold tier must not raise the partition's start either.
    let mut start = start.unwrap_or(RemoteStart {
        log_start_offset: stored.min(local),
        ..on_leader
    });
    if !position.needs_copy
        && !position.is_outdated
        && start.next_offset <= position.offset
        && start.next_offset >= partition.log.local_log_start_offset()
    {
        return Err("the leader does not have the follower's next records".to_owned());
    }
    if start.producer_snapshot.is_empty() && start.log_start_offset < start.next_offset {
        start.producer_snapshot =
            producers_on_leader(broker, peers, partition, position.leader, start.next_offset)
                .await?;
    }
    let own = Arc::clone(broker);
    let old = Arc::clone(partition);
    let restarted = broker.io.run(move || {
        let new = own.replicas.restart_follower(&old, &position, &start);
        new.map(|new| new.map(|new| own.followed.replace(&old, &new, &own.replicas, &own.zones)))
    });
    let restarted = restarted.await.map_err(|error| error.to_string())?;
    restarted.map(drop).map_err(|error| error.to_string())
}

/// Requests the state of the producers if the bucket has not provided it. A log that does not know a
/// transaction that is open at its start would serve the transaction's tiered records as committed.
async fn producers_on_leader(
    broker: &Broker,
    peers: &Peers,
    partition: &Partition,
    leader: BrokerId,
    offset: Offset,
) -> Result<Bytes, String> {
    let call = Producers((partition.log.topic_id(), partition.id.partition, offset));
    let snapshot = broker.ask(peers, leader, call, calls::TIMEOUT).await;
    snapshot
        .map(Bytes::from)
        .map_err(|refusal| refusal.to_string())
}

/// Requests one of the leader's start offsets.
async fn start_on_leader(
    peers: &Peers,
    partition: &Partition,
    leader: BrokerId,
    timestamp: i64,
) -> Result<RemoteStart, String> {
    let requested = ListOffsetsPartition::default()
        .with_partition_index(partition.id.partition)
        .with_timestamp(timestamp);
    let topic = ListOffsetsTopic::default()
        .with_name(m::TopicName(StrBytes::from_string(
            partition.id.topic.to_string(),
        )))
        .with_partitions(vec![requested]);
    let request = ListOffsetsRequest::default()
        .with_replica_id(m::BrokerId(-1))
        .with_topics(vec![topic]);
    let request = request.with_unknown_tagged_field(SENDER_TAG, peers.stamp());
    let response = peers
        .call(leader, LIST_OFFSETS_VERSION, &request, TIMEOUT)
        .await;
    let response = response.map_err(|error| error.to_string())?;
    let found = response
        .topics
        .first()
        .and_then(|topic| topic.partitions.first());
    let found = found.filter(|found| found.error_code == ErrorCode::None.code());
    let found = found.ok_or("the leader did not return its start offset")?;
    Ok(empty_log_at(found.offset, found.leader_epoch))
}
