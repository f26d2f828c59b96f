//! Records of the metadata log, with Kafka's names.
//!
//! A record describes a change that the controller has already decided. Applying it involves no
//! further decisions and never fails on a consistent image. For the encoding, see
//! `record/encoding.rs` and `docs/formats/metadata-log.md`.

mod cuts;
mod encoding;
mod health;
mod history;
mod import;
mod kinds;
mod levels;
mod quota;
mod rewind;
mod scram;

use serde::{Deserialize, Serialize};
use strandline_replication::Reassignment;
use strandline_types::{Acl, BrokerId, LeaderEpoch, SecurityProtocol, TopicId, TopicName};
use uuid::Uuid;

use strandline_types::{BrokerList, UndoKey};

pub use cuts::{CutRecord, KnownCut};
pub(crate) use encoding::{decode_records, encode_record, encode_records, find_credentials};
pub use health::{BrokerHealth, BrokerHealthRecord};
pub use history::{
    BrokerDefaultsRecord, BrokerRetentionRecord, HideRecordsRecord, KeptTopicRecord,
    RetentionHoldRecord, UndoWindow,
};
pub use import::{CopiedAcls, ImportRecord, TopicImport};
pub use levels::{INDEX_LEVEL, TABLE_MOVES_LEVEL};
pub use quota::{ClientQuotaRecord, EntityType, QuotaEntity, QuotaKey, QuotaValue};
pub use rewind::{KeptOutcomeRecord, RestoredTopicRecord, RewindRecord, TornRecord};
pub use scram::{OVERLAP_LEVEL, ScramOverlap, UserScramCredentialRecord};

/// Level 1 enables share groups (KIP-932) and their settings. Level 2 adds dead-letter queues.
pub const SHARE_VERSION: &str = "share.version";

/// The highest level of [`strandline_types::METADATA_VERSION`] that this release can read.
pub const LATEST_METADATA_VERSION: i16 = 5;

/// An advertised listener of a broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listener {
    /// Name of the listener, upper case as in `listeners`.
    pub name: String,
    /// Advertised host.
    pub host: String,
    /// Advertised port.
    pub port: u16,
    /// The listener's security protocol.
    pub security_protocol: SecurityProtocol,
}

/// The range of levels that a broker supports for one feature.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupportedFeature {
    /// The feature name, such as `transaction.version`.
    pub name: String,
    /// Lowest level, inclusive.
    pub min: i16,
    /// Highest level, inclusive.
    pub max: i16,
}

/// The type of a config resource (D-30). The numbers are the ids in the Kafka protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ConfigResourceType {
    /// A topic (2).
    Topic,
    /// One broker, or all brokers if the name is empty (4).
    Broker,
    /// A client metrics subscription (16).
    ClientMetrics,
    /// A group (32).
    Group,
}

impl ConfigResourceType {
    /// Returns the protocol id of this type.
    pub fn id(self) -> i8 {
        match self {
            Self::Topic => 2,
            Self::Broker => 4,
            Self::ClientMetrics => 16,
            Self::Group => 32,
        }
    }

    /// Returns the type with this protocol id. Returns `None` for BROKER_LOGGER (8), which is not
    /// stored in the metadata.
    pub fn from_id(id: i8) -> Option<Self> {
        [Self::Topic, Self::Broker, Self::ClientMetrics, Self::Group]
            .into_iter()
            .find(|kind| kind.id() == id)
    }
}

/// A resource that has configs, such as a topic or a broker.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConfigResource {
    /// The resource type.
    pub kind: ConfigResourceType,
    /// The resource name, such as a topic name, a broker id, or `""` for all brokers.
    pub name: String,
}

impl ConfigResource {
    /// Returns the resource for a topic's configs.
    pub fn topic(name: &str) -> Self {
        Self {
            kind: ConfigResourceType::Topic,
            name: name.to_owned(),
        }
    }

    /// Returns the resource for a group's configs.
    pub fn group(id: &str) -> Self {
        Self {
            kind: ConfigResourceType::Group,
            name: id.to_owned(),
        }
    }

    /// Returns the resource for one broker's dynamic configs.
    pub fn broker(id: BrokerId) -> Self {
        Self {
            kind: ConfigResourceType::Broker,
            name: id.to_string(),
        }
    }

    /// Returns the resource for the dynamic defaults of all brokers.
    pub fn default_broker() -> Self {
        Self {
            kind: ConfigResourceType::Broker,
            name: String::new(),
        }
    }
}

