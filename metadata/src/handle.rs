//! The handle that the rest of the broker holds: image, subscription, requests.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strandline_env::{Clock, Shutdown, Tasks};
use strandline_peer::ClusterSecret;
use strandline_types::{BrokerId, ProducerId, TopicId, VoterAddress};
use tokio::net::TcpListener;
use tokio::sync::watch;
use uuid::Uuid;

use crate::controller::ConfigValidator;
use crate::controller::cluster::BrokerRegistration;
use crate::controller::configs::AlterConfigs;
use crate::controller::features::FeatureUpdate;
use crate::controller::partitions::{AlterPartition, Elected, Election, ReplicaEnd};
use crate::controller::producer_ids::ProducerIdBlock;
use crate::controller::reassignments::Reassign;
use crate::controller::topics::{
    CreateTopics, CreatedTopic, DeletedTopic, NewPartitions, PerTopic, TopicRef,
};
use crate::directory::Directory;
use crate::error::{OpenError, RequestError};
use crate::image::Image;
use crate::member::Member;
use crate::quorum::{StartOptions, open_alone, open_cluster};
use crate::raft::QuorumState;
use crate::record::Listener;
use crate::requests::{
    AllocateProducerIds, AlterPartitions, BeginStop, Bootstrap, CreatePartitions, DeleteTopics,
    ElectLeaders, GiveUpReplicas, Heartbeat, RaiseLeaderEpochs, ReportLogEnds, UnfenceBroker,
    UnregisterBroker, UpdateFeatures, UpdateListeners, UseBucket,
};

/// How to open the metadata of a node.
#[derive(Debug, Clone)]
pub struct MetadataOptions {
    /// `metadata.log.dir`; made if it does not exist.
    pub dir: PathBuf,
    /// `node.id`, not negative. A directory of another node is refused.
    pub node_id: BrokerId,
    /// The cluster that the directory must belong to, or shall belong to if it is new; `None` for
    /// whatever it belongs to, or a new id.
    pub cluster_id: Option<String>,
    /// Checks configs before they are committed.
    pub validator: Arc<dyn ConfigValidator>,
    /// Features that a new cluster finalizes, with their levels.
    pub bootstrap_features: Vec<(String, i16)>,
    /// Longest time that a request waits for its commit.
    pub request_timeout: Duration,
    /// Log entries after which a snapshot is written.
    pub snapshot_entries: u64,
    /// Measures the wait for commits, and between attempts to write a snapshot. The quorum has its own time.
    pub clock: Clock,
}

impl MetadataOptions {
    /// Options with defaults: no wanted cluster id, no features, 30 s, 5000 entries.
    pub fn new(dir: PathBuf, node_id: BrokerId, validator: Arc<dyn ConfigValidator>) -> Self {
        Self {
            dir,
            node_id,
            cluster_id: None,
            validator,
            bootstrap_features: Vec::new(),
            request_timeout: Duration::from_secs(30),
            snapshot_entries: 5000,
            clock: Clock::system(),
        }
    }
}

/// How a node reaches the other voters of the metadata quorum.
#[derive(Debug)]
pub struct ClusterOptions {
    /// `controller.quorum.voters`: 1, 3 or 5 voters. A node that is not among them follows what they commit.
    pub voters: Vec<VoterAddress>,
    /// The bound controller listener of this node; only a voter needs one.
    pub listener: Option<TcpListener>,
    /// `strandline.cluster.secret`.
    pub secret: Option<ClusterSecret>,
    /// `broker.session.timeout.ms`: the controller fences a broker that it did not hear for so long.
    pub session_timeout: Duration,
    /// Connections and background work run here.
    pub tasks: Tasks,
    /// Ends them.
    pub shutdown: Shutdown,
}

/// The metadata of the cluster. Clones are one handle.
#[derive(Debug, Clone)]
pub struct Metadata {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    directory: Arc<Directory>,
    member: Member,
}

impl Metadata {
    /// Opens the directory, takes its lock, and waits until this node leads the quorum, of which it is the only voter, and
    /// has applied everything that was committed. To be called within a tokio runtime, which then also runs the quorum.
    pub async fn open(options: MetadataOptions) -> Result<Self, OpenError> {
        Self::start(options, None).await
    }

    /// Like [`Self::open`], for a quorum with other voters: forms it together with them, or joins it. Waits as long as it
    /// takes, and logs what for.
    pub async fn open_in_cluster(
        options: MetadataOptions,
        cluster: ClusterOptions,
    ) -> Result<Self, OpenError> {
        Self::start(options, Some(cluster)).await
    }

