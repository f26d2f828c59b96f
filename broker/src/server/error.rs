//! Fatal errors during startup or while the broker runs.

use std::path::PathBuf;

use strandline_bucket::{BucketError, OpenBucketError};
use strandline_cut_writer::bucket_id::IdentityError;
use strandline_env::TaskPanic;
use strandline_hosting::{ForeignDirectory, LogDirsError};
use strandline_log::LogError;
use strandline_metadata::{OpenError, RequestError};
use strandline_security::{SaslError, TlsError};
use strandline_tiering::TieringError;
use strandline_types::BrokerId;

/// A location that lacks what the cluster has written.
#[derive(Debug, thiserror::Error)]
#[error(
    "{url} is a stale copy of the cluster's bucket {known}: {why}. Set strandline.store.url, the account and the endpoint back, or \
     stop all brokers and copy the bucket again. If the newer data is permanently lost, write the text '{cut}' to the object '{key}' in the copy: consumers then \
     skip the missing records"
)]
pub(crate) struct StaleBucket {
    pub(super) url: String,
    pub(super) known: String,
    pub(super) why: String,
    pub(super) cut: u64,
    pub(super) key: String,
}

impl From<IdentityError> for ServerError {
    fn from(error: IdentityError) -> Self {
        match error {
            IdentityError::Tier(error) => error.into(),
            IdentityError::CutStore(error) => error.into(),
        }
    }
}