/// Registers a broker, replacing any older registration with the same id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegisterBrokerRecord {
    /// `node.id`.
    pub broker_id: BrokerId,
    /// The broker epoch, which increases with each new incarnation of the broker.
    pub broker_epoch: i64,
    /// A random id that the broker process chooses at startup.
    pub incarnation_id: Uuid,
    /// The broker's advertised listeners.
    pub listeners: Vec<Listener>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Whether the broker is fenced. A fenced broker is hidden from clients and cannot act as
    /// leader.
    pub fenced: bool,
    /// The `directory.id` of each log directory.
    pub log_dirs: Vec<Uuid>,
    /// The feature levels that the broker supports.
    pub features: Vec<SupportedFeature>,
}

/// Unregisters a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnregisterBrokerRecord {
    /// The broker.
    pub broker_id: BrokerId,
    /// The broker's last epoch.
    pub broker_epoch: i64,
}

/// Changes the state of a registered broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerRegistrationChangeRecord {
    /// The broker.
    pub broker_id: BrokerId,
    /// The broker's current epoch.
    pub broker_epoch: i64,
    /// Whether the broker is now fenced. `None` means unchanged.
    pub fenced: Option<bool>,
    /// Whether the broker is now shutting down. `None` means unchanged.
    pub in_controlled_shutdown: Option<bool>,
}

/// Creates a topic without partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicRecord {
    /// The topic name.
    pub name: TopicName,
    /// The topic id, which was never used before.
    pub topic_id: TopicId,
}

/// Adds the next partition to a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition index. Indexes start at 0 and have no gaps.
    pub partition: i32,
    /// The assigned replicas, with the preferred leader first.
    pub replicas: BrokerList,
    /// In-sync replicas.
    pub isr: BrokerList,
    /// Leader, or `None` if no replica can lead.
    pub leader: Option<BrokerId>,
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch.
    pub partition_epoch: i32,
    /// Replicas that left the ISR but have all committed records.
    pub eligible: BrokerList,
    /// The reassignment in progress.
    pub reassignment: Option<Box<Reassignment>>,
    /// Brokers that a reassignment removed from this partition.
    pub former: BrokerList,
    /// The leader epoch of an unclean election. The next ISR change clears it.
    pub unclean_epoch: Option<LeaderEpoch>,
}

impl PartitionRecord {
    /// Creates the record of a new partition. Its first in-sync replica leads.
    pub fn new(topic_id: TopicId, partition: i32, replicas: BrokerList, isr: BrokerList) -> Self {
        Self {
            topic_id,
            partition,
            leader: isr.first().copied(),
            replicas,
            isr,
            leader_epoch: 0,
            partition_epoch: 0,
            eligible: BrokerList::default(),
            reassignment: None,
            former: BrokerList::default(),
            unclean_epoch: None,
        }
    }
}

/// Changes a partition and increments its partition epoch. Fields that are `None` stay
/// unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionChangeRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition index.
    pub partition: i32,
    /// A new assignment.
    pub replicas: Option<BrokerList>,
    /// New in-sync replicas.
    pub isr: Option<BrokerList>,
    /// The new leader, or `Some(None)` for no leader. Setting this increments the leader epoch.
    pub leader: Option<Option<BrokerId>>,
    /// Replicas that left the ISR but have all committed records.
    pub eligible: Option<BrokerList>,
    /// The new reassignment, or `Some(None)` to end the reassignment in progress.
    pub reassignment: Option<Option<Box<Reassignment>>>,
    /// Whether the new leader may lack committed records.
    pub is_unclean: bool,
}

impl PartitionChangeRecord {
    /// Creates a record that changes no field.
    pub fn of(topic_id: TopicId, partition: i32) -> Self {
        Self {
            topic_id,
            partition,
            replicas: None,
            isr: None,
            leader: None,
            eligible: None,
            reassignment: None,
            is_unclean: false,
        }
    }
}

/// Increments the leader epoch and the partition epoch of every partition that a broker leads. A
/// restart therefore needs only one record, regardless of the number of partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerLeadershipsRecord {
    /// The broker.
    pub broker_id: BrokerId,
}

/// Deletes a topic with its partitions and configs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoveTopicRecord {
    /// The topic.
    pub topic_id: TopicId,
}

/// Sets or removes one config of a resource.
#[derive(Clone, PartialEq, Eq)]
pub struct ConfigRecord {
    /// The resource that the config belongs to.
    pub resource: ConfigResource,
    /// Name of the config.
    pub name: String,
    /// The new value, or `None` to remove the config.
    pub value: Option<String>,
}

impl std::fmt::Debug for ConfigRecord {
    /// Omits the value of a broker's setting, because it may be a password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut out = f.debug_struct("ConfigRecord");
        out.field("resource", &self.resource)
            .field("name", &self.name);
        match self.resource.kind {
            ConfigResourceType::Broker => out.finish_non_exhaustive(),
            _ => out.field("value", &self.value).finish(),
        }
    }
}

/// Finalizes a feature level.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FeatureLevelRecord {
    /// Name of the feature.
    pub name: String,
    /// The new level, or 0 to remove the feature.
    pub level: i16,
}

