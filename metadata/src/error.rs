//! Errors from controller requests, from opening the metadata directory, and from replaying
//! records.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, TopicId};

use crate::codec::DecodeError;

/// Why a controller request failed, in Kafka's terms. The messages are sent to the client.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum RequestError {
    /// D-3: TOPIC_ALREADY_EXISTS (36).
    #[error("topic '{0}' already exists")]
    TopicAlreadyExists(String),
    /// D-1, D-2: INVALID_TOPIC_EXCEPTION (17).
    #[error("{0}")]
    InvalidTopicName(String),
    /// D-8: INVALID_PARTITIONS (37).
    #[error("{0}")]
    InvalidPartitions(String),
    /// D-7: INVALID_REPLICATION_FACTOR (38).
    #[error("{0}")]
    InvalidReplicationFactor(String),
    /// D-6: INVALID_REPLICA_ASSIGNMENT (39).
    #[error("{0}")]
    InvalidReplicaAssignment(String),
    /// UNKNOWN_TOPIC_OR_PARTITION (3): no topic has this name.
    #[error("this server does not host topic '{0}'")]
    UnknownTopicOrPartition(String),
    /// UNKNOWN_TOPIC_OR_PARTITION (3): the topic has no such partition.
    #[error("the topic has no partition {0}")]
    UnknownPartition(i32),
    /// NO_REASSIGNMENT_IN_PROGRESS (85).
    #[error("the partition is not being reassigned")]
    NoReassignmentInProgress,
    /// UNKNOWN_TOPIC_ID (100): no topic has this id.
    #[error("this server does not host the topic with id {0}")]
    UnknownTopicId(TopicId),
    /// D-4, D-41, D-43: INVALID_CONFIG (40).
    #[error("{0}")]
    InvalidConfig(String),
    /// INVALID_REQUEST (42).
    #[error("{0}")]
    InvalidRequest(String),
    /// D-9, D-11: POLICY_VIOLATION (44).
    #[error("{0}")]
    PolicyViolation(String),
    /// D-10: THROTTLING_QUOTA_EXCEEDED (89).
    #[error("the client has exceeded its controller_mutation_rate: retry after the throttle time")]
    ThrottlingQuotaExceeded,
    /// STALE_BROKER_EPOCH (77): a newer registration of the broker exists.
    #[error("broker epoch {given} is not the current epoch {current}")]
    StaleBrokerEpoch {
        /// The epoch in the request.
        given: i64,
        /// The registered epoch.
        current: i64,
    },
    /// A broker is configured with a bucket that does not hold the cluster's data.
    #[error(
        "this node uses the bucket {given}, but the cluster keeps its data in {known}: set strandline.store.url to the cluster's \
         bucket (all nodes must share one bucket, even if it is a directory), or copy it with 'strandline copy-bucket' first"
    )]
    OtherBucket {
        /// The URL of the broker's bucket.
        given: String,
        /// The URL of the cluster's bucket.
        known: String,
    },
    /// VOTER_NOT_FOUND (127).
    #[error("node {0} is not a voter with this directory id")]
    VoterNotFound(i32),
    /// BROKER_ID_NOT_REGISTERED (102).
    #[error("broker {0} is not registered")]
    BrokerIdNotRegistered(i32),
    /// D-61: INVALID_UPDATE_VERSION (95).
    #[error("{0}")]
    InvalidUpdateVersion(String),
    /// UNSUPPORTED_VERSION (35): the change needs a record type that the cluster may not write yet.
    #[error(
        "this change needs level {required} of the feature strandline.metadata.version: upgrade all nodes, then raise the level with \
         `strandline features upgrade`"
    )]
    MetadataVersionTooLow {
        /// The level that allows the change.
        required: i16,
    },
    /// RESOURCE_NOT_FOUND (91).
    #[error("the user has no such SCRAM credential")]
    CredentialNotFound,
    /// DUPLICATE_RESOURCE (92).
    #[error("the request names the user more than once")]
    DuplicateUser,
    /// UNACCEPTABLE_CREDENTIAL (93).
    #[error("{0}")]
    UnacceptableCredential(String),
    /// REQUEST_TIMED_OUT (7): the operation is not committed yet but continues (D-15).
    #[error("the operation was not committed in time; it may still be committed later")]
    Timeout,
    /// NOT_CONTROLLER (41): this node is not the quorum leader. The request had no effect.
    #[error("this node does not lead the metadata quorum")]
    NotController,
    /// The metadata log failed or was shut down. A write in flight may or may not be committed.
    #[error("the metadata log is not available: {0}")]
    Unavailable(String),
    /// DUPLICATE_BROKER_REGISTRATION (101): a running broker has the same id.
    #[error(
        "node.id={id} belongs to the running node at {running}: give the new node a different node.id"
    )]
    BrokerIdInUse {
        /// The duplicate `node.id`.
        id: i32,
        /// The address of the running broker.
        running: String,
    },
}

impl RequestError {
    /// Returns `true` if the outcome of the request is unknown, so a retry may succeed.
    pub fn is_undecided(&self) -> bool {
        matches!(self, Self::Timeout | Self::Unavailable(_))
    }
}

