//! Error types of the local log (P-50…P-57, F-20, L-20).

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strandline_records::BatchError;
use strandline_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicPartition};

/// An I/O error that took a whole log directory offline. Cheap to clone, because every log in the
/// directory gets a copy.
#[derive(Debug, Clone, thiserror::Error)]
#[error("log directory {} is offline: {operation} {}: {source}", dir.display(), path.display())]
pub struct StorageFault {
    /// The log directory.
    pub dir: Arc<Path>,
    /// The failed operation, as a verb.
    pub operation: &'static str,
    /// The affected file.
    pub path: PathBuf,
    /// The underlying I/O error.
    #[source]
    pub source: Arc<io::Error>,
}

/// An error from a log or its directory.
#[derive(Debug, Clone, thiserror::Error)]
pub enum LogError {
    /// The offset is below the local log start offset or above the log end offset (F-20). When it
    /// is at or above `log_start_offset` and below `local_log_start_offset`, the remote tier has it.
    #[error(
        "offset {requested} is out of range: log start {log_start_offset}, local log start \
         {local_log_start_offset}, log end {log_end_offset}"
    )]
    OffsetOutOfRange {
        /// The requested offset.
        requested: Offset,
        /// First offset across both tiers.
        log_start_offset: Offset,
        /// First offset on the local disk.
        local_log_start_offset: Offset,
        /// Offset after the last record.
        log_end_offset: Offset,
    },
    /// The directory is offline after an I/O error.
    #[error(transparent)]
    Storage(#[from] StorageFault),
    /// The disk is full. The operation had no effect and can be retried.
    #[error("the disk of log directory {} is full", .0.display())]
    DiskFull(Arc<Path>),
    /// An I/O error that affects only one file, at startup or during a read.
    #[error("{operation} {}: {source}", path.display())]
    Io {
        /// The failed operation, as a verb.
        operation: &'static str,
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: Arc<io::Error>,
    },
    /// A file is corrupt.
    #[error("{} is corrupt: {reason}", path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// Description of the corruption.
        reason: String,
    },
    /// The log was deleted.
    #[error("the log of {0} is deleted")]
    Deleted(TopicPartition),
    /// The log or its directory was closed.
    #[error("the log directory is closed")]
    Closed,
    /// A log for this partition already exists.
    #[error("a log of {0} already exists in this directory")]
    AlreadyExists(TopicPartition),
    /// Another process holds the directory lock.
    #[error("log directory {} is in use by another process", .0.display())]
    DirectoryInUse(PathBuf),
    /// The directory has partitions and no `meta.properties`.
    #[error(
        "log directory {} has partitions, such as {partition}, but no meta.properties to identify their owner: use \
         an empty directory, or restore the file if it was lost",
        dir.display()
    )]
    UnknownOwner {
        /// The directory.
        dir: PathBuf,
        /// One of the partitions.
        partition: TopicPartition,
    },
    /// The directory belongs to another cluster.
    #[error(
        "log directory {} belongs to cluster {found}, but this broker is in cluster {expected}",
        path.display()
    )]
    WrongCluster {
        /// The directory.
        path: PathBuf,
        /// Cluster id in the directory.
        found: String,
        /// Cluster id of this broker.
        expected: String,
    },
    /// The directory belongs to another node of the cluster.
    #[error(
        "log directory {} belongs to node {found}, this broker is node {expected}",
        path.display()
    )]
    WrongNode {
        /// The directory.
        path: PathBuf,
        /// Node id in the directory.
        found: String,
        /// Node id of this broker.
        expected: i32,
    },
}

impl LogError {
    pub(crate) fn io(operation: &'static str, path: impl Into<PathBuf>, source: io::Error) -> Self {
        Self::Io {
            operation,
            path: path.into(),
            source: Arc::new(source),
        }
    }

    pub(crate) fn corrupt(path: impl Into<PathBuf>, reason: impl Into<String>) -> Self {
        Self::Corrupt {
            path: path.into(),
            reason: reason.into(),
        }
    }