/// Marks the producer ids below `next_producer_id` as allocated (T-5).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerIdsRecord {
    /// The broker that received the block.
    pub broker_id: BrokerId,
    /// The broker's epoch at that time.
    pub broker_epoch: i64,
    /// The exclusive end of this block, which is the first id of the next block.
    pub next_producer_id: i64,
}

/// Records that an operator recovered the quorum from a surviving voter, which starts a new
/// generation. Other nodes must then stop using their metadata from older generations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GenerationRecord {
    /// The number of recoveries so far.
    pub generation: u64,
}

/// Sets the object storage bucket that all brokers share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketRecord {
    /// The id stored in the bucket's marker object.
    pub id: Uuid,
    /// The `strandline.store.url` of the broker that reported the bucket. Used in error messages.
    pub url: String,
}

/// Starts or ends the drain of a broker. The drain outlasts restarts of the broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerDrainRecord {
    /// The broker.
    pub broker_id: BrokerId,
    /// Whether the broker's replicas must move to other brokers.
    pub is_draining: bool,
}

/// Starts or ends a run of the balancer that an operator requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BalanceRecord {
    /// Identifies the request, which is open until the cluster is balanced. `None` ends it.
    pub request: Option<i64>,
}

/// One record of the metadata log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Record {
    /// Registers a broker.
    RegisterBroker(RegisterBrokerRecord),
    /// Unregisters a broker.
    UnregisterBroker(UnregisterBrokerRecord),
    /// Changes the state of a registered broker.
    BrokerRegistrationChange(BrokerRegistrationChangeRecord),
    /// Increments the epochs of all partitions that a broker leads.
    BrokerLeaderships(BrokerLeadershipsRecord),
    /// Creates a topic.
    Topic(TopicRecord),
    /// Adds a partition.
    Partition(PartitionRecord),
    /// Changes a partition.
    PartitionChange(PartitionChangeRecord),
    /// Deletes a topic.
    RemoveTopic(RemoveTopicRecord),
    /// Sets or removes a config.
    Config(ConfigRecord),
    /// Finalizes a feature level.
    FeatureLevel(FeatureLevelRecord),
    /// Allocates a block of producer ids.
    ProducerIds(ProducerIdsRecord),
    /// Adds an ACL.
    AccessControlEntry(Acl),
    /// Removes an ACL.
    RemoveAccessControlEntry(Acl),
    /// Sets the cluster's bucket.
    Bucket(BucketRecord),
    /// Numbers the next heartbeat in the bucket, and names the newest cut.
    Cut(CutRecord),
    /// Starts a new quorum generation after a recovery.
    Generation(GenerationRecord),
    /// Sets or removes a client quota.
    ClientQuota(ClientQuotaRecord),
    /// Sets or removes a SCRAM credential.
    UserScramCredential(UserScramCredentialRecord),
    /// Starts or ends the drain of a broker.
    BrokerDrain(BrokerDrainRecord),
    /// Starts or ends a requested run of the balancer.
    Balance(BalanceRecord),
    /// Registers a broker's default retention.
    BrokerRetention(BrokerRetentionRecord),
    /// See [`BrokerHealthRecord`].
    BrokerHealth(Box<BrokerHealthRecord>),
    /// Keeps a deleted topic.
    KeptTopic(Box<KeptTopicRecord>),
    /// Keeps the records that a lowered retention removes.
    RetentionHold(RetentionHoldRecord),
    /// Hides such records.
    HideRecords(HideRecordsRecord),
    /// Removes a kept topic or a retention hold.
    EndUndo(UndoKey),
    /// Starts, changes or ends the import from another cluster.
    Import(Option<Box<ImportRecord>>),
    /// Replaces the ACLs that imports have seen.
    CopiedAcls(Box<CopiedAcls>),
    /// Marks a topic as a copy, or makes it writable.
    TopicImport(TopicId, Option<Box<TopicImport>>),
    /// Notes when a copy became writable, in ms since the Unix epoch.
    TopicPromoted(TopicId, i64),
    /// Registers a broker's other defaults that remove data.
    BrokerDefaults(Box<BrokerDefaultsRecord>),
    /// A partition continues from an earlier end.
    Rewind(Box<RewindRecord>),
    /// Keeps a transaction's outcome for a deleted topic.
    KeptOutcome(KeptOutcomeRecord),
    /// Lists a partition's possibly torn transactions.
    Torn(Box<TornRecord>),
    /// Describes the past of an undeleted topic.
    RestoredTopic(Box<RestoredTopicRecord>),
    /// Forgets a partition's former replicas, which then keep their logs.
    AbandonReplicas(TopicId, i32),
    /// Sets the number of replicas that a partition should regain. A number that it already has ends the lack.
    IntendedReplicas(TopicId, i32, i16),
}