    async fn start(
        options: MetadataOptions,
        cluster: Option<ClusterOptions>,
    ) -> Result<Self, OpenError> {
        let (dir, node_id, cluster_id) = (options.dir, options.node_id, options.cluster_id);
        let directory =
            tokio::task::spawn_blocking(move || Directory::open(&dir, node_id, cluster_id))
                .await
                .map_err(|error| OpenError::Raft(error.to_string()))??;
        let directory = Arc::new(directory);
        let start = StartOptions {
            directory: Arc::clone(&directory),
            snapshot_entries: options.snapshot_entries,
            validator: options.validator,
            request_timeout: options.request_timeout,
            clock: options.clock,
        };
        let member = match cluster {
            None => Member::Voter(open_alone(&start).await?),
            Some(cluster) => open_cluster(&start, cluster).await?,
        };
        let metadata = Self {
            inner: Arc::new(Inner { directory, member }),
        };
        let features = options.bootstrap_features;
        match metadata
            .inner
            .member
            .ask_until_decided(Bootstrap { features })
            .await
        {
            Ok(()) => Ok(metadata),
            Err(error) => {
                metadata.shutdown().await;
                Err(OpenError::Raft(error.to_string()))
            }
        }
    }

    /// Stable id of the cluster.
    pub fn cluster_id(&self) -> &str {
        // It is known before the quorum is opened.
        self.inner.directory.cluster_id().unwrap_or_default()
    }

    /// `directory.id` of the metadata directory.
    pub fn directory_id(&self) -> &str {
        self.inner.directory.directory_id()
    }

    /// The newest image: a pointer, no lock.
    pub fn image(&self) -> Arc<Image> {
        self.inner.member.image()
    }

