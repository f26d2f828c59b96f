//! Why a rebuild was refused or has failed.

use std::io;
use std::path::{Path, PathBuf};

use strandline_bucket::{BucketError, OpenBucketError};
use strandline_cut::CutError;
use strandline_cut::stored_image::ImageError;
use strandline_hosting::{LogDirsError, RestoreError};
use strandline_log::{AppendError, LogError};
use strandline_metadata::{OpenError, ReplayError};
use strandline_records::BatchError;
use strandline_tiering::TieringError;
use strandline_types::TopicPartition;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RebuildError {
    /// The text says why, and what the operator can do.
    #[error("{0}")]
    Refused(String),
    /// Nothing was changed. The caller reports the objections of the node's settings.
    #[error("the node's settings have another meaning in this cluster")]
    OlderCluster,
    #[error("cannot start the runtime")]
    Runtime(#[source] io::Error),
    #[error("cannot use {}", path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Open(#[from] OpenBucketError),
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error("cannot use the cuts")]
    CutStore(#[from] CutError),
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error("the cut's metadata is inconsistent")]
    Replay(#[from] ReplayError),
    #[error(transparent)]
    Tiering(#[from] TieringError),
    #[error(transparent)]
    Restore(#[from] RestoreError),
    #[error(transparent)]
    LogDirs(#[from] LogDirsError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error(transparent)]
    Record(#[from] strandline_coordinator::RecordError),
    #[error("cannot write the metadata")]
    Metadata(#[from] OpenError),
    #[error("cannot rebuild {id}")]
    Partition {
        id: TopicPartition,
        source: Box<Self>,
    },
}

impl RebuildError {
    pub(super) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        |source| Self::Io { path, source }
    }

    pub(super) fn of(self, id: &TopicPartition) -> Self {
        Self::Partition {
            id: id.clone(),
            source: Box::new(self),
        }
    }
}
