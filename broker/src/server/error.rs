//! Why a broker did not start, or stopped.

use std::path::PathBuf;

use strandline_bucket::{BucketError, OpenBucketError};
use strandline_env::TaskPanic;
use strandline_hosting::LogDirsError;
use strandline_log::LogError;
use strandline_metadata::{OpenError, RequestError};
use strandline_tiering::TieringError;
use strandline_types::BrokerId;

/// Why a broker did not start, or stopped.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ServerError {
    #[error("start the runtime")]
    Runtime(#[source] std::io::Error),
    #[error("listen on {address}")]
    Listen {
        address: String,
        source: std::io::Error,
    },
    #[error("open the metadata")]
    Metadata(#[from] OpenError),
    #[error("open the log directories")]
    Log(#[from] LogDirsError),
    #[error("open the object store {url}")]
    OpenBucket {
        url: String,
        source: OpenBucketError,
    },
    #[error("use the object store {url}")]
    Bucket { url: String, source: BucketError },
    #[error("open the cold tier")]
    Tier(#[from] TieringError),
    #[error(
        "log directory {} belongs to a cluster, but metadata directory {} is empty: bring the \
         metadata back, or move the log directory away",
        log_dir.display(),
        metadata_dir.display()
    )]
    MetadataGone {
        log_dir: PathBuf,
        metadata_dir: PathBuf,
    },
    #[error("the metadata log failed: {0}")]
    MetadataLost(String),
    #[error(
        "another process has registered with node.id={0}: only one may serve its partitions, so this one stops"
    )]
    Replaced(BrokerId),
    #[error(
        "the bucket knows a later run of this broker than its log directories do (a restored snapshot?): start the broker again, and it \
         compares its logs with the bucket"
    )]
    RolledBack,
    #[error("all log directories failed")]
    AllLogDirsFailed(#[source] LogError),
    #[error("the broker cannot go on")]
    Panicked(#[source] TaskPanic),
    #[error(
        "the cluster keeps its data in {known}, and {url} is empty here: set strandline.store.url to the cluster's bucket (all nodes \
         share one, also if it is a directory), or copy the data with 'strandline copy-bucket' first. If they are lost for good, write the text '{id}' to the object '{key}' in the new bucket: the broker \
         then starts without them"
    )]
    EmptyBucket {
        url: String,
        known: String,
        id: uuid::Uuid,
        key: String,
    },
    #[error("the controller refused this broker")]
    Register(#[from] RequestError),
}