/// Why the metadata directory could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// An operation on a file failed.
    #[error("cannot {action} {}", .path.display())]
    Io {
        /// The failed operation, such as "create".
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// `strandline format` found a directory that already belongs to a cluster.
    #[error("metadata directory {} is already in use by a cluster", .0.display())]
    AlreadyFormatted(PathBuf),
    /// `strandline format` got an invalid credential.
    #[error("cannot use a SCRAM credential")]
    Credential(#[source] RequestError),
    /// Another process has the directory open.
    #[error("metadata directory {} is in use by another process", .0.display())]
    Locked(PathBuf),
    /// The [`FormationGate`](crate::FormationGate) has ended the start.
    #[error("no new cluster was formed")]
    NotFormed,
    /// The cluster has the older reading of the settings, which the node's options refuse.
    #[error("the node's settings have another meaning in this cluster")]
    OlderCluster,
    /// The empty node has not joined its cluster, because it would ignore the ACLs.
    #[error("the cluster enforces ACLs, and this node has no authorizer")]
    NoAuthorizer,
    /// The directory belongs to another cluster.
    #[error(
        "metadata directory {} belongs to cluster {found}, not to cluster {expected}",
        .path.display()
    )]
    WrongCluster {
        /// The directory.
        path: PathBuf,
        /// The cluster id stored in the directory.
        found: String,
        /// The expected cluster id.
        expected: String,
    },
    /// The directory belongs to another node.
    #[error("metadata directory {} belongs to node {found}, not to node {expected}", .path.display())]
    WrongNode {
        /// The directory.
        path: PathBuf,
        /// The node id stored in the directory.
        found: i32,
        /// The expected node id.
        expected: i32,
    },
    /// The requested cluster id cannot be a part of an object key.
    #[error(
        "cluster id '{0}' must be 1 to 200 letters, digits or any of -_.+=, and must not start with a dot"
    )]
    InvalidClusterId(String),
    /// `meta.properties` or `raft-id` has a missing or invalid value.
    #[error("{}: {reason}", .path.display())]
    Properties {
        /// The file.
        path: PathBuf,
        /// A description of the problem.
        reason: String,
    },
    /// A log or snapshot file has damage that a crash cannot have caused.
    #[error("{} is corrupted at byte {position}: {reason}", .path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// The byte position of the damage in the file.
        position: u64,
        /// A description of the damage.
        reason: String,
    },
    /// An intact frame has content that this version cannot read.
    #[error("{} is corrupted at byte {position}, or from a newer version: {reason}", .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The byte position of the frame.
        position: u64,
        /// What is unknown or wrong.
        reason: String,
    },
    /// A file was written by a newer version of Strandline.
    #[error("{} has format version {found}; this version reads up to {newest}", .path.display())]
    NewerFormat {
        /// The file.
        path: PathBuf,
        /// The format version of the file.
        found: u32,
        /// The newest supported format version.
        newest: u32,
    },
    /// The directory belongs to a quorum with other voters, but no voters are configured.
    #[error(
        "this node belongs to a metadata quorum with several voters ({0}): set controller.quorum.voters and a CONTROLLER listener"
    )]
    OtherVoters(String),
    /// This node is a voter but has no controller listener.
    #[error("node {0} is in controller.quorum.voters, and needs a CONTROLLER listener")]
    NoControllerListener(BrokerId),
    /// Two running voters have the same `node.id`.
    #[error(
        "node.id={id} belongs to the running node at {running}: give the new node a different node.id"
    )]
    NodeIdInUse {
        /// The duplicate `node.id`.
        id: BrokerId,
        /// The address of the running voter.
        running: String,
    },
    /// The raft node failed to start.
    #[error("cannot start the metadata quorum: {0}")]
    Raft(String),
}

impl OpenError {
    /// Returns a `map_err` closure that adds the action and the path to an I/O error.
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_path_buf();
        move |source| Self::Io {
            action,
            path,
            source,
        }
    }

    pub(crate) fn raft(error: impl std::fmt::Display) -> Self {
        Self::Raft(error.to_string())
    }

    pub(crate) fn unreadable(path: &Path, position: u64, reason: impl ToString) -> Self {
        let path = path.to_path_buf();
        let reason = reason.to_string();
        Self::Unreadable {
            path,
            position,
            reason,
        }
    }

    pub(crate) fn corrupt(path: &Path, position: u64, reason: impl Into<String>) -> Self {
        Self::Corrupt {
            path: path.to_path_buf(),
            position,
            reason: reason.into(),
        }
    }
}

/// An error for a record that is inconsistent with the image. Applying such a record could make
/// this node's metadata diverge from that of the other nodes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// The records cannot be decoded.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The record names a topic id that does not exist.
    #[error("{record} for the unknown topic id {topic_id}")]
    UnknownTopicId {
        /// Kafka's name of the record.
        record: &'static str,
        /// The unknown topic id.
        topic_id: TopicId,
    },
    /// The record names a partition that does not exist, or creates one out of order.
    #[error(
        "{record} for partition {partition} of topic id {topic_id}, which has {count} partitions"
    )]
    PartitionOutOfOrder {
        /// Kafka's name of the record.
        record: &'static str,
        /// The topic.
        topic_id: TopicId,
        /// The partition index in the record.
        partition: i32,
        /// The number of existing partitions.
        count: usize,
    },
    /// The record creates a topic whose name or id already exists.
    #[error("topic {name} ({topic_id}) is created a second time")]
    DuplicateTopic {
        /// The topic name.
        name: String,
        /// The topic id.
        topic_id: TopicId,
    },
    /// The record names a broker that is not registered.
    #[error("{record} for the unregistered broker {broker_id}")]
    UnknownBroker {
        /// Kafka's name of the record.
        record: &'static str,
        /// The broker.
        broker_id: i32,
    },
    /// The record would break an invariant of the image.
    #[error("invariant {0} is broken")]
    Invariant(&'static str),
}
