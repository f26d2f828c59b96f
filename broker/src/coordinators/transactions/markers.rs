//! Writes commit and abort markers to all partitions of a transaction, with retries.
//!
//! Rules: T-31, T-32, T-40…T-44.
//!
//! **Crash safety**: the outcome is stored in `__transaction_state` before the first marker is
//! written. The next coordinator that loads the outcome sends all markers again. A duplicate marker
//! is harmless, because the transaction is no longer open.
//!
//! **Stale metadata**: each attempt looks up the leader in the newest local metadata. A partition
//! that is missing there must have been deleted, because it existed when it was added to the
//! transaction. After a restart, the broker first waits until its metadata includes its new
//! registration.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use strandline_coordinator::{AppendError, Machine, TransactionEnd};
use strandline_env::{Backoff, BackoffOptions, Clock, Pool};
use strandline_hosting::{Appender, Partition, PartitionError, ReplicaManager, open_transactions};
use strandline_metadata::{KeptOutcomeRecord, Metadata};
use strandline_transaction_coordinator::{Markers, TransactionShard};
use strandline_types::{
    BrokerId, CONSUMER_OFFSETS_TOPIC, LeaderEpoch, RequiredAcks, TopicPartition,
};

use crate::cluster::peers::{RequestOrder, Sender};
use crate::coordinators::groups::GroupCoordinators;
use crate::coordinators::runtime::{Runtime, append_error, commit_error};
use crate::coordinators::transactions::late_markers::LateMarkers;
use crate::coordinators::transactions::marker_error::MarkerError;
use crate::coordinators::transactions::remote_markers::RemoteMarkers;

/// A marker that is not committed within this time is retried.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(30);
/// Commit timeout for markers sent by another broker. It is shorter because that broker's other
/// markers wait for the response.
const REQUESTED_COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
const BACKOFF: BackoffOptions =
    BackoffOptions::doubling(Duration::from_millis(20), Duration::from_secs(1));

/// Writes markers to the partitions that this broker leads, and sends the rest to their leaders.
#[derive(Debug)]
pub(crate) struct MarkerWriter {
    pub(crate) replicas: Arc<ReplicaManager>,
    pub(crate) groups: Arc<GroupCoordinators>,
    pub(crate) metadata: Metadata,
    pub(crate) clock: Clock,
    pub(crate) io: Pool,
    pub(crate) late: Arc<LateMarkers>,
    pub(crate) node_id: BrokerId,
    pub(crate) remote: RemoteMarkers,
    /// Detects requests from other brokers that arrive out of order.
    pub(crate) requests: RequestOrder,
}

impl MarkerWriter {
    /// Writes a marker requested by another broker or an operator, if this broker leads the
    /// partition. Rejects it if a later request from the same broker has already run, or if the
    /// leader epoch differs. In both cases, a retry may have written the same marker. A
    /// `leader_epoch` of -1 matches any epoch.
    pub(crate) async fn write_requested(
        &self,
        sender: Option<&Sender>,
        partition: &TopicPartition,
        leader_epoch: LeaderEpoch,
        end: TransactionEnd,
    ) -> Result<(), MarkerError> {
        let mut written = pin!(self.write(partition, leader_epoch, end, REQUESTED_COMMIT_TIMEOUT));
        let Some(sender) = sender else {
            return written.await;
        };
        // The first poll appends the marker.
        let begun = poll_fn(|cx| {
            let begin = || written.as_mut().poll(cx);
            Poll::Ready(self.requests.run(sender, begin))
        });
        match begun.await {
            None => Err(MarkerError::NotLeader),
            Some(Poll::Ready(written)) => written,
            Some(Poll::Pending) => written.await,
        }?;
        // The coordinator may not know yet that a new topic has taken the name.
        self.keep_outcomes(partition, end).await
    }

    async fn keep_outcomes(
        &self,
        partition: &TopicPartition,
        end: TransactionEnd,
    ) -> Result<(), MarkerError> {
        let outcomes = self.outcomes_to_keep(partition, end);
        if !outcomes.is_empty() && self.metadata.keep_outcomes(outcomes).await.is_err() {
            return Err(MarkerError::NotLeader);
        }
        Ok(())
    }

    /// Returns the records that keep an outcome for the deleted topics with this name, unless the
    /// metadata has an earlier one (H-10).
    fn outcomes_to_keep(
        &self,
        partition: &TopicPartition,
        end: TransactionEnd,
    ) -> Vec<KeptOutcomeRecord> {
        let image = self.metadata.image();
        let kept = image.undo().deleted_as(&partition.topic);
        let news = kept.filter(|id| {
            image
                .rewind_history()
                .outcome(*id, partition.partition, end.producer.id)
                .is_none()
        });
        let record = |topic_id| KeptOutcomeRecord {
            topic_id,
            partition: partition.partition,
            producer_id: end.producer.id,
            producer_epoch: end.producer.epoch,
            is_commit: end.committed,
        };
        news.map(record).collect()
    }

