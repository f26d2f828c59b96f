//! The broker's client for requests to the controller. Rules: D-15.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use strandline_env::Clock;
use strandline_metadata::{
    AlterConfigs, AlterPartition, AlterQuotas, BrokerHealth, BrokerHealthRecord, CreateTopics,
    CreatedTopic, DeletedTopic, Election, ElectionResult, Image, Metadata, NewPartitions, Reassign,
    ReplicaEnd, RequestError, RewindRecord, TopicRef,
};
use strandline_types::{BrokerId, TopicId};
use tokio::sync::watch;
use uuid::Uuid;

/// Timeout for requests that have no timeout parameter.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

type PerTopic<T> = Vec<Result<T, RequestError>>;

/// The broker's client for the controller. A change completes once this broker has applied it to
/// its partitions.
#[derive(Debug)]
pub struct Controller {
    metadata: Metadata,
    node_id: BrokerId,
    broker_epoch: i64,
    token: Uuid,
    /// Offset of the newest metadata image applied to this broker's partitions.
    applied: watch::Receiver<i64>,
    /// Whether a disk hangs, so that an image may never be applied.
    pub(crate) is_disk_hanging: watch::Sender<bool>,
    clock: Clock,
}

impl Controller {
    /// Creates the client of a broker that registered with `token` and received `broker_epoch`.
    /// `applied` tracks the offset of the newest image applied to the broker's partitions.
    pub fn new(
        metadata: Metadata,
        node_id: BrokerId,
        broker_epoch: i64,
        token: Uuid,
        applied: watch::Receiver<i64>,
        clock: Clock,
    ) -> Self {
        Self {
            metadata,
            node_id,
            broker_epoch,
            token,
            applied,
            is_disk_hanging: watch::Sender::new(false),
            clock,
        }
    }

    /// Returns the broker epoch, which changes with every restart.
    pub fn broker_epoch(&self) -> i64 {
        self.broker_epoch
    }

    /// Returns the token that authenticates this broker to other brokers.
    pub fn token(&self) -> Uuid {
        self.token
    }

    /// Sends a heartbeat.
    pub async fn heartbeat(&self) -> Result<(), RequestError> {
        self.metadata
            .heartbeat(self.node_id, self.broker_epoch)
            .await
    }

    /// Starts a controlled shutdown. When this returns, leadership has moved to other brokers where
    /// possible.
    pub async fn begin_stop(&self, timeout: Duration) -> Result<(), RequestError> {
        let stop = self.metadata.begin_stop(self.node_id, self.broker_epoch);
        self.await_for_client(timeout, stop).await
    }

    /// Requests ISR changes for partitions that this broker leads. Returns `false` for each
    /// rejected change.
    pub async fn alter_partitions(
        &self,
        partitions: Vec<AlterPartition>,
    ) -> Result<Vec<bool>, RequestError> {
        let id = self.node_id;
        let epoch = self.broker_epoch;
        let altered = self.metadata.alter_partitions(id, epoch, partitions);
        self.await_applied(DEFAULT_TIMEOUT, altered).await
    }

    /// Returns this broker's health according to the newest metadata.
    pub(crate) fn reported_health(&self) -> Option<BrokerHealth> {
        let image = self.metadata.image();
        Some(image.cluster().broker(self.node_id)?.health.clone())
    }

    /// Reports this broker's health. Does not wait for the partitions, whose disk may hang.
    pub(crate) async fn report_health(&self, health: BrokerHealth) -> Result<(), RequestError> {
        let report = BrokerHealthRecord {
            broker_id: self.node_id,
            broker_epoch: self.broker_epoch,
            health,
        };
        self.metadata.report_health(report).await
    }

    /// Returns the newest metadata.
    pub fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    /// Waits for a while until this broker has applied the metadata at `offset` to its partitions.
    pub async fn has_applied(&self, offset: i64) -> bool {
        let mut applied = self.applied.clone();
        let caught_up = async { applied.wait_for(|applied| *applied >= offset).await.is_ok() };
        self.clock
            .timeout(DEFAULT_TIMEOUT, caught_up)
            .await
            .unwrap_or(false)
    }

    /// Begins rewinds, or adds their reports; see [`Metadata::rewind`].
    pub(crate) async fn rewind(&self, rewinds: Vec<RewindRecord>) -> Result<(), RequestError> {
        self.await_applied(DEFAULT_TIMEOUT, self.metadata.rewind(rewinds))
            .await
    }

    /// Returns the cluster's bucket according to the metadata.
    pub(crate) fn bucket(&self) -> Option<strandline_metadata::BucketRecord> {
        self.metadata.image().bucket().cloned()
    }

    /// Returns `false` if no client has ever begun a transaction here, and no import fills this topic.
    pub(crate) fn may_have_transactions(&self, topic_id: strandline_types::TopicId) -> bool {
        let image = self.metadata.image();
        let topics = image.topics();
        topics
            .by_name(strandline_types::TRANSACTION_STATE_TOPIC)
            .is_some()
            || topics
                .by_id(topic_id)
                .is_some_and(|topic| topic.import().is_some())
    }

    /// Waits until this broker has applied the controller's current metadata. Returns `false` if
    /// the controller does not respond.
    pub async fn has_newest_metadata(&self) -> bool {
        self.alter_partitions(Vec::new()).await.is_ok()
    }

