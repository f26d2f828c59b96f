//! The `Metadata` handle, through which the broker reads the image and sends controller requests.

mod features;
pub(crate) mod floor;
mod health;
mod history;
mod links;
mod membership;

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use strandline_types::{Acl, BrokerId, ProducerId, TopicId};
use tokio::sync::watch;
use uuid::Uuid;

use crate::controller::acls::AclFilter;
use crate::controller::cluster::BrokerRegistration;
use crate::controller::configs::AlterConfigs;
use crate::controller::cuts::NextHeartbeat;
use crate::controller::partitions::{AlterPartition, Election, ElectionResult, ReplicaEnd};
use crate::controller::producer_ids::ProducerIdBlock;
use crate::controller::quotas::AlterQuotas;
use crate::controller::reassignments::Reassign;
use crate::controller::scram::ScramChange;
use crate::controller::topics::{
    CreateTopics, CreatedTopic, DeletedTopic, NewPartitions, PerTopic, TopicRef,
};
use crate::directory::Directory;
use crate::error::{OpenError, RequestError};
use crate::image::Image;
use crate::member::Member;
use crate::options::{ClusterOptions, MetadataOptions};
use crate::quorum::{StartOptions, open_alone, open_cluster};
use crate::raft::{Eraser, QuorumState};
use crate::record::Listener;
use crate::requests::{
    AllocateProducerIds, AlterPartitions, AlterScram, BeginStop, Bootstrap, CatchUp, CreateAcls,
    CreatePartitions, DeleteAcls, DeleteTopics, ElectLeaders, GiveUpReplicas, Heartbeat,
    RaiseLeaderEpochs, ReportLogEnds, UpdateListeners, UseBucket,
};
use crate::{format, retired};

/// A handle to the cluster metadata. Clones share the same state.
#[derive(Debug, Clone)]
pub struct Metadata {
    directory: Arc<Directory>,
    member: Member,
    eraser: Arc<Eraser>,
}

impl Metadata {
    /// Opens and locks the metadata directory of a single-voter quorum.
    ///
    /// Returns once this node is the leader and has applied all committed entries. Must be called
    /// within a tokio runtime, which then runs the quorum.
    pub async fn open(options: MetadataOptions) -> Result<Self, OpenError> {
        Self::start_boxed(options, None).await
    }

    /// Like [`Self::open`], but forms or joins a quorum with other nodes. Waits for those nodes
    /// without a timeout, and logs the reason for the wait.
    pub async fn open_in_cluster(
        options: MetadataOptions,
        cluster: ClusterOptions,
    ) -> Result<Self, OpenError> {
        Self::start_boxed(options, Some(cluster)).await
    }