    /// Writes one marker locally or sends it to the partition's leader.
    async fn write_anywhere(
        &self,
        partition: &TopicPartition,
        end: TransactionEnd,
    ) -> Result<(), MarkerError> {
        let image = self.metadata.image();
        let topic = image.topics().by_name(&partition.topic);
        let found = topic.and_then(|topic| topic.partition(partition.partition));
        let found = found.ok_or(MarkerError::Unknown)?;
        match found.leader {
            Some(leader) if leader == self.node_id => {
                self.write(partition, -1, end, COMMIT_TIMEOUT).await
            }
            Some(leader) => {
                let sent_ms = Some(self.clock.now_ms());
                let end = TransactionEnd { sent_ms, ..end };
                let marker = (partition.clone(), found.leader_epoch, end);
                // The outcome can be kept only once this broker knows of the deletion too.
                match self.remote.write(leader, marker).await {
                    Err(MarkerError::Unknown) => Err(MarkerError::NotLeader),
                    written => written,
                }
            }
            None => Err(MarkerError::NotLeader),
        }
    }

    /// Like [`Self::write_anywhere`], and keeps the outcome if the topic was deleted before or during the write.
    async fn write_and_keep(
        &self,
        partition: &TopicPartition,
        end: TransactionEnd,
    ) -> Result<(), MarkerError> {
        let written = self.write_anywhere(partition, end).await;
        self.keep_outcomes(partition, end).await?;
        written
    }

    /// Writes one marker locally and waits until it is committed (T-41, T-44). The append happens
    /// on the first poll.
    async fn write(
        &self,
        partition: &TopicPartition,
        leader_epoch: LeaderEpoch,
        end: TransactionEnd,
        timeout: Duration,
    ) -> Result<(), MarkerError> {
        let found = self.replicas.by_name(&partition.topic, partition.partition);
        let replica = found.map_err(|error| self.lookup_error(partition, error))?;
        // The leadership can change after this check, so the append checks `epoch` again.
        let epoch = replica.leader_epoch();
        if replica.check_epoch(leader_epoch).is_err() {
            return Err(MarkerError::NotLeader);
        }
        if self.is_already_ended(&replica, end).await? {
            return Ok(());
        }
        if partition.topic.as_str() == CONSUMER_OFFSETS_TOPIC {
            // The group coordinator must see the marker in log order (T-43).
            let ended = self.groups.end_transaction(partition.partition, epoch, end);
            return ended.await.map_err(MarkerError::Append);
        }
        if !replica.has_enough_in_sync() {
            return Err(MarkerError::Append(AppendError::NotEnoughReplicas));
        }
        let appended = Appender::of(&replica)
            .append_marker_in(epoch, end, self.clock.now_ms())
            .map_err(|e| MarkerError::Append(append_error(e)))?;
        let committed = Appender::of(&replica).acknowledged(&appended, RequiredAcks::All, timeout);
        committed
            .await
            .map_err(|e| MarkerError::Append(commit_error(e)))
    }

    /// Returns `true` if the producer's open transaction is a later one than the marker's. Its coordinator has
    /// lost that one, so the leader aborts it. Waits only for a marker with the time of its decision.
    async fn is_already_ended(
        &self,
        replica: &Arc<Partition>,
        end: TransactionEnd,
    ) -> Result<bool, MarkerError> {
        if end.decided_ms.is_none() {
            return Ok(false);
        }
        let searched = open_transactions(&self.io, &replica.log, &replica.chain(), 0).await;
        let Ok((open, None)) = searched else {
            return Err(MarkerError::Append(AppendError::StorageError));
        };
        let own = open.iter().find(|open| open.producer_id == end.producer.id);
        Ok(own.is_some_and(|open| open.previous_marker_ms >= end.decided_ms))
    }

    /// Tries to append a marker immediately, and later calls `then` with the commit result. Returns
    /// `false` if the marker was not appended. The caller must then retry in a background task.
    fn write_now(
        &self,
        partition: &TopicPartition,
        end: TransactionEnd,
        then: impl FnOnce(Result<(), AppendError>) + Send + 'static,
    ) -> bool {
        if partition.topic.as_str() == CONSUMER_OFFSETS_TOPIC
            || end.decided_ms.is_some()
            || !self.outcomes_to_keep(partition, end).is_empty()
        {
            return false;
        }
        let found = self.replicas.by_name(&partition.topic, partition.partition);
        let Ok(replica) = found else { return false };
        if !replica.has_enough_in_sync() {
            return false;
        }
        let Ok(appended) = Appender::of(&replica).append_marker(end, self.clock.now_ms()) else {
            return false;
        };
        Appender::of(&replica).on_committed(&appended, move |committed| {
            then(committed.map_err(commit_error));
        });
        true
    }