    /// Like [`Controller::has_newest_metadata`], but does not wait for the partitions, whose disk may hang.
    pub async fn has_newest_image(&self) -> bool {
        let id = self.node_id;
        let epoch = self.broker_epoch;
        self.metadata
            .alter_partitions(id, epoch, Vec::new())
            .await
            .is_ok()
    }

    /// Elects leaders; see [`Metadata::elect_leaders`].
    pub async fn elect_leaders(
        &self,
        election: Election,
        partitions: Option<Vec<(String, i32)>>,
        timeout: Duration,
    ) -> Result<Vec<(String, i32, ElectionResult)>, RequestError> {
        let elected = self.metadata.elect_leaders(election, partitions);
        self.await_for_client(timeout, elected).await
    }

    /// Begins or cancels reassignments; see [`Metadata::reassign`].
    pub async fn reassign(
        &self,
        request: Reassign,
        timeout: Duration,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.await_for_client(timeout, self.metadata.reassign(request))
            .await
    }

    /// Reports the log ends of leaderless partitions. Returns the brokers that have not reported
    /// yet.
    pub(crate) async fn report_log_ends(
        &self,
        ends: Vec<ReplicaEnd>,
    ) -> Result<BTreeSet<BrokerId>, RequestError> {
        let id = self.node_id;
        let epoch = self.broker_epoch;
        self.metadata.report_log_ends(id, epoch, ends).await
    }

    /// Reports that these replicas on this broker have failed.
    pub(crate) async fn give_up_replicas(
        &self,
        partitions: Vec<(TopicId, i32)>,
        offline: Vec<(TopicId, i32)>,
    ) -> Result<(), RequestError> {
        let id = self.node_id;
        let epoch = self.broker_epoch;
        let given_up = self
            .metadata
            .give_up_replicas(id, epoch, partitions, offline);
        self.await_applied(DEFAULT_TIMEOUT, given_up).await
    }

    /// Creates topics; see [`Metadata::create_topics`].
    pub async fn create_topics(
        &self,
        request: CreateTopics,
        timeout: Duration,
    ) -> Result<PerTopic<CreatedTopic>, RequestError> {
        self.await_for_client(timeout, self.metadata.create_topics(request))
            .await
    }

    /// Deletes topics; see [`Metadata::delete_topics`].
    pub async fn delete_topics(
        &self,
        topics: Vec<TopicRef>,
        principal: String,
        timeout: Duration,
    ) -> Result<PerTopic<DeletedTopic>, RequestError> {
        self.await_for_client(timeout, self.metadata.delete_topics_as(topics, principal))
            .await
    }

    /// Adds partitions; see [`Metadata::create_partitions`].
    pub async fn create_partitions(
        &self,
        topics: Vec<NewPartitions>,
        validate_only: bool,
        timeout: Duration,
    ) -> Result<PerTopic<()>, RequestError> {
        self.await_for_client(
            timeout,
            self.metadata.create_partitions(topics, validate_only),
        )
        .await
    }

    /// Changes configs; see [`Metadata::alter_configs`].
    pub async fn alter_configs(&self, request: AlterConfigs) -> Result<PerTopic<()>, RequestError> {
        self.await_for_client(DEFAULT_TIMEOUT, self.metadata.alter_configs(request))
            .await
    }

    /// Changes client quotas; see [`Metadata::alter_quotas`].
    pub async fn alter_quotas(&self, request: AlterQuotas) -> Result<PerTopic<()>, RequestError> {
        self.await_for_client(DEFAULT_TIMEOUT, self.metadata.alter_quotas(request))
            .await
    }

    /// Raises the leader epochs of all partitions that this broker leads.
    pub async fn raise_leader_epochs(&self, by: u32) -> Result<(), RequestError> {
        let raised = self
            .metadata
            .raise_leader_epochs(self.node_id, self.broker_epoch, by);
        self.await_applied(DEFAULT_TIMEOUT, raised).await
    }

    /// Like [`Controller::await_applied`], but does not let a client wait for a hanging disk.
    async fn await_for_client<T>(
        &self,
        timeout: Duration,
        change: impl Future<Output = Result<T, RequestError>>,
    ) -> Result<T, RequestError> {
        let mut is_hanging = self.is_disk_hanging.subscribe();
        let hangs = async move { drop(is_hanging.wait_for(|is_hanging| *is_hanging).await) };
        self.await_applied_unless(timeout, change, hangs).await
    }

    /// Waits until a metadata change is committed and applied to the local partitions, so the
    /// client's next request sees it (D-15). A timeout returns an error but does not cancel the
    /// change.
    async fn await_applied<T>(
        &self,
        timeout: Duration,
        change: impl Future<Output = Result<T, RequestError>>,
    ) -> Result<T, RequestError> {
        self.await_applied_unless(timeout, change, std::future::pending())
            .await
    }

    async fn await_applied_unless<T>(
        &self,
        timeout: Duration,
        change: impl Future<Output = Result<T, RequestError>>,
        is_enough: impl Future<Output = ()>,
    ) -> Result<T, RequestError> {
        let outcome = async {
            let value = change.await?;
            let target = self.metadata.image().offset();
            let mut applied = self.applied.clone();
            tokio::select! {
                // An error means that the broker is stopping.
                _ = applied.wait_for(|offset| *offset >= target) => {}
                () = is_enough => {}
            }
            Ok(value)
        };
        // A timeout of 0 means "do not wait", but the change must still be started.
        let timeout = timeout.max(Duration::from_millis(1));
        let outcome = self.clock.timeout(timeout, outcome).await;
        outcome.unwrap_or(Err(RequestError::Timeout))
    }
}