    /// Returns true if the process or the system has no file handle left.
    pub(crate) fn is_out_of_handles(&self) -> bool {
        let Self::Io { source, .. } = self else {
            return false;
        };
        let errno = source
            .raw_os_error()
            .map(rustix::io::Errno::from_raw_os_error);
        matches!(
            errno,
            Some(rustix::io::Errno::MFILE | rustix::io::Errno::NFILE)
        )
    }

    /// Returns true if there was no space on the disk.
    pub(crate) fn is_disk_full(&self) -> bool {
        match self {
            Self::DiskFull(_) => true,
            Self::Io { source, .. } => is_disk_full(source),
            _ => false,
        }
    }

    /// Returns true if the error is transient: no free file handle, or a full disk.
    pub(crate) fn is_transient(&self) -> bool {
        self.is_out_of_handles() || self.is_disk_full()
    }

    /// Returns true if the file was not found, for example after a concurrent rename or removal.
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }
}

/// The reason why a batch was rejected. No part of it is stored.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AppendError {
    /// The log is a copy of another cluster's (I-1).
    #[error("the topic is being imported, and is read-only until 'strandline import promote'")]
    Importing,
    /// The leader epoch of the append has ended.
    #[error("leader epoch {epoch} has ended")]
    LeadershipOver {
        /// The epoch.
        epoch: LeaderEpoch,
    },
    /// The sequence does not follow the last one (P-52, P-53, P-54): OUT_OF_ORDER_SEQUENCE_NUMBER.
    #[error(
        "out of order sequence number of producer {producer_id} epoch {producer_epoch}: got \
         {sequence}, expected {expected}"
    )]
    OutOfOrderSequence {
        /// The producer.
        producer_id: ProducerId,
        /// Epoch in the batch.
        producer_epoch: ProducerEpoch,
        /// First sequence in the batch.
        sequence: i32,
        /// Sequence that would have been accepted.
        expected: i32,
    },
    /// The epoch is older than the known one (P-51): INVALID_PRODUCER_EPOCH.
    #[error("producer {producer_id} sent epoch {producer_epoch}, epoch {current} is already known")]
    InvalidProducerEpoch {
        /// The producer.
        producer_id: ProducerId,
        /// Epoch in the batch.
        producer_epoch: ProducerEpoch,
        /// The producer's newest epoch in this partition.
        current: ProducerEpoch,
    },
    /// A producer with an open transaction sent a non-transactional batch (P-57):
    /// INVALID_TXN_STATE.
    #[error("producer {producer_id} has an open transaction and sent a non-transactional batch")]
    InvalidTransactionState {
        /// The producer.
        producer_id: ProducerId,
    },
    /// The batch's transaction is not open on this partition, and has not been verified with the
    /// coordinator since the producer's last marker (P-70, P-74): INVALID_TXN_STATE.
    #[error("a batch of producer {producer_id} is not part of an ongoing transaction")]
    NotVerified {
        /// The producer.
        producer_id: ProducerId,
    },
    /// The marker comes from a fenced coordinator (T-40): TRANSACTION_COORDINATOR_FENCED.
    #[error(
        "marker for producer {producer_id} with coordinator epoch {coordinator_epoch}, epoch \
         {current} is already known"
    )]
    CoordinatorFenced {
        /// The producer.
        producer_id: ProducerId,
        /// Epoch in the marker.
        coordinator_epoch: i32,
        /// Newest coordinator epoch that this partition has seen for the producer.
        current: i32,
    },
    /// The batch is larger than `segment.bytes` (P-23): RECORD_LIST_TOO_LARGE.
    #[error("a batch of {size} bytes does not fit into a segment of {segment_bytes} bytes")]
    BatchLargerThanSegment {
        /// Size of the batch.
        size: usize,
        /// `segment.bytes`.
        segment_bytes: u64,
    },
    /// The batch is invalid, for example a malformed marker (P-24).
    #[error("invalid batch: {0}")]
    InvalidBatch(String),
    /// The batch is corrupt.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// The log cannot accept appends.
    #[error(transparent)]
    Log(#[from] LogError),
}

/// Returns true if there is no space on the disk, or in the quota of this process.
fn is_disk_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}