    /// The box keeps openraft's generic code in this crate, and out of the caller's.
    fn start_boxed(
        options: MetadataOptions,
        cluster: Option<ClusterOptions>,
    ) -> BoxFuture<'static, Result<Self, OpenError>> {
        Box::pin(Self::start(options, cluster))
    }

    async fn start(
        options: MetadataOptions,
        cluster: Option<ClusterOptions>,
    ) -> Result<Self, OpenError> {
        let refuses_older_cluster = options.refuses_older_cluster;
        let dir = options.dir;
        let node_id = options.node_id;
        let cluster_id = options.cluster_id;
        let open = move || {
            let directory = Directory::open(&dir, node_id, cluster_id)?;
            // The next attempt reports a failure.
            let _ = directory.make_private();
            directory.with_reading(refuses_older_cluster)
        };
        let directory = strandline_env::spawn_blocking(open)
            .await
            .map_err(OpenError::raft)??;
        let directory = Arc::new(directory);
        let start = StartOptions {
            directory: Arc::clone(&directory),
            snapshot_entries: options.snapshot_entries,
            validator: options.validator,
            request_timeout: options.request_timeout,
            clock: options.clock,
            gate: options.gate,
        };
        let member = match cluster {
            None => Member::Voter(open_alone(&start).await?),
            Some(cluster) => open_cluster(&start, cluster).await.inspect_err(|error| {
                // The node has not joined, but its connections to the voters hold the directory until they end.
                if matches!(error, OpenError::OlderCluster) {
                    directory.unlock();
                }
            })?,
        };
        // The start may have created folders.
        let opened = Arc::clone(&directory);
        if let Ok(Err(error)) = strandline_env::spawn_blocking(move || opened.make_private()).await
        {
            tracing::warn!(%error, dir = %directory.path().display(), "other users may read the passwords in the metadata directory: give it to this node's user");
        }
        let eraser = Eraser::start(
            directory.path(),
            member.files(),
            member.subscribe(),
            start.clock,
        );
        let metadata = Self {
            directory,
            member,
            eraser: Arc::new(eraser),
        };
        let started = async {
            metadata.bootstrap(options.bootstrap_features).await?;
            let reading = retired::reading(&metadata.image());
            metadata.directory.adopt_reading(reading).await
        };
        if let Err(error) = started.await {
            metadata.shutdown().await;
            return Err(error);
        }
        Ok(metadata)
    }

    /// Submits the initial features, and the credentials from `strandline format`.
    async fn bootstrap(&self, features: Vec<(String, i16)>) -> Result<(), OpenError> {
        let dir = self.directory.path();
        let formatted = format::read(dir)?;
        let request = Bootstrap {
            features,
            credentials: formatted.clone().unwrap_or_default(),
        };
        let decided = self.member.submit_until_decided(request).await;
        decided.map_err(OpenError::raft)?;
        let Some(credentials) = formatted else {
            return Ok(());
        };
        let image = self.image();
        for credential in credentials {
            if image
                .scram()
                .get(&credential.user, credential.mechanism)
                .is_none()
            {
                tracing::warn!(
                    user = credential.user,
                    once = tracing::field::Empty,
                    "a credential from 'strandline format' was not stored, because the cluster already exists: add it with 'strandline users set'"
                );
            }
        }
        format::remove(dir)
    }

    /// Returns the cluster id, which never changes.
    pub fn cluster_id(&self) -> &str {
        // The id is always set before the quorum is opened.
        self.directory.cluster_id().unwrap_or_default()
    }

    /// Returns the `directory.id` of the metadata directory.
    pub fn directory_id(&self) -> &str {
        self.directory.directory_id()
    }

    /// Returns the latest image without locking or copying it.
    pub fn image(&self) -> Arc<Image> {
        self.member.image()
    }

    /// Subscribes to new images. The receiver may skip intermediate images. Compare two images with
    /// [`ImageChanges::between`](crate::ImageChanges::between).
    pub fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.member.subscribe()
    }

    /// Registers a broker and returns its epoch. After a broker restart, this fences the previous
    /// process and bumps the leader epoch of every partition that the broker leads.
    pub async fn register_broker(&self, request: BrokerRegistration) -> Result<i64, RequestError> {
        self.member.submit_until_decided(request).await
    }

    /// Reports a broker's object storage bucket. `originals` lists the buckets that `bucket` was
    /// copied from. Fails if the cluster's data is in a different bucket.
    pub async fn use_bucket(
        &self,
        id: BrokerId,
        bucket: Uuid,
        originals: Vec<Uuid>,
        url: String,
    ) -> Result<(), RequestError> {
        let request = UseBucket {
            id,
            bucket,
            originals,
            url,
        };
        self.member.submit_until_decided(request).await
    }

    /// Commits the number of the next heartbeat in the bucket, and returns it.
    pub async fn next_heartbeat(&self, request: NextHeartbeat) -> Result<u64, RequestError> {
        self.member.submit_until_decided(request).await
    }

    /// Waits until this node's image has all that the quorum has committed so far.
    pub async fn catch_up(&self) -> Result<(), RequestError> {
        self.member.submit_until_decided(CatchUp).await
    }

    /// Sends a broker's heartbeat to the controller. This unfences a fenced broker.
    pub async fn heartbeat(&self, id: BrokerId, epoch: i64) -> Result<(), RequestError> {
        self.member.submit(Heartbeat { id, epoch }).await
    }

    /// Starts a broker's controlled shutdown. Returns after leadership has moved to other brokers
    /// where possible.
    pub async fn begin_stop(&self, id: BrokerId, epoch: i64) -> Result<(), RequestError> {
        self.member.submit(BeginStop { id, epoch }).await
    }

    /// Proposes ISR changes for partitions that the broker leads. Returns `false` for each rejected
    /// proposal, for example if the partition state has since changed.
    pub async fn alter_partitions(
        &self,
        id: BrokerId,
        epoch: i64,
        partitions: Vec<AlterPartition>,
    ) -> Result<Vec<bool>, RequestError> {
        let request = AlterPartitions {
            id,
            epoch,
            partitions,
        };
        self.member.submit(request).await
    }

    /// Reports that these replicas of the broker are no longer reliable because a disk has failed.
    /// `offline` lists the partitions that it leads, but cannot serve until it restarts.
    pub async fn give_up_replicas(
        &self,
        id: BrokerId,
        epoch: i64,
        partitions: Vec<(TopicId, i32)>,
        offline: Vec<(TopicId, i32)>,
    ) -> Result<(), RequestError> {
        let request = GiveUpReplicas {
            id,
            epoch,
            partitions,
            offline,
        };
        self.member.submit(request).await
    }

    /// Replaces the registered listeners of a running broker.
    pub async fn update_listeners(
        &self,
        id: BrokerId,
        epoch: i64,
        listeners: Vec<Listener>,
    ) -> Result<(), RequestError> {
        self.member
            .submit(UpdateListeners {
                id,
                epoch,
                listeners,
            })
            .await
    }

    /// Starts or cancels reassignments. Returns the results in request order.
    pub async fn reassign(
        &self,
        request: Reassign,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.member.submit(request).await
    }

    /// Elects leaders for the given partitions and returns the results in request order.
    ///
    /// `None` selects all partitions. The results then omit partitions that needed no election.
    pub async fn elect_leaders(
        &self,
        election: Election,
        partitions: Option<Vec<(String, i32)>>,
    ) -> Result<Vec<(String, i32, ElectionResult)>, RequestError> {
        let request = ElectLeaders {
            election,
            partitions,
            known: Vec::new(),
        };
        self.member.submit(request).await
    }

    /// Reports a broker's log ends for partitions that have no live leader. Returns the brokers
    /// for whose reports an election waits.
    pub async fn report_log_ends(
        &self,
        id: BrokerId,
        epoch: i64,
        ends: Vec<ReplicaEnd>,
    ) -> Result<BTreeSet<BrokerId>, RequestError> {
        let request = ReportLogEnds {
            id,
            epoch,
            ends,
            known: Vec::new(),
        };
        self.member.submit(request).await
    }

    /// Creates topics. Returns one result per topic, in request order. A top-level error (D-11)
    /// applies to every topic.
    pub async fn create_topics(
        &self,
        mut request: CreateTopics,
    ) -> Result<PerTopic<CreatedTopic>, RequestError> {
        for topic in request.topics.iter_mut().filter(|topic| topic.id.is_zero()) {
            topic.id = TopicId::random();
        }
        self.member.submit(request).await
    }

    /// Deletes topics and their configs. Returns one result per topic, in request order.
    pub async fn delete_topics(
        &self,
        topics: Vec<TopicRef>,
    ) -> Result<PerTopic<DeletedTopic>, RequestError> {
        self.delete_topics_as(topics, String::new()).await
    }

    /// Like [`Metadata::delete_topics`], and notes the principal.
    pub async fn delete_topics_as(
        &self,
        topics: Vec<TopicRef>,
        principal: String,
    ) -> Result<PerTopic<DeletedTopic>, RequestError> {
        self.member.submit(DeleteTopics { topics, principal }).await
    }

    /// Adds partitions. Returns one result per topic, in request order.
    pub async fn create_partitions(
        &self,
        topics: Vec<NewPartitions>,
        validate_only: bool,
    ) -> Result<PerTopic<()>, RequestError> {
        let request = CreatePartitions {
            topics,
            validate_only,
        };
        self.member.submit(request).await
    }

    /// Changes configs. Returns one result per resource, in request order.
    pub async fn alter_configs(
        &self,
        request: AlterConfigs,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.member.submit(request).await
    }

    /// Stores ACLs. Returns one result per ACL, in request order.
    pub async fn create_acls(
        &self,
        acls: Vec<Acl>,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.member.submit(CreateAcls { acls }).await
    }

    /// Deletes ACLs. Returns the ACLs that each filter selected, in request order.
    pub async fn delete_acls(
        &self,
        filters: Vec<AclFilter>,
    ) -> Result<Vec<Vec<Acl>>, RequestError> {
        self.member.submit(DeleteAcls { filters }).await
    }

    /// Allocates a block of producer ids to a registered broker (T-5). The block starts at or above
    /// `at_least`, the first id that the broker has not seen in use.
    pub async fn allocate_producer_ids(
        &self,
        id: BrokerId,
        epoch: i64,
        at_least: ProducerId,
    ) -> Result<ProducerIdBlock, RequestError> {
        let request = AllocateProducerIds {
            id,
            epoch,
            at_least,
        };
        self.member.submit(request).await
    }

    /// Adds `by` to the leader epoch of every partition that a registered broker leads. Fails if
    /// `by` exceeds 100,000.
    pub async fn raise_leader_epochs(
        &self,
        id: BrokerId,
        epoch: i64,
        by: u32,
    ) -> Result<(), RequestError> {
        self.member
            .submit(RaiseLeaderEpochs { id, epoch, by })
            .await
    }

    /// Like [`Metadata::raise_leader_epochs`], but retries until a controller decides. A repeated
    /// request only raises the epochs further.
    pub async fn raise_leader_epochs_at_startup(
        &self,
        id: BrokerId,
        epoch: i64,
        by: u32,
    ) -> Result<(), RequestError> {
        let request = RaiseLeaderEpochs { id, epoch, by };
        self.member.submit_until_decided(request).await
    }

    /// Stores or removes SCRAM credentials. Returns one result per change, in request order.
    pub async fn alter_scram(
        &self,
        changes: Vec<ScramChange>,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.member.submit(AlterScram { changes }).await
    }

    /// Sets or removes client quotas. Returns one result per entry, in request order.
    pub async fn alter_quotas(
        &self,
        request: AlterQuotas,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.member.submit(request).await
    }

    /// Returns `true` if this node leads the quorum.
    pub fn is_controller(&self) -> bool {
        self.member.is_controller()
    }

    /// Returns the number of unclean elections that this node has decided since its start.
    pub fn unclean_elections(&self) -> u64 {
        self.member.unclean_elections()
    }

    /// Returns the voters, the leader and each voter's log position. Queries the leader, which has
    /// the most accurate view.
    pub async fn describe_quorum(&self) -> QuorumState {
        self.member.describe().await
    }

    /// Waits until the local raft node stops and returns the reason, such as a failed log write or
    /// [`Self::shutdown`]. Never returns on an observer.
    ///
    /// The last image stays readable, but it is not updated until the node restarts.
    pub async fn stopped(&self) -> String {
        // Each heartbeat of raft wakes this wait. On a task of its own, it does not wake the caller's
        // thread too, which is the main thread. Dropping `reason` ends the task.
        let this = self.clone();
        let (wait, reason) = async move { this.member.stopped().await }.remote_handle();
        strandline_env::spawn("wait for raft to stop", wait);
        reason.await
    }

    /// Transfers the quorum leadership to another voter if this node is the leader. Call this
    /// before the node stops serving other nodes.
    pub async fn hand_over(&self) {
        self.member.hand_over().await;
    }

    /// Waits for the request in progress and stops the quorum. Then syncs and closes the log and
    /// unlocks the directory. Later requests fail with `Unavailable`.
    pub async fn shutdown(&self) {
        self.eraser.stop(self.member.shutdown()).await;
        self.directory.unlock();
    }
}