    /// Returns the error for a failed partition lookup. The error is retriable if the partition is
    /// in the metadata, because the broker may not have created its replica yet.
    fn lookup_error(&self, partition: &TopicPartition, error: PartitionError) -> MarkerError {
        let image = self.metadata.image();
        let topic = image.topics().by_name(&partition.topic);
        let exists = topic.is_some_and(|t| t.partition(partition.partition).is_some());
        match error {
            _ if !exists => MarkerError::Unknown,
            PartitionError::Storage => MarkerError::Append(AppendError::StorageError),
            _ => MarkerError::NotLeader,
        }
    }
}

/// Writes the markers of one transaction. Markers that cannot be written immediately are retried in
/// the background until they are written or no longer needed.
///
/// Dropping a background task is equivalent to a coordinator crash. See the module documentation.
pub(super) fn send(
    writer: &Arc<MarkerWriter>,
    shard: &Arc<Runtime<TransactionShard>>,
    markers: Markers,
) {
    let markers = Arc::new(markers);
    for partition in &markers.partitions {
        let pending = PendingMarker {
            writer: Arc::clone(writer),
            shard: Arc::clone(shard),
            markers: Arc::clone(&markers),
            partition: partition.clone(),
        };
        let this = pending.clone();
        let partition = partition.clone();
        let is_appended = writer.write_now(&partition, markers.end, move |written| match written {
            Ok(()) => this.done(),
            Err(_) => this.write_in_background(),
        });
        if !is_appended {
            pending.write_in_background();
        }
    }
}

/// A pending marker for one partition.
#[derive(Clone)]
struct PendingMarker {
    writer: Arc<MarkerWriter>,
    shard: Arc<Runtime<TransactionShard>>,
    markers: Arc<Markers>,
    partition: TopicPartition,
}

impl PendingMarker {
    fn done(&self) {
        let id = &*self.markers.transactional_id;
        let producer = self.markers.end.producer;
        self.shard
            .call(|machine, now| machine.on_marker_written(id, producer, &self.partition, now));
    }

    /// Spawns a task that retries the marker without a time limit.
    fn write_in_background(self) {
        let shard = Arc::clone(&self.shard);
        shard.spawn("write a marker", self.write_with_retry());
    }

    async fn write_with_retry(self) {
        let writer = &self.writer;
        let markers = &self.markers;
        let partition = &self.partition;
        let id = &*markers.transactional_id;
        let mut backoff = Backoff::new(BACKOFF);
        let mut late = None;
        // Once the shard is unloaded, the next coordinator is responsible for its transactions.
        while self.shard.read(TransactionShard::is_active) {
            match writer.write_and_keep(partition, markers.end).await {
                Ok(()) | Err(MarkerError::Unknown) => break, // T-40: a deleted partition needs no marker
                Err(MarkerError::Append(AppendError::CoordinatorFenced)) => {
                    // This coordinator was frozen or cut off. Leave the transaction prepared, and let
                    // the newer coordinator complete it.
                    tracing::info!(transactional_id = id, %partition, "a newer transaction coordinator exists: this one leaves the transaction to it");
                    return;
                }
                Err(MarkerError::Append(AppendError::InvalidProducerEpoch)) => {
                    // A newer producer epoch has written to the partition, so this transaction was
                    // already completed.
                    tracing::warn!(transactional_id = id, %partition, "skipping a transaction marker: the partition already has a newer producer epoch");
                    break;
                }
                Err(error) => {
                    tracing::debug!(transactional_id = id, %partition, %error, "cannot write a marker yet: retrying");
                    let now_ms = writer.clock.monotonic_ms();
                    let late = late.get_or_insert_with(|| writer.late.begin(partition, now_ms));
                    if let Some(warning) = late.failed(now_ms) {
                        let markers = warning.markers;
                        let late_ms = warning.late_ms;
                        tracing::warn!(transactional_id = id, %partition, %error, markers, late_ms, "transaction markers cannot be written: read_committed consumers of the partition are blocked until a retry succeeds");
                    }
                    writer.clock.sleep(backoff.next_delay()).await;
                }
            }
        }
        self.done();
    }
}