    /// Sees each newer image; images in quick succession may be skipped. Compare two of them with
    /// [`ImageChanges::between`](crate::ImageChanges::between).
    pub fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.inner.member.subscribe()
    }

    /// Registers a broker and returns its epoch. A new incarnation fences the previous one and
    /// begins a new leadership of every partition that the broker leads.
    pub async fn register_broker(&self, request: BrokerRegistration) -> Result<i64, RequestError> {
        self.inner.member.ask_until_decided(request).await
    }

    /// Says which bucket a broker uses, and from which ones that was copied. Errors: the data of the cluster are in another
    /// one.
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
        self.inner.member.ask_until_decided(request).await
    }

    /// Makes a broker that registered as fenced part of the cluster.
    pub async fn unfence_broker(&self, id: BrokerId, epoch: i64) -> Result<(), RequestError> {
        self.inner.member.ask(UnfenceBroker { id, epoch }).await
    }

    /// Tells the controller that a registered broker runs. One that was fenced becomes part of the cluster again.
    pub async fn heartbeat(&self, id: BrokerId, epoch: i64) -> Result<(), RequestError> {
        self.inner.member.ask(Heartbeat { id, epoch }).await
    }

    /// Tells the controller that a broker is about to stop. Others lead its partitions when this returns.
    pub async fn begin_stop(&self, id: BrokerId, epoch: i64) -> Result<(), RequestError> {
        self.inner.member.ask(BeginStop { id, epoch }).await
    }

    /// A leader asks for another ISR of its partitions. The answer has `false` for each one whose state has changed meanwhile.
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
        self.inner.member.ask(request).await
    }

    /// Says that replicas of a broker cannot be relied on any more: a disk of it has failed.
    pub async fn give_up_replicas(
        &self,
        id: BrokerId,
        epoch: i64,
        partitions: Vec<(TopicId, i32)>,
    ) -> Result<(), RequestError> {
        let request = GiveUpReplicas {
            id,
            epoch,
            partitions,
        };
        self.inner.member.ask(request).await
    }

    /// Replaces the listeners with which a running broker registered.
    pub async fn update_listeners(
        &self,
        id: BrokerId,
        epoch: i64,
        listeners: Vec<Listener>,
    ) -> Result<(), RequestError> {
        self.inner
            .member
            .ask(UpdateListeners {
                id,
                epoch,
                listeners,
            })
            .await
    }

    /// Begins or cancels reassignments. The results are in the order of the request.
    pub async fn reassign(
        &self,
        request: Reassign,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.inner.member.ask(request).await
    }

    /// Elects leaders of some partitions, or of all. The results are in the order of the request; of all partitions, those that
    /// had the wanted leader are left out.
    pub async fn elect_leaders(
        &self,
        election: Election,
        partitions: Option<Vec<(String, i32)>>,
    ) -> Result<Vec<(String, i32, Elected)>, RequestError> {
        let request = ElectLeaders {
            election,
            partitions,
        };
        self.inner.member.ask(request).await
    }

    /// Says where the logs of a broker end that nobody can lead, as all members of the ISR may have lost records. Returns the
    /// brokers that have not said it yet.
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
        self.inner.member.ask(request).await
    }

    /// Creates topics; one result per topic, in the order of the request. An error as a whole
    /// (D-11) stands for every topic.
    pub async fn create_topics(
        &self,
        mut request: CreateTopics,
    ) -> Result<PerTopic<CreatedTopic>, RequestError> {
        for topic in request.topics.iter_mut().filter(|topic| topic.id.is_zero()) {
            topic.id = TopicId::random();
        }
        self.inner.member.ask(request).await
    }

    /// Deletes topics with their configs; one result per topic, in the order of the request.
    pub async fn delete_topics(
        &self,
        topics: Vec<TopicRef>,
    ) -> Result<PerTopic<DeletedTopic>, RequestError> {
        self.inner.member.ask(DeleteTopics { topics }).await
    }

    /// Adds partitions; one result per topic, in the order of the request.
    pub async fn create_partitions(
        &self,
        topics: Vec<NewPartitions>,
        validate_only: bool,
    ) -> Result<PerTopic<()>, RequestError> {
        let request = CreatePartitions {
            topics,
            validate_only,
        };
        self.inner.member.ask(request).await
    }

    /// Changes configs; one result per resource, in the order of the request.
    pub async fn alter_configs(
        &self,
        request: AlterConfigs,
    ) -> Result<Vec<Result<(), RequestError>>, RequestError> {
        self.inner.member.ask(request).await
    }

    /// Gives a block of producer ids to a registered broker (T-5). Its ids are not below `at_least`, the first id that
    /// the broker has not seen in use.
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
        self.inner.member.ask(request).await
    }

    /// Raises the leader epochs of all partitions that a registered broker leads by `by`. Errors: `by` is absurd.
    pub async fn raise_leader_epochs(
        &self,
        id: BrokerId,
        epoch: i64,
        by: u32,
    ) -> Result<(), RequestError> {
        self.inner
            .member
            .ask(RaiseLeaderEpochs { id, epoch, by })
            .await
    }

    /// Finalizes features, all or none (D-61).
    pub async fn update_features(
        &self,
        updates: Vec<FeatureUpdate>,
        validate_only: bool,
    ) -> Result<(), RequestError> {
        let request = UpdateFeatures {
            updates,
            validate_only,
        };
        self.inner.member.ask(request).await
    }

    /// True if this node leads the quorum.
    pub fn is_controller(&self) -> bool {
        self.inner.member.is_controller()
    }

    /// Who votes, who leads, and how far the log of each voter is. The leader knows best, and is asked.
    pub async fn describe_quorum(&self) -> QuorumState {
        self.inner.member.describe().await
    }

    /// Removes a voter from the quorum. Errors: there is none with this `node.id` and raft id, or it is the last one.
    pub async fn remove_voter(&self, id: BrokerId, raft_id: u64) -> Result<(), RequestError> {
        self.inner.member.remove_voter(id, raft_id).await
    }

    /// Forgets a broker that does not come back.
    pub async fn unregister_broker(&self, id: BrokerId) -> Result<(), RequestError> {
        self.inner.member.ask(UnregisterBroker { id }).await
    }

    /// Waits until the metadata no longer work on this node, and says why: a write to the log
    /// failed, a record did not fit, or [`Self::shutdown`]. Images can still be read, but nothing
    /// will change any more; only a restart helps.
    pub async fn stopped(&self) -> String {
        self.inner.member.stopped().await
    }

    /// Lets another voter lead, if this node does. To be called before the node stops answering others.
    pub async fn hand_over(&self) {
        self.inner.member.hand_over().await;
    }

    /// Waits for the decision under way, then stops the quorum, syncs and closes the log, and
    /// gives the directory free. Later requests fail with `Unavailable`.
    pub async fn shutdown(&self) {
        self.inner.member.shutdown().await;
        self.inner.directory.unlock();
    }
}
