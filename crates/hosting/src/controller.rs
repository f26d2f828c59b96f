//! What this broker asks of the cluster's controller. Rules: D-15.

use std::collections::BTreeSet;
use std::time::Duration;

use strandline_env::Clock;
use strandline_metadata::{
    AlterConfigs, AlterPartition, CreateTopics, CreatedTopic, DeletedTopic, Elected, Election,
    Metadata, NewPartitions, Reassign, ReplicaEnd, RequestError, TopicRef,
};
use strandline_types::{BrokerId, TopicId};
use tokio::sync::watch;
use uuid::Uuid;

/// Longest wait for a change that names no time.
const PATIENCE: Duration = Duration::from_secs(10);

type PerTopic<T> = Vec<Result<T, RequestError>>;

/// The controller, as a broker sees it: a change is done when the partitions of this broker follow it.
#[derive(Debug)]
pub struct Controller {
    metadata: Metadata,
    node_id: BrokerId,
    broker_epoch: i64,
    token: Uuid,
    /// Offset of the newest image that the partitions of this broker follow.
    applied: watch::Receiver<i64>,
    clock: Clock,
}

impl Controller {
    /// The broker registered with `token`, and got `broker_epoch`. `applied` is the offset of the newest image that the partitions
    /// of this broker follow.
    pub fn new(
        metadata: Metadata,
        node_id: BrokerId,
        (broker_epoch, token): (i64, Uuid),
        applied: watch::Receiver<i64>,
        clock: Clock,
    ) -> Self {
        Self {
            metadata,
            node_id,
            broker_epoch,
            token,
            applied,
            clock,
        }
    }

    /// Number of this run of the broker.
    pub fn broker_epoch(&self) -> i64 {
        self.broker_epoch
    }

    /// What proves to other brokers that a request comes from this one.
    pub fn token(&self) -> Uuid {
        self.token
    }

    /// Tells the controller that this broker runs.
    pub async fn heartbeat(&self) -> Result<(), RequestError> {
        self.metadata
            .heartbeat(self.node_id, self.broker_epoch)
            .await
    }

    /// Tells the controller that this broker is about to stop. When this returns, other brokers lead what they can.
    pub async fn begin_stop(&self, timeout: Duration) -> Result<(), RequestError> {
        let stop = self.metadata.begin_stop(self.node_id, self.broker_epoch);
        self.follow(timeout, stop).await
    }

    /// Asks for another ISR of partitions that this broker leads. The answer has `false` for each one that was refused.
    pub async fn alter_partitions(
        &self,
        partitions: Vec<AlterPartition>,
    ) -> Result<Vec<bool>, RequestError> {
        let (id, epoch) = (self.node_id, self.broker_epoch);
        let altered = self.metadata.alter_partitions(id, epoch, partitions);
        self.follow(PATIENCE, altered).await
    }

    /// Waits until this broker has applied what the controller knows now. False if the controller does not answer.
    pub async fn has_newest_metadata(&self) -> bool {
        self.alter_partitions(Vec::new()).await.is_ok()
    }

    /// Elects leaders; see [`Metadata::elect_leaders`].
    pub async fn elect_leaders(
        &self,
        election: Election,
        partitions: Option<Vec<(String, i32)>>,
        timeout: Duration,
    ) -> Result<Vec<(String, i32, Elected)>, RequestError> {
        let elected = self.metadata.elect_leaders(election, partitions);
        self.follow(timeout, elected).await
    }

    /// Begins or cancels reassignments; see [`Metadata::reassign`].
    pub async fn reassign(
        &self,
        request: Reassign,
        timeout: Duration,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.follow(timeout, self.metadata.reassign(request)).await
    }

    /// Says where the logs of partitions without a leader end. Returns the brokers that have not said it yet.
    pub(crate) async fn report_log_ends(
        &self,
        ends: Vec<ReplicaEnd>,
    ) -> Result<BTreeSet<BrokerId>, RequestError> {
        let (id, epoch) = (self.node_id, self.broker_epoch);
        self.metadata.report_log_ends(id, epoch, ends).await
    }

    /// Says that replicas of this broker cannot be relied on any more.
    pub(crate) async fn give_up_replicas(
        &self,
        partitions: Vec<(TopicId, i32)>,
    ) -> Result<(), RequestError> {
        let (id, epoch) = (self.node_id, self.broker_epoch);
        let given_up = self.metadata.give_up_replicas(id, epoch, partitions);
        self.follow(PATIENCE, given_up).await
    }

    /// Creates topics; see [`Metadata::create_topics`].
    pub async fn create_topics(
        &self,
        request: CreateTopics,
        timeout: Duration,
    ) -> Result<PerTopic<CreatedTopic>, RequestError> {
        self.follow(timeout, self.metadata.create_topics(request))
            .await
    }

    /// Deletes topics; see [`Metadata::delete_topics`].
    pub async fn delete_topics(
        &self,
        topics: Vec<TopicRef>,
        timeout: Duration,
    ) -> Result<PerTopic<DeletedTopic>, RequestError> {
        self.follow(timeout, self.metadata.delete_topics(topics))
            .await
    }

    /// Adds partitions; see [`Metadata::create_partitions`].
    pub async fn create_partitions(
        &self,
        topics: Vec<NewPartitions>,
        validate_only: bool,
        timeout: Duration,
    ) -> Result<PerTopic<()>, RequestError> {
        self.follow(
            timeout,
            self.metadata.create_partitions(topics, validate_only),
        )
        .await
    }

    /// Changes configs; see [`Metadata::alter_configs`].
    pub async fn alter_configs(&self, request: AlterConfigs) -> Result<PerTopic<()>, RequestError> {
        self.follow(PATIENCE, self.metadata.alter_configs(request))
            .await
    }

    /// Raises the leader epochs of all partitions that this broker leads.
    pub async fn raise_leader_epochs(&self, by: u32) -> Result<(), RequestError> {
        let raised = self
            .metadata
            .raise_leader_epochs(self.node_id, self.broker_epoch, by);
        self.follow(PATIENCE, raised).await
    }

    /// Waits for a change of the metadata, and until the partitions here follow it: the client's
    /// next request finds what this one made (D-15). After `timeout` the caller gets an error, and the change is still made.
    async fn follow<T>(
        &self,
        timeout: Duration,
        change: impl Future<Output = Result<T, RequestError>>,
    ) -> Result<T, RequestError> {
        let followed = async {
            let value = change.await?;
            let target = self.metadata.image().offset();
            let mut applied = self.applied.clone();
            // An error means that the broker stops.
            let _ = applied.wait_for(|offset| *offset >= target).await;
            Ok(value)
        };
        // A timeout of 0 is "do not wait"; what is needed to start the change is waited for.
        let timeout = timeout.max(Duration::from_millis(1));
        let followed = self.clock.timeout(timeout, followed).await;
        followed.unwrap_or(Err(RequestError::Timeout))
    }
}