/// Why a broker did not start, or stopped.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ServerError {
    #[error(transparent)]
    Foreign(#[from] ForeignDirectory),
    #[error(transparent)]
    Replay(#[from] strandline_replay::ReplayError),
    #[error("{} belongs to a replay broker: start it with 'strandline replay', or choose an empty directory", .0.display())]
    ReplayDirectory(PathBuf),
    #[error("cannot start the runtime")]
    Runtime(#[source] std::io::Error),
    #[error("cannot listen on {address}")]
    Listen {
        address: String,
        source: std::io::Error,
    },
    #[error("cannot use TLS on listener {listener}")]
    Tls { listener: String, source: TlsError },
    #[error("cannot use SASL on listener {listener}")]
    Sasl { listener: String, source: SaslError },
    #[error("{0}")]
    ImportLogins(String),
    #[error("cannot open the audit log {path} (strandline.audit.log.file)")]
    Audit {
        path: String,
        source: std::io::Error,
    },
    #[error(
        "the cluster's brokers enforce ACLs, but this node would give every client full access: set authorizer.class.name and super.users as on them, and start it again with the same data, because the quorum may already need its vote"
    )]
    NoAuthorizer,
    #[error("cannot open the metadata")]
    Metadata(#[from] OpenError),
    #[error("cannot open the log directories")]
    Log(#[from] LogDirsError),
    #[error("cannot open the object store {url}")]
    OpenBucket {
        url: String,
        source: OpenBucketError,
    },
    #[error("cannot use the object store {url}")]
    Bucket { url: String, source: BucketError },
    #[error(
        "cannot use the object store {url}: {why}. 'strandline doctor' checks the settings and the bucket"
    )]
    HopelessStore { url: String, why: String },
    #[error("cannot use the price list {path} (strandline.store.prices.file)")]
    Prices {
        path: String,
        source: std::io::Error,
    },
    #[error("cannot open the cold tier")]
    Tier(#[from] TieringError),
    #[error(
        "log directory {} belongs to a cluster, but metadata directory {} is empty: restore the \
         metadata, or move the log directory away",
        log_dir.display(),
        metadata_dir.display()
    )]
    MetadataGone {
        log_dir: PathBuf,
        metadata_dir: PathBuf,
    },
    #[error(
        "log directory {} belongs to cluster {found}, but this broker is in cluster {own} according to \
         metadata directory {}: one meta.properties is damaged, or from another cluster",
        log_dir.display(),
        metadata_dir.display()
    )]
    OtherCluster {
        log_dir: PathBuf,
        found: String,
        metadata_dir: PathBuf,
        own: String,
    },
    #[error("the metadata log failed: {0}")]
    MetadataLost(String),
    #[error(
        "another process has registered with node.id={0}: only one may serve its partitions, so this one stops"
    )]
    Replaced(BrokerId),
    #[error(
        "the log directories are older than this broker's last run recorded in the bucket (a restored snapshot?): restart the broker so that it \
         compares its logs with the bucket"
    )]
    RolledBack,
    #[error(
        "the cluster was rebuilt from the bucket, and this node belongs to the old one: start it with empty directories to join the rebuilt cluster"
    )]
    Rebuilt,
    #[error("a rebuild has not finished in {}: run 'strandline rebuild' again", .0.display())]
    UnfinishedRebuild(PathBuf),
    #[error(
        "the bucket holds cuts of cluster {0}, but this node's metadata is new: empty the directories of all nodes and run \
         'strandline rebuild', or give the new cluster another strandline.cluster.id"
    )]
    NeedsRebuild(String),
    /// The node starts again, and first rebuilds this cluster, or the one of its unfinished rebuild.
    #[error("the cluster must be rebuilt from the bucket")]
    MustRebuild(Option<String>),
    /// The caller reports the objections of the node's settings.
    #[error("the node's settings have another meaning in this cluster")]
    OlderCluster,
    #[error("metadata.log.dir and log.dirs name the same directory, {}: give the metadata a directory of its own", .0.display())]
    SharedDirectory(PathBuf),
    #[error("cannot rebuild the cluster from the bucket (strandline.instance.disks.enable): {0}")]
    Rebuild(String),
    #[error(
        "this node is a copy: its cluster was seen alive elsewhere, and writes to the bucket. For a drill, use 'strandline rebuild --as-copy'. \
         If the other cluster has stopped permanently, delete {} and start again", .0.display()
    )]
    Twin(PathBuf),
    #[error("cannot use the metadata directory")]
    MetadataDir(#[source] std::io::Error),
    #[error("cannot read the cuts")]
    CutStore(#[from] strandline_cut::CutError),
    #[error("all log directories failed")]
    AllLogDirsFailed(#[source] LogError),
    #[error("the broker must stop")]
    Panicked(#[source] TaskPanic),
    #[error(
        "the cluster keeps its data in {known}, but this node's bucket {url} is empty: set strandline.store.url to the cluster's bucket (all nodes \
         must share one, even if it is a directory), or copy the data with 'strandline copy-bucket' first. If the data is permanently lost, write the text '{id}' to the object '{key}' in the new bucket: the broker \
         then starts without the data"
    )]
    EmptyBucket {
        url: String,
        known: String,
        id: uuid::Uuid,
        key: String,
    },
    #[error(transparent)]
    StaleBucket(Box<StaleBucket>),
    #[error(
        "other brokers may still write to {known}, and nothing shows that this node's bucket {url} is the same location: give \
         all nodes the same strandline.store.url, account and endpoint. To move the bucket, or to leave an address that no longer \
         works, stop all brokers first"
    )]
    BucketInUse { url: String, known: String },
    #[error(
        "{url} lacks the cluster's newest cut, so it is a stale copy, or the bucket has moved: give all nodes the same account and \
         endpoint, or copy the newer objects back. If they are permanently lost, write the text '{cut}' to the object '{key}': \
         consumers then skip the missing records"
    )]
    LacksCut { url: String, cut: u64, key: String },
    #[error(
        "broker {0} writes to another copy of the bucket: give all nodes the same strandline.store.url, account and endpoint"
    )]
    OtherLocation(BrokerId),
    #[error("the object '{key}' is damaged: restore it, or replace its first id with {id}")]
    DamagedBucketId { id: uuid::Uuid, key: String },
    #[error("the controller rejected this broker")]
    Register(#[from] RequestError),
}
